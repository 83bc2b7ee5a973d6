/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/pages/clients.h"

#include "collection/operand.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/txn/request.h"

#define PATIENCE_US (200 * USEC_PER_MSEC) /* beyond the deadline */
#define WORK_MAX_US (1200 * USEC_PER_SEC)
#define FLUSHED_US  (3 * USEC_PER_SEC)

enum {
	CALM_DEADLINE_MS = 10000,
	CALM_ATTEMPTS = 50,
	RID_CLIENT = 7000,
	LOST_PCT = 5,
	FLOOD_PCT = 3,
	BULK_ITEMS = 24,
	BULK_TTL_MS = 500
};

static const char *const adds[VALUE_TYPE_COUNT] = {NULL, "hincrby", "sadd", "zadd", "rpush"};
static const char *const removes[VALUE_TYPE_COUNT] = {NULL, "hdel", "srem", "zrem", "lrem"};

struct slice sim_pages_key(enum value_type type, bool side)
{
	static const char *const others[VALUE_TYPE_COUNT] = {"scratch", "hash2", "set2", "zset2", "list2"};
	return slice_str(side || type == VALUE_STRING ? others[type] : value_type_name(type));
}

struct slice sim_pages_flood_key(uint32_t index)
{
	static const char *const keys[SIM_FLOOD_KEYS] = {"flooded list", "flooded set", "flooded list2"};
	return slice_str(keys[index]);
}

static uint32_t below(struct sim_pages_clients *all, uint32_t end)
{
	return (uint32_t)rng_below(&all->sim->rng, end);
}

static enum value_type draw_type(struct sim_pages_clients *all) { return 1 + below(all, VALUE_LIST); }

static void on_timer(struct sim *sim, struct sim_event *event);

static void schedule(struct sim_pages_clients *all, struct sim_pages_client *c, usec_t after_us)
{
	struct sim_event *event = sim_event_new(SIM_FAULT);
	event->fault = on_timer;
	event->client = (uint32_t)(c - all->clients);
	event->token = ++c->turn;
	sim_at(all->sim, event, all->sim->now_us + after_us);
}

/* --- requests --- */

static void send_attempt(struct sim_pages_clients *all, struct sim_pages_client *c)
{
	struct sim *sim = all->sim;
	const struct sim_options *o = &sim->options;
	struct msg_request *r = &c->request.request;
	r->deadline_ms = all->works ? (uint32_t)rng_between(&sim->rng, o->deadline_min_ms, o->deadline_max_ms)
				    : CALM_DEADLINE_MS;
	r->attempt = c->doubt ? c->attempts : 0;
	c->attempts++;
	schedule(all, c, sim_patience_us(sim, r->deadline_ms * USEC_PER_MSEC + PATIENCE_US));
	c->request.id = c->turn;
	sim_send(sim, sim_client_end(sim, (uint32_t)(c - all->clients)),
		 sim_node_left(sim, (uint16_t)below(all, o->node_count)), &c->request, c->turn);
}

/** Sends COUNT steps as a transaction, or the first one by itself. */
static void begin(struct sim_pages_clients *all, struct sim_pages_client *c, uint16_t opcode, uint32_t count)
{
	struct sim *sim = all->sim;
	const struct txn_step *s = c->steps;
	struct msg_request r = {.txn = {.count = count, .steps = s}};
	if (opcode != OP_TXN)
		r = (struct msg_request){.bucket = s->bucket,
					 .key = s->key,
					 .value = s->value,
					 .type = s->type,
					 .update = s->update,
					 .ttl_ms = s->ttl_ms,
					 .if_present = s->if_present,
					 .has_expected = s->has_expected,
					 .expected = s->expected};
	if (!cluster_clock_is_set(&c->clock)) /* the library has it from HELLO */
		cluster_clock_observe(&c->clock, sim_greeting_time(sim, /* index= */ 0), sim->now_us);
	if (opcode != OP_GET) {
		r.rid = (struct request_id){.client = RID_CLIENT, .seq = ++all->seq};
		r.t0 = cluster_clock_issue(&c->clock, sim->now_us);
	}
	r.level = LEVEL_STRONG;
	r.typed = true;
	c->request = (struct msg){.opcode = opcode, .request = r};
	c->busy = true;
	c->doubt = false;
	c->attempts = 0;
	send_attempt(all, c);
}

static struct txn_step *set_step(struct sim_pages_client *c, uint32_t index, struct slice key,
				 enum update_action action)
{
	c->changes[index].item = NULL;
	buf_clear(&c->changes[index].operand);
	c->steps[index] =
		(struct txn_step){STEP_UPDATE, .bucket = SIM_TXN_BUCKET, .key = key, .update.action = action};
	return &c->steps[index];
}

