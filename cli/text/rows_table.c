/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/rows_table.h"

#include <csv.h>
#include <ctype.h>
#include <strings.h>

#include "base/base64.h"
#include "cli/text/collection_text.h"
#include "cli/text/json.h"
#include "cli/text/text.h"

enum { CELL_GROWTH = 4096 };

#define PICK_ADVICE "choose with --key-column and --value-column, or keep all with --row-as-json"

static size_t count_of(struct slice text, uint8_t byte)
{
	size_t count = 0;
	for (size_t i = 0; i < text.size; i++)
		count += text.data[i] == byte;
	return count;
}

static bool contains(struct slice text, uint8_t byte)
{
	return text.size > 0 && memchr(text.data, byte, text.size);
}

static struct slice without_return(struct slice line)
{
	line.size -= line.size > 0 && line.data[line.size - 1] == '\r';
	return line;
}

static struct slice trimmed(struct slice text)
{
	while (text.size > 0 && text.data[0] == ' ')
		text = slice_of(text.data + 1, text.size - 1);
	while (text.size > 0 && text.data[text.size - 1] == ' ')
		text.size--;
	return text;
}

static bool is_named(struct slice cell, const char *word)
{
	cell = trimmed(cell);
	return cell.size == strlen(word) && strncasecmp((const char *)cell.data, word, cell.size) == 0;
}

static bool is_comment(struct slice line) { return line.size > 0 && line.data[0] == '#'; }

/* ---- Records ------------------------------------------------------------------------------------------------------ */

/** The cell at PLACE, from 1; empty if there is none. */
static struct slice cell_at(const struct rows_record *record, size_t place)
{
	if (place == 0 || place > MIN(record->count, (size_t)ROWS_COLUMNS_MAX) || record->bytes.size == 0)
		return (struct slice){0};
	size_t start = place > 1 ? record->ends[place - 2] : 0;
	return slice_of(record->bytes.data + start, record->ends[place - 1] - start);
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
			cell = trimmed(cell);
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

/** Parses the record that begins with LINE, and takes further lines while a quote is open. */
static enum kv_status parse_quoted(struct rows_table *table, struct rows_input *input, struct slice line,
				   struct error *err)
{
	CLEANUP(csv_free) struct csv_parser parser;
	csv_init(&parser, CSV_STRICT | CSV_STRICT_FINI);
	csv_set_delim(&parser, table->delimiter);
	csv_set_space_func(&parser, table->padded ? is_blank : is_nothing);
	csv_set_term_func(&parser, is_nothing);
	csv_set_blk_size(&parser, CELL_GROWTH);
	clear_cells(&table->record);
	for (size_t size = 0, quotes = 0; size <= ROWS_LINE_SIZE_MAX; size += line.size + 1) {
		quotes += count_of(line, '"');
		bool open = quotes % 2 != 0;
		if (!open)
			line = without_return(line);
		bool good = csv_parse(&parser, line.data, line.size, on_cell, NULL, &table->record) == line.size;
		if (good && !open && csv_fini(&parser, on_cell, NULL, &table->record) == 0)
			return KV_OK;
		/* After a record of several lines has gone wrong, nobody can tell where the next one begins. */
		if (!good || !open || csv_parse(&parser, &input->newline, 1, on_cell, NULL, &table->record) != 1)
			return error_set(
				err, size == 0 ? KV_INVALID : KV_CORRUPT,
				"a quote is misplaced or not closed; write \"\" for a quote inside a quoted cell, or keep all quotes with --quotes no");
		enum kv_status status = rows_input_line(input, &line, err);
		input->ends_early = status == KV_NOT_FOUND;
		if (input->ends_early)
			break;
		if (status != KV_OK)
			return status;
	}
	return error_set(err, KV_CORRUPT, "a quote is not closed; close it, or keep all quotes with --quotes no");
}

/** Reads the next record that has anything in it. */
static enum kv_status next_record(struct rows_table *table, struct rows_input *input, struct error *err)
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
		if (table->options.skip_comments && is_comment(line))
			line.size = 0;
		split(table, without_return(line));
		if (record->quoted && table->quotes && (status = parse_quoted(table, input, line, err)) != KV_OK)
			return status;
	} while (record->filled == 0 || (record->count == 1 && trimmed(cell_at(record, 1)).size == 0));
	return KV_OK;
}

