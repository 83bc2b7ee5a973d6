/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "replication/cluster/driver.h"
#include "replication/core/core.h"
#include "replication/index/due.h"
#include "replication/replica/partition.h"
#include "storage/keyspace.h"
#include "storage/store_mem.h"
#include "tests/unit/replication/core_cluster.h"

struct moment now_of(const struct cluster *c, node_id i)
{
	return (struct moment){.mono_us = c->mono_us,
			       .wall_us = START_WALL_US + c->mono_us - START_MONO_US + c->nodes[i].wall_us};
}

/* ---- carrying out ---- */

static bool rule_matches(const struct rule *r, node_id from, node_id to, const struct msg *m)
{
	return (r->from == ANY || r->from == from) && (r->to == ANY || r->to == to) &&
	       (r->opcode == ANY || r->opcode == m->opcode) &&
	       (r->kind == FOR_BOTH || (r->kind == FOR_REPLIES) == m->reply);
}

static void frame_send(struct cluster *c, node_id from, node_id to, const struct msg *m)
{
	struct ilist *list = &c->frames;
	if (c->hold_moves && m->opcode == OP_MOVE_OPEN)
		return;
	for (size_t i = 0; i < c->rule_count; i++) {
		if (!rule_matches(&c->rules[i], from, to, m))
			continue;
		if (!c->rules[i].keep)
			return;
		list = &c->kept;
	}
	struct frame *f = xcalloc(1, sizeof *f);
	f->from = from;
	f->to = to;
	host_encode(m, &f->bytes);
	c->nodes[from].sent_bytes += f->bytes.size;
	c->nodes[from].sent_trees += !m->reply && (m->opcode == OP_TREE_LEAVES || m->opcode == OP_TREE_KEYS);
	ilist_push_back(list, &f->link);
}

static void frame_free(struct frame *f)
{
	buf_release(&f->bytes);
	free(f);
}

static void note_timeline(struct told *to, node_id node, const struct msg_timeline *t)
{
	KV_ASSERT(t->span_count <= ARRAY_SIZE(to->spans));
	to->node = node;
	to->timeline = *t;
	memcpy(to->spans, t->spans, t->span_count * sizeof t->spans[0]);
	to->timeline.spans = to->spans;
}

static void note_page(struct cluster *c, const struct msg_result *page)
{
	buf_clear(&c->listed);
	for (uint32_t i = 0; i < page->item_count; i++) {
		buf_append_slice(&c->listed, page->items[i].key);
		buf_append_u8(&c->listed, '=');
		buf_append_slice(&c->listed, page->items[i].value);
		buf_append_u8(&c->listed, ' ');
	}
	buf_clear(&c->cursor);
	buf_append_slice(&c->cursor, page->cursor);
}

static void note_answer(struct cluster *c, node_id node, const struct msg *m)
{
	c->answers++;
	if (m->opcode == OP_EXPLAIN) {
		c->explained = m->explanation;
		for (uint32_t i = 0; i < m->explanation.hint_count; i++)
			c->explained_hints[i] = m->explanation.hints[i];
		for (uint32_t i = 0; i < m->explanation.pair_count; i++)
			c->explained_pairs[i] = m->explanation.pairs[i];
		return;
	}
	c->told_client.timeline.span_count = 0;
	if (opcode_is_client(m->opcode) && m->opcode != OP_MAP && m->result.timeline)
		note_timeline(&c->told_client, node, m->result.timeline);
	c->result = m->result;
	if (opcode_is_client(m->opcode) && m->opcode != OP_MAP && m->result.receipt) {
		c->receipt = *m->result.receipt;
		c->result.receipt = &c->receipt;
	}
	buf_clear(&c->value);
	buf_append_slice(&c->value, m->result.value);
	buf_clear(&c->token);
	buf_append_slice(&c->token, m->result.session);
	if (m->opcode == OP_SCAN || m->opcode == OP_RANGE)
		note_page(c, &m->result);
	if (c->on_answer)
		c->on_answer(c);
}

