/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A file of lines that is rotated by size: NAME, then NAME.1 (the newest) up to NAME.<keep>.
 *
 * It is opened anew for every batch, so another program may rename or delete it at any time. Calls block, and one
 * thread makes them.
 */
#ifndef KV_SERVER_ACCESS_AUDIT_FILE_H
#define KV_SERVER_ACCESS_AUDIT_FILE_H

#include "base/slice.h"
#include "base/status.h"

struct audit_file {
	const char *directory, *name; /* borrowed; both are created when needed, for their owner only */
	uint64_t size_max;            /* no line is longer */
	uint32_t keep;                /* at least 1 */
	bool sync;                    /* fsync each batch */
};

/** Appends *LINES, which end with a newline. After KV_IO, *LINES holds those that may be missing from the file. */
enum kv_status audit_file_append(const struct audit_file *file, struct slice *lines, struct error *err);

#endif
