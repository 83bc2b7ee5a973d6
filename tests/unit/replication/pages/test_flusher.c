/* SPDX-License-Identifier: Apache-2.0 */
/* When and how often whole cores flush a root. */
#include "tests/support/test.h"

#include "collection/operand.h"
#include "replication/pages/flusher.h"
#include "replication/pages/pages.h"
#include "replication/txn/txns.h"
#include "tests/unit/replication/txn/bank.h"

enum { PAGE_SIZE_HERE = 256, ITEM_SIZE = 40, LARGE_ITEMS = 4000 };
enum { HUGE_SIZE = 1 << 20 }; /* five such items fit a plain value, and ten do not */

static void set_page_size(struct cluster *c, uint32_t size)
{
	for (node_id i = 0; i < c->node_count; i++) {
		c->nodes[i].core->config.page_size = size;
		c->nodes[i].core->config.value_size_max = 8 * HUGE_SIZE;
	}
}

/** A step that runs COMMAND on the key "k", with COUNT new items of SIZE. It points into OPERAND. */
static struct txn_step adding(const char *command, uint32_t count, size_t size, struct buf *operand)
{
	static uint32_t items;
	CLEANUP(free_ptr) char *text = xcalloc(count, size);
	CLEANUP(free_ptr) struct slice *argv = xcalloc(2 + count, sizeof *argv);
	argv[0] = slice_str(command);
	argv[1] = slice_str("k");
	for (uint32_t i = 0; i < count; i++) {
		snprintf(text + i * size, size, "%u", items++);
		argv[2 + i] = slice_of(text + i * size, size);
	}
	coll_operand_encode(
		&(struct coll_call){.command = coll_command_find(argv[0]), .argc = 2 + count, .argv = argv},
		operand);
	return (struct txn_step){STEP_UPDATE, .key = argv[1], .value = buf_slice(operand), .optional = true,
				 .update = {.action = UPDATE_COLLECTION, .keep_ttl = true}};
}

/** Node 0 runs such a command. */
static enum kv_status try_adding(struct cluster *c, const char *command, uint32_t count, size_t size)
{
	CLEANUP(buf_release) struct buf operand = BUF_INIT;
	const struct txn_step step = adding(command, count, size, &operand);
	struct msg_request r = request(c, (struct msg_txn){0});
	r.update = step.update;
	r.value = step.value;
	return call(c, 0, OP_UPDATE, "k", NULL, r);
}

static void add_items(struct cluster *c, const char *command, uint32_t count)
{
	assert_int_equal(try_adding(c, command, count, ITEM_SIZE), KV_OK);
}

static struct coll_root stored_root(const struct cluster *c)
{
	struct record rec = on_disk(c, 1, "k");
	assert_int_equal(rec.intent, INTENT_NONE);
	return root_of(rec.type, rec.value);
}

/** The key "k" holds a large plain set, as an earlier release has left it. */
static struct cluster *with_plain_set(void)
{
	struct cluster *c = bank();
	set_page_size(c, 0);
	add_items(c, "sadd", LARGE_ITEMS);
	pass(c, USEC_PER_SEC);
	assert_int_equal(stored_root(c).tree, 0);
	set_page_size(c, PAGE_SIZE_HERE);
	return c;
}

static void assert_is_in_pages(const struct cluster *c, uint32_t count)
{
	assert_int_equal(stored_root(c).count, count);
	assert_true(on_disk(c, 1, "k").value.size < PAGE_SIZE_HERE);
}

/* Each further flush would store the large root again, and keep its writers waiting. */
static void a_large_value_gets_all_its_pages_at_once(void **state)
{
	struct cluster *c = with_plain_set();
	add_items(c, "sadd", 1);
	pass(c, 5 * USEC_PER_SEC);
	assert_is_in_pages(c, LARGE_ITEMS + 1);
	struct version org = on_disk(c, 1, "k").org;
	assert_in_range((org.id - version_of_write(org).id) / VERSION_FLUSH_STEP, 1, 2);
	cluster_free(c);
}

static void ask_for_flush(struct cluster *c, node_id i)
{
	struct node_core *core = c->nodes[i].core;
	struct blob *key = blob_new(slice_str("k"));
	core->out = &c->nodes[i].actions;
	flusher_note(core, 0, key, (size_t)LARGE_ITEMS * ITEM_SIZE);
	blob_unref(key);
	step(c, i, &(struct node_event){.kind = EV_TICK});
}

static void no_node_joins_a_race_for_a_large_root(void **state)
{
	struct cluster *c = with_plain_set();
	keep(c, ANY, 0, has_intents ? OP_ACCEPT : OP_LOCK, FOR_REPLIES);
	ask_for_flush(c, 0);
	pass(c, 5 * TICK_US);
	assert_true(is_locked(c, 1, "k"));
	ask_for_flush(c, 1);
	pass(c, 5 * TICK_US);
	assert_int_equal(c->nodes[1].core->flusher->running, 0);
	assert_int_equal(c->nodes[1].core->txns->count, 0);
	heal(c);
	release_kept(c);
	pass(c, 5 * USEC_PER_SEC);
	assert_is_in_pages(c, LARGE_ITEMS);
	assert_int_equal(c->nodes[1].core->flusher->by_key.count, 0);
	cluster_free(c);
}

