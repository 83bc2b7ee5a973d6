/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/rows_json.h"

#include <strings.h>

#include "base/base64.h"
#include "base/decimal.h"
#include "base/jsonw.h"
#include "cli/text/collection_text.h"
#include "cli/text/json.h"
#include "cli/text/json_text.h"
#include "cli/text/text.h"

/* ---- One row ------------------------------------------------------------------------------------------------------ */

/** A row while its fields are read. */
struct rows_json_draft {
	const struct rows_options *options;
	struct row *row;
	enum rows_json_origin origin;
	bool has_key, has_value;
	struct slice collection;                /* the text of the value, if the row has the type of a collection */
	struct slice counters;                  /* the text of that field of a stream */
	struct slice numbers[ROW_NUMBER_COUNT]; /* the text of each, if the row has it */
	struct slice digits[ROW_NUMBER_COUNT];  /* and that of the string beside it, such as "fence_str" */
};

struct rows_json_field {
	const char *name;
	const json_t *value;
	struct slice text; /* of the value */
};

static bool is_named(struct slice name, const char *word)
{
	return name.size == strlen(word) && strncasecmp((const char *)name.data, word, name.size) == 0;
}

static bool is_listed(struct slice name, const char *const *words)
{
	while (*words && !is_named(name, *words))
		words++;
	return *words != NULL;
}

static struct slice string_of(const json_t *value)
{
	return slice_of(json_string_value(value), json_string_length(value));
}

static enum kv_status parse(struct slice text, json_t **ret, struct error *err)
{
	json_error_t why;
	enum kv_status status = json_parse(text, ret, &why);
	if (status == KV_OK)
		return KV_OK;
	if (status == KV_TOO_LARGE)
		return error_set(err, KV_INVALID,
				 "a row may have at most %u JSON values; write a larger document as a string",
				 JSON_VALUES_MAX);
	return error_set(err, KV_INVALID, "not JSON: %.160s", why.text);
}

static enum kv_status read_bytes(const struct rows_json_field *field, bool is_base64, struct buf *out,
				 struct error *err)
{
	if (json_is_null(field->value))
		return error_set(
			err, KV_INVALID,
			"%s is null, which cannot be stored; write \"\" for an empty value, or leave the row out",
			field->name);
	if (is_base64 && (!json_is_string(field->value) || !base64_decode(out, string_of(field->value))))
		return error_set(err, KV_INVALID, "%s is not base64", field->name);
	if (is_base64)
		return KV_OK;
	if (json_is_string(field->value))
		buf_append_slice(out, string_of(field->value));
	else
		json_text_compact(field->text, out);
	return KV_OK;
}

static enum kv_status read_key(struct rows_json_draft *draft, const struct rows_json_field *field, bool is_base64,
			       struct error *err)
{
	if (draft->has_key)
		return error_set(err, KV_INVALID, "the key is given twice");
	draft->has_key = true;
	if (!json_is_string(field->value) && !json_is_number(field->value) && !json_is_boolean(field->value))
		return error_set(err, KV_INVALID, "%s is not a string or a number", field->name);
	return read_bytes(field, is_base64 || draft->origin == FROM_ETCD, &draft->row->key, err);
}

static enum kv_status read_value(struct rows_json_draft *draft, const struct rows_json_field *field, bool is_base64,
				 struct error *err)
{
	if (draft->has_value)
		return error_set(err, KV_INVALID, "the value is given twice");
	draft->has_value = true;
	if (draft->row->type != VALUE_STRING && is_base64)
		return error_set(err, KV_INVALID, "a collection has \"value\", not \"value_b64\"");
	if (draft->row->type != VALUE_STRING)
		return collection_text_read(draft->row->type, draft->collection, &draft->row->value, err);
	if (draft->origin != FROM_KVD && json_is_null(field->value))
		return KV_OK; /* Consul's empty value */
	return read_bytes(field, is_base64 || draft->origin != FROM_KVD, &draft->row->value, err);
}