static struct txn_step *set_command(struct sim_pages_client *c, uint32_t index, const struct slice *argv,
				    uint32_t argc)
{
	struct txn_step *s = set_step(c, index, argv[1], UPDATE_COLLECTION);
	coll_operand_encode(&(struct coll_call){.command = coll_command_find(argv[0]), .argc = argc, .argv = argv},
			    &c->changes[index].operand);
	s->value = buf_slice(&c->changes[index].operand);
	return s;
}

static struct txn_step *set_bulk(struct sim_pages_clients *all, struct sim_pages_client *c, uint32_t index,
				 enum value_type type, struct slice key)
{
	char names[BULK_ITEMS][16];
	struct slice argv[2 + BULK_ITEMS] = {slice_str(type == VALUE_HASH ? "hset" : adds[type]), key};
	for (uint32_t i = 0; i < BULK_ITEMS; i++) {
		snprintf(names[i], sizeof names[i], "-%u", below(all, UINT32_MAX)); /* it is a score too */
		argv[2 + i] = slice_str(names[i]);
	}
	return set_command(c, index, argv, ARRAY_SIZE(argv));
}

static void draw_change(struct sim_pages_clients *all, struct sim_pages_client *c, uint32_t index,
			enum value_type type)
{
	uint32_t number = below(all, 1 + below(all, SIM_PAGES_ITEMS));
	struct sim_item *item = &all->items[type][number];
	struct sim_change *change = &c->changes[index];
	if (item->taken) {
		set_bulk(all, c, index, type, sim_pages_key(VALUE_STRING, false))->optional = true;
		return;
	}
	char name[24];
	snprintf(name, sizeof name, "%016u", number);
	change->type = type;
	change->removes = below(all, 100) < (item->count > 0 ? 60u : 10u);
	struct slice argv[4] = {slice_str((change->removes ? removes : adds)[type]),
				sim_pages_key(type, all->sides[type])};
	uint32_t argc = 2;
	if (type == (change->removes ? VALUE_LIST : VALUE_ZSET))
		argv[argc++] = slice_str("0");
	argv[argc++] = slice_str(name);
	if (type == VALUE_HASH && !change->removes)
		argv[argc++] = slice_str("1");
	struct txn_step *s = set_command(c, index, argv, argc);
	s->if_present = s->optional = true;
	change->item = item;
	item->taken = true;
}

static void begin_flood(struct sim_pages_clients *all, struct sim_pages_client *c)
{
	uint32_t number = all->flood_count++, key = number / SIM_FLOOD_KEYS,
		 steps = 1 + below(all, SIM_PAGES_STEPS);
	uint8_t items[SIM_FLOOD_ITEMS][SIM_FLOOD_ITEM_SIZE] = {0};
	struct slice argv[2 + SIM_FLOOD_ITEMS] = {slice_str(key % 2 ? "sadd" : "rpush"), sim_pages_flood_key(key)};
	for (uint32_t step = 0; step < steps; step++) {
		for (uint32_t i = 0; i < SIM_FLOOD_ITEMS; i++) {
			store_le32(items[i], number | step << 8 | i << 16);
			argv[2 + i] = slice_of(items[i], SIM_FLOOD_ITEM_SIZE);
		}
		set_command(c, step, argv, ARRAY_SIZE(argv))->optional = true;
	}
	c->flood = &all->floods[number];
	c->flood->count = steps * SIM_FLOOD_ITEMS;
	begin(all, c, steps > 1 ? OP_TXN : OP_UPDATE, steps);
}

/** The floods of a key come in a row. */
static bool floods_now(struct sim_pages_clients *all)
{
	return all->sim->options.mix.flood_size > 0 && all->flood_count < SIM_FLOODS &&
	       (all->flood_count % SIM_FLOOD_KEYS != 0 || below(all, 100) < FLOOD_PCT);
}

static void begin_store(struct sim_pages_clients *all, struct sim_pages_client *c, struct slice to,
			struct slice from)
{
	const struct slice argv[] = {slice_str("sunionstore"), to, from};
	set_command(c, 0, argv, ARRAY_SIZE(argv))->update.action = UPDATE_COMMAND;
	set_step(c, 1, from, UPDATE_COMMAND)->kind = STEP_READ;
	begin(all, c, OP_TXN, 2);
}

