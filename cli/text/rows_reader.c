/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/rows_reader.h"

#include <errno.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/text/interrupt.h"

/** Bad rows that a pipe must show before it is refused while more may still come. */
enum { BAD_ROWS_MIN = 3 };

static bool is_table(enum rows_format format) { return format == ROWS_TSV || format == ROWS_CSV; }

enum kv_status rows_read(struct rows_reader *reader, struct row *row, struct error *err)
{
	KV_ASSERT(reader->format != ROWS_GUESS);
	row_clear(row);
	enum kv_status status = is_table(reader->format) ? rows_table_read(&reader->table, &reader->input, row, err)
							 : rows_json_read(&reader->json, &reader->input, row, err);
	if (status == KV_OK && row->key.size == 0)
		return error_set(err, KV_INVALID, "the key is empty");
	return status;
}

void rows_reader_release(struct rows_reader *reader)
{
	rows_input_release(&reader->input);
	rows_table_release(&reader->table);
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

static enum rows_format format_by_content(const struct rows_input *input)
{
	return rows_json_recognize(input) ? ROWS_JSON : rows_table_recognize(input);
}

/** The format that the content clearly shows, or ROWS_GUESS. Broken JSON has commas too. */
static enum rows_format suggested_format(const struct rows_input *input)
{
	enum rows_format shown = format_by_content(input);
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
	enum rows_format shown = format_by_content(input);
	struct slice text = rows_input_text(input);
	if (named != ROWS_CSV)
		return shown;
	if (shown == ROWS_JSON)
		return text.size > 1 && memcmp(text.data, "{\"", 2) == 0 ? ROWS_JSON : ROWS_CSV;
	return text.size > 0 && memchr(text.data, '\t', text.size) ? shown : ROWS_CSV;
}

/** What to do with a file that begins like one of the formats that people mistake for rows; NULL for any other. */
static const char *advice_for(struct slice text)
{
	static const struct {
		const char *magic, *advice;
	} kinds[] = {
		{"PK\x03\x04", "a ZIP archive or a workbook; unpack it, or save the sheet as CSV"},
		{"\xD0\xCF\x11\xE0", "an Excel workbook; save the sheet as CSV"},
		{"\x28\xB5\x2F\xFD", "compressed with zstd; pipe it through zstdcat into kvctl load -"},
		{"\xFD"
		 "7zXZ",
		 "compressed with xz; pipe it through xzcat into kvctl load -"},
		{"BZh9", "compressed with bzip2; pipe it through bzcat into kvctl load -"},
		{"\x1F\x8B\x08", "compressed twice; pipe it through zcat into kvctl load -"},
		{"%PDF-", "a PDF document; load takes JSON, TSV and CSV"},
		{"PAR1", "a Parquet file; convert it to CSV or JSON"},
		{"SQLite format 3", "an SQLite database; export its rows as CSV or JSON"},
		{"<?xml", "XML; load takes JSON, TSV and CSV"},
	};
	enum { TAR_MAGIC_AT = 257 };
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
		size_t size = strlen(kinds[i].magic);
		if (text.size >= size && memcmp(text.data, kinds[i].magic, size) == 0)
			return kinds[i].advice;
	}
	if (text.size > TAR_MAGIC_AT + 5 && memcmp(text.data + TAR_MAGIC_AT, "ustar", 5) == 0)
		return "a tar archive; unpack it first";
	return NULL;
}

/** Sets the parser up for reader->format and the text of reader->input. */
static enum kv_status start_parser(struct rows_reader *reader, const struct rows_file *file, struct error *err)
{
	reader->input.skip_comments = file->options.skip_comments;
	if (is_table(reader->format))
		return rows_table_init(&reader->table, &reader->input, reader->format, &file->options, err);
	if (rows_are_picked(&file->options) || file->options.skip_comments)
		return error_set(err, KV_INVALID, ROWS_TABLES_ONLY_TEXT);
	reader->input.reports_damage = file->options.reports_damage;
	rows_json_init(&reader->json, &reader->input, reader->format);
	if (reader->json.layout == LAYOUT_MAP && reader->format != ROWS_MAP)
		rows_notice(&reader->input, NOTICE_LAYOUT,
			    "the file is one JSON object, so each of its fields is stored as a key");
	return KV_OK;
}

/* ---- The dry run -------------------------------------------------------------------------------------------------- */

