/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <sys/mman.h>
#include <unistd.h>

#include "base/rng.h"
#include "cli/text/rows_reader.h"

static int file_of(struct slice text)
{
	int fd = memfd_create("rows", MFD_CLOEXEC);
	assert_true(fd >= 0);
	assert_int_equal(pwrite(fd, text.size > 0 ? (const void *)text.data : "", text.size, 0), text.size);
	return fd;
}

/** Reads LINE as the second row of a file, after one that settles the format. */
static enum kv_status rows_parse(enum rows_format format, struct slice line, struct row *row, struct error *err)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	CLEANUP(row_release) struct row first = {0};
	CLEANUP(rows_reader_release) struct rows_reader reader;
	struct error why;
	buf_append_str(&first.key, "first");
	rows_format_header(format, &text);
	rows_format_row(format, &first, &text);
	buf_append_slice(&text, line);
	buf_append_u8(&text, '\n');
	struct rows_file file = {.fd = file_of(buf_slice(&text)), .format = format};
	if (format == ROWS_TSV)
		file.options = (struct rows_options){
			.header = ROWS_NO, .quotes = ROWS_NO, .escapes = ROWS_YES, .ttl_column = ROWS_YES};
	if (format != ROWS_CSV)
		file.options.encoding = "binary";
	assert_int_equal(rows_reader_open(&reader, &file, &why), KV_OK);
	assert_int_equal(rows_read(&reader, row, &why), KV_OK);
	enum kv_status status = rows_read(&reader, row, err);
	close(file.fd);
	return status;
}

/** Parses TEXT and checks that it says KEY and VALUE. */
static void assert_row(enum rows_format format, const char *text, const char *key, struct slice value,
		       uint64_t ttl_ms)
{
	CLEANUP(row_release) struct row row = {0};
	struct error err;
	enum kv_status status = rows_parse(format, slice_str(text), &row, &err);
	if (status != KV_OK)
		print_message("%s: %s\n", text, err.message);
	assert_int_equal(status, KV_OK);
	assert_slice_equal(buf_slice(&row.key), slice_str(key));
	assert_slice_equal(buf_slice(&row.value), value);
	assert_int_equal(row.ttl_ms, ttl_ms);
	assert_false(row.tombstone);
}

static void json_rows_hold_text_bytes_and_documents(void **state)
{
	(void)state;
	assert_row(ROWS_JSONL, "{\"key\":\"k\",\"value\":\"v\"}", "k", slice_str("v"), 0);
	assert_row(ROWS_JSONL, " { \"value\" : \"\", \"key\" : \"k\" } ", "k", slice_str(""), 0);
	assert_row(ROWS_JSONL, "{\"key_b64\":\"aw==\",\"value_b64\":\"AP8=\",\"ttl_ms\":5000}", "k",
		   slice_of("\0\xFF", 2), 5000);
	assert_row(ROWS_JSONL, "{\"key\":\"k\",\"value\":\"a\\u0000b\\n\"}", "k", slice_of("a\0b\n", 4), 0);
	assert_row(ROWS_JSONL, "{\"key\":\"k\",\"value\":{ \"b\": [1, true, null], \"a\": \"\xC3\xA4\" }}", "k",
		   slice_str("{\"b\":[1,true,null],\"a\":\"\xC3\xA4\"}"), 0);
	assert_row(ROWS_JSONL, "{\"key\":\"k\",\"value\":[]}", "k", slice_str("[]"), 0);
}

static void what_a_raw_export_adds_is_read_over(void **state)
{
	(void)state;
	assert_row(
		ROWS_JSONL,
		"{\"key\":\"k\",\"value\":\"v\",\"version\":\"1-2\",\"copy\":\"1-2\",\"partition\":7,\"expires_ms\":9}",
		"k", slice_str("v"), 0);
	CLEANUP(row_release) struct row row = {0};
	assert_int_equal(
		rows_parse(ROWS_JSONL, slice_str("{\"key\":\"k\",\"value\":\"v\",\"expires_ms\":9}"), &row, NULL),
		KV_OK);
	assert_int_equal(row.expires_ms, 9);
	assert_int_equal(rows_parse(ROWS_JSONL, slice_str("{\"key\":\"k\",\"tombstone\":true}"), &row, NULL),
			 KV_OK);
	assert_true(row.tombstone);
}

