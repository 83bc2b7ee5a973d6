/* SPDX-License-Identifier: Apache-2.0 */
/* Infers how a table separates, quotes and escapes its cells. See rows_table.h. */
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
		line = cells_without_return(line);
		if (!open && input->skip_comments && cells_is_comment(line))
			continue;
		bool continues = open;
		open ^= cells_count_byte(line, '"') % 2 != 0;
		if (votes.lines == 0 && line.size == 5 && memcmp(line.data, "sep=", 4) == 0)
			votes.declared = (char)line.data[4];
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

/** True if every line of the sample has a tab, as in an export, whatever else they contain. */
static bool all_have_tabs(const struct rows_input *input)
{
	CLEANUP(rows_input_release) struct rows_input sample;
	struct slice line;
	rows_input_sample(input, &sample);
	while (rows_input_line(&sample, &line, NULL) == KV_OK) {
		if (cells_without_return(line).size > 0 && !cells_contain(line, '\t') &&
		    !(input->skip_comments && cells_is_comment(line)))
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
	while ((status = cells_read(table, &sample, NULL)) == KV_OK)
		seen |= table->record.quoted;
	return seen && (status == KV_NOT_FOUND || (sample.ends_early && !input->at_end));
}

static bool has_returns(const struct rows_input *input)
{
	struct slice text = rows_input_text(input);
	const uint8_t *end = text.size > 0 ? memchr(text.data, '\n', text.size) : NULL;
	return input->newline == '\r' || (end && end > text.data && end[-1] == '\r');
}

/** True if `export` cannot have written the file as TSV, judged before its header is known. */
static bool is_foreign(struct rows_input *input, enum rows_format format)
{
	if (format == ROWS_CSV)
		return true;

	/* An export is not converted, and escapes its carriage returns. */
	if (input->converts || has_returns(input))
		return true;

	/* A byte order mark alone could also be the start of an export's first key. */
	if (input->has_bom) {
		rows_notice(input, NOTICE_BOM,
			    "the byte order mark is dropped; --encoding binary keeps it in the first key");
		return true;
	}
	return false;
}

/** Whether quotes count while the header is looked for. */
static bool may_have_quotes(struct rows_table *table, const struct rows_input *input)
{
	if (table->options.quotes != ROWS_AUTO)
		return table->options.quotes == ROWS_YES;

	/* CSV has them by definition. TSV must show them. */
	return table->is_csv || is_quoted_well(table, input);
}

static bool has_escapes(const struct rows_table *table)
{
	if (table->options.escapes != ROWS_AUTO)
		return table->options.escapes == ROWS_YES;

	/* A writer that can quote a cell needs no backslashes. */
	return !table->is_csv && !table->quotes;
}

static bool has_doubtful_delimiter(const struct rows_table *table, const struct votes *votes)
{
	/* The user or the file has named it. */
	if (table->options.delimiter || votes->declared)
		return false;

	/* A header was found with it. */
	if (table->header.count > 0)
		return false;

	return votes->lines > 0 && votes->with_both == votes->lines;
}

enum kv_status rows_table_init(struct rows_table *table, struct rows_input *input, enum rows_format format,
			       const struct rows_options *options, struct error *err)
{
	KV_ASSERT(format == ROWS_TSV || format == ROWS_CSV);
	*table = (struct rows_table){.options = *options,
				     .is_csv = format == ROWS_CSV,
				     .foreign = is_foreign(input, format),
				     .delimiter = '\t',
				     .places = {[ROWS_COLUMN_KEY] = 1, [ROWS_COLUMN_VALUE] = 2}};

	/* The header can be found only once lines can be cut into cells. */
	struct votes votes = {0};
	if (table->is_csv) {
		votes = count_votes(input);
		table->delimiter = options->delimiter ? (uint8_t)options->delimiter : choose_delimiter(&votes);
	}
	table->quotes = may_have_quotes(table, input);

	enum kv_status status = rows_header_read(table, input, err);
	if (status != KV_OK)
		return status;
	KV_ASSERT(table->places[ROWS_COLUMN_KEY] != 0);

	/* Without a header or another sign of a spreadsheet, the file is an export, whose quotes are data. */
	if (!table->foreign && options->quotes == ROWS_AUTO)
		table->quotes = false;
	table->escapes = has_escapes(table);

	if (has_doubtful_delimiter(table, &votes))
		rows_notice(
			input, NOTICE_DELIMITER,
			"every line has a comma and a semicolon; '%c' is taken as the delimiter, and --delimiter overrides that",
			table->delimiter);
	return KV_OK;
}
