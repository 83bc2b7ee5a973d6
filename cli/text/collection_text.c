/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/collection_text.h"

#include "base/base64.h"
#include "base/decimal.h"
#include "cli/text/json.h"
#include "cli/text/json_text.h"
#include "collection/json.h"
#include "collection/stream_control.h"

void collection_text_write(enum value_type type, struct slice value, struct buf *out)
{
	coll_json_write(&JSONW_INIT(out), NULL, type, value);
}

void collection_text_describe(enum value_type type, struct slice value, struct buf *out)
{
	struct jsonw w = JSONW_INIT(out);
	jsonw_object(&w, NULL);
	jsonw_str(&w, "type", value_type_name(type));
	if (value.size == 0)
		jsonw_bool(&w, "too_large", true);
	else
		coll_json_write(&w, "value", type, value);
	jsonw_object_end(&w);
}

static enum kv_status collection_add(struct coll_builder *builder, const struct coll_item *item, struct error *err)
{
	if (COLL_HEADER_SIZE + builder->items.size + coll_item_size(builder->type, item) > COLLECTION_SIZE_MAX)
		return error_set(
			err, KV_INVALID,
			"the %s has more than %u MiB, the limit for one row; split it into rows with \"part\" and \"more\"",
			value_type_name(builder->type), COLLECTION_SIZE_MAX >> 20);
	coll_builder_add(builder, item);
	return KV_OK;
}

/** Takes MARK off *REST, if that comes next. */
static bool take_mark(struct slice *rest, uint8_t mark)
{
	struct slice text = json_text_trim(*rest);
	if (text.size == 0 || text.data[0] != mark)
		return false;
	*rest = slice_of(text.data + 1, text.size - 1);
	return true;
}

static struct slice string_of(const json_t *value)
{
	return slice_of(json_string_value(value), json_string_length(value));
}

/** Takes the next value off *REST, and makes OUT the bytes that it stands for. */
static bool take_bytes(struct slice *rest, struct buf *out)
{
	CLEANUP(json_release) json_t *value = NULL;
	struct json_text_scan scan = {0};
	json_error_t why;
	struct slice text = json_text_trim(*rest);
	json_text_scan(&scan, text);
	if (scan.size == 0 || json_parse(slice_of(text.data, scan.size), &value, &why) != KV_OK)
		return false;
	*rest = slice_of(text.data + scan.size, text.size - scan.size);
	buf_clear(out);
	if (json_is_object(value)) {
		const json_t *encoded = json_object_get(value, "b64");
		return json_object_size(value) == 1 && json_is_string(encoded) &&
		       base64_decode(out, string_of(encoded));
	}
	buf_append_slice(out, json_is_string(value) ? string_of(value) : slice_of(text.data, scan.size));
	return !json_is_array(value) && !json_is_null(value);
}

/** Takes ["ID",["field","value"]], and makes ID and FIELDS the member and the value that a stream stores. */
static bool take_entry(struct slice *rest, struct buf *id, struct buf *fields)
{
	CLEANUP(coll_builder_release) struct coll_builder words = coll_builder_of(VALUE_LIST);
	struct stream_id parsed;
	if (!take_mark(rest, '[') || !take_bytes(rest, id) || !stream_id_parse(buf_slice(id), 0, &parsed) ||
	    !take_mark(rest, ',') || !take_mark(rest, '['))
		return false;
	while (!take_mark(rest, ']')) {
		if ((words.count > 0 && !take_mark(rest, ',')) || !take_bytes(rest, fields))
			return false;
		coll_builder_add(&words, &(struct coll_item){.member = buf_slice(fields)});
	}
	buf_clear(id);
	buf_clear(fields);
	stream_id_member(parsed, buf_extend(id, STREAM_ID_SIZE));
	return coll_builder_finish(&words, fields) % 2 == 0 && take_mark(rest, ']');
}

/** The fields of a JSON object, as take_bytes gives them. */
struct fields {
	uint32_t count;
	struct buf names[STREAM_FIELDS], values[STREAM_FIELDS];
};

static void fields_release(struct fields *f)
{
	for (uint32_t i = 0; i < STREAM_FIELDS; i++) {
		buf_release(&f->names[i]);
		buf_release(&f->values[i]);
	}
}

static bool read_field(struct stream_control *control, enum stream_field field, struct slice text)
{
	if (field == STREAM_FIELD_ID)
		return stream_id_parse(text, 0, &control->id);
	if (field > STREAM_FIELD_ID)
		return decimal_parse(text, field == STREAM_FIELD_TIME ? &control->time_ms : &control->count);
	*(field == STREAM_FIELD_GROUP ? &control->group : &control->consumer) = text;
	return true;
}

/** False unless F has exactly the fields of the kind of CONTROL, in any order. */
static bool read_control(const struct fields *f, struct stream_control *control)
{
	uint32_t found = 0;
	for (enum stream_field field = 0; field < STREAM_FIELDS; field++) {
		const char *name = stream_field_names[control->kind][field];
		uint32_t i = 0;
		while (name && i < f->count && !slice_equal(buf_slice(&f->names[i]), slice_str(name)))
			i++;
		if (name && (i == f->count || !read_field(control, field, buf_slice(&f->values[i]))))
			return false;
		found += name != NULL;
	}
	return found == f->count;
}

