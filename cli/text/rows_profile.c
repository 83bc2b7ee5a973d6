/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/rows_profile.h"

#include <ctype.h>

#include "cli/text/cells.h"

enum { YEAR_DIGITS = 4, WORDS = CELL_LABEL | CELL_OTHER };

enum cell_kind rows_profile_kind(struct slice cell)
{
	static const char *const missing[] = {"na", "n/a", "#n/a", "nan", "null", "none", "\\N"};
	for (size_t i = 0; i < ARRAY_SIZE(missing); i++) {
		if (cells_is_named(cell, missing[i]))
			return CELL_MISSING;
	}

	size_t digits = 0;
	bool is_number = true, is_label = true;
	cell = cells_trim(cell);
	for (size_t i = 0; i < cell.size && (is_number || is_label); i++) {
		uint8_t byte = cell.data[i];
		is_label = is_label && (byte > 0x7F || isalpha(byte) || cells_contain(slice_str(" _-()"), byte));
		if (isdigit(byte))
			digits++;
		else if (is_number)
			is_number = cells_contain(slice_str(digits > 0 ? "+-.,:/% eE" : "+-.$?"), byte);
	}

	if (!is_number)
		return is_label ? CELL_LABEL : CELL_OTHER;
	if (digits == 0)
		return CELL_MISSING;
	if (digits != YEAR_DIGITS || cell.size != YEAR_DIGITS)
		return CELL_NUMBER;
	return memcmp(cell.data, "19", 2) == 0 || memcmp(cell.data, "20", 2) == 0 ? CELL_YEAR : CELL_NUMBER;
}

struct rows_profile rows_profile_take(struct rows_table *table, const struct rows_input *input, uint64_t after)
{
	const struct rows_record *record = &table->record;
	struct rows_input sample = rows_input_sample(input);
	struct rows_profile profile = {0};
	size_t rows_with[ROWS_COLUMNS_MAX + 1] = {0};
	for (; profile.rows < ROWS_JUDGED && cells_next(table, &sample, after); profile.rows++) {
		for (size_t place = 1; place <= cells_filled(record); place++)
			profile.kinds[place] |= (uint8_t)rows_profile_kind(cells_at(record, place));
		if (record->filled < 2)
			continue;

		/* Of equally common widths, the one that got there first counts. */
		size_t width = record->count <= ROWS_COLUMNS_MAX ? record->count : 0;
		if (++rows_with[width] > rows_with[profile.usual_width])
			profile.usual_width = width;
		profile.most_filled = MAX(profile.most_filled, record->filled);
		profile.wide_rows++;
	}
	return profile;
}

enum row_look rows_profile_judge(const struct rows_profile *profile, const struct rows_record *record)
{
	unsigned kinds = 0; /* of its cells in numeric columns */
	for (size_t place = 1; place <= cells_filled(record); place++) {
		if (profile->kinds[place] != CELL_MISSING && !(profile->kinds[place] & WORDS))
			kinds |= rows_profile_kind(cells_at(record, place));
	}

	bool has_word = kinds & WORDS, has_number = kinds & CELL_NUMBER;
	if (has_word == has_number)
		return ROW_LOOK_UNCLEAR;
	return has_word ? ROW_LOOK_HEADER : ROW_LOOK_DATA;
}
