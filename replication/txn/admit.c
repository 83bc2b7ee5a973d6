/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/admit.h"

#include "collection/operand.h"
#include "replication/model/write.h"
#include "replication/peers/detector.h"
#include "replication/txn/command.h"
#include "replication/txn/txns.h"

enum { KEY_QUOTED_MAX = 48, BUCKET_QUOTED_MAX = 32 };

/** A node can be removed only if enough others are left for all replicas. */
static bool can_do_without_a_node(const struct map_desc *map)
{
	uint32_t members = 0;
	for (uint32_t i = 0; i < map->node_count; i++)
		members += map->nodes[i].state == NODE_NORMAL || map->nodes[i].state == NODE_JOINING;
	return members > map->replicas;
}

/* Clients show 150 bytes of a node's message. */
static enum kv_status refuse_unconfirmed(const struct node_core *core, struct slice bucket, struct error *err)
{
	node_id down = detector_first_unreachable(core);
	int quoted = (int)MIN(bucket.size, (size_t)BUCKET_QUOTED_MAX);
	if (down == NODE_NONE)
		return error_set(
			err, KV_NOT_READY,
			"transactions cannot write in bucket %.*s until every node has confirmed it; try again "
			"shortly, then see 'kvctl doctor'",
			quoted, (const char *)bucket.data);
	struct slice name = core->map->desc.nodes[down].name;
	return error_set(
		err, KV_UNAVAILABLE,
		"transactions cannot write in bucket %.*s until node %.*s has confirmed it; bring the node back%s",
		quoted, (const char *)bucket.data, (int)name.size, name.size > 0 ? (const char *)name.data : "",
		can_do_without_a_node(&core->map->desc) ? ", replace it or remove it" : " or replace it");
}

/** Only a transaction that WRITES needs locks, and so a confirmed bucket. */
static enum kv_status check_bucket(const struct node_core *core, uint32_t number, bool writes, struct error *err)
{
	const struct catalog_bucket *bucket = catalog_bucket_numbered(core->catalog, number);
	if (bucket && bucket->policy.strong_writes)
		return bucket->bound != 0 || !writes ? KV_OK : refuse_unconfirmed(core, bucket->name, err);
	if (!bucket && core_is_dropped(core, number))
		return error_set(err, KV_REFUSED,
				 "bucket %u was dropped; a new bucket of the same name has another number", number);
	/* A standby cannot name the bucket for this, and need not: all writes of its follower are strong. */
	if (!bucket && !writes && core->catalog->standby.active)
		return KV_OK;
	/* Naming a database of the Redis port would cost it its eventual writes, and reads that agree twice need no lock. */
	if (!bucket && !writes && number >= 1 && number <= DATABASES_MAX)
		return KV_OK;
	if (!bucket && core->catalog->version < core->map->desc.catalog_version)
		return error_set(err, KV_NOT_READY,
				 "the node has not heard of the newest buckets yet; try again shortly");
	char digits[sizeof "4294967295"];
	snprintf(digits, sizeof digits, "%u", number);
	struct slice name = bucket ? bucket->name : slice_str(digits);
	return error_set(err, KV_REFUSED,
			 "bucket %.*s accepts eventual writes, so it has no transactions; create one with "
			 "'kvctl bucket create NAME --strong-writes'",
			 (int)name.size, (const char *)name.data);
}

static enum kv_status check_command(const struct node_core *core, const struct msg_txn *txn, struct error *err)
{
	const char *flaw = txn_writes(txn) ? txn_command_flaw(txn) : "the core runs only commands that write";
	if (flaw)
		return error_set(err, KV_INVALID, "%s", flaw);
	if (!core_knows_command(core, coll_operand_flags(txn->steps[0].value)))
		return error_set(err, KV_UNSUPPORTED, COMMAND_LEVEL_TEXT);
	return check_bucket(core, txn->steps[0].bucket, /* writes= */ true, err);
}

