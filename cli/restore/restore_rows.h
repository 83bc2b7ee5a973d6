/* SPDX-License-Identifier: Apache-2.0 */
/** Copies the rows of a source into this cluster, for restores and standbys alike: it maps their buckets and their expiry times. */
#ifndef KV_CLI_RESTORE_RESTORE_ROWS_H
#define KV_CLI_RESTORE_RESTORE_ROWS_H

#include "cli/data/row_writer.h"
#include "cli/restore/restore.h"
#include "cli/restore/restore_buckets.h"
#include "cli/restore/restore_progress.h"
#include "cli/restore/restore_settings.h"

/** All pointers are borrowed. */
struct restore_rows {
	const json_t *entries; /* of the source (restore_catalog.h) */
	const struct restore_buckets *buckets;
	struct restore_settings *settings;
	struct row_writer *writer;
	struct restore_progress *progress; /* NULL: all pieces, and no record */
	bool (*divert)(
		void *source_arg,
		const struct row *row); /* true if it takes a mapped row in place of the writer; may be NULL */
	bool stops_at_failure;          /* of a write */
	uint64_t count, values; /* results: the rows that were sent, and those among them that are no tombstones */
	uint64_t damaged;       /* result: selected collections that lack pages. Each was reported */
};

/**
 * Sends the rows that --bucket and --prefix select, using only `read`, `measure`, `pieces_read` and `put_aside` of SOURCE. KV_NOT_FOUND: all were read. KV_OK: it
 * stopped for Ctrl-C or a failed write. Any other status is the source's, and WHY explains it.
 */
enum kv_status restore_rows_copy(struct restore_rows *r, struct ctl *ctl, const struct restore_source *source,
				 struct error *why);

#endif
