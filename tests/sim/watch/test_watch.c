/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What watches do beyond their promise, on simulated clusters without faults of chance: no needless resync or repeated
 * event, retention, bounded memory, and what they cost.
 */
#include "tests/support/test.h"

#include "base/mutant.h"
#include "replication/feed/cursor.h"
#include "replication/feed/feed.h"
#include "replication/model/intent.h"
#include "replication/model/version.h"
#include "storage/store_mem.h"
#include "tests/sim/sim.h"

#define TRIP_US (100 * USEC_PER_MSEC) /* between any two nodes, after setup_distant */

enum { NODES = 4, SPARE = NODES, POLL_MS = 1500 };

struct bed {
	struct sim *sim;
	uint64_t asked;
	uint64_t poll; /* token of the open WATCH or WAIT; 0: none */
	uint32_t open; /* other requests */
	struct msg_request watch;
	struct msg_result result; /* of the last poll; its slices are gone */
	struct buf cursor;
	struct buf events; /* "put k=v " */
	uint32_t counts[WATCH_SYNCED + 1];
	usec_t polled_us, written_us; /* the last answers */
};

static void take_answer(struct sim *sim, const struct sim_event *event, const struct msg *m)
{
	static const char *const types[] = {"", "put", "delete", "expire", "resync", "synced"};
	struct bed *b = sim->on_answer_arg;
	if (event->token != b->poll) {
		assert_int_equal(m->result.status, KV_OK);
		b->open--;
		b->written_us = sim->now_us;
		return;
	}
	b->poll = 0;
	b->polled_us = sim->now_us;
	b->result = m->result;
	for (uint32_t i = 0; i < m->result.item_count; i++) {
		const struct scan_item *item = &m->result.items[i];
		b->counts[item->event]++;
		buf_printf(&b->events, "%s%s", types[item->event], item->key.size ? " " : "");
		buf_append_slice(&b->events, item->key);
		buf_append_str(&b->events, item->value.size ? "=" : "");
		buf_append_slice(&b->events, item->value);
		buf_append_str(&b->events, "; ");
	}
	if (m->result.cursor.size > 0) {
		buf_clear(&b->cursor);
		buf_append_slice(&b->cursor, m->result.cursor);
	}
}

static void pass(struct bed *b, usec_t us)
{
	sim_until(b->sim, NULL, us);
	if (b->sim->verdict.violated)
		fail_msg("%s", b->sim->verdict.message);
}

static int start_bed(void **state, bool purges, usec_t trip_us)
{
	struct sim_options o;
	sim_options_draw(1, NODES + 1, &o);
	for (uint32_t i = 0; i < SIM_CLASS_COUNT; i++)
		(void)sim_options_take_out(&o, (enum sim_class)i);
	o.membership = o.codec = true;
	o.watches = false;
	o.spare_count = 1;
	o.fresh_indexes = NODES + 1;
	o.zone_count = 0;
	o.replicas = 3;
	o.core_count = 2;
	o.partitions = PARTITIONS_MIN;
	o.slots_max = o.ops_max = 0;
	o.disk_min_us = o.disk_max_us = 2000;
	o.tick_us = 50 * USEC_PER_MSEC;
	if (purges) {
		o.gc_grace_ms = 4000;
		o.gc_interval_us = 50 * USEC_PER_MSEC;
	}
	struct bed *b = *state = xcalloc(1, sizeof *b);
	b->sim = xcalloc(1, sizeof *b->sim);
	b->watch = (struct msg_request){.prefix = slice_str("w/"), .watch.id = 1};
	sim_init(b->sim, &o);
	for (uint32_t from = 0; from < o.node_count; from++) {
		for (uint32_t to = 0; to < o.node_count; to++)
			b->sim->net.links[from][to].distance_us = from != to ? trip_us / 2 : 0;
	}
	b->sim->on_answer = take_answer;
	b->sim->on_answer_arg = b;
	assert_true(sim_start(b->sim));
	pass(b, 2 * USEC_PER_SEC);
	return 0;
}

static int setup(void **state) { return start_bed(state, /* purges= */ false, /* trip_us= */ 0); }

static int setup_purging(void **state) { return start_bed(state, /* purges= */ true, /* trip_us= */ 0); }

static int setup_distant(void **state) { return start_bed(state, /* purges= */ false, TRIP_US); }

static int teardown(void **state)
{
	struct bed *b = *state;
	sim_release(b->sim);
	buf_release(&b->cursor);
	buf_release(&b->events);
	free(b->sim);
	free(b);
	return 0;
}

/* ---- requests ---- */

static uint64_t send_to(struct bed *b, uint16_t node, struct msg m)
{
	m.id = ++b->asked;
	sim_send(b->sim, sim_client_end(b->sim, 0), node, &m, m.id);
	return m.id;
}

