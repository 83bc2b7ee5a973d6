/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <sys/mman.h>
#include <unistd.h>

#include "base/rng.h"
#include "cli/text/rows_reader.h"

enum { SEEDS = 4000, LINES_MAX = 256 };

enum line_fate { LINE_SKIPPED, LINE_STORED, LINE_REPORTED };

struct outcome {
	bool is_refused;
	enum line_fate lines[LINES_MAX];
	char said[1024];
};

static struct outcome load(const char *text, struct rows_options options)
{
	CLEANUP(rows_reader_release) struct rows_reader reader = {0};
	CLEANUP(row_release) struct row row = {0};
	struct outcome o = {0};
	struct error err;
	const struct rows_file file = {
		.fd = memfd_create("rows", MFD_CLOEXEC), .format = ROWS_CSV, .options = options};
	assert_int_equal(pwrite(file.fd, text, strlen(text), 0), strlen(text));

	o.is_refused = rows_reader_open(&reader, &file, &err) != KV_OK;
	snprintf(o.said, sizeof o.said, "%s\n", o.is_refused ? err.message : reader.notice);
	for (enum kv_status status; !o.is_refused && (status = rows_read(&reader, &row, &err)) != KV_NOT_FOUND;) {
		assert_true(status == KV_OK || status == KV_INVALID);
		assert_in_range(reader.input.row_line, 1, LINES_MAX - 1);
		o.lines[reader.input.row_line] = status == KV_OK ? LINE_STORED : LINE_REPORTED;
	}
	close(file.fd);
	return o;
}

struct sheet {
	struct buf text;
	size_t lines;
	size_t padded_width; /* a spreadsheet gives every line so many cells; 0: none are added */
	bool is_data[LINES_MAX], has_remark[LINES_MAX];
	size_t rows, remarks;
};

static void end_line(struct sheet *s, size_t cells)
{
	for (; cells < s->padded_width; cells++)
		buf_append_u8(&s->text, ',');
	buf_append_str(&s->text, "\r\n");
	s->lines++;
}

static void add_row(struct sheet *s, struct rng *rng, size_t width, bool has_numbers, bool has_remark)
{
	static const char *const words[] = {"Bolt", "Total", "spare part", "red"};
	buf_append_str(&s->text, words[rng_below(rng, ARRAY_SIZE(words))]);
	for (size_t i = 1; i < width; i++) {
		if (has_numbers)
			buf_printf(&s->text, ",%u", (unsigned)rng_below(rng, 2500));
		else
			buf_printf(&s->text, ",%s", words[rng_below(rng, ARRAY_SIZE(words))]);
	}
	if (has_remark) {
		buf_append_str(&s->text, ",counted in May");
		s->remarks++;
		width++;
	}
	end_line(s, width);
	s->is_data[s->lines] = true;
	s->has_remark[s->lines] = has_remark;
}

static void generate(struct sheet *s, struct rng *rng)
{
	static const char *const headers[] = {[2] = "item,count", "item,count,price", "item,count,price,shelf"};
	static const uint32_t per_million[] = {0, 50000, 300000, 800000};
	size_t width = rng_between(rng, 2, 4);
	uint32_t gaps = per_million[rng_below(rng, 4)], remarks = per_million[rng_below(rng, 4)];
	bool has_numbers = rng_below(rng, 2);
	s->padded_width = rng_below(rng, 2) ? width + 1 : 0;
	s->rows = rng_between(rng, 1, rng_below(rng, 2) ? 6 : 70);

	for (uint64_t titles = rng_below(rng, 4); titles > 0; titles--) {
		buf_append_str(&s->text, rng_below(rng, 3) ? "Stock list" : "");
		end_line(s, 1);
	}
	buf_append_str(&s->text, headers[width]);
	end_line(s, width);

	for (size_t i = 0; i < s->rows; i++) {
		if (rng_chance(rng, gaps))
			end_line(s, 1);
		add_row(s, rng, width, has_numbers, rng_chance(rng, remarks));
	}
}