static void a_json_row_may_say_its_bucket(void **state)
{
	CLEANUP(row_release) struct row row = {0};
	assert_int_equal(rows_parse(ROWS_JSONL, slice_str("{\"bucket\":4294967295,\"key\":\"k\",\"value\":\"\"}"),
				    &row, NULL),
			 KV_OK);
	assert_true(row.has_bucket);
	assert_int_equal(row.bucket, UINT32_MAX);
	assert_int_equal(rows_parse(ROWS_JSONL, slice_str("{\"key\":\"k\",\"value\":\"\"}"), &row, NULL), KV_OK);
	assert_false(row.has_bucket);
}

static void tsv_rows_have_two_or_three_columns(void **state)
{
	(void)state;
	assert_row(ROWS_TSV, "k\tv", "k", slice_str("v"), 0);
	assert_row(ROWS_TSV, "k\t", "k", slice_str(""), 0);
	assert_row(ROWS_TSV, "k\ta\\tb\\nc\\rd\\\\e", "k", slice_str("a\tb\nc\rd\\e"), 0);
	assert_row(ROWS_TSV, "k\tv\t1500", "k", slice_str("v"), 1500);
}

static void bad_lines_say_what_is_wrong(void **state)
{
	(void)state;
	static const struct {
		enum rows_format format;
		const char *line, *says;
	} bad[] = {
		{ROWS_JSONL, "{\"key\":\"k\"", "not JSON"},
		{ROWS_JSONL, "[1]", "not a JSON object"},
		{ROWS_JSONL, "{\"value\":\"v\"}", "no \"key\""},
		{ROWS_JSONL, "{\"key\":\"k\"}", "no \"value\""},
		{ROWS_JSONL, "{\"key\":\"\",\"value\":\"v\"}", "key is empty"},
		{ROWS_JSONL, "{\"key\":\"k\",\"value\":null}", "value is null"},
		{ROWS_JSONL, "{\"key\":[],\"value\":\"v\"}", "key is not a string"},
		{ROWS_JSONL, "{\"key\":\"k\",\"key\":\"l\",\"value\":\"v\"}", "duplicate"},
		{ROWS_JSONL, "{\"key\":\"k\",\"key_b64\":\"aw==\",\"value\":\"v\"}", "key is given twice"},
		{ROWS_JSONL, "{\"key\":\"k\",\"value\":\"\",\"value_b64\":\"aw==\"}", "value is given twice"},
		{ROWS_JSONL, "{\"key\":\"k\",\"value_b64\":\"a\"}", "value_b64 is not base64"},
		{ROWS_JSONL, "{\"key\":\"k\",\"valeu\":\"v\"}", "did you mean \"value\"?"},
		{ROWS_JSONL, "{\"key\":\"k\",\"value\":\"v\",\"ttl_ms\":-2}", "ttl_ms"},
		{ROWS_JSONL, "{\"key\":\"k\",\"value\":\"v\",\"tombstone\":true}", "tombstone has a value"},
		{ROWS_JSONL, "{\"key\":\"k\",\"value\":\"\xFF\"}", "not JSON"},
		{ROWS_TSV, "k", "no tab"},
		{ROWS_TSV, "\tv", "key is empty"},
		{ROWS_TSV, "k\tv\\x", "backslash"},
		{ROWS_TSV, "k\tv\tsoon", "milliseconds"},
		{ROWS_CSV, "k", "no ',' between"},
		{ROWS_CSV, "k,\"a\"b", "--quotes no"},
		{ROWS_CSV, "k,v,soon", "ttl_ms is \"soon\""},
		{ROWS_CSV, "k,v,,4294967296", "bucket"},
		{ROWS_CSV, "k,v,,,,value", "value is not base64"},
		{ROWS_CSV, "k,v,,,,,x", "7 columns"},
		{ROWS_TSV, "k\tv\t1\t2", "milliseconds"},
	};
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
		CLEANUP(row_release) struct row row = {0};
		struct error err;
		assert_int_equal(rows_parse(bad[i].format, slice_str(bad[i].line), &row, &err), KV_INVALID);
		if (!strstr(err.message, bad[i].says))
			fail_msg("%s: %s", bad[i].line, err.message);
	}
}