static bool is_written(const struct sim *sim) { return ((const struct bed *)sim->on_answer_arg)->open == 0; }

static bool is_polled(const struct sim *sim) { return ((const struct bed *)sim->on_answer_arg)->poll == 0; }

static void await(struct bed *b, bool (*condition)(const struct sim *sim))
{
	usec_t end_us = b->sim->now_us + 60 * USEC_PER_SEC;
	while (!condition(b->sim))
		assert_true(sim_step(b->sim, end_us));
	pass(b, 0);
}

/** VALUE NULL deletes. */
static void start_write_at(struct bed *b, uint16_t node, const char *key, const char *value, uint64_t ttl_ms)
{
	struct msg m = {.opcode = value ? OP_PUT : OP_DEL};
	m.request = (struct msg_request){.key = slice_str(key),
					 .value = slice_str(value ? value : ""),
					 .level = LEVEL_STRONG,
					 .ttl_ms = ttl_ms,
					 .deadline_ms = 5000};
	b->open++;
	send_to(b, node, m);
}

static void start_write(struct bed *b, const char *key, const char *value, uint64_t ttl_ms)
{
	start_write_at(b, 0, key, value, ttl_ms);
}

static void put(struct bed *b, const char *key, const char *value)
{
	start_write(b, key, value, 0);
	await(b, is_written);
}

static void put_many(struct bed *b, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		char key[16];
		snprintf(key, sizeof key, "w/%u", i);
		start_write(b, key, "v", 0);
		if (i % 100 == 99 || i == count - 1)
			await(b, is_written);
	}
}

static void start_poll(struct bed *b, uint16_t node)
{
	struct msg m = {.opcode = OP_WATCH, .request = b->watch};
	m.request.cursor = buf_slice(&b->cursor);
	m.request.deadline_ms = POLL_MS;
	b->poll = send_to(b, node, m);
}

static enum kv_status poll_once(struct bed *b, uint16_t node)
{
	start_poll(b, node);
	await(b, is_polled);
	return b->result.status;
}

/** Polls until a page is empty, and returns the events since the last call. */
static const char *drain(struct bed *b, uint16_t node)
{
	buf_clear(&b->events);
	memset(b->counts, 0, sizeof b->counts);
	do
		assert_int_equal(poll_once(b, node), KV_OK);
	while (b->result.item_count > 0);
	return buf_cstr(&b->events);
}

/** Names the default bucket. The simulator's check of the catalog is told of the request. */
static void name_bucket(struct bed *b, struct bucket_policy policy)
{
	struct sim_catalog *c = &b->sim->catalog;
	struct catalog_ask *ask = &c->asks[c->ask_count++];
	ask->change = (struct catalog_change){
		.kind = CATALOG_BUCKET_CREATE, .name = slice_str("main"), .policy = policy, .rate = c->ask_count};
	const struct msg m = {
		.opcode = OP_CATALOG_CHANGE, .id = c->ask_count, .catalog_change.change = ask->change};
	sim_send(b->sim, sim_client_end(b->sim, sim_admin_client(b->sim)), 0, &m, c->ask_count);
	pass(b, USEC_PER_SEC);
	assert_true(c->newest == 1 && sim_catalog_is_everywhere(b->sim));
}

static void restart(struct bed *b, uint16_t node)
{
	sim_node_crash(&b->sim->nodes[node]);
	sim_node_start(&b->sim->nodes[node]);
	pass(b, 3 * USEC_PER_SEC);
}

static bool count_row(void *count, struct slice key, struct slice value)
{
	(void)value;
	*(uint32_t *)count += key.size > 4 && memcmp(key.data, "feed", 4) == 0;
	return true;
}

static uint32_t feed_rows(const struct bed *b)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < NODES; i++)
		store_mem_foreach(b->sim->nodes[i].store, STORE_META, count_row, &count);
	return count;
}

struct work_done {
	uint64_t ballots, reads;
};

static struct work_done work_done(const struct bed *b)
{
	struct work_done sum = {0};
	for (uint32_t i = 0; i < NODES; i++) {
		for (uint32_t j = 0; j < b->sim->options.core_count; j++) {
			sum.ballots += b->sim->nodes[i].cores[j].core->stats.ballots;
			sum.reads += b->sim->nodes[i].cores[j].core->stats.watch_reads;
		}
	}
	return sum;
}

/* ---- tests ---- */

