/* SPDX-License-Identifier: Apache-2.0 */
/* What the comparison with redis-server (tests/redis/redis_diff.py) cannot show: chance, limits, and what counts as a change. */
#include "tests/support/test.h"

#include "collection/command.h"
#include "collection/encoding.h"

enum { WORDS_MAX = 80 };

/** One value, which every key of a command holds, and which the first key's change replaces. */
struct fixture {
	enum value_type type;
	struct buf value, reply;
	uint32_t size_max;
	uint64_t seed;
	enum coll_change change;
};

static void fixture_release(struct fixture *f)
{
	buf_release(&f->value);
	buf_release(&f->reply);
}

#define FIXTURE(name) CLEANUP(fixture_release) struct fixture name = {.size_max = 16u << 20}

/** Returns the reply to the words of LINE. */
static const char *run(struct fixture *f, const char *line)
{
	struct slice argv[WORDS_MAX];
	struct coll_key keys[WORDS_MAX];
	struct coll_call call = {
		.argv = argv, .seed = f->seed, .size_max = f->size_max, .keys = keys, .out = &f->reply};
	for (const char *at = line; *at; at += *at == ' ') {
		assert_true(call.argc < WORDS_MAX);
		keys[call.argc] = (struct coll_key){
			.exists = f->value.size > 0, .type = f->type, .value = buf_slice(&f->value)};
		argv[call.argc] = slice_of(at, strcspn(at, " "));
		at += argv[call.argc++].size;
	}
	call.command = coll_command_find(argv[0]);
	assert_non_null(call.command);
	buf_clear(&f->reply);
	coll_run(&call);
	f->change = keys[0].change;
	if (f->change != COLL_UNCHANGED) {
		buf_clear(&f->value);
		buf_append_slice(&f->value, buf_slice(&keys[0].made));
		f->type = keys[0].made_type;
	}
	for (uint32_t i = 0; i < call.argc; i++)
		buf_release(&keys[i].made);
	return buf_cstr(&f->reply);
}

static void assert_refused(struct fixture *f, const char *line, const char *start)
{
	assert_int_equal(strncmp(run(f, line), start, strlen(start)), 0);
	assert_int_equal(f->change, COLL_UNCHANGED);
}

/** Gives F COUNT items, with members of SIZE bytes that are zero but for the last four. */
static void fill(struct fixture *f, enum value_type type, uint32_t count, size_t size)
{
	CLEANUP(free_ptr) uint8_t *member = xcalloc(1, size);
	f->type = type;
	buf_clear(&f->value);
	coll_append_header(&f->value, count);
	for (uint32_t i = 0; i < count; i++) {
		store_be32(member + size - 4, i);
		coll_append_item(&f->value, type, &(struct coll_item){.member = slice_of(member, size)});
	}
}

static void every_command_is_found_by_its_name(void **state)
{
	for (size_t i = 0; i < coll_command_count; i++)
		assert_ptr_equal(coll_command_find(slice_str(coll_commands[i].name)), &coll_commands[i]);
	assert_non_null(coll_command_find(slice_str("ZRevRangeByScore")));
	assert_null(coll_command_find(slice_of("hset\0", 5)));
	assert_null(coll_command_find(slice_str("")));
}

static void a_command_without_effect_is_no_change(void **state)
{
	static const char *const cases[][2] = {{"hset k a 1", "hsetnx k a 2"},
					       {"hset k a 1", "hdel k b"},
					       {"hset k a x", "hincrby k a 1"},
					       {"sadd k a", "sadd k a"},
					       {"sadd k a", "spop k 0"},
					       {"sadd k a", "smove k k a"},
					       {"sadd k a", "lpush k a"},
					       {"llen k", "ltrim k 0 5"},
					       {"rpush k a", "lrem k 0 b"},
					       {"zadd k 1 a", "zadd k 1 a"},
					       {"zadd k 1 a", "zremrangebyscore k 2 3"},
					       {"llen k", "lpop k"},
					       {"llen k", "lpushx k a"},
					       {"llen k", "sunionstore k k"}};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		FIXTURE(f);
		run(&f, cases[i][0]);
		assert_refused(&f, cases[i][1], "");
	}
}