/* ---- Inferring the dialect ---------------------------------------------------------------------------------------- */

/** The first of DELIMITERS in LINE outside quotes, or 0. */
static uint8_t first_delimiter(struct slice line, const char *delimiters)
{
	bool quoted = false;
	for (size_t i = 0; i < line.size; i++) {
		quoted ^= line.data[i] == '"';
		if (!quoted && line.data[i] != 0 && strchr(delimiters, line.data[i]))
			return line.data[i];
	}
	return 0;
}

/** What the lines of the sample are separated by. Keys rarely contain a delimiter, so each line votes for its first one. */
struct votes {
	size_t lines, with_tab;
	size_t commas, semicolons, bars;
	size_t with_both; /* a comma and a semicolon */
	char declared;    /* by a first line "sep=;", as Excel reads it */
};

static struct votes count_votes(const struct rows_input *input)
{
	CLEANUP(rows_input_release) struct rows_input sample;
	struct votes votes = {0};
	struct slice line;
	rows_input_sample(input, &sample);
	for (bool open = false; rows_input_line(&sample, &line, NULL) == KV_OK;) {
		line = without_return(line);
		if (!open && input->skip_comments && is_comment(line))
			continue;
		bool continues = open;
		open ^= count_of(line, '"') % 2 != 0;
		if (votes.lines == 0 && line.size == 5 && memcmp(line.data, "sep=", 4) == 0)
			votes.declared = (char)line.data[4];
		if (line.size == 0 || continues)
			continue;
		uint8_t first = first_delimiter(line, ",;");
		votes.lines++;
		votes.with_tab += first_delimiter(line, "\t") || (!first && contains(line, '\t'));
		votes.commas += first == ',';
		votes.semicolons += first == ';';
		votes.bars += !first && contains(line, '|');
		votes.with_both += first_delimiter(line, ",") && first_delimiter(line, ";");
	}
	return votes;
}

/** True if every line of the sample has a tab, as in an export, whatever else they contain. */
static bool all_have_tabs(const struct rows_input *input)
{
	CLEANUP(rows_input_release) struct rows_input sample;
	struct slice line;
	rows_input_sample(input, &sample);
	while (rows_input_line(&sample, &line, NULL) == KV_OK) {
		if (without_return(line).size > 0 && !contains(line, '\t') &&
		    !(input->skip_comments && is_comment(line)))
			return false;
	}
	return true;
}

enum rows_format rows_table_recognize(const struct rows_input *input)
{
	if (all_have_tabs(input))
		return ROWS_TSV;
	struct votes votes = count_votes(input);
	return votes.commas + votes.semicolons + votes.bars > votes.with_tab ? ROWS_CSV : ROWS_TSV;
}

static uint8_t choose_delimiter(const struct votes *votes)
{
	if (votes->declared && votes->declared != '"')
		return (uint8_t)votes->declared;
	size_t most = MAX(votes->commas, votes->semicolons);
	if (votes->with_tab > most)
		return '\t';
	if (votes->bars > most)
		return '|';
	return votes->semicolons > votes->commas ? ';' : ',';
}

/** True if the sample has quoted cells and all of them are well-formed. */
static bool is_quoted_well(struct rows_table *table, const struct rows_input *input)
{
	CLEANUP(rows_input_release) struct rows_input sample;
	enum kv_status status;
	bool seen = false;
	rows_input_sample(input, &sample);
	table->quotes = true;
	while ((status = next_record(table, &sample, NULL)) == KV_OK)
		seen |= table->record.quoted;
	return seen && (status == KV_NOT_FOUND || (sample.ends_early && !input->at_end));
}

/** True if CELL has the letters and digits of WORD, however they are separated: "TTL (ms)" and "ttlMs" spell ttl_ms. */
static bool spells(struct slice cell, const char *word)
{
	for (size_t i = 0; i < cell.size; i++) {
		if (cell.data[i] != 0 && strchr(" _-.()[]", cell.data[i]))
			continue;
		word += *word == '_';
		if (*word == '\0' || tolower(cell.data[i]) != *word++)
			return false;
	}
	return *word == '\0';
}

