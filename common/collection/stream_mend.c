/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/stream_mend.h"

#include "collection/builder.h"
#include "collection/stream_control.h"

static bool next_control(struct coll_iter *it, struct stream_control *ret)
{
	for (struct coll_item item; coll_iter_next(it, &item);) {
		if (stream_is_control(item.member) && stream_control_decode(&item, ret))
			return true;
	}
	return false;
}

static void add_control(struct coll_builder *builder, struct stream_control control, enum stream_control_kind kind,
			int64_t count)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	control.kind = kind;
	control.count = count;
	const struct coll_item item = stream_control_encode(&control, &bytes);
	coll_builder_add(builder, &item);
}

/** An ID that was used again would lie behind a group's position, and never be delivered. */
static void add_entries(struct coll_builder *builder, struct coll_iter all)
{
	struct stream_id seen = STREAM_ID_MIN;
	struct stream_control control;
	struct coll_item item;
	uint8_t bytes[STREAM_ID_SIZE];
	for (struct coll_iter it = all; next_control(&it, &control);) {
		if (stream_id_before(seen, control.id) && stream_id_before(control.id, STREAM_ID_MAX))
			seen = control.id;
	}
	bool is_behind = stream_id_before(STREAM_ID_MIN, seen);
	while (coll_iter_next(&all, &item) && !stream_is_control(item.member)) {
		is_behind = stream_id_before(stream_id_of(item.member), seen);
		if (stream_has_fields(item) || !is_behind)
			coll_builder_add(builder, &item);
	}
	if (is_behind)
		coll_builder_add(builder, &(struct coll_item){.member = stream_id_member(seen, bytes)});
}

static void recover_pending(struct coll_builder *builder, const struct stream_control *control)
{
	if (control->kind == STREAM_OWNED)
		add_control(builder, *control, STREAM_PENDING, 1);
}

static void derive_others(struct coll_builder *builder, const struct stream_control *control)
{
	if (control->kind == STREAM_CONSUMER || control->kind == STREAM_PENDING)
		add_control(builder, *control, STREAM_GROUP, STREAM_COUNT_UNKNOWN);
	if (control->kind == STREAM_PENDING) {
		add_control(builder, *control, STREAM_CONSUMER, 0);
		add_control(builder, *control, STREAM_OWNED, 0);
	}
}

/** The builder keeps the last item of a name, so the control items that are left replace their stand-ins. Index items are dropped. */
static uint32_t rebuild(struct buf *stream,
			void (*add_stand_ins)(struct coll_builder *, const struct stream_control *))
{
	CLEANUP(coll_builder_release) struct coll_builder builder = coll_builder_of(VALUE_STREAM);
	const struct coll_iter all = coll_iter_of(VALUE_STREAM, buf_slice(stream));
	struct stream_control control;
	int64_t read = STREAM_COUNT_UNKNOWN; /* by any group; it stays unknown without control items */
	add_entries(&builder, all);
	for (struct coll_iter it = all; next_control(&it, &control);) {
		add_stand_ins(&builder, &control);
		read = MAX(read, control.kind == STREAM_GROUP && control.count > 0 ? control.count : 0);
	}
	if (read >= 0)
		add_control(&builder, (struct stream_control){0}, STREAM_COUNTERS, read);
	for (struct coll_iter it = all; next_control(&it, &control);) {
		if (control.kind != STREAM_OWNED)
			add_control(&builder, control, control.kind, control.count);
	}
	buf_clear(stream);
	return coll_builder_finish(&builder, stream);
}

uint32_t stream_mend(struct buf *stream)
{
	rebuild(stream, recover_pending);
	return rebuild(stream, derive_others);
}
