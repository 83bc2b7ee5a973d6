/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <semaphore.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "server/disk/commit_group.h"
#include "server/disk/watchdog.h"
#include "storage/keyspace.h"
#include "storage/store_mem.h"
#include "tests/support/death.h"

enum { WRITES = 64, STUCK_US = 100000 };

/** The memory engine behind a gate: a write waits in it until the test lets it through. */
struct gated_store {
	struct store store;
	struct store *inner;
	sem_t entered, gate;
	bool held;
};

static enum kv_status gated_write(struct store *s, const struct store_op *ops, size_t count, bool sync)
{
	struct gated_store *g = container_of(s, struct gated_store, store);
	sem_post(&g->entered);
	sem_wait(&g->gate);
	return store_write(g->inner, ops, count, sync);
}

/** It holds writes back until it is asked whether it does, if HELD; else it just hangs. */
static void gated_stats(struct store *s, struct store_stats *ret)
{
	struct gated_store *g = container_of(s, struct gated_store, store);
	*ret = (struct store_stats){.write_slowed = g->held};
	if (g->held)
		sem_post(&g->gate);
}

static const struct store_class gated_class = {.write = gated_write, .stats = gated_stats};

struct write {
	struct commit_write commit;
	struct store_op op;
	char key[16];
	unsigned *next_done;
	unsigned number;
	struct loop *loop;
	unsigned last;
};

static void on_done(struct loop_item *item, bool live)
{
	struct write *w = container_of(item, struct write, commit.done);
	if (!live)
		return;
	assert_int_equal(w->number, *w->next_done); /* in the order of submission */
	if ((*w->next_done)++ == w->last)
		loop_stop(w->loop);
}

static void submit(struct commit *c, struct write *w, struct loop *loop, unsigned number, unsigned last,
		   unsigned *next)
{
	*w = (struct write){.number = number, .last = last, .next_done = next, .loop = loop};
	snprintf(w->key, sizeof w->key, "k%03u", number);
	w->op = (struct store_op){.table = STORE_DATA, .key = slice_str(w->key), .value = slice_str("v")};
	w->commit = (struct commit_write){.done.run = on_done, .owner = loop, .ops = &w->op, .count = 1};
	commit_submit(c, &w->commit);
}

static void writes_that_gather_while_one_syncs_share_the_next_sync(void **state)
{
	struct gated_store gated = {.store.class = &gated_class, .inner = store_mem_new(1)};
	sem_init(&gated.entered, 0, 0);
	sem_init(&gated.gate, 0, 0);
	struct loop loop;
	assert_int_equal(loop_init(&loop, NULL), KV_OK);
	struct commit *c = commit_new(&gated.store);
	static struct write writes[WRITES];
	unsigned next = 0;
	submit(c, &writes[0], &loop, 0, WRITES - 1, &next);
	sem_wait(&gated.entered); /* the first is in the engine: all others queue up behind it */
	for (unsigned i = 1; i < WRITES; i++)
		submit(c, &writes[i], &loop, i, WRITES - 1, &next);
	sem_post(&gated.gate);
	sem_post(&gated.gate);
	loop_run(&loop);
	assert_int_equal(next, WRITES);
	for (unsigned i = 0; i < WRITES; i++)
		assert_int_equal(writes[i].commit.followed, i > 0 && i < WRITES - 1);
	assert_int_equal(commit_stats(c)->groups, 2);
	assert_int_equal(commit_stats(c)->writes, WRITES);
	assert_int_equal(commit_stats(c)->records, WRITES);
	struct store_stats stats;
	store_stats(gated.inner, &stats);
	assert_int_equal(stats.syncs, 2);
	assert_int_equal(store_mem_count(gated.inner, STORE_DATA), WRITES);
	commit_free(c);
	loop_release(&loop);
	store_close(gated.inner);
	sem_destroy(&gated.entered);
	sem_destroy(&gated.gate);
}

/** A backup that began just after an unsynced write was acknowledged did not have it. */
static void who_waits_finds_all_that_was_queued_before(void **state)
{
	struct store *store = store_mem_new(1);
	struct loop loop;
	assert_int_equal(loop_init(&loop, NULL), KV_OK);
	struct commit *c = commit_new(store);
	static struct write writes[WRITES];
	unsigned next = 0;
	for (unsigned i = 0; i < WRITES; i++) {
		submit(c, &writes[i], &loop, i, WRITES - 1, &next);
		if (i % 7 != 0)
			continue;
		commit_wait(c);
		assert_int_equal(store_mem_count(store, STORE_DATA), i + 1);
	}
	loop_run(&loop);
	commit_free(c);
	loop_release(&loop);
	store_close(store);
}