/** Takes the rest of an object that is a control item of a stream's consumer groups. The item points into BYTES. */
static bool take_control(struct slice *rest, struct buf *bytes, struct coll_item *ret)
{
	CLEANUP(fields_release) struct fields f = {0};
	do {
		if (f.count == STREAM_FIELDS || !take_bytes(rest, &f.names[f.count]) || !take_mark(rest, ':') ||
		    !take_bytes(rest, &f.values[f.count++]))
			return false;
	} while (take_mark(rest, ','));
	for (struct stream_control control = {0}; control.kind < STREAM_CONTROL_KINDS; control.kind++) {
		if (read_control(&f, &control)) {
			*ret = stream_control_encode(&control, bytes);
			return take_mark(rest, '}') && !stream_item_flaw(ret, NULL);
		}
	}
	return false;
}

/** Takes the time that may follow the value of a field. */
static bool take_expiry(struct slice *rest, uint64_t *ret_ms)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	int64_t ms = 0;
	if (take_mark(rest, ',') && !(take_bytes(rest, &text) && decimal_parse(buf_slice(&text), &ms) && ms > 0))
		return false;
	*ret_ms = (uint64_t)ms;
	return true;
}

/** Takes one member, and what goes with it in a collection of TYPE. */
static bool take_item(struct slice *rest, enum value_type type, bool in_object, struct buf *first,
		      struct buf *second, struct coll_item *ret)
{
	bool taken;
	uint64_t expires_ms = 0;
	if (type == VALUE_STREAM && take_mark(rest, '{'))
		return take_control(rest, first, ret);
	if (type == VALUE_SET || type == VALUE_LIST)
		taken = take_bytes(rest, first);
	else if (type == VALUE_STREAM)
		taken = take_entry(rest, first, second);
	else if (in_object)
		taken = take_bytes(rest, first) && take_mark(rest, ':') && take_bytes(rest, second);
	else
		taken = take_mark(rest, '[') && take_bytes(rest, first) && take_mark(rest, ',') &&
			take_bytes(rest, second) && (type != VALUE_HASH || take_expiry(rest, &expires_ms)) &&
			take_mark(rest, ']');
	*ret = (struct coll_item){.member = buf_slice(first), .expires_ms = expires_ms};
	if (value_type_has_values(type))
		ret->value = buf_slice(second);
	return taken && (type != VALUE_ZSET || decimal_parse_double(buf_slice(second), &ret->score));
}

static enum kv_status malformed(const struct coll_builder *builder, struct error *err)
{
	static const char *const examples[] = {[VALUE_HASH] = "{\"field\":\"value\"}",
					       [VALUE_SET] = "[\"a\",\"b\"]",
					       [VALUE_ZSET] = "[[\"member\",1.5]]",
					       [VALUE_LIST] = "[\"a\",\"b\"]",
					       [VALUE_STREAM] = "[[\"1-0\",[\"field\",\"value\"]]]"};
	return error_set(err, KV_INVALID, "the %s is malformed at its member %u; write it like %s",
			 value_type_name(builder->type), builder->count + 1, examples[builder->type]);
}

enum kv_status collection_text_read(enum value_type type, struct slice text, struct buf *out, struct error *err)
{
	KV_ASSERT(type != VALUE_STRING && value_type_is_known(type));
	CLEANUP(coll_builder_release) struct coll_builder builder = coll_builder_of(type);
	CLEANUP(buf_release) struct buf first = BUF_INIT, second = BUF_INIT;
	bool in_object = (type == VALUE_HASH || type == VALUE_ZSET) && take_mark(&text, '{');
	uint8_t end = in_object ? '}' : ']';
	if (!in_object && !take_mark(&text, '['))
		return malformed(&builder, err);
	if (take_mark(&text, end))
		return error_set(err, KV_INVALID, "the %s is empty, which cannot be stored; leave the row out",
				 value_type_name(type));
	do {
		struct coll_item item;
		if (!take_item(&text, type, in_object, &first, &second, &item))
			return malformed(&builder, err);
		if (collection_add(&builder, &item, err) != KV_OK)
			return KV_INVALID;
	} while (take_mark(&text, ','));
	if (!take_mark(&text, end) || json_text_trim(text).size > 0)
		return malformed(&builder, err);
	if (coll_builder_finish(&builder, out) < builder.count && type == VALUE_STREAM)
		return error_set(err, KV_INVALID, COLL_REPEATED_ID_TEXT);
	return KV_OK;
}

enum kv_status collection_text_read_counters(struct slice text, struct buf *stream, struct error *err)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	struct coll_item item;
	struct stream_control control;
	if (take_mark(&text, '{') && take_control(&text, &bytes, &item) && stream_control_decode(&item, &control) &&
	    control.kind == STREAM_COUNTERS && stream_set_trailer(stream, &control))
		return KV_OK;
	return error_set(
		err, KV_INVALID,
		"counters must be like {\"max_deleted\":\"0-0\",\"entries_added\":5}, for a stream without groups");
}