static void only_a_watched_bucket_has_a_journal_and_only_for_a_while(void **state)
{
	struct bed *b = *state;
	put_many(b, 10);
	assert_int_equal(feed_rows(b), 0);
	assert_string_equal(drain(b, 0), "");
	put_many(b, 10);
	assert_true(feed_rows(b) >= 20);
	pass(b, WATCH_IDLE_US + FEED_LINGER_US + 5 * USEC_PER_SEC);
	assert_int_equal(feed_rows(b), 0);
	put(b, "w/0", NULL);
	assert_int_equal(feed_rows(b), 0);
	drain(b, 1);
	assert_true(b->counts[WATCH_RESYNC] == 1 && b->counts[WATCH_PUT] == 9 && b->counts[WATCH_SYNCED] == 1);
}

static void an_event_takes_less_than_twice_the_write(void **state)
{
	struct bed *b = *state;
	put(b, "w/a", "1");
	drain(b, 1);
	for (uint32_t i = 0; i < 10; i++) {
		start_poll(b, 1);
		pass(b, 100 * USEC_PER_MSEC);
		usec_t began_us = b->sim->now_us;
		put(b, "w/a", "2");
		await(b, is_polled);
		assert_int_equal(b->result.item_count, 1);
		assert_in_range(b->polled_us - began_us, 1, 2 * (b->written_us - began_us));
	}
}

static void a_cursor_survives_the_restart_of_every_node(void **state)
{
	struct bed *b = *state;
	put(b, "w/gone", "1");
	drain(b, 0);
	put(b, "w/gone", NULL);
	put(b, "other", "1");
	for (uint32_t i = 0; i < NODES; i++)
		restart(b, (uint16_t)i);
	assert_string_equal(drain(b, 2), "delete w/gone; ");
}

static void a_watch_that_changes_nodes_after_each_event_repeats_none(void **state)
{
	struct bed *b = *state;
	drain(b, 0);
	for (uint32_t i = 0; i < 20; i++) {
		char key[16];
		snprintf(key, sizeof key, "w/%u", i);
		put(b, key, "v");
		pass(b, 20 * USEC_PER_MSEC);
		assert_int_equal(poll_once(b, i % NODES), KV_OK);
	}
	assert_int_equal(b->counts[WATCH_PUT], 20);
	assert_string_equal(drain(b, 0), "");
}

static const char *watch_old_ttls(struct bed *b)
{
	start_write(b, "w/long-ago", "1", 100);
	start_write(b, "w/soon", "1", 8000);
	pass(b, 3 * USEC_PER_SEC);
	assert_string_equal(drain(b, 0), "");
	pass(b, 5 * USEC_PER_SEC);
	return drain(b, 0);
}

static void a_ttl_from_before_the_watch_ends_with_an_event(void **state)
{
	assert_string_equal(watch_old_ttls(*state), "expire w/soon; ");
}

static void keys_that_expire_faster_than_the_disks_write_cost_a_ballot_and_a_read_each(void **state)
{
	enum { KEYS = 3000, TTL_MS = 3000 };
	struct bed *b = *state;
	drain(b, 0);
	for (uint32_t i = 0; i < KEYS; i++) {
		char key[16];
		snprintf(key, sizeof key, "w/%u", i);
		start_write(b, key, "v", TTL_MS);
		if (i % 300 == 299)
			await(b, is_written);
	}
	for (uint32_t puts = 0; puts < KEYS; puts = b->counts[WATCH_PUT])
		assert_int_equal(poll_once(b, 0), KV_OK);
	struct work_done before = work_done(b);
	b->sim->options.disk_min_us = 20 * USEC_PER_MSEC;
	b->sim->options.disk_max_us = 150 * USEC_PER_MSEC;
	for (uint32_t polls = 0; b->counts[WATCH_EXPIRE] + b->counts[WATCH_DELETE] < KEYS; polls++) {
		assert_in_range(polls, 0, KEYS);
		assert_int_equal(poll_once(b, 0), KV_OK);
	}
	struct work_done after = work_done(b);
	assert_in_range(after.ballots - before.ballots, KEYS, KEYS * 3 / 2);
	assert_in_range(after.reads - before.reads, KEYS, KEYS * 3 / 2);
}

static void retention_by_time_ends_in_a_resync(void **state)
{
	struct bed *b = *state;
	name_bucket(b, (struct bucket_policy){.retention_ms = 60000});
	put(b, "w/a", "1");
	drain(b, 0);
	pass(b, 2 * WATCH_IDLE_US);
	put(b, "w/b", "2");
	pass(b, 50 * USEC_PER_SEC);
	CLEANUP(buf_release) struct buf old = BUF_INIT;
	buf_append_slice(&old, buf_slice(&b->cursor));
	assert_string_equal(drain(b, 1), "put w/b=2; ");
	pass(b, 20 * USEC_PER_SEC);
	assert_string_equal(drain(b, 2), "");
	buf_clear(&b->cursor);
	buf_append_slice(&b->cursor, buf_slice(&old));
	assert_string_equal(drain(b, 3), "resync; put w/a=1; put w/b=2; synced; ");
}

