/* SPDX-License-Identifier: Apache-2.0 */
/* Properties of paged collections. Plain values are the reference; tests/redis/redis_diff.py compares those with Valkey. */
#include "tests/support/test.h"

#include "base/hash.h"
#include "base/rng.h"
#include "collection/builder.h"
#include "collection/walk.h"
#include "tests/support/paged.h"

enum { KEYS = 3, SEEDS = 48, COMMANDS = 500 };

/* K is a key, M a member, N a count, I an index, S a score, T a time and @ a new ID. What follows * is repeated. */
static const char *const hash_commands[] = {
	"hset K* M M",   "hset K M N",   "hdel K* M", "hdel K M",    "hmget K* M", "hgetall K",
	"hincrby K M I", "hsetnx K M M", "hlen K",    "hstrlen K M", NULL};
static const char *const set_commands[] = {"sadd K* M",
					   "sadd K M",
					   "srem K* M",
					   "smismember K* M",
					   "smembers K",
					   "spop K N",
					   "smove K K M",
					   "sinter K K",
					   "sunion K K K",
					   "sdiff K K",
					   "sdiff a b c b c b c b c b",
					   "sintercard 2 K K limit N",
					   "sunionstore c K K",
					   "sdiffstore c K K",
					   NULL};
static const char *const zset_commands[] = {"zadd K* S M",
					    "zadd K gt ch* S M",
					    "zincrby K S M",
					    "zrem K* M",
					    "zmscore K* M",
					    "zrank K M",
					    "zrange K I I withscores",
					    "zrange K S (S byscore rev limit N N",
					    "zcount K (S S",
					    "zpopmin K N",
					    "zpopmax K",
					    "zremrangebyrank K I I",
					    "zremrangebyscore K S S",
					    "zrangestore c K I I",
					    "zinter 2 K K withscores",
					    "zunionstore c 2 K K weights S S",
					    "zdiff 2 K K",
					    "zintercard 2 K K limit N",
					    "sortwith 1 K 0 by nosort desc limit N N",
					    NULL};
static const char *const list_commands[] = {"rpush K* M",
					    "lpush K* M",
					    "lpush K M",
					    "rpush K M",
					    "lpop K N",
					    "rpop K N",
					    "lpop K",
					    "lrange K I I",
					    "lindex K I",
					    "lset K I M",
					    "ltrim K N -N",
					    "lrem K I M",
					    "linsert K after M M",
					    "lpos K M rank -1 count N",
					    "lmove K K left right",
					    "sortwith 1 K 0 alpha desc limit N NN",
					    "sortinto c 1 K 0 alpha get # get none",
					    "rpoplpush K K",
					    "lmove K K left left",
					    NULL};
static const char *const geo_commands[] = {"geoadd K* S.T S.T M",
					   "geoadd K xx ch* S S M",
					   "geopos K* M",
					   "geodist K M M",
					   "geosearch K fromlonlat S S byradius T km withdist",
					   "geosearch K frommember M bybox T T mi desc count N withhash",
					   "geosearch K bypolygon 3 S S S S S S count N any",
					   "geosearchstore c K fromlonlat S S byradius T mi count NN",
					   "zrem K* M",
					   NULL};
static const char *const stream_commands[] = {"xadd K @ M M",
					      "xadd K @ M M M M",
					      "xadd a @ M M",
					      "xadd K maxlen NN @ M M",
					      "xadd K minid ~ T limit 2 @ M M",
					      "xtrim c maxlen S",
					      "xdel K T T T",
					      "xlen K",
					      "xrange K (T +",
					      "xrevrange K T - count N",
					      "xfollow 3 K K K T $ T N first",
					      NULL};
static const char *const group_commands[] = {"xadd K @ M M",
					     "xadd a maxlen NN @ M M",
					     "xadd a @ M M",
					     "xgroup create K gK 0 mkstream",
					     "xgroup create K ga $ mkstream",
					     "xdeliver 1 a > ga K N ack",
					     "xdeliver 2 K K > T gK K N ack",
					     "xack K gK* T",
					     "xdel K T T T T",
					     "xclaim K gK K N T T T T T T T T force",
					     "xautoclaim K gK K N 0 count N",
					     "xpending K gK",
					     "xpending a ga idle N - + N K",
					     "xinfo groups K",
					     "xinfo consumers K gK",
					     "xinfo stream K",
					     "xinfo stream K full count N",
					     "xgroup setid K gK T",
					     "xgroup delconsumer K gK K",
					     "xgroup destroy K gb",
					     "xsetid c T",
					     NULL};
