/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "base/decimal.h"
#include "base/rng.h"
#include "collection/node.h"
#include "collection/salvage.h"
#include "collection/stream_control.h"
#include "tests/support/paged.h"

enum { SMALL_PAGE = 128, ITEMS = 300, PAGES_MAX = 2048, MIXES = 40 };

/** What is stored of a collection whose items are the numbers from 1. */
struct wreck {
	struct coll_parts parts;
	struct slice pages[PAGES_MAX];
	struct coll_salvage result;
	bool kept[2 * ITEMS + 1];
	bool ascends;
};

static void add_items(struct paged *p, enum value_type type, int from, int to)
{
	static const char *const adds[] = {NULL, "hset a", "sadd a", "zadd a 1", "rpush a", "xadd a"};
	for (int i = from; i <= to; i++) {
		paged_run(p, "%s %d%s", adds[type], i,
			  type == VALUE_HASH     ? " v"
			  : type == VALUE_STREAM ? " f v"
						 : "");
		paged_settle(p);
	}
}

static int64_t number_of(enum value_type type, struct coll_item item)
{
	int64_t number = (int64_t)stream_id_of(item.member).ms;
	assert_true(type == VALUE_STREAM || decimal_parse(item.member, &number));
	assert_in_range(number, 1, 2 * ITEMS);
	return number;
}

static void read_page(struct coll_parts *parts, const struct coll_ref *ref, struct buf *out)
{
	if (paged_index(ref->number) < PAGES_MAX)
		buf_append_slice(out, container_of(parts, struct wreck, parts)->pages[paged_index(ref->number)]);
}

static struct wreck wreck_of(struct paged *p)
{
	struct wreck w = {.parts = {p->type, paged_value(p), .read = read_page}, .ascends = true};
	assert_true(p->page_limit <= PAGES_MAX);
	for (uint64_t number = 1; number < p->page_limit; number++)
		w.pages[number] = buf_slice(&p->pages[number].bytes);
	return w;
}

/** Reads it in parts of SIZE, each of which must be a valid value. */
static bool salvage(struct wreck *w, size_t size)
{
	CLEANUP(buf_release) struct buf part = BUF_INIT;
	enum value_type type = w->parts.type;
	bool is_damaged = coll_salvage(&w->parts, &w->result);
	int64_t count = 0, last = 0;
	for (bool more = w->result.kept > 0; more; more = w->parts.more) {
		struct coll_item item;
		assert_true(coll_parts_next(&w->parts, size, &part));
		assert_null(coll_flaw(type, buf_slice(&part)));
		for (struct coll_iter it = coll_iter_of(type, buf_slice(&part)); coll_iter_next(&it, &item);
		     count++) {
			w->ascends &= number_of(type, item) > last;
			w->kept[last = number_of(type, item)] = true;
		}
	}
	assert_int_equal(count, w->result.kept);
	coll_parts_release(&w->parts);
	return is_damaged;
}

static void assert_keeps_what_the_pages_hold(const struct wreck *w)
{
	for (const struct slice *page = w->pages; page != w->pages + PAGES_MAX; page++) {
		COLL_NODE(node);
		assert_true(page->size == 0 || coll_page_decode(*page, &node));
		for (uint32_t i = 0; i < node.piece_count; i++) {
			for (struct reader in = coll_run_reader(&node.pieces[i]); in.rest.size > 0;)
				assert_true(w->kept[number_of(w->parts.type, coll_read_item(&in, w->parts.type))]);
		}
	}
}

static void a_lost_page_takes_only_its_own_items(void **state)
{
	for (enum value_type type = VALUE_HASH; type <= VALUE_STREAM; type++) {
		PAGED(p, SMALL_PAGE);
		add_items(&p, type, 1, ITEMS);
		for (uint64_t number = 0; number < p.page_limit; number++) {
			struct wreck w = wreck_of(&p);
			bool existed = w.pages[number].size > 0;
			w.pages[number].size = 0;
			assert_true(salvage(&w, SMALL_PAGE) == existed || type == VALUE_ZSET);
			assert_keeps_what_the_pages_hold(&w);
			assert_int_equal(w.result.expected, ITEMS);
			assert_true(w.ascends || type < VALUE_LIST);
			assert_true(type != VALUE_ZSET || (w.result.kept == ITEMS && w.result.uncertain == 0));
		}
	}
}

static void so_do_many_lost_pages(void **state)
{
	struct rng rng;
	rng_init(&rng, 1);
	for (enum value_type type = VALUE_HASH; type <= VALUE_STREAM; type++) {
		PAGED(p, SMALL_PAGE);
		p.place_bits = type % 2; /* so the strays of some are among numbers that were skipped */
		add_items(&p, type, 1, ITEMS);
		for (uint64_t mix = 0; mix <= MIXES; mix++) {
			struct wreck w = wreck_of(&p);
			for (uint64_t number = 1; number < p.page_limit; number++)
				w.pages[number].size *= rng_below(&rng, MIXES) >= mix;
			salvage(&w, SMALL_PAGE);
			assert_keeps_what_the_pages_hold(&w);
			assert_true(w.result.kept <= ITEMS);
		}
	}
}