/** The column that CELL names, or ROWS_COLUMN_COUNT. */
static size_t column_named(struct slice cell)
{
	for (enum row_number number = 0; number < ROW_NUMBER_COUNT; number++) {
		if (spells(cell, row_number_name(number)))
			return number;
	}
	if (is_named(cell, "key"))
		return ROWS_COLUMN_KEY;
	if (is_named(cell, "value"))
		return ROWS_COLUMN_VALUE;
	if (is_named(cell, "type"))
		return ROWS_COLUMN_TYPE;
	return is_named(cell, "base64") ? ROWS_COLUMN_BASE64 : ROWS_COLUMN_COUNT;
}

static size_t place_of(const struct rows_record *record, const char *name)
{
	for (size_t place = 1; place <= MIN(record->filled, (size_t)ROWS_COLUMNS_MAX); place++) {
		if (is_named(cell_at(record, place), name))
			return place;
	}
	return 0;
}

static bool names_a_ttl(const struct rows_record *record)
{
	for (size_t place = 1; place <= MIN(record->filled, (size_t)ROWS_COLUMNS_MAX); place++) {
		if (is_named(cell_at(record, place), "ttl") || column_named(cell_at(record, place)) == ROW_TTL_MS)
			return true;
	}
	return false;
}

static bool is_header(const struct rows_table *table)
{
	const struct rows_record *record = &table->record;
	struct slice third = cell_at(record, 3);
	if (third.size > 0 && third.data[0] >= '0' && third.data[0] <= '9')
		return false; /* a TTL */
	if (place_of(record, "key") && place_of(record, "value"))
		return true;
	return table->foreign && place_of(record, "value") == 2 &&
	       (place_of(record, "name") || place_of(record, "id"));
}

static bool is_name(const char *column) { return column && column[strspn(column, "0123456789")] != '\0'; }

/** True if the user's choices imply a header. */
static bool needs_header(const struct rows_options *o)
{
	return o->header == ROWS_YES || o->row_as_json || is_name(o->key_column) || is_name(o->value_column);
}

/** Looks for the header, and leaves it in table->record. Returns its line, or 0. */
static uint64_t find_header(struct rows_table *table, struct rows_input *input, bool *ret_titled)
{
	CLEANUP(rows_input_release) struct rows_input sample;
	rows_input_sample(input, &sample);
	*ret_titled = false;
	for (int i = 0; i < ROWS_TITLE_ROWS_MAX && next_record(table, &sample, NULL) == KV_OK; i++) {
		const struct rows_record *record = &table->record;
		bool declares = record->bytes.size >= 4 && record->bytes.size <= 5 &&
				memcmp(record->bytes.data, "sep=", 4) == 0;
		if (table->is_csv && i == 0 && declares) {
			table->header_line = sample.row_line; /* skipped even if no header follows */
			continue;
		}
		bool is_title = record->filled == 1;
		if (table->options.header == ROWS_NO)
			break;
		if (is_header(table) || (!is_title && needs_header(&table->options)))
			return sample.row_line;
		/* A row that groups the columns below it has gaps. */
		if (!is_title && cell_at(record, 1).size > 0 && cell_at(record, 2).size > 0)
			break;
		*ret_titled = true;
	}
	return 0;
}

/** True if CELL could be the name of a column: it has letters, and neither digits nor the punctuation of keys. */
static bool is_label(struct slice cell)
{
	bool has_letter = false;
	for (size_t i = 0; i < cell.size; i++) {
		bool is_letter = cell.data[i] > 0x7F || isalpha(cell.data[i]);
		if (!is_letter && (cell.data[i] == 0 || !strchr(" _-()", cell.data[i])))
			return false;
		has_letter |= is_letter;
	}
	return has_letter;
}

/**
 * True if the first row with two cells may be a header in other words than "key" and "value". It must consist of labels. Either
 * one of them is a common name of a column, or its first or second column has no label in the rows below.
 */
