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

size_t cells_find_escaped_quote(struct slice text)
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
	for (size_t place = 1; place <= MIN(record->filled, (size_t)ROWS_COLUMNS_MAX); place++) {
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

/** One way to read a record, a line at a time. */
struct reading {
	struct csv_parser parser;
	struct rows_record *record;
	bool escapes_quotes; /* \" is a quote in the cell, and not a backslash at its end */
	bool is_open;        /* a quoted cell goes on after the last line */
	enum { READING_ON, READING_WHOLE, READING_FAILED } state;
};

static void reading_init(struct reading *r, const struct rows_table *table, struct rows_record *record,
			 bool escapes_quotes)
{
	*r = (struct reading){.record = record, .escapes_quotes = escapes_quotes};
	csv_init(&r->parser, CSV_OPTIONS);
	csv_set_delim(&r->parser, table->delimiter);
	csv_set_space_func(&r->parser, table->padded ? is_blank : is_nothing);
	csv_set_term_func(&r->parser, is_nothing);
	csv_set_blk_size(&r->parser, CELL_GROWTH);
	clear_cells(record);
}

static void reading_release(struct reading *r) { csv_free(&r->parser); }

/** Parses LINE, whose escapes stay in the cells. */
static bool feed_line(struct reading *r, struct slice line)
{
	for (;;) {
		size_t size = r->escapes_quotes ? cells_find_escaped_quote(line) : line.size;
		struct slice part = slice_of(line.data, size);
		r->is_open ^= cells_count_byte(part, '"') % 2 != 0;
		if (size == line.size)
			return feed(&r->parser, r->is_open ? part : cells_without_return(part), r->record);

		if (!feed(&r->parser, part, r->record) || !feed_escaped_quote(&r->parser, r->is_open, r->record))
			return false;
		line = slice_of(line.data + size + 1, line.size - size - 1);
	}
}

static void reading_take(struct reading *r, struct slice line, uint8_t newline)
{
	if (r->state != READING_ON)
		return;

	if (!feed_line(r, line))
		r->state = READING_FAILED;
	else if (r->is_open)
		r->state = feed(&r->parser, slice_of(&newline, 1), r->record) ? READING_ON : READING_FAILED;
	else
		r->state = csv_fini(&r->parser, on_cell, NULL, r->record) == 0 ? READING_WHOLE : READING_FAILED;
}

/** Some cell of RECORD ends with a backslash that escapes nothing. True if such a cell is to be stored. */
static bool stores_open_escape(const struct rows_table *table, const struct rows_record *record)
{
	if (table->options.row_as_json)
		return true;

	for (size_t column = 0; column < ROWS_COLUMN_COUNT; column++) {
		struct slice cell = cells_at(record, table->places[column]);
		size_t count = 0;
		while (count < cell.size && cell.data[cell.size - 1 - count] == '\\')
			count++;
		if (count % 2 != 0)
			return true;
	}
	return false;
}

static void record_release(struct rows_record *record) { buf_release(&record->bytes); }

static void copy_cells(struct rows_record *to, const struct rows_record *from)
{
	clear_cells(to);
	for (size_t place = 1; place <= MIN(from->count, (size_t)ROWS_COLUMNS_MAX); place++)
		add_cell(to, cells_at(from, place));
	to->count = from->count;
	to->filled = from->filled;
}

/**
 * Parses the record that begins with LINE, and takes further lines while a quote is open.
 *
 * With --escapes yes, \" is a quote. But a column that is not stored may hold "C:\tmp\", so a plain reading runs beside that one.
 */
static enum kv_status parse_quoted(struct rows_table *table, struct rows_input *input, struct slice line,
				   struct error *err)
{
	CLEANUP(record_release) struct rows_record plain_record;
	plain_record.bytes = BUF_INIT; /* the rest is large, and reading_init clears what matters */
	CLEANUP(reading_release) struct reading usual;
	CLEANUP(reading_release) struct reading plain;
	reading_init(&usual, table, &table->record, /* escapes_quotes= */ table->options.escapes == ROWS_YES);
	reading_init(&plain, table, &plain_record, /* escapes_quotes= */ false);
	if (!usual.escapes_quotes)
		plain.state = READING_FAILED;

	bool looks_escaped = false;
	for (size_t size = 0; size <= ROWS_LINE_SIZE_MAX; size += line.size + 1) {
		looks_escaped |= table->options.escapes == ROWS_AUTO && cells_find_escaped_quote(line) < line.size;
		reading_take(&usual, line, input->newline);
		if (usual.state == READING_WHOLE)
			return KV_OK;

		reading_take(&plain, line, input->newline);
		if (plain.state == READING_WHOLE && !stores_open_escape(table, &plain_record)) {
			if (usual.state == READING_ON)
				rows_notice(
					input, NOTICE_ESCAPES,
					"line %llu: a cell that is not stored is taken to end at \\\", although that may be an escaped quote",
					(unsigned long long)input->row_line);
			copy_cells(&table->record, &plain_record);
			return KV_OK;
		}

		/* After a record of several lines has gone wrong, nobody can tell where the next one begins. */
		if (usual.state != READING_ON && plain.state != READING_ON)
			return error_set(
				err, size == 0 ? KV_INVALID : KV_CORRUPT, "a quote is misplaced or not closed; %s",
				looks_escaped
					? CELLS_ESCAPES_ADVICE
					: "write \"\" for a quote inside a quoted cell, or keep all quotes with --quotes no");

		enum kv_status status = rows_input_line(input, &line, err);
		input->ends_early = status == KV_NOT_FOUND;
		if (input->ends_early)
			break;
		if (status != KV_OK)
			return status;
	}
	return error_set(err, KV_CORRUPT, "a quote is not closed; %s",
			 looks_escaped ? CELLS_ESCAPES_ADVICE : "close it, or keep all quotes with --quotes no");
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
		if (record->quoted && table->quotes && (status = parse_quoted(table, input, line, err)) != KV_OK)
			return status;
	} while (record->filled == 0 || (record->count == 1 && cells_trim(cells_at(record, 1)).size == 0));
	return KV_OK;
}
