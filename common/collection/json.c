/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/json.h"

#include "base/utf8.h"
#include "collection/stream_control.h"

void coll_json_write_bytes(struct jsonw *w, const char *name, struct slice bytes)
{
	if (utf8_is_valid(bytes)) {
		jsonw_text(w, name, bytes);
		return;
	}
	jsonw_object(w, name);
	jsonw_base64(w, "b64", bytes);
	jsonw_object_end(w);
}

/** Many parsers refuse a NUL in the name of a member. */
static bool fits_an_object(struct slice hash)
{
	struct coll_item item;
	for (struct coll_iter it = coll_iter_of(VALUE_HASH, hash); coll_iter_next(&it, &item);) {
		if (item.expires_ms != 0 || !utf8_is_valid(item.member) ||
		    (item.member.size > 0 && memchr(item.member.data, 0, item.member.size)))
			return false;
	}
	return true;
}

static void write_object(struct jsonw *w, const char *name, struct slice hash)
{
	CLEANUP(buf_release) struct buf field = BUF_INIT;
	struct coll_item item;
	jsonw_object(w, name);
	for (struct coll_iter it = coll_iter_of(VALUE_HASH, hash); coll_iter_next(&it, &item);) {
		buf_clear(&field);
		buf_append_slice(&field, item.member);
		coll_json_write_bytes(w, buf_cstr(&field), item.value);
	}
	jsonw_object_end(w);
}

static void write_pair(struct jsonw *w, enum value_type type, const struct coll_item *item)
{
	jsonw_array(w, NULL);
	coll_json_write_bytes(w, NULL, item->member);
	if (type == VALUE_HASH)
		coll_json_write_bytes(w, NULL, item->value);
	else if (__builtin_isfinite(item->score))
		jsonw_double(w, NULL, item->score);
	else
		jsonw_str(w, NULL, item->score < 0 ? "-inf" : "inf");
	if (item->expires_ms != 0)
		jsonw_u64(w, NULL, item->expires_ms);
	jsonw_array_end(w);
}

static void write_entry(struct jsonw *w, const struct coll_item *item)
{
	char text[STREAM_ID_TEXT_SIZE];
	struct coll_item word;
	jsonw_array(w, NULL);
	jsonw_text(w, NULL, stream_id_format(stream_id_of(item->member), text));
	jsonw_array(w, NULL);
	for (struct coll_iter it = coll_iter_of(VALUE_LIST, item->value); coll_iter_next(&it, &word);)
		coll_json_write_bytes(w, NULL, word.member);
	jsonw_array_end(w);
	jsonw_array_end(w);
}

static void write_control(struct jsonw *w, const char *control_name, const struct stream_control *control)
{
	char text[STREAM_ID_TEXT_SIZE];
	jsonw_object(w, control_name);
	for (enum stream_field field = 0; field < STREAM_FIELDS; field++) {
		const char *name = stream_field_names[control->kind][field];
		if (name && field <= STREAM_FIELD_CONSUMER)
			coll_json_write_bytes(w, name,
					      field == STREAM_FIELD_GROUP ? control->group : control->consumer);
		else if (name && field == STREAM_FIELD_ID)
			jsonw_text(w, name, stream_id_format(control->id, text));
		else if (name)
			jsonw_i64(w, name, field == STREAM_FIELD_TIME ? control->time_ms : control->count);
	}
	jsonw_object_end(w);
}

void coll_json_write(struct jsonw *w, const char *name, enum value_type type, struct slice value)
{
	KV_ASSERT(type != VALUE_STRING);
	if (!value_type_is_known(type)) {
		coll_json_write_bytes(w, name, value);
		return;
	}
	if (type == VALUE_HASH && fits_an_object(value)) {
		write_object(w, name, value);
		return;
	}
	struct coll_item item;
	jsonw_array(w, name);
	for (struct coll_iter it = coll_iter_of(type, value); coll_iter_next(&it, &item);) {
		struct stream_control control;
		if (type == VALUE_STREAM && stream_control_decode(&item, &control))
			write_control(w, NULL, &control);
		else if (type == VALUE_STREAM)
			write_entry(w, &item);
		else if (type == VALUE_HASH || type == VALUE_ZSET)
			write_pair(w, type, &item);
		else
			coll_json_write_bytes(w, NULL, item.member);
	}
	jsonw_array_end(w);
}

void coll_json_write_counters(struct jsonw *w, const char *name, enum value_type type, struct slice value)
{
	struct coll_item last = {0};
	struct stream_control counters;
	if (type != VALUE_STREAM)
		return;
	for (struct coll_iter it = coll_iter_of(type, value); coll_iter_next(&it, &last);)
		continue;
	if (stream_take_trailer(&last, &counters))
		write_control(w, name, &counters);
}
