/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/rows_table.h"

#include "base/base64.h"
#include "cli/text/cells.h"
#include "cli/text/collection_text.h"
#include "cli/text/json.h"
#include "cli/text/rows_header.h"
#include "cli/text/text.h"

void rows_table_release(struct rows_table *table)
{
	buf_release(&table->header.bytes);
	buf_release(&table->record.bytes);
}

static enum kv_status check_encoding(const struct rows_table *table, struct rows_input *input, struct error *err)
{
	if (input->is_binary || text_is_utf8(buf_slice(&table->record.bytes)))
		return KV_OK;
	static const char advice[] = "convert it with --encoding, like --encoding windows-1252";
	if (table->foreign)
		return error_set(err, KV_CORRUPT,
				 "the file is not UTF-8; %s, or store the bytes as they are with --encoding binary",
				 advice);
	rows_notice(input, NOTICE_ENCODING,
		    "line %llu: the file is not UTF-8, and its bytes are stored as they are; if it is text, %s",
		    (unsigned long long)input->row_line, advice);
	return KV_OK;
}

/** True if CELL has \" or \\, and nothing that a writer of such escapes would have escaped too. So JSON with escapes of its own does not. */
static bool looks_escaped(struct slice cell)
{
	bool seen = false;
	for (size_t i = 0; i < cell.size; i++) {
		if (cell.data[i] == '"')
			return false;
		if (cell.data[i] != '\\')
			continue;

		uint8_t code = ++i < cell.size ? cell.data[i] : 0;
		if (code == 0 || !strchr("tnr\\\"", code))
			return false;
		seen |= code == '\\' || code == '"';
	}
	return seen;
}

static enum kv_status unescape(struct rows_table *table, struct rows_input *input, struct slice cell,
			       struct buf *out, struct error *err)
{
	if (!text_unescape(out, cell, /* with_quotes= */ table->options.escapes == ROWS_YES)) {
		table->bad_escape_line = table->bad_escape_line ? table->bad_escape_line : input->row_line;
		if (looks_escaped(cell))
			return error_set(err, KV_INVALID,
					 "a backslash precedes a quote; " CELLS_ESCAPES_ADVICE
					 ", and --escapes no keeps it");
		return error_set(
			err, KV_INVALID,
			"a backslash begins none of the escapes \\t, \\n, \\r and \\\\; --escapes no keeps backslashes as they are");
	}
	table->decoded_line = table->decoded_line ? table->decoded_line : input->row_line;
	if (table->options.escapes == ROWS_AUTO)
		rows_notice(
			input, NOTICE_ESCAPES,
			"line %llu: the escapes \\t, \\n, \\r and \\\\ are decoded, as kvctl export writes them; --escapes no keeps backslashes as they are",
			(unsigned long long)input->row_line);
	return KV_OK;
}

/** Appends what CELL stands for. */
static enum kv_status decode_cell(struct rows_table *table, struct rows_input *input, struct slice cell,
				  struct buf *out, struct error *err)
{
	bool has_backslash = cells_contain(cell, '\\');
	if (has_backslash && table->escapes)
		return unescape(table, input, cell, out, err);

	bool is_export = table->places[ROWS_COLUMN_BASE64] != 0;
	if (has_backslash && table->options.escapes == ROWS_AUTO && !is_export && looks_escaped(cell))
		rows_notice(input, NOTICE_ESCAPES,
			    "line %llu: the backslashes look like escapes, but are stored; " CELLS_ESCAPES_ADVICE
			    ", and \\\\ as a backslash",
			    (unsigned long long)input->row_line);
	buf_append_slice(out, cell);
	return KV_OK;
}

/** Sets the type of ROW, and the part of a collection. */
static bool names_type(struct slice cell, struct row *row)
{
	cell = cells_trim(cell);
	const uint8_t *slash = cell.size > 0 ? memchr(cell.data, '/', cell.size) : NULL;
	size_t size = slash ? (size_t)(slash - cell.data) : cell.size;
	bool more = slash && cell.data[cell.size - 1] == '+';
	for (enum value_type type = 0; (int)type < VALUE_TYPE_COUNT; type++) {
		if (cells_is_named(slice_of(cell.data, size), value_type_name(type)) &&
		    (!slash || (type != VALUE_STRING &&
				row_set_part(row, slice_of(slash + 1, cell.size - size - 1 - more))))) {
			row->type = type;
			row->more |= more;
			return true;
		}
	}
	return false;
}