/** Passes over a field that describes the entry in the store it came from. KV_NOT_FOUND: it is none. */
static enum kv_status skip_field(const struct rows_json_draft *draft, const struct rows_json_field *field,
				 struct error *err)
{
	static const char *const bookkeeping[][5] = {[FROM_KVD] = {"version", "copy", "partition", "value_hash"},
						     [FROM_ETCD] = {"create_revision", "mod_revision", "version"},
						     [FROM_CONSUL] = {"CreateIndex", "ModifyIndex", "LockIndex"}};
	static const char *const dropped[][5] = {[FROM_ETCD] = {"lease"},
						 [FROM_CONSUL] = {"flags", "Session", "namespace", "partition"}};
	static const char *const unset[] = {"0", "\"0\"", "\"\"", "null", "\"default\"", NULL};
	struct slice name = slice_str(field->name);
	if (!is_listed(name, dropped[draft->origin]))
		return is_listed(name, bookkeeping[draft->origin]) ? KV_OK : KV_NOT_FOUND;
	if (is_listed(field->text, unset) || draft->options->lossy)
		return KV_OK;
	return error_set(err, KV_REFUSED, "\"%s\" has no counterpart in kvd; --lossy stores such keys without it%s",
			 field->name, draft->origin == FROM_ETCD ? ", and they do not expire" : "");
}

/** Where DRAFT keeps the field NAME; NULL unless that is a number, or the string beside one. */
static struct slice *place_of_number(struct rows_json_draft *draft, struct slice name)
{
	const struct slice suffix = slice_str(JSONW_DIGITS_SUFFIX);
	size_t stem = name.size - MIN(name.size, suffix.size);
	bool has_suffix = is_named(slice_of(name.data + stem, name.size - stem), JSONW_DIGITS_SUFFIX);
	for (enum row_number number = 0; number < ROW_NUMBER_COUNT; number++) {
		if (is_named(name, row_number_name(number)))
			return &draft->numbers[number];
		if (has_suffix && is_named(slice_of(name.data, stem), row_number_name(number)))
			return &draft->digits[number];
	}
	return NULL;
}

static enum kv_status read_field(struct rows_json_draft *draft, const struct rows_json_field *field,
				 struct error *err)
{
	static const char *const names[] = {"key",        "key_b64", "value", "value_b64", "ttl_ms",
					    "expires_ms", "bucket",  "fence", "tombstone", "type"};
	struct slice name = slice_str(field->name);
	if (is_named(name, "key") || is_named(name, "key_b64"))
		return read_key(draft, field, is_named(name, "key_b64"), err);
	if (is_named(name, "value") || is_named(name, "value_b64"))
		return read_value(draft, field, is_named(name, "value_b64"), err);
	struct slice *number = place_of_number(draft, name);
	if (number) {
		*number = json_is_string(field->value) ? string_of(field->value) : field->text;
		return KV_OK;
	}
	if (is_named(name, "tombstone")) {
		if (!json_is_boolean(field->value))
			return error_set(err, KV_INVALID, "tombstone is neither true nor false");
		draft->row->tombstone = json_is_true(field->value);
		return KV_OK;
	}
	if (is_named(name, "type")) {
		enum value_type type;
		bool known = json_is_string(field->value) && value_type_parse(string_of(field->value), &type) &&
			     type == draft->row->type;
		return known ? KV_OK
			     : error_set(err, KV_INVALID, "type must be string, hash, set, zset, list or stream");
	}
	if (is_named(name, "part") && draft->row->type != VALUE_STRING)
		return row_set_part(draft->row, field->text)
			       ? KV_OK
			       : error_set(err, KV_INVALID, "part must be a number from 1");
	if (is_named(name, "more") && draft->row->type != VALUE_STRING) {
		draft->row->more = json_is_true(field->value);
		return json_is_boolean(field->value) ? KV_OK
						     : error_set(err, KV_INVALID, "more is neither true nor false");
	}
	if (is_named(name, "counters") && draft->row->type == VALUE_STREAM) {
		draft->counters = field->text;
		return KV_OK;
	}
	if (is_named(name, "piece") && draft->options->is_from_kvd) {
		int64_t piece;
		if (!decimal_parse(field->text, &piece) || piece < 0 || piece > UINT32_MAX)
			return error_set(err, KV_INVALID, "piece must be a number");
		draft->row->piece = (uint32_t)piece;
		return KV_OK;
	}
	if (is_named(name, "damage") && draft->options->is_from_kvd) {
		draft->row->damage = true;
		return read_value(draft, field, false, err);
	}
	enum kv_status status = skip_field(draft, field, err);
	if (status != KV_NOT_FOUND)
		return status;
	const char *nearest = text_nearest(field->name, names, ARRAY_SIZE(names));
	if (nearest)
		return error_set(err, KV_INVALID, "unknown field \"%.40s\"; did you mean \"%s\"?", field->name,
				 nearest);
	return error_set(
		err, KV_INVALID,
		"unknown field \"%.40s\"; a row has \"key\" and \"value\"; --key-column takes any other record, and --format map each field as a key",
		field->name);
}