static void only_an_uncertain_item_can_be_one_that_was_removed(void **state)
{
	PAGED(p, SMALL_PAGE);
	add_items(&p, VALUE_SET, 1, ITEMS);
	for (int i = 3; i <= ITEMS; i += 3) {
		paged_run(&p, "srem a %d", i);
		paged_settle(&p);
	}
	for (uint64_t number = 1; number < p.page_limit; number++) {
		struct wreck w = wreck_of(&p);
		uint32_t returned = 0;
		w.pages[number].size = 0;
		salvage(&w, SMALL_PAGE);
		for (int i = 3; i <= ITEMS; i += 3)
			returned += w.kept[i];
		assert_true(returned <= w.result.uncertain);
	}
}

/* As on a node that was catching up: the root and each page are from before or after the collection has doubled. */
static void pages_of_two_ages_keep_their_items(void **state)
{
	struct rng rng;
	rng_init(&rng, 2);
	for (enum value_type type = VALUE_HASH; type <= VALUE_STREAM; type++) {
		PAGED(old, SMALL_PAGE);
		PAGED(young, SMALL_PAGE);
		add_items(&old, type, 1, ITEMS);
		add_items(&young, type, 1, 2 * ITEMS);
		const struct wreck ages[] = {wreck_of(&old), wreck_of(&young)};
		for (uint64_t mix = 0; mix <= MIXES; mix++) {
			struct wreck w = ages[mix % 2];
			for (uint64_t number = 1; number < PAGES_MAX; number++)
				w.pages[number] = ages[rng_below(&rng, MIXES) < mix].pages[number];
			if (salvage(&w, SIZE_MAX))
				assert_keeps_what_the_pages_hold(&w);
		}
	}
}

/* The root still has the item that stands for the removed last entry, and the pages have later entries. */
static void a_stream_with_an_old_root_stays_valid(void **state)
{
	PAGED(p, SMALL_PAGE);
	CLEANUP(buf_release) struct buf root = BUF_INIT;
	add_items(&p, VALUE_STREAM, 1, ITEMS);
	paged_run(&p, "xdel a %d", ITEMS);
	buf_append_slice(&root, paged_value(&p));
	add_items(&p, VALUE_STREAM, ITEMS + 1, 2 * ITEMS);
	struct wreck w = wreck_of(&p);
	w.parts.root = buf_slice(&root);
	assert_true(salvage(&w, SIZE_MAX));
	assert_true(w.kept[1] && w.kept[ITEMS + 1] && !w.kept[ITEMS]);
}

static void each_pending_entry_keeps_its_group_and_its_consumer(void **state)
{
	PAGED(p, SMALL_PAGE);
	CLEANUP(buf_release) struct buf value = BUF_INIT;
	add_items(&p, VALUE_STREAM, 1, ITEMS / 5);
	paged_run(&p, "xgroup create a g 0");
	for (int i = 1; i <= ITEMS / 5; i++) {
		paged_run(&p, "xclaim a g me 0 %d force", i);
		paged_settle(&p);
	}
	for (uint64_t number = 1; number < p.page_limit; number++) {
		struct wreck w = wreck_of(&p);
		uint32_t controls[STREAM_CONTROL_KINDS] = {0};
		struct coll_item item;
		struct stream_control control;
		struct stream_id last = STREAM_ID_MIN;
		w.pages[number].size = 0;
		coll_salvage(&w.parts, &w.result);
		assert_true(coll_parts_next(&w.parts, SIZE_MAX, &value));
		assert_null(coll_flaw(VALUE_STREAM, buf_slice(&value)));
		for (struct coll_iter it = coll_iter_of(VALUE_STREAM, buf_slice(&value));
		     coll_iter_next(&it, &item);) {
			if (!stream_is_control(item.member))
				last = stream_id_of(item.member);
			else if (stream_control_decode(&item, &control))
				controls[control.kind]++;
		}
		assert_true(controls[STREAM_GROUP] == 1 && controls[STREAM_CONSUMER] == 1 &&
			    controls[STREAM_COUNTERS] == 1);
		assert_int_equal(controls[STREAM_PENDING], ITEMS / 5);
		assert_int_equal(last.ms, ITEMS / 5);
		assert_int_equal(controls[STREAM_OWNED], controls[STREAM_PENDING]);
		coll_parts_release(&w.parts);
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_lost_page_takes_only_its_own_items),
		cmocka_unit_test(so_do_many_lost_pages),
		cmocka_unit_test(only_an_uncertain_item_can_be_one_that_was_removed),
		cmocka_unit_test(pages_of_two_ages_keep_their_items),
		cmocka_unit_test(a_stream_with_an_old_root_stays_valid),
		cmocka_unit_test(each_pending_entry_keeps_its_group_and_its_consumer),
	};
	return test_run("coll_salvage", tests);
}