static void fill_random(struct rng *rng, struct buf *out, size_t size_min)
{
	static const char nasty[] = "\t\n\r\\\"{}\0\xFF\xC3\xA4 a,;'=+-@1";
	size_t size = rng_between(rng, size_min, rng_chance(rng, 500000) ? 4 : 40);
	bool binary = rng_chance(rng, 500000);
	buf_clear(out);
	for (size_t i = 0; i < size; i++)
		buf_append_u8(out,
			      binary ? (uint8_t)rng_next(rng) : (uint8_t)nasty[rng_below(rng, sizeof nasty - 1)]);
}

static void what_was_written_is_read(void **state)
{
	(void)state;
	static const enum rows_format formats[] = {ROWS_JSONL, ROWS_TSV, ROWS_CSV};
	struct rng rng;
	rng_init(&rng, 7);
	CLEANUP(row_release) struct row row = {0}, back = {0};
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	for (int round = 0; round < 6000; round++) {
		enum rows_format format = formats[round % 3];
		fill_random(&rng, &row.key, 1);
		fill_random(&rng, &row.value, 0);
		row.ttl_ms = rng_chance(&rng, 500000) ? rng_between(&rng, 1, INT64_MAX) : 0;
		row.tombstone = format == ROWS_JSONL && rng_chance(&rng, 200000);
		row.bucket = format != ROWS_TSV && rng_chance(&rng, 500000) ? (uint32_t)rng_next(&rng) : 0;
		row.fence = format != ROWS_TSV && rng_chance(&rng, 500000) ? rng_next(&rng) : 0;
		buf_clear(&text);
		rows_format_row(format, &row, &text);
		if (format != ROWS_CSV)
			assert_ptr_equal(memchr(text.data, '\n', text.size), text.data + text.size - 1);
		assert_int_equal(rows_parse(format, slice_of(text.data, text.size - 1), &back, NULL), KV_OK);
		assert_slice_equal(buf_slice(&back.key), buf_slice(&row.key));
		assert_int_equal(back.tombstone, row.tombstone);
		assert_int_equal(back.ttl_ms, row.ttl_ms);
		assert_int_equal(back.bucket, row.bucket);
		assert_int_equal(back.has_bucket, row.bucket != 0);
		assert_int_equal(back.fence, row.fence);
		if (!row.tombstone)
			assert_slice_equal(buf_slice(&back.value), buf_slice(&row.value));
	}
}

static void random_lines_never_harm(void **state)
{
	(void)state;
	static const char *const parts[] = {
		"{",  "}",     "\"key\":",     "\"value\":",  "\"k\"", ",",    "\\",   "\\u0000",       "[",
		"\t", "1e999", "\"key_b64\":", "\"ttl_ms\":", "-1",    "\xFF", "true", "\"tombstone\":"};
	struct rng rng;
	rng_init(&rng, 11);
	CLEANUP(row_release) struct row row = {0};
	CLEANUP(buf_release) struct buf line = BUF_INIT;
	for (int round = 0; round < 10000; round++) {
		buf_clear(&line);
		for (uint64_t i = rng_below(&rng, 12); i > 0; i--)
			buf_append_str(&line, parts[rng_below(&rng, ARRAY_SIZE(parts))]);
		enum rows_format format = rng_chance(&rng, 500000) ? ROWS_JSONL : ROWS_TSV;
		struct error err = {0};
		enum kv_status status = rows_parse(format, buf_slice(&line), &row, &err);
		assert_true(status == KV_OK || (status == KV_NOT_FOUND) ||
			    (status == KV_INVALID && err.message[0] != '\0'));
		assert_true(status != KV_OK || row.key.size > 0);
	}
}

