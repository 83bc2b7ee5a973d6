/* SPDX-License-Identifier: Apache-2.0 */
#include "server/resp/engine/resp_level.h"

#include "base/clock.h"
#include "proto/keyhash.h"
#include "proto/retry.h"
#include "replication/model/catalog.h"
#include "replication/model/version.h"
#include "server/resp/session/resp_call.h"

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

struct bucket_policy resp_level_in_force(const struct resp_session *s)
{
	struct bucket_policy policy = s->bucket.policy;
	if (s->level.level != LEVEL_DEFAULT) {
		policy.level = s->level.level;
		policy.staleness_ms = s->level.staleness_ms;
	}
	if (s->level.acks != ACKS_DEFAULT)
		policy.acks = s->level.acks;
	/* What is read after WATCH must not be older than the versions that EXEC compares. */
	if (policy.level == LEVEL_DEFAULT || s->multi)
		policy.level = LEVEL_STRONG;
	return policy;
}

static void apply_to_write(struct resp_level *own, const struct bucket_policy *policy, struct msg *m)
{
	struct msg_request *r = &m->request;
	if (policy->strong_writes || request_level(m) == LEVEL_STRONG)
		r->level = LEVEL_STRONG;
	else
		r->level = policy->level == LEVEL_BOUNDED ? LEVEL_EVENTUAL : policy->level;
	if (policy->strong_writes && !policy->promotes)
		r->after = 1; /* there is no earlier eventual write to order it after */
	if (r->level != LEVEL_STRONG)
		r->acks = policy->acks;
	enum msg_acks acks = r->acks == ACKS_DEFAULT ? ACKS_MAJORITY : r->acks;
	own->least_acks = own->least_acks == ACKS_DEFAULT ? acks : MIN(own->least_acks, acks);
}

static bool has_strong_writes(const struct resp_session *s, uint32_t number)
{
	const struct catalog *catalog = node_core_catalog(s->shard->node.core);
	const struct catalog_bucket *bucket = catalog ? catalog_bucket_numbered(catalog, number) : NULL;
	return bucket && bucket->policy.strong_writes;
}

void resp_level_apply(struct resp_session *s, struct msg *m, uint8_t token[SESSION_KEY_SIZE])
{
	struct bucket_policy policy = resp_level_in_force(s);
	struct msg_request *r = &m->request;
	if (!opcode_has(m->opcode, HAS_KEY)) {
		/* A scan is eventual or strong, and only the latter keeps the promises of session and bounded. */
		if (r->level != LEVEL_STRONG)
			r->level = policy.level == LEVEL_EVENTUAL ? LEVEL_EVENTUAL : LEVEL_STRONG;
		return;
	}
	if (policy.level == LEVEL_SESSION)
		r->session = token_of(&s->level, r, token);
	if (r->bucket != s->bucket.number) /* FLUSHALL also writes to others */
		policy.strong_writes = has_strong_writes(s, r->bucket);
	if (opcode_has(m->opcode, IS_WRITE)) {
		apply_to_write(&s->level, &policy, m);
	} else {
		r->level = policy.level;
		r->staleness_ms = policy.staleness_ms;
	}
}

hlc_t resp_level_issue_time(struct resp_session *s)
{
	hlc_t now = node_core_clock(s->shard->node.core, clock_wall_us());
	return s->level.floor = write_time(now, s->level.floor);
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

void resp_level_note(struct resp_session *s, uint32_t bucket, struct slice key, struct version version)
{
	s->level.floor = MAX(s->level.floor, version.hlc);
	if (resp_level_in_force(s).level == LEVEL_SESSION)
		note_seen(&s->level, session_key_hash(bucket, key), version);
}

/** A transaction's reply has no token, but it has the version of each step. */
static void learn_steps(struct resp_session *s, const struct msg_txn *txn, const struct msg_txn_result *told)
{
	if (told->count != txn->count || resp_level_in_force(s).level != LEVEL_SESSION)
		return;
	for (uint32_t i = 0; i < txn->count; i++)
		note_seen(&s->level, session_key_hash(txn->steps[i].bucket, txn->steps[i].key),
			  told->results[i].version);
}

void resp_level_learn(struct resp_session *s, const struct resp_task *task, const struct msg_result *result)
{
	struct resp_level *own = &s->level;
	/* A floor that came from a wrong clock would have every later write refused. */
	own->floor = result->status == KV_CLOCK ? 0 : MAX(own->floor, result->version.hlc);
	if (result->txn.count > 0) {
		const struct msg_txn txn = resp_txn_steps(&task->call->txn);
		learn_steps(s, &txn, &result->txn);
	}
	if (result->session.size == 0)
		return;
	uint64_t hash = session_key_hash(task->call->request.bucket, task->key);
	struct session told;
	const char *why;
	if (session_decode(result->session, hash, &told, &why) == KV_OK)
		note_seen(own, hash, told.seen);
}