static bool suspects_header(struct rows_table *table, const struct rows_input *input)
{
	static const char *const common[] = {"id", "key", "name", "value"};
	const struct rows_record *record = &table->record;
	CLEANUP(rows_input_release) struct rows_input sample;
	rows_input_sample(input, &sample);
	do {
		if (next_record(table, &sample, NULL) != KV_OK || sample.row_line > ROWS_TITLE_ROWS_MAX)
			return false;
	} while (record->filled == 1);
	if (!is_label(cell_at(record, 1)) || !is_label(cell_at(record, 2)))
		return false;
	for (size_t i = 0; i < ARRAY_SIZE(common); i++) {
		if (place_of(record, common[i]))
			return true;
	}
	size_t rows = 0, key_labels = 0, value_labels = 0;
	for (; rows < ROWS_TITLE_ROWS_MAX && next_record(table, &sample, NULL) == KV_OK; rows++) {
		key_labels += is_label(cell_at(record, 1));
		value_labels += is_label(cell_at(record, 2));
	}
	return rows > 0 && (key_labels == 0 || value_labels == 0);
}

/** Places the columns as table->header names them. Key and value are the first two columns unless it names both. */
static enum kv_status follow_header(struct rows_table *table, struct rows_input *input, struct error *err)
{
	const struct rows_record *header = &table->header;
	bool names_both = place_of(header, "key") && place_of(header, "value");
	CLEANUP(buf_release) struct buf ignored = BUF_INIT;
	if (names_both)
		memset(table->places, 0, sizeof table->places);
	for (size_t place = names_both ? 1 : 3; place <= MIN(header->filled, (size_t)ROWS_COLUMNS_MAX); place++) {
		struct slice name = cell_at(header, place);
		size_t column = column_named(name);
		bool may_be_ttl = column == ROWS_COLUMN_COUNT &&
				  (is_named(name, "ttl") || (place == 3 && !names_a_ttl(header)));
		if (is_named(name, "ttl") && table->options.ttl_column == ROWS_AUTO)
			return error_set(
				err, KV_INVALID,
				"the column \"ttl\" has no unit; --ttl-column yes reads it as milliseconds, --ttl-column no ignores it");
		if (may_be_ttl && table->options.ttl_column == ROWS_YES)
			column = ROW_TTL_MS;
		if (column == ROW_TTL_MS && table->options.ttl_column == ROWS_NO)
			continue;
		if (column == ROWS_COLUMN_COUNT) {
			buf_append_str(&ignored, ignored.size > 0 ? ", \"" : "\"");
			text_escape_all(&ignored, name);
			buf_append_u8(&ignored, '"');
		} else if (table->places[column]) {
			return error_set(err, KV_INVALID,
					 "columns %zu and %zu of the header mean the same; remove one",
					 table->places[column], place);
		} else {
			table->places[column] = place;
		}
	}
	if (ignored.size > 0)
		rows_notice(input, NOTICE_COLUMNS, "these columns are not stored: %.120s; " PICK_ADVICE,
			    buf_cstr(&ignored));
	return KV_OK;
}

/** Sets *PLACE to that of COLUMN, a name or a number, unless that is NULL. */
static enum kv_status pick_column(const struct rows_record *header, const char *column, size_t *place,
				  struct error *err)
{
	CLEANUP(buf_release) struct buf names = BUF_INIT;
	uint64_t number = 0;
	if (!column)
		return KV_OK;
	if (!is_name(column) && !text_count(column, 1, ROWS_COLUMNS_MAX, &number))
		return error_set(err, KV_INVALID, "there is no column %.20s; they are numbered from 1 to %d",
				 column, ROWS_COLUMNS_MAX);
	for (size_t at = 1; is_name(column) && at <= MIN(header->filled, (size_t)ROWS_COLUMNS_MAX); at++) {
		if (is_named(cell_at(header, at), column) && number != 0)
			return error_set(err, KV_INVALID, "two columns are named \"%.40s\"; give the number of one",
					 column);
		number = is_named(cell_at(header, at), column) ? at : number;
		buf_append_str(&names, at > 1 ? ", " : "the header has ");
		text_escape_all(&names, cell_at(header, at));
	}
	if (number == 0)
		return error_set(err, KV_INVALID, "there is no column \"%.40s\"; %.150s", column,
				 names.size > 0 ? buf_cstr(&names) : "without a header, give its number");
	*place = number;
	return KV_OK;
}