static void retention_by_size_ends_in_a_resync(void **state)
{
	struct bed *b = *state;
	name_bucket(b, (struct bucket_policy){.retention_bytes = 2000});
	drain(b, 0);
	put_many(b, 300);
	pass(b, USEC_PER_SEC);
	assert_in_range(feed_rows(b), NODES * 30, NODES * 50);
	drain(b, 1);
	assert_true(b->counts[WATCH_RESYNC] == 1 && b->counts[WATCH_PUT] == 300);
}

static void stall(struct bed *b)
{
	drain(b, 0);
	put_many(b, 2 * WATCH_DIRTY_MAX);
	drain(b, 0);
}

static void a_stalled_watcher_catches_up_from_the_journals(void **state)
{
	struct bed *b = *state;
	stall(b);
	assert_int_equal(b->counts[WATCH_RESYNC], 0);
	assert_in_range(b->counts[WATCH_PUT], 2 * WATCH_DIRTY_MAX, 2 * WATCH_DIRTY_MAX + 2);
}

/* ---- a node that returns ---- */

enum { BACKLOG = 1500 }; /* more than a page */

/** As drain, by a new process that has only the cursor. */
static const char *resume(struct bed *b, uint16_t node)
{
	b->watch.watch.id += 2;
	return drain(b, node);
}

static void begin_watching(struct bed *b)
{
	drain(b, 0);
	pass(b, USEC_PER_SEC);
}

static void expect_no_repeat_after_return(struct bed *b, uint16_t node)
{
	sim_node_start(&b->sim->nodes[node]);
	for (uint16_t i = 0; i < NODES; i++) {
		assert_string_equal(resume(b, i), "");
		pass(b, 2 * USEC_PER_SEC);
	}
}

static void the_writes_that_each_node_missed_in_turn_are_not_repeated(void **state)
{
	struct bed *b = *state;
	begin_watching(b);
	for (uint16_t node = 1; node <= 2; node++) {
		sim_node_crash(&b->sim->nodes[node]);
		pass(b, 3 * USEC_PER_SEC);
		put_many(b, node == 1 ? BACKLOG : 50);
		resume(b, 0);
		assert_true(b->counts[WATCH_PUT] >= (node == 1 ? BACKLOG : 50));
		expect_no_repeat_after_return(b, node);
	}
}

/** Leaves node 1 down, with notes that the consumer could not read. */
static void read_without_node_1(struct bed *b, uint32_t count)
{
	begin_watching(b);
	put_many(b, count);
	pass(b, USEC_PER_SEC);
	sim_node_crash(&b->sim->nodes[1]);
	pass(b, 3 * USEC_PER_SEC);
	resume(b, 0);
	assert_true(b->counts[WATCH_PUT] >= count);
}

static void the_notes_that_a_node_took_down_with_it_are_not_repeated(void **state)
{
	struct bed *b = *state;
	read_without_node_1(b, BACKLOG);
	expect_no_repeat_after_return(b, 1);
}

/** Hands the consumer its cursor with NODE at POSITION and in STATE. */
static void edit_cursor(struct bed *b, uint16_t node, enum cursor_state state, hlc_t position)
{
	CLEANUP(buf_release) struct buf edited = BUF_INIT;
	struct cursor c;
	assert_true(cursor_decode(buf_slice(&b->cursor), &c));
	c.nodes[node] = (struct cursor_node){.state = (uint8_t)state, .position = position};
	c.ahead_count = 0;
	cursor_encode(&c, &edited);
	buf_clear(&b->cursor);
	buf_append_slice(&b->cursor, buf_slice(&edited));
}

/** Returns how many events follow when a second node turns out to have lost notes just after those of node 1 were skipped. */
static uint32_t lose_a_node_after_skips(struct bed *b)
{
	struct cursor c;
	read_without_node_1(b, 40);
	sim_node_start(&b->sim->nodes[1]);
	pass(b, 3 * USEC_PER_SEC);
	b->watch.watch.id += 2;
	start_poll(b, 0);
	pass(b, 500 * USEC_PER_MSEC);
	put(b, "w/ends-the-poll", "v");
	await(b, is_polled);
	assert_true(cursor_decode(buf_slice(&b->cursor), &c));
	assert_true(c.late.until != 0 && c.late.node == 1);
	edit_cursor(b, 2, CURSOR_HOLE, c.nodes[2].position);
	resume(b, 0);
	assert_int_equal(b->counts[WATCH_RESYNC], 0);
	return b->counts[WATCH_PUT];
}

