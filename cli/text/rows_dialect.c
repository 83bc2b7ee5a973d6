/* SPDX-License-Identifier: Apache-2.0 */
/* Finds what separates the cells of a table. See rows_table.h. */
#include "cli/text/cells.h"
#include "cli/text/rows_header.h"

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

/** What the first lines are separated by. Keys rarely contain a delimiter, so each line votes for its first one. */
struct votes {
	size_t lines, with_tab;
	bool lacks_tab; /* some line has none at all, even in quotes */
	size_t commas, semicolons, bars;
	size_t with_both; /* a comma and a semicolon */
	char declared;    /* by a first line "sep=;", as Excel reads it */
	uint64_t declared_line;
};

static struct votes count_votes(const struct rows_input *input, bool skip_comments)
{
	struct rows_input sample = rows_input_sample(input);
	struct votes votes = {0};
	struct slice line;
	for (bool open = false; votes.lines < ROWS_JUDGED && rows_input_line(&sample, &line, NULL) == KV_OK;) {
		line = cells_without_return(line);
		if (!open && skip_comments && cells_is_comment(line))
			continue;
		votes.lacks_tab |= line.size > 0 && !cells_contain(line, '\t');
		bool continues = open;
		open ^= cells_count_byte(line, '"') % 2 != 0;
		if (votes.lines == 0 && line.size == 5 && memcmp(line.data, "sep=", 4) == 0) {
			votes.declared = (char)line.data[4];
			votes.declared_line = sample.line - 1;
		}
		if (line.size == 0 || continues)
			continue;
		uint8_t first = first_delimiter(line, ",;");
		votes.lines++;
		votes.with_tab += first_delimiter(line, "\t") || (!first && cells_contain(line, '\t'));
		votes.commas += first == ',';
		votes.semicolons += first == ';';
		votes.bars += !first && cells_contain(line, '|');
		votes.with_both += first_delimiter(line, ",") && first_delimiter(line, ";");
	}
	return votes;
}

enum rows_format rows_table_recognize(const struct rows_input *input, bool skip_comments)
{
	struct votes votes = count_votes(input, skip_comments);
	return votes.lacks_tab && votes.commas + votes.semicolons + votes.bars > votes.with_tab ? ROWS_CSV
												: ROWS_TSV;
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

enum kv_status rows_table_init(struct rows_table *table, struct rows_input *input, enum rows_format format,
			       bool is_called_csv, const struct rows_options *options, struct error *err)
{
	KV_ASSERT(format == ROWS_TSV || format == ROWS_CSV);
	*table = (struct rows_table){.options = *options,
				     .is_csv = format == ROWS_CSV,
				     .is_called_csv = is_called_csv,
				     .delimiter = '\t',
				     .places = {[ROWS_COLUMN_KEY] = 1, [ROWS_COLUMN_VALUE] = 2}};
	if (!table->is_csv)
		return rows_header_read(table, input, err);

	struct votes votes = count_votes(input, options->skip_comments);
	table->delimiter = options->delimiter ? (uint8_t)options->delimiter : choose_delimiter(&votes);
	table->declared_line = table->header_line = votes.declared_line;
	if (options->quotes == ROWS_AUTO)
		table->options.quotes = ROWS_YES;
	enum kv_status status = rows_header_read(table, input, err);

	/* The user, the file or a header has to settle that. */
	bool has_both = votes.lines > 0 && votes.with_both == votes.lines;
	if (has_both && !options->delimiter && table->header_line == 0)
		return error_set(
			err, KV_REFUSED,
			"every line has a comma and a semicolon; say which separates the cells with --delimiter , or --delimiter ';'");
	return status;
}