static void a_file_is_read_line_by_line_and_goes_on_after_a_bad_one(void **state)
{
	(void)state;
	static const char text[] = "\n{\"key\":\"a\",\"value\":\"1\"}\r\n\nbad\n{\"key\":\"b\",\"value\":\"2\"}";
	struct rows_file file = {.fd = file_of(slice_str(text))};
	struct error err;
	struct rows_reader reader;
	CLEANUP(row_release) struct row row = {0};
	assert_int_equal(rows_reader_open(&reader, &file, &err), KV_OK);
	assert_int_equal(rows_read(&reader, &row, NULL), KV_OK);
	assert_int_equal(reader.format, ROWS_JSON);
	assert_int_equal(reader.input.row_line, 2);
	assert_int_equal(rows_read(&reader, &row, NULL), KV_INVALID);
	assert_int_equal(reader.input.row_line, 4);
	assert_int_equal(rows_read(&reader, &row, NULL), KV_OK);
	assert_slice_equal(buf_slice(&row.key), slice_str("b"));
	assert_int_equal(rows_read(&reader, &row, NULL), KV_NOT_FOUND);
	assert_int_equal(rows_read(&reader, &row, NULL), KV_NOT_FOUND);
	assert_int_equal(reader.input.size, sizeof text - 1);
	rows_reader_release(&reader);
	close(file.fd);
}

static void a_line_longer_than_the_buffer_is_one_line(void **state)
{
	(void)state;
	enum { SIZE = 3 << 20 };
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	buf_append_str(&text, "k\t");
	memset(buf_extend(&text, SIZE), 'v', SIZE);
	buf_append_str(&text, "\nl\tw\n");
	struct rows_file file = {.fd = file_of(buf_slice(&text))};
	struct error err;
	struct rows_reader reader;
	CLEANUP(row_release) struct row row = {0};
	assert_int_equal(rows_reader_open(&reader, &file, &err), KV_OK);
	assert_int_equal(rows_read(&reader, &row, NULL), KV_OK);
	assert_int_equal(reader.format, ROWS_TSV);
	assert_int_equal(row.value.size, SIZE);
	assert_int_equal(rows_read(&reader, &row, NULL), KV_OK);
	assert_slice_equal(buf_slice(&row.value), slice_str("w"));
	rows_reader_release(&reader);
	close(file.fd);
}

static void the_name_or_the_content_tells_the_format(void **state)
{
	(void)state;
	static const struct {
		const char *name, *text;
		enum rows_format given, found;
	} files[] = {
		{"a.tsv", "", ROWS_GUESS, ROWS_TSV},
		{"a.ndjson", "", ROWS_GUESS, ROWS_JSONL},
		{"A.CSV.GZ", "", ROWS_GUESS, ROWS_CSV},
		{"a.tsv", "", ROWS_JSONL, ROWS_JSONL},
		{"a.txt", "[]", ROWS_GUESS, ROWS_JSON},
		{"a.txt", "[1]\t\n", ROWS_GUESS, ROWS_TSV},
		{"a.txt", "{\"key\":\"k\",\t\"value\":1}\n", ROWS_GUESS, ROWS_JSON},
		{"a.txt", "key;value\n", ROWS_GUESS, ROWS_CSV},
		{"a.csv", "a,b\tc,d\n", ROWS_GUESS, ROWS_TSV},
		{"a.csv", "{a}:1,b\n", ROWS_GUESS, ROWS_CSV},
		{"a.csv", "{\"key\":\"k\",\"value\":\"v\"}\n", ROWS_GUESS, ROWS_JSON},
	};
	for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
		CLEANUP(rows_reader_release) struct rows_reader reader;
		struct rows_file file = {
			.fd = file_of(slice_str(files[i].text)), .name = files[i].name, .format = files[i].given};
		struct error err;
		assert_int_equal(rows_reader_open(&reader, &file, &err), KV_OK);
		assert_int_equal(reader.format, files[i].found);
		close(file.fd);
	}
}