/** Places the columns as the user has chosen. One that was left open is that of its name, or else the first that is free. */
static enum kv_status follow_picks(struct rows_table *table, struct error *err)
{
	size_t key = place_of(&table->header, "key"), value = place_of(&table->header, "value");
	if (pick_column(&table->header, table->options.key_column, &key, err) != KV_OK ||
	    pick_column(&table->header, table->options.value_column, &value, err) != KV_OK)
		return KV_INVALID;
	if (key == 0)
		key = value == 1 ? 2 : 1;
	if (value == 0)
		value = key == 1 ? 2 : 1;
	table->places[ROWS_COLUMN_KEY] = key;
	table->places[ROWS_COLUMN_VALUE] = table->options.row_as_json ? 0 : value;
	return KV_OK;
}

static enum kv_status read_header(struct rows_table *table, struct rows_input *input, struct error *err)
{
	bool titled;
	uint64_t line = find_header(table, input, &titled);
	if (line == 0) {
		/* CSV usually has a header. TSV is usually an export, which has none. */
		if (table->options.header == ROWS_AUTO && rows_input_text(input).size > 0 &&
		    (table->is_csv || suspects_header(table, input)))
			rows_notice(
				input, NOTICE_HEADER,
				"no header \"key,value\" was found, so the first line is a row; --header yes skips it");
		return KV_OK;
	}
	table->header_line = input->row_line = line;
	table->header = table->record;
	table->record.bytes = BUF_INIT;
	table->foreign = true;
	struct slice second = cell_at(&table->header, 2);
	table->padded = second.size > 0 && second.data[0] == ' ';
	enum kv_status status = rows_are_picked(&table->options) ? KV_OK : follow_header(table, input, err);
	if (titled)
		rows_notice(input, NOTICE_TITLE, "the title above the header in line %llu is skipped",
			    (unsigned long long)line);
	if (table->options.header == ROWS_AUTO && !table->places[ROWS_COLUMN_BASE64])
		rows_notice(input, NOTICE_HEADER, "line %llu is a header and is skipped; --header no stores it",
			    (unsigned long long)line);
	return status;
}

static bool has_returns(const struct rows_input *input)
{
	struct slice text = rows_input_text(input);
	const uint8_t *end = text.size > 0 ? memchr(text.data, '\n', text.size) : NULL;
	return input->newline == '\r' || (end && end > text.data && end[-1] == '\r');
}

static bool decide(enum rows_choice choice, bool otherwise)
{
	return choice == ROWS_AUTO ? otherwise : choice == ROWS_YES;
}

enum kv_status rows_table_init(struct rows_table *table, struct rows_input *input, enum rows_format format,
			       const struct rows_options *options, struct error *err)
{
	KV_ASSERT(format == ROWS_TSV || format == ROWS_CSV);
	*table = (struct rows_table){.options = *options,
				     .is_csv = format == ROWS_CSV,
				     .delimiter = '\t',
				     .places = {[ROWS_COLUMN_KEY] = 1, [ROWS_COLUMN_VALUE] = 2}};
	table->foreign = table->is_csv || input->converts || has_returns(input);
	if (input->has_bom && !table->foreign)
		rows_notice(input, NOTICE_BOM,
			    "the byte order mark is dropped; --encoding binary keeps it in the first key");
	table->foreign |= input->has_bom;
	struct votes votes = table->is_csv ? count_votes(input) : (struct votes){0};
	if (table->is_csv)
		table->delimiter = options->delimiter ? (uint8_t)options->delimiter : choose_delimiter(&votes);
	bool quoted = !table->is_csv && options->quotes == ROWS_AUTO && is_quoted_well(table, input);
	table->quotes = decide(options->quotes, table->is_csv || quoted);
	enum kv_status status = read_header(table, input, err);
	if (status == KV_OK && rows_are_picked(options))
		status = follow_picks(table, err);
	table->quotes = decide(options->quotes, table->is_csv || (quoted && table->foreign));
	table->escapes = decide(options->escapes, !table->is_csv && !table->quotes);
	if (table->header.count == 0 && !options->delimiter && !votes.declared && votes.lines > 0 &&
	    votes.with_both == votes.lines)
		rows_notice(
			input, NOTICE_DELIMITER,
			"every line has a comma and a semicolon; '%c' is taken as the delimiter, and --delimiter overrides that",
			table->delimiter);
	return status;
}