static const char *const *const commands[] = {hash_commands,   set_commands,   zset_commands, list_commands,
					      stream_commands, group_commands, geo_commands};

static void draw_command(struct rng *rng, const char *const *patterns, uint32_t members, struct buf *line)
{
	uint64_t count = 0, repeats = rng_below(rng, rng_below(rng, 8) ? 8 : 200);
	KV_ASSERT(patterns[0]);
	while (patterns[count])
		count++;
	const char *pattern = patterns[rng_below(rng, 5) ? rng_below(rng, count) : 0], *star = strchr(pattern, '*');
	buf_clear(line);
	for (const char *at = pattern; *at; at++) {
		int number = (int)rng_below(rng, *at == 'M' ? members : 600);
		if (*at == 'K')
			buf_printf(line, "%c", "aaabbc"[number % 6]);
		else if (*at == 'M')
			buf_printf(line, "m%0*d", number % 37 ? number % 11 : 150, number);
		else if (*at == 'N' || *at == 'I' || *at == 'S')
			buf_printf(line, "%d",
				   *at == 'N'   ? 1 + number % 20
				   : *at == 'I' ? number - 300
						: number % 40 - 20);
		else if (*at == 'T')
			buf_printf(line, "%d", number);
		else if (*at != '*')
			buf_printf(line, "%c", *at == '@' ? '*' : *at);
		if (!at[1] && star && repeats-- > 0)
			at = star;
	}
}

/** Steps over the next string of a reply, which is no null. */
static bool next_string(const char **at, struct slice *ret)
{
	char *start = strchr(*at, '$');
	if (!start)
		return false;
	size_t size = strtoul(start + 1, &start, 10);
	*ret = slice_of(start + 2, size);
	*at = start + 2 + size;
	return true;
}

static uint64_t in_any_order(const char *reply)
{
	uint64_t sum = 0;
	for (struct slice text; next_string(&reply, &text);)
		sum += hash64(text);
	return sum;
}

static void run_on_both(struct paged *tree, struct paged *plain, const char *line)
{
	tree->seed = plain->seed;
	const char *reply = paged_run(tree, "%s", line);
	if (strncmp(line, "spop", 4) == 0) {
		for (struct slice m; next_string(&reply, &m);)
			assert_string_equal(paged_run(plain, "srem %c %.*s", line[5], (int)m.size, m.data),
					    ":1\r\n");
	} else if (strncmp(line, "hgetall", 7) == 0 || strncmp(line, "smembers", 8) == 0) {
		assert_int_equal(in_any_order(reply), in_any_order(paged_run(plain, "%s", line)));
	} else {
		assert_string_equal(reply, paged_run(plain, "%s", line));
		assert_null(strstr(reply, "CORRUPT"));
	}
}

static bool build(void *context, const struct coll_item *item)
{
	struct coll_builder *builder = context;
	coll_builder_add(builder, item);
	return builder->count % 100 != 0;
}

static void assert_same(struct paged *tree, struct paged *plain)
{
	paged_check(tree);
	assert_int_equal(tree->exists, plain->exists);
	if (!tree->exists)
		return;
	assert_null(coll_flaw(plain->type, paged_value(plain)));
	paged_run(tree, "flatten a");
	assert_true(slice_equal(buf_slice(&tree->reply), paged_value(plain)));

	CLEANUP(coll_builder_release) struct coll_builder builder = coll_builder_of(tree->type);
	struct coll_walk walk = {tree->type, paged_value(tree), &tree->source, build, &builder, 0};
	bool cold = tree->cold;
	tree->cold = false;
	while (coll_walk(&walk) == COLL_PAUSED)
		continue;
	tree->cold = cold;
	buf_clear(&tree->reply);
	assert_int_equal(coll_builder_finish(&builder, &tree->reply), walk.position);
	assert_true(slice_equal(buf_slice(&tree->reply), paged_value(plain)));
}

/** Commits the flush that was planned some commands ago, which only the end of its tree may prevent, and plans the next. */
static void flush_late(struct paged *p, struct coll_flush *flush, bool *of_root)
{
	bool lasted = *of_root && flush->step.size > 0 && coll_is_root(p->type, paged_value(p));
	assert_true(paged_commit(p, flush) || !lasted);
	assert_false(paged_commit(p, flush));
	coll_flush_release(flush);
	*of_root = coll_is_root(p->type, paged_value(p));
	if (p->exists)
		assert_int_equal(paged_plan(p, flush), COLL_DONE);
}

