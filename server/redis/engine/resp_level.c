/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/engine/resp_level.h"

#include "proto/keyhash.h"
#include "proto/msg_bucket.h"
#include "replication/model/catalog.h"
#include "replication/model/version.h"
#include "server/redis/engine/resp_engine.h"

#define RESP_SESSION_KEYS 256u /* keys whose version is remembered at level session */

/** One slot of a direct-mapped table. A key that finds another in its slot may have been evicted. */
struct resp_seen {
	uint64_t hash;
	struct version version;
};

void resp_level_release(struct resp_level *level)
{
	free(level->seen);
	*level = (struct resp_level){0};
}

static struct resp_seen *slot_of(struct resp_level *level, uint64_t hash)
{
	if (!level->seen)
		level->seen = xcalloc(RESP_SESSION_KEYS, sizeof *level->seen);
	return &level->seen[hash % RESP_SESSION_KEYS];
}

static struct slice token_of(struct resp_level *level, const struct msg_request *r, uint8_t token[SESSION_KEY_SIZE])
{
	uint64_t hash = session_key_hash(r->bucket, r->key);
	const struct resp_seen *slot = slot_of(level, hash);
	struct session known = slot->hash == hash ? (struct session){.seen = slot->version}
						  : (struct session){.overflowed = slot->hash != 0};
	return slice_of(token, session_encode(hash, known, token));
}

struct bucket_policy resp_level_in_force(const struct resp_choice *own, struct bucket_policy policy)
{
	/* Such a policy only allows `any`. A client that has asked for weaker reads still counts on strong writes. */
	if (policy.strong_writes && defaults_level(&policy, /* writes= */ true) == LEVEL_STRONG)
		policy.acks = ACKS_DEFAULT;
	if (own->level != LEVEL_DEFAULT) {
		policy.level = own->level;
		policy.staleness_ms = own->staleness_ms;
		policy.available = own->available;
	}
	if (own->acks != ACKS_DEFAULT)
		policy.acks = own->acks;
	if (policy.level == LEVEL_DEFAULT)
		policy.level = LEVEL_STRONG;
	return policy;
}

enum msg_level resp_level_of_puts(const struct bucket_policy *policy)
{
	if (policy->strong_writes && policy->acks != ACKS_ANY)
		return LEVEL_STRONG;
	return policy->level == LEVEL_BOUNDED ? LEVEL_EVENTUAL : policy->level;
}

static void apply_to_write(struct resp_level *own, const struct bucket_policy *policy, struct msg *m)
{
	struct msg_request *r = &m->request;
	r->level = request_level(m) == LEVEL_STRONG ? LEVEL_STRONG : resp_level_of_puts(policy);
	if (r->level != LEVEL_STRONG)
		r->acks = policy->acks;
	r->available = r->may_hold = policy->available && r->level != LEVEL_STRONG;
	own->has_sent_any |= r->acks == ACKS_ANY;
	if (policy->strong_writes && !policy->promotes && !own->has_sent_any)
		r->after = 1; /* there is no earlier eventual write to order it after */
	enum msg_acks acks = r->acks == ACKS_DEFAULT ? ACKS_MAJORITY : r->acks;
	if (acks == ACKS_ANY)
		acks = ACKS_ONE;
	own->least_acks = own->least_acks == ACKS_DEFAULT ? acks : MIN(own->least_acks, acks);
}

void resp_level_refresh(struct bucket_policy *policy, const struct node_core *core, uint32_t number)
{
	const struct catalog *catalog = node_core_catalog(core);
	const struct catalog_bucket *bucket = catalog ? catalog_bucket_numbered(catalog, number) : NULL;
	policy->strong_writes = bucket && bucket->policy.strong_writes;
	policy->promotes = bucket && bucket->policy.promotes;
}

void resp_level_apply(struct resp_level *own, const struct bucket_policy *policy, struct msg *m,
		      uint8_t token[SESSION_KEY_SIZE])
{
	struct msg_request *r = &m->request;
	if (!opcode_has(m->opcode, HAS_KEY)) {
		/* A scan is eventual or strong, and only the latter keeps the promises of session and bounded. */
		if (r->level != LEVEL_STRONG)
			r->level = policy->level == LEVEL_EVENTUAL ? LEVEL_EVENTUAL : LEVEL_STRONG;
		return;
	}
	if (policy->level == LEVEL_SESSION)
		r->session = token_of(own, r, token);
	if (opcode_has(m->opcode, IS_WRITE)) {
		apply_to_write(own, policy, m);
	} else if (r->level != LEVEL_STRONG) {
		r->level = policy->level;
		r->staleness_ms = policy->staleness_ms;
		r->available = policy->available;
	}
}

static void note_seen(struct resp_level *own, uint64_t hash, struct version seen)
{
	if (version_is_none(seen))
		return;
	struct resp_seen *slot = slot_of(own, hash);
	slot->version = slot->hash == hash ? version_max(slot->version, seen) : seen;
	slot->hash = hash;
	own->floor = MAX(own->floor, seen.hlc);
}

void resp_level_note(struct resp_level *own, const struct bucket_policy *policy, uint32_t bucket, struct slice key,
		     struct version version)
{
	own->floor = MAX(own->floor, version.hlc);
	if (policy->level == LEVEL_SESSION)
		note_seen(own, session_key_hash(bucket, key), version);
}

void resp_level_note_many(struct resp_level *own, const struct bucket_policy *policy)
{
	for (uint64_t i = 0; policy->level == LEVEL_SESSION && i < RESP_SESSION_KEYS; i++)
		*slot_of(own, i) = (struct resp_seen){.hash = i + 1}; /* no key of this slot has that hash */
}

void resp_level_learn(struct resp_level *own, uint32_t bucket, struct slice key, struct slice token)
{
	if (token.size == 0)
		return;
	uint64_t hash = session_key_hash(bucket, key);
	struct session told;
	const char *why;
	if (session_decode(token, hash, &told, &why) == KV_OK)
		note_seen(own, hash, told.seen);
}