static enum kv_status check_step(const struct node_core *core, const struct txn_step *s, bool writes,
				 struct error *err)
{
	if (s->kind == STEP_UPDATE) {
		const struct msg_request update = {
			.value = s->value, .update = s->update, .ttl_ms = s->ttl_ms, .delta = s->delta};
		const char *flaw = write_update_flaw(&update);
		if (flaw)
			return error_set(err, KV_INVALID, "%s", flaw);

		const struct slice command = slice_of(s->value.data, s->value.size - s->update.match_size);
		if (s->update.action == UPDATE_COLLECTION && !core_knows_command(core, coll_operand_flags(command)))
			return error_set(err, KV_UNSUPPORTED, COMMAND_LEVEL_TEXT);
	}
	if (!core_value_fits(core, s->bucket, s->type,
			     slice_of(s->value.data, s->value.size - s->update.match_size)) &&
	    !write_is_unlimited(s->key, s->type, s->value))
		return error_set(err, KV_TOO_LARGE,
				 "the value for the key \"%.*s\" has %zu bytes, but limits.value_size is %u",
				 (int)MIN(s->key.size, (size_t)KEY_QUOTED_MAX), (const char *)s->key.data,
				 s->value.size - s->update.match_size, core->config.value_size_max);
	const char *text;
	const struct slice operand = slice_of(s->value.data, s->value.size - s->update.match_size);
	if (s->kind == STEP_UPDATE && !core_allows_field_expiry(core) &&
	    write_needs_field_expiry(s->update.action, s->type, operand))
		return error_set(err, KV_UNSUPPORTED, FIELD_EXPIRY_LEVEL_TEXT);
	enum kv_status status = write_check_type(s->update.action, s->type, operand, &text);
	if (status != KV_OK)
		return error_set(err, status, "%s", text);
	return check_bucket(core, s->bucket, writes, err);
}

/** Such a step needs of its bucket no more than a get does. */
static enum kv_status check_step_apart(const struct node_core *core, const struct txn_step *s, struct error *err)
{
	bool has_condition = s->has_expected || s->if_present || s->update.if_match || s->chained;
	if (s->kind != STEP_READ || has_condition)
		return error_set(err, KV_INVALID, "with apart, all steps must be reads without a condition");

	return core_is_dropped(core, s->bucket) ? check_bucket(core, s->bucket, /* writes= */ false, err) : KV_OK;
}

enum kv_status txn_admit(struct node_core *core, const struct msg *m, struct error *err)
{
	const struct msg_request *r = &m->request;
	if (request_level(m) != LEVEL_STRONG)
		return error_set(err, KV_INVALID, "transactions exist only at level strong");
	if (m->opcode == OP_TXN_OUTCOME && (request_id_is_none(r->rid) || r->t0 == 0))
		return error_set(err, KV_INVALID, "TXN_OUTCOME needs the request id and t0 of the transaction");
	core_observe(core, r->t0);
	if (r->t0 > core_clock(core))
		return error_set(
			err, KV_CLOCK,
			"the client's estimate of the cluster clock is more than 500 ms ahead of this node's clock");
	if (r->apart && txn_is_command(&r->txn))
		return error_set(err, KV_INVALID, "a command cannot run apart");
	bool writes = txn_writes(&r->txn);
	enum kv_status status = txn_is_command(&r->txn) ? check_command(core, &r->txn, err) : KV_OK;
	for (uint32_t i = 0; i < r->txn.count && status == KV_OK && !txn_is_command(&r->txn); i++)
		status = r->apart ? check_step_apart(core, &r->txn.steps[i], err)
				  : check_step(core, &r->txn.steps[i], writes, err);
	if (status != KV_OK)
		return status;
	if (core->txns->count >= MAX(core->config.ops_max / TXN_OPS_SHARE, 1u))
		return error_set(err, KV_OVERLOADED,
				 "too many transactions in flight on this node; slow down or use another node");
	return KV_OK;
}
