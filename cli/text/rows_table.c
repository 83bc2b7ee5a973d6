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

/** True if the backslashes in CELL may as well be escapes as not. */
static bool may_be_escaped(const struct rows_table *table, struct slice cell)
{
	/* Only a CSV export has this column, and it has no escapes. */
	if (table->is_csv && table->places[ROWS_COLUMN_BASE64])
		return false;

	/* A writer that can quote a cell needs no backslashes, but some use them for the quote itself. */
	if (table->is_csv || table->options.quotes == ROWS_YES)
		return looks_escaped(cell);
	return true;
}

/** Appends what CELL stands for. */
static enum kv_status decode_cell(const struct rows_table *table, struct slice cell, struct buf *out,
				  struct error *err)
{
	enum rows_choice escapes = cells_contain(cell, '\\') ? table->options.escapes : ROWS_NO;
	if (escapes == ROWS_AUTO && may_be_escaped(table, cell))
		return error_set(
			err, KV_REFUSED,
			"a backslash may be data or an escape; --escapes no keeps it, --escapes yes decodes \\t, \\n, \\r, \\\\ and \\\"");
	if (escapes != ROWS_YES)
		buf_append_slice(out, cell);
	else if (!text_unescape(out, cell, /* with_quotes= */ true))
		return error_set(
			err, KV_INVALID,
			"a backslash begins none of the escapes \\t, \\n, \\r, \\\\ and \\\"; --escapes no keeps backslashes as they are");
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

/** The tables of other programs have columns of this name too, with other words in them. */
static enum kv_status read_type(const struct rows_table *table, struct row *row, struct error *err)
{
	struct slice cell = cells_trim(cells_at(&table->record, table->places[ROWS_COLUMN_TYPE]));
	enum value_type beside = row->type;
	if (cell.size > 0 && !names_type(cell, row) && !table->options.lossy)
		return error_set(
			err, KV_REFUSED,
			"the type is not string, hash, set, zset, list or stream; --lossy leaves such a word out; or " ROWS_PICK_ADVICE);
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
	if (cell.size == 0 || !names_type(slice_of(cell.data + key_size, cell.size - key_size), row) ||
	    row->type == VALUE_STRING)
		return cell;
	return slice_of(cell.data, key_size);
}

/** Reads the key or the value. */
static enum kv_status read_bytes(const struct rows_table *table, enum rows_column column, struct row *row,
				 struct error *err)
{
	struct buf *out = column == ROWS_COLUMN_KEY ? &row->key : &row->value;
	const char *name = column == ROWS_COLUMN_KEY ? "key" : "value";
	struct slice cell = cells_at(&table->record, table->places[column]);
	if (!table->places[ROWS_COLUMN_BASE64])
		return decode_cell(table, cell, out, err);

	/* Only an export has that column, and guards its formulas. */
	struct slice encoded = encoded_cells(table, row);
	if (table->is_csv && cell.size > 0 && cell.data[0] == '\'' && rows_needs_guard(cell))
		cell = slice_of(cell.data + 1, cell.size - 1);
	if (cells_is_named(encoded, name) || cells_is_named(encoded, "key value"))
		return base64_decode(out, cell) ? KV_OK : error_set(err, KV_INVALID, "the %s is not base64", name);
	if (encoded.size > 0 && !cells_is_named(encoded, "key") && !cells_is_named(encoded, "value"))
		return error_set(
			err, KV_INVALID,
			"the column base64 must be empty, \"key\", \"value\" or \"key value\"; a collection has its type in place of \"value\"");
	return decode_cell(table, cell, out, err);
}

/** Reads what follows key and value in a file without a header. */
static enum kv_status read_third_column(const struct rows_table *table, struct row *row, struct error *err)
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
	if (choice == ROWS_AUTO && ttl.size > 0)
		return error_set(
			err, KV_REFUSED,
			"the third column may be a TTL or data; --ttl-column yes reads it as milliseconds, --ttl-column no "
			"leaves it out, and --row-as-json keeps all columns");
	return KV_OK;
}

