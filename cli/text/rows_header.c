/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/rows_header.h"

#include <ctype.h>

#include "cli/text/cells.h"
#include "cli/text/rows_profile.h"
#include "cli/text/text.h"

/** A table is regular if at most one row in so many is wider than usual. */
enum { ROWS_PER_EXCEPTION = 10 };

/** So many notes with several cells may stand above a header that no name confirms, like "Source,Census" and "Updated,May". */
enum { WIDE_NOTES_MAX = 2 };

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
	if (cells_is_named(cell, "key"))
		return ROWS_COLUMN_KEY;
	if (cells_is_named(cell, "value"))
		return ROWS_COLUMN_VALUE;
	if (cells_is_named(cell, "type"))
		return ROWS_COLUMN_TYPE;
	return cells_is_named(cell, "base64") ? ROWS_COLUMN_BASE64 : ROWS_COLUMN_COUNT;
}

static bool names_a_ttl(const struct rows_record *record)
{
	for (size_t place = 1; place <= MIN(record->filled, (size_t)ROWS_COLUMNS_MAX); place++) {
		if (cells_is_named(cells_at(record, place), "ttl") ||
		    column_named(cells_at(record, place)) == ROW_TTL_MS)
			return true;
	}
	return false;
}

static bool is_header(const struct rows_table *table)
{
	const struct rows_record *record = &table->record;
	struct slice third = cells_at(record, 3);
	if (third.size > 0 && third.data[0] >= '0' && third.data[0] <= '9')
		return false; /* a TTL */
	if (cells_place_of(record, "key") && cells_place_of(record, "value"))
		return true;
	return table->foreign && cells_place_of(record, "value") == 2 &&
	       (cells_place_of(record, "name") || cells_place_of(record, "id"));
}

/** True if the user's COLUMN, which may be NULL, can only be a name. A number above all places, such as a year, is one. */
static bool is_name(const char *column)
{
	return column && !text_count(column, 0, ROWS_COLUMNS_MAX, &(uint64_t){0});
}

static size_t count_names(const struct rows_options *o)
{
	size_t count = 0;
	if (is_name(o->key_column))
		count++;
	if (is_name(o->value_column))
		count++;
	return count;
}

static bool has_names(const struct rows_record *record, const struct rows_options *o)
{
	if (is_name(o->key_column) && !cells_place_of(record, o->key_column))
		return false;
	return !is_name(o->value_column) || cells_place_of(record, o->value_column);
}

/** True if the user's choices imply a header. */
static bool needs_header(const struct rows_options *o)
{
	return o->header == ROWS_YES || o->row_as_json || count_names(o) > 0;
}

/** Looks for the header in its usual place, and leaves it in table->record. Returns its line, or 0. */
static uint64_t find_usual_header(struct rows_table *table, struct rows_input *input, bool *ret_titled)
{
	CLEANUP(rows_input_release) struct rows_input sample;
	rows_input_sample(input, &sample);
	*ret_titled = false;
	for (int i = 0; i < ROWS_TITLE_ROWS_MAX && cells_read(table, &sample, NULL) == KV_OK; i++) {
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
		if (!is_title && cells_at(record, 1).size > 0 && cells_at(record, 2).size > 0)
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
		if (cells_read(table, &sample, NULL) != KV_OK || sample.row_line > ROWS_TITLE_ROWS_MAX)
			return false;
	} while (record->filled == 1);
	if (!is_label(cells_at(record, 1)) || !is_label(cells_at(record, 2)))
		return false;
	for (size_t i = 0; i < ARRAY_SIZE(common); i++) {
		if (cells_place_of(record, common[i]))
			return true;
	}
	size_t rows = 0, key_labels = 0, value_labels = 0;
	for (; rows < ROWS_TITLE_ROWS_MAX && cells_read(table, &sample, NULL) == KV_OK; rows++) {
		key_labels += is_label(cells_at(record, 1));
		value_labels += is_label(cells_at(record, 2));
	}
	return rows > 0 && (key_labels == 0 || value_labels == 0);
}

/** Of the rows of the sample below line AFTER. */
static struct rows_width measure_width(struct rows_table *table, const struct rows_input *input, uint64_t after)
{
	CLEANUP(rows_input_release) struct rows_input sample;
	rows_input_sample(input, &sample);

	/* Of equally common widths, the one that got there first counts. */
	size_t rows_with[ROWS_COLUMNS_MAX + 1] = {0}, rows = 0, usual = 0;
	while (rows < ROWS_JUDGED) {
		enum kv_status status = cells_read(table, &sample, NULL);
		if (status != KV_OK && status != KV_INVALID)
			break;
		size_t count = table->record.count;
		if (status != KV_OK || sample.row_line <= after || count == 1)
			continue;
		if (count > ROWS_COLUMNS_MAX)
			return (struct rows_width){0};
		rows++;
		if (++rows_with[count] > rows_with[usual])
			usual = count;
	}

