/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/cells.h"

#include <csv.h>
#include <strings.h>

enum { CELL_GROWTH = 4096, CSV_OPTIONS = CSV_STRICT | CSV_STRICT_FINI };

size_t cells_count_byte(struct slice text, uint8_t byte)
{
	size_t count = 0;
	for (size_t i = 0; i < text.size; i++)
		count += text.data[i] == byte;
	return count;
}

bool cells_contain(struct slice text, uint8_t byte) { return text.size > 0 && memchr(text.data, byte, text.size); }

struct slice cells_without_return(struct slice line)
{
	line.size -= line.size > 0 && line.data[line.size - 1] == '\r';
	return line;
}

struct slice cells_trim(struct slice text)
{
	while (text.size > 0 && text.data[0] == ' ')
		text = slice_of(text.data + 1, text.size - 1);
	while (text.size > 0 && text.data[text.size - 1] == ' ')
		text.size--;
	return text;
}

bool cells_is_named(struct slice cell, const char *word)
{
	cell = cells_trim(cell);
	return cell.size == strlen(word) && strncasecmp((const char *)cell.data, word, cell.size) == 0;
}

bool cells_is_comment(struct slice line) { return line.size > 0 && line.data[0] == '#'; }

/** The position of the first quote in TEXT that a backslash escapes; the size of TEXT if there is none. */
static size_t find_escaped_quote(struct slice text)
{
	for (size_t i = 0; i + 1 < text.size; i++) {
		if (text.data[i] == '\\' && text.data[++i] == '"')
			return i;
	}
	return text.size;
}

/* ---- Records ------------------------------------------------------------------------------------------------------ */

struct slice cells_at(const struct rows_record *record, size_t place)
{
	if (place == 0 || place > MIN(record->count, (size_t)ROWS_COLUMNS_MAX) || record->bytes.size == 0)
		return (struct slice){0};
	size_t start = place > 1 ? record->ends[place - 2] : 0;
	return slice_of(record->bytes.data + start, record->ends[place - 1] - start);
}

size_t cells_place_of(const struct rows_record *record, const char *name)
{
	for (size_t place = 1; place <= cells_filled(record); place++) {
		if (cells_is_named(cells_at(record, place), name))
			return place;
	}
	return 0;
}

static void add_cell(struct rows_record *record, struct slice cell)
{
	if (record->count < ROWS_COLUMNS_MAX) {
		buf_append_slice(&record->bytes, cell);
		record->ends[record->count] = record->bytes.size;
	}
	record->count++;
	if (cell.size > 0)
		record->filled = record->count;
}

static void clear_cells(struct rows_record *record)
{
	buf_clear(&record->bytes);
	record->count = record->filled = 0;
}

/** Cuts LINE at every delimiter. */
static void split(struct rows_table *table, struct slice line)
{
	struct rows_record *record = &table->record;
	clear_cells(record);
	record->quoted = false;
	for (size_t at = 0; at <= line.size;) {
		const uint8_t *end =
			at < line.size ? memchr(line.data + at, table->delimiter, line.size - at) : NULL;
		struct slice cell = slice_of(line.data + at, end ? (size_t)(end - line.data) - at : line.size - at);
		at += cell.size + 1;
		if (table->padded)
			cell = cells_trim(cell);
		record->quoted |= cell.size > 0 && cell.data[0] == '"';
		add_cell(record, cell);
	}
}

static void on_cell(void *data, size_t size, void *record) { add_cell(record, slice_of(data, size)); }

static int is_nothing(unsigned char byte)
{
	(void)byte;
	return 0;
}

static int is_blank(unsigned char byte) { return byte == ' '; }

static bool feed(struct csv_parser *parser, struct slice text, struct rows_record *record)
{
	return csv_parse(parser, text.data, text.size, on_cell, NULL, record) == text.size;
}

/** libcsv knows no backslashes. It takes a quote for data if it is doubled in a quoted cell, or if it is lenient in any other. */
static bool feed_escaped_quote(struct csv_parser *parser, bool open, struct rows_record *record)
{
	csv_set_opts(parser, 0);
	bool good = feed(parser, slice_str(open ? "\"\"" : "\""), record);
	csv_set_opts(parser, CSV_OPTIONS);
	return good;
}

