/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Notices that some files have changed, by polling stat(2). Unlike inotify, that follows links which are swapped anywhere in a path,
 * as Kubernetes does with secrets. One thread.
 */
#ifndef KV_SERVER_SYS_FILE_WATCH_H
#define KV_SERVER_SYS_FILE_WATCH_H

#include "base/base.h"

/** Private. */
struct file_watch {
	const char *const *paths;
	size_t count;
	uint64_t seen, taken; /* fingerprints: at the last look, and when the files were last read */
};

/** Borrows PATHS, of which some may be empty. Call it before the files are read. */
void file_watch_init(struct file_watch *w, const char *const *paths, size_t count);

/** True, once, if the files have changed and were the same at the call before. So files that are replaced in a row count as one change. */
bool file_watch_look(struct file_watch *w);

/** True if the files differ from those that were last read, even if they may still be changing. */
bool file_watch_differs(const struct file_watch *w);

#endif
