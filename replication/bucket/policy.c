/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/bucket/policy.h"

#include "base/mutant.h"

/** NULL: the bucket has no name. */
static const struct bucket_policy *policy_of(const struct node_core *core, uint32_t bucket)
{
	KV_ASSERT(core->catalog);
	const struct catalog_bucket *named =
		core->catalog->bucket_count > 0 ? catalog_bucket_numbered(core->catalog, bucket) : NULL;
	return named ? &named->policy : NULL;
}

static uint64_t pack(const struct bucket_policy *policy) { return policy ? defaults_pack(policy) : DEFAULTS_NONE; }

uint64_t policy_defaults(const struct node_core *core, uint32_t bucket) { return pack(policy_of(core, bucket)); }

bool policy_is_any(const struct msg *m)
{
	return (m->opcode == OP_PUT || m->opcode == OP_DEL) && m->request.acks == ACKS_ANY &&
	       request_level(m) != LEVEL_STRONG;
}

/** R names a bucket that has a name. A node that forwards a request has decided this. */
static bool accepts_any(const struct node_core *core, const struct msg_request *r)
{
	const struct catalog_bucket *bucket = catalog_bucket_numbered(core->catalog, r->bucket);
	return policy_allows_any(&bucket->policy) || r->forwarded ||
	       slice_equal(bucket->name, core->config.redis_bucket);
}

/** M itself, or COPY with the level and acks that M leaves to POLICY. */
static const struct msg *complete(const struct bucket_policy *policy, const struct msg *m, struct msg *copy)
{
	const struct msg_request *r = &m->request;
	bool writes = opcode_has(m->opcode, IS_WRITE);
	enum msg_level level = request_level(m);
	/* Strong writes have neither no_sync nor acks=any, so these are a choice of level eventual. */
	bool takes_level = level == LEVEL_DEFAULT && !r->no_sync && !policy_is_any(m) &&
			   (opcode_has(m->opcode, HAS_KEY) || m->opcode == OP_RANGE);
	if (takes_level)
		level = defaults_level(policy, writes);
	/* Only acks=any makes a write weaker in such a bucket, and this one has asked for more. */
	if (takes_level && writes && policy->strong_writes && r->acks != ACKS_DEFAULT)
		level = LEVEL_STRONG;
	/* A session scan fails while any node is down, which only a request that names that level has accepted. */
	if (takes_level && level == LEVEL_SESSION && m->opcode == OP_RANGE)
		level = LEVEL_STRONG;
	bool takes_acks =
		writes && level != LEVEL_STRONG && r->acks == ACKS_DEFAULT && policy->acks != ACKS_DEFAULT;
	/* A read that names its level is not at the bucket's. The client library sends `defaults` with one that does not. */
	bool takes_available =
		policy->available && !r->available && !r->forwarded && (writes || takes_level || r->defaults != 0);
	if (!takes_level && !takes_acks && !takes_available)
		return m;
	*copy = *m;
	copy->request.available |= takes_available;
	copy->request.level = level;
	if (takes_level && level == LEVEL_BOUNDED)
		copy->request.staleness_ms = policy->staleness_ms;
	if (takes_acks)
		copy->request.acks = policy->acks;
	return copy;
}

/** COPY, which may be M, as the strong form of the write M. That keeps every promise of the weaker levels but their availability. */
static const struct msg *promote(const struct msg *m, struct msg *copy)
{
	*copy = *m;
	copy->request.level = LEVEL_STRONG;
	copy->request.acks = ACKS_DEFAULT;
	copy->request.no_sync = false;
	return copy;
}

/** M writes to the spare bucket, which the cluster gives up for that. Until it has, only a ballot may write there. */
static enum kv_status admit_to_spare(struct node_core *core, const struct msg *m, const char **ret_text)
{
	struct msg *told = core_msg(core, OP_CATALOG_SYNC, core_next_id(core), /* reply= */ true);
	told->catalog_sync.written = m->request.bucket;
	core_send_first(core, told);
	if (request_level(m) == LEVEL_STRONG || policy_is_any(m))
		return KV_OK;
	*ret_text =
		"the bucket's number was set aside for the Redis port, and is being released; try again shortly";
	return KV_NOT_READY;
}

enum kv_status policy_admit(struct node_core *core, const struct msg **m, struct msg *copy, const char **ret_text)
{
	const struct msg_request *r = &(*m)->request;
	KV_ASSERT(opcode_has((*m)->opcode, IS_OPERATION));
	if ((*m)->opcode == OP_SCAN && r->all_buckets)
		return KV_OK;
	const struct bucket_policy *policy = policy_of(core, r->bucket);
	if (!policy && core_is_dropped(core, r->bucket) && !MUTANT(dropserve)) {
		*ret_text = "the bucket was dropped; a new bucket of the same name has another number";
		return KV_REFUSED;
	}
	/* A bucket requires strong writes for life, so this node is behind, and would not apply its policy. */
	if (!policy && (r->defaults & DEFAULTS_STRONG_WRITES) && !core_is_dropped(core, r->bucket)) {
		*ret_text = "the node has not heard of the bucket yet; try again shortly, or use another node";
		return KV_NOT_READY;
	}
	/* The node that forwarded the request has compared them. */
	if (r->defaults != 0 && !r->forwarded && r->defaults != pack(policy)) {
		*ret_text = "the defaults of the bucket have changed; send the request again";
		return KV_STALE;
	}
	if (catalog_is_spare(core->catalog, r->bucket) && opcode_has((*m)->opcode, IS_WRITE))
		return admit_to_spare(core, *m, ret_text);
	if (!policy)
		return KV_OK;
	*m = complete(policy, *m, copy);
	if (policy_is_any(*m)) {
		*ret_text =
			"the bucket was created with --strong-writes; allow acks=any with 'kvctl bucket set NAME --acks any'";
		return accepts_any(core, r) ? KV_OK : KV_REFUSED;
	}
	bool weak = opcode_has((*m)->opcode, IS_WRITE) && request_level(*m) != LEVEL_STRONG;
	if (weak && policy->promotes && request_level(*m) != LEVEL_BOUNDED && core->map &&
	    core->map->desc.feature_level >= FEATURE_DATABASES) {
		*m = promote(*m, copy);
	} else if (weak && policy->strong_writes && !MUTANT(weakwrites)) {
		*ret_text =
			accepts_any(core, r)
				? "the bucket was created with --strong-writes; write at level strong, or at level available (eventual with acks any)"
				: "the bucket was created with --strong-writes; write at level strong, or allow available with 'kvctl bucket set NAME --acks any'";
		return KV_REFUSED;
	}
	return KV_OK;
}

void policy_give_ttl(const struct node_core *core, uint32_t bucket, struct write *w)
{
	const struct bucket_policy *policy = policy_of(core, bucket);
	struct msg_update *u = &w->update;
	KV_ASSERT(u->action != 0);
	bool never = w->ttl_ms == TTL_MS_MAX && core->map->desc.feature_level >= FEATURE_TTL_NEVER;
	bool by_default = w->ttl_ms == 0 && policy && policy->ttl_ms != 0;
	if ((!never && !by_default) || write_deletes(w))
		return;
	/* An update that is about the expiry means what it says, even if that is "never". */
	if (by_default && (u->action == UPDATE_KEEP || u->expires_ms != 0 || u->if_ttl != 0))
		return;
	w->ttl_ms = by_default ? policy->ttl_ms : 0;
	u->ttl_if_new = by_default && u->keep_ttl;
}
