/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/rows_header.h"

#include <ctype.h>

#include "cli/text/cells.h"
#include "cli/text/rows_profile.h"
#include "cli/text/text.h"

/* ---- Names ---- */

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
	for (size_t place = 1; place <= cells_filled(record); place++) {
		if (cells_is_named(cells_at(record, place), "ttl") ||
		    column_named(cells_at(record, place)) == ROW_TTL_MS)
			return true;
	}
	return false;
}

static bool is_key_value(const struct rows_table *table)
{
	const struct rows_record *record = &table->record;
	struct slice third = cells_at(record, 3);
	if (third.size > 0 && third.data[0] >= '0' && third.data[0] <= '9')
		return false; /* a TTL */
	if (cells_place_of(record, "key") && cells_place_of(record, "value"))
		return true;
	return table->is_csv && cells_place_of(record, "value") == 2 &&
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

/* ---- Finding it ---- */

/** True if table->record is the header that the options describe. */
static bool is_wanted(const struct rows_table *table)
{
	const struct rows_options *o = &table->options;
	if (table->record.filled < 2)
		return false;
	if (count_names(o) > 0)
		return has_names(&table->record, o);
	return o->header == ROWS_YES || o->row_as_json || is_key_value(table);
}

static bool is_wide(const struct rows_table *table) { return table->record.filled >= 2; }

/** Leaves the first record that FITS in table->record. Returns its line, or 0. */
static uint64_t find(struct rows_table *table, const struct rows_input *input,
		     bool (*fits)(const struct rows_table *))
{
	struct rows_input sample = rows_input_sample(input);
	for (size_t rows = 0; rows <= ROWS_NOTES_MAX && cells_next(table, &sample, table->declared_line);) {
		if (fits(table))
			return sample.row_line;
		if (!table->record.is_comment)
			rows++;
	}
	return 0;
}

/** The same for the header. */
static uint64_t find_header(struct rows_table *table, const struct rows_input *input)
{
	if (table->options.header == ROWS_NO)
		return 0;
	uint64_t line = find(table, input, is_wanted);
	if (line != 0 || count_names(&table->options) == 0)
		return line;

	table->reads_comments = true;
	line = find(table, input, is_wanted);
	table->reads_comments = false;

	/* The error that follows then lists the names that there are. */
	return line != 0 ? line : find(table, input, is_wide);
}

/* ---- Its columns ---- */

/** Places the columns as table->header names them. Key and value are the first two columns unless it names both. */
static enum kv_status follow_header(struct rows_table *table, struct error *err)
{
	const struct rows_record *header = &table->header;
	enum rows_choice ttl_column = table->options.ttl_column;
	bool names_both = cells_place_of(header, "key") && cells_place_of(header, "value");
	if (names_both)
		memset(table->places, 0, sizeof table->places);
	for (size_t place = names_both ? 1 : 3; place <= cells_filled(header); place++) {
		struct slice name = cells_at(header, place);
		size_t column = column_named(name);
		bool may_be_ttl = column == ROWS_COLUMN_COUNT &&
				  (cells_is_named(name, "ttl") || (place == 3 && !names_a_ttl(header)));
		if (cells_is_named(name, "ttl") && ttl_column == ROWS_AUTO)
			return error_set(
				err, KV_REFUSED,
				"the column \"ttl\" has no unit; --ttl-column yes reads it as milliseconds, --ttl-column no ignores it");
		if (may_be_ttl && ttl_column != ROWS_AUTO)
			column = ROW_TTL_MS;
		if ((column == ROW_TTL_MS && ttl_column == ROWS_NO) ||
		    (column == ROWS_COLUMN_COUNT && table->options.lossy))
			continue;

		if (column == ROWS_COLUMN_COUNT) {
			CLEANUP(buf_release) struct buf shown = BUF_INIT;
			text_escape_all(&shown, name);
			return error_set(
				err, KV_REFUSED,
				"column %zu, \"%.40s\", would not be stored; --lossy leaves it out; or " ROWS_PICK_ADVICE,
				place, buf_cstr(&shown));
		}
		if (table->places[column])
			return error_set(err, KV_REFUSED,
					 "columns %zu and %zu of the header mean the same; remove one",
					 table->places[column], place);
		table->places[column] = place;
	}
	return KV_OK;
}

static enum kv_status pick_by_name(const struct rows_record *header, const char *name, size_t *place,
				   struct error *err)
{
	CLEANUP(buf_release) struct buf names = BUF_INIT;
	size_t first = cells_place_of(header, name);
	for (size_t at = 1; at <= cells_filled(header); at++) {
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
static enum kv_status pick_column(const struct rows_record *header, const char *column, size_t *place,
				  struct error *err)
{
	if (!column)
		return KV_OK;

	/* A number that is no place in this table may still be a name, such as an age. */
	uint64_t number;
	if (!text_count(column, 0, ROWS_COLUMNS_MAX, &number) ||
	    (cells_place_of(header, column) != 0 && (number == 0 || number > header->count)))
		return pick_by_name(header, column, place, err);
	if (number == 0)
		return error_set(err, KV_INVALID, "there is no column 0; they are numbered from 1 to %d",
				 ROWS_COLUMNS_MAX);
	*place = number;
	return KV_OK;
}

/** Places the columns as the user has chosen. One that was left open is that of its name, or else the first that is free. */
static enum kv_status follow_picks(struct rows_table *table, const struct rows_input *input, struct error *err)
{
	const struct rows_options *o = &table->options;
	size_t key = cells_place_of(&table->header, "key"), value = cells_place_of(&table->header, "value");
	if (pick_column(&table->header, o->key_column, &key, err) != KV_OK ||
	    pick_column(&table->header, o->value_column, &value, err) != KV_OK)
		return KV_INVALID;

	struct rows_profile rows = rows_profile_take(table, input, table->header_line);
	table->usual_width = rows.usual_width;
	if (value == 0 && !o->row_as_json && MAX(table->header.filled, rows.most_filled) > 2)
		return error_set(
			err, KV_REFUSED,
			"several columns may be the value; choose one with --value-column, or keep all with --row-as-json");
	if (key == 0)
		key = value == 1 ? 2 : 1;
	if (value == 0)
		value = key == 1 ? 2 : 1;
	table->places[ROWS_COLUMN_KEY] = key;
	table->places[ROWS_COLUMN_VALUE] = o->row_as_json ? 0 : value;
	return KV_OK;
}

/* ---- Doubts ---- */

/** Refuses a table without a header whose first row could be one. */
static enum kv_status check_first_row(struct rows_table *table, struct rows_input *input, struct error *err)
{
	static const char *const common[] = {"id", "key", "name", "value"};
	const struct rows_record *record = &table->record;
	uint64_t line = find(table, input, is_wide);
	if (line == 0 || line < table->options.from_line)
		return KV_OK;

	struct rows_profile below = rows_profile_take(table, input, line);
	(void)find(table, input, is_wide);
	bool are_labels = true;
	bool stands_out = rows_profile_kind(cells_at(record, 3)) == CELL_LABEL; /* where data has a TTL */
	for (size_t column = ROWS_COLUMN_KEY; column <= ROWS_COLUMN_VALUE; column++) {
		size_t place = table->places[column];
		are_labels &= rows_profile_kind(cells_at(record, place)) == CELL_LABEL;
		stands_out |= below.rows > 0 && !(below.kinds[place] & CELL_LABEL);
	}
	for (size_t i = 0; i < ARRAY_SIZE(common); i++)
		stands_out |= cells_place_of(record, common[i]) != 0;

	/* CSV usually has a header, so less speaks for one there. */
	bool may_be_header = are_labels && stands_out;
	if (table->is_csv)
		may_be_header = are_labels || rows_profile_judge(&below, record) == ROW_LOOK_HEADER;
	if (!may_be_header)
		return KV_OK;
	input->row_line = line;
	return error_set(err, KV_REFUSED,
			 "this row may be a header or data; --header yes skips it, --header no stores it%s",
			 record->filled > 2 ? "; for its other columns, " ROWS_PICK_ADVICE : "");
}

static size_t count_cells(const struct rows_record *record)
{
	size_t count = 0;
	for (size_t place = 1; place <= cells_filled(record); place++) {
		if (cells_at(record, place).size > 0)
			count++;
	}
	return count;
}

/** What is skipped above a header. */
struct title {
	size_t rows;
	uint64_t data_line;    /* of a row that could be data; 0: none */
	uint64_t comment_line; /* of the last row, if it is a comment as wide as the header; 0: none */
};

/** A row with a key and a value is no title, unless it is narrower than the header, and an empty row sets it apart. */
static struct title read_title(struct rows_table *table, const struct rows_input *input)
{
	const struct rows_record *record = &table->record;
	struct rows_input sample = rows_input_sample(input);
	struct title title = {0};
	bool is_narrow = true;
	table->reads_comments = table->options.skip_comments || table->header.is_comment;
	for (uint64_t next_line = 1; cells_next(table, &sample, table->declared_line); next_line = sample.line) {
		if (sample.row_line > next_line && is_narrow)
			title.data_line = 0;
		if (sample.row_line >= table->header_line)
			break;

		bool is_comment = record->is_comment && table->reads_comments;
		title.comment_line = is_comment && record->filled >= table->header.filled ? sample.row_line : 0;
		if (is_comment || sample.row_line < table->options.from_line)
			continue;

		title.rows++;
		bool has_value = table->options.row_as_json
					 ? count_cells(record) >= 2
					 : cells_at(record, table->places[ROWS_COLUMN_VALUE]).size > 0;
		if (has_value && cells_at(record, table->places[ROWS_COLUMN_KEY]).size > 0) {
			title.data_line = sample.row_line;
			is_narrow &= count_cells(record) < count_cells(&table->header);
		}
	}
	table->reads_comments = false;
	return title;
}

/** Refuses a table that may lose data if all above its header is skipped. IS_NAMED: not only its place makes that the header. */
static enum kv_status check_title(struct rows_table *table, const struct rows_input *input, bool is_named,
				  struct error *err)
{
	struct title title = read_title(table, input);
	table->has_title = title.rows > 0;
	if (title.data_line != 0)
		return error_set(
			err, KV_REFUSED,
			"this row may be the header, but line %ju above it may be data; --from-line %ju skips all above it, "
			"and --header no stores every row",
			(uintmax_t)title.data_line, (uintmax_t)table->header_line);
	if (is_named)
		return KV_OK;

	if (title.comment_line != 0)
		return error_set(
			err, KV_REFUSED,
			"this row may be the header, or the comment in line %ju; give --key-column a name from the header",
			(uintmax_t)title.comment_line);
	if (title.rows == 0)
		return KV_OK;

	/* The "title" may be a header that names one column, with its first rows, and this row the first with a value or a remark. */
	struct rows_profile below = rows_profile_take(table, input, table->header_line);
	bool is_mostly_narrow = below.wide_rows <= below.rows / 2 || title.rows > below.wide_rows + 2;
	enum row_look look = rows_profile_judge(&below, &table->header);
	if (look == ROW_LOOK_DATA || (look == ROW_LOOK_UNCLEAR && is_mostly_narrow))
		return error_set(
			err, KV_REFUSED,
			"this row may be data, or the header below a title; if it is the header, give one of its names to "
			"--key-column, and otherwise name two columns in the real header");
	return KV_OK;
}

/** Headers of two rows have groups above the names, as in ",Price," and "item,net,gross", or units below them. */
static enum kv_status check_second_row(struct rows_table *table, struct rows_input *input, struct error *err)
{
	struct rows_input sample = rows_input_sample(input);
	if (!cells_next(table, &sample, table->header_line) || sample.row_line <= table->options.from_line)
		return KV_OK;

	uint64_t line = sample.row_line;
	struct rows_profile below = rows_profile_take(table, input, line);
	sample = rows_input_sample(input);
	(void)cells_next(table, &sample, table->header_line);
	if (below.rows < 2 || rows_profile_judge(&below, &table->record) != ROW_LOOK_HEADER)
		return KV_OK;
	input->row_line = line;
	return error_set(
		err, KV_REFUSED,
		"this row has words where later rows have numbers, so it may belong to the header; --from-line %ju skips it, "
		"--from-line %ju stores it, and --key-column with one of its names makes it the header",
		(uintmax_t)line + 1, (uintmax_t)line);
}

enum kv_status rows_header_read(struct rows_table *table, struct rows_input *input, struct error *err)
{
	const struct rows_options *o = &table->options;
	uint64_t line = find_header(table, input);
	if (line == 0) {
		enum kv_status status = rows_are_picked(o) ? follow_picks(table, input, err) : KV_OK;
		return status == KV_OK && o->header == ROWS_AUTO ? check_first_row(table, input, err) : status;
	}

	bool is_plain = is_key_value(table);
	table->header_line = input->row_line = line;
	table->header = table->record;
	table->record.bytes = BUF_INIT;
	struct slice second = cells_at(&table->header, 2);
	table->padded = second.size > 0 && second.data[0] == ' ';

	/* No export has a header, so this is a spreadsheet if it quotes its names, or is called CSV. */
	if (o->quotes == ROWS_AUTO && (table->header.quoted || table->is_called_csv))
		table->options.quotes = ROWS_YES;

	enum kv_status status = rows_are_picked(o) ? follow_picks(table, input, err) : follow_header(table, err);
	if (status == KV_OK)
		status = check_title(table, input, /* is_named= */ is_plain || count_names(o) > 0, err);

	/* A column "value" often mixes words and numbers. */
	return status == KV_OK && !is_plain ? check_second_row(table, input, err) : status;
}
