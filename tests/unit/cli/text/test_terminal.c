/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "cli/text/terminal.h"

/** Filters TEXT in pieces of every size, as a stream's buffer may cut it. */
static void assert_shown(const char *text, const char *expected)
{
	size_t size = strlen(text);
	for (size_t piece = 1; piece <= size; piece++) {
		CLEANUP(buf_release) struct buf pending = BUF_INIT, shown = BUF_INIT;
		for (size_t at = 0; at < size; at += piece) {
			buf_append(&pending, text + at, MIN(piece, size - at));
			buf_consume(&pending, terminal_filter(buf_slice(&pending), &shown));
		}
		assert_string_equal(buf_cstr(&shown), expected);
	}
}

static void text_of_any_language_passes(void **state)
{
	static const char text[] = "a\tgr\xC3\xBCn\xC2\xA0\xE4\xB8\x96\r\n\xF0\x9F\x98\x80 \\\n";
	assert_shown(text, text);
}

static void control_characters_are_shown(void **state)
{
	assert_shown("\033]0;title\a\033[2J", "\\x1b]0;title\\x07\\x1b[2J");
	assert_shown("true\rfalse\b\x7F", "true\\x0dfalse\\x08\\x7f");
	assert_shown("\xC2\x9BH \x9BH", "\\xc2\\x9bH \\x9bH");
}

static void a_broken_character_hides_nothing(void **state)
{
	assert_shown("\xE4\xB8\033[H", "\\xe4\\xb8\\x1b[H");
	assert_shown("\xC0\x9B \xE0\x80\x9B \xFF\n", "\\xc0\\x9b \\xe0\\x80\\x9b \\xff\n");
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(text_of_any_language_passes),
		cmocka_unit_test(control_characters_are_shown),
		cmocka_unit_test(a_broken_character_hides_nothing),
	};
	return test_run("terminal", tests);
}
