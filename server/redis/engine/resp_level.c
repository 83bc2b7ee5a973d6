/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/engine/resp_level.h"

#include "proto/keyhash.h"
#include "proto/msg_bucket.h"
#include "proto/session_memory.h"
#include "replication/core/core.h"
#include "replication/model/catalog.h"
#include "replication/model/quorum.h"
#include "replication/model/version.h"
#include "server/redis/engine/resp_engine.h"

#define RESERVE_KEYS_MAX 2048u /* fewer than in the library, because a node has thousands of connections */

struct resp_seen {
	struct session_memory memory;
	uint8_t token[SESSION_ASK_SIZE]; /* of the request that was built last */
};

void resp_level_release(struct resp_level *level)
{
	if (level->seen)
		session_memory_release(&level->seen->memory);
	free(level->seen);
	*level = (struct resp_level){0};
}

static struct session_memory *memory_of(struct resp_level *level)
{
	if (!level->seen) {
		level->seen = xmalloc(sizeof *level->seen);
		session_memory_init(&level->seen->memory, SESSION_MEMORY_KEYS, RESERVE_KEYS_MAX);
	}
	return &level->seen->memory;
}

/** Gives M, whose level is set, its token. Returns what resp_level_learn needs for the response. */
static uint64_t add_token(struct resp_level *level, struct msg *m)
{
	struct msg_request *r = &m->request;
	const struct session_memory *memory = memory_of(level);
	bool is_bound = m->opcode == OP_GET && r->level == LEVEL_SESSION;

	size_t size = session_memory_ask(memory, session_key_hash(r->bucket, r->key), is_bound, level->seen->token);
	r->session = slice_of(level->seen->token, size);
	return is_bound ? memory->evictions : SESSION_SINCE_EVER;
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
	if (own->replies != REPLIES_DEFAULT)
		policy.replies = own->replies;
	if (policy.level == LEVEL_DEFAULT)
		policy.level = LEVEL_STRONG;
	if (policy.level != LEVEL_EVENTUAL || policy.available)
		policy.replies = REPLIES_DEFAULT;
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
	own->acks_used |= 1u << r->acks;
}

/** The sum of the majorities of all regions, or only that of this node's. */
static uint32_t copies_in_regions(const struct node_core *core, bool in_each)
{
	const struct map_desc *map = &core->map->desc;
	uint32_t copies = 0;
	for (const struct map_region *region = map->regions; region < map->regions + map->region_count; region++) {
		bool counts = in_each || slice_equal(region->name, map->nodes[core->self].region);
		if (counts && region->replicas > 0)
			copies += quorum_majority(region->replicas);
	}
	return MAX(copies, 1u);
}

static uint32_t copies_of(const struct node_core *core, enum msg_acks acks)
{
	if (!core->map || acks == ACKS_ONE || acks == ACKS_ANY)
		return 1;

	if (acks_need_regions(acks) && core->map->desc.region_count > 0)
		return copies_in_regions(core, /* in_each= */ acks == ACKS_EACH);

	uint32_t replicas = core->map->desc.replicas;
	return acks == ACKS_ALL ? replicas : quorum_majority(replicas);
}

uint32_t resp_level_least_copies(const struct resp_level *own, const struct node_core *core)
{
	if (own->acks_used == 0)
		return copies_of(core, ACKS_MAJORITY);

	uint32_t least = UINT32_MAX;
	for (enum msg_acks acks = ACKS_DEFAULT; acks <= ACKS_LAST; acks++) {
		if (own->acks_used & 1u << acks)
			least = MIN(least, copies_of(core, acks));
	}
	return least;
}

void resp_level_refresh(struct bucket_policy *policy, const struct node_core *core, uint32_t number)
{
	const struct catalog *catalog = node_core_catalog(core);
	const struct catalog_bucket *bucket = catalog ? catalog_bucket_numbered(catalog, number) : NULL;
	policy->strong_writes = bucket && bucket->policy.strong_writes;
	policy->promotes = bucket && bucket->policy.promotes;
}

uint64_t resp_level_apply(struct resp_level *own, const struct bucket_policy *policy, struct msg *m)
{
	struct msg_request *r = &m->request;
	if (policy->replies != REPLIES_DEFAULT && !opcode_has(m->opcode, IS_WRITE)) {
		r->replies = policy->replies;
		r->replies_open = true; /* the command may be one that is always strong */
	}
	if (!opcode_has(m->opcode, HAS_KEY)) {
		/* A scan is eventual or strong, and only the latter keeps the promises of session and bounded. */
		if (r->level != LEVEL_STRONG)
			r->level = policy->level == LEVEL_EVENTUAL ? LEVEL_EVENTUAL : LEVEL_STRONG;
		return SESSION_SINCE_EVER;
	}
	if (opcode_has(m->opcode, IS_WRITE)) {
		apply_to_write(own, policy, m);
	} else if (r->level != LEVEL_STRONG) {
		r->level = policy->level;
		r->staleness_ms = policy->staleness_ms;
		r->available = policy->available;
	}
	return policy->level == LEVEL_SESSION ? add_token(own, m) : SESSION_SINCE_EVER;
}

void resp_level_note(struct resp_level *own, const struct bucket_policy *policy, uint32_t bucket, struct slice key,
		     struct version version)
{
	own->floor = MAX(own->floor, version.hlc);
	if (policy->level == LEVEL_SESSION)
		session_memory_note(memory_of(own), session_key_hash(bucket, key), version);
}

void resp_level_note_many(struct resp_level *own, const struct bucket_policy *policy)
{
	if (policy->level == LEVEL_SESSION)
		session_memory_forget_all(memory_of(own));
}

void resp_level_learn(struct resp_level *own, uint32_t bucket, struct slice key, struct slice token, uint64_t since)
{
	if (token.size == 0 || !session_memory_absorb(memory_of(own), token, since))
		return;

	struct session told;
	const char *why;
	if (session_decode(token, session_key_hash(bucket, key), &told, &why) == KV_OK)
		own->floor = MAX(own->floor, told.seen.hlc);
}
