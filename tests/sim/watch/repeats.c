/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/watch/repeats.h"

#include "base/hash.h"
#include "replication/feed/cursor.h"
#include "tests/sim/sim.h"

enum { KEYS = 24, PAGE = 4, RESUMES = 3, POLL_MS = 1500, TRIES = 100, TOKEN_FIRST = 1 << 30 };

#define ANSWER_US ((POLL_MS + 500) * USEC_PER_MSEC)
#define REST_US   (1500 * USEC_PER_MSEC) /* more than the clocks differ */

static const char prefix[] = "again/";

struct act {
	struct sim *sim;
	struct rng rng;
	uint64_t token; /* of the open request */
	bool answered;
	enum kv_status status;
	uint32_t page_count;
	struct msg_request watch;
	struct buf cursor;
	uint64_t seen[KEYS]; /* hash of the last version; 0: none */
	uint32_t repeats;
};

static void take_event(struct act *a, const struct scan_item *item)
{
	if (item->event != WATCH_PUT) {
		verdict_fail(&a->sim->verdict, "watch", UINT32_MAX, "the outage of one node caused event %u",
			     item->event);
		return;
	}
	uint32_t key = (uint32_t)(item->key.data[item->key.size - 1] - 'a');
	uint64_t version = hash_u64(item->org.hlc ^ hash_u64(item->org.id)) | 1;
	KV_ASSERT(key < KEYS);
	a->repeats += a->seen[key] == version;
	a->seen[key] = version;
}

static void on_answer(struct sim *sim, const struct sim_event *event, const struct msg *m)
{
	struct act *a = sim->on_answer_arg;
	if (event->token != a->token || a->answered)
		return;
	a->answered = true;
	a->status = m->result.status;
	if (m->opcode != OP_WATCH || a->status != KV_OK)
		return;
	a->page_count = m->result.item_count;
	for (uint32_t i = 0; i < m->result.item_count; i++)
		take_event(a, &m->result.items[i]);
	buf_clear(&a->cursor);
	buf_append_slice(&a->cursor, m->result.cursor);
}

static bool is_answered(const struct sim *sim) { return ((const struct act *)sim->on_answer_arg)->answered; }

static uint16_t any_member(struct act *a)
{
	return sim_node_left(a->sim, (uint16_t)rng_below(&a->rng, a->sim->options.node_count));
}

/** Sends M to NODE until it succeeds. */
static bool call(struct act *a, uint16_t node, struct msg m)
{
	struct sim *sim = a->sim;
	for (int i = 0; i < TRIES && !sim->verdict.violated; i++) {
		m.id = ++a->token;
		a->answered = false;
		sim_send(sim, sim_client_end(sim, 0), node, &m, a->token);
		if (sim_until(sim, is_answered, ANSWER_US) && a->status == KV_OK)
			return true;
		sim_until(sim, NULL, 100 * USEC_PER_MSEC);
	}
	if (!sim->verdict.violated)
		verdict_fail(&sim->verdict, "liveness", UINT32_MAX, "%s keeps failing with one node down: %s",
			     opcode_name(m.opcode), status_name(a->status));
	return false;
}

static void write_keys(struct act *a, uint16_t node)
{
	for (uint32_t i = 0; i < KEYS; i++) {
		char key[sizeof prefix + 1];
		snprintf(key, sizeof key, "%s%c", prefix, (char)('a' + i));
		struct msg m = {.opcode = OP_PUT};
		m.request = (struct msg_request){.key = slice_str(key),
						 .value = slice_str("v"),
						 .level = LEVEL_STRONG,
						 .deadline_ms = POLL_MS};
		call(a, node, m);
	}
}

/** Starts a new watch from the cursor, and polls NODE until a page is empty. */
static void resume(struct act *a, uint16_t node)
{
	a->watch.watch.id = rng_next(&a->rng) | 1;
	struct msg m = {.opcode = OP_WATCH};
	do {
		m.request = a->watch;
		m.request.cursor = buf_slice(&a->cursor);
	} while (call(a, node, m) && a->page_count > 0);
}

static uint32_t count_seen(const struct act *a)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < KEYS; i++)
		count += a->seen[i] != 0;
	return count;
}

static void play(struct act *a)
{
	struct sim *sim = a->sim;
	uint16_t stays = any_member(a), leaves = any_member(a);
	while (leaves == stays)
		leaves = any_member(a);
	bool missed = rng_chance(&a->rng,
				 500000); /* otherwise the node has the notes, and the consumer cannot read them */
	resume(a, stays);
	sim_until(sim, NULL, REST_US);
	if (!missed)
		write_keys(a, stays);
	sim_node_crash(&sim->nodes[leaves]);
	if (missed)
		write_keys(a, stays);
	for (int i = 0; i < TRIES && count_seen(a) < KEYS; i++)
		resume(a, stays);
	resume(a, stays);
	a->repeats = 0;
	sim_node_start(&sim->nodes[leaves]);
	for (int i = 0; i < RESUMES; i++) {
		resume(a, any_member(a));
		sim_until(sim, NULL, REST_US);
	}
	if (!sim->verdict.violated && (count_seen(a) < KEYS || a->repeats > PAGE))
		verdict_fail(&sim->verdict, "watch", UINT32_MAX,
			     "a consumer got %u of %u keys, and %u again when n%u returned; a page has %u",
			     count_seen(a), KEYS, a->repeats, leaves, PAGE);
}

void sim_repeats_check(struct sim *sim)
{
	const struct map_desc *map = &sim->maps.newest->desc;
	/* The cluster must be able to do without a node, and short journals end in a resync. */
	if (sim->watchers.count == 0 || sim->verdict.violated || map->replicas < 3 || sim->lost_count > 0 ||
	    sim_watchers_age_ms(&sim->options) != 0)
		return;
	struct act a = {.sim = sim,
			.token = TOKEN_FIRST,
			.watch = {.prefix = slice_str(prefix), .limit = PAGE, .deadline_ms = POLL_MS}};
	rng_init(&a.rng, hash_u64(sim->options.seed + 8));
	sim_watchers_stop(sim);
	sim->watchers.own_keys = KEYS;
	sim->on_answer = on_answer;
	sim->on_answer_arg = &a;
	play(&a);
	sim->on_answer = NULL;
	sim->on_answer_arg = NULL;
	buf_release(&a.cursor);
}
