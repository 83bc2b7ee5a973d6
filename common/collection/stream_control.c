/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/stream_control.h"

const char *const stream_field_names[STREAM_CONTROL_KINDS][STREAM_FIELDS] = {
	[STREAM_COUNTERS] = {NULL, NULL, "max_deleted", NULL, "entries_added"},
	[STREAM_GROUP] = {"group", NULL, "last_delivered", NULL, "entries_read"},
	[STREAM_CONSUMER] = {"group", "consumer", NULL, "seen_ms", NULL},
	[STREAM_PENDING] = {"group", "consumer", "pending", "delivered_ms", "deliveries"},
	[STREAM_OWNED] = {"group", "consumer", "owns", NULL, NULL},
};

/** Each letter is a field: group, consumer, ID, time or number. A name follows its length, unless it is the last field. */
static const struct {
	const char *key, *value;
} layouts[STREAM_CONTROL_KINDS] = {
	[STREAM_COUNTERS] = {"", "in"},   [STREAM_GROUP] = {"g", "in"}, [STREAM_CONSUMER] = {"gc", "t"},
	[STREAM_PENDING] = {"gi", "tnc"}, [STREAM_OWNED] = {"gci", ""},
};

static void append_field(const struct stream_control *control, const char *field, struct buf *out)
{
	if (*field == 'i') {
		stream_id_member(control->id, buf_extend(out, STREAM_ID_SIZE));
	} else if (*field == 't' || *field == 'n') {
		buf_append_le64(out, (uint64_t)(*field == 't' ? control->time_ms : control->count));
	} else {
		struct slice name = *field == 'g' ? control->group : control->consumer;
		if (field[1])
			coll_append_number(out, name.size);
		buf_append_slice(out, name);
	}
}

struct slice stream_control_prefix(enum stream_control_kind kind, const struct stream_control *of, struct buf *out)
{
	KV_ASSERT(kind < STREAM_CONTROL_KINDS);
	buf_clear(out);
	stream_id_member(STREAM_ID_MAX, buf_extend(out, STREAM_ID_SIZE));
	buf_append_u8(out, (uint8_t)kind);
	for (const char *field = layouts[kind].key; field[0] && field[1]; field++) {
		if (*field == 'g' || of->kind != STREAM_GROUP)
			append_field(of, field, out);
	}
	return buf_slice(out);
}

struct coll_item stream_control_encode(const struct stream_control *control, struct buf *out)
{
	stream_control_prefix(control->kind, control, out);
	const char *key = layouts[control->kind].key;
	if (*key)
		append_field(control, key + strlen(key) - 1, out);
	size_t size = out->size;
	for (const char *field = layouts[control->kind].value; *field; field++)
		append_field(control, field, out);
	return (struct coll_item){.member = slice_of(out->data, size),
				  .value = slice_of(out->data + size, out->size - size)};
}

static struct slice take(struct reader *in, size_t size)
{
	const uint8_t *data = size > 0 ? reader_take(in, size) : in->rest.data;
	return slice_of(data, in->failed ? 0 : size);
}

static bool read_fields(struct reader in, const char *field, struct stream_control *control)
{
	for (; *field; field++) {
		if (*field == 'i')
			control->id = stream_id_of(take(&in, STREAM_ID_SIZE));
		else if (*field == 't' || *field == 'n')
			*(*field == 't' ? &control->time_ms : &control->count) = (int64_t)reader_le64(&in);
		else
			*(*field == 'g' ? &control->group : &control->consumer) =
				field[1] ? coll_read_sized(&in) : take(&in, in.rest.size);
	}
	return !in.failed && in.rest.size == 0;
}

bool stream_control_decode(const struct coll_item *item, struct stream_control *ret)
{
	struct reader in = reader_of(item->member);
	bool follows_entries = !stream_id_before(stream_id_of(take(&in, STREAM_ID_SIZE)), STREAM_ID_MAX);
	struct stream_control control = {.kind = (enum stream_control_kind)reader_u8(&in)};
	if (!follows_entries || control.kind >= STREAM_CONTROL_KINDS ||
	    !read_fields(in, layouts[control.kind].key, &control) ||
	    !read_fields(reader_of(item->value), layouts[control.kind].value, &control) || control.time_ms < 0 ||
	    control.count < (control.kind == STREAM_GROUP ? STREAM_COUNT_UNKNOWN : 0))
		return false;
	*ret = control;
	return true;
}

/* ---- trailers ---- */

enum { TRAILER_MARK = INT8_MAX, TRAILER_SIZE = 1 + STREAM_ID_SIZE + sizeof(int64_t) };

/* A field may end with the same bytes, so the list has to be complete without them. */
bool stream_take_trailer(struct coll_item *item, struct stream_control *ret_counters)
{
	if (stream_is_control(item->member) || item->value.size < TRAILER_SIZE)
		return false;
	struct reader in = reader_of(item->value);
	struct slice fields = take(&in, item->value.size - TRAILER_SIZE);
	struct stream_control counters = {.kind = STREAM_COUNTERS};
	if (reader_u8(&in) != TRAILER_MARK || !read_fields(in, layouts[STREAM_COUNTERS].value, &counters) ||
	    counters.count < 0 || (fields.size > 0 && coll_flaw(VALUE_LIST, fields)))
		return false;
	item->value = fields;
	if (ret_counters)
		*ret_counters = counters;
	return true;
}

void stream_append_trailer(const struct stream_control *counters, struct buf *out)
{
	buf_append_u8(out, TRAILER_MARK);
	for (const char *field = layouts[STREAM_COUNTERS].value; *field; field++)
		append_field(counters, field, out);
}

bool stream_set_trailer(struct buf *stream, const struct stream_control *counters)
{
	CLEANUP(buf_release) struct buf value = BUF_INIT;
	struct coll_item last = {0};
	for (struct coll_iter it = coll_iter_of(VALUE_STREAM, buf_slice(stream)); coll_iter_next(&it, &last);)
		continue;
	if (last.member.size != STREAM_ID_SIZE)
		return false;
	buf_append_slice(&value, last.value);
	stream_append_trailer(counters, &value);
	stream->size = (size_t)(last.member.data - stream->data) + last.member.size;
	coll_append_number(stream, value.size);
	buf_append_slice(stream, buf_slice(&value));
	return true;
}

bool stream_has_fields(struct coll_item item) { return item.value.size > 0 && item.value.data[0] != TRAILER_MARK; }

bool stream_item_has_state(struct coll_item item)
{
	return stream_is_control(item.member) || stream_take_trailer(&item, NULL);
}
