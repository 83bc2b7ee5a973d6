/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/checkers/check_origins.h"

#include <inttypes.h>

#include "proto/request_facts.h"
#include "replication/model/version.h"

#define ORIGIN_AGE_MAX_MS 50u /* of docs/reference/guarantees.md */
#define LEAD_MAX_MS       1u
#define JUDGED_STEPS_MAX  64u

struct asked_write {
	struct hmap_node by_id, by_token;
	usec_t began_us;
	hlc_t t0;
	uint64_t steps; /* a bit for each that changes its key whenever it succeeds */
};

void origins_release(struct origins *o)
{
	hmap_release(&o->by_id);
	hmap_release(&o->by_token);
	arena_release(&o->arena);
}

static uint64_t changing_steps(const struct msg_txn *txn)
{
	uint64_t bits = 0;
	for (uint32_t i = 0; i < MIN(txn->count, JUDGED_STEPS_MAX) && !txn_is_command(txn); i++) {
		if (txn->steps[i].kind == STEP_UPDATE && txn->steps[i].update.action != UPDATE_COLLECTION)
			bits |= UINT64_C(1) << i;
	}
	return bits;
}

void origins_asked(struct origins *o, uint64_t token, const struct msg *m, usec_t now_us)
{
	const struct msg_request *r = &m->request;
	bool is_judged = request_writes(m) && r->hold == HOLD_NONE;
	struct hmap_node *earlier = hmap_first_same(&o->by_token, hash_u64(token));
	if (earlier)
		hmap_remove(&o->by_token, earlier);
	if (!is_judged)
		return;
	o->arena.limit = SIZE_MAX;
	struct asked_write *w = arena_alloc(&o->arena, sizeof *w);
	KV_ASSERT(w);
	*w = (struct asked_write){.began_us = now_us, .t0 = r->t0, .steps = changing_steps(&r->txn)};
	hmap_add(&o->by_token, &w->by_token, hash_u64(token));
	uint64_t id = hash_u64(request_id_is_none(r->rid) ? token : hash_u64(r->rid.client) + r->rid.seq);
	const struct hmap_node *first = hmap_first_same(&o->by_id, id);
	if (first)
		w->began_us = container_of(first, struct asked_write, by_id)->began_us;
	else
		hmap_add(&o->by_id, &w->by_id, id);
}

static void judge(const struct origins *o, const struct asked_write *w, uint16_t opcode, struct version origin,
		  struct verdict *v)
{
	hlc_t began = hlc_from_wall_us(w->began_us - o->lag_us);
	if (version_is_none(origin) || (version_is_of_request(origin) && w->t0 != 0 && origin.hlc >= w->t0))
		return;
	if (origin.hlc + hlc_from_ms(ORIGIN_AGE_MAX_MS) < began)
		verdict_fail(v, "origin", UINT32_MAX, "a write of %s is dated %" PRIu64 " ms before its request",
			     opcode_name(opcode), hlc_ms(began - origin.hlc));
}

static void judge_lead(const struct origins *o, const struct msg *reply, usec_t now_us, struct verdict *v)
{
	bool has_version = opcode_has(reply->opcode, IS_WRITE) && reply->result.status == KV_OK;
	hlc_t told = MAX(reply->hlc, has_version ? reply->result.version.hlc : 0);
	hlc_t fastest = hlc_from_wall_us(now_us + o->lead_us + o->offset_us);
	if (told > fastest + hlc_from_ms(LEAD_MAX_MS))
		verdict_fail(v, "lead", UINT32_MAX,
			     "a response to %s is dated %" PRIu64 " ms ahead of every machine",
			     opcode_name(reply->opcode), hlc_ms(told - fastest));
}

void origins_answered(const struct origins *o, uint64_t token, const struct msg *reply, usec_t now_us,
		      struct verdict *v)
{
	judge_lead(o, reply, now_us, v);

	const struct hmap_node *node = hmap_first_same(&o->by_token, hash_u64(token));
	if (!node || !(opcode_has(reply->opcode, IS_WRITE) || reply->opcode == OP_TXN) ||
	    reply->result.status != KV_OK)
		return;
	const struct asked_write *w = container_of(node, struct asked_write, by_token);
	const struct msg_txn_result *txn = &reply->result.txn;
	if (opcode_has(reply->opcode, IS_WRITE))
		judge(o, w, reply->opcode, reply->result.version, v);
	for (uint32_t i = 0; i < MIN(txn->count, JUDGED_STEPS_MAX); i++) {
		if (w->steps >> i & 1 && txn->results[i].status == KV_OK)
			judge(o, w, reply->opcode, txn->results[i].version, v);
	}
}