static void skipped_notes_are_read_again_when_a_second_node_lacks(void **state)
{
	struct bed *b = *state;
	assert_true(lose_a_node_after_skips(b) >= 20); /* node 1 has three keys in four */
	if (!mutant_switch(MUTANT_feednorewind))
		return;
	buf_clear(&b->cursor);
	assert_true(lose_a_node_after_skips(b) <= 1);
	assert_true(mutant_switch(MUTANT_NONE));
}

/**
 * Stores an eventual write of KEY with an old version, so that every note of it looks late. The consumer reads the notes of one node
 * at a time. Returns the number of events.
 */
static uint32_t write_into_the_past(struct bed *b, const char *key)
{
	struct cursor c;
	begin_watching(b);
	struct msg m = {.opcode = OP_PUT};
	m.request = (struct msg_request){.key = slice_str(key),
					 .value = slice_str("v"),
					 .level = LEVEL_EVENTUAL,
					 .acks = ACKS_ALL,
					 .rid = {.client = 7, .seq = b->asked},
					 .t0 = core_clock(b->sim->nodes[0].cores[0].core),
					 .deadline_ms = 5000};
	drain(b, 0);
	drain(b, 0);
	assert_true(cursor_decode(buf_slice(&b->cursor), &c));
	b->open++;
	send_to(b, 0, m);
	await(b, is_written);
	uint32_t events = 0;
	for (uint16_t read = 0; read < NODES; read++) {
		hlc_t now = core_clock(b->sim->nodes[0].cores[0].core);
		for (uint16_t node = 0; node < NODES; node++)
			edit_cursor(b, node, CURSOR_READING, node == read ? c.nodes[node].position : now);
		b->watch.watch.id += 2;
		buf_clear(&b->events);
		start_poll(b, 0);
		pass(b, 100 * USEC_PER_MSEC);
		put(b, "w/ends-the-poll", "v");
		await(b, is_polled);
		events += strstr(buf_cstr(&b->events), key) != NULL;
	}
	return events;
}

static void an_old_write_that_reaches_its_replicas_one_by_one_is_delivered(void **state)
{
	struct bed *b = *state;
	assert_int_equal(write_into_the_past(b, "w/old"), 2); /* one of three notes is skipped */
	if (!mutant_switch(MUTANT_feedskipall))
		return;
	assert_int_equal(write_into_the_past(b, "w/lost"), 0);
	assert_true(mutant_switch(MUTANT_NONE));
}

static bool is_not_asking(const struct sim *sim) { return !sim->admin.busy; }

static void change(struct bed *b, struct msg_change what)
{
	admin_ask(b->sim, &b->sim->nodes[0], what);
	await(b, is_not_asking);
}

static void replace_node_3(struct bed *b)
{
	struct slice address = slice_str(b->sim->nodes[SPARE].address);
	change(b, (struct msg_change){.kind = NODE_ADD, .node = NODE_NONE, .address = address});
	change(b, (struct msg_change){.kind = NODE_LEAVE, .node = 3});
	change(b, (struct msg_change){.kind = CHANGE_COMMIT, .node = NODE_NONE});
	for (uint32_t i = 0; i < 60 && b->sim->maps.newest->desc.nodes[3].state != NODE_REMOVED; i++)
		pass(b, USEC_PER_SEC);
	assert_int_equal(b->sim->maps.newest->desc.nodes[3].state, NODE_REMOVED);
}

static void replacing_a_node_causes_no_event(void **state)
{
	struct bed *b = *state;
	drain(b, 0);
	put_many(b, 50);
	drain(b, 0);
	drain(b, 0);
	replace_node_3(b);
	put(b, "w/new", "1");
	assert_string_equal(drain(b, SPARE), "put w/new=1; ");
}

/** Node 3 leaves, and the next node on its machine gets its index. Both are read by a watch at node 0 meanwhile. */
static void reuse_index_3(struct bed *b)
{
	replace_node_3(b);
	put(b, "w/between", "1");
	assert_string_equal(drain(b, 0), "put w/between=1; ");
	pass(b, 10 * USEC_PER_SEC);
	drain(b, 0);
	struct slice address = slice_str(b->sim->nodes[3].address);
	change(b, (struct msg_change){.kind = NODE_ADD, .node = NODE_NONE, .address = address});
	change(b, (struct msg_change){.kind = CHANGE_COMMIT, .node = NODE_NONE});
	pass(b, 10 * USEC_PER_SEC);
	assert_int_equal(b->sim->maps.newest->desc.nodes[3].tenure, 1);
}

static uint8_t state_in_cursor(const struct bed *b, node_id node)
{
	struct cursor c;
	assert_true(cursor_decode(buf_slice(&b->cursor), &c));
	return c.nodes[node].state;
}