static void a_removed_range_takes_what_was_queued_before_and_leaves_what_comes_after(void **state)
{
	struct store *store = store_mem_new(1);
	struct loop loop;
	assert_int_equal(loop_init(&loop, NULL), KV_OK);
	struct commit *c = commit_new(store);
	static struct write writes[5];
	unsigned next = 0;
	for (unsigned i = 0; i < 2; i++)
		submit(c, &writes[i], &loop, i, 4, &next);
	struct write *w = &writes[2];
	*w = (struct write){.number = 2, .last = 4, .next_done = &next, .loop = &loop};
	w->op = (struct store_op){.table = STORE_DATA, .key = slice_str("k"), .value = slice_str("l")};
	w->commit = (struct commit_write){
		.done.run = on_done, .owner = &loop, .ops = &w->op, .count = 1, .drops = true};
	commit_submit(c, &w->commit);
	for (unsigned i = 3; i < 5; i++)
		submit(c, &writes[i], &loop, i, 4, &next);
	loop_run(&loop);
	assert_int_equal(next, 5);
	assert_int_equal(store_mem_count(store, STORE_DATA), 2);
	assert_int_equal(store_mem_pending(store), 0);
	commit_free(c);
	loop_release(&loop);
	store_close(store);
}

/** Writes that come one after the other, each when the last one is durable, as the patterns have it. */
struct relay {
	struct commit *commit;
	struct loop loop;
	struct write writes[3]; /* submitted together */
	unsigned next, rounds, done;
};

static void relay_submit(struct relay *r);

static void on_relay(struct loop_item *item, bool live)
{
	struct write *w = container_of(item, struct write, commit.done);
	struct relay *r = container_of(w->loop, struct relay, loop);
	assert_true(live);
	assert_int_equal(w->number, r->done++); /* in the order of submission, whoever may wait */
	if (r->done < r->next)
		return;
	if (r->rounds-- > 0)
		relay_submit(r);
	else
		loop_stop(&r->loop);
}

/** Some may wait and some may not; alone, they are hurried every other time. */
static void relay_submit(struct relay *r)
{
	unsigned pattern = r->rounds % 8;
	for (size_t i = 0; i < ARRAY_SIZE(r->writes); i++) {
		struct write *w = &r->writes[i];
		*w = (struct write){.number = r->next++, .loop = &r->loop};
		snprintf(w->key, sizeof w->key, "k%zu", i);
		w->op = (struct store_op){.table = STORE_DATA, .key = slice_str(w->key), .value = slice_str("v")};
		w->commit = (struct commit_write){.done.run = on_relay,
						  .owner = &r->loop,
						  .ops = &w->op,
						  .count = 1,
						  .may_wait = !(pattern & 1u << i)};
		commit_submit(r->commit, &w->commit);
	}
	if (pattern == 0 && r->rounds % 16 == 0)
		commit_hurry(r->commit);
}

static void no_write_is_left_behind_and_none_overtakes_another(void **state)
{
	struct store *store = store_mem_new(1);
	static struct relay r;
	r = (struct relay){.commit = commit_new(store), .rounds = 2000};
	assert_int_equal(loop_init(&r.loop, NULL), KV_OK);
	relay_submit(&r);
	loop_run(&r.loop);
	assert_int_equal(r.done, 2001 * ARRAY_SIZE(r.writes));
	assert_int_equal(store_mem_pending(store), 0);
	commit_free(r.commit);
	loop_release(&r.loop);
	store_close(store);
}

