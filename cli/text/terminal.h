/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Keeps stored text from controlling the user's terminal (escape sequence injection, CWE-150).
 *
 * Keys, values and names come from other users, and any message may quote them. So the filter sits in the streams and not in
 * the commands: where stdout or stderr is a terminal, it is replaced by a stream (fopencookie) that shows control characters,
 * and bytes that are not UTF-8, as \xNN. Tab, LF and CR LF pass. Files and pipes get every byte unchanged.
 *
 * A replaced stream has no fileno. kvctl's own control sequences go through terminal_control.
 */
#ifndef KV_CLI_TERMINAL_H
#define KV_CLI_TERMINAL_H

#include <stdio.h>

#include "base/buf.h"

/** Replaces stdout and stderr where they are terminals. Call it once, before any output and any thread. */
void terminal_guard(void);

/** Writes SEQUENCE unfiltered to STREAM, after everything that was written to it before. Any thread. */
void terminal_control(FILE *stream, const char *sequence);

/** The stream that STREAM replaced, or STREAM itself: for a library that drives the terminal. */
FILE *terminal_unguarded(FILE *stream);

/** The filter. Appends TEXT to OUT, except for an end whose meaning depends on the next bytes. Returns the bytes taken. */
size_t terminal_filter(struct slice text, struct buf *out);

#endif