static double double_of(struct slice digits)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	buf_append_slice(&text, digits);
	return strtod(buf_cstr(&text), NULL);
}

/** The number decides, because a script that changes or removes it need not know of the string beside it. */
static enum kv_status read_number(const struct rows_json_draft *draft, enum row_number which, struct error *err)
{
	struct slice number = draft->numbers[which], digits = draft->digits[which];
	if (!number.data)
		return KV_OK;

	/* The number may have passed through a program that keeps doubles. */
	bool is_same = digits.data && double_of(number) == double_of(digits);
	return row_set_number(draft->row, which, is_same ? digits : number, err);
}

static enum rows_json_origin origin_of(const json_t *object)
{
	if (json_object_get(object, "create_revision") || json_object_get(object, "mod_revision"))
		return FROM_ETCD;
	return json_object_get(object, "flags") || json_object_get(object, "ModifyIndex") ? FROM_CONSUL : FROM_KVD;
}

/** Gives ROW the type that the object TEXT names. Returns the text of its value if that is a collection. */
static struct slice find_collection(struct slice text, struct row *row)
{
	struct slice name, value, found = {0};
	enum value_type type;
	while (json_text_next_member(&text, &name, &value)) {
		if (is_named(name, "value"))
			found = value;
		else if (is_named(name, "type") && value.size > 2 &&
			 value_type_parse(slice_of(value.data + 1, value.size - 2), &type))
			row->type = type;
	}
	return row->type == VALUE_STRING ? (struct slice){0} : found;
}

/** Finds the field NAME, in any case, of OBJECT, whose text is TEXT. KV_NOT_FOUND, without a message. */
static enum kv_status find_field(json_t *object, struct slice text, const char *name, struct rows_json_field *ret,
				 struct error *err)
{
	enum kv_status status = KV_NOT_FOUND;
	struct slice written, value;
	for (void *at = json_object_iter(object); at && json_text_next_member(&text, &written, &value);
	     at = json_object_iter_next(object, at)) {
		if (!is_named(slice_str(json_object_iter_key(at)), name))
			continue;
		if (status == KV_OK)
			return error_set(err, KV_INVALID, "two fields are named \"%.40s\"; rename one", name);
		*ret = (struct rows_json_field){.name = name, .value = json_object_iter_value(at), .text = value};
		status = KV_OK;
	}
	return status;
}

/** Reads an object whose fields mean nothing, but for those that the user has chosen. */
static enum kv_status parse_record(const struct rows_options *o, struct slice text, struct row *row,
				   struct error *err)
{
	CLEANUP(json_release) json_t *object = NULL;
	struct rows_json_field field = {0};
	const char *name = o->key_column ? o->key_column : "key";
	enum kv_status status = parse(text, &object, err);
	if (status == KV_OK && !json_is_object(object))
		return error_set(err, KV_INVALID, "not a JSON object, so it has no field to choose");
	if (status == KV_OK)
		status = find_field(object, text, name, &field, err);
	if (status == KV_OK)
		status = read_key(&(struct rows_json_draft){.row = row}, &field, /* is_base64= */ false, err);

	if (status == KV_OK && o->value_column) {
		name = o->value_column;
		status = find_field(object, text, name, &field, err);
		if (status == KV_OK)
			status = read_bytes(&field, /* is_base64= */ false, &row->value, err);
	} else if (status == KV_OK && !o->row_as_json && find_field(object, text, "value", &field, NULL) == KV_OK) {
		return error_set(
			err, KV_REFUSED,
			"the value may be the field \"value\" or the whole record; give --value-column value or --row-as-json");
	} else if (status == KV_OK) {
		json_text_compact(text, &row->value);
	}
	if (status == KV_NOT_FOUND)
		return error_set(err, KV_INVALID,
				 "there is no field \"%.40s\"; choose with --key-column and --value-column", name);
	return status;
}