static void only_a_stored_result_loses_the_expiry_and_an_empty_one_is_deleted(void **state)
{
	FIXTURE(f);
	run(&f, "sadd k a b");
	assert_int_equal(f.change, COLL_CHANGED);
	assert_string_equal(run(&f, "zunionstore k 1 k"), ":2\r\n");
	assert_true(f.change == COLL_REPLACED && f.type == VALUE_ZSET);
	assert_string_equal(run(&f, "zrem k b a b"), ":2\r\n");
	assert_true(f.change == COLL_CHANGED && f.value.size == 0);
}

static void a_collection_over_the_limit_can_only_shrink(void **state)
{
	FIXTURE(f);
	f.size_max = COLL_HEADER_SIZE + 6;
	assert_string_equal(run(&f, "rpush k a b c"), ":3\r\n");
	assert_refused(&f, "rpush k d", "-TOOLARGE");
	f.size_max = 1;
	assert_refused(&f, "lset k 0 aa", "-TOOLARGE");
	assert_string_equal(run(&f, "lpop k"), "$1\r\na\r\n");
	assert_string_equal(run(&f, "llen k"), ":2\r\n");
}

static void a_short_command_cannot_cause_unbounded_work(void **state)
{
	FIXTURE(f);
	fill(&f, VALUE_SET, 1, 1u << 20);
	assert_refused(&f, "srandmember k -9223372036854775807", "-TOOLARGE a negative count");
	assert_refused(&f, "srandmember k -100000", "-TOOLARGE the reply");
	assert_refused(&f, "srandmember k 9223372036854775807", "*1\r\n");
	fill(&f, VALUE_SET, COLL_INPUT_ITEMS_MAX / 8 + 1, 4);
	assert_refused(&f, "sunion k k k k k k k k", "-TOOLARGE the inputs");
	fill(&f, VALUE_LIST, 16, (1u << 20) - 4);
	assert_refused(&f, "lpop k 16", "-TOOLARGE the reply");
}

static void a_pop_takes_what_it_returns_and_every_member_is_as_likely(void **state)
{
	enum { ROUNDS = 1000 };
	uint32_t popped[5] = {0};
	for (uint64_t seed = 0; seed < ROUNDS; seed++) {
		FIXTURE(f);
		f.seed = seed;
		run(&f, "sadd k a b c d e");
		CLEANUP(free_ptr) char *picked = xstrdup(run(&f, "srandmember k 2"));
		assert_string_equal(run(&f, "spop k 2"), picked);
		assert_string_equal(run(&f, "scard k"), ":3\r\n");
		const char *rest = run(&f, "smembers k");
		for (int i = 0; i < 5; i++) {
			assert_true(!strchr(picked, 'a' + i) != !strchr(rest, 'a' + i));
			popped[i] += !strchr(rest, 'a' + i);
		}
	}
	for (int i = 0; i < 5; i++)
		assert_in_range(popped[i], 340, 460);
}

static void a_malformed_value_is_reported(void **state)
{
	FIXTURE(f);
	run(&f, "sadd k a b");
	f.value.size--;
	assert_refused(&f, "sadd k c", "-CORRUPT");
	assert_refused(&f, "sunionstore k k", "-CORRUPT");
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_command_is_found_by_its_name),
		cmocka_unit_test(a_command_without_effect_is_no_change),
		cmocka_unit_test(only_a_stored_result_loses_the_expiry_and_an_empty_one_is_deleted),
		cmocka_unit_test(a_collection_over_the_limit_can_only_shrink),
		cmocka_unit_test(a_short_command_cannot_cause_unbounded_work),
		cmocka_unit_test(a_pop_takes_what_it_returns_and_every_member_is_as_likely),
		cmocka_unit_test(a_malformed_value_is_reported),
	};
	return test_run("coll_command", tests);
}