static void a_cursor_never_takes_a_successor_for_the_node_before_it(void **state)
{
	struct bed *b = *state;
	CLEANUP(buf_release) struct buf early = BUF_INIT;
	drain(b, 0);
	buf_append_slice(&early, buf_slice(&b->cursor));
	reuse_index_3(b);

	/* This cursor is done with the predecessor, so it goes on and reads the successor too. */
	assert_int_equal(state_in_cursor(b, 3), CURSOR_DONE);
	put(b, "w/after", "1");
	assert_string_equal(drain(b, 1), "put w/after=1; ");
	assert_int_equal(state_in_cursor(b, 3), CURSOR_READING);

	/* This one has not read the predecessor's last notes. */
	buf_clear(&b->cursor);
	buf_append_slice(&b->cursor, buf_slice(&early));
	drain(b, 2);
	assert_int_equal(b->counts[WATCH_RESYNC], 1);
}

static bool is_resized(const struct sim *sim)
{
	return !sim->maps.newest->desc.resizing && maps_are_settled(&sim->maps) && sim_maps_are_known(sim);
}

static void set_factor(struct bed *b, uint32_t replicas)
{
	change(b, (struct msg_change){.kind = CHANGE_REPLICAS, .node = NODE_NONE, .replicas = replicas});
	change(b, (struct msg_change){.kind = CHANGE_COMMIT, .node = NODE_NONE});
	await(b, is_resized);
	assert_int_equal(map_row_size(&b->sim->maps.newest->desc, 0), replicas);
}

static bool stop_at_row(void *found, struct slice key, struct slice value)
{
	(void)key;
	(void)value;
	*(bool *)found = true;
	return false;
}

static bool node_3_is_empty(const struct sim *sim)
{
	bool found = false;
	store_mem_foreach(sim->nodes[3].store, STORE_DATA, stop_at_row, &found);
	return !found;
}

/* Only node 3 has noted its share of the deletions. They are purged before the new replicas could copy and note them. */
static void a_higher_factor_does_not_excuse_the_loss_of_the_only_notes(void **state)
{
	struct bed *b = *state;
	set_factor(b, 1);
	put_many(b, 20);
	assert_false(node_3_is_empty(b->sim));
	drain(b, 0);
	for (uint32_t i = 0; i < 20; i++) {
		char key[16];
		snprintf(key, sizeof key, "w/%u", i);
		put(b, key, NULL);
	}
	await(b, node_3_is_empty);
	set_factor(b, 3);
	replace_node_3(b);
	assert_string_equal(drain(b, SPARE), "resync; synced; ");
}

static void a_node_without_a_quorum_sends_the_watcher_away(void **state)
{
	struct bed *b = *state;
	drain(b, 0);
	sim_node_crash(&b->sim->nodes[3]);
	pass(b, FEED_SILENT_US + USEC_PER_SEC);
	assert_int_equal(poll_once(b, 0), KV_OK);
	sim_node_crash(&b->sim->nodes[2]);
	pass(b, FEED_SILENT_US + USEC_PER_SEC);
	assert_int_equal(poll_once(b, 0), KV_UNAVAILABLE);
}

static void a_wait_ends_soon_after_its_node_has_lost_the_quorum(void **state)
{
	struct bed *b = *state;
	b->poll = send_to(
		b, 0, (struct msg){.opcode = OP_WAIT, .request = {.key = slice_str("k"), .deadline_ms = 30000}});
	pass(b, USEC_PER_SEC);
	for (uint32_t i = 1; i < NODES; i++)
		sim_node_crash(&b->sim->nodes[i]);
	pass(b, WAIT_RECHECK_US + 2 * WATCH_IMPAIRED_US);
	assert_true(b->poll == 0 && b->result.status == KV_UNAVAILABLE);
}

/** Waits for COUNT keys that exist, at node 0. Returns the most reads that one core had in flight. */
static uint32_t most_reads_of(struct bed *b, uint32_t count)
{
	uint32_t most = 0;
	for (uint32_t i = 0; i < count; i++) {
		char key[16];
		snprintf(key, sizeof key, "w/%u", i);
		b->open++;
		send_to(b, 0,
			(struct msg){.opcode = OP_WAIT, .request = {.key = slice_str(key), .deadline_ms = 30000}});
	}
	for (usec_t end_us = b->sim->now_us + 60 * USEC_PER_SEC; b->open > 0;) {
		assert_true(sim_step(b->sim, end_us));
		for (uint32_t i = 0; i < b->sim->options.core_count; i++) {
			const struct feed *feed = b->sim->nodes[0].cores[i].core->feed;
			most = MAX(most, feed->reads.sent_count);
		}
	}
	return most;
}