	size_t wider = 0;
	for (size_t count = usual + 1; count <= ROWS_COLUMNS_MAX; count++)
		wider += rows_with[count];
	bool are_few = wider <= MAX(rows / ROWS_PER_EXCEPTION, (size_t)1);
	return (struct rows_width){.usual = usual, .is_regular = are_few && rows_with[usual] > 1};
}

static size_t count_cells(const struct rows_record *record)
{
	size_t count = 0;
	for (size_t place = 1; place <= MIN(record->filled, (size_t)ROWS_COLUMNS_MAX); place++) {
		if (cells_at(record, place).size > 0)
			count++;
	}
	return count;
}

/** What lies above a record. */
struct notes {
	size_t rows;       /* without comments */
	size_t wide_rows;  /* those with several cells */
	size_t widest;     /* in cells that are not empty */
	bool end_with_gap; /* an empty line */
};

/** No name confirms table->record as the header, so the table itself must. A row of data with a remark is wider than those above it too. */
static bool begins_another_table(const struct rows_table *table, const struct rows_input *input, uint64_t line,
				 const struct notes *notes)
{
	const struct rows_record *record = &table->record;
	if (notes->wide_rows > ROWS_TITLE_ROWS_MAX)
		return false;

	struct rows_profile below = rows_profile_take(table, input, line, notes->widest);
	if (below.wider <= below.rows / 2 || rows_profile_count_data(&below, table, input, line) > 0)
		return false;

	enum row_look look = rows_profile_judge(&below, record);
	if (look != ROW_LOOK_UNCLEAR)
		return look == ROW_LOOK_HEADER;

	/* Remarks do not fill two more columns in most rows. */
	below = rows_profile_take(table, input, line, notes->widest + 1);
	return count_cells(record) > notes->widest + 1 && below.wider > below.rows / 2;
}

static bool is_header_below(const struct rows_table *table, const struct rows_input *input, uint64_t line,
			    const struct notes *notes)
{
	const struct rows_record *record = &table->record;
	size_t names = count_names(&table->options);
	if (record->filled < 2 || !has_names(record, &table->options))
		return false;

	/* A row of data hardly has two chosen names. */
	if (names == 2)
		return true;

	/* It may have one. So the rows above must be too narrow for data, and this one must not be. */
	if (record->filled <= notes->widest || record->count < table->width.usual)
		return false;
	if (names == 1)
		return notes->wide_rows <= 1 || rows_profile_take(table, input, line, notes->widest).wider > 0;

	/* Without any name, it must stand apart from the notes, and begin with a word. */
	if (record->is_comment || notes->rows == 0 || !notes->end_with_gap || !is_label(cells_at(record, 1)))
		return false;
	return begins_another_table(table, input, line, notes);
}

/** Looks for a header below notes or behind #, and leaves it in table->record. Returns its line, or 0. */
static uint64_t find_header_below_notes(struct rows_table *table, const struct rows_input *input)
{
	CLEANUP(rows_input_release) struct rows_input sample;
	rows_input_sample(input, &sample);
	uint64_t found = 0;

	table->reads_comments = true;
	for (struct notes notes = {0}; found == 0 && notes.rows < ROWS_NOTES_MAX;) {
		uint64_t next_line = sample.line;
		enum kv_status status = cells_read(table, &sample, NULL);
		if (status == KV_INVALID)
			continue;
		if (status != KV_OK)
			break;

		notes.end_with_gap = sample.row_line > next_line;
		if (is_header_below(table, input, sample.row_line, &notes)) {
			found = sample.row_line;
		} else if (!table->record.is_comment) {
			notes.rows++;
			if (table->record.filled > 1)
				notes.wide_rows++;
			notes.widest = MAX(notes.widest, count_cells(&table->record));
		}
	}
	table->reads_comments = false;
	return found;
}

/** True if table->record can be the header that the user means. */
static bool suits_picks(const struct rows_table *table)
{
	if (count_names(&table->options) > 0)
		return has_names(&table->record, &table->options);
	return table->record.filled >= table->width.usual;
}

/** Leaves the header in table->record. Returns its line, or 0. *RET_TITLED: something above it is skipped. */
static uint64_t find_header(struct rows_table *table, struct rows_input *input, bool *ret_titled)
{
	const struct rows_options *o = &table->options;
	if (!rows_are_picked(o) || !needs_header(o) || o->header == ROWS_NO)
		return find_usual_header(table, input, ret_titled);

	table->width = measure_width(table, input, /* after= */ 0);
	uint64_t line = find_usual_header(table, input, ret_titled);
	if (line != 0 && suits_picks(table))
		return line;

	line = find_header_below_notes(table, input);
	*ret_titled = line > 1;
	if (line != 0)
		return line;

	/* The errors that follow then speak of the usual header. */
	return find_usual_header(table, input, ret_titled);
}

