/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ctl/output.h"

#include <errno.h>
#include <libsmartcols/libsmartcols.h>
#include <unistd.h>

#include "base/base64.h"
#include "cli/text/json.h"
#include "cli/text/terminal.h"
#include "cli/text/text.h"

enum {
	PART_ROWS_MAX = 4096, /* so that the partitions of any cluster are one part */
	PART_SIZE_MAX = 4 << 20,
};

bool output_is_terminal(void) { return isatty(STDOUT_FILENO); }

void output_colored(const char *color, const char *text)
{
	const char *no_color = getenv("NO_COLOR");
	if (!output_is_terminal() || (no_color && *no_color)) {
		fputs(text, stdout);
		return;
	}
	CLEANUP(buf_release) struct buf start = BUF_INIT;
	buf_printf(&start, "\033[%sm", color);
	terminal_control(stdout, buf_cstr(&start));
	fputs(text, stdout);
	terminal_control(stdout, "\033[0m");
}

static int failure; /* errno of the first write that failed: later calls change it */

static void note_failure(void)
{
	if (failure != 0 || !ferror(stdout))
		return;
	if (errno == EINTR) /* Ctrl-C: what was cut short is not wanted any more */
		clearerr(stdout);
	else
		failure = errno;
}

void output_bytes(struct slice bytes)
{
	if (bytes.size > 0)
		fwrite(bytes.data, 1, bytes.size, stdout);
	note_failure();
}

bool output_has_failed(void) { return failure != 0; }

bool output_is_complete(void)
{
	fflush(stdout);
	note_failure();
	return failure == 0;
}

bool output_flush(void)
{
	if (output_is_complete())
		return true;
	if (failure != EPIPE) /* who closes the pipe has seen enough */
		fprintf(stderr, "kvctl: cannot write the output: %s\n", strerror(failure));
	return false;
}

/** Bytes that are not UTF-8, which rows have as base64: the raw text has them as they are, and the table's library writes \xNN. */
static void append_base64(const json_t *row, const char *field, struct buf *out)
{
	char name[64];
	snprintf(name, sizeof name, "%s_b64", field);
	const json_t *value = json_object_get(row, name);
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	if (!value)
		buf_append_u8(out, '-');
	else if (!base64_decode(&bytes, slice_str(json_string_value(value))))
		buf_append_str(out, json_string_value(value));
	else
		text_escape(out, buf_slice(&bytes));
}

/** Digits of the reals in VALUE. Scores, which come second in a pair, need all of theirs; the rest are measurements. */
static size_t precision_of(json_t *value)
{
	enum { MEASURED = 9, EXACT = 17 };
	bool exact = json_array_size(value) == 2 && json_is_real(json_array_get(value, 1)) &&
		     !json_is_number(json_array_get(value, 0));
	for (size_t i = 0; !exact && i < json_array_size(value); i++)
		exact = precision_of(json_array_get(value, i)) == EXACT;
	for (void *at = json_object_iter(value); at && !exact; at = json_object_iter_next(value, at))
		exact = precision_of(json_object_iter_value(at)) == EXACT;
	return exact ? EXACT : MEASURED;
}

/** A collection with its type, as collection_text_describe has it. */
static void append_collection(const json_t *row, const json_t *value, struct buf *out)
{
	const json_t *type = json_object_get(row, "value_type");
	CLEANUP(json_release)
	json_t *both = json_pack("{sO?sO}", "type", type ? type : json_object_get(row, "type"),
				 value ? "value" : "too_large", value ? value : json_true());
	CLEANUP(free_ptr) char *text = json_dumps(both, JSON_COMPACT);
	KV_ASSERT(text != NULL);
	buf_append_str(out, text);
}

/** The text of one cell. */
static void append_cell(const json_t *row, const char *field, struct buf *out)
{
	const json_t *value = json_object_get(row, field);
	if (json_is_string(value))
		text_escape(out, slice_of(json_string_value(value), json_string_length(value)));
	else if (json_is_integer(value))
		buf_printf(out, "%lld", (long long)json_integer_value(value));
	else if (json_is_real(value))
		buf_printf(out, "%.1f", json_real_value(value));
	else if (json_is_boolean(value))
		buf_append_str(out, json_is_true(value) ? "yes" : "no");
	else if ((json_is_array(value) || json_is_object(value) || json_object_get(row, "too_large")) &&
		 strcmp(field, "value") == 0)
		append_collection(row, value, out);
	else
		append_base64(row, field, out);
}

static void print_json(json_t *value, size_t flags)
{
	json_dumpf(value, stdout, flags | JSON_REAL_PRECISION(precision_of(value)));
	putc('\n', stdout);
	note_failure();
}

