/* SPDX-License-Identifier: Apache-2.0 */
/* What consumer groups cost, and how they cope with lost control items. tests/redis/redis_groups.py compares their replies with Redis's. */
#include "tests/support/test.h"

#include "base/rng.h"
#include "collection/builder.h"
#include "tests/support/paged.h"

enum { BATCH = 100 };

/** A tenth of the entries are pending: the last of these with the consumer "few", and the others with "many". */
static void fill(struct paged *p, int entries)
{
	p->drafts = true;
	paged_run(p, "xgroup create a g 0 mkstream");
	for (int i = 1; i <= entries; i++) {
		paged_run(p, "xadd a %d job %040d", i, i);
		if (i % BATCH == 0)
			paged_run(p, "xdeliver 1 a > g %s %d ack", i == entries ? "few" : "many", BATCH / 10);
		if (i % (10 * BATCH) == 0)
			paged_settle(p);
	}
	paged_value(p);
}

static void a_command_reads_few_pages_however_many_entries_are_pending(void **state)
{
	static const char *const commands[] = {"xadd a * job new",
					       "xdeliver 1 a > g few 1 ack",
					       "xdeliver 1 a 0 g few 0 ack",
					       "xdeliver 1 a 500 g many 1 ack",
					       "xack a g 700",
					       "xclaim a g few 0 900",
					       "xautoclaim a g few 0 1100 count 1",
					       "xpending a g",
					       "xpending a g - + 100 few",
					       "xpending a g 1500 + 1",
					       "xinfo groups a",
					       "xinfo consumers a g",
					       "xinfo stream a full count 1",
					       "xdel a 5000",
					       "xgroup setid a g 0",
					       "xgroup delconsumer a g few",
					       "xgroup destroy a g"};
	PAGED(p, 1024);
	fill(&p, 50000);
	assert_true(p.page_count > 3000);
	p.cold = true;
	for (size_t i = 0; i < ARRAY_SIZE(commands); i++) {
		size_t size = paged_value(&p).size;
		p.held_max = 0;
		assert_int_not_equal(paged_run(&p, "%s", commands[i])[0], '-');
		assert_in_range(p.held_max, 1, 60);
		assert_in_range(paged_value(&p).size, 0, size + 1024);
	}
	struct coll_root root;
	assert_true(coll_root_read(paged_value(&p), &root));
	assert_int_equal(root.count, 50000 + 1); /* only the counters are left beside the entries */
}

static void a_backlog_that_exceeds_one_reply_comes_in_several(void **state)
{
	enum { ENTRIES = 20, SIZE = 1 << 20 };
	PAGED(p, COLL_PAGE_SIZE);
	p.size_max = 2 * SIZE;
	paged_run(&p, "xgroup create a g 0 mkstream");
	for (int i = 1; i <= ENTRIES; i++) {
		paged_run(&p, "xadd a %d job %0*d", i, SIZE, i);
		paged_settle(&p);
	}
	for (uint32_t i = 0; i < ENTRIES * SIZE / COLL_DELIVERY_SIZE; i++)
		assert_memory_equal(paged_run(&p, "xdeliver 1 a > g c 0 ack"), "*1\r\n", 4);
	assert_memory_equal(paged_run(&p, "xpending a g"), "*4\r\n:20\r\n", 9);
}

static void any_part_of_a_stream_is_a_stream_whose_group_can_be_drained(void **state)
{
	struct rng rng;
	rng_init(&rng, 1);
	for (int round = 0; round < 30; round++) {
		PAGED(p, 0);
		CLEANUP(coll_builder_release) struct coll_builder part = coll_builder_of(VALUE_STREAM);
		struct coll_item item;
		fill(&p, 2 * BATCH);
		for (struct coll_iter it = coll_iter_of(p.type, paged_value(&p)); coll_iter_next(&it, &item);) {
			if (rng_below(&rng, 3))
				coll_builder_add(&part, &item);
		}
		buf_clear(&p.value);
		coll_builder_finish(&part, &p.value);
		assert_null(coll_flaw(p.type, paged_value(&p)));
		paged_run(&p, "xgroup create a g 0");
		assert_int_equal(paged_run(&p, "xinfo stream a full")[0], '*');
		paged_run(&p, "xdeliver 1 a > g new 0 ack");
		paged_run(&p, "xautoclaim a g new 0 0 count 1000");
		assert_string_equal(paged_run(&p, "xdeliver 1 a 0 g many 0 ack"), "*1\r\n*2\r\n$1\r\na\r\n*0\r\n");
		paged_run(&p, "xgroup delconsumer a g new");
		assert_string_equal(paged_run(&p, "xpending a g - + 1"), "*0\r\n");
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_command_reads_few_pages_however_many_entries_are_pending),
		cmocka_unit_test(a_backlog_that_exceeds_one_reply_comes_in_several),
		cmocka_unit_test(any_part_of_a_stream_is_a_stream_whose_group_can_be_drained),
	};
	return test_run("coll_groups", tests);
}