struct trial {
	bool whole;             /* the reader sees the end of the file, not of a sample */
	enum rows_format shown; /* by the content; ROWS_GUESS: none clearly */
	const char *advice;     /* if it begins like a file that holds no rows */
	uint64_t good, bad;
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
	if (!trial->whole && trial->bad < BAD_ROWS_MIN)
		return false;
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

/** Reads rows until the format is proven wrong, or until nothing is left that could end the load half-way. */
static enum kv_status run_trial(struct rows_reader *reader, struct trial *trial, struct error *err)
{
	CLEANUP(row_release) struct row row = {0};
	const struct rows_input *input = &reader->input;
	bool lines_are_independent = !is_table(reader->format) && reader->json.layout == LAYOUT_LINES &&
				     !input->gzip && !input->converts;
	enum kv_status status;
	while (((status = rows_read(reader, &row, err)) == KV_OK || status == KV_INVALID) && !interrupt_pending()) {
		if (trial->good + trial->bad == ROWS_JUDGED)
			continue;
		trial->good += status == KV_OK;
		if (status == KV_INVALID && trial->bad++ == 0) {
			trial->first_bad = *err;
			trial->first_bad_line = input->row_line;
		}
		if (trial->good + trial->bad == ROWS_JUDGED &&
		    (lines_are_independent || is_wrong_format(trial, reader->format)))
			break;
	}
	bool cut_short = !trial->whole && input->ends_early;
	return status == KV_INVALID || status == KV_NOT_FOUND || cut_short ? KV_OK : status;
}

static enum kv_status judge(struct rows_reader *reader, const struct rows_file *file, struct trial *trial,
			    struct error *err)
{
	const struct rows_table *table = &reader->table;
	struct slice text = rows_input_text(&reader->input);
	bool unterminated = reader->input.at_end && text.size > 0 && text.data[text.size - 1] != '\n';
	enum kv_status status = start_parser(reader, file, err);
	if (status == KV_OK)
		status = run_trial(reader, trial, err);
	reader->bad_count = trial->bad;
	/* An export may begin with any bytes, but all of its lines are good and complete. */
	if (trial->advice && (status != KV_OK || trial->bad > 0 || unterminated)) {
		reader->input.row_line = 0;
		return error_set(err, KV_INVALID, "the file is %s", trial->advice);
	}
	if (status != KV_OK)
		return status;
	if (table->bad_escape_line && table->decoded_line && file->options.escapes == ROWS_AUTO) {
		reader->input.row_line = table->bad_escape_line;
		return error_set(
			err, KV_INVALID,
			"a backslash begins no escape here, but would be decoded in line %llu; --escapes no keeps all backslashes, --escapes yes decodes them and skips such lines",
			(unsigned long long)table->decoded_line);
	}
	if (is_wrong_format(trial, reader->format))
		return refuse_format(reader, trial, err);
	bool asked_for = file->format == ROWS_CSV || format_by_name(file->name) == ROWS_CSV ||
			 file->options.delimiter || rows_are_picked(&file->options);
	if (reader->format == ROWS_CSV && table->header_line == 0 && !asked_for) { /* prose has commas too */
		reader->input.row_line = 0;
		return error_set(
			err, KV_INVALID,
			"there is no tab between key and value, and no header \"key,value\"; if the file is CSV, give --format csv, or choose its columns with --key-column");
	}
	return KV_OK;
}

/** Judges what has been read of a pipe, and leaves READER at its beginning. */
static enum kv_status judge_sample(struct rows_reader *reader, const struct rows_file *file, struct trial *trial,
				   struct error *err)
{
	CLEANUP(rows_reader_release) struct rows_reader copy = {.format = reader->format};
	rows_input_sample(&reader->input, &copy.input);
	trial->whole = reader->input.at_end;
	enum kv_status status = judge(&copy, file, trial, err);
	reader->input.row_line = copy.input.row_line;
	reader->bad_count = copy.bad_count;
	return status;
}

/** Judges a regular file, and opens it again at START. */
static enum kv_status judge_file(struct rows_reader *reader, const struct rows_file *file, off_t start,
				 struct trial *trial, struct error *err)
{
	trial->whole = true;
	enum kv_status status = judge(reader, file, trial, err);
	if (status != KV_OK)
		return status;
	rows_reader_release(reader);
	if (lseek(file->fd, start, SEEK_SET) < 0)
		return error_set(err, KV_IO, "cannot read: %s", strerror(errno));
	return rows_input_open(&reader->input, file->fd, file->options.encoding, err);
}

enum kv_status rows_reader_open(struct rows_reader *reader, const struct rows_file *file, struct error *err)
{
	KV_ASSERT(err != NULL);
	struct stat info;
	off_t start = fstat(file->fd, &info) == 0 && S_ISREG(info.st_mode) ? lseek(file->fd, 0, SEEK_CUR) : -1;
	*reader = (struct rows_reader){0};
	enum kv_status status = rows_input_open(&reader->input, file->fd, file->options.encoding, err);
	if (status != KV_OK)
		return status;
	reader->input.skip_comments = file->options.skip_comments;
	reader->format = choose_format(file, &reader->input);
	struct trial trial = {.shown = suggested_format(&reader->input),
			      .advice = advice_for(rows_input_text(&reader->input))};
	status =
		start >= 0 ? judge_file(reader, file, start, &trial, err) : judge_sample(reader, file, &trial, err);
	if (status != KV_OK)
		return status;
	reader->input.on_notice = file->on_notice;
	reader->input.notice_arg = file->notice_arg;
	return start_parser(reader, file, err);
}
