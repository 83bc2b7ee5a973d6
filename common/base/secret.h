/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Who may have access to secret files and to the data directory, and reading a password from a file.
 *
 * The rule allows for volumes that are prepared by someone other than the process, as Kubernetes does: they belong to root, and are
 * shared with the process through a group. Links are followed, so a file may be replaced by swapping one. Stateless; any thread.
 */
#ifndef KV_BASE_SECRET_H
#define KV_BASE_SECRET_H

#include "base/status.h"

/**
 * Judges FD, opened from PATH, which holds a WHAT such as "private key". It may have any owner, its group may read it, and other
 * users have no access. The group may write it only in a volume where it could replace the file anyway. KV_REFUSED; KV_IO.
 */
enum kv_status secret_check(int fd, const char *path, const char *what, struct error *err);

/**
 * Judges the data directory PATH. It is this user's, or a volume that root or a setgid group shares with this user. In any other
 * one, the process would create files that the owner cannot open. KV_REFUSED; KV_IO.
 */
enum kv_status secret_claim_directory(const char *path, struct error *err);

/** Before stored values are written to FD: if that is an empty file, as a shell's > makes it, only its owner keeps access. */
void secret_protect_output(int fd);

/** Takes the access of the group and of others from all that this user owns in PATH, which may be a link, or missing. */
void secret_protect_tree(const char *path);

/** As secret_read, for a file that must pass secret_check. */
enum kv_status secret_read_checked(const char *path, char *ret, size_t room, struct error *err);

/**
 * Puts the first line of PATH, without its LF or CRLF, into RET as a string. PATH may be a pipe, and nothing after
 * that line is consumed. KV_IO; KV_INVALID if the line is empty, has a NUL or does not fit ROOM. RET is wiped then.
 */
enum kv_status secret_read(const char *path, char *ret, size_t room, struct error *err);

/** True if PATH is a regular file, which can be read again and without waiting. */
bool secret_is_rereadable(const char *path);

#endif
