/* SPDX-License-Identifier: Apache-2.0 */
/** Reading a password from a file, in the same way for the library and kvctl. */
#ifndef KV_BASE_SECRET_H
#define KV_BASE_SECRET_H

#include "base/status.h"

/**
 * Puts the first line of PATH, without its LF or CRLF, into RET as a string. PATH may be a pipe, and nothing after
 * that line is consumed. KV_IO; KV_INVALID if the line is empty, has a NUL or does not fit ROOM. RET is wiped then.
 */
MUST_USE enum kv_status secret_read(const char *path, char *ret, size_t room, struct error *err);

/** True if PATH is a regular file, which can be read again and without waiting. */
bool secret_is_rereadable(const char *path);

#endif