/** Dies with a write that hangs in the engine, unless HANGS is false or the engine says that it is HELD back; then ends with 0. */
static int watch(bool hangs, bool held)
{
	pid_t child = fork();
	assert_true(child >= 0);
	if (child == 0) {
		death_prepare_child();
		struct gated_store gated = {.store.class = &gated_class, .inner = store_mem_new(1), .held = held};
		sem_init(&gated.entered, 0, 0);
		sem_init(&gated.gate, 0, hangs ? 0 : WRITES);
		struct loop loop;
		if (loop_init(&loop, NULL) != KV_OK)
			_exit(1);
		struct commit *c = commit_new(&gated.store);
		struct watchdog *w = watchdog_new(c, STUCK_US);
		static struct write writes[1];
		unsigned next = 0;
		submit(c, &writes[0], &loop, 0, 0, &next);
		loop_run(&loop);
		watchdog_free(w);
		commit_free(c);
		_exit(0);
	}
	int status;
	assert_int_equal(waitpid(child, &status, 0), child);
	return WIFEXITED(status) ? WEXITSTATUS(status) : -WTERMSIG(status);
}

static void a_write_that_hangs_ends_the_process(void **state)
{
	assert_int_equal(watch(/* hangs: */ false, /* held: */ false), 0);
	assert_int_equal(watch(/* hangs: */ true, /* held: */ false), -SIGABRT);
	assert_int_equal(watch(/* hangs: */ true, /* held: */ true),
			 0); /* compaction has to catch up: no disk hangs */
}

static void the_room_on_the_disk_is_known_after_the_first_write(void **state)
{
	struct store *store = store_mem_new(1);
	struct loop loop;
	assert_int_equal(loop_init(&loop, NULL), KV_OK);
	struct commit *c = commit_new(store);
	commit_watch_room(c, "/");
	static struct write writes[1];
	unsigned next = 0;
	submit(c, &writes[0], &loop, 0, 0, &next);
	loop_run(&loop);
	assert_in_range(commit_stats(c)->free_pct, 1, 100);
	assert_int_equal(commit_stats(c)->writing_since_us, 0);
	commit_free(c);
	loop_release(&loop);
	store_close(store);
}

static void each_loop_of_a_group_is_woken_and_told_which_write_is_its_last(void **state)
{
	struct gated_store gated = {.store.class = &gated_class, .inner = store_mem_new(1)};
	struct loop loops[2];
	struct write writes[2][4];
	unsigned next[2] = {0};
	sem_init(&gated.entered, 0, 0);
	sem_init(&gated.gate, 0, 0);
	for (int i = 0; i < 2; i++)
		assert_int_equal(loop_init(&loops[i], NULL), KV_OK);
	struct commit *c = commit_new(&gated.store);
	for (unsigned i = 0; i < 8; i++) {
		unsigned loop = i / 2 % 2, number = i / 4 * 2 + i % 2; /* two of each in turn */
		submit(c, &writes[loop][number], &loops[loop], number, 3, &next[loop]);
		if (i == 0)
			sem_wait(&gated.entered);
	}
	sem_post(&gated.gate);
	sem_post(&gated.gate);
	commit_free(c);
	for (int i = 0; i < 2; i++) {
		loop_run(&loops[i]);
		assert_true(writes[i][2].commit.followed);
		assert_false(writes[i][3].commit.followed);
		loop_release(&loops[i]);
	}
	store_close(gated.inner);
}

static void what_is_queued_at_the_end_is_still_written(void **state)
{
	struct store *store = store_mem_new(1);
	struct loop loop;
	assert_int_equal(loop_init(&loop, NULL), KV_OK);
	struct commit *c = commit_new(store);
	static struct write writes[WRITES];
	unsigned next = 0;
	for (unsigned i = 0; i < WRITES; i++)
		submit(c, &writes[i], &loop, i, WRITES - 1, &next);
	commit_free(c);
	assert_int_equal(store_mem_count(store, STORE_DATA), WRITES);
	assert_int_equal(store_mem_pending(store), 0);
	loop_release(&loop);
	assert_int_equal(next, 0); /* the loop never ran: the items were only dropped */
	store_close(store);
}

enum { MANY = 4 * GROUP_SPLIT_OPS_MIN };

/** Gathers COUNT writes of so many SHARDS in turn, of which the first has FIRST_LANE. A value's size is its write's number. */
static size_t parts_of(struct commit_group *g, unsigned count, unsigned shards, uint8_t first_lane)
{
	static struct write writes[MANY];
	for (unsigned i = 0; i < count; i++) {
		writes[i].op.value.size = i;
		writes[i].commit =
			(struct commit_write){.link.next = i + 1 < count ? &writes[i + 1].commit.link : NULL,
					      .ops = &writes[i].op,
					      .count = 1,
					      .lane = (uint8_t)(i ? 1 + i % shards : first_lane)};
	}
	assert_null(commit_group_gather(g, &writes[0].commit.link));
	assert_int_equal(g->count, count);
	return g->part_count;
}

