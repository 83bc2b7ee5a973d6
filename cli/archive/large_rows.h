/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Turns the roots and pages of an archive back into collections, as rows in parts (cli/text/rows.h).
 *
 * A replay returns them in no order. So the roots are put aside, and then the segments are read again for their pages, once for every
 * ARCHIVE_SPOOL_SIZE bytes of collections. Both wait in temporary files, sealed as the archive is. One owner.
 */
#ifndef KV_CLI_ARCHIVE_LARGE_ROWS_H
#define KV_CLI_ARCHIVE_LARGE_ROWS_H

#include "cli/archive/replay.h"

struct large_rows;

/** The arguments are those of replay_new. */
struct large_rows *large_rows_new(const struct archive *a, const struct segment_list *segments,
				  const json_t *dropped);

/** Puts ROW aside, whose value is a root. Not after large_rows_next. KV_IO. */
enum kv_status large_rows_add(struct large_rows *l, const struct row *row, struct error *err);

/** The next part, or a report of damage. KV_NOT_FOUND: there are no more. Any other error is final. */
enum kv_status large_rows_next(struct large_rows *l, struct row *row, struct error *err);

/** NULL is allowed. */
void large_rows_free(struct large_rows *l);

#endif