/** Parses LINE, whose escapes stay in the cells. *OPEN: a quoted cell goes on, before the line and after it. */
static bool feed_line(struct rows_table *table, struct csv_parser *parser, struct slice line, bool *open)
{
	struct rows_record *record = &table->record;
	for (;;) {
		size_t size = table->options.escapes == ROWS_YES ? find_escaped_quote(line) : line.size;
		struct slice part = slice_of(line.data, size);
		*open ^= cells_count_byte(part, '"') % 2 != 0;
		if (size == line.size)
			return feed(parser, *open ? part : cells_without_return(part), record);

		if (!feed(parser, part, record) || !feed_escaped_quote(parser, *open, record))
			return false;
		line = slice_of(line.data + size + 1, line.size - size - 1);
	}
}

/** Parses the record that begins with LINE, and takes further lines while a quote is open, if the table is known to have quotes. */
static enum kv_status parse_quoted(struct rows_table *table, struct rows_input *input, struct slice line,
				   struct error *err)
{
	CLEANUP(csv_free) struct csv_parser parser;
	csv_init(&parser, CSV_OPTIONS);
	csv_set_delim(&parser, table->delimiter);
	csv_set_space_func(&parser, table->padded ? is_blank : is_nothing);
	csv_set_term_func(&parser, is_nothing);
	csv_set_blk_size(&parser, CELL_GROWTH);
	clear_cells(&table->record);

	const char *advice = "write \"\" for a quote inside a quoted cell, or keep all quotes with --quotes no";
	bool open = false;
	for (size_t size = 0; size <= ROWS_LINE_SIZE_MAX; size += line.size + 1) {
		if (table->options.escapes == ROWS_AUTO && find_escaped_quote(line) < line.size)
			advice = "--escapes yes reads \\\" as a quote, as Cassandra writes it";
		bool is_good = feed_line(table, &parser, line, &open) &&
			       (open ? feed(&parser, slice_of(&input->newline, 1), &table->record)
				     : csv_fini(&parser, on_cell, NULL, &table->record) == 0);

		/* After a record of several lines has gone wrong, nobody can tell where the next one begins. */
		if (!is_good)
			return error_set(err, size == 0 ? KV_INVALID : KV_CORRUPT,
					 "a quote is misplaced or not closed; %s", advice);
		if (!open || table->options.quotes == ROWS_AUTO)
			return KV_OK;

		enum kv_status status = rows_input_line(input, &line, err);
		if (status == KV_NOT_FOUND)
			break;
		if (status != KV_OK)
			return status;
	}
	return error_set(err, KV_CORRUPT, "a quote is not closed; %s", advice);
}

/** What is to be cut into cells of a LINE that begins with #. */
static struct slice text_of_comment(const struct rows_table *table, struct slice line)
{
	if (!table->reads_comments)
		return table->options.skip_comments ? slice_of(line.data, 0) : line;

	/* A quote in prose must not swallow the next lines. */
	if (cells_count_byte(line, '"') % 2 != 0)
		return slice_of(line.data, 0);
	return cells_trim(slice_of(line.data + 1, line.size - 1));
}

enum kv_status cells_read(struct rows_table *table, struct rows_input *input, struct error *err)
{
	struct rows_record *record = &table->record;
	do {
		struct slice line;
		input->row_line = input->line;
		enum kv_status status = rows_input_line(input, &line, err);
		if (status != KV_OK)
			return status;
		/* Files that were concatenated keep their marks. In an export, a mark belongs to the key. */
		if (input->has_bom && !table->places[ROWS_COLUMN_BASE64])
			line = rows_without_bom(line);
		record->is_comment = cells_is_comment(line);
		if (record->is_comment)
			line = text_of_comment(table, line);
		split(table, cells_without_return(line));
		if (!record->quoted || table->options.quotes == ROWS_NO)
			continue;

		status = parse_quoted(table, input, line, err);
		if (status == KV_INVALID &&
		    table->options.quotes == ROWS_AUTO) { /* so its quotes can only be data */
			split(table, cells_without_return(line));
			record->quoted = false;
		} else if (status != KV_OK || table->options.quotes == ROWS_AUTO) {
			return status;
		}
	} while (record->filled == 0 || (record->count == 1 && cells_trim(cells_at(record, 1)).size == 0));
	return KV_OK;
}

bool cells_next(struct rows_table *table, struct rows_input *sample, uint64_t after)
{
	enum kv_status status;
	do
		status = cells_read(table, sample, NULL);
	while (status == KV_INVALID || (status == KV_OK && sample->row_line <= after));
	return status == KV_OK;
}