static void a_formula_stays_text_in_csv(void **state)
{
	(void)state;
	static const char *const cells[][2] = {
		{"=1+1", "'=1+1"},     {"+1", "'+1"},       {"-1+A1", "'-1+A1"}, {"@SUM(A1)", "'@SUM(A1)"},
		{"\t=1", "\"'\t=1\""}, {" =1", "\"' =1\""}, {"'=1", "''=1"},     {"'a", "'a"},
		{"-1.5", "-1.5"},      {"a=1", "a=1"}};
	for (size_t i = 0; i < ARRAY_SIZE(cells); i++) {
		CLEANUP(row_release) struct row row = {0};
		CLEANUP(buf_release) struct buf line = BUF_INIT, expected = BUF_INIT;
		buf_append_str(&row.key, cells[i][0]);
		buf_append_str(&row.value, cells[i][0]);
		rows_format_row(ROWS_CSV, &row, &line);
		buf_printf(&expected, "%s,%s,,,,\n", cells[i][1], cells[i][1]);
		assert_string_equal(buf_cstr(&line), buf_cstr(&expected));
		assert_row(ROWS_CSV, buf_cstr(&line), cells[i][0], slice_str(cells[i][0]), 0);
	}
}

/** A parser's numbers are others: 0.1 came back as 0.10000000000000001. */
static void a_document_is_stored_as_it_was_written(void **state)
{
	(void)state;
	assert_row(
		ROWS_JSONL,
		"{ \"bucket\": 7, \"key\" : \"k}\\\"\", \"value\" : { \"price\" : 0.1 , \"v\":[1e2, \"a b\\/\\\"}\"] } }",
		"k}\"", slice_str("{\"price\":0.1,\"v\":[1e2,\"a b\\/\\\"}\"]}"), 0);
}

static void append_notice(void *said, const char *message) { buf_printf(said, "%s\n", message); }

/** ROWS is "key=value " for each row of the CSV in TEXT, and "bad " for a bad one. A notice or an error has SAYS; with NULL there is none. */
static void assert_table(struct rows_options options, const char *text, const char *rows, const char *says)
{
	CLEANUP(buf_release) struct buf got = BUF_INIT, said = BUF_INIT;
	CLEANUP(rows_reader_release) struct rows_reader reader;
	CLEANUP(row_release) struct row row = {0};
	struct error err;
	const struct rows_file file = {.fd = file_of(slice_str(text)), .format = ROWS_CSV, .options = options};
	bool is_open = rows_reader_open(&reader, &file, &err) == KV_OK;
	if (!is_open || reader.notice[0])
		append_notice(&said, is_open ? reader.notice : err.message);

	for (enum kv_status status; is_open && (status = rows_read(&reader, &row, &err)) != KV_NOT_FOUND;) {
		if (status == KV_OK) {
			buf_printf(&got, "%s=%s ", buf_cstr(&row.key), buf_cstr(&row.value));
			continue;
		}
		assert_int_equal(status, KV_INVALID);
		buf_append_str(&got, "bad ");
		append_notice(&said, err.message);
	}
	close(file.fd);

	bool says_it = says ? strstr(buf_cstr(&said), says) != NULL : said.size == 0;
	if (strcmp(buf_cstr(&got), rows) != 0 || !says_it)
		fail_msg("%s\ngives: %s\n%s", text, buf_cstr(&got), buf_cstr(&said));
}

static void a_header_is_found_below_notes_and_behind_a_hash(void **state)
{
	struct rows_options o = {.key_column = "code", .value_column = "n"};
	assert_table(o, "Source,Census\n\nname,code,n\nNorway,NO,5\n", "NO=5 ", "line 3 is a header");
	assert_table(o, "\"Odd\" note,x\nname,code,n\nNorway,NO,5\n", "NO=5 ", "line 2 is a header");
	for (int skips = 0; skips <= 1; skips++) {
		o.skip_comments = skips;
		assert_table(o, "# A list,\"open\n# code,n\nNO,5\n", "NO=5 ", "line 2 is a header");
	}
	assert_table(o, "# n,code\ncode,n\nNO,5\n", "NO=5 ", "line 2 is a header");

	o = (struct rows_options){.row_as_json = true, .skip_comments = true};
	assert_table(o, "Source,Census\n\na,b,c\n1,2,3\n", "", "give --key-column");
	assert_table(o, "#a,b\n1,2\n", "", "or the comment in line 1");
}