static void each_row_of_a_generated_table_is_stored_or_reported(void **state)
{
	static const struct rows_options choices[] = {{.row_as_json = true},
						      {.header = ROWS_YES},
						      {.header = ROWS_YES, .key_column = "1", .value_column = "2"},
						      {.key_column = "item", .row_as_json = true},
						      {.key_column = "item", .value_column = "count"}};
	for (uint64_t seed = 0; seed < SEEDS; seed++) {
		struct rng rng;
		struct sheet s = {0};
		rng_init(&rng, seed);
		generate(&s, &rng);
		struct rows_options options = choices[seed % ARRAY_SIZE(choices)];
		options.delimiter = ',';
		options.lossy = true;
		struct outcome o = load(buf_cstr(&s.text), options);

		/* Only a file whose rows are mostly bad may be refused as a whole. */
		bool is_right = !o.is_refused || 2 * s.remarks > s.rows;
		for (size_t line = 1; line <= s.lines && !o.is_refused; line++) {
			enum line_fate of_data = s.has_remark[line] ? LINE_REPORTED : LINE_STORED;
			is_right &= o.lines[line] == (s.is_data[line] ? of_data : LINE_SKIPPED);
		}
		if (!is_right)
			fail_msg("seed %ju:\n%s%s", (uintmax_t)seed, o.said, buf_cstr(&s.text));
		buf_release(&s.text);
	}
}

/** FIRST is the first line that is stored; 0: the file is refused. */
static void assert_load(struct rows_options options, const char *text, size_t first, const char *says)
{
	struct outcome o = load(text, options);
	bool begins_there =
		first == 0 ? o.is_refused : o.lines[first] == LINE_STORED && o.lines[first - 1] == LINE_SKIPPED;
	if (!begins_there || !strstr(o.said, says))
		fail_msg("%s%s", text, o.said);
}

static const struct rows_options as_json = {.row_as_json = true};

static void a_header_of_two_rows_is_reported(void **state)
{
	static const char grouped[] = ",Price,,Stock\nitem,net,gross,count\nbolt,1,2,3\nnut,4,5,6\n";
	assert_load(as_json, grouped, 0, "may belong to the header");
	assert_load((struct rows_options){.key_column = "item", .row_as_json = true}, grouped, 3,
		    "line 2 is a header");
	assert_load(as_json, "item,price,\n,net,gross\nbolt,1,2\nnut,4,5\n", 0, "may belong to the header");
	static const char units[] = "item,weight\nname,kg\nbolt,1\nnut,4\n";
	assert_load(as_json, units, 0, "--from-line 3 skips it, --from-line 2 stores it");
	for (size_t line = 2; line <= 3; line++)
		assert_load((struct rows_options){.row_as_json = true, .from_line = line}, units, line,
			    "line 1 is a header");
	assert_load(as_json, ",weight\nwasher,NA\nbolt,1\nnut,4\n", 2, "line 1 is a header");
}

static void what_looks_like_data_is_no_title_and_no_header(void **state)
{
	assert_load(as_json, "item,\nbolt,1\nnut,4\n", 0, "may be data");
	assert_load(as_json, "name,\nann,\nbob,on leave\ncy,\n", 0, "may be data");
	assert_load((struct rows_options){.key_column = "item", .value_column = "n"},
		    "bolt,1\ncap,2\nitem,n\nnut,4\n", 0, "line 2 above it may be data");
}

static void a_narrow_table_above_a_wider_one_is_no_title(void **state)
{
	static const char stacked[] = "item,count\nbolt,1\n\nname,town,age\nann,Oslo,31\nbob,Rome,40\ncy,Bern,22\n";
	assert_load(as_json, stacked, 0, "the header has 2");
	assert_load((struct rows_options){.header = ROWS_YES, .key_column = "1", .value_column = "2"}, stacked, 0,
		    "the header has 2");
	assert_load((struct rows_options){.key_column = "name", .row_as_json = true}, stacked, 5,
		    "line 4 is a header");
}

static void a_list_whose_last_rows_have_remarks_is_no_title(void **state)
{
	assert_load((struct rows_options){.header = ROWS_YES}, "name,\nann,\nbob,\ncy,\ndi,on leave\ned,sick\n", 0,
		    "may be data");
}

static void published_tables_keep_their_notes_and_years(void **state)
{
	assert_load((struct rows_options){.key_column = "Code", .row_as_json = true},
		    "Source,Census,\n\nUpdated,2026-05-01,\n\nName,Code,1960,1961,\nNorway,NO,3.5,3.6,\n", 6,
		    "line 5 is a header");
	assert_load(as_json, "Population\ncountry,2020,2021\nNorway,5.3,5.4\n", 3, "line 2 is a header");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_row_of_a_generated_table_is_stored_or_reported),
		cmocka_unit_test(a_header_of_two_rows_is_reported),
		cmocka_unit_test(what_looks_like_data_is_no_title_and_no_header),
		cmocka_unit_test(a_narrow_table_above_a_wider_one_is_no_title),
		cmocka_unit_test(a_list_whose_last_rows_have_remarks_is_no_title),
		cmocka_unit_test(published_tables_keep_their_notes_and_years),
	};
	return test_run("rows_header", tests);
}