static void run_history(uint64_t seed)
{
	static const uint32_t efforts[] = {0, 0, 1, 300, COLL_EFFORT};
	CLEANUP(buf_release) struct buf line = BUF_INIT;
	struct paged tree[KEYS], plain[KEYS];
	struct coll_flush flushes[KEYS] = {0};
	bool of_root[KEYS] = {0};
	struct rng rng;
	rng_init(&rng, seed);
	uint32_t members = 20u << rng_below(&rng, 7), flush_odds = 1u << rng_below(&rng, 4);
	for (int k = 0; k < KEYS; k++) {
		paged_init(&plain[k], 0);
		paged_init(&tree[k], COLL_PAGE_SIZE_MIN << rng_below(&rng, 5));
		tree[k].budget = 1u << rng_below(&rng, 8);
		tree[k].cold = rng_below(&rng, 2);
	}
	for (int i = 0; i < COMMANDS; i++) {
		uint64_t k = rng_below(&rng, KEYS);
		tree->effort = efforts[rng_below(&rng, ARRAY_SIZE(efforts))];
		tree->drafts ^= rng_below(&rng, 20) == 0;
		draw_command(&rng, commands[seed % ARRAY_SIZE(commands)], members, &line);
		run_on_both(tree, plain, buf_cstr(&line));
		if (rng_below(&rng, flush_odds) == 0)
			flush_late(&tree[k], &flushes[k], &of_root[k]);
		if (rng_below(&rng, 100) == 0) {
			coll_flush_release(&flushes[k]);
			paged_settle(&tree[k]);
		}
		if (rng_below(&rng, 20) == 0)
			assert_same(&tree[k], &plain[k]);
	}
	for (int k = 0; k < KEYS; k++) {
		paged_settle(&tree[k]);
		assert_same(&tree[k], &plain[k]);
		coll_flush_release(&flushes[k]);
		paged_release(&tree[k]);
		paged_release(&plain[k]);
	}
}

static void pages_drafts_pauses_and_late_flushes_change_no_answer(void **state)
{
	for (uint64_t seed = 0; seed < SEEDS; seed++)
		run_history(seed);
}

/** One COMMAND with the numbers from FROM up to TO, each of WIDTH digits and after LEAD. */
static const char *run_many(struct paged *p, const char *command, const char *lead, int width, int from, int to)
{
	CLEANUP(buf_release) struct buf words = BUF_INIT;
	for (int i = from; i < to; i++)
		buf_printf(&words, " %s%0*d", lead, width, i);
	return paged_run(p, "%s%s", command, buf_cstr(&words));
}

static void a_scan_returns_each_lasting_member_once_while_others_come_and_go(void **state)
{
	enum { LASTING = 1000 };
	PAGED(p, 128);
	uint8_t seen[LASTING] = {0};
	unsigned long cursor = 0;
	int next = LASTING;
	run_many(&p, "sadd a", "", 1, 0, LASTING);
	p.cold = true;
	do {
		run_many(&p, "sadd a", "", 1, next, next + 20);
		run_many(&p, "srem a", "", 1, MAX(next - 15, LASTING), next + 1);
		next += 20;
		paged_settle(&p);
		p.effort = !p.effort;
		const char *reply = paged_run(&p, "sscan a %lu count 7", cursor);
		int strings = 0;
		for (struct slice text; next_string(&reply, &text); strings++) {
			unsigned long number = strtoul((const char *)text.data, NULL, 10);
			if (strings == 0)
				cursor = number;
			else if (number < LASTING)
				seen[number]++;
		}
		assert_in_range(strings, cursor ? 8 : 1, 8);
	} while (cursor != 0);
	for (int i = 0; i < LASTING; i++)
		assert_int_equal(seen[i], 1);
}

static uint64_t bytes_written_among(int count)
{
	PAGED(p, COLL_PAGE_SIZE);
	run_many(&p, "sadd a", "", 100, 0, count);
	for (int i = 0; i < 8000; i++) {
		paged_settle(&p);
		p.written_size = i < 4000 ? 0 : p.written_size + p.value.size;
		paged_run(&p, "sadd a %0100d", count + i);
	}
	p.reads = 0;
	assert_string_equal(paged_run(&p, "sismember a %0100d", 7), ":1\r\n");
	assert_in_range(p.reads, 2, 5);
	return p.written_size;
}

static void ten_times_the_items_cost_less_than_half_more(void **state)
{
	uint64_t few = bytes_written_among(8000);
	assert_in_range(bytes_written_among(80000), few / 2, few * 3 / 2);
}

