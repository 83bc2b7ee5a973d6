/* SPDX-License-Identifier: Apache-2.0 */
/**
 * An open archive: its storage, its keys, and the reading and writing of checked objects. Threads may share it.
 *
 * Calls fail like those of objstore.h and envelope.h. KV_NOT_FOUND and KV_CORRUPT mean that the archive is damaged.
 */
#ifndef KV_CLI_ARCHIVE_ARCHIVE_H
#define KV_CLI_ARCHIVE_ARCHIVE_H

#include <jansson.h>

#include "cli/archive/envelope.h"
#include "cli/archive/manifest.h"

/** Read-only. Zero-initialised can be released. */
struct archive {
	const char *url; /* borrowed */
	struct objstore *store;
	struct envelope_keys *keys;
	char cluster[UUID_TEXT_SIZE]; /* whose data it holds; empty until archive_identify or owner_take */
};

/** Makes no request. KEY_FILES is a comma-separated list, or NULL. KV_INVALID, KV_REFUSED, KV_IO. */
enum kv_status archive_init(struct archive *a, const char *url, const char *key_files, unsigned stall_ms,
			    struct error *err);

/** Fits CLEANUP. */
void archive_release(struct archive *a);

/** Reads whose archive it is. KV_NOT_FOUND: there is no archive at the URL. */
enum kv_status archive_identify(struct archive *a, struct error *err);

/** Reads only the object that says so. */
enum kv_status archive_read_identity(const struct archive *a, struct archive_identity *ret, struct error *err);

/** True for the errors that say that an object is missing or not as it was written. */
bool archive_is_damage(enum kv_status status);

/* ---- Objects ---- */

/** Wraps CONTENT as the object ID, into OUT. The caller stores it, and sets `rows` in the result. */
struct object_ref archive_wrap(const struct archive *a, struct object_id id, struct slice content, struct buf *out);

/* These replace OUT with the content, after checking it against REF. */
enum kv_status archive_read(const struct archive *a, const struct object_ref *ref, struct buf *out,
			    struct error *err);
enum kv_status archive_read_segment(const struct archive *a, const struct object_ref *ref, struct buf *out,
				    struct error *err);

enum kv_status archive_read_list(const struct archive *a, const struct object_ref *ref, struct chain *ret,
				 struct error *err);

/** Appends its entries (cli/restore/restore_catalog.h) to the array ENTRIES, and the numbers of dropped buckets to DROPPED. */
enum kv_status archive_read_catalog(const struct archive *a, const struct object_ref *ref, json_t *entries,
				    json_t *dropped, struct error *err);

/** Also checks that the objects of the draft exist. KV_NOT_FOUND: there is none, or it lacks one. */
enum kv_status archive_read_draft(const struct archive *a, struct archive_draft *ret, struct error *err);

enum kv_status archive_read_mark(const struct archive *a, struct mark_id id, struct archive_mark *ret,
				 struct error *err);

/* ---- Marks ---- */

/** Oldest first. Zero-initialised is empty. */
struct mark_list {
	struct mark_id *ids;
	size_t count;
	struct mark_id
		twins[2]; /* the last two with one token and number, which no archiver writes alone; or zeros */
};

/**
 * Replaces OUT with the archive marks, or with those that were written after AFTER. A mark is left out if a later archiver has used its number:
 * it was stored after its writer had lost the lock, and the successor may have removed its objects.
 */
enum kv_status archive_list_marks(const struct archive *a, const struct mark_id *after, struct mark_list *out,
				  struct error *err);

/** The number of marks that ended at TIME_MS or earlier. */
size_t mark_list_count_until(const struct mark_list *marks, uint64_t time_ms);

/** Fits CLEANUP. */
void mark_list_release(struct mark_list *marks);

/* ---- The segments of a mark ---- */

/** Zero-initialised is empty. */
struct segment_list {
	struct object_ref *refs; /* the changes, newest first, and then the base */
	size_t count, change_count;
	uint64_t rows;
};

/**
 * Appends all segments of MARK to OUT, which holds no base, and checks that they exist. With AFTER, the `last` of an earlier mark that is
 * not before this one's `since`, it appends only the changes between the two.
 */
enum kv_status archive_list_segments(const struct archive *a, const struct archive_mark *mark,
				     const struct object_id *after, struct segment_list *out, struct error *err);

/** Fits CLEANUP. */
void segment_list_release(struct segment_list *list);

#endif
