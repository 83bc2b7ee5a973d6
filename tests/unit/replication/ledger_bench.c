/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "tests/unit/replication/ledger_bench.h"

#include "proto/keyhash.h"

static void add_job(struct bench *b, const struct action *a)
{
	struct disk_work *job = disk_work_new(a);
	ilist_push_back(&b->jobs, &job->link);
	b->job_count++;
	if (!disk_work_writes(job))
		return;
	b->last_puts = 0;
	for (uint32_t i = 0; a->kind == ACT_WRITE && i < job->op_count; i++)
		b->last_puts += job->ops[i].table != STORE_TREE;
	job->sync = b->late || !b->lazy;
	if (!b->late)
		disk_work_carry_out(job, b->store);
}

/** Adds a page to what has been seen. */
static void note_reply(struct bench *b, const struct msg_result *r)
{
	b->replies++;
	b->status = r->status;
	buf_clear(&b->cursor);
	buf_append_slice(&b->cursor, r->cursor);
	for (uint32_t i = 0; i < r->item_count; i++) {
		assert_true(b->seen_count < ITEMS_MAX);
		struct bench_seen *s = &b->seen[b->seen_count++];
		s->item = r->items[i];
		buf_append_slice(&s->key, r->items[i].key);
		buf_append_slice(&s->value, r->items[i].value);
	}
}

void bench_forget_seen(struct bench *b)
{
	for (uint32_t i = 0; i < b->seen_count; i++) {
		buf_release(&b->seen[i].key);
		buf_release(&b->seen[i].value);
	}
	b->seen_count = 0;
}

static void carry_out(struct bench *b)
{
	for (size_t i = 0; i < b->actions.count; i++) {
		const struct action *a = &b->actions.items[i];
		if (a->kind == ACT_WRITE || a->kind == ACT_DROP || a->kind == ACT_READ || a->kind == ACT_SCAN)
			add_job(b, a);
		if (a->kind == ACT_REPLY)
			note_reply(b, &a->reply.msg->result);
		bool is_answer =
			a->kind == ACT_SEND && a->send.msg->reply && opcode_is_replica(a->send.msg->opcode);
		if (is_answer) {
			b->answers++;
			b->answer = a->send.msg->answer.answer;
		}
		b->stopped |= a->kind == ACT_STOP;
	}
	actions_reset(&b->actions);
}

static struct moment now_of(const struct bench *b)
{
	return (struct moment){.mono_us = b->mono_us,
			       .wall_us = START_MS * USEC_PER_MSEC + b->mono_us - START_MONO_US};
}

void bench_step(struct bench *b, struct node_event *ev)
{
	ev->now = now_of(b);
	node_core_step(b->core, ev, &b->actions);
	carry_out(b);
}

static void do_job(struct bench *b, struct disk_work *job)
{
	ilist_remove(&job->link);
	b->job_count--;
	struct node_event ev = disk_work_finish(job, b->store);
	if (disk_work_writes(job) && b->lazy)
		assert_int_equal(store_mem_sync(b->store), KV_OK);
	bench_step(b, &ev);
	disk_work_free(job);
}

/** Does what is to be done, but for the loading of the ledger with all else. */
static void settle(struct bench *b, bool but_ledger)
{
	for (struct ilink *at = ilist_first(&b->jobs); at;) {
		struct disk_work *job = disk_work_of(at);
		bool held = b->hold_scans && job->kind == ACT_SCAN;
		bool late = but_ledger && job->table == DISK_LEDGER;
		if (held || (disk_work_writes(job) ? b->hold_writes : late)) {
			at = ilist_next(&b->jobs, at);
			continue;
		}
		do_job(b, job);
		at = ilist_first(&b->jobs);
	}
}

void bench_one(struct bench *b, struct rng *rng)
{
	if (b->job_count == 0)
		return;
	struct ilink *at = ilist_first(&b->jobs), *write = NULL; /* the first one */
	for (uint64_t skip = rng_below(rng, b->job_count); skip > 0; skip--, at = ilist_next(&b->jobs, at))
		write = !write && disk_work_writes(disk_work_of(at)) ? at : write;
	do_job(b, disk_work_of(write && disk_work_writes(disk_work_of(at)) ? write : at));
}

void bench_settle(struct bench *b) { settle(b, /* but_ledger= */ false); }

/** The others have the same time: until they are heard a new node gives out none. */
static void confirm_clock(struct bench *b)
{
	for (node_id i = 1; i < NODES; i++) {
		struct msg answer = {
			.opcode = OP_HEARTBEAT, .reply = true, .hlc = hlc_from_wall_us(now_of(b).wall_us)};
		answer.shard = b->shard;
		answer.heartbeat.map_epoch = 1;
		struct node_event ev = {.kind = EV_MESSAGE, .message = {i, &answer, b->mono_us}};
		bench_step(b, &ev);
	}
	struct node_event tick = {.kind = EV_TICK};
	bench_step(b, &tick);
}

void bench_begin(struct bench *b)
{
	node_id rows[PARTITIONS * NODES];
	uint64_t epochs[PARTITIONS];
	struct map_node nodes[NODES];
	struct map_desc map = host_map(NODES, /* stride= */ 0, nodes, rows, epochs);
	struct core_config config = host_config(0, ++b->starts, &map);
	config.shard = b->shard;
	config.shard_count = b->shard_count;
	config.buggify_seed = b->buggify;
	assert_int_equal(disk_replay(b->store), KV_OK);
	b->core = node_core_new(&config);
	node_core_start(b->core, now_of(b), &b->actions);
	carry_out(b);
	confirm_clock(b);
	settle(b, /* but_ledger= */ true); /* the clock's limit and the trees, before which nothing is stored */
}

struct bench *bench_new(void) { return bench_new_on(store_mem_new(1)); }

