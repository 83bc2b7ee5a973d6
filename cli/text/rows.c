/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/rows.h"

#include <csv.h>
#include <ctype.h>
#include <strings.h>

#include "base/base64.h"
#include "base/decimal.h"
#include "base/utf8.h"
#include "cli/text/collection_text.h"
#include "cli/text/json.h"
#include "cli/text/numeral.h"
#include "cli/text/text.h"
#include "collection/json.h"
#include "collection/parts.h"

void row_release(struct row *row)
{
	buf_release(&row->key);
	buf_release(&row->value);
}

void row_clear(struct row *row)
{
	*row = (struct row){.key = row->key, .value = row->value};
	buf_clear(&row->key);
	buf_clear(&row->value);
}

bool row_take_part(struct row *row, struct coll_parts *parts)
{
	bool whole = coll_parts_next(parts, COLL_PART_SIZE, &row->value);
	row->more = parts->more;
	row->part = parts->number > 1 || parts->more ? parts->number : 0;
	return whole;
}

bool row_set_part(struct row *row, struct slice digits)
{
	int64_t number;
	if (!decimal_parse(digits, &number) || number < 1 || number > INT32_MAX)
		return false;
	row->part = (uint32_t)number;
	return true;
}

const char *row_number_name(enum row_number field)
{
	static const char *const names[ROW_NUMBER_COUNT] = {"ttl_ms", "expires_ms", "bucket", "fence"};
	KV_ASSERT(field < ROW_NUMBER_COUNT);
	return names[field];
}

/** True if TEXT is read as the name of a bucket. Whether that bucket exists is for the cluster to say. */
static bool is_bucket_name(const char *text)
{
	/* No bucket has these, and a name is written without quotes or escapes. */
	if (strpbrk(text, "\\\","))
		return false;

	return isalpha((unsigned char)text[0]) && strlen(text) < ROW_BUCKET_NAME_ROOM &&
	       strcasecmp(text, "null") != 0;
}

enum kv_status row_set_number(struct row *row, enum row_number field, struct slice text, struct error *err)
{
	static const uint64_t limits[ROW_NUMBER_COUNT] = {INT64_MAX, INT64_MAX, UINT32_MAX, UINT64_MAX};
	CLEANUP(buf_release) struct buf copy = BUF_INIT;
	text_escape_all(&copy, slice_of(text.data, MIN(text.size, (size_t)ROW_BUCKET_NAME_ROOM)));
	const char *shown = buf_cstr(&copy);
	bool is_time = field == ROW_TTL_MS || field == ROW_EXPIRES_MS;
	bool is_null = strcasecmp(shown, "null") == 0;
	uint64_t number = 0;
	if (field == ROW_BUCKET && is_bucket_name(shown)) {
		snprintf(row->bucket_name, sizeof row->bucket_name, "%s", shown);
		return KV_OK;
	}
	bool is_never = is_time && (strcmp(shown, "-1") == 0 || strcmp(shown, "-1.0") == 0);
	enum numeral_kind kind = is_null || is_never ? NUMERAL_EXACT : numeral_read(text, &number);
	if (kind == NUMERAL_NONE || number > limits[field]) {
		if (is_time)
			return error_set(err, KV_INVALID,
					 "%s is \"%.30s\"; write a number of milliseconds, or 0 for no expiry",
					 row_number_name(field), shown);
		return error_set(err, KV_INVALID, "%s is \"%.30s\"; write %sa number from 0 to %llu",
				 row_number_name(field), shown, field == ROW_BUCKET ? "a name, or " : "",
				 (unsigned long long)limits[field]);
	}
	/* Rounding changes a duration a little. It moves a point in time by hours, and makes a token a different one. */
	if (kind == NUMERAL_SHORTENED && field != ROW_TTL_MS)
		return error_set(err, KV_INVALID,
				 "%s is \"%.30s\", which a spreadsheet may have rounded; write all of its digits",
				 row_number_name(field), shown);
	row->no_expiry |= is_time && number == 0;
	if (field == ROW_TTL_MS) {
		row->ttl_ms = number;
	} else if (field == ROW_EXPIRES_MS) {
		row->expires_ms = number;
	} else if (field == ROW_FENCE) {
		row->fence = number;
	} else {
		row->bucket = (uint32_t)number;
		row->has_bucket = !is_null;
	}
	return KV_OK;
}

/* ---- Writing ------------------------------------------------------------------------------------------------------ */

