/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/rows_profile.h"

#include <ctype.h>

#include "cli/text/cells.h"

enum { PROFILED_ROWS = 200, YEAR_DIGITS = 4 };

enum cell_kind { CELL_MISSING, CELL_YEAR, CELL_NUMBER, CELL_WORD };

static enum cell_kind kind_of(struct slice cell)
{
	static const char *const missing[] = {"na", "n/a", "#n/a", "nan", "null", "none", "\\N"};
	for (size_t i = 0; i < ARRAY_SIZE(missing); i++) {
		if (cells_is_named(cell, missing[i]))
			return CELL_MISSING;
	}

	size_t digits = 0;
	cell = cells_trim(cell);
	for (size_t i = 0; i < cell.size; i++) {
		if (isdigit(cell.data[i]))
			digits++;
		else if (!cells_contain(slice_str(digits > 0 ? "+-.,:/% eE" : "+-.$?"), cell.data[i]))
			return CELL_WORD;
	}

	if (digits == 0)
		return CELL_MISSING;
	if (digits != YEAR_DIGITS || cell.size != YEAR_DIGITS)
		return CELL_NUMBER;
	return memcmp(cell.data, "19", 2) == 0 || memcmp(cell.data, "20", 2) == 0 ? CELL_YEAR : CELL_NUMBER;
}

/** A second reader of a table's sample, which leaves the table's own record alone. */
struct sample_reader {
	struct rows_table table;
	struct rows_input input;
};

static void reader_open(struct sample_reader *r, const struct rows_table *table, const struct rows_input *input)
{
	r->table = *table;
	r->table.header.bytes = r->table.record.bytes = BUF_INIT;
	r->table.reads_comments = false;
	rows_input_sample(input, &r->input);
}

static void reader_release(struct sample_reader *r)
{
	rows_table_release(&r->table);
	rows_input_release(&r->input);
}

static bool reader_next(struct sample_reader *r)
{
	for (;;) {
		enum kv_status status = cells_read(&r->table, &r->input, NULL);
		if (status != KV_OK && status != KV_INVALID)
			return false;
		if (status == KV_OK && !r->table.record.is_comment)
			return true;
	}
}

static size_t columns_of(const struct rows_record *record) { return MIN(record->filled, (size_t)ROWS_COLUMNS_MAX); }

struct rows_profile rows_profile_take(const struct rows_table *table, const struct rows_input *input,
				      uint64_t after, size_t width)
{
	CLEANUP(reader_release) struct sample_reader r;
	struct rows_profile profile = {0};
	bool has_words[ROWS_COLUMNS_MAX] = {0};
	reader_open(&r, table, input);

	while (profile.rows < PROFILED_ROWS && reader_next(&r)) {
		if (r.input.row_line <= after)
			continue;
		profile.rows++;
		if (r.table.record.filled > width)
			profile.wider++;

		for (size_t i = 0; i < columns_of(&r.table.record); i++) {
			enum cell_kind kind = kind_of(cells_at(&r.table.record, i + 1));
			has_words[i] |= kind == CELL_WORD;
			if (kind != CELL_MISSING)
				profile.is_numeric[i] = !has_words[i];
		}
	}
	return profile;
}

enum row_look rows_profile_judge(const struct rows_profile *profile, const struct rows_record *record)
{
	bool has_word = false, has_number = false;
	for (size_t i = 0; i < columns_of(record); i++) {
		enum cell_kind kind = profile->is_numeric[i] ? kind_of(cells_at(record, i + 1)) : CELL_MISSING;
		has_word |= kind == CELL_WORD;
		has_number |= kind == CELL_NUMBER;
	}

	if (has_word == has_number)
		return ROW_LOOK_UNCLEAR;
	return has_word ? ROW_LOOK_HEADER : ROW_LOOK_DATA;
}

size_t rows_profile_count_data(const struct rows_profile *profile, const struct rows_table *table,
			       const struct rows_input *input, uint64_t before)
{
	CLEANUP(reader_release) struct sample_reader r;
	size_t count = 0;
	reader_open(&r, table, input);
	while (reader_next(&r) && r.input.row_line < before) {
		if (rows_profile_judge(profile, &r.table.record) == ROW_LOOK_DATA)
			count++;
	}
	return count;
}

struct rows_above rows_profile_above(const struct rows_table *table, const struct rows_input *input,
				     uint64_t before)
{
	CLEANUP(reader_release) struct sample_reader r;
	struct rows_above above = {0};
	uint64_t after_wide = 0; /* the line that follows the last wide row */
	reader_open(&r, table, input);
	r.table.reads_comments = true;

	while (reader_next(&r) && r.input.row_line < before) {
		above.rows++;
		if (r.table.record.filled < 2)
			continue;
		above.wide_rows++;
		above.has_wide_pair |= r.input.row_line == after_wide;
		after_wide = r.input.line;
	}
	return above;
}
