/* SPDX-License-Identifier: Apache-2.0 */
/**
 * All commands in one table, which drives dispatch, help and docs/reference/commands.md.
 */
#ifndef KV_CLI_COMMANDS_H
#define KV_CLI_COMMANDS_H

#include "cli/ctl/ctl.h"

/** The table, in the order of help. Static storage. */
const struct command *commands_all(size_t *ret_count);

/** Whether help, completion and the manual pages offer FLAG. The command may accept other spellings too. */
bool command_documents(const struct command *command, enum flag flag);

/** True if the command's name has two words and WORD is the first. */
bool command_has_noun(const char *name, const char *word);

/** Finds the command that argv[0..] names and how many words name it. NULL, with a message in WHY, if there is none. */
const struct command *commands_find(int argc, char **argv, int *ret_words, struct buf *why);

/* Commands about kvctl itself. */
int cmd_ctx_add(struct ctl *ctl);
int cmd_ctx_use(struct ctl *ctl);
int cmd_ctx_ls(struct ctl *ctl);
int cmd_ctx_rm(struct ctl *ctl);
int cmd_shell(struct ctl *ctl);
int cmd_completion(struct ctl *ctl);
int cmd_complete(struct ctl *ctl);
int cmd_man(struct ctl *ctl);

#endif
