/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Ctrl-C. Without more, kvctl ends at once with exit code 130. A command that has something to tell first defers it: the first
 * Ctrl-C is then a question it asks now and then, and the second ends it at once.
 */
#ifndef KV_CLI_INTERRUPT_H
#define KV_CLI_INTERRUPT_H

#include "base/base.h"

#define INTERRUPT_EXIT_CODE 130

/** Before threads start. Also ignores SIGPIPE: a closed pipe shows as an error of the write. */
void interrupt_init(void);
void interrupt_defer(void);

/** Forgets what is pending and defers the next: before each line of a shell, which Ctrl-C is not to end, but SIGTERM is. */
void interrupt_begin_line(void);
bool interrupt_pending(void);

/** Forgets what is pending, for a command that has more to do after Ctrl-C. */
void interrupt_forget(void);

/** SIGTERM does what Ctrl-C does, until the next line. */
void interrupt_on_terminate(void);

#endif
