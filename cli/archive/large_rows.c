/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/large_rows.h"

#include "cli/archive/key_set.h"
#include "cli/archive/segment.h"
#include "cli/data/page_spool.h"
#include "cli/text/interrupt.h"
#include "collection/page_key.h"
#include "collection/salvage.h"

static const char spool_name[] = "spool";

struct large_rows {
	const struct archive *archive;
	const struct segment_list *segments;
	json_t *dropped;
	struct page_spool roots; /* as rows of a segment, numbered from 0 */
	struct page_spool pages; /* of the roots from `next` up to `spooled` */
	uint64_t count, next, spooled;
	struct buf bytes;
	struct segment_row root; /* points into `bytes` */
	struct coll_parts parts;
	bool has_parts;
};

static enum kv_status put(const struct large_rows *l, struct page_spool *spool, const struct coll_ref *ref,
			  struct slice bytes, struct error *err)
{
	CLEANUP(buf_release) struct buf wrapped = BUF_INIT;
	envelope_wrap(l->archive->keys, spool_name, bytes, &wrapped);
	return page_spool_put(spool, ref, buf_slice(&wrapped), err);
}

/** Leaves OUT empty if it cannot be read. */
static void get(const struct large_rows *l, const struct page_spool *spool, const struct coll_ref *ref,
		struct buf *out)
{
	CLEANUP(buf_release) struct buf wrapped = BUF_INIT;
	struct error why;
	page_spool_read(spool, ref, &wrapped);
	if (envelope_unwrap(l->archive->keys, spool_name, buf_slice(&wrapped), out, &why) != KV_OK)
		buf_clear(out);
}

static void read_page(struct coll_parts *parts, const struct coll_ref *ref, struct buf *out)
{
	const struct large_rows *l = container_of(parts, struct large_rows, parts);
	get(l, &l->pages, &(struct coll_ref){ref->tree, ref->number, COLL_STAMP_ANY}, out);
}

static enum kv_status read_root(struct large_rows *l, uint64_t number, struct coll_root *ret, struct error *err)
{
	get(l, &l->roots, &(struct coll_ref){.number = number}, &l->bytes);
	struct reader in = reader_of(buf_slice(&l->bytes));
	if (!segment_next(&in, &l->root) || !value_type_is_known(l->root.type) ||
	    !coll_root_read(l->root.value, ret))
		return error_set(err, KV_CORRUPT, "the root of a collection cannot be read");
	coll_parts_release(&l->parts);
	l->parts = (struct coll_parts){(enum value_type)l->root.type, l->root.value, .read = read_page};
	return KV_OK;
}

/** Reads the segments for the pages of the next roots. */
static enum kv_status spool_pages(struct large_rows *l, struct error *err)
{
	CLEANUP(key_set_release) struct key_set trees = {0};
	CLEANUP(row_release) struct row row = {0};
	struct coll_root root = {0};
	struct coll_ref ref = {.stamp = COLL_STAMP_ANY};
	const struct slice id = slice_of(&ref.tree, sizeof ref.tree);
	for (uint64_t size = 0; size < ARCHIVE_SPOOL_SIZE && l->spooled < l->count; size += root.size) {
		if (read_root(l, l->spooled++, &root, err) != KV_OK)
			return KV_CORRUPT;
		ref.tree = root.tree;
		key_set_add(&trees, key_set_hash(0, l->root.bucket, id), l->root.bucket, id);
	}
	page_spool_release(&l->pages);
	struct replay *replay = replay_new(l->archive, l->segments, l->dropped, ARCHIVE_REPLAY_MEMORY);
	enum kv_status status = KV_OK;
	while (status == KV_OK && (status = replay_next(replay, &row, err)) == KV_OK) {
		if (interrupt_pending())
			status = error_set(err, KV_CLOSED, "interrupted");
		else if (coll_page_stamp(buf_slice(&row.value)) != 0 &&
			 page_key_parse(buf_slice(&row.key), &ref.tree, &ref.number) &&
			 key_set_has(&trees, key_set_hash(0, row.bucket, id), row.bucket, id))
			status = put(l, &l->pages, &ref, buf_slice(&row.value), err);
	}
	replay_free(replay);
	return status == KV_NOT_FOUND ? KV_OK : status;
}

enum kv_status large_rows_add(struct large_rows *l, const struct row *row, struct error *err)
{
	KV_ASSERT(l->spooled == 0 && coll_is_root(row->type, buf_slice(&row->value)));
	buf_clear(&l->bytes);
	segment_append(&l->bytes, &(struct segment_row){.key = buf_slice(&row->key),
							.value = buf_slice(&row->value),
							.expires_ms = row->expires_ms,
							.fence = row->fence,
							.bucket = row->bucket,
							.type = (uint8_t)row->type});
	return put(l, &l->roots, &(struct coll_ref){.number = l->count++}, buf_slice(&l->bytes), err);
}

enum kv_status large_rows_next(struct large_rows *l, struct row *row, struct error *err)
{
	struct coll_salvage salvage = {0};
	if (!l->has_parts) {
		if (l->next == l->count)
			return KV_NOT_FOUND;
		enum kv_status status = l->next == l->spooled ? spool_pages(l, err) : KV_OK;
		if (status != KV_OK || (status = read_root(l, l->next++, &(struct coll_root){0}, err)) != KV_OK)
			return status;
	}
	replay_copy_row(&l->root, row);
	row->damage = !l->has_parts && coll_salvage(&l->parts, &salvage);
	if (row->damage) {
		buf_clear(&row->value);
		coll_salvage_describe(&salvage, &row->value);
	} else if (!row_take_part(row, &l->parts)) {
		return error_set(err, KV_IO, "cannot read a temporary file; check the disk of $TMPDIR");
	}
	l->has_parts = row->damage ? salvage.kept > 0 : row->more;
	return KV_OK;
}

struct large_rows *large_rows_new(const struct archive *a, const struct segment_list *segments,
				  const json_t *dropped)
{
	struct large_rows *l = xmalloc(sizeof *l);
	*l = (struct large_rows){.archive = a, .segments = segments, .dropped = json_deep_copy(dropped)};
	return l;
}

void large_rows_free(struct large_rows *l)
{
	if (!l)
		return;
	page_spool_release(&l->roots);
	page_spool_release(&l->pages);
	coll_parts_release(&l->parts);
	buf_release(&l->bytes);
	json_decref(l->dropped);
	free(l);
}