/** Writes ROW as jansson would inside an indented array, up to the comma or bracket that follows. */
static void print_element(struct output *out, json_t *row)
{
	static const char opening[] = "[", closing[] = "\n]";
	CLEANUP(json_release) json_t *alone = json_pack("[O]", row);
	CLEANUP(free_ptr) char *text = json_dumps(alone, JSON_INDENT(2) | JSON_REAL_PRECISION(precision_of(row)));
	KV_ASSERT(text != NULL);

	output_bytes(slice_str(out->has_begun ? "," : opening));
	output_bytes(slice_of(text + strlen(opening), strlen(text) - strlen(opening) - strlen(closing)));
	out->has_begun = true;
}

static void print_raw(const struct output *out, const json_t *row)
{
	CLEANUP(buf_release) struct buf line = BUF_INIT;
	for (size_t i = 0; i < out->column_count; i++) {
		if (!(out->columns[i].style & COLUMN_RAW))
			continue;
		if (line.size > 0)
			buf_append_u8(&line, '\t');
		append_cell(row, out->columns[i].field, &line);
	}
	buf_append_u8(&line, '\n');
	output_bytes(buf_slice(&line));
}

/** In a narrow terminal columns that are not part of the raw text are cut, the others never. */
static int column_flags(const struct output_column *column)
{
	if (column->style & COLUMN_RIGHT)
		return SCOLS_FL_RIGHT;
	return column->style & COLUMN_RAW ? 0 : SCOLS_FL_TRUNC;
}

/** A zero byte would end the cell. The table's library would escape the backslash of "\x00", so it is "\0". */
static void spell_zero_bytes(struct buf *cell)
{
	CLEANUP(buf_release) struct buf bytes = *cell;
	*cell = BUF_INIT;
	for (size_t i = 0; i < bytes.size; i++) {
		if (bytes.data[i] == 0)
			buf_append_str(cell, "\\0");
		else
			buf_append_u8(cell, bytes.data[i]);
	}
}

static void begin_part(struct output *out)
{
	KV_ASSERT(out->part == NULL);
	out->part = scols_new_table();
	KV_ASSERT(out->part != NULL);
	out->part_size = 0;
	for (size_t i = 0; i < out->column_count; i++)
		scols_table_new_column(out->part, out->columns[i].title, 0, column_flags(&out->columns[i]));
}

static void end_part(struct output *out)
{
	scols_table_enable_nowrap(out->part, out->no_wrap);
	scols_table_enable_noheadings(out->part, out->has_begun);
	scols_print_table(out->part);
	note_failure();
	scols_unref_table(TAKE_PTR(out->part));
	out->has_begun = true;
}

static void add_line(struct output *out, const json_t *row)
{
	if (scols_table_get_nlines(out->part) >= PART_ROWS_MAX || out->part_size >= PART_SIZE_MAX) {
		end_part(out);
		begin_part(out);
	}

	struct libscols_line *line = scols_table_new_line(out->part, NULL);
	KV_ASSERT(line != NULL);
	for (size_t i = 0; i < out->column_count; i++) {
		CLEANUP(buf_release) struct buf cell = BUF_INIT;
		append_cell(row, out->columns[i].field, &cell);
		spell_zero_bytes(&cell);
		scols_line_set_data(line, i, buf_cstr(&cell));
		out->part_size += cell.size;
	}
}

void output_begin(struct output *out, enum output_format format, const struct output_column *columns,
		  size_t column_count)
{
	*out = (struct output){.format = format, .columns = columns, .column_count = column_count};
	if (format == OUTPUT_TABLE)
		begin_part(out);
}

void output_add(struct output *out, json_t *row)
{
	switch (out->format) {
	case OUTPUT_JSONL:
		print_json(row, JSON_COMPACT);
		break;
	case OUTPUT_RAW:
		print_raw(out, row);
		break;
	case OUTPUT_TABLE:
		add_line(out, row);
		break;
	case OUTPUT_JSON:
		print_element(out, row);
		break;
	}
	json_decref(row);
}

void output_end(struct output *out)
{
	if (out->format == OUTPUT_JSON)
		output_bytes(slice_str(out->has_begun ? "\n]\n" : "[]\n"));
	else if (out->format == OUTPUT_TABLE)
		end_part(out);
}

void output_one(enum output_format format, const struct output_column *columns, size_t column_count, json_t *row)
{
	if (format == OUTPUT_JSON) {
		print_json(row, JSON_INDENT(2));
		json_decref(row);
		return;
	}
	struct output out;
	output_begin(&out, format, columns, column_count);
	output_add(&out, row);
	output_end(&out);
}
