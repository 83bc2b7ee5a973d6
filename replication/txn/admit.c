/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/admit.h"

#include "replication/op/change.h"
#include "replication/txn/txns.h"

static enum kv_status refuse(enum kv_status status, const char *text, const char **ret_text)
{
	*ret_text = text;
	return status;
}

static enum kv_status check_bucket(const struct node_core *core, uint32_t number, const char **ret_text)
{
	const struct catalog_bucket *bucket = catalog_bucket_numbered(core->catalog, number);
	if (bucket && bucket->policy.strong_writes)
		return KV_OK;
	if (!bucket && core_is_dropped(core, number))
		return refuse(KV_REFUSED,
			      "the bucket was dropped; a new bucket of the same name has another number", ret_text);
	if (!bucket && core->catalog->version < core->map->desc.catalog_version)
		return refuse(KV_NOT_READY, "the node has not heard of the newest buckets yet; try again shortly",
			      ret_text);
	return refuse(
		KV_REFUSED,
		"transactions need a bucket in which every write is strong; create one with 'kvctl bucket create "
		"NAME --strong-writes'",
		ret_text);
}

static enum kv_status check_step(const struct node_core *core, const struct txn_step *s, const char **ret_text)
{
	if (s->kind == STEP_UPDATE) {
		const struct msg_request update = {
			.value = s->value, .update = s->update, .ttl_ms = s->ttl_ms, .delta = s->delta};
		*ret_text = change_update_flaw(&update);
		if (*ret_text)
			return KV_INVALID;
	}
	if (s->value.size - s->update.match_size > core->config.value_size_max)
		return refuse(KV_TOO_LARGE, "a value is larger than this node's limit (limits.value_size)",
			      ret_text);
	return check_bucket(core, s->bucket, ret_text);
}

enum kv_status txn_admit(struct node_core *core, const struct msg *m, const char **ret_text)
{
	const struct msg_request *r = &m->request;
	if (core->map->desc.feature_level < FEATURE_TXN)
		return refuse(
			KV_UNSUPPORTED,
			"transactions need feature level 3; upgrade every node, then run 'kvctl upgrade finalize'",
			ret_text);
	if (request_level(m) != LEVEL_STRONG)
		return refuse(KV_INVALID, "transactions exist only at level strong", ret_text);
	if (m->opcode == OP_TXN_OUTCOME && (request_id_is_none(r->rid) || r->t0 == 0))
		return refuse(KV_INVALID, "TXN_OUTCOME needs the request id and t0 of the transaction", ret_text);
	core_observe(core, r->t0);
	if (r->t0 > core_clock(core))
		return refuse(
			KV_CLOCK,
			"the client's estimate of the cluster clock is more than 500 ms ahead of this node's clock",
			ret_text);
	for (uint32_t i = 0; i < r->txn.count; i++) {
		enum kv_status status = check_step(core, &r->txn.steps[i], ret_text);
		if (status != KV_OK)
			return status;
	}
	if (core->txns->count >= MAX(core->config.ops_max / TXN_OPS_SHARE, 1u) ||
	    core->txns->bytes >= TXN_BYTES_MAX)
		return refuse(KV_OVERLOADED,
			      "too many transactions in flight on this node; slow down or use another node",
			      ret_text);
	return KV_OK;
}
