/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/engine/resp_claims.h"

#include <pthread.h>
#include <stdatomic.h>

#include "server/redis/engine/resp_pipeline.h"

#define RESP_CLAIMS_MAX 256u /* claims that a node remembers */

struct resp_claim {
	uint64_t owner; /* random; with the hash it names the claim */
	uint64_t key_hash;
	hlc_t since;
	usec_t until_us; /* on this node's monotonic clock */
};

struct table {
	pthread_mutex_t mutex;
	_Atomic uint32_t count; /* written under the mutex */
	struct resp_claim items[RESP_CLAIMS_MAX];
};

struct resp_claims {
	struct table writes, turns;
	_Atomic bool latches[RESP_LATCHES];
	_Atomic uint32_t sharers[RESP_LATCHES];
	_Atomic usec_t committed_us[RESP_LATCHES];
};

struct resp_claims *resp_claims_new(void)
{
	struct resp_claims *claims = xcalloc(1, sizeof *claims);
	pthread_mutex_init(&claims->writes.mutex, NULL);
	pthread_mutex_init(&claims->turns.mutex, NULL);
	return claims;
}

void resp_claims_free(struct resp_claims *claims)
{
	pthread_mutex_destroy(&claims->writes.mutex);
	pthread_mutex_destroy(&claims->turns.mutex);
	free(claims);
}

bool resp_claims_latch(struct resp_claims *all, uint32_t latch)
{
	return !atomic_exchange(&all->latches[latch], true);
}

void resp_claims_unlatch(struct resp_claims *all, uint32_t latch)
{
	bool was_taken = atomic_exchange(&all->latches[latch], false);
	KV_ASSERT(was_taken);
}

/* Both sides write their own word before they read the other's, so at least one sees the other. */
bool resp_claims_share(struct resp_claims *all, uint32_t latch)
{
	atomic_fetch_add(&all->sharers[latch], 1);
	if (!atomic_load(&all->latches[latch]))
		return true;

	resp_claims_unshare(all, latch);
	return false;
}

void resp_claims_unshare(struct resp_claims *all, uint32_t latch)
{
	uint32_t before = atomic_fetch_sub(&all->sharers[latch], 1);
	KV_ASSERT(before > 0);
}

bool resp_claims_is_shared(const struct resp_claims *all, uint32_t latch)
{
	return atomic_load(&all->sharers[latch]) > 0;
}

void resp_claims_note_commit(struct resp_claims *all, uint32_t latch, usec_t now_us)
{
	KV_ASSERT(resp_claims_is_shared(all, latch));
	atomic_store(&all->committed_us[latch], now_us);
}

usec_t resp_claims_committed_us(const struct resp_claims *all, uint32_t latch)
{
	return atomic_load(&all->committed_us[latch]);
}

bool resp_claims_exist(const struct resp_claims *claims)
{
	return atomic_load_explicit(&claims->writes.count, memory_order_relaxed) > 0;
}

/** Removes the expired claims, and the one with the name of LIKE, which may be NULL. Returns how many are left. */
static uint32_t prune(struct table *claims, const struct resp_claim *like, usec_t now_us)
{
	uint32_t count = claims->count;
	for (uint32_t i = count; i-- > 0;) {
		const struct resp_claim *c = &claims->items[i];
		if (c->until_us <= now_us || (like && c->owner == like->owner && c->key_hash == like->key_hash))
			claims->items[i] = claims->items[--count];
	}
	return count;
}

void resp_claims_hear(struct resp_claims *all, const struct msg_request *r, usec_t now_us)
{
	struct table *claims = r->if_present ? &all->turns : &all->writes;
	const struct resp_claim claim = {.owner = r->rid.client,
					 .key_hash = resp_key_hash(r->bucket, r->key),
					 .since = r->t0,
					 .until_us =
						 now_us + MIN(r->deadline_ms * USEC_PER_MSEC,
							      r->if_present ? RESP_TURN_US : RESP_CLAIM_MAX_US)};
	pthread_mutex_lock(&claims->mutex);
	uint32_t count = prune(claims, &claim, now_us);
	if (claim.until_us > now_us && count < RESP_CLAIMS_MAX)
		claims->items[count++] = claim;
	claims->count = count;
	pthread_mutex_unlock(&claims->mutex);
}

