/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/rows_reader.h"

#include <strings.h>

#include "cli/text/interrupt.h"

static bool is_table(enum rows_format format) { return format == ROWS_TSV || format == ROWS_CSV; }

enum kv_status rows_read(struct rows_reader *reader, struct row *row, struct error *err)
{
	KV_ASSERT(reader->format != ROWS_GUESS);
	enum kv_status status;
	do {
		row_clear(row);
		status = is_table(reader->format) ? rows_table_read(&reader->table, &reader->input, row, err)
						  : rows_json_read(&reader->json, &reader->input, row, err);
	} while ((status == KV_OK || status == KV_INVALID) && reader->input.row_line < reader->options.from_line &&
		 !interrupt_pending());
	if ((status == KV_OK || status == KV_INVALID) && reader->input.row_line < reader->options.from_line)
		return error_set(err, KV_CLOSED, "interrupted");
	if (status == KV_OK && row->key.size == 0)
		return error_set(err, KV_INVALID, "the key is empty");
	return status;
}

void rows_reader_release(struct rows_reader *reader)
{
	rows_input_release(&reader->input);
	rows_table_release(&reader->table);
	spool_release(&reader->spool);
}

/* ---- Which format ------------------------------------------------------------------------------------------------- */

static enum rows_format format_by_name(const char *name)
{
	static const struct {
		const char *ending;
		enum rows_format format;
	} endings[] = {{".tsv", ROWS_TSV},
		       {".csv", ROWS_CSV},
		       {".jsonl", ROWS_JSONL},
		       {".ndjson", ROWS_JSONL},
		       {".json", ROWS_JSON}};
	size_t size = name ? strlen(name) : 0;
	if (size > 3 && strcasecmp(name + size - 3, ".gz") == 0)
		size -= 3;
	for (size_t i = 0; name && i < ARRAY_SIZE(endings); i++) {
		size_t end = strlen(endings[i].ending);
		if (size >= end && strncasecmp(name + size - end, endings[i].ending, end) == 0)
			return endings[i].format;
	}
	return ROWS_GUESS;
}

static enum rows_format format_by_content(const struct rows_file *file, const struct rows_input *input)
{
	return rows_json_recognize(input) ? ROWS_JSON : rows_table_recognize(input, file->options.skip_comments);
}

/** The format that the content clearly shows, or ROWS_GUESS. Broken JSON has commas too. */
static enum rows_format suggested_format(const struct rows_file *file, const struct rows_input *input)
{
	enum rows_format shown = format_by_content(file, input);
	struct slice text = rows_input_text(input);
	if (shown == ROWS_JSON || text.size == 0)
		return shown;
	bool clear =
		shown == ROWS_TSV ? memchr(text.data, '\t', text.size) != NULL : !memchr(text.data, '{', text.size);
	return clear ? shown : ROWS_GUESS;
}

static enum rows_format choose_format(const struct rows_file *file, const struct rows_input *input)
{
	if (file->format != ROWS_GUESS)
		return file->format;
	if (file->options.delimiter)
		return ROWS_CSV;
	enum rows_format named = format_by_name(file->name);
	if (named != ROWS_GUESS && named != ROWS_CSV)
		return named;
	/* People call any export .csv, so for that name the content decides, unless it only looks like JSON. */
	enum rows_format shown = format_by_content(file, input);
	struct slice text = rows_input_text(input);
	if (named != ROWS_CSV)
		return shown;
	if (shown == ROWS_JSON)
		return text.size > 1 && memcmp(text.data, "{\"", 2) == 0 ? ROWS_JSON : ROWS_CSV;
	return text.size > 0 && memchr(text.data, '\t', text.size) ? shown : ROWS_CSV;
}

/** True if the options leave nothing open about a table, so that no row of it can be read in two ways. */
static bool is_decided(const struct rows_file *file)
{
	const struct rows_options *o = &file->options;
	bool has_delimiter = file->format == ROWS_TSV || (file->format == ROWS_CSV && o->delimiter);
	return has_delimiter && o->encoding && o->header == ROWS_NO && o->quotes != ROWS_AUTO &&
	       o->escapes != ROWS_AUTO && o->ttl_column != ROWS_AUTO && !rows_are_picked(o);
}