/** True if CELL is the name of a collection's type. */
static bool names_collection(struct slice cell, struct row *row)
{
	return names_type(cell, row) && row->type != VALUE_STRING;
}

/** The tables of other programs have columns of this name too, with other words in them. */
static enum kv_status read_type(const struct rows_table *table, struct rows_input *input, struct row *row,
				struct error *err)
{
	struct slice cell = cells_trim(cells_at(&table->record, table->places[ROWS_COLUMN_TYPE]));
	enum value_type beside = row->type;
	if (cell.size > 0 && !names_type(cell, row))
		rows_notice(
			input, NOTICE_TYPE,
			"line %llu: the type is not string, hash, set, zset, list or stream, so it is ignored and the value is stored as a string",
			(unsigned long long)input->row_line);
	if (beside != VALUE_STRING && beside != row->type)
		return error_set(err, KV_INVALID,
				 "the columns type and base64 name different types; empty one of them");
	return KV_OK;
}

/** The cell of the column base64, without the type of a collection, which goes to ROW. */
static struct slice encoded_cells(const struct rows_table *table, struct row *row)
{
	struct slice cell = cells_trim(cells_at(&table->record, table->places[ROWS_COLUMN_BASE64]));
	size_t key_size =
		cell.size > strlen("key ") && memcmp(cell.data, "key ", strlen("key ")) == 0 ? strlen("key ") : 0;
	if (cell.size == 0 || !names_collection(slice_of(cell.data + key_size, cell.size - key_size), row))
		return cell;
	return slice_of(cell.data, key_size);
}

/** Reads the key or the value. */
static enum kv_status read_bytes(struct rows_table *table, struct rows_input *input, enum rows_column column,
				 struct row *row, struct error *err)
{
	struct buf *out = column == ROWS_COLUMN_KEY ? &row->key : &row->value;
	const char *name = column == ROWS_COLUMN_KEY ? "key" : "value";
	struct slice cell = cells_at(&table->record, table->places[column]);
	struct slice encoded = encoded_cells(table, row);
	if (table->is_csv && cell.size > 0 && cell.data[0] == '\'' && rows_needs_guard(cell)) {
		if (table->places[ROWS_COLUMN_BASE64]) /* only an export has this column */
			cell = slice_of(cell.data + 1, cell.size - 1);
		else
			rows_notice(
				input, NOTICE_GUARD,
				"line %llu: the apostrophe before a formula is stored; it is removed only if the header has a column base64, as in an export",
				(unsigned long long)input->row_line);
	}
	if (cells_is_named(encoded, name) || cells_is_named(encoded, "key value"))
		return base64_decode(out, cell) ? KV_OK : error_set(err, KV_INVALID, "the %s is not base64", name);
	if (encoded.size > 0 && !cells_is_named(encoded, "key") && !cells_is_named(encoded, "value"))
		return error_set(
			err, KV_INVALID,
			"the column base64 must be empty, \"key\", \"value\" or \"key value\"; a collection has its type in place of \"value\"");
	return decode_cell(table, input, cell, out, err);
}

/** Reads what follows key and value in a file without a header. */
static enum kv_status read_third_column(const struct rows_table *table, struct rows_input *input, struct row *row,
					struct error *err)
{
	const struct rows_record *record = &table->record;
	enum rows_choice choice = table->options.ttl_column;
	if (record->filled <= 2 || choice == ROWS_NO || rows_are_picked(&table->options))
		return KV_OK;
	if (table->is_csv && choice == ROWS_AUTO)
		return error_set(err, KV_INVALID,
				 "there are %zu columns; " ROWS_PICK_ADVICE
				 "; or quote a value that contains '%c', or read a TTL with --ttl-column yes",
				 record->filled, table->delimiter);
	struct slice ttl = cells_trim(cells_at(record, 3));
	bool typed = record->filled == 4 && names_type(cells_at(record, 4), row);
	if ((record->filled > 3 && !typed) ||
	    ((ttl.size > 0 || !typed) && row_set_number(row, ROW_TTL_MS, ttl, NULL) != KV_OK))
		return error_set(err, KV_INVALID,
				 "only a TTL in milliseconds may follow key and value; " ROWS_PICK_ADVICE
				 "; --ttl-column no ignores further columns");
	if (choice == ROWS_AUTO && row->ttl_ms > 0)
		rows_notice(
			input, NOTICE_TTL,
			"line %llu: the third column is read as a TTL, so this key expires after %llu ms; --ttl-column no ignores the column",
			(unsigned long long)input->row_line, (unsigned long long)row->ttl_ms);
	return KV_OK;
}