/** If a skipped comment is the real header, the first row of data has taken its place. Only the user can tell. */
static void notice_commented_header(struct rows_table *table, struct rows_input *input)
{
	CLEANUP(rows_input_release) struct rows_input sample;
	rows_input_sample(input, &sample);
	uint64_t line = 0;

	table->reads_comments = true;
	while (cells_read(table, &sample, NULL) == KV_OK && sample.row_line < table->header_line) {
		bool fits = table->record.is_comment && table->record.filled >= table->header.filled;
		line = fits ? sample.row_line : 0;
	}
	table->reads_comments = false;

	if (line != 0)
		rows_notice(
			input, NOTICE_COMMENT,
			"line %llu is skipped as a comment; if it is the header, give one of its names to --key-column",
			(unsigned long long)line);
}

/** Places the columns as table->header names them. Key and value are the first two columns unless it names both. */
static enum kv_status follow_header(struct rows_table *table, struct rows_input *input, struct error *err)
{
	const struct rows_record *header = &table->header;
	bool names_both = cells_place_of(header, "key") && cells_place_of(header, "value");
	CLEANUP(buf_release) struct buf ignored = BUF_INIT;
	if (names_both)
		memset(table->places, 0, sizeof table->places);
	for (size_t place = names_both ? 1 : 3; place <= MIN(header->filled, (size_t)ROWS_COLUMNS_MAX); place++) {
		struct slice name = cells_at(header, place);
		size_t column = column_named(name);
		bool may_be_ttl = column == ROWS_COLUMN_COUNT &&
				  (cells_is_named(name, "ttl") || (place == 3 && !names_a_ttl(header)));
		if (cells_is_named(name, "ttl") && table->options.ttl_column == ROWS_AUTO)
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
		rows_notice(input, NOTICE_COLUMNS, "these columns are not stored: %.120s; " ROWS_PICK_ADVICE,
			    buf_cstr(&ignored));
	return KV_OK;
}

static enum kv_status pick_by_name(const struct rows_record *header, const char *name, size_t *place,
				   struct error *err)
{
	CLEANUP(buf_release) struct buf names = BUF_INIT;
	size_t first = cells_place_of(header, name);
	for (size_t at = 1; at <= MIN(header->filled, (size_t)ROWS_COLUMNS_MAX); at++) {
		if (at > first && cells_is_named(cells_at(header, at), name))
			return error_set(err, KV_INVALID, "two columns are named \"%.40s\"; give the number of one",
					 name);
		buf_append_str(&names, at > 1 ? ", " : "the header has ");
		text_escape_all(&names, cells_at(header, at));
	}

	if (first == 0 && names.size == 0)
		return error_set(err, KV_INVALID,
				 "there is no column \"%.40s\"; without a header, give its number, from 1 to %d",
				 name, ROWS_COLUMNS_MAX);
	if (first == 0)
		return error_set(err, KV_INVALID, "there is no column \"%.40s\"; %.150s", name, buf_cstr(&names));
	*place = first;
	return KV_OK;
}

/** Sets *PLACE to that of COLUMN, a name or a number, unless that is NULL. */
static enum kv_status pick_column(const struct rows_record *header, struct rows_input *input, const char *column,
				  size_t *place, struct error *err)
{
	if (!column)
		return KV_OK;

	uint64_t number;
	if (!text_count(column, 0, ROWS_COLUMNS_MAX, &number))
		return pick_by_name(header, column, place, err);

	/* A number that is no place in this table may still be a name, such as an age. */
	size_t named = cells_place_of(header, column);
	if (named != 0 && (number == 0 || number > header->count))
		return pick_by_name(header, column, place, err);
	if (number == 0)
		return error_set(err, KV_INVALID, "there is no column 0; they are numbered from 1 to %d",
				 ROWS_COLUMNS_MAX);

	if (named != 0 && named != number)
		rows_notice(input, NOTICE_NUMBER,
			    "%.20s is taken as a column's number; the column of that name has the number %zu",
			    column, named);
	*place = number;
	return KV_OK;
}

/** Places the columns as the user has chosen. One that was left open is that of its name, or else the first that is free. */
static enum kv_status follow_picks(struct rows_table *table, struct rows_input *input, struct error *err)
{
	size_t key = cells_place_of(&table->header, "key"), value = cells_place_of(&table->header, "value");
	if (pick_column(&table->header, input, table->options.key_column, &key, err) != KV_OK ||
	    pick_column(&table->header, input, table->options.value_column, &value, err) != KV_OK)
		return KV_INVALID;
	if (key == 0)
		key = value == 1 ? 2 : 1;
	if (value == 0)
		value = key == 1 ? 2 : 1;
	table->places[ROWS_COLUMN_KEY] = key;
	table->places[ROWS_COLUMN_VALUE] = table->options.row_as_json ? 0 : value;
	return KV_OK;
}

/** True if only its place makes table->record the header: it has neither the user's names, nor "key" and "value". */
static bool is_guessed(const struct rows_table *table)
{
	return count_names(&table->options) == 0 && !is_header(table);
}

/** Refuses a file that may lose rows of data if table->record, in LINE, is its header and all above is skipped. */
static enum kv_status check_title(const struct rows_table *table, const struct rows_input *input, uint64_t line,
				  struct error *err)
{
	struct rows_profile below = rows_profile_take(table, input, line, /* width= */ 1);