/** Opens the input at its beginning, and sets a parser up for it. */
static enum kv_status start(struct rows_reader *reader, const struct rows_file *file, struct error *err)
{
	struct rows_input *input = &reader->input;
	const struct rows_options *o = &reader->options;
	enum kv_status status = rows_input_open(input, &reader->spool, o->encoding, err);
	if (status != KV_OK)
		return status;

	/* A slow pipe is not kept waiting for a sample that would tell nothing. */
	bool is_json_lines = rows_json_begins_with_row(input) && !is_table(choose_format(file, input));
	if (!is_json_lines && !is_decided(file) &&
	    (status = rows_input_fill_to(input, ROWS_SAMPLE_SIZE, err)) != KV_OK)
		return status;

	reader->format = choose_format(file, input);
	if (is_table(reader->format))
		return rows_table_init(&reader->table, input, reader->format,
				       /* is_called_csv= */ format_by_name(file->name) == ROWS_CSV, o, err);
	if (o->skip_comments)
		return error_set(err, KV_INVALID, "--skip-comments applies only to TSV and CSV");
	rows_json_init(&reader->json, input, reader->format, o);
	if (reader->json.layout == LAYOUT_MAP && rows_are_picked(o))
		return error_set(err, KV_INVALID, "a map has no columns to choose; omit --format map");
	return KV_OK;
}

/* ---- The dry run -------------------------------------------------------------------------------------------------- */

struct trial {
	enum rows_format shown; /* by the content; ROWS_GUESS: none clearly */
	uint64_t good, bad;     /* of the first ROWS_JUDGED rows */
	uint64_t first_bad_line;
	struct error first_bad;
};

static const char *name_of(enum rows_format format)
{
	return format == ROWS_TSV ? "tsv" : format == ROWS_CSV ? "csv" : "json";
}

/** Any line with a delimiter passes for a row of a table, so there most must pass. One good row of JSON proves the format. */
static bool is_wrong_format(const struct trial *trial, enum rows_format format)
{
	return is_table(format) ? trial->bad > trial->good : trial->bad > 0 && trial->good == 0;
}

static enum kv_status refuse_format(struct rows_reader *reader, const struct trial *trial, struct error *err)
{
	reader->input.row_line = trial->first_bad_line;
	if (trial->good == 0 && strcmp(name_of(trial->shown), name_of(reader->format)) != 0 &&
	    trial->shown != ROWS_GUESS)
		return error_set(err, KV_INVALID, "%.170s; the content suggests --format %s",
				 trial->first_bad.message, name_of(trial->shown));
	if (trial->bad == 1)
		return error_set(err, KV_INVALID, "%s", trial->first_bad.message);
	return error_set(err, KV_INVALID, "%.190s (%llu of the first %llu rows are bad)", trial->first_bad.message,
			 (unsigned long long)trial->bad, (unsigned long long)trial->good + trial->bad);
}

/** True if no later row can be a reason to refuse the file. Only its bytes can then be damaged. */
static bool is_settled(const struct rows_reader *reader, const struct rows_file *file, const struct trial *trial)
{
	if (trial->good == 0 || file->check)
		return false;
	if (is_table(reader->format))
		return reader->spool.start < 0 && is_decided(file);
	return reader->json.layout == LAYOUT_LINES && reader->json.origin == FROM_KVD &&
	       !rows_are_picked(&file->options);
}

/** Reads until the file is refused, or nothing is left that could end the load half-way. */
static enum kv_status run_trial(struct rows_reader *reader, const struct rows_file *file, struct trial *trial,
				struct error *err)
{
	CLEANUP(row_release) struct row row = {0};
	struct rows_input *input = &reader->input;
	while (!is_settled(reader, file, trial) && !interrupt_pending()) {
		enum kv_status status = rows_read(reader, &row, err);
		if (status == KV_OK && file->check)
			status = file->check(file->arg, &row, input->row_line, err);
		if (status != KV_OK && status != KV_INVALID)
			return status == KV_NOT_FOUND ? KV_OK : status;

		bool is_judged = trial->good + trial->bad < ROWS_JUDGED;
		if (!is_judged && is_wrong_format(trial, reader->format))
			return KV_OK;
		if (is_judged && status == KV_OK)
			trial->good++;
		if (is_judged && status == KV_INVALID && trial->bad++ == 0) {
			trial->first_bad = *err;
			trial->first_bad_line = input->row_line;
		}
	}