/** Of COUNT places, a kilometre apart in rows of 200, the same few are near the centre of the search. */
static uint64_t pages_searched_among(int count)
{
	PAGED(p, 1024);
	CLEANUP(buf_release) struct buf line = BUF_INIT;
	for (int i = 0; i < count; i++) {
		int row = i / 200, column = i % 200;
		buf_printf(&line, " %.2f %.2f %d", column * 0.01, row * 0.01, i);
		if (column < 199)
			continue;
		paged_run(&p, "geoadd a%s", buf_cstr(&line));
		buf_clear(&line);
	}
	paged_settle(&p);

	p.reads = 0;
	assert_memory_equal(paged_run(&p, "geosearch a fromlonlat 1 0.05 byradius 2 km"), "*9\r\n", 4);
	assert_memory_equal(paged_run(&p, "geosearch a fromlonlat 1 0 byradius 999 km count 2 any"), "*2\r\n", 4);
	assert_memory_equal(paged_run(&p, "sortwith 1 a 0 by nosort limit 500 3"), "*3\r\n", 4);
	return p.reads;
}

static void a_search_reads_the_pages_of_its_area(void **state)
{
	uint64_t few = pages_searched_among(3000);
	assert_in_range(pages_searched_among(30000), 1, 2 * few);
}

static void a_trim_reads_no_page_and_bounded_flushes_return_the_space(void **state)
{
	PAGED(p, 256);
	p.budget = 16;
	run_many(&p, "rpush a", "", 10, 0, 20000);
	paged_settle(&p);
	assert_true(p.page_count > 1000);
	p.reads = 0;
	paged_run(&p, "ltrim a 9000 9002");
	assert_string_equal(paged_run(&p, "llen a"), ":3\r\n");
	assert_int_equal(p.reads, 0);
	paged_settle(&p);
	paged_check(&p);
	assert_in_range(p.page_count, 1, 12);
	assert_in_range(p.writes_max, 1, 2 * p.budget);
	assert_string_equal(paged_run(&p, "lindex a 1"), "$10\r\n0000009001\r\n");
}

static void scattered_changes_leave_neither_large_nor_sparse_pages(void **state)
{
	PAGED(p, 1024);
	p.budget = 16;
	for (int i = 0; i < 20000; i += 5000) {
		run_many(&p, "zadd a", "0 ", 10, i, i + 5000);
		paged_settle(&p);
	}
	assert_string_equal(paged_run(&p, "zlexcount a [0000000010 (0000019000"), ":18990\r\n");
	uint64_t full = p.page_count;
	assert_string_equal(paged_run(&p, "zremrangebyrank a 200 -1"), ":19800\r\n");
	paged_settle(&p);
	assert_in_range(p.page_count, 2, full / 10);
	assert_in_range(p.page_size_max, 1, p.budget * p.page_size);
	assert_in_range(p.writes_max, 1, 3 * p.budget);
}

static void long_commands_pause_hold_few_pages_and_stop_at_their_limit(void **state)
{
	struct paged p[2];
	for (int k = 0; k < 2; k++) {
		paged_init(&p[k], 512);
		run_many(&p[k], "sadd a", "", 10, k * 10000, k * 10000 + 20000);
		paged_settle(&p[k]);
		p[k].reads = p[k].runs = 0;
	}
	p->effort = COLL_EFFORT;
	assert_string_equal(paged_run(p, "sintercard 2 a b limit 3"), ":3\r\n");
	assert_in_range(p[0].reads + p[1].reads, 2, 24);
	assert_string_equal(paged_run(p, "sintercard 2 a b"), ":10000\r\n");
	assert_true(p->runs > 10);
	p[0].cold = p[1].cold = true;
	assert_string_equal(paged_run(p, "sintercard 2 a b"), ":10000\r\n");
	assert_memory_equal(paged_run(p, "sunion a b"), "*30000\r", 7);
	for (int k = 0; k < 2; k++) {
		assert_in_range(p[k].held_max, 1, p[k].page_count / 3);
		paged_release(&p[k]);
	}
}

