/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Claims: fairness on a hot key, between nodes and between shards.
 *
 * The problem: an optimistic run loses to any write that comes between its read and its commit. The node that wrote last
 * is always a round trip ahead, so the runs of the others could lose for ever.
 *
 * A run that has lost claims the key on all nodes. Writes of the Redis port that arrived later than the run then wait
 * until it ends the claim, or the claim expires. The oldest run waits for nobody, so there is no deadlock. A claim is
 * only advice: correctness rests on the commit's conditions, and a lost message costs only time.
 *
 * This is one node's table. Any thread.
 */
#ifndef KV_SERVER_RESP_CLAIMS_H
#define KV_SERVER_RESP_CLAIMS_H

#include "base/hlc.h"
#include "base/types.h"

struct resp_claim {
	uint64_t owner;    /* random; with the hash it names the claim */
	uint64_t key_hash; /* resp_view_hash */
	hlc_t since;       /* when its run arrived */
	usec_t until_us;   /* on this node's monotonic clock */
};

struct resp_claims;

struct resp_claims *resp_claims_new(void);
void resp_claims_free(struct resp_claims *claims);

/** Adds or renews CLAIM; one that has expired at NOW_US is removed. Beyond RESP_CLAIMS_MAX it is ignored. */
void resp_claims_put(struct resp_claims *claims, const struct resp_claim *claim, usec_t now_us);

/** False if there is no claim at all. Takes no lock. */
bool resp_claims_exist(const struct resp_claims *claims);

/** True if a write of OWNER (0: it makes no claims) that arrived at SINCE has to wait. */
bool resp_claims_delay(struct resp_claims *claims, uint64_t key_hash, hlc_t since, uint64_t owner, usec_t now_us);

#endif
