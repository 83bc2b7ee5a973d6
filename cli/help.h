/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The texts of --help, and their parts that manual pages have as well.
 */
#ifndef KV_CLI_HELP_H
#define KV_CLI_HELP_H

#include "cli/commands.h"

/** The common commands and the names of the others, on one screen of 80 by 24 characters. */
void overview_help(struct buf *out);

/** The flags that commands share. */
void flags_help(struct buf *out);

/** The list of all commands, and the text of one. */
void commands_help(struct buf *out);
void command_help(const struct command *command, struct buf *out);

/** The list of commands that begin with NOUN, as "node"; false if none does. */
MUST_USE bool noun_help(const char *noun, struct buf *out);

/** Whether the command takes the connection flags. */
bool help_connects(const struct command *command);

/** Whether FLAG is described with COMMAND. The connection flags are described once, with NULL as the command. */
bool help_describes(const struct command *command, enum flag flag);

/** The command's default for --timeout, in seconds. */
unsigned help_timeout_s(const struct command *command);

/** What a flag does with a command, or with any if COMMAND is NULL: its values, default and variable. */
void help_flag(const struct command *command, enum flag flag, struct buf *out);

/** All exit codes, in lines of their own. */
void help_exit_codes(struct buf *out);

#endif