void rows_table_release(struct rows_table *table)
{
	buf_release(&table->header.bytes);
	buf_release(&table->record.bytes);
}

/* ---- Rows --------------------------------------------------------------------------------------------------------- */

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

static enum kv_status unescape(struct rows_table *table, struct rows_input *input, struct slice cell,
			       struct buf *out, struct error *err)
{
	if (!text_unescape(out, cell)) {
		table->bad_escape_line = table->bad_escape_line ? table->bad_escape_line : input->row_line;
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

/** Sets the type of ROW, and the part of a collection. */
static bool names_type(struct slice cell, struct row *row)
{
	cell = trimmed(cell);
	const uint8_t *slash = cell.size > 0 ? memchr(cell.data, '/', cell.size) : NULL;
	size_t size = slash ? (size_t)(slash - cell.data) : cell.size;
	bool more = slash && cell.data[cell.size - 1] == '+';
	for (enum value_type type = 0; (int)type < VALUE_TYPE_COUNT; type++) {
		if (is_named(slice_of(cell.data, size), value_type_name(type)) &&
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
	struct slice cell = trimmed(cell_at(&table->record, table->places[ROWS_COLUMN_TYPE]));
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
	struct slice cell = trimmed(cell_at(&table->record, table->places[ROWS_COLUMN_BASE64]));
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
	struct slice cell = cell_at(&table->record, table->places[column]);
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
	if (is_named(encoded, name) || is_named(encoded, "key value"))
		return base64_decode(out, cell) ? KV_OK : error_set(err, KV_INVALID, "the %s is not base64", name);
	if (encoded.size > 0 && !is_named(encoded, "key") && !is_named(encoded, "value"))
		return error_set(
			err, KV_INVALID,
			"the column base64 must be empty, \"key\", \"value\" or \"key value\"; a collection has its type in place of \"value\"");
	if (table->escapes && contains(cell, '\\'))
		return unescape(table, input, cell, out, err);
	buf_append_slice(out, cell);
	return KV_OK;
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
				 "there are %zu columns; " PICK_ADVICE
				 "; or quote a value that contains '%c', or read a TTL with --ttl-column yes",
				 record->filled, table->delimiter);
	struct slice ttl = trimmed(cell_at(record, 3));
	bool typed = record->filled == 4 && names_type(cell_at(record, 4), row);
	if ((record->filled > 3 && !typed) ||
	    ((ttl.size > 0 || !typed) && row_set_number(row, ROW_TTL_MS, ttl, NULL) != KV_OK))
		return error_set(err, KV_INVALID,
				 "only a TTL in milliseconds may follow key and value; " PICK_ADVICE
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
		struct slice cell = trimmed(cell_at(&table->record, table->places[number]));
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
		struct slice cell = cell_at(&table->record, place);
		buf_append_slice(&name, trimmed(cell_at(&table->header, place)));
		if (name.size == 0)
			buf_printf(&name, "%zu", place);
		if (!table->escapes || !contains(cell, '\\'))
			buf_append_slice(&text, cell);
		else if (unescape(table, input, cell, &text, err) != KV_OK)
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

enum kv_status rows_table_read(struct rows_table *table, struct rows_input *input, struct row *row,
			       struct error *err)
{
	const struct rows_record *record = &table->record;
	enum kv_status status;
	do
		status = next_record(table, input, err);
	while (status == KV_OK && (input->row_line <= table->header_line || repeats_header(table, input)));
	if (status != KV_OK)
		return status;
	if (record->count < MAX(table->places[ROWS_COLUMN_KEY], table->places[ROWS_COLUMN_VALUE])) {
		if (is_comment(cell_at(record, 1)))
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
		status = check_encoding(table, input, err);
	if (status == KV_OK)
		status = read_bytes(table, input, ROWS_COLUMN_KEY, row, err);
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