static enum kv_status parse_row(struct rows_json *json, struct slice text, struct row *row, struct error *err)
{
	if (rows_are_picked(json->options))
		return parse_record(json->options, text, row, err);

	CLEANUP(json_release) json_t *object = NULL;
	CLEANUP(buf_release) struct buf rest = BUF_INIT;
	struct slice collection = find_collection(text, row);
	if (collection.size > 0) { /* jansson gets the row without it */
		size_t before = (size_t)(collection.data - text.data);
		buf_append(&rest, text.data, before);
		buf_append_u8(&rest, '0');
		buf_append(&rest, collection.data + collection.size, text.size - before - collection.size);
		text = buf_slice(&rest);
	}
	enum kv_status status = parse(text, &object, err);
	if (status != KV_OK)
		return status;
	if (!json_is_object(object))
		return error_set(err, KV_INVALID, "not a JSON object like {\"key\":\"k\",\"value\":\"v\"}");
	struct rows_json_draft draft = {
		.options = json->options, .row = row, .origin = origin_of(object), .collection = collection};
	if (draft.origin != FROM_KVD)
		json->origin = draft.origin;
	/* jansson keeps the members in the order of the text. */
	for (void *at = json_object_iter(object); at; at = json_object_iter_next(object, at)) {
		struct rows_json_field field = {.name = json_object_iter_key(at),
						.value = json_object_iter_value(at)};
		struct slice name;
		if (!json_text_next_member(&text, &name, &field.text))
			return error_set(err, KV_INVALID, "not JSON: there are stray bytes between the fields");
		if ((status = read_field(&draft, &field, err)) != KV_OK)
			return status;
	}
	for (enum row_number number = 0; number < ROW_NUMBER_COUNT; number++) {
		if ((status = read_number(&draft, number, err)) != KV_OK)
			return status;
	}
	if (!draft.has_key)
		return error_set(err, KV_INVALID, "there is no \"key\"");
	if ((row->more && row->part == 0) || (row->part != 0 && !draft.has_value))
		return error_set(err, KV_INVALID, "a part of a collection needs \"part\" and \"value\"");
	if (draft.has_value && row->tombstone)
		return error_set(err, KV_INVALID, "a tombstone has a value");
	if (!draft.has_value && !row->tombstone && draft.origin != FROM_ETCD) /* etcd omits an empty value */
		return error_set(err, KV_INVALID, "there is no \"value\"");
	return draft.counters.size > 0 ? collection_text_read_counters(draft.counters, &row->value, err) : KV_OK;
}

static enum kv_status read_line(struct rows_json *json, struct rows_input *input, struct row *row,
				struct error *err)
{
	struct slice line = {0};
	while (line.size == 0) {
		input->row_line = input->line;
		enum kv_status status = rows_input_line(input, &line, err);
		if (status != KV_OK)
			return status;
		line = json_text_trim(rows_without_bom(line)); /* files that were concatenated keep their marks */
	}
	return parse_row(json, line, row, err);
}

/* ---- Documents ---------------------------------------------------------------------------------------------------- */

static enum kv_status truncated(struct error *err)
{
	return error_set(
		err, KV_CORRUPT,
		"not JSON: the file ends inside the document; it is truncated, or a bracket or quote is missing");
}

/** Skips white space and shows the next byte. KV_NOT_FOUND at the end of the file, if that MAY_END here. */
static enum kv_status peek(struct rows_input *input, bool may_end, uint8_t *ret, struct error *err)
{
	for (;;) {
		struct slice text = rows_input_text(input), rest = json_text_trim(text);
		rows_input_take(input, text.size - rest.size);
		if (rest.size > 0) {
			*ret = rest.data[0];
			return KV_OK;
		}
		if (input->at_end)
			return may_end ? KV_NOT_FOUND : truncated(err);
		enum kv_status status = rows_input_fill(input, err);
		if (status != KV_OK)
			return status;
	}
}