	/* One note with a number, like "Updated,2026-05-01", is common. Several are what sorting a file does to its header. */
	size_t like_data = rows_profile_count_data(&below, table, input, line);
	if (like_data > 1)
		return error_set(
			err, KV_INVALID,
			"%zu rows above this header look like data; move the header to the top, or remove them",
			like_data);
	if (!is_guessed(table))
		return KV_OK;

	/* A sheet may hold a narrow table above a wider one. */
	struct rows_above above = rows_profile_above(table, input, line);
	if (above.has_wide_pair || above.wide_rows > WIDE_NOTES_MAX)
		return error_set(
			err, KV_INVALID,
			"the rows above this one may be a table of their own; if they are notes, give a name from this row to --key-column, "
			"and otherwise put each table in its own file");

	/* The "title" may be a header that names one column, with its first rows, and this row the first with a value or a remark. */
	size_t narrow_above = above.rows - above.wide_rows;
	bool is_mostly_narrow = below.wider <= below.rows / 2 || narrow_above > below.wider + 2;
	enum row_look look = rows_profile_judge(&below, &table->record);
	if (look == ROW_LOOK_DATA || (look == ROW_LOOK_UNCLEAR && is_mostly_narrow))
		return error_set(
			err, KV_INVALID,
			"this row may be data, or the header below a title; if it is the header, give one of its names to --key-column, "
			"and otherwise name two columns in the real header");
	return KV_OK;
}

/** Headers of two rows have groups above the names, as in ",Price," and "item,net,gross", or units below them. */
static enum kv_status check_second_row(struct rows_table *table, struct rows_input *input, bool guessed,
				       struct error *err)
{
	CLEANUP(rows_input_release) struct rows_input sample;
	rows_input_sample(input, &sample);
	do {
		if (cells_read(table, &sample, NULL) != KV_OK)
			return KV_OK;
	} while (sample.row_line <= table->header_line);

	const struct rows_record *second = &table->record;
	struct rows_profile below = rows_profile_take(table, input, sample.row_line, /* width= */ 0);
	if (below.rows < 2 || rows_profile_judge(&below, second) != ROW_LOOK_HEADER)
		return KV_OK;

	if (guessed && count_cells(&table->header) < second->filled)
		return error_set(
			err, KV_INVALID,
			"the header seems to continue in line %llu; give --key-column a name from the row that names the columns, or join the two rows",
			(unsigned long long)sample.row_line);

	rows_notice(
		input, NOTICE_SECOND_HEADER,
		"line %llu has words where later rows have numbers, and is read as data; if it belongs to the header, remove it",
		(unsigned long long)sample.row_line);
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
	if (titled && check_title(table, input, line, err) != KV_OK)
		return KV_INVALID;

	bool guessed = is_guessed(table), is_key_value = is_header(table);
	table->header = table->record;
	table->record.bytes = BUF_INIT;
	table->foreign = true;
	struct slice second = cells_at(&table->header, 2);
	table->padded = second.size > 0 && second.data[0] == ' ';
	enum kv_status status = rows_are_picked(&table->options) ? KV_OK : follow_header(table, input, err);
	if (titled)
		rows_notice(input, NOTICE_TITLE, "the title above the header in line %llu is skipped",
			    (unsigned long long)line);
	if (table->options.header == ROWS_AUTO && !table->places[ROWS_COLUMN_BASE64])
		rows_notice(input, NOTICE_HEADER, "line %llu is a header and is skipped; --header no stores it",
			    (unsigned long long)line);

	/* A column "value" often mixes words and numbers. */
	return status == KV_OK && !is_key_value ? check_second_row(table, input, guessed, err) : status;
}

enum kv_status rows_header_read(struct rows_table *table, struct rows_input *input, struct error *err)
{
	enum kv_status status = read_header(table, input, err);
	if (status != KV_OK || !rows_are_picked(&table->options))
		return status;

	table->width = measure_width(table, input, table->header_line);
	if (table->options.skip_comments && count_names(&table->options) == 0)
		notice_commented_header(table, input);
	return follow_picks(table, input, err);
}