static enum kv_status read_numbers(const struct rows_table *table, struct row *row, struct error *err)
{
	if (table->record.filled > MAX(table->header.filled, (size_t)2))
		return error_set(
			err, KV_INVALID,
			"there are %zu columns, and the header has %zu; quote a value that contains the delimiter",
			table->record.filled, table->header.filled);
	enum kv_status status = KV_OK;
	for (enum row_number number = 0; status == KV_OK && number < ROW_NUMBER_COUNT; number++) {
		struct slice cell = cells_trim(cells_at(&table->record, table->places[number]));
		if (cell.size > 0)
			status = row_set_number(row, number, cell, err);
	}
	return status;
}

/** Makes the value an object with a string for each cell. A column without a name goes by its number. */
static enum kv_status read_object(struct rows_table *table, struct rows_input *input, struct row *row,
				  struct error *err)
{
	CLEANUP(json_release) json_t *object = json_object();
	size_t count = table->header.count > 0 ? table->header.filled : table->record.count;
	if (count > ROWS_COLUMNS_MAX)
		return error_set(err, KV_INVALID, "--row-as-json takes at most %d columns", ROWS_COLUMNS_MAX);
	for (size_t place = 1; place <= count; place++) {
		CLEANUP(buf_release) struct buf name = BUF_INIT, text = BUF_INIT;
		struct slice cell = cells_at(&table->record, place);
		buf_append_slice(&name, cells_trim(cells_at(&table->header, place)));
		if (name.size == 0)
			buf_printf(&name, "%zu", place);
		if (decode_cell(table, input, cell, &text, err) != KV_OK)
			return KV_INVALID;
		if (json_object_get(object, buf_cstr(&name)))
			return error_set(err, KV_INVALID, "two columns are named \"%.40s\"; rename one",
					 buf_cstr(&name));
		if (json_object_set_new(object, buf_cstr(&name), json_stringn(buf_cstr(&text), text.size)) != 0)
			return error_set(
				err, KV_INVALID,
				"column %zu is not UTF-8, as JSON must be; convert the file with --encoding",
				place);
	}
	CLEANUP(free_ptr) char *text = json_dumps(object, JSON_COMPACT);
	KV_ASSERT(text);
	buf_append_str(&row->value, text);
	return KV_OK;
}

static bool repeats_header(const struct rows_table *table, struct rows_input *input)
{
	const struct rows_record *header = &table->header, *record = &table->record;
	if (header->filled != record->filled ||
	    !slice_equal(buf_slice(&header->bytes), buf_slice(&record->bytes)) ||
	    header->ends[0] != record->ends[0])
		return false;
	rows_notice(input, NOTICE_HEADER_AGAIN, "line %llu repeats the header and is skipped",
		    (unsigned long long)input->row_line);
	return true;
}

/** The record is stored although it does not have EXPECTED cells. */
static void notice_width(struct rows_table *table, struct rows_input *input, size_t expected)
{
	table->uneven_rows++;
	rows_notice(
		input, NOTICE_WIDTH,
		"line %llu has %zu columns instead of %zu, and is stored; check that it is complete and that no cell contains the delimiter",
		(unsigned long long)input->row_line, table->record.count, expected);
}

static enum kv_status judge_short_row(struct rows_table *table, struct rows_input *input, size_t expected,
				      struct error *err)
{
	/* Many writers omit empty cells at the end of a row. But if only the last row is short, and has no line ending, the file was cut. */
	bool looks_cut = input->lacks_newline && !table->has_short_rows;
	table->has_short_rows = true;

	/* Without chosen columns, all but key and value are optional. */
	if (!rows_are_picked(&table->options)) {
		if (looks_cut)
			notice_width(table, input, expected);
		return KV_OK;
	}

	size_t last_chosen = MAX(table->places[ROWS_COLUMN_KEY], table->places[ROWS_COLUMN_VALUE]);
	bool stores_last_cell = table->options.row_as_json || last_chosen == table->record.count;
	if (looks_cut && stores_last_cell)
		return error_set(
			err, KV_INVALID,
			"the file ends after %zu of %zu columns, so it seems to be cut off; if the row is complete, end its line",
			table->record.count, expected);

	notice_width(table, input, expected);
	return KV_OK;
}

