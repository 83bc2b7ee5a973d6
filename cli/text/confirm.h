/* SPDX-License-Identifier: Apache-2.0 */
/** Asks the person at the terminal before a command does something that cannot be undone. */
#ifndef KV_CLI_TEXT_CONFIRM_H
#define KV_CLI_TEXT_CONFIRM_H

#include "base/base.h"

/** True if a person can see a question and answer it: standard input and standard error are terminals, and this is no background job. */
bool confirm_is_possible(void);

/** Prints QUESTION with "[y/N]", and reads a line from standard input. True for y or yes; false after Ctrl-C. */
bool confirm_ask(const char *question);

#endif
