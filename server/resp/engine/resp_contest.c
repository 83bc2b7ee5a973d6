/* SPDX-License-Identifier: Apache-2.0 */
#include "server/resp/engine/resp_contest.h"

#include "base/clock.h"
#include "server/resp/engine/resp_claims.h"
#include "server/resp/resp_port.h"
#include "server/resp/shared/resp_share.h"

void resp_contest_init(struct resp_contest *c, struct shard *shard)
{
	*c = (struct resp_contest){.shard = shard,
				   .owner = rng_next(&shard->server->resp->shards[shard->index].rng) | 1};
}

static bool has_key(const struct resp_contest *c, const struct view_key *key)
{
	for (const struct contested_key *k = c->keys; k != c->keys + c->key_count; k++) {
		if (k->bucket == key->bucket && slice_equal(blob_slice(k->key), key->key))
			return true;
	}
	return false;
}

static void announce(const struct resp_contest *c, usec_t duration_us)
{
	for (const struct contested_key *k = c->keys; k != c->keys + c->key_count; k++)
		resp_share_claim(c->shard, c->owner, k->bucket, blob_slice(k->key), c->since, duration_us);
}

void resp_contest_claim(struct resp_contest *c, const struct view_key *key)
{
	struct blob *copy = key && c->key_count < RESP_CONTEST_KEYS && !has_key(c, key) ? blob_new(key->key) : NULL;
	if (copy)
		c->keys[c->key_count++] = (struct contested_key){key->bucket, copy};
	announce(c, RESP_CLAIM_MIN_US + RESP_CLAIM_ATTEMPTS * c->attempt_us);
}

void resp_contest_end(struct resp_contest *c)
{
	announce(c, /* duration_us= */ 0);
	while (c->key_count > 0)
		blob_unref(c->keys[--c->key_count].key);
	c->losses = 0;
}

const struct view_key *resp_contest_obstacle(const struct resp_contest *c, const struct resp_view *view)
{
	struct resp_claims *claims = c->shard->server->resp->claims;
	for (const struct view_key *k = NULL; resp_claims_exist(claims) && (k = resp_view_next(view, k));) {
		if (k->now.written && resp_claims_delay(claims, k->hash, c->since, c->owner, clock_mono_us()))
			return k;
	}
	return NULL;
}