static void a_row_of_data_is_not_taken_for_a_note_or_the_header(void **state)
{
	static const char notes[] = "Source,Census\nUpdated,May\ncode,n\nNO,5\n";
	assert_table((struct rows_options){.key_column = "code"}, notes, "", "--from-line 3");
	assert_table((struct rows_options){.key_column = "code", .from_line = 3}, notes, "NO=5 ",
		     "line 3 is a header");
	assert_table((struct rows_options){0}, "#fff,white\nkey,value\nred,1\n", "", "line 1 above it may be data");
	assert_table((struct rows_options){0}, "a,1\n\nkey,value\nb,2\n", "", "line 1 above it may be data");
	assert_table((struct rows_options){.row_as_json = true}, "a,b\nx,y,z\nu,v,w\n", "", "the header has 2");
	assert_table((struct rows_options){.row_as_json = true}, ",a,b\n,x,y\n", "", "it is in column 1");
}

static void a_column_may_be_named_by_a_number(void **state)
{
	static const char text[] = "code,2020,65,2\nNO,a,b,c\n";
	assert_table((struct rows_options){.value_column = "2020"}, text, "NO=a ", "line 1 is a header");
	assert_table((struct rows_options){.value_column = "2021"}, text, "", "the header has code, 2020");
	assert_table((struct rows_options){.value_column = "65", .header = ROWS_YES}, text, "NO=b ", NULL);
	assert_table((struct rows_options){.value_column = "2", .header = ROWS_YES}, text, "NO=a ", NULL);
}

static void a_row_that_is_cut_off_or_shifted_is_bad(void **state)
{
	struct rows_options o = {.value_column = "2", .header = ROWS_YES};
	assert_table(o, "k,v,n\na,1,x\nb,2,y", "a=1 b=2 ", NULL);
	assert_table(o, "k,v,n\na,1,x,\nb,2,y,\n", "a=1 b=2 ", NULL);
	assert_table(o, "k,v,n\na,1,x\nb,2", "a=1 bad ", "cut off");
	assert_table(o, "k,v,n\na,1,x\nb,2\n", "a=1 b=2 ", NULL);
	assert_table(o, "k,v,n\na,1\nb,2", "a=1 b=2 ", NULL);
	assert_table(o, "k,v,n\na,1,\nb,2,5,\nc,3,\n", "a=1 bad c=3 ", "other rows have 3");

	o = (struct rows_options){.value_column = "3", .header = ROWS_NO};
	assert_table(o, "KR,Korea, South,51\nNO,Norway,5\nSE,Sweden,10\n", "bad NO=5 SE=10 ", "other rows have 3");
	o.ttl_column = ROWS_NO;
	assert_table(o, "a,,1\nb,,2\nc,,3,x\n", "a=1 b=2 c=3 ", NULL);

	assert_table((struct rows_options){0}, ROWS_CSV_HEADER "\na,1,,,,\nb,2", "a=1 bad ", "cut off");
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_document_is_stored_as_it_was_written),
		cmocka_unit_test(json_rows_hold_text_bytes_and_documents),
		cmocka_unit_test(what_a_raw_export_adds_is_read_over),
		cmocka_unit_test(a_json_row_may_say_its_bucket),
		cmocka_unit_test(tsv_rows_have_two_or_three_columns),
		cmocka_unit_test(bad_lines_say_what_is_wrong),
		cmocka_unit_test(what_was_written_is_read),
		cmocka_unit_test(random_lines_never_harm),
		cmocka_unit_test(a_file_is_read_line_by_line_and_goes_on_after_a_bad_one),
		cmocka_unit_test(a_line_longer_than_the_buffer_is_one_line),
		cmocka_unit_test(the_name_or_the_content_tells_the_format),
		cmocka_unit_test(a_formula_stays_text_in_csv),
		cmocka_unit_test(a_header_is_found_below_notes_and_behind_a_hash),
		cmocka_unit_test(a_row_of_data_is_not_taken_for_a_note_or_the_header),
		cmocka_unit_test(a_column_may_be_named_by_a_number),
		cmocka_unit_test(a_row_that_is_cut_off_or_shifted_is_bad),
	};
	return test_run("rows", tests);
}