static void a_sorted_set_at_the_default_size_limit_converts_and_grows(void **state)
{
	PAGED(p, COLL_PAGE_SIZE);
	CLEANUP(coll_flush_release) struct coll_flush flush = {0};
	p.size_max = 8u << 20;
	assert_string_equal(run_many(&p, "zadd a", "1 ", 1014, 0, 8191), ":8191\r\n");
	assert_memory_equal(run_many(&p, "zadd a", "2 x", 1014, 0, 1), "-TOOLARGE", 9);
	assert_int_equal(paged_plan(&p, &flush), COLL_DONE);
	assert_string_equal(paged_run(&p, "zadd a 0 first"), ":1\r\n");
	assert_false(paged_commit(&p, &flush));
	assert_int_equal(paged_plan(&p, &flush), COLL_DONE);
	assert_true(paged_commit(&p, &flush));
	assert_in_range(p.value.size, 1, COLL_ROOT_SIZE_MAX);
	for (int drafts = 0; drafts < 2; drafts++) {
		p.drafts = drafts;
		assert_memory_equal(run_many(&p, "zadd a", "2 x", 1014, 0, 1000), "-TOOLARGE", 9);
	}
	paged_settle(&p);
	assert_string_equal(run_many(&p, "zadd a", "2 x", 1014, 0, 1000), ":1000\r\n");
	assert_string_equal(paged_run(&p, "zrevrank a first"), ":9191\r\n");
	assert_memory_equal(paged_run(&p, "flatten a"), "-TOOLARGE", 9);
}

static void a_sorted_set_at_the_highest_size_limit_converts_in_slices(void **state)
{
	PAGED(p, COLL_PAGE_SIZE);
	CLEANUP(coll_flush_release) struct coll_flush flush = {0};
	p.size_max = 16u << 20;
	assert_string_equal(run_many(&p, "zadd a", "1 ", 1014, 0, 16383), ":16383\r\n");
	p.effort = COLL_EFFORT;
	p.runs = 0;
	assert_int_equal(paged_plan(&p, &flush), COLL_DONE);
	assert_true(p.runs > 10);
	assert_true(paged_commit(&p, &flush));
	assert_in_range(p.page_size_max, 1, 4 * COLL_PAGE_SIZE);
	paged_check(&p);
	assert_string_equal(paged_run(&p, "zrank a %01014d", 16000), ":16000\r\n");
}

static void a_draft_takes_a_long_series_and_survives_a_refusal(void **state)
{
	PAGED(p, COLL_PAGE_SIZE);
	p.drafts = true;
	p.effort = 1000;
	for (int i = 0; i < 40000; i++)
		assert_string_equal(paged_run(&p, "zadd a %d %0200d", i, i % 4000), i < 4000 ? ":1\r\n" : ":0\r\n");
	assert_in_range(p.runs, 40000, 41000); /* a pass over the items would have paused */
	p.size_max = (uint32_t)coll_draft_size(&p.draft);
	assert_memory_equal(paged_run(&p, "zadd a 1 %0200d 2 new", 0), "-TOOLARGE", 9);
	assert_string_equal(paged_run(&p, "zscore a %0200d", 0), "$5\r\n36000\r\n");
	assert_int_equal(paged_value(&p).size, p.size_max);
	assert_null(coll_flaw(p.type, paged_value(&p)));
}

static void a_damaged_page_is_reported_and_a_root_is_no_plain_value(void **state)
{
	PAGED(p, 64);
	run_many(&p, "sadd a", "", 10, 0, 100);
	paged_settle(&p);
	assert_non_null(coll_flaw(p.type, paged_value(&p)));
	p.pages[1].bytes.size--;
	assert_memory_equal(paged_run(&p, "smembers a"), "-CORRUPT", 8);
	assert_memory_equal(run_many(&p, "srem a", "", 10, 0, 100), "-CORRUPT", 8);
	assert_string_equal(paged_run(&p, "scard a"), ":100\r\n");
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(pages_drafts_pauses_and_late_flushes_change_no_answer),
		cmocka_unit_test(a_scan_returns_each_lasting_member_once_while_others_come_and_go),
		cmocka_unit_test(ten_times_the_items_cost_less_than_half_more),
		cmocka_unit_test(a_search_reads_the_pages_of_its_area),
		cmocka_unit_test(a_trim_reads_no_page_and_bounded_flushes_return_the_space),
		cmocka_unit_test(scattered_changes_leave_neither_large_nor_sparse_pages),
		cmocka_unit_test(long_commands_pause_hold_few_pages_and_stop_at_their_limit),
		cmocka_unit_test(a_sorted_set_at_the_default_size_limit_converts_and_grows),
		cmocka_unit_test(a_sorted_set_at_the_highest_size_limit_converts_in_slices),
		cmocka_unit_test(a_draft_takes_a_long_series_and_survives_a_refusal),
		cmocka_unit_test(a_damaged_page_is_reported_and_a_root_is_no_plain_value),
	};
	return test_run("coll_tree", tests);
}
