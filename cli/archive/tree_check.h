/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Finds the large collections that lack a page in the marks of an archive, as a restore would (collection/salvage.h).
 *
 * It replays the segments from old to new, and keeps of each root and page only its stamp and the pages that it names, about 150 bytes.
 * After each archive mark it walks the trees that have changed. One owner.
 */
#ifndef KV_CLI_ARCHIVE_TREE_CHECK_H
#define KV_CLI_ARCHIVE_TREE_CHECK_H

#include "base/hmap.h"
#include "cli/archive/archive.h"

/** Zero-initialised is valid. All private. */
struct tree_check {
	struct hmap keys;  /* roots and pages, by bucket and key */
	struct hmap trees; /* the roots, by their tree */
	struct hmap due;   /* the same, of those that have changed or are damaged */
	bool placed;
	struct object_id base, last; /* of the mark that it has reached */
};

/** Whether SEGMENT has a root. An archive without any needs no check. */
bool tree_check_applies(struct slice segment);

/**
 * Moves on to MARK, and sets *RET_WHOLE. Appends a text to the array PROBLEMS for each collection that has become damaged.
 * The errors are those of reading the archive; the next call then starts from a base.
 */
enum kv_status tree_check_mark(struct tree_check *t, const struct archive *a, const struct archive_mark *mark,
			       json_t *problems, bool *ret_whole, struct error *err);

/** Leaves a zeroed struct. */
void tree_check_release(struct tree_check *t);

#endif