static void carry_out(struct cluster *c, node_id i)
{
	struct node *n = &c->nodes[i];
	for (size_t k = 0; k < n->actions.count; k++) {
		const struct action *a = &n->actions.items[k];
		if (a->kind == ACT_SEND)
			frame_send(c, i, a->send.to, a->send.msg);
		else if (a->kind == ACT_REPLY)
			note_answer(c, i, a->reply.msg);
		else if (a->kind == ACT_TRACE && c->trace_count < TRACES)
			note_timeline(&c->traces[c->trace_count++], i, a->trace.timeline);
		else if (a->kind == ACT_READ || a->kind == ACT_WRITE || a->kind == ACT_DROP || a->kind == ACT_SCAN)
			ilist_push_back(&n->jobs, &disk_work_new(a)->link);
		else if (a->kind == ACT_SAVE_MAP && c->save_maps && !n->saved)
			n->saved = disk_work_new(a);
		else if (a->kind == ACT_CATALOG && c->save_maps && !n->offered)
			n->offered = disk_work_new(a);
		n->stopped |= a->kind == ACT_STOP;
		n->hurries += a->kind == ACT_HURRY;
		c->saves += a->kind == ACT_SAVE_MAP;
	}
	actions_reset(&n->actions);
}

static void stall_due_build(struct due *d)
{
	for (uint32_t p = 0; p < d->count; p++)
		d->of[p].state = DUE_BUILDING;
	d->settled = true;
}

void step(struct cluster *c, node_id i, struct node_event *ev)
{
	if (c->lacks_due_index)
		stall_due_build(c->nodes[i].core->due);
	ev->now = now_of(c, i);
	node_core_step(c->nodes[i].core, ev, &c->nodes[i].actions);
	carry_out(c, i);
}

void tell(struct cluster *c, node_id from, node_id to, const struct msg *m)
{
	struct node_event ev = {.kind = EV_MESSAGE, .message = {.from = from, .msg = m, .arrived_us = c->mono_us}};
	step(c, to, &ev);
}

static void frame_deliver(struct cluster *c, const struct frame *f)
{
	struct arena arena = ARENA_INIT(0);
	struct msg m;
	host_decode(buf_slice(&f->bytes), &arena, &m);
	if (c->nodes[f->to].core)
		tell(c, f->from, f->to, &m);
	arena_release(&arena);
}

/** Ends JOB, which is in no list. False if it is NULL. */
static bool do_job(struct cluster *c, node_id i, struct disk_work *job)
{
	if (!job)
		return false;
	job->sync = true;
	job->unreadable = job->look && c->nodes[i].unreadable;
	struct node_event ev = disk_work_finish(job, c->nodes[i].store);
	if (job->kind == ACT_SCAN && job->scan.table == DISK_DATA)
		c->nodes[i].records_scanned += job->count;
	if (job->kind == ACT_SCAN && job->scan.table == DISK_DUE)
		c->nodes[i].due_scanned += job->count;
	for (size_t k = 0; job->kind == ACT_WRITE && k < job->op_count; k++)
		c->nodes[i].due_changes +=
			job->ops[k].table == STORE_TREE && job->ops[k].key.data[0] == KEYSPACE_DUE;
	step(c, i, &ev);
	disk_work_free(job);
	return true;
}

static struct disk_work *next_job(struct node *n)
{
	for (struct ilink *l = ilist_first(&n->jobs); l; l = ilist_next(&n->jobs, l)) {
		if (!(disk_work_writes(disk_work_of(l)) ? n->hold_writes : n->hold_reads)) {
			ilist_remove(l);
			return disk_work_of(l);
		}
	}
	return NULL;
}

void do_one_job(struct cluster *c, node_id i)
{
	if (do_job(c, i, disk_work_of(ilist_pop_front(&c->nodes[i].jobs))))
		run(c);
}