static bool has_older(struct resp_engine *e, struct table *claims, uint64_t key_hash, hlc_t since, uint64_t owner)
{
	usec_t now_us = resp_engine_now_us(e);
	bool delays = false;
	pthread_mutex_lock(&claims->mutex);
	uint32_t count = prune(claims, NULL, now_us);
	for (const struct resp_claim *c = claims->items; c != claims->items + count && !delays; c++)
		delays = c->key_hash == key_hash && c->owner != owner &&
			 (c->since < since || (c->since == since && c->owner < owner));
	claims->count = count;
	pthread_mutex_unlock(&claims->mutex);
	return delays;
}

bool resp_claims_delay(struct resp_op *op, uint64_t hash)
{
	if (op->overtakes)
		return false;
	struct resp_engine *e = op->pipeline->engine;
	if (!resp_claims_exist(e->claims))
		return false;
	op->since = op->since != 0 ? op->since : e->host->clock(e);
	return has_older(e, &e->claims->writes, hash, op->since, /* owner= */ 0);
}

bool resp_claims_has_turn(struct resp_engine *e, uint64_t hash, hlc_t since, uint64_t owner)
{
	return e->claims->turns.count > 0 && has_older(e, &e->claims->turns, hash, since, owner);
}

void resp_claims_announce_turn(struct resp_engine *e, uint64_t owner, uint32_t bucket, struct slice key,
			       hlc_t since)
{
	const struct msg m = {.opcode = OP_KEY_CLAIM,
			      .id = 1,
			      .request = {.bucket = bucket,
					  .key = key,
					  .rid.client = owner,
					  .t0 = since,
					  .if_present = true,
					  .deadline_ms = since != 0 ? RESP_TURN_US / USEC_PER_MSEC : 0}};
	resp_claims_hear(e->claims, &m.request, resp_engine_now_us(e));
	if (e->core->map)
		e->host->broadcast(e, &m);
}

/* ---- The claims of a group ---- */

void resp_claimant_init(struct resp_claimant *c, struct resp_engine *e)
{
	*c = (struct resp_claimant){.engine = e, .owner = rng_next(&e->rng) | 1};
}

static bool has_key(const struct resp_claimant *c, const struct view_key *key)
{
	for (const struct claimed_key *k = c->keys; k != c->keys + c->key_count; k++) {
		if (k->bucket == key->bucket && slice_equal(blob_slice(k->key), key->key))
			return true;
	}
	return false;
}

static void announce(const struct resp_claimant *c, usec_t duration_us)
{
	for (const struct claimed_key *k = c->keys; k != c->keys + c->key_count; k++) {
		const struct msg m = {.opcode = OP_KEY_CLAIM,
				      .id = 1,
				      .request = {.bucket = k->bucket,
						  .key = blob_slice(k->key),
						  .rid.client = c->owner,
						  .t0 = c->since,
						  .deadline_ms = (uint32_t)(MIN(duration_us, RESP_CLAIM_MAX_US) /
									    USEC_PER_MSEC)}};
		resp_claims_hear(c->engine->claims, &m.request, resp_engine_now_us(c->engine));
		c->engine->host->broadcast(c->engine, &m);
	}
}

void resp_claimant_claim(struct resp_claimant *c, const struct view_key *key)
{
	struct blob *copy = key && c->key_count < RESP_CLAIM_KEYS && !has_key(c, key) ? blob_new(key->key) : NULL;
	if (copy)
		c->keys[c->key_count++] = (struct claimed_key){key->bucket, copy};
	announce(c, RESP_CLAIM_MIN_US + RESP_CLAIM_ATTEMPTS * c->attempt_us);
}

void resp_claimant_end(struct resp_claimant *c)
{
	announce(c, /* duration_us= */ 0);
	while (c->key_count > 0)
		blob_unref(c->keys[--c->key_count].key);
}

const struct view_key *resp_claimant_obstacle(const struct resp_claimant *c, const struct resp_view *view,
					      bool any_key)
{
	struct resp_claims *claims = c->engine->claims;
	for (const struct view_key *k = NULL; resp_claims_exist(claims) && (k = resp_view_next(view, k));) {
		if ((any_key || k->now.written) &&
		    has_older(c->engine, &claims->writes, k->hash, c->since, c->owner))
			return k;
	}
	return NULL;
}