struct bench *bench_new_on(struct store *store)
{
	struct bench *b = xcalloc(1, sizeof *b);
	b->mono_us = START_MONO_US;
	b->shard_count = 1;
	b->store = store;
	actions_init(&b->actions);
	ilist_init(&b->jobs);
	bench_begin(b);
	bench_settle(b);
	return b;
}

void bench_end(struct bench *b)
{
	disk_work_free_all(&b->jobs);
	b->job_count = 0;
	node_core_free(b->core);
	actions_reset(&b->actions);
}

void bench_free(struct bench *b)
{
	bench_end(b);
	bench_forget_seen(b);
	buf_release(&b->cursor);
	actions_release(&b->actions);
	store_close(b->store);
	free(b);
}

void bench_tick(struct bench *b)
{
	struct node_event ev = {.kind = EV_TICK};
	bench_step(b, &ev);
	bench_settle(b);
}

struct core_stats bench_stats(struct bench *b)
{
	struct core_stats stats;
	node_core_stats(b->core, &stats);
	return stats;
}

size_t bench_rows(struct bench *b) { return store_mem_count(b->store, STORE_LEDGER); }

/* ---- writes as peers send them ---- */

struct version bench_version(uint64_t ms) { return (struct version){.hlc = hlc_from_ms(START_MS + ms), .id = 5}; }

struct record bench_value(uint64_t client, uint64_t ms, struct slice value)
{
	return (struct record){.ver = bench_version(ms),
			       .org = bench_version(ms),
			       .rid = {.client = client, .seq = ms + 1},
			       .has_value = true,
			       .value = value,
			       .value_size = (uint32_t)value.size,
			       .value_hash = hash64(value)};
}

struct msg bench_write(struct bench *b, uint16_t opcode, const char *key, const struct record *rec)
{
	struct msg m = {.opcode = opcode, .id = ++b->next_id, .epoch = 1};
	m.replica = (struct msg_replica){.partition = hash_partition(key_hash(slice_str(key)), PARTITIONS),
					 .key = slice_str(key),
					 .deadline_ms = 1000,
					 .read_epoch = 1,
					 .record = *rec};
	return m;
}

void bench_tell(struct bench *b, const struct msg *m)
{
	struct node_event ev = {.kind = EV_MESSAGE, .message = {.from = PEER, .msg = m, .arrived_us = b->mono_us}};
	bench_step(b, &ev);
	bench_settle(b);
}

void bench_push_record(struct bench *b, const char *key, const struct record *rec)
{
	struct msg m = bench_write(b, OP_PUSH, key, rec);
	bench_tell(b, &m);
}

void bench_push(struct bench *b, const char *key, uint64_t client, uint64_t ms, const char *value)
{
	struct record rec = bench_value(client, ms, slice_str(value));
	bench_push_record(b, key, &rec);
}

/* ---- asking ---- */

void bench_ask(struct bench *b, uint16_t partition, struct slice key, struct slice prefix, uint32_t limit)
{
	CLEANUP(buf_release) struct buf cursor = BUF_INIT;
	do {
		struct msg m = {.opcode = OP_LEDGER, .id = ++b->next_id};
		m.request = (struct msg_request){.partition = partition,
						 .key = key,
						 .prefix = prefix,
						 .limit = limit,
						 .cursor = buf_slice(&cursor)};
		struct node_event ev = {.kind = EV_REQUEST,
					.request = {.client = CLIENT, .msg = &m, .arrived_us = b->mono_us}};
		uint32_t replies = b->replies;
		bench_step(b, &ev);
		bench_settle(b);
		assert_int_equal(b->replies, replies + 1);
		buf_clear(&cursor);
		buf_append_slice(&cursor, buf_slice(&b->cursor));
	} while (cursor.size > 0);
}

uint32_t bench_list(struct bench *b, const char *key, uint32_t limit)
{
	bench_forget_seen(b);
	struct slice name = key ? slice_str(key) : slice_of(NULL, 0);
	for (uint16_t p = 0; p < PARTITIONS; p++) {
		if (p % b->shard_count == b->shard && (!key || hash_partition(key_hash(name), PARTITIONS) == p))
			bench_ask(b, p, name, slice_of(NULL, 0), limit);
		assert_int_equal(b->status, KV_OK);
	}
	return b->seen_count;
}

void bench_assert_only(struct bench *b, const char *key, const char *value, uint64_t loser_ms, uint64_t winner_ms,
		       enum ledger_cause cause)
{
	assert_int_equal(bench_list(b, NULL, 0), 1);
	const struct bench_seen *s = &b->seen[0];
	assert_slice_equal(buf_slice(&s->key), slice_str(key));
	assert_slice_equal(buf_slice(&s->value), slice_str(value));
	assert_int_equal(s->item.value_hash, hash64(slice_str(value)));
	assert_int_equal(s->item.ver.hlc, bench_version(loser_ms).hlc);
	assert_int_equal(s->item.ver.id, bench_version(loser_ms).id);
	assert_int_equal(s->item.org.hlc, bench_version(winner_ms).hlc);
	assert_int_equal(s->item.cause, cause);
	assert_false(s->item.tombstone);
}

void bench_conflicts(struct bench *b, uint32_t count, size_t size)
{
	CLEANUP(buf_release) struct buf value = BUF_INIT;
	while (value.size < size)
		buf_append_u8(&value, 'v');
	for (uint32_t i = 0; i < count; i++) {
		char key[32];
		snprintf(key, sizeof key, "key-%05u", i);
		struct record rec = bench_value(1, 0, buf_slice(&value));
		bench_push_record(b, key, &rec);
		bench_push(b, key, 2, 10, "winner");
		b->mono_us += USEC_PER_MSEC; /* so that the first ends first */
	}
}