void run(struct cluster *c)
{
	for (bool busy = true; busy;) {
		busy = false;
		struct ilink *link = ilist_pop_front(&c->frames);
		if (link) {
			struct frame *f = container_of(link, struct frame, link);
			frame_deliver(c, f);
			frame_free(f);
			busy = true;
		}
		for (node_id i = 0; i < c->node_count; i++) {
			busy |= do_job(c, i, TAKE_PTR(c->nodes[i].saved));
			busy |= do_job(c, i, TAKE_PTR(c->nodes[i].offered));
			busy |= do_job(c, i, next_job(&c->nodes[i]));
		}
	}
}

void pass(struct cluster *c, usec_t us)
{
	for (usec_t end_us = c->mono_us + us; c->mono_us < end_us;) {
		c->mono_us += MIN(TICK_US, end_us - c->mono_us);
		for (node_id i = 0; i < c->node_count; i++) {
			struct node_event ev = {.kind = EV_TICK,
						.tick = {.disk_low = c->nodes[i].disk_low,
							 .disk_frozen = c->nodes[i].disk_frozen,
							 .disk_exhausted = c->nodes[i].disk_exhausted}};
			if (c->nodes[i].core)
				step(c, i, &ev);
		}
		run(c);
	}
}

void drop(struct cluster *c, node_id from, node_id to, uint16_t opcode, int kind)
{
	assert_true(c->rule_count < RULES);
	c->rules[c->rule_count++] = (struct rule){.from = from, .to = to, .opcode = opcode, .kind = kind};
}

void keep(struct cluster *c, node_id from, node_id to, uint16_t opcode, int kind)
{
	drop(c, from, to, opcode, kind);
	c->rules[c->rule_count - 1].keep = true;
}

void heal(struct cluster *c) { c->rule_count = 0; }

void release_kept(struct cluster *c)
{
	struct ilink *link;
	while ((link = ilist_pop_front(&c->kept)))
		ilist_push_back(&c->frames, link);
	run(c);
}

/* ---- life ---- */

void start_node(struct cluster *c, node_id i, const struct map_desc *map)
{
	struct node *n = &c->nodes[i];
	struct core_config config = host_config(i, ++n->incarnation, map);
	config.keeps_spare = c->keeps_spare;
	config.hlc_limit = disk_hlc_limit(n->store, 1);
	config.hints_max = c->hints_max;
	config.record_cache_bytes = c->record_cache_bytes;
	config.one_read = c->digest_key != 0;
	config.digest_secret = (struct digest_secret){{c->digest_key + i, n->incarnation}, now_of(c, i).wall_us};
	config.slow_us = c->slow_us;
	config.gc_grace_ms = c->gc_grace_ms;
	config.gc_interval_us = c->gc_interval_us;
	assert_int_equal(disk_replay(n->store), KV_OK);
	n->core = node_core_new(&config);
	n->core->driver->next_us = USEC_NEVER; /* the test changes the map */
	node_core_start(n->core, now_of(c, i), &n->actions);
	carry_out(c, i);
}

void crash(struct cluster *c, node_id i)
{
	struct node *n = &c->nodes[i];
	node_core_free(n->core);
	n->core = NULL;
	disk_work_free_all(&n->jobs);
	disk_work_free(TAKE_PTR(n->saved));
	disk_work_free(TAKE_PTR(n->offered));
}

/* ---- maps ---- */

static void next_epoch(struct cluster *c)
{
	c->map.epoch++;
	for (uint32_t p = 0; p < PARTITIONS; p++)
		c->epochs[p] = c->map.epoch;
}

void begin_move(struct cluster *c, const node_id next[REPLICAS])
{
	next_epoch(c);
	for (uint16_t p = 0; p < PARTITIONS; p++) {
		struct map_move *move = &c->moves[p];
		*move = (struct map_move){.partition = p, .old_count = REPLICAS, .new_count = REPLICAS};
		memcpy(move->old_row, c->rows + (size_t)p * REPLICAS, sizeof c->rows[0] * REPLICAS);
		memcpy(move->new_row, next, sizeof next[0] * REPLICAS);
		move->session.bytes[0] = (uint8_t)c->map.epoch;
		move->session.bytes[1] = (uint8_t)p;
		move->session.bytes[15] = 1;
	}
	c->map.moves = c->moves;
	c->map.move_count = PARTITIONS;
}