static void a_large_group_is_split_by_shard_and_keeps_the_order_of_each(void **state)
{
	CLEANUP(commit_group_release) struct commit_group g = {0};
	assert_int_equal(parts_of(&g, MANY, 4, 1), 4);
	for (unsigned i = 0; i < MANY; i++)
		assert_int_equal(g.parts[i % 4].ops[i / 4].value.size, i);
	assert_int_equal(parts_of(&g, MANY, 3 * STORE_PARTS_MAX, 1), STORE_PARTS_MAX);
}

static void a_group_stays_whole_for_one_shard_a_shared_row_or_a_slow_disk(void **state)
{
	CLEANUP(commit_group_release) struct commit_group g = {0};
	assert_int_equal(parts_of(&g, MANY, 1, 1), 0);
	assert_int_equal(parts_of(&g, MANY, 4, 0), 0);
	for (unsigned i = 0; i < MANY; i++)
		assert_int_equal(g.ops[i].value.size, i);
	assert_int_equal(parts_of(&g, 8, 4, 1), 0);
	commit_group_took(&g, 100);
	for (unsigned i = 0; i < 200; i++)
		commit_group_took(&g, 10 * USEC_PER_MSEC);
	assert_int_equal(parts_of(&g, MANY, 4, 1), 0);
	commit_group_took(&g, 100);
	assert_int_equal(parts_of(&g, MANY, 4, 1), 4);
}

static void the_deltas_of_each_journal_become_one_row_with_the_last_key(void **state)
{
	static struct commit_write writes[MANY];
	static struct store_op ops[MANY][2];
	static uint8_t keys[MANY][JOURNAL_KEY_SHARED_SIZE + 1];
	for (unsigned split = 0; split <= 1; split++) {
		CLEANUP(commit_group_release) struct commit_group g = {0};
		for (unsigned i = 0; i < MANY; i++) {
			keys[i][0] = KEYSPACE_JOURNAL;
			keys[i][1] = i % 2;
			keys[i][JOURNAL_KEY_SHARED_SIZE] = (uint8_t)i;
			ops[i][1] = (struct store_op){.table = STORE_TREE,
						      .key = slice_of(keys[i], sizeof keys[i]),
						      .value = slice_of(&keys[i][JOURNAL_KEY_SHARED_SIZE], 1)};
			writes[i] = (struct commit_write){.link.next = i + 1 < MANY ? &writes[i + 1].link : NULL,
							  .ops = ops[i],
							  .count = 2,
							  .lane = (uint8_t)(split * (1 + i % 2))};
		}
		assert_null(commit_group_gather(&g, &writes[0].link));
		assert_int_equal(g.count, MANY + 2);
		assert_int_equal(g.part_count, 2 * split);
		for (unsigned journal = 0; journal < 2; journal++) {
			const struct store_op *row = split ? &g.parts[journal].ops[1] : &g.ops[1 + 2 * journal];
			assert_ptr_equal(row->key.data, keys[MANY - 2 + journal]);
			assert_int_equal(row->value.size, MANY / 2);
			for (unsigned i = 0; i < MANY / 2; i++)
				assert_int_equal(row->value.data[i], 2 * i + journal);
		}
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(writes_that_gather_while_one_syncs_share_the_next_sync),
		cmocka_unit_test(who_waits_finds_all_that_was_queued_before),
		cmocka_unit_test(a_removed_range_takes_what_was_queued_before_and_leaves_what_comes_after),
		cmocka_unit_test(each_loop_of_a_group_is_woken_and_told_which_write_is_its_last),
		cmocka_unit_test(what_is_queued_at_the_end_is_still_written),
		cmocka_unit_test(no_write_is_left_behind_and_none_overtakes_another),
		cmocka_unit_test(a_large_group_is_split_by_shard_and_keeps_the_order_of_each),
		cmocka_unit_test(a_group_stays_whole_for_one_shard_a_shared_row_or_a_slow_disk),
		cmocka_unit_test(the_deltas_of_each_journal_become_one_row_with_the_last_key),
		cmocka_unit_test(a_write_that_hangs_ends_the_process),
		cmocka_unit_test(the_room_on_the_disk_is_known_after_the_first_write),
	};
	return test_run("commit", tests);
}