static enum kv_status read_numbers(const struct rows_table *table, struct row *row, struct error *err)
{
	if (table->record.filled > MAX(table->header.filled, (size_t)2))
		return error_set(
			err, KV_INVALID,
			"there are %zu columns, and the header has %zu; quote a value that contains the delimiter, or, if the real header is further down, give --key-column one of its names",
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
static enum kv_status read_object(const struct rows_table *table, struct row *row, struct error *err)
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
		enum kv_status status = decode_cell(table, cell, &text, err);
		if (status != KV_OK)
			return status;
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

/** A row with too few or too many cells may have others than the chosen ones in their places. */
static enum kv_status check_width(struct rows_table *table, const struct rows_input *input, struct error *err)
{
	const struct rows_record *record = &table->record;
	const struct rows_options *o = &table->options;
	size_t least = table->header.count > 0 ? table->header.filled : table->usual_width;
	size_t most = MAX(table->header.count, table->usual_width);

	/* A comma in a cell shifts the others. A tab is rarely part of a cell. */
	if (table->is_csv && table->usual_width != 0 && record->count > most && o->ttl_column != ROWS_NO)
		return error_set(
			err, KV_INVALID,
			"there are %zu columns, and other rows have %zu; quote a value that contains '%c', or accept further columns with --ttl-column no",
			record->count, most, table->delimiter);
	if (record->count >= least)
		return KV_OK;

	/* Many writers omit empty cells at the end of a row. But if only the last row is short, and has no line ending, the file was cut. */
	bool looks_cut = input->lacks_newline && !table->has_short_rows;
	bool are_chosen_whole =
		rows_are_picked(o) && !o->row_as_json &&
		MAX(table->places[ROWS_COLUMN_KEY], table->places[ROWS_COLUMN_VALUE]) < record->count;
	table->has_short_rows = true;
	if (looks_cut && !are_chosen_whole)
		return error_set(
			err, KV_INVALID,
			"the file ends after %zu of %zu columns, so it seems to be cut off; if the row is complete, end its line",
			record->count, least);
	return KV_OK;
}

/** Files that were concatenated keep their headers. */
static bool repeats_header(const struct rows_table *table)
{
	const struct rows_record *header = &table->header, *record = &table->record;
	return header->count > 0 && header->filled == record->filled && header->ends[0] == record->ends[0] &&
	       slice_equal(buf_slice(&header->bytes), buf_slice(&record->bytes));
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
		if (status != KV_OK || !repeats_header(table))
			return status;
	}
}

/** Checks that the record has the cells of key and value, in one reading only. */
static enum kv_status check_cells(const struct rows_table *table, struct error *err)
{
	const struct rows_record *record = &table->record;
	if (record->quoted && table->options.quotes == ROWS_AUTO)
		return error_set(
			err, KV_REFUSED,
			"the quotes around a cell may be data; --quotes no keeps them, --quotes yes removes them, as a spreadsheet means them");
	if (record->count >= MAX(table->places[ROWS_COLUMN_KEY], table->places[ROWS_COLUMN_VALUE]))
		return KV_OK;

	if (cells_is_comment(cells_at(record, 1)))
		return error_set(err, KV_INVALID,
				 "the line looks like a comment; --skip-comments skips those that begin with #");
	if (rows_are_picked(&table->options) && record->count > 1)
		return error_set(err, KV_INVALID, "there are only %zu columns, so a chosen one is missing",
				 record->count);
	if (table->delimiter == '\t')
		return error_set(err, KV_INVALID, "there is no tab between key and value");
	return error_set(err, KV_INVALID, "there is no '%c' between key and value", table->delimiter);
}

enum kv_status rows_table_read(struct rows_table *table, struct rows_input *input, struct row *row,
			       struct error *err)
{
	enum kv_status status = read_record(table, input, err);
	if (status == KV_OK)
		status = check_cells(table, err);
	if (status == KV_OK)
		status = table->header.count > 0 ? read_numbers(table, row, err)
						 : read_third_column(table, row, err);
	if (status == KV_OK)
		status = check_width(table, input, err);
	if (status == KV_OK)
		status = read_bytes(table, ROWS_COLUMN_KEY, row, err);
	if (status == KV_OK && row->key.size == 0 && rows_are_picked(&table->options))
		return error_set(err, KV_INVALID,
				 "the key is empty; it is in column %zu, and --key-column chooses another",
				 table->places[ROWS_COLUMN_KEY]);
	if (status == KV_OK)
		status = table->options.row_as_json ? read_object(table, row, err)
						    : read_bytes(table, ROWS_COLUMN_VALUE, row, err);
	if (status == KV_OK)
		status = read_type(table, row, err);
	if (status != KV_OK || row->type == VALUE_STRING)
		return status;
	CLEANUP(buf_release) struct buf text = row->value;
	row->value = BUF_INIT;
	return collection_text_read(row->type, buf_slice(&text), &row->value, err);
}
