/* SPDX-License-Identifier: Apache-2.0 */
/* Compiled patterns against a matcher that backtracks. tests/redis/redis_diff.py compares them with Redis itself. */
#include "tests/support/test.h"

#include "base/buf.h"
#include "base/rng.h"
#include "resp/resp_glob.h"

/** Tests BYTE against the set that starts at *AT, behind its bracket, and steps over it. The end closes a set. */
static bool set_has(struct slice pattern, size_t *at, uint8_t byte)
{
	const uint8_t *p = pattern.data;
	size_t i = *at;
	bool negated = i < pattern.size && p[i] == '^', found = false;
	for (i += negated; i < pattern.size && p[i] != ']'; i++) {
		if (p[i] == '\\' && i + 1 < pattern.size) {
			found |= p[++i] == byte;
		} else if (i + 2 < pattern.size && p[i + 1] == '-') {
			found |= byte >= MIN(p[i], p[i + 2]) && byte <= MAX(p[i], p[i + 2]);
			i += 2;
		} else {
			found |= p[i] == byte;
		}
	}
	*at = MIN(i + 1, pattern.size);
	return found != negated;
}

/** Tests BYTE against the element at *AT, which is no star, and steps over it. */
static bool element_matches(struct slice pattern, size_t *at, uint8_t byte)
{
	uint8_t first = pattern.data[(*at)++];
	if (first == '[')
		return set_has(pattern, at, byte);
	if (first == '\\' && *at < pattern.size)
		return pattern.data[(*at)++] == byte;
	return first == '?' || first == byte;
}

/* Only the last star needs to be retried: whatever an earlier one could absorb, it can absorb too. */
static bool backtrack(struct slice pattern, struct slice text)
{
	size_t at = 0, next = 0, star_at = 0, star_next = 0;
	while (next < text.size) {
		if (at < pattern.size && pattern.data[at] == '*') {
			star_at = ++at;
			star_next = next;
		} else if (at < pattern.size && element_matches(pattern, &at, text.data[next])) {
			next++;
		} else if (star_at > 0) {
			at = star_at;
			next = ++star_next;
		} else {
			return false;
		}
	}
	while (at < pattern.size && pattern.data[at] == '*')
		at++;
	return at == pattern.size;
}

static bool compare(const struct buf *pattern, const struct buf *text)
{
	bool matches = resp_glob_match_once(buf_slice(pattern), buf_slice(text));
	if (matches != backtrack(buf_slice(pattern), buf_slice(text)))
		fail_msg("%.*s against %.*s", (int)pattern->size, pattern->data, (int)text->size, text->data);
	return matches;
}

static void append_random(struct rng *rng, const char *alphabet, uint64_t count, struct buf *out)
{
	while (count-- > 0)
		buf_append_u8(out, (uint8_t)alphabet[rng_below(rng, strlen(alphabet))]);
}

static void short_patterns_of_any_syntax_agree(void **state)
{
	struct rng rng;
	rng_init(&rng, 1);
	uint32_t matches = 0;
	for (int i = 0; i < 100000; i++) {
		CLEANUP(buf_release) struct buf pattern = BUF_INIT, text = BUF_INIT;
		append_random(&rng, "aa@\xff***??[[]^-\\", rng_below(&rng, 9), &pattern);
		append_random(&rng, "aaaa?@\x80\xff*]^-\\", rng_below(&rng, 6), &text);
		matches += compare(&pattern, &text);
	}
	assert_true(matches > 2000);
}

/* Each pattern is made to match its text, and in half of the cases one byte is then changed. */
static void long_patterns_agree_across_words(void **state)
{
	static const char *const for_a[] = {"a", "a", "a", "?", "[^b]", "\\a"};
	struct rng rng;
	rng_init(&rng, 2);
	uint32_t matches = 0;
	for (int i = 0; i < 1000; i++) {
		CLEANUP(buf_release) struct buf pattern = BUF_INIT, text = BUF_INIT;
		for (uint64_t size = rng_between(&rng, 1, RESP_PATTERN_SIZE_MAX - 3); pattern.size < size;) {
			bool is_star = rng_below(&rng, 100) == 0, is_b = rng_below(&rng, 20) == 0;
			buf_append_str(&pattern, is_star ? "*"
						 : is_b  ? "b"
							 : for_a[rng_below(&rng, ARRAY_SIZE(for_a))]);
			append_random(&rng,
				      is_star ? "aaab"
				      : is_b  ? "b"
					      : "a",
				      is_star ? rng_below(&rng, 50) : 1, &text);
		}
		if (i % 2 == 1 && text.size > 0)
			text.data[rng_below(&rng, text.size)] ^= 'a' ^ 'b';
		matches += compare(&pattern, &text);
	}
	assert_in_range(matches, 500, 800);
}

static uint32_t cost_of(const char *before, size_t letters, const char *after)
{
	CLEANUP(buf_release) struct buf pattern = BUF_INIT;
	buf_append_str(&pattern, before);
	memset(buf_extend(&pattern, letters), 'a', letters);
	buf_append_str(&pattern, after);
	CLEANUP(free_ptr) struct resp_glob *glob = resp_glob_new(buf_slice(&pattern));
	return resp_glob_cost(glob);
}

static void only_what_lies_between_stars_raises_the_cost(void **state)
{
	assert_int_equal(cost_of("", RESP_PATTERN_SIZE_MAX, ""), 1);
	assert_int_equal(cost_of("*", RESP_PATTERN_SIZE_MAX - 2, "b"), 1);
	assert_int_equal(cost_of("*[", RESP_PATTERN_SIZE_MAX - 4, "]*"), 1);
	assert_int_equal(cost_of("a*", 64, "*a"), 1);
	assert_int_equal(cost_of("a*", 65, "*a"), 2);
	assert_int_equal(cost_of("*", RESP_PATTERN_SIZE_MAX - 2, "*"), 16);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(short_patterns_of_any_syntax_agree),
		cmocka_unit_test(long_patterns_agree_across_words),
		cmocka_unit_test(only_what_lies_between_stars_raises_the_cost),
	};
	return test_run("resp_glob", tests);
}
