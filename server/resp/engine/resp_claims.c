/* SPDX-License-Identifier: Apache-2.0 */
#include "server/resp/engine/resp_claims.h"

#include <pthread.h>
#include <stdatomic.h>

#include "server/resp/syntax/resp_limits.h"

struct resp_claims {
	pthread_mutex_t mutex;
	_Atomic uint32_t count; /* written under the mutex */
	struct resp_claim items[RESP_CLAIMS_MAX];
};

struct resp_claims *resp_claims_new(void)
{
	struct resp_claims *claims = xcalloc(1, sizeof *claims);
	pthread_mutex_init(&claims->mutex, NULL);
	return claims;
}

void resp_claims_free(struct resp_claims *claims)
{
	pthread_mutex_destroy(&claims->mutex);
	free(claims);
}

bool resp_claims_exist(const struct resp_claims *claims)
{
	return atomic_load_explicit(&claims->count, memory_order_relaxed) > 0;
}

/** Removes the expired claims, and the one with the name of LIKE, which may be NULL. Returns how many are left. */
static uint32_t prune(struct resp_claims *claims, const struct resp_claim *like, usec_t now_us)
{
	uint32_t count = claims->count;
	for (uint32_t i = count; i-- > 0;) {
		const struct resp_claim *c = &claims->items[i];
		if (c->until_us <= now_us || (like && c->owner == like->owner && c->key_hash == like->key_hash))
			claims->items[i] = claims->items[--count];
	}
	return count;
}

void resp_claims_put(struct resp_claims *claims, const struct resp_claim *claim, usec_t now_us)
{
	pthread_mutex_lock(&claims->mutex);
	uint32_t count = prune(claims, claim, now_us);
	if (claim->until_us > now_us && count < RESP_CLAIMS_MAX)
		claims->items[count++] = *claim;
	claims->count = count;
	pthread_mutex_unlock(&claims->mutex);
}

bool resp_claims_delay(struct resp_claims *claims, uint64_t key_hash, hlc_t since, uint64_t owner, usec_t now_us)
{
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