void give_up_move(struct cluster *c)
{
	next_epoch(c);
	c->map.move_count = 0;
}

void end_move(struct cluster *c)
{
	for (uint32_t p = 0; p < PARTITIONS; p++)
		memcpy(c->rows + (size_t)p * REPLICAS, c->moves[p].new_row, sizeof c->rows[0] * REPLICAS);
	give_up_move(c);
}

void give_map(struct cluster *c, node_id i)
{
	step(c, i, &(struct node_event){.kind = EV_MAP_SAVED, .map.map = &c->map});
}

void give_map_to_all(struct cluster *c)
{
	for (node_id i = 0; i < c->node_count; i++) {
		if (c->nodes[i].core)
			give_map(c, i);
	}
	run(c);
}

void join(struct cluster *c, node_id i, hlc_t fence)
{
	struct node *n = &c->nodes[i];
	n->core->out = &n->actions;
	core_observe(n->core, fence); /* as from the response that names it */
	for (uint16_t p = 0; p < PARTITIONS; p++)
		partition_join(n->core, p, VERSION_NONE);
	n->core->out = NULL;
	carry_out(c, i);
	run(c);
}

struct cluster *cluster_make(uint32_t node_count)
{
	struct cluster *c = xcalloc(1, sizeof *c);
	c->node_count = node_count;
	c->mono_us = START_MONO_US;
	ilist_init(&c->frames);
	ilist_init(&c->kept);
	c->looks = xmalloc(sizeof *c->looks);
	ilist_init(c->looks);
	c->map = host_map(node_count, /* stride= */ 0, c->map_nodes, c->rows, c->epochs);
	for (node_id i = 0; i < NODES; i++) {
		actions_init(&c->nodes[i].actions);
		ilist_init(&c->nodes[i].jobs);
		c->nodes[i].store = store_mem_new(i);
	}
	return c;
}

struct cluster *cluster_new(uint32_t node_count, uint64_t hints_max)
{
	struct cluster *c = cluster_make(node_count);
	c->hints_max = hints_max;
	for (node_id i = 0; i < node_count; i++)
		start_node(c, i, &c->map);
	pass(c, USEC_PER_SEC);
	for (node_id i = 0; i < node_count; i++)
		assert_true(node_core_is_ready(c->nodes[i].core));
	return c;
}

void frames_free(struct ilist *frames)
{
	struct ilink *link;
	while ((link = ilist_pop_front(frames)))
		frame_free(container_of(link, struct frame, link));
}

void cluster_free(struct cluster *c)
{
	for (node_id i = 0; i < NODES; i++) {
		struct node *n = &c->nodes[i];
		crash(c, i);
		actions_release(&n->actions);
		store_close(n->store);
	}
	disk_work_free_all(c->looks);
	free(c->looks);
	frames_free(&c->frames);
	frames_free(&c->kept);
	buf_release(&c->value);
	buf_release(&c->token);
	buf_release(&c->listed);
	buf_release(&c->cursor);
	free(c);
}

/* ---- what tests say ---- */

struct disk_key data_key(const char *key)
{
	uint64_t hash = key_hash(slice_str(key));
	return (struct disk_key){.table = DISK_DATA,
				 .partition = hash_partition(hash, PARTITIONS),
				 .leaf = hash_leaf(hash, PARTITIONS),
				 .key = slice_str(key)};
}

void row_put(struct node *n, const struct disk_put *put) { disk_apply(n->store, put, 1); }

void row_damage(struct node *n, const struct disk_key *key, size_t at)
{
	struct disk_work *row = disk_work_read(key);
	disk_work_carry_out(row, n->store);
	assert_true(row->found);
	row->value.data[at % row->value.size] ^= 1;
	row_put(n, &(struct disk_put){.key = *key, .value = buf_slice(&row->value)});
	disk_work_free(row);
}

static const struct disk_work *look(const struct cluster *c, node_id i, struct disk_work *work)
{
	disk_work_carry_out(work, c->nodes[i].store);
	ilist_push_back(c->looks, &work->link);
	return work;
}