static void a_node_takes_over_from_a_rival_that_has_died(void **state)
{
	struct cluster *c = with_plain_set();
	keep(c, ANY, 0, has_intents ? OP_ACCEPT : OP_LOCK, FOR_REPLIES);
	ask_for_flush(c, 0);
	pass(c, 5 * TICK_US);
	assert_true(is_locked(c, 1, "k"));
	ask_for_flush(c, 1);
	crash(c, 0);
	pass(c, 3 * TXN_ORPHAN_US + USEC_PER_SEC);
	assert_is_in_pages(c, LARGE_ITEMS);
	cluster_free(c);
}

static void a_command_that_fits_after_a_flush_is_to_be_tried_again(void **state)
{
	struct cluster *c = bank();
	set_page_size(c, 0);
	assert_int_equal(try_adding(c, "rpush", 5, HUGE_SIZE), KV_OK);
	assert_int_equal(try_adding(c, "rpush", 5, HUGE_SIZE), KV_CONDITION_FAILED);
	assert_int_equal(resp_failure_decode(buf_slice(&c->value), NULL), FAILURE_TOO_LARGE);
	set_page_size(c, PAGE_SIZE_HERE);
	assert_int_equal(try_adding(c, "rpush", 5, HUGE_SIZE), KV_OVERLOADED);
	assert_false(c->result.in_doubt);
	pass(c, USEC_PER_SEC);
	assert_int_equal(try_adding(c, "rpush", 5, HUGE_SIZE), KV_OK);
	pass(c, USEC_PER_SEC);
	assert_is_in_pages(c, 10);
	cluster_free(c);
}

static void a_command_beyond_a_limit_fails_its_whole_transaction(void **state)
{
	CLEANUP(buf_release) struct buf operand = BUF_INIT;
	const struct txn_step push = adding("rpush", 5, HUGE_SIZE, &operand);
	struct cluster *c = bank();
	set_page_size(c, PAGE_SIZE_HERE);
	struct msg_request r = request(c, STEPS(put("a", "new"), push, push));
	r.typed = true;
	assert_int_equal(call(c, 0, OP_TXN, "", NULL, r), KV_TOO_LARGE);
	assert_reads(c, 1, "a", "10");
	assert_reads(c, 1, "k", NULL);
	cluster_free(c);
}

/** Stores a plain list of COUNT items of SIZE through a transaction, whose frame may exceed the value size. */
static enum kv_status put_list(struct cluster *c, uint32_t count, size_t size)
{
	CLEANUP(buf_release) struct buf list = BUF_INIT;
	CLEANUP(free_ptr) char *item = xcalloc(1, size);
	struct txn_step step = put("k", "");
	coll_append_header(&list, count);
	for (uint32_t i = 0; i < count; i++)
		coll_append_item(&list, VALUE_LIST, &(struct coll_item){.member = slice_of(item, size)});
	step.type = VALUE_LIST;
	step.value = buf_slice(&list);
	return transact(c, 0, STEPS(step));
}

/* No command could have added such an item, and no load could bring it back. */
static void the_value_size_still_bounds_each_item(void **state)
{
	struct cluster *c = bank();
	set_page_size(c, PAGE_SIZE_HERE);
	c->nodes[0].core->config.value_size_max = HUGE_SIZE;
	assert_int_equal(put_list(c, 1, 2 * HUGE_SIZE), KV_TOO_LARGE);
	assert_int_equal(put_list(c, 4, HUGE_SIZE / 2), KV_OK);
	cluster_free(c);
}

/** How often a collection is flushed in a second in which COMMAND adds an item every 10 ms. */
static uint32_t flushes_in_a_second(const char *command)
{
	struct cluster *c = bank();
	uint32_t flushes = 0;
	set_page_size(c, PAGE_SIZE_HERE);
	add_items(c, command, 20);
	pass(c, USEC_PER_SEC);
	for (uint32_t i = 0; i < 100; i++) {
		uint64_t before = stored_root(c).stamp;
		add_items(c, command, 1);
		pass(c, 10 * USEC_PER_MSEC);
		flushes += stored_root(c).stamp != before;
	}
	pass(c, USEC_PER_SEC);
	assert_is_in_pages(c, 120);
	cluster_free(c);
	return flushes;
}

static void a_list_rests_between_flushes(void **state)
{
	uint32_t most = USEC_PER_SEC / FLUSH_REST_US;
	assert_in_range(flushes_in_a_second("rpush"), most / 2, most);
	assert_true(flushes_in_a_second("sadd") > 2 * most);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		WITH_JOURNAL(a_large_value_gets_all_its_pages_at_once),
		WITH_BOTH(no_node_joins_a_race_for_a_large_root),
		WITH_BOTH(a_node_takes_over_from_a_rival_that_has_died),
		WITH_JOURNAL(a_command_that_fits_after_a_flush_is_to_be_tried_again),
		WITH_JOURNAL(a_command_beyond_a_limit_fails_its_whole_transaction),
		WITH_JOURNAL(the_value_size_still_bounds_each_item),
		WITH_JOURNAL(a_list_rests_between_flushes),
	};
	return test_run("flusher", tests);
}