static enum kv_status judge_long_row(struct rows_table *table, struct rows_input *input, size_t expected,
				     struct error *err)
{
	/* The user has said that further columns mean nothing. */
	if (table->options.ttl_column == ROWS_NO)
		return KV_OK;

	/* Among rows of one width, a comma in a cell has shifted the others. A tab is rarely part of a cell. */
	if (table->is_csv && table->width.is_regular && table->record.filled > expected)
		return error_set(
			err, KV_INVALID,
			"there are %zu columns, and other rows have %zu; quote a value that contains '%c', or accept further columns with --ttl-column no",
			table->record.filled, expected, table->delimiter);

	notice_width(table, input, expected);
	return KV_OK;
}

/** A row with too few or too many cells may have others than the chosen ones in their places. */
static enum kv_status check_width(struct rows_table *table, struct rows_input *input, struct error *err)
{
	size_t least = table->header.count > 0 ? table->header.filled : table->width.usual;
	if (table->record.count < least)
		return judge_short_row(table, input, least, err);

	size_t most = MAX(table->header.count, table->width.usual);
	if (table->width.usual != 0 && table->record.count > most)
		return judge_long_row(table, input, most, err);
	return KV_OK;
}

/** Reads the next record below the header. */
static enum kv_status read_record(struct rows_table *table, struct rows_input *input, struct error *err)
{
	/* Notes and comments above the header need not be well-formed. */
	enum kv_status status = KV_OK;
	while (status == KV_OK && input->line < table->header_line)
		status = rows_input_line(input, &(struct slice){0}, err);
	if (status != KV_OK)
		return status;

	for (;;) {
		status = cells_read(table, input, err);
		bool is_header = input->row_line <= table->header_line;
		if (is_header && (status == KV_OK || status == KV_INVALID))
			continue;
		if (status != KV_OK || !repeats_header(table, input))
			return status;
	}
}

enum kv_status rows_table_read(struct rows_table *table, struct rows_input *input, struct row *row,
			       struct error *err)
{
	const struct rows_record *record = &table->record;
	enum kv_status status = read_record(table, input, err);
	if (status == KV_NOT_FOUND && table->uneven_rows > 1)
		rows_notice(input, NOTICE_WIDTHS, "rows that are stored with too few or too many columns: %llu",
			    (unsigned long long)table->uneven_rows);
	if (status != KV_OK)
		return status;
	if (record->count < MAX(table->places[ROWS_COLUMN_KEY], table->places[ROWS_COLUMN_VALUE])) {
		if (cells_is_comment(cells_at(record, 1)))
			return error_set(
				err, KV_INVALID,
				"the line looks like a comment; --skip-comments skips those that begin with #");
		if (rows_are_picked(&table->options) && record->count > 1)
			return error_set(err, KV_INVALID, "there are only %zu columns, so a chosen one is missing",
					 record->count);
		if (table->delimiter == '\t')
			return error_set(err, KV_INVALID, "there is no tab between key and value");
		return error_set(err, KV_INVALID, "there is no '%c' between key and value", table->delimiter);
	}
	if (record->quoted && !table->is_csv && table->options.quotes == ROWS_AUTO)
		rows_notice(input, NOTICE_QUOTES, "line %llu: the quotes around a cell are %s",
			    (unsigned long long)input->row_line,
			    table->quotes ? "removed, as a spreadsheet means them; --quotes no stores them"
					  : "stored; --quotes yes removes them, as a spreadsheet means them");
	status =
		table->header.count > 0 ? read_numbers(table, row, err) : read_third_column(table, input, row, err);
	if (status == KV_OK)
		status = check_width(table, input, err);
	if (status == KV_OK)
		status = check_encoding(table, input, err);
	if (status == KV_OK)
		status = read_bytes(table, input, ROWS_COLUMN_KEY, row, err);
	if (status == KV_OK && row->key.size == 0 && rows_are_picked(&table->options))
		return error_set(err, KV_INVALID,
				 "the key is empty; it is in column %zu, and --key-column chooses another",
				 table->places[ROWS_COLUMN_KEY]);
	if (status == KV_OK)
		status = table->options.row_as_json ? read_object(table, input, row, err)
						    : read_bytes(table, input, ROWS_COLUMN_VALUE, row, err);
	if (status == KV_OK)
		status = read_type(table, input, row, err);
	if (status != KV_OK || row->type == VALUE_STRING)
		return status;
	CLEANUP(buf_release) struct buf text = row->value;
	row->value = BUF_INIT;
	return collection_text_read(row->type, buf_slice(&text), &row->value, err);
}