static void next_request(struct sim_pages_clients *all, struct sim_pages_client *c)
{
	enum value_type type = draw_type(all);
	struct slice key = sim_pages_key(type, all->sides[type]), scratch = sim_pages_key(VALUE_STRING, false);
	uint32_t pct = below(all, 100);
	if (floods_now(all)) {
		begin_flood(all, c);
	} else if (pct < 45) {
		draw_change(all, c, 0, type);
		begin(all, c, OP_UPDATE, 1);
	} else if (pct < 70) {
		draw_change(all, c, 0, type);
		draw_change(all, c, 1, pct % 2 ? type : draw_type(all));
		begin(all, c, OP_TXN, 2);
	} else if (pct < 80) {
		set_step(c, 0, key, 0);
		begin(all, c, OP_GET, 1);
	} else if (pct < 90) {
		all->sides[type] = !all->sides[type];
		set_step(c, 0, key, UPDATE_DELETE);
		set_step(c, 1, sim_pages_key(type, all->sides[type]), UPDATE_SET)->copies = true;
		begin(all, c, OP_TXN, 2);
	} else if (pct < 93 && type == VALUE_SET) {
		begin_store(all, c, scratch, key);
	} else if (pct < 93) {
		set_step(c, 0, key, UPDATE_KEEP);
		set_step(c, 1, scratch, UPDATE_SET)->copies = true;
		begin(all, c, OP_TXN, 2);
	} else if (pct < 97) {
		set_bulk(all, c, 0, type, scratch)->ttl_ms = pct % 2 ? BULK_TTL_MS : 0;
		begin(all, c, OP_UPDATE, 1);
	} else {
		set_step(c, 0, scratch, UPDATE_DELETE);
		begin(all, c, OP_UPDATE, 1);
	}
}

static void store_back(struct sim_pages_clients *all, struct sim_pages_client *c, const struct msg_result *read)
{
	struct txn_step *s = set_step(c, 0, c->steps[0].key, UPDATE_SET);
	buf_append_slice(&c->changes[0].operand, read->value);
	s->value = buf_slice(&c->changes[0].operand);
	s->type = read->type;
	s->has_expected = true;
	s->expected = read->version;
	begin(all, c, below(all, 2) ? OP_TXN : OP_UPDATE, 1);
}

/* --- responses --- */

static void finish(struct sim_pages_clients *all, struct sim_pages_client *c, enum kv_status status)
{
	for (struct sim_change *change = c->changes; change != c->changes + SIM_PAGES_STEPS; change++) {
		if (change->item)
			change->item->taken = c->doubt;
		change->item = NULL;
	}
	if (c->flood)
		*c->flood = (struct sim_item){status == KV_OK || c->doubt ? c->flood->count : 0, c->doubt};
	c->flood = NULL;
	all->sim->cover.ops_doubt += c->doubt;
	c->status = status;
	c->busy = false;
	schedule(all, c, rng_below(&all->sim->rng, below(all, 2) ? 2 * all->sim->options.think_us : 100));
}

static void on_error(struct sim_pages_clients *all, struct sim_pages_client *c, bool in_doubt)
{
	c->doubt |= in_doubt && c->request.opcode != OP_GET;
	all->sim->cover.ops_retried++;
	if (c->attempts < (all->works ? WORKLOAD_ATTEMPTS_MAX : CALM_ATTEMPTS))
		send_attempt(all, c);
	else
		finish(all, c, KV_UNAVAILABLE);
}

static void judge(struct sim_pages_clients *all, const struct sim_pages_client *c, uint32_t index,
		  enum kv_status status, struct slice reply)
{
	const struct sim_change *change = &c->changes[index];
	enum value_type type = change->type;
	if (!change->item)
		return;
	if (status != KV_OK && reply.size == 0) { /* the key is absent, or a retry cannot say */
		all->sides[type] = slice_equal(c->steps[index].key, sim_pages_key(type, false));
		return;
	}
	uint32_t had = change->item->count;
	uint32_t added = type == VALUE_HASH ? had + 1 : had == 0, removed = type == VALUE_LIST ? had : had > 0;
	char expected[16];
	snprintf(expected, sizeof expected, ":%u\r\n", change->removes ? removed : added);
	if (type == VALUE_LIST && !change->removes ? status != KV_OK : !slice_equal(reply, slice_str(expected)))
		verdict_fail(&all->sim->verdict, "items", UINT32_MAX,
			     "%s of item %td, whose count is %u, replied %.*s",
			     (change->removes ? removes : adds)[type], change->item - all->items[type], had,
			     (int)reply.size, (const char *)reply.data);
	change->item->count = change->removes ? 0 : type == VALUE_HASH || type == VALUE_LIST ? had + 1 : 1;
	all->sim->cover.ops_done++;
}

static void on_result(struct sim_pages_clients *all, struct sim_pages_client *c, const struct msg_result *r)
{
	if (c->request.opcode == OP_UPDATE)
		judge(all, c, 0, r->status, r->value);
	for (uint32_t i = 0; r->status == KV_OK && i < r->txn.count; i++)
		judge(all, c, i, r->txn.results[i].status, r->txn.results[i].value);
	c->doubt = false;
	c->version = r->version;
	if (all->works)
		faults_answered(all->sim);
	if (all->works && c->request.opcode == OP_GET && r->status == KV_OK)
		store_back(all, c, r);
	else
		finish(all, c, r->status);
}

