/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/bucket/policy.h"

#include "base/mutant.h"
#include "proto/request_facts.h"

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

/* ---- What nobody has chosen ---- */

/** True if the operation M says anything about its consistency. */
static bool has_choice(const struct msg *m)
{
	const struct msg_request *r = &m->request;
	if (request_level(m) != LEVEL_DEFAULT || r->available)
		return true;

	/* These have a meaning only below the level strong. */
	return r->acks != ACKS_DEFAULT || r->replies != REPLIES_DEFAULT || r->no_sync || r->staleness_ms != 0 ||
	       r->session.size > 0 || r->raw;
}

bool policy_resolve(const struct node_core *core, const struct msg *m, struct msg *ret)
{
	bool has_levels = m->opcode == OP_GET || m->opcode == OP_PUT || m->opcode == OP_DEL ||
			  m->opcode == OP_SCAN || m->opcode == OP_RANGE;
	if (!has_levels || has_choice(m))
		return false;

	/* The core will refuse it. */
	if (!core->catalog)
		return false;

	/* A SCAN inherits no level, but must not be weaker in a strong bucket than in one that has chosen nothing. */
	bool has_bucket = m->opcode != OP_SCAN || !m->request.all_buckets;
	const struct bucket_policy *policy = has_bucket ? policy_of(core, m->request.bucket) : NULL;
	if (policy && policy_has_choice(policy) && policy->level != LEVEL_STRONG)
		return false;

	*ret = *m;
	ret->request.level = LEVEL_STRONG;
	return true;
}

/* ---- What a request leaves to its bucket ---- */

static bool inherits_level(const struct msg *m)
{
	if (request_level(m) != LEVEL_DEFAULT)
		return false;

	/* Strong writes have neither no_sync nor acks=any, so these are a choice of level eventual. */
	if (m->request.no_sync || policy_is_any(m))
		return false;

	return opcode_has(m->opcode, HAS_KEY) || m->opcode == OP_RANGE;
}

static enum msg_level inherited_level(const struct bucket_policy *policy, const struct msg *m)
{
	KV_ASSERT(!policy_is_any(m));
	bool writes = opcode_has(m->opcode, IS_WRITE);

	/* Only acks=any makes a write weaker in a bucket with strong writes, and this one has asked for more. */
	if (writes && policy->strong_writes && m->request.acks != ACKS_DEFAULT)
		return LEVEL_STRONG;

	/* A session scan may fail while any node is down, which only a request that names that level has accepted. */
	enum msg_level level = defaults_level(policy, writes);
	if (m->opcode == OP_RANGE && level == LEVEL_SESSION)
		return LEVEL_STRONG;

	return level;
}

/** LEVEL is the one at which M will run. */
static bool inherits_acks(const struct bucket_policy *policy, const struct msg *m, enum msg_level level)
{
	/* The bucket's acks are for writes, and a strong write always waits for a quorum. */
	if (!opcode_has(m->opcode, IS_WRITE) || level == LEVEL_STRONG)
		return false;

	return m->request.acks == ACKS_DEFAULT && policy->acks != ACKS_DEFAULT;
}

static bool inherits_available(const struct bucket_policy *policy, const struct msg *m)
{
	const struct msg_request *r = &m->request;
	if (!policy->available || r->available)
		return false;

	/* The node that forwarded the request has decided this. */
	if (r->forwarded)
		return false;

	/* A write keeps its level and acks, so this takes no guarantee from it. */
	if (opcode_has(m->opcode, IS_WRITE))
		return true;

	/* The client library fills in the bucket's level itself, and then sends the defaults along. */
	if (r->defaults != 0)
		return true;

	/* A read that names its level is not at the bucket's. */
	return inherits_level(m);
}

/** The default is only offered: a read whose level turns out not to be eventual ignores it. */
static bool inherits_replies(const struct bucket_policy *policy, const struct msg *m)
{
	const struct msg_request *r = &m->request;
	if (policy->replies == REPLIES_DEFAULT || r->replies != REPLIES_DEFAULT)
		return false;

	/* The node that forwarded the request has decided this, or reads for a purpose of its own. */
	if (r->forwarded)
		return false;

	/* A page with a given stamp is the same on every replica that has it. */
	if (r->large == LARGE_PAGES && r->value.size > 0)
		return false;

	/* Without this, a SCAN asks for this node's own copy. */
	if (m->opcode == OP_SCAN && !r->replies_open)
		return false;

	return request_takes_replies(m);
}

/** M itself, or COPY with what M leaves to POLICY. */
static const struct msg *complete(const struct bucket_policy *policy, const struct msg *m, struct msg *copy)
{
	bool takes_level = inherits_level(m);
	enum msg_level level = takes_level ? inherited_level(policy, m) : request_level(m);
	bool takes_acks = inherits_acks(policy, m, level);
	bool takes_available = inherits_available(policy, m);
	bool takes_replies = inherits_replies(policy, m);

	/* Most requests are complete, and are spared the copy. */
	if (!takes_level && !takes_acks && !takes_available && !takes_replies)
		return m;

	*copy = *m;
	copy->request.level = level;
	if (takes_level && level == LEVEL_BOUNDED)
		copy->request.staleness_ms = policy->staleness_ms;
	if (takes_acks)
		copy->request.acks = policy->acks;
	if (takes_available)
		copy->request.available = true;
	if (takes_replies) {
		copy->request.replies = policy->replies;
		copy->request.replies_open = true;
	}
	return copy;
}