static void format_json(const struct row *row, struct buf *out)
{
	CLEANUP(json_release) json_t *object = json_object();
	json_set_bytes(object, "key", buf_slice(&row->key));
	if (row->tombstone)
		json_set_bool(object, "tombstone", true);
	else if (row->type == VALUE_STRING)
		json_set_bytes(object, "value", buf_slice(&row->value));
	else
		json_set_text(object, "type", value_type_name(row->type));
	if (row->part)
		json_set_number(object, "part", row->part);
	if (row->more)
		json_set_bool(object, "more", true);
	if (row->ttl_ms || row->no_expiry)
		json_set_number(object, "ttl_ms", row->ttl_ms);
	if (is_bucket_name(row->bucket_name))
		json_set_text(object, "bucket", row->bucket_name);
	else if (row->bucket)
		json_set_number(object, "bucket", row->bucket);
	if (row->fence)
		json_set_number(object, "fence", row->fence);
	if (row->fence > INT64_MAX) /* where JSON readers commonly stop */
		json_set(object, "fence", json_sprintf("%llu", (unsigned long long)row->fence));
	size_t size = json_dumpb(object, NULL, 0, JSON_COMPACT);
	json_dumpb(object, (char *)buf_extend(out, size), size, JSON_COMPACT);
	if (row->tombstone || row->type == VALUE_STRING)
		return;
	out->size--; /* the closing brace */
	buf_append_str(out, ",\"value\":");
	collection_text_write(row->type, buf_slice(&row->value), out);
	CLEANUP(buf_release) struct buf counters = BUF_INIT;
	coll_json_write_counters(&JSONW_INIT(&counters), NULL, row->type, buf_slice(&row->value));
	if (counters.size > 0)
		buf_printf(out, ",\"counters\":%s", buf_cstr(&counters));
	buf_append_u8(out, '}');
}

/** The cell of ROW's value. That of a collection lies in TEXT. */
static struct slice value_cell(const struct row *row, struct buf *text)
{
	if (row->type == VALUE_STRING)
		return buf_slice(&row->value);
	collection_text_write(row->type, buf_slice(&row->value), text);
	return buf_slice(text);
}

static void format_tsv(const struct row *row, struct buf *out)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	text_escape(out, buf_slice(&row->key));
	buf_append_u8(out, '\t');
	text_escape(out, value_cell(row, &text));
	if (row->ttl_ms || row->no_expiry)
		buf_printf(out, "\t%llu", (unsigned long long)row->ttl_ms);
	if (row->type != VALUE_STRING)
		buf_printf(out, "%s\t%s", row->ttl_ms || row->no_expiry ? "" : "\t", value_type_name(row->type));
}

static bool is_one_of(uint8_t byte, const char *set) { return byte != 0 && strchr(set, byte) != NULL; }

static bool is_negative_number(struct slice cell)
{
	bool is_number = cell.size > 1 && cell.data[0] == '-';
	for (size_t i = 1; is_number && i < cell.size; i++)
		is_number = is_one_of(cell.data[i], "0123456789.");
	return is_number;
}

bool rows_needs_guard(struct slice cell)
{
	size_t at = 0;
	while (at < cell.size && is_one_of(cell.data[at], "' "))
		at++;
	return at < cell.size && is_one_of(cell.data[at], "=+-@\t\r\n") && !is_negative_number(cell);
}

/** Appends one cell and the comma after it. True if it had to be written in base64. */
static bool format_cell(struct slice bytes, struct buf *out)
{
	CLEANUP(buf_release) struct buf encoded = BUF_INIT, cell = BUF_INIT;
	bool is_binary = !utf8_is_valid(bytes) || (bytes.size > 0 && memchr(bytes.data, 0, bytes.size));
	if (is_binary) {
		base64_encode(&encoded, bytes);
		bytes = buf_slice(&encoded);
	}
	if (rows_needs_guard(bytes))
		buf_append_u8(&cell, '\'');
	buf_append_slice(&cell, bytes);
	if (strpbrk(buf_cstr(&cell), ",;\"\t\r\n ")) {
		size_t size = csv_write(NULL, 0, cell.data, cell.size);
		csv_write(buf_extend(out, size), size, cell.data, cell.size);
	} else {
		buf_append_slice(out, buf_slice(&cell));
	}
	buf_append_u8(out, ',');
	return is_binary;
}

static void format_csv(const struct row *row, struct buf *out)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	bool key_encoded = format_cell(buf_slice(&row->key), out);
	bool value_encoded = format_cell(value_cell(row, &text), out) || row->type != VALUE_STRING;
	const uint64_t numbers[] = {row->ttl_ms, row->bucket, row->fence};
	for (size_t i = 0; i < ARRAY_SIZE(numbers); i++) {
		if (i == 1 && is_bucket_name(row->bucket_name))
			buf_append_str(out, row->bucket_name);
		else if (numbers[i] || (i == 0 && row->no_expiry))
			buf_printf(out, "%llu", (unsigned long long)numbers[i]);
		buf_append_u8(out, ',');
	}
	if (key_encoded)
		buf_append_str(out, value_encoded ? "key " : "key");
	if (value_encoded)
		buf_append_str(out, row->type == VALUE_STRING ? "value" : value_type_name(row->type));
}

void rows_format_header(enum rows_format format, struct buf *out)
{
	if (format == ROWS_CSV)
		buf_append_str(out, ROWS_CSV_HEADER "\n");
}

void rows_format_row(enum rows_format format, const struct row *row, struct buf *out)
{
	KV_ASSERT(format == ROWS_JSONL || format == ROWS_TSV || format == ROWS_CSV);
	KV_ASSERT(format == ROWS_JSONL || !row->tombstone);
	if (format == ROWS_JSONL)
		format_json(row, out);
	else if (format == ROWS_TSV)
		format_tsv(row, out);
	else
		format_csv(row, out);
	if (format != ROWS_JSONL && row->part) /* the type is last */
		buf_printf(out, "/%u%s", row->part, row->more ? "+" : "");
	buf_append_u8(out, '\n');
}