static void on_answer(struct sim *sim, const struct sim_event *event, const struct msg *m)
{
	struct sim_pages_clients *all = sim->on_answer_arg;
	struct sim_pages_client *c = &all->clients[event->client];
	const struct msg_result *r = &m->result;
	if (!c->busy || event->token != c->turn)
		return;
	cluster_clock_observe(&c->clock, m->hlc, sim->now_us);
	if (r->status == KV_CLOCK)
		cluster_clock_correct(&c->clock, m->hlc, sim->now_us);
	if (c->flood && c->request.opcode == OP_TXN && r->status == KV_TOO_LARGE && !r->in_doubt) {
		on_result(all, c, r);
		return;
	}
	if (r->status == KV_INVALID || r->status == KV_UNSUPPORTED || r->status == KV_TOO_LARGE ||
	    r->status == KV_CORRUPT || r->status == KV_CHECK_FAILED)
		verdict_fail(&sim->verdict, "pages", UINT32_MAX, "a request was rejected with %s: %.*s",
			     status_name(r->status), (int)r->message.size, (const char *)r->message.data);
	else if (r->in_doubt || (all->works && below(all, 100) < LOST_PCT))
		on_error(all, c, /* in_doubt= */ true);
	else if (r->status == KV_OK || r->status == KV_NOT_FOUND || r->status == KV_CONDITION_FAILED)
		on_result(all, c, r);
	else if (all->works) /* otherwise its time-out sends it again */
		on_error(all, c, /* in_doubt= */ false);
}

static void on_timer(struct sim *sim, struct sim_event *event)
{
	struct sim_pages_clients *all = sim->on_answer_arg;
	struct sim_pages_client *c = all ? &all->clients[event->client] : NULL;
	if (!c || event->token != c->turn)
		return;
	if (c->busy) {
		on_error(all, c, /* in_doubt= */ true);
	} else if (all->left > 0) {
		all->left--;
		next_request(all, c);
	}
}

/* --- phases --- */

static bool is_over(const struct sim *sim)
{
	const struct sim_pages_clients *all = sim->on_answer_arg;
	for (uint32_t i = 0; i < sim->options.client_count; i++)
		if (all->clients[i].busy)
			return false;
	return all->left == 0;
}

static bool run(struct sim_pages_clients *all)
{
	struct sim *sim = all->sim;
	sim->on_answer = on_answer;
	sim->on_answer_arg = all;
	bool over = sim_until(sim, is_over, WORK_MAX_US);
	sim->on_answer = NULL;
	sim->on_answer_arg = NULL;
	all->works = false;
	return over ? !sim->verdict.violated
		    : verdict_fail(&sim->verdict, "liveness", UINT32_MAX, "the clients do not finish");
}

static bool succeeds(struct sim_pages_clients *all, uint16_t opcode)
{
	all->clients[0].clock = (struct cluster_clock){0};
	begin(all, all->clients, opcode, 1);
	return run(all) && all->clients[0].status == KV_OK;
}

bool sim_pages_create(struct sim_pages_clients *all)
{
	for (enum value_type type = VALUE_HASH; type <= VALUE_LIST; type++) {
		set_bulk(all, all->clients, 0, type, sim_pages_key(type, false));
		if (!succeeds(all, OP_TXN))
			return false;
	}
	return true;
}

bool sim_pages_work(struct sim_pages_clients *all)
{
	all->works = true;
	all->left = all->sim->options.op_count;
	for (uint32_t i = 0; i < all->sim->options.client_count; i++)
		schedule(all, &all->clients[i], 0);
	return run(all);
}

bool sim_pages_keep_versions(struct sim_pages_clients *all)
{
	struct sim_pages_client *c = all->clients;
	set_bulk(all, c, 0, VALUE_SET, slice_str("watched"));
	if (!succeeds(all, OP_UPDATE))
		return verdict_fail(&all->sim->verdict, "liveness", UINT32_MAX, "a write fails after the faults");
	sim_until(all->sim, NULL, FLUSHED_US);
	struct txn_step *s = set_step(c, 0, slice_str("watched"), UPDATE_DELETE);
	s->has_expected = true;
	s->expected = c->version;
	return succeeds(all, OP_TXN) ||
	       verdict_fail(&all->sim->verdict, "pages", UINT32_MAX, "a flush has failed a condition");
}

void sim_pages_clients_release(struct sim_pages_clients *all)
{
	for (uint32_t i = 0; i < SIM_CLIENTS_MAX; i++)
		for (uint32_t step = 0; step < SIM_PAGES_STEPS; step++)
			buf_release(&all->clients[i].changes[step].operand);
}
