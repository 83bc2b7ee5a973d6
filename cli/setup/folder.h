/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A new directory of secrets that appears whole or not at all. It is filled under a temporary name and then renamed, which fails if
 * anything is in its place. Only its owner has access to it and its files.
 *
 * The first error stays in the folder, and later calls do nothing, so a caller checks once, at folder_commit.
 */
#ifndef KV_CLI_SETUP_FOLDER_H
#define KV_CLI_SETUP_FOLDER_H

#include <sys/types.h>

#include "base/buf.h"
#include "base/status.h"

struct folder {
	struct buf path, temporary; /* the latter is empty if there is nothing to remove */
	struct error err;           /* a caller may record its own failure here */
};

/** PATH must not exist, or be an empty directory; its parent must exist. */
void folder_begin(struct folder *f, const char *path);

static inline bool folder_is_good(const struct folder *f) { return f->err.status == KV_OK; }

/** Writes the file PLACE/NAME with MODE, and makes the directories of PLACE, which may be ".". */
void folder_put(struct folder *f, const char *place, const char *name, struct slice text, mode_t mode);

/** KV_REFUSED: PATH exists. KV_IO. Or the caller's failure. */
enum kv_status folder_commit(struct folder *f, struct error *err);

/** Removes what was not committed. Fits CLEANUP. */
void folder_release(struct folder *f);

/** Appends the file DIRECTORY/NAME to OUT. KV_IO, also if it is empty or larger than 64 KiB. */
enum kv_status folder_read(const char *directory, const char *name, struct buf *out, struct error *err);

/** Replaces the file DIRECTORY/NAME, at once or not at all. KV_IO. */
enum kv_status folder_replace(const char *directory, const char *name, struct slice text, struct error *err);

#endif