/** Takes the next byte, which must be WANTED. */
static enum kv_status expect(struct rows_input *input, uint8_t wanted, struct error *err)
{
	uint8_t next = 0;
	enum kv_status status = peek(input, /* may_end= */ false, &next, err);
	if (status != KV_OK)
		return status;
	input->row_line = input->line;
	if (next != wanted)
		return error_set(err, KV_CORRUPT, "not JSON: '%c' is expected here", wanted);
	rows_input_take(input, 1);
	return KV_OK;
}

/** Takes the next value, which is borrowed until more is read. */
static enum kv_status take_value(struct rows_input *input, struct slice *ret, struct error *err)
{
	struct json_text_scan scan = {0};
	uint8_t next = 0;
	enum kv_status status = peek(input, /* may_end= */ false, &next, err);
	input->row_line = input->line;
	while (status == KV_OK && !json_text_scan(&scan, rows_input_text(input)))
		status = input->at_end ? truncated(err) : rows_input_fill(input, err);
	if (status != KV_OK)
		return status;
	if (scan.size == 0)
		return error_set(err, KV_CORRUPT, "not JSON: a value is expected before '%c'", next);
	*ret = slice_of(rows_input_text(input).data, scan.size);
	rows_input_take(input, scan.size);
	return KV_OK;
}

/** Takes the name of a member and its colon. */
static enum kv_status take_name(struct rows_input *input, struct buf *out, struct error *err)
{
	CLEANUP(json_release) json_t *name = NULL;
	struct slice text = {0};
	enum kv_status status = take_value(input, &text, err);
	if (status != KV_OK)
		return status;
	if (text.size == 0 || text.data[0] != '"')
		return error_set(err, KV_CORRUPT, "not JSON: a name in double quotes is expected here");
	if (parse(text, &name, err) != KV_OK)
		return KV_CORRUPT;
	buf_append_slice(out, string_of(name));
	return expect(input, ':', err);
}

static enum kv_status read_map_member(struct rows_input *input, struct row *row, struct error *err)
{
	CLEANUP(json_release) json_t *value = NULL;
	struct rows_json_field field = {.name = "the value"};
	enum kv_status status = take_name(input, &row->key, err);
	if (status == KV_OK)
		status = take_value(input, &field.text, err);
	if (status == KV_OK)
		status = parse(field.text, &value, err);
	field.value = value;
	return status == KV_OK ? read_bytes(&field, /* is_base64= */ false, &row->value, err) : status;
}

/** Enters the array "kvs" of etcd's response, or skips another member. */
static enum kv_status read_etcd_member(struct rows_json *json, struct rows_input *input, struct error *err)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	struct slice value = {0};
	enum kv_status status = take_name(input, &name, err);
	if (status != KV_OK)
		return status;
	if (is_named(buf_slice(&name), "kvs")) {
		json->in_array = true;
		json->needs_comma = false;
		return expect(input, '[', err);
	}
	status = take_value(input, &value, err);
	if (is_named(buf_slice(&name), "more") && is_named(value, "true") && !json->options->lossy)
		return error_set(
			err, KV_REFUSED,
			"etcd had more keys than this file holds; export them again without --limit, or load these with --lossy");
	return status;
}

/** Moves past brackets and commas to where the next row or member begins. */
static enum kv_status advance(struct rows_json *json, struct rows_input *input, struct error *err)
{
	for (;;) {
		bool inside = json->in_array || json->in_object;
		uint8_t next = 0;
		enum kv_status status = peek(input, /* may_end= */ !inside, &next, err);
		if (status != KV_OK)
			return status;
		input->row_line = input->line;
		if (json->map_ended)
			return error_set(
				err, KV_CORRUPT,
				"more follows the object that was read as a map; rows on separate lines need the fields \"key\" and \"value\"");
		uint8_t wanted = next;
		if (inside && next == (json->in_array ? ']' : '}')) {
			json->in_object &= json->in_array;
			json->in_array = false;
			json->map_ended = json->layout == LAYOUT_MAP;
			json->needs_comma = json->in_object;
		} else if (json->needs_comma) {
			json->needs_comma = false;
			wanted = ',';
		} else if (inside || (json->layout == LAYOUT_VALUES && next != '[')) {
			json->needs_comma = inside;
			return KV_OK;
		} else {
			json->in_array = json->layout == LAYOUT_VALUES;
			json->in_object = !json->in_array;
			wanted = json->in_array ? '[' : '{';
		}
		if ((status = expect(input, wanted, err)) != KV_OK)
			return status;
	}
}

