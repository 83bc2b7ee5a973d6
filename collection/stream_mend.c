/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/stream_mend.h"

#include "collection/builder.h"
#include "collection/stream_row.h"

static bool next_row(struct coll_iter *it, struct stream_row *ret)
{
	for (struct coll_item item; coll_iter_next(it, &item);) {
		if (stream_is_row(item.member) && stream_row_decode(&item, ret))
			return true;
	}
	return false;
}

static void add_row(struct coll_builder *builder, struct stream_row row, enum stream_row_kind kind, int64_t count)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	row.kind = kind;
	row.count = count;
	const struct coll_item item = stream_row_encode(&row, &bytes);
	coll_builder_add(builder, &item);
}

/** An ID that was used again would lie behind a group's position, and never be delivered. */
static void add_entries(struct coll_builder *builder, struct coll_iter all)
{
	struct stream_id seen = STREAM_ID_MIN;
	struct stream_row row;
	struct coll_item item;
	uint8_t bytes[STREAM_ID_SIZE];
	for (struct coll_iter it = all; next_row(&it, &row);) {
		if (stream_id_before(seen, row.id) && stream_id_before(row.id, STREAM_ID_MAX))
			seen = row.id;
	}
	bool is_behind = stream_id_before(STREAM_ID_MIN, seen);
	while (coll_iter_next(&all, &item) && !stream_is_row(item.member)) {
		is_behind = stream_id_before(stream_id_of(item.member), seen);
		if (stream_has_fields(item) || !is_behind)
			coll_builder_add(builder, &item);
	}
	if (is_behind)
		coll_builder_add(builder, &(struct coll_item){.member = stream_id_member(seen, bytes)});
}

static void recover_pending(struct coll_builder *builder, const struct stream_row *row)
{
	if (row->kind == STREAM_OWNED)
		add_row(builder, *row, STREAM_PENDING, 1);
}

static void derive_others(struct coll_builder *builder, const struct stream_row *row)
{
	if (row->kind == STREAM_CONSUMER || row->kind == STREAM_PENDING)
		add_row(builder, *row, STREAM_GROUP, STREAM_COUNT_UNKNOWN);
	if (row->kind == STREAM_PENDING) {
		add_row(builder, *row, STREAM_CONSUMER, 0);
		add_row(builder, *row, STREAM_OWNED, 0);
	}
}

/** The builder keeps the last item of a name, so the rows that are left replace their stand-ins. Index rows are dropped. */
static uint32_t rebuild(struct buf *stream, void (*add_stand_ins)(struct coll_builder *, const struct stream_row *))
{
	CLEANUP(coll_builder_release) struct coll_builder builder = coll_builder_of(VALUE_STREAM);
	const struct coll_iter all = coll_iter_of(VALUE_STREAM, buf_slice(stream));
	struct stream_row row;
	int64_t read = STREAM_COUNT_UNKNOWN; /* by any group; it stays unknown without rows */
	add_entries(&builder, all);
	for (struct coll_iter it = all; next_row(&it, &row);) {
		add_stand_ins(&builder, &row);
		read = MAX(read, row.kind == STREAM_GROUP && row.count > 0 ? row.count : 0);
	}
	if (read >= 0)
		add_row(&builder, (struct stream_row){0}, STREAM_COUNTERS, read);
	for (struct coll_iter it = all; next_row(&it, &row);) {
		if (row.kind != STREAM_OWNED)
			add_row(&builder, row, row.kind, row.count);
	}
	buf_clear(stream);
	return coll_builder_finish(&builder, stream);
}

uint32_t stream_mend(struct buf *stream)
{
	rebuild(stream, recover_pending);
	return rebuild(stream, derive_others);
}