const struct disk_work *rows_on_disk(const struct cluster *c, node_id i, struct disk_scan scan)
{
	scan.rows_max = scan.bytes_max = UINT32_MAX;
	return look(c, i, disk_work_scan(&scan));
}

struct record on_disk(const struct cluster *c, node_id i, const char *key)
{
	struct disk_key at = data_key(key);
	const struct disk_work *row = look(c, i, disk_work_read(&at));
	struct record rec = {0};
	if (row->found)
		assert_int_equal(record_decode(buf_slice(&row->value), &rec), KV_OK);
	return rec;
}

struct core_stats stats_of(const struct cluster *c, node_id i)
{
	struct core_stats stats;
	node_core_stats(c->nodes[i].core, &stats);
	return stats;
}

void ask(struct cluster *c, node_id i, uint16_t opcode, const char *key, const char *value, struct msg_request more)
{
	struct msg m = {.opcode = opcode, .id = 1, .request = more};
	m.request.key = slice_str(key);
	if (value)
		m.request.value = slice_str(value);
	struct node_event ev = {.kind = EV_REQUEST,
				.request = {.client = CLIENT, .msg = &m, .arrived_us = c->mono_us}};
	step(c, i, &ev);
	run(c);
}

enum kv_status call(struct cluster *c, node_id i, uint16_t opcode, const char *key, const char *value,
		    struct msg_request more)
{
	uint32_t before = c->answers;
	ask(c, i, opcode, key, value, more);
	for (uint32_t k = 0; k < 200 && c->answers == before; k++)
		pass(c, TICK_US);
	assert_int_equal(c->answers, before + 1);
	return c->result.status;
}

void assert_reads(struct cluster *c, node_id i, const char *key, const char *value)
{
	enum kv_status status = call(c, i, OP_GET, key, NULL, strong);
	assert_int_equal(status, value ? KV_OK : KV_NOT_FOUND);
	if (value)
		assert_slice_equal(buf_slice(&c->value), slice_str(value));
}

hlc_t clock_of(const struct cluster *c, node_id i) { return hlc_from_wall_us(now_of(c, i).wall_us); }

struct msg replica_msg(const struct cluster *c, uint16_t opcode, const char *key)
{
	struct msg m = {.opcode = opcode, .id = 900000, .epoch = c->map.epoch, .hlc = clock_of(c, 0)};
	m.replica.partition = data_key(key).partition;
	m.replica.read_epoch = c->map.epoch;
	m.replica.key = slice_str(key);
	return m;
}

struct record whole_record(struct version ver, const char *value)
{
	return (struct record){.ver = ver,
			       .org = ver,
			       .strong = true,
			       .has_value = true,
			       .rid = {5, 5},
			       .value = slice_str(value),
			       .value_size = (uint32_t)strlen(value),
			       .value_hash = hash64(slice_str(value))};
}

struct msg kept_msg(const struct cluster *c, struct arena *arena)
{
	struct ilink *link = ilist_first(&c->kept);
	assert_non_null(link);
	*arena = ARENA_INIT(0);
	struct msg m;
	host_decode(buf_slice(&container_of(link, struct frame, link)->bytes), arena, &m);
	return m;
}

uint32_t kept_count(const struct cluster *c)
{
	uint32_t count = 0;
	for (struct ilink *l = ilist_first(&c->kept); l; l = ilist_next(&c->kept, l))
		count++;
	return count;
}

struct msg answer_at(struct cluster *c, node_id from, node_id to, const struct msg *m)
{
	struct msg answer = {0};
	keep(c, to, from, m->opcode, FOR_REPLIES);
	tell(c, from, to, m);
	run(c);
	if (kept_count(c) > 0) {
		struct arena arena;
		answer = kept_msg(c, &arena);
		arena_release(&arena);
	}
	frames_free(&c->kept);
	c->rule_count--;
	return answer;
}

enum replica_answer answer_to(struct cluster *c, const struct msg *m)
{
	return answer_at(c, 2, 0, m).answer.answer;
}