static void few_large_values_are_read_at_a_time(void **state)
{
	enum { KEYS = 40, LARGE = FEED_READ_BYTES / 8 };
	static char value[LARGE + 1];
	struct bed *b = *state;
	put_many(b, KEYS);
	assert_true(most_reads_of(b, KEYS) > 8);
	memset(value, 'v', LARGE);
	for (uint32_t i = 0; i < KEYS; i++) {
		char key[16];
		snprintf(key, sizeof key, "w/%u", i);
		put(b, key, value);
	}
	most_reads_of(b, KEYS); /* the cores learn the size */
	assert_in_range(most_reads_of(b, KEYS), FEED_READS_MIN, 8);
}

static void a_bucket_without_an_index_is_listed_by_partition(void **state)
{
	struct bed *b = *state;
	name_bucket(b, (struct bucket_policy){.no_index = true});
	put_many(b, 40);
	b->watch.watch.initial = true;
	b->watch.limit = 7;
	assert_int_equal(poll_once(b, 0), KV_OK);
	for (uint16_t node = 0; b->counts[WATCH_SYNCED] == 0; node = (uint16_t)((node + 1) % NODES))
		assert_int_equal(poll_once(b, node), KV_OK);
	assert_int_equal(b->counts[WATCH_PUT], 40);
}

/* The simulated disk shows a write at once, so this can only see that the listing waits. */
static void a_listing_waits_for_writes_that_were_noted_before_it(void **state)
{
	struct bed *b = *state;
	drain(b, 0);
	b->sim->options.disk_min_us = b->sim->options.disk_max_us = 300 * USEC_PER_MSEC;
	start_write(b, "w/a", "1", 0);
	pass(b, 20 * USEC_PER_MSEC);
	b->sim->options.disk_min_us = b->sim->options.disk_max_us = 2000;
	buf_clear(&b->cursor);
	b->watch.watch.initial = true;
	assert_int_equal(poll_once(b, 0), KV_OK);
	assert_int_equal(b->open, 1);
	assert_int_equal(poll_once(b, 0), KV_OK);
	assert_string_equal(buf_cstr(&b->events), "put w/a=1; synced; ");
	assert_int_equal(b->open, 0);
}

static void transaction_records_cannot_be_watched_or_waited_for(void **state)
{
	struct bed *b = *state;
	uint8_t bytes[TXN_RECORD_KEY_SIZE];
	struct slice key = txn_record_key((struct request_id){1, 2}, bytes);
	b->watch = (struct msg_request){.bucket = TXN_BUCKET, .prefix = key, .watch = {.id = 1, .one_key = true}};
	assert_int_equal(poll_once(b, 0), KV_REFUSED);
	b->poll = send_to(b, 0,
			  (struct msg){.opcode = OP_WAIT,
				       .request = {.bucket = TXN_BUCKET, .key = key, .deadline_ms = POLL_MS}});
	await(b, is_polled);
	assert_int_equal(b->result.status, KV_REFUSED);
}

static void a_foreign_or_damaged_cursor_is_refused(void **state)
{
	struct bed *b = *state;
	drain(b, 0);
	b->watch.prefix = slice_str("x/");
	assert_int_equal(poll_once(b, 0), KV_INVALID);
	b->watch.prefix = slice_str("w/");
	b->cursor.data[b->cursor.size / 2] ^= 1;
	assert_int_equal(poll_once(b, 0), KV_INVALID);
}

static void a_wait_returns_with_the_write_at_every_node(void **state)
{
	struct bed *b = *state;
	for (uint32_t node = 0; node < NODES; node++) {
		struct msg m = {.opcode = OP_WAIT};
		m.request = (struct msg_request){.key = slice_str("k"),
						 .has_expected = true,
						 .expected = b->result.version,
						 .deadline_ms = 30000};
		b->poll = send_to(b, (uint16_t)node, m);
		pass(b, WAIT_RECHECK_US * 5 / 4);
		assert_true(b->poll != 0);
		put(b, "k", "v");
		await(b, is_polled);
		assert_true(b->result.status == KV_OK && version_less(m.request.expected, b->result.version));
		assert_true(b->polled_us < b->written_us + 20 * USEC_PER_MSEC);
	}
	assert_int_equal(feed_rows(b), 0);
}

/* Seeded bugs that random runs hide, because their keys are few and are read all the time. */
static void those_two_stories_notice_their_seeded_bugs(void **state)
{
	struct bed *b = *state;
	bool built = mutant_switch(MUTANT_feedoldttl);
	assert_string_equal(watch_old_ttls(b), built ? "" : "expire w/soon; ");
	if (!built)
		return;
	assert_true(mutant_switch(MUTANT_feedoverflow));
	stall(b);
	assert_true(b->counts[WATCH_PUT] <= WATCH_DIRTY_MAX);
	assert_true(mutant_switch(MUTANT_NONE));
}