/* ---- What a bucket admits ---- */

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

/** R names a bucket that is not in this node's catalog. */
static enum kv_status admit_to_unnamed(const struct node_core *core, const struct msg_request *r,
				       const char **ret_text)
{
	if (core_is_dropped(core, r->bucket)) {
		*ret_text = "the bucket was dropped; a new bucket of the same name has another number";
		return MUTANT(dropserve) ? KV_OK : KV_REFUSED;
	}

	/* A bucket requires strong writes for life, so this node is behind, and would not apply its policy. */
	if (r->defaults & DEFAULTS_STRONG_WRITES) {
		*ret_text = "the node has not heard of the bucket yet; try again shortly, or use another node";
		return KV_NOT_READY;
	}

	return KV_OK;
}

/** True if the client has completed R with other defaults than those of POLICY, which may be NULL. */
static bool has_stale_defaults(const struct bucket_policy *policy, const struct msg_request *r)
{
	if (r->defaults == 0)
		return false;

	/* The node that forwarded the request has compared them. */
	if (r->forwarded)
		return false;

	return defaults_echo(r->defaults) != defaults_echo(pack(policy));
}

static bool is_promoted(const struct bucket_policy *policy, const struct msg *m)
{
	/* No write may be bounded, and a promotion would hide that mistake. */
	return policy->promotes && request_level(m) != LEVEL_BOUNDED;
}

/** *M is a completed write below level strong. */
static enum kv_status admit_weak_write(const struct node_core *core, const struct bucket_policy *policy,
				       const struct msg **m, struct msg *copy, const char **ret_text)
{
	const struct msg_request *r = &(*m)->request;
	KV_ASSERT(request_level(*m) != LEVEL_STRONG);

	/* Such a write lands under a ballot, so it is safe beside strong ones. But it may be late, which the bucket must allow. */
	if (policy_is_any(*m)) {
		*ret_text =
			"the bucket was created with --strong-writes; allow acks=any with 'kvctl bucket set NAME --acks any'";
		return accepts_any(core, r) ? KV_OK : KV_REFUSED;
	}

	/* Programs that wrote to the bucket before it required strong writes go on working. */
	if (is_promoted(policy, *m)) {
		*m = promote(*m, copy);
		return KV_OK;
	}

	if (!policy->strong_writes || MUTANT(weakwrites))
		return KV_OK;

	/* Without a ballot, the write could replace a transaction's lock. */
	if (accepts_any(core, r))
		*ret_text =
			"the bucket was created with --strong-writes; write at level strong, or at level available (eventual with acks any)";
	else
		*ret_text =
			"the bucket was created with --strong-writes; write at level strong, or allow available with 'kvctl bucket set NAME --acks any'";
	return KV_REFUSED;
}

enum kv_status policy_admit(struct node_core *core, const struct msg **m, struct msg *copy, const char **ret_text)
{
	const struct msg_request *r = &(*m)->request;
	KV_ASSERT(opcode_has((*m)->opcode, IS_OPERATION));
	bool writes = opcode_has((*m)->opcode, IS_WRITE);

	/* A scan of all buckets is subject to the policy of none. */
	if ((*m)->opcode == OP_SCAN && r->all_buckets)
		return KV_OK;

	const struct bucket_policy *policy = policy_of(core, r->bucket);
	if (!policy) {
		enum kv_status status = admit_to_unnamed(core, r, ret_text);
		if (status != KV_OK)
			return status;
	}

	if (has_stale_defaults(policy, r)) {
		*ret_text = "the defaults of the bucket have changed; send the request again";
		return KV_STALE;
	}

	if (writes && catalog_is_spare(core->catalog, r->bucket))
		return admit_to_spare(core, *m, ret_text);

	/* A bucket without a name has no defaults and no rules. */
	if (!policy)
		return KV_OK;

	/* Every bucket admits reads and strong writes. */
	*m = complete(policy, *m, copy);
	if (!writes || request_level(*m) == LEVEL_STRONG)
		return KV_OK;

	return admit_weak_write(core, policy, m, copy, ret_text);
}

void policy_give_ttl(const struct node_core *core, uint32_t bucket, struct write *w)
{
	const struct bucket_policy *policy = policy_of(core, bucket);
	struct msg_update *u = &w->update;
	KV_ASSERT(u->action != 0);
	bool never = w->ttl_ms == TTL_MS_MAX;
	bool by_default = w->ttl_ms == 0 && policy && policy->ttl_ms != 0;
	if ((!never && !by_default) || write_deletes(w))
		return;
	/* An update that is about the expiry means what it says, even if that is "never". */
	if (by_default && (u->action == UPDATE_KEEP || u->expires_ms != 0 || u->if_ttl != 0))
		return;
	w->ttl_ms = by_default ? policy->ttl_ms : 0;
	u->ttl_if_new = by_default && u->keep_ttl;
}
