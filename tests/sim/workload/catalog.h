/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Changes the catalog during a run whose cluster changes, several requests at a time and through any node, and checks it.
 *
 * The maps that nodes make durable give the true order of changes. Against that order it checks that:
 *  - a request takes effect at most once, an acknowledged one does, and one that failed without doubt never does;
 *  - a refusal or a list is true of some version that was the newest while the request was in flight;
 *  - when a change is acknowledged, no core of a node that the coordinator can reach serves by an older catalog;
 *  - a core serves only by a catalog of that order, never goes back, and is not behind the map its node joined with;
 *  - when a bucket or the spare one is confirmed, every member of the map has it on disk and serves by no catalog without it;
 *  - a quorum of each map's voters can rebuild its catalog, and at the end every node has the newest.
 */
#ifndef KV_SIM_CATALOG_H
#define KV_SIM_CATALOG_H

#include "base/rng.h"
#include "replication/model/catalog.h"
#include "tests/sim/run/options.h"
#include "tests/sim/workload/buckets.h"

struct sim;
struct sim_node;

#define SIM_CATALOG_ASKS_MAX 256u

struct catalog_ask {
	struct catalog_change change; /* kind 0: a list. Texts are static; `rate` is the request's index plus 1 */
	uint32_t standby_token;
	uint64_t since;   /* the newest version when it was sent */
	uint64_t version; /* that it made; 0: none so far */
	bool failed;      /* without doubt */
};

/** What is known of the identity that lives on one machine. */
struct catalog_holder {
	uint32_t life, boot;
	uint64_t first; /* version that its first map named */
	const struct catalog *durable;
	uint64_t served[SIM_CORES_MAX]; /* since this start */
};

struct sim_catalog {
	bool keeps_spare; /* nodes keep a spare bucket, and some new buckets take its number */
	struct rng rng;   /* not first, or gcc 16 takes writes to `asks` for an overflow of it */
	uint32_t ask_count;
	uint32_t first_try; /* the ask with which sim_catalog_commit began */
	struct catalog_ask asks[SIM_CATALOG_ASKS_MAX];
	uint64_t newest;
	const struct catalog *versions[4 * SIM_CATALOG_ASKS_MAX +
				       3]; /* from 1; a spare bucket and confirmations may follow each */
	struct catalog_holder holders[SIM_NODES_MAX];
	struct sim_buckets buckets;
};

/** Begins with the faults, in every second run whose cluster changes. */
void sim_catalog_start(struct sim *sim);
void sim_catalog_release(struct sim *sim);

/** Before the faults: makes CHANGE, and runs until all nodes have it. False if they never do. */
bool sim_catalog_commit(struct sim *sim, const struct catalog_change *change);

/** The same for a new bucket with strong writes, which they then know as confirmed. */
bool sim_catalog_create_strong(struct sim *sim, uint32_t number);

/** N made MAP durable. FIRST: no node had before. */
void sim_catalog_saw_map(struct sim_node *n, const struct map_desc *map, bool first);

/** ACT_CATALOG of N: each core gets it after a delay of its own. */
void sim_catalog_saved(struct sim_node *n, const struct catalog *c);

/** A core of N has made a step. */
void sim_catalog_stepped(struct sim_node *n, uint32_t core);

/** N replies to the request with TOKEN. */
void sim_catalog_replied(struct sim_node *n, uint64_t token, const struct msg *m);

/** True if every running member serves by the newest catalog, and all its buckets are confirmed. */
bool sim_catalog_is_everywhere(const struct sim *sim);

/** M, or in a standby with the catalog C (may be NULL) a COPY with its token: the other workloads go on there, as its follower. */
const struct msg *sim_catalog_sign(const struct catalog *c, const struct msg *m, struct msg *copy);

#endif
