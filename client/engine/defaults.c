/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/defaults.h"

#include "base/advice.h"
#include "base/hash.h"
#include "client/engine/engine.h"
#include "proto/keyhash.h"
#include "proto/request_facts.h"

enum {
	KNOWN_MAX = 2 * BUCKETS_MAX, /* then the cache starts over */
	LEARNED_MAX = 4, /* nodes may disagree while a change spreads; then it is a retry like any other */
};

struct known_defaults {
	uint32_t bucket;
	uint64_t packed;
};

/* ---- the cache ---- */

void defaults_cache_release(struct defaults_cache *cache)
{
	free(cache->entries);
	*cache = (struct defaults_cache){0};
}

/** Index of the first entry that is not below BUCKET. */
static uint32_t position(const struct defaults_cache *cache, uint32_t bucket)
{
	uint32_t low = 0, high = cache->count;
	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		if (cache->entries[middle].bucket < bucket)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static uint64_t recall(const struct defaults_cache *cache, uint32_t bucket)
{
	uint32_t at = position(cache, bucket);
	return at < cache->count && cache->entries[at].bucket == bucket ? cache->entries[at].packed : DEFAULTS_NONE;
}

static void remember(struct defaults_cache *cache, uint32_t bucket, uint64_t packed)
{
	if (cache->count == KNOWN_MAX)
		defaults_cache_release(cache);
	uint32_t at = position(cache, bucket);
	KV_ASSERT(at <= cache->count);
	if (at == cache->count || cache->entries[at].bucket != bucket) {
		cache->entries = xrealloc(cache->entries, (cache->count + 1) * sizeof *cache->entries);
		memmove(&cache->entries[at + 1], &cache->entries[at], (cache->count - at) * sizeof *cache->entries);
		cache->count++;
	}
	cache->entries[at] = (struct known_defaults){.bucket = bucket, .packed = packed};
}

/* ---- requests ---- */

void defaults_set_session(struct request *r, const struct engine *e, struct kv_session *session)
{
	const struct msg_request *m = &r->msg.request;
	KV_ASSERT(!r->session || r->session == session);
	if (m->level == LEVEL_SESSION && !session)
		session = e->session;
	if (!session)
		return;
	/* Only a read of this level answers no less than the session has seen. */
	bool is_bound = r->msg.opcode == OP_GET && m->level == LEVEL_SESSION;
	/* A token, whatever the level, also asks for one with the answer. */
	uint64_t name = session_key_hash(m->bucket, m->key);
	if (!r->session)
		r->session = session_ref(session);
	if (!r->session_token)
		r->session_token = xmalloc(SESSION_ASK_SIZE);
	size_t size =
		session_key_token(session, name, is_bound, r->batch_size, r->session_token, &r->session_since);
	r->msg.request.session = slice_of(r->session_token, size);
}

/** The node knows whether a request that names no level is at the level available. */
static void follow_availability(const struct kv_config *config, struct request *r, const struct kv_options *given)
{
	enum kv_level level =
		given->level == KV_LEVEL_DEFAULT && config->has_level ? (enum kv_level)config->level : given->level;
	if (given->session || r->id_given || (level != KV_LEVEL_DEFAULT && level != KV_LEVEL_AVAILABLE))
		return;
	r->could_hold = request_is_write(r);
	r->msg.request.available = level == KV_LEVEL_AVAILABLE;
	r->msg.request.may_hold = r->could_hold && (given->may_hold || config->may_hold);
}

/** True if R, prepared from GIVEN, is strong only because its caller has chosen nothing. */
static bool is_unchosen(const struct kv_config *config, const struct request *r, const struct kv_options *given)
{
	bool is_always_strong =
		opcode_has(r->msg.opcode, IS_STRONG) || options_has_condition(given) || given->fence;
	return !is_always_strong && options_are_unchosen(config, given);
}

static enum msg_level level_under(const struct request *r, uint64_t packed)
{
	const struct defaults_open *open = &r->msg.request.open;
	struct bucket_policy policy = defaults_unpack(packed);
	if (open->unchosen && !policy_has_choice(&policy))
		return LEVEL_STRONG;

	if (!open->level)
		policy.level = LEVEL_DEFAULT;
	policy.strong_writes &= open->strong;
	if (!open->acks)
		policy.acks = (enum msg_acks)open->own_acks;
	enum msg_level level = defaults_level(&policy, request_is_write(r));
	/* A write that asks for availability itself is refused, rather than made to wait for a quorum. */
	if (level == LEVEL_STRONG && open->own_acks == ACKS_ANY)
		level = LEVEL_DEFAULT;
	return level != LEVEL_DEFAULT ? level : (enum msg_level)open->own_level;
}

/** R is strong so far. Notes what it is in a bucket that has chosen something, but not everything. */
static void follow_unchosen(const struct kv_config *config, struct request *r)
{
	struct msg_request *m = &r->msg.request;
	KV_ASSERT(m->level == LEVEL_STRONG);
	m->open.own_level = (uint8_t)config->level;
	m->open.own_acks = request_is_write(r) ? (uint8_t)config->acks : ACKS_DEFAULT;

	/* The first try of a weak ID has chosen for its repeats. */
	m->open.unchosen = !r->id_given || request_id_label(m->rid) != REQUEST_WEAK;
	if (m->open.unchosen)
		return;

	m->level = (enum msg_level)m->open.own_level;
	m->acks = (enum msg_acks)m->open.own_acks;
	r->safety = retry_safety_of_write(m->level);
}

void defaults_follow(const struct kv_config *config, struct request *r, const struct kv_options *given)
{
	static const struct kv_options none = KV_OPTIONS_INIT;
	struct msg_request *m = &r->msg.request;
	struct kv_options copy;
	if (given && given->size != sizeof copy)
		given = options_copy(given, &copy, sizeof copy, NULL) == KV_OK ? &copy : NULL;
	if (!given)
		given = &none;
	follow_availability(config, r, given);
	bool unchosen = is_unchosen(config, r, given);
	if (m->level == LEVEL_STRONG && !unchosen)
		return;
	bool writes = request_is_write(r), unnamed = given->level == KV_LEVEL_DEFAULT && !given->no_sync;
	enum request_label label = request_id_label(m->rid);
	/* Other tries may have met another policy or configuration, so the ID decides. */
	if (r->id_given && unnamed && (label == REQUEST_STRONG || label == REQUEST_SAVED)) {
		m->level = LEVEL_STRONG;
		m->acks = ACKS_DEFAULT;
		m->no_sync = false;
		r->safety = RETRY_FOUND;
		return;
	}
	struct defaults_open *open = &m->open;
	*open = (struct defaults_open){.level = unnamed && !given->session && !config->has_level,
				       .acks = writes && given->acks == KV_ACKS_DEFAULT && !config->has_acks &&
					       m->acks != ACKS_ANY,
				       .strong = writes && unnamed,
				       .own_no_sync = m->no_sync,
				       .own_level = (uint8_t)m->level,
				       .own_acks = (uint8_t)m->acks};
	if (unchosen)
		follow_unchosen(config, r);
	if (open->level || open->acks || open->strong)
		m->defaults = DEFAULTS_NONE;
}

/** A hedge is a copy, and stays at the level of its read. */
static bool follows(const struct request *r)
{
	return r->target == TARGET_KEY && !r->internal && opcode_is_client(r->msg.opcode) &&
	       r->msg.request.defaults != 0;
}

static void apply(struct request *r, uint64_t packed)
{
	const struct defaults_open *open = &r->msg.request.open;
	struct msg_request *m = &r->msg.request;
	struct bucket_policy policy = defaults_unpack(packed);
	bool writes = request_is_write(r);
	m->defaults = defaults_echo(packed);
	m->level = level_under(r, packed);
	if (!writes) /* so only the level is open */
		m->staleness_ms = policy.staleness_ms;
	/* A write that may have been applied keeps its time, which a newer token could be ahead of. */
	if (r->session ? !r->maybe_applied : m->level == LEVEL_SESSION)
		defaults_set_session(r, r->engine, r->session);
	if (!writes)
		return;
	m->acks = open->acks && policy.acks != ACKS_DEFAULT ? policy.acks : (enum msg_acks)open->own_acks;
	if (m->level == LEVEL_STRONG)
		m->acks = ACKS_DEFAULT;
	m->no_sync = open->own_no_sync && m->level == LEVEL_EVENTUAL && !r->session;
	r->safety = retry_safety_of_write(m->level);
}

void defaults_apply(struct request *r)
{
	if (!follows(r))
		return;
	uint64_t packed = recall(&r->engine->defaults, r->msg.request.bucket);
	if (packed != DEFAULTS_NONE)
		apply(r, packed);
}

/** Gives new defaults to R, whose last try was refused. */
static void reapply(struct request *r, uint64_t packed)
{
	struct engine *e = r->engine;
	struct msg_request *m = &r->msg.request;
	if (m->level == LEVEL_STRONG && (r->maybe_applied || r->id_given)) {
		m->defaults = defaults_echo(packed);
		/* The reads of the bucket's session must see it. */
		if (!r->session && level_under(r, packed) == LEVEL_SESSION)
			defaults_set_session(r, e, e->session);
		return;
	}
	apply(r, packed);
	/* A write keeps its time, and so its place among this client's writes, unless its new session has seen a later one. */
	if (lane_is_held(&r->lane) && !r->maybe_applied && m->t0 <= session_token_hlc(m->session))
		r->has_time = false;
	if (request_is_write(r) && m->level != LEVEL_STRONG)
		e->clock.eventual = MAX(e->clock.eventual, m->t0);
}

/** True if the strong write R only guessed that its bucket has no policy, and PACKED has it wait for more than a quorum. */
static bool falls_short(const struct request *r, uint64_t packed)
{
	const struct msg_request *m = &r->msg.request;
	if (m->level != LEVEL_STRONG || m->defaults != DEFAULTS_NONE || level_under(r, packed) == LEVEL_STRONG)
		return false;

	enum msg_acks acks = defaults_unpack_acks(packed);
	return acks == ACKS_ALL || acks == ACKS_EACH;
}

enum defaults_next defaults_learn(struct request *r, const struct msg *reply)
{
	struct msg_request *m = &r->msg.request;
	if (!follows(r) || reply->opcode != r->msg.opcode || reply->result.status != KV_STALE)
		return DEFAULTS_GO_ON;
	uint64_t packed = reply->result.defaults;
	if (packed == 0 || defaults_echo(packed) == m->defaults)
		return DEFAULTS_GO_ON;
	remember(&r->engine->defaults, m->bucket, packed);
	/* Not so for id_given: an ID without a label has no level, and a new client repeats a strong write by this path. */
	if (r->maybe_applied && m->level != LEVEL_STRONG && level_under(r, packed) == LEVEL_STRONG)
		return DEFAULTS_IN_DOUBT;
	if (r->maybe_applied && falls_short(r, packed))
		return DEFAULTS_FALLS_SHORT;
	reapply(r, packed);
	if (m->open.learned == LEARNED_MAX)
		return DEFAULTS_GO_ON;
	m->open.learned++;
	return DEFAULTS_RESEND;
}

/** True if the node's last reply to R may be due to a missing quorum. */
static bool has_missed_quorum(const struct request *r)
{
	if (!r->reply || r->reply->msg.opcode != r->msg.opcode)
		return false;

	return result_may_lack_quorum(&r->reply->msg.result);
}

void defaults_explain(struct request *r)
{
	const struct msg_request *m = &r->msg.request;
	if (!m->open.unchosen || m->level != LEVEL_STRONG || status_class(r->error.status) == STATUS_DONE)
		return;

	/* The bucket may have chosen strong, or accept no weaker write. */
	struct bucket_policy policy = defaults_unpack(m->defaults);
	if (policy_has_choice(&policy) || (policy.strong_writes && request_is_write(r)) || !has_missed_quorum(r))
		return;

	static const char advice[] = "; " ADVICE_DEFAULT_LEVEL;
	char *message = r->error.message;
	memcpy(message + strnlen(message, sizeof r->error.message - sizeof advice), advice, sizeof advice);
}

static void remember_bucket(struct defaults_cache *cache, const struct catalog_change *item)
{
	if (item->kind == CATALOG_BUCKET_CREATE)
		remember(cache, item->number, defaults_pack(&item->policy));
}

void defaults_overhear(const struct request *r, const struct msg *reply)
{
	struct defaults_cache *cache = &r->engine->defaults;
	if (r->msg.opcode == OP_CATALOG_CHANGE)
		remember_bucket(cache, &r->msg.catalog_change.change);

	for (uint32_t i = 0; reply->opcode == OP_CATALOG_LIST && i < reply->catalog_list.count; i++)
		remember_bucket(cache, &reply->catalog_list.items[i]);
}

static uint64_t bucket_bit(const struct request *r) { return UINT64_C(1) << hash_u64(r->msg.request.bucket) % 64; }

void defaults_confirm(const struct request *r)
{
	if (follows(r))
		r->engine->confirmed_buckets |= bucket_bit(r);
}

bool defaults_are_confirmed(const struct request *r)
{
	const struct msg_request *m = &r->msg.request;
	bool is_settled = m->level == LEVEL_STRONG && !m->open.unchosen;
	return !follows(r) || is_settled || (r->engine->confirmed_buckets & bucket_bit(r));
}
