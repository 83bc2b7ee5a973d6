/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/replication/txn/bank.h"

#include "base/feature.h"
#include "replication/model/catalog_rules.h"
#include "replication/op/op_limits.h"
#include "replication/replica/lock_table.h"
#include "replication/txn/txns.h"
#include "tests/support/test.h"

char results[256];
struct version first_version;
uint32_t successes;
bool has_intents;

int choose_journal(void **state)
{
	has_intents = false;
	return 0;
}

int choose_intents(void **state)
{
	has_intents = true;
	return 0;
}

static void note(const struct cluster *c)
{
	size_t at = 0;
	results[0] = '\0';
	first_version = c->result.txn.count > 0 ? c->result.txn.results[0].version : VERSION_NONE;
	successes += c->result.status == KV_OK;
	for (uint32_t i = 0; i < c->result.txn.count && at < sizeof results - 32; i++) {
		const struct step_result *r = &c->result.txn.results[i];
		const char *status = r->skipped                  ? "skipped"
				     : r->status == KV_OK        ? "ok"
				     : r->status == KV_NOT_FOUND ? "absent"
								 : "refused";
		int size = (int)MIN(r->value.size, (size_t)16);
		at += (size_t)snprintf(results + at, sizeof results - at, "%s:%.*s ", status, size,
				       size > 0 ? (const char *)r->value.data : "");
	}
}

void give_catalog(struct cluster *c, node_id i, hlc_t bound)
{
	const struct catalog_change create = {
		.kind = CATALOG_BUCKET_CREATE, .name = slice_str("bank"), .policy.strong_writes = true};
	const struct catalog *created = catalog_apply(catalog_empty(), &create, 1);
	assert_non_null(created);
	const struct catalog *catalog =
		catalog_apply(created, &(struct catalog_change){.kind = CATALOG_CONFIRM, .bound = bound}, 2);
	assert_non_null(catalog);
	catalog_unref(created);
	step(c, i, &(struct node_event){.kind = EV_CATALOG, .catalog = catalog});
	catalog_unref(catalog);
}

void start(struct cluster *c, node_id i)
{
	start_node(c, i, &c->map);
	give_catalog(c, i, /* bound= */ 1);
}

struct txn_step put(const char *key, const char *value)
{
	return (struct txn_step){
		.kind = STEP_UPDATE, .key = slice_str(key), .value = slice_str(value), .update.action = UPDATE_SET};
}

struct txn_step add(const char *key, int64_t delta)
{
	return (struct txn_step){
		.kind = STEP_UPDATE, .key = slice_str(key), .delta = delta, .update.action = UPDATE_INCR};
}

struct txn_step get(const char *key) { return (struct txn_step){.kind = STEP_READ, .key = slice_str(key)}; }

struct msg_request request(const struct cluster *c, struct msg_txn txn)
{
	static uint64_t clients;
	return (struct msg_request){
		.rid = {.client = ++clients, .seq = 1}, .t0 = clock_of(c, 0), .deadline_ms = 1500, .txn = txn};
}

enum kv_status transact(struct cluster *c, node_id i, struct msg_txn txn)
{
	return call(c, i, OP_TXN, "", NULL, request(c, txn));
}

enum msg_outcome outcome_of(struct cluster *c, struct msg_request r)
{
	r.txn = (struct msg_txn){0};
	assert_int_equal(call(c, 1, OP_TXN_OUTCOME, "", NULL, r), KV_OK);
	return c->result.outcome;
}

struct cluster *bank(void) { return bank_in(cluster_make(3)); }

struct cluster *bank_in(struct cluster *c)
{
	c->map.catalog_version = 2;
	if (has_intents)
		c->map.feature_level = FEATURE_LOCK_JOURNAL - 1;
	c->on_answer = note;
	for (node_id i = 0; i < c->node_count; i++)
		start(c, i);
	pass(c, 3 * USEC_PER_SEC);
	assert_int_equal(call(c, 0, OP_PUT, "a", "10", strong), KV_OK);
	assert_int_equal(call(c, 0, OP_PUT, "b", "10", strong), KV_OK);
	pass(c, 2 * PROMISE_AGE_US);
	return c;
}

void lock_through_node_0(struct cluster *c)
{
	struct txns *txns = c->nodes[2].core->txns;
	txns->contended_us = xrealloc(txns->contended_us, TXN_CONTENDED_KEYS * sizeof *txns->contended_us);
	for (uint32_t i = 0; i < TXN_CONTENDED_KEYS; i++)
		txns->contended_us[i] = USEC_NEVER;
}

void die_with_locks(struct cluster *c, struct msg_request r, bool decides)
{
	uint32_t answers = c->answers;
	lock_through_node_0(c);
	keep(c, ANY, 2, has_intents ? OP_REWRITE : OP_LOCK, FOR_REPLIES);
	ask(c, 2, OP_TXN, "", NULL, r);
	while (!is_locked(c, 1, "a") || !is_locked(c, 0, "a"))
		pass(c, LOCK_HEDGE_US);
	heal(c);
	drop(c, 2, ANY, has_intents ? OP_REWRITE : OP_APPLY, FOR_REQUESTS);
	if (decides)
		release_kept(c);
	frames_free(&c->kept);
	assert_int_equal(c->answers, answers + decides);
	crash(c, 2);
	heal(c);
	assert_true(is_locked(c, 1, "a"));
}

bool is_locked(const struct cluster *c, node_id i, const char *key)
{
	return on_disk(c, i, key).intent != INTENT_NONE || lock_table_holder(c->nodes[i].core, 0, slice_str(key));
}

void assert_clean(const struct cluster *c)
{
	for (node_id i = 0; i < 3; i++) {
		if (!c->nodes[i].core)
			continue;
		assert_false(is_locked(c, i, "a"));
		assert_false(is_locked(c, i, "b"));
		assert_int_equal(stats_of(c, i).txn_lock_queues, 0);
	}
}