enum kv_status rows_json_read(struct rows_json *json, struct rows_input *input, struct row *row, struct error *err)
{
	if (json->layout == LAYOUT_LINES)
		return read_line(json, input, row, err);
	enum kv_status status = advance(json, input, err);
	while (status == KV_OK && json->layout == LAYOUT_ETCD && !json->in_array) {
		status = read_etcd_member(json, input, err);
		if (status == KV_OK)
			status = advance(json, input, err);
	}
	if (status != KV_OK)
		return status;
	if (json->layout == LAYOUT_MAP)
		return read_map_member(input, row, err);
	struct slice text = {0};
	status = take_value(input, &text, err);
	return status == KV_OK ? parse_row(json, text, row, err) : status;
}

/* ---- The layout --------------------------------------------------------------------------------------------------- */

static struct slice first_line(const struct rows_input *input, struct slice text)
{
	const uint8_t *end = text.size > 0 ? memchr(text.data, input->newline, text.size) : NULL;
	return end ? slice_of(text.data, (size_t)(end - text.data)) : text;
}

static bool is_json(struct slice text)
{
	CLEANUP(json_release) json_t *value = NULL;
	return parse(text, &value, NULL) == KV_OK;
}

bool rows_json_recognize(const struct rows_input *input)
{
	struct slice all = rows_input_text(input), text = json_text_trim(all);
	if (text.size == 0 || (text.data[0] != '{' && text.data[0] != '[') ||
	    memchr(all.data, '\t', all.size - text.size))
		return false;
	struct slice line = first_line(input, text);
	if (!memchr(line.data, '\t', line.size))
		return true;
	return is_json(line) && (line.data[0] == '{' || line.data[line.size - 1] != '\t');
}

/** The layout of a text that begins with the object TEXT, which the end of the sample may have cut short. */
static enum rows_json_layout layout_of_object(const struct rows_input *input, struct slice text, bool may_be_map)
{
	static const char *const row_fields[] = {"key", "key_b64", "value", "value_b64", "tombstone", NULL};
	struct json_text_scan scan = {0};
	bool whole = json_text_scan(&scan, text);
	struct slice object = slice_of(text.data, scan.size), rest = object, name, value;
	while (json_text_next_member(&rest, &name, &value)) {
		bool is_header = is_named(name, "header") && value.size > 0 && value.data[0] == '{';
		if (is_header && (memmem(value.data, value.size, "\"cluster_id\"", 12) ||
				  memmem(value.data, value.size, "\"revision\"", 10)))
			return LAYOUT_ETCD;
		may_be_map &= !is_listed(name, row_fields);
	}
	if (may_be_map && json_text_trim(slice_of(text.data + scan.size, text.size - scan.size)).size == 0)
		return LAYOUT_MAP;
	struct slice line = first_line(input, object);
	bool brace_alone = json_text_trim(slice_of(line.data + 1, line.size - 1)).size == 0;
	return line.size < object.size && (brace_alone || (whole && is_json(object))) ? LAYOUT_VALUES
										      : LAYOUT_LINES;
}

bool rows_json_begins_with_row(const struct rows_input *input)
{
	struct slice text = json_text_trim(rows_input_text(input));
	return rows_json_recognize(input) && text.data[0] == '{' &&
	       json_text_scan(&(struct json_text_scan){0}, first_line(input, text)) &&
	       layout_of_object(input, text, /* may_be_map= */ true) == LAYOUT_LINES;
}

void rows_json_init(struct rows_json *json, const struct rows_input *input, enum rows_format format,
		    const struct rows_options *options)
{
	KV_ASSERT(format == ROWS_JSON || format == ROWS_JSONL || format == ROWS_MAP);
	struct slice text = json_text_trim(rows_input_text(input));
	*json = (struct rows_json){.layout = LAYOUT_LINES, .options = options};
	if (format == ROWS_MAP)
		json->layout = LAYOUT_MAP;
	else if (text.size > 0 && text.data[0] == '[')
		json->layout = LAYOUT_VALUES;
	else if (text.size > 0 && text.data[0] == '{')
		json->layout = layout_of_object(input, text,
						/* may_be_map= */ format == ROWS_JSON && !rows_are_picked(options));
}
