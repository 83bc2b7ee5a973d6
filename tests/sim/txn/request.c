/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/txn/request.h"

#include "tests/sim/workload/value.h"

#define STALENESS_MS 500u

static bool spares_values(uint32_t txn) { return txn % 2 == 1; }

static void fill_step(struct sim_txn_request *r, const struct serial_history *h, const struct serial_step *s,
		      uint32_t i)
{
	struct txn_step *step = &r->steps[i];
	*step = (struct txn_step){
		.kind = STEP_READ, .bucket = SIM_TXN_BUCKET, .key = value_key(s->key, r->keys[i])};
	if (s->kind == SERIAL_EXPECT) {
		step->kind = STEP_CHECK;
		step->has_expected = true;
		step->expected = (struct version){.hlc = s->expected.hi, .id = s->expected.lo};
	} else if (s->kind == SERIAL_ADD && !s->as_put) {
		step->kind = STEP_UPDATE;
		step->update.action = UPDATE_INCR;
		step->delta = s->delta;
	} else if (s->kind != SERIAL_READ) {
		step->kind = STEP_UPDATE;
		step->update.action = s->as_put ? UPDATE_SET : UPDATE_APPEND;
		serial_value(h, s, &r->values[i]);
		step->value = buf_slice(&r->values[i]);
	}
}

/* A third of the single reads are ordered scans, whose first key is the one to read. */
static bool is_scan(uint32_t txn) { return txn % 3 == 0; }

static void fill_single(struct msg *m, const struct txn_step *step, uint32_t txn, bool weak)
{
	static const enum msg_level weak_levels[] = {LEVEL_EVENTUAL, LEVEL_EVENTUAL, LEVEL_SESSION, LEVEL_BOUNDED};
	struct msg_request *r = &m->request;
	static const uint16_t writes[] = {
		[UPDATE_SET] = OP_PUT, [UPDATE_APPEND] = OP_APPEND, [UPDATE_INCR] = OP_ADD};
	m->opcode = step->kind == STEP_READ ? OP_GET : writes[step->update.action];
	r->bucket = step->bucket;
	r->key = step->key;
	r->value = step->value;
	r->delta = step->delta;
	r->level = weak ? weak_levels[txn % ARRAY_SIZE(weak_levels)] : LEVEL_STRONG;
	r->staleness_ms = r->level == LEVEL_BOUNDED ? STALENESS_MS : 0;
	if (m->opcode != OP_GET || !is_scan(txn))
		return;
	m->opcode = OP_RANGE;
	r->prefix = r->key;
	r->key = slice_of(NULL, 0);
	r->limit = 1;
}

void sim_txn_request_init(struct sim_txn_request *r, const struct serial_history *h, uint32_t txn, bool ask)
{
	const struct serial_txn *t = &h->txns[txn];
	KV_ASSERT(t->count <= SERIAL_STEPS_MAX);
	*r = (struct sim_txn_request){0};
	for (uint32_t i = 0; i < t->count; i++)
		fill_step(r, h, &h->steps[t->first + i], i);
	if (ask && t->single)
		r->m = (struct msg){
			.opcode = OP_OUTCOME,
			.request = {.bucket = SIM_TXN_BUCKET, .key = r->steps[0].key, .level = LEVEL_STRONG}};
	else if (ask)
		r->m = (struct msg){.opcode = OP_TXN_OUTCOME};
	else if (t->single)
		fill_single(&r->m, &r->steps[0], txn, t->weak);
	else
		r->m = (struct msg){.opcode = OP_TXN,
				    .request = {.txn = {.count = t->count, .steps = r->steps},
						.range.keys_only = spares_values(txn)}};
}

void sim_txn_request_release(struct sim_txn_request *r)
{
	for (uint32_t i = 0; i < SERIAL_STEPS_MAX; i++)
		buf_release(&r->values[i]);
}

static void record_step(struct serial_history *h, struct serial_step *s, struct slice value, struct version version)
{
	const struct stamp stamp = {.hi = version.hlc, .lo = version.id};
	if (s->kind == SERIAL_APPEND || s->as_put)
		s->version = stamp;
	else
		serial_saw(h, s, value, stamp);
}

static bool record_failure(struct serial_history *h, uint32_t txn, const struct msg_txn_result *r)
{
	const struct serial_txn *t = &h->txns[txn];
	if (r->failed == 0 || r->count == 0)
		return true; /* it was cancelled, or a retry could not recover the reason */
	if (r->failed > t->count || r->count != 1 || h->steps[t->first + r->failed - 1].kind != SERIAL_EXPECT)
		return false;
	struct serial_step *s = &h->steps[t->first + r->failed - 1];
	const struct step_result *found = r->results;
	if (spares_values(txn) && found->value.size == 0)
		return !stamp_equal(s->expected, (struct stamp){.hi = found->version.hlc, .lo = found->version.id});
	record_step(h, s, found->value, found->version);
	return true;
}

/* Values are small here, so no retry has a reason to lose the results of a transaction. */
static bool record_success(struct serial_history *h, uint32_t txn, const struct msg_result *r)
{
	const struct serial_txn *t = &h->txns[txn];
	struct serial_step *steps = &h->steps[t->first];
	if (t->single && steps->kind == SERIAL_READ && is_scan(txn)) {
		char key[16];
		if (r->item_count > 0 && slice_equal(r->items[0].key, value_key(steps->key, key)))
			record_step(h, steps, r->items[0].value, r->items[0].org);
		else
			record_step(h, steps, slice_of(NULL, 0), (struct version){0});
		return true;
	}
	if (t->single) {
		record_step(h, steps, r->value, r->version);
		return true;
	}
	if (r->txn.count != t->count)
		return false;
	for (uint32_t i = 0; i < t->count; i++)
		if (steps[i].kind != SERIAL_EXPECT)
			record_step(h, &steps[i], r->txn.results[i].value, r->txn.results[i].version);
	return true;
}

void sim_txn_record(struct serial_history *h, uint32_t txn, const struct msg_result *r, struct verdict *v)
{
	bool failed = r->status == KV_CONDITION_FAILED;
	if (!(failed ? record_failure(h, txn, &r->txn) : record_success(h, txn, r)))
		verdict_fail(v, "value", UINT32_MAX, "the results in the response to T%u do not fit its steps",
			     txn);
	serial_complete(h, txn, failed ? HISTORY_FAILED : HISTORY_DONE);
}