	/* The rest of a pipe is loaded as it comes. That of a file is still unpacked and decoded. */
	enum kv_status status = KV_OK;
	while (status == KV_OK && reader->spool.start >= 0 && !input->at_end && !interrupt_pending()) {
		rows_input_take(input, rows_input_text(input).size);
		status = rows_input_fill(input, err);
	}
	return interrupt_pending() ? error_set(err, KV_CLOSED, "interrupted") : status;
}

static enum kv_status judge(struct rows_reader *reader, const struct rows_file *file, struct error *err)
{
	struct rows_input *input = &reader->input;
	enum kv_status status = start(reader, file, err);
	struct trial trial = {.shown = suggested_format(file, input)};
	if (status == KV_OK)
		status = run_trial(reader, file, &trial, err);
	reader->bad_count = trial.bad;

	/* An export may begin with any bytes, but all of its lines are good and complete. */
	if (input->advice && (status != KV_OK || trial.bad > 0 || input->lacks_newline)) {
		input->row_line = 0;
		return error_set(err, KV_INVALID, "the file is %s", input->advice);
	}
	if (status != KV_OK)
		return status;
	if (is_wrong_format(&trial, reader->format))
		return refuse_format(reader, &trial, err);

	bool asked_for = file->format == ROWS_CSV || format_by_name(file->name) == ROWS_CSV ||
			 file->options.delimiter || rows_are_picked(&file->options);
	if (reader->format == ROWS_CSV && reader->table.header_line == 0 && !asked_for) { /* prose has commas too */
		input->row_line = 0;
		return error_set(
			err, KV_INVALID,
			"there is no tab between key and value, and no header \"key,value\"; if the file is CSV, give --format csv, or choose its columns with --key-column");
	}
	return KV_OK;
}

/** Says what the dry run has found, where a user may not expect it. */
static void describe(struct rows_reader *reader, const struct rows_file *file)
{
	const struct rows_table *table = &reader->table;
	const char *layout = NULL;
	if (reader->json.origin == FROM_ETCD)
		layout = "read as an export of etcd: keys and values are decoded from base64";
	else if (reader->json.origin == FROM_CONSUL)
		layout = "read as an export of Consul: values are decoded from base64";
	else if (reader->json.layout == LAYOUT_MAP && file->format != ROWS_MAP)
		layout = "the file is one JSON object, so each of its fields is stored as a key";

	bool is_expected = file->options.header == ROWS_YES || table->places[ROWS_COLUMN_BASE64];
	if (layout)
		snprintf(reader->notice, sizeof reader->notice, "%s", layout);
	else if (table->header.count > 0 && (table->has_title || !is_expected))
		snprintf(reader->notice, sizeof reader->notice, "line %ju is a header and is skipped%s",
			 (uintmax_t)table->header_line,
			 table->has_title ? ", with the title above it" : "; --header no stores it");
}

enum kv_status rows_reader_open(struct rows_reader *reader, const struct rows_file *file, struct error *err)
{
	KV_ASSERT(err != NULL);
	*reader = (struct rows_reader){.options = file->options};
	spool_init(&reader->spool, file->fd);
	enum kv_status status = file->options.is_from_kvd ? KV_OK : judge(reader, file, err);
	if (status != KV_OK)
		return status;

	/* Text that has been UTF-8 to its end need not pass iconv again. */
	if (reader->input.at_end && !reader->input.encoding)
		reader->options.encoding = "binary";
	describe(reader, file);
	rows_input_release(&reader->input);
	rows_table_release(&reader->table);
	status = spool_rewind(&reader->spool, err);
	return status == KV_OK ? start(reader, file, err) : status;
}
