/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <sys/mman.h>
#include <unistd.h>

#include "cli/ctl/output.h"
#include "cli/text/json.h"

static const struct output_column columns[] = {{"KEY", "key", COLUMN_RAW}, {"VALUE", "value", COLUMN_RAW}};

static int real_stdout = -1;

static void capture_begin(void)
{
	fflush(stdout);
	real_stdout = dup(STDOUT_FILENO);
	int file = memfd_create("output", 0);
	dup2(file, STDOUT_FILENO);
	close(file);
}

static size_t captured_size(void)
{
	fflush(stdout);
	return (size_t)lseek(STDOUT_FILENO, 0, SEEK_CUR);
}

static void capture_end(struct buf *out)
{
	size_t size = captured_size();
	ssize_t got = pread(STDOUT_FILENO, buf_extend(out, size), size, 0);
	dup2(real_stdout, STDOUT_FILENO);
	close(real_stdout);
	assert_int_equal(got, size);
}

static void a_json_list_is_the_array_of_its_rows(void **state)
{
	for (int count = 0; count < 3; count++) {
		CLEANUP(json_release) json_t *all = json_array();
		CLEANUP(buf_release) struct buf got = BUF_INIT, expected = BUF_INIT;
		struct output out;
		capture_begin();
		output_begin(&out, OUTPUT_JSON, columns, ARRAY_SIZE(columns));
		for (int i = 0; i < count; i++) {
			json_t *row = json_pack("{sss[i{}]}", "key", "a\n]", "value", i);
			json_array_append(all, row);
			output_add(&out, row);
		}
		output_end(&out);
		capture_end(&got);

		CLEANUP(free_ptr) char *text = json_dumps(all, JSON_INDENT(2));
		buf_printf(&expected, "%s\n", text);
		assert_string_equal(buf_cstr(&got), buf_cstr(&expected));
	}
}

static size_t count_of(const char *text, const char *word)
{
	size_t count = 0;
	for (const char *at = text; (at = strstr(at, word)); at++)
		count++;
	return count;
}

static void assert_streams(enum output_format format, size_t rows, int value_size)
{
	CLEANUP(buf_release) struct buf value = BUF_INIT, got = BUF_INIT;
	struct output out;
	buf_printf(&value, "%0*d", value_size, 0);
	capture_begin();
	output_begin(&out, format, columns, ARRAY_SIZE(columns));
	for (size_t i = 0; i < rows; i++)
		output_add(&out, json_pack("{ssss}", "key", "name", "value", buf_cstr(&value)));
	size_t before_end = captured_size();
	output_end(&out);
	capture_end(&got);

	assert_true(before_end > got.size / 2);
	assert_int_equal(count_of(buf_cstr(&got), "name"), rows);
	assert_int_equal(count_of(buf_cstr(&got), "KEY"), format == OUTPUT_TABLE ? 1 : 0);
}

static void every_format_writes_a_long_list_before_its_end(void **state)
{
	static const enum output_format formats[] = {OUTPUT_TABLE, OUTPUT_JSON, OUTPUT_JSONL, OUTPUT_RAW};
	for (size_t i = 0; i < ARRAY_SIZE(formats); i++) {
		assert_streams(formats[i], /* rows= */ 9000, /* value_size= */ 1);
		assert_streams(formats[i], /* rows= */ 5, /* value_size= */ 1 << 20);
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_json_list_is_the_array_of_its_rows),
		cmocka_unit_test(every_format_writes_a_long_list_before_its_end),
	};
	cmocka_set_message_output(CM_OUTPUT_TAP);
	return cmocka_run_group_tests_name("output", tests, NULL, NULL) == 0 ? 0 : 1;
}