static void the_delete_of_an_absent_key_makes_no_event(void **state)
{
	struct bed *b = *state;
	char key[16], event[32];
	drain(b, 1);
	for (uint32_t i = 0; i < 8; i++) {
		if (i == 4) {
			sim_node_crash(&b->sim->nodes[3]);
			pass(b, 3 * USEC_PER_SEC);
		}
		snprintf(key, sizeof key, "w/%u", i);
		start_poll(b, 1);
		put(b, key, NULL);
		await(b, is_polled);
		assert_int_equal(b->result.item_count, 0);

		put(b, key, "v");
		put(b, key, NULL);
		snprintf(event, sizeof event, "delete %s; ", key);
		assert_string_equal(drain(b, 1), event);

		put(b, key, NULL);
		put(b, key, NULL);
		assert_string_equal(drain(b, 1), "");
	}
	sim_node_start(&b->sim->nodes[3]);
	pass(b, 6 * USEC_PER_SEC);
	assert_string_equal(drain(b, 1), "");
}

/** Writes BUSY through node 0 again and again, and polls there, until KEY has an event. */
static void await_beside(struct bed *b, const char *busy, const char *key)
{
	char event[32];
	snprintf(event, sizeof event, "put %s=", key);
	usec_t end_us = b->sim->now_us + 20 * TRIP_US;

	buf_clear(&b->events);
	while (!strstr(buf_cstr(&b->events), event)) {
		assert_true(b->sim->now_us < end_us);
		if (b->open == 0)
			start_write(b, busy, "v", 0);
		if (b->poll == 0)
			start_poll(b, 0);
		pass(b, USEC_PER_MSEC);
	}
}

/* Node 0 reads a busy key that it holds in one round trip, and a key that another node has noted first in two. */
static void a_busy_key_does_not_hold_back_a_distant_one(void **state)
{
	static const char *const busy[] = {"w/ba", "w/bb", "w/bc"}; /* with different replicas */
	enum { KEYS_EACH = 12 };
	struct bed *b = *state;
	drain(b, 0);

	for (uint32_t i = 0; i < ARRAY_SIZE(busy) * KEYS_EACH; i++) {
		char key[16];
		snprintf(key, sizeof key, "w/%u", i);
		start_write_at(b, (uint16_t)(1 + i % (NODES - 1)), key, "v", 0);
		await_beside(b, busy[i / KEYS_EACH], key);
	}
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	static const struct CMUnitTest tests[] = {
		TEST(only_a_watched_bucket_has_a_journal_and_only_for_a_while),
		TEST(an_event_takes_less_than_twice_the_write),
		TEST(a_cursor_survives_the_restart_of_every_node),
		TEST(a_watch_that_changes_nodes_after_each_event_repeats_none),
		TEST(a_ttl_from_before_the_watch_ends_with_an_event),
		TEST(keys_that_expire_faster_than_the_disks_write_cost_a_ballot_and_a_read_each),
		TEST(retention_by_time_ends_in_a_resync),
		TEST(retention_by_size_ends_in_a_resync),
		TEST(a_stalled_watcher_catches_up_from_the_journals),
		TEST(the_writes_that_each_node_missed_in_turn_are_not_repeated),
		TEST(the_notes_that_a_node_took_down_with_it_are_not_repeated),
		TEST(skipped_notes_are_read_again_when_a_second_node_lacks),
		TEST(an_old_write_that_reaches_its_replicas_one_by_one_is_delivered),
		TEST(replacing_a_node_causes_no_event),
		TEST(a_cursor_never_takes_a_successor_for_the_node_before_it),
		cmocka_unit_test_setup_teardown(a_higher_factor_does_not_excuse_the_loss_of_the_only_notes,
						setup_purging, teardown),
		TEST(a_node_without_a_quorum_sends_the_watcher_away),
		TEST(a_wait_ends_soon_after_its_node_has_lost_the_quorum),
		TEST(the_delete_of_an_absent_key_makes_no_event),
		cmocka_unit_test_setup_teardown(a_busy_key_does_not_hold_back_a_distant_one, setup_distant,
						teardown),
		TEST(few_large_values_are_read_at_a_time),
		TEST(a_bucket_without_an_index_is_listed_by_partition),
		TEST(a_listing_waits_for_writes_that_were_noted_before_it),
		TEST(transaction_records_cannot_be_watched_or_waited_for),
		TEST(a_foreign_or_damaged_cursor_is_refused),
		TEST(a_wait_returns_with_the_write_at_every_node),
		TEST(those_two_stories_notice_their_seeded_bugs),
	};
	return test_run("watch_steps", tests);
}
