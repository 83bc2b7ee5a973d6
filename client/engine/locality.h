/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The client's region, which every request names, and what keeps a local request within it (docs/decisions/regions.md).
 *
 * It is the configured region, or else that of the first node of the cluster that the client has reached. Once known it never changes.
 * In a cluster without regions no link has one, so nothing here has an effect. I/O thread only; no call fails.
 */
#ifndef KV_CLIENT_LOCALITY_H
#define KV_CLIENT_LOCALITY_H

#include "client/engine/request.h"

struct locality {
	uint32_t region;        /* read-only: by region_id; 0: none yet */
	struct uuid first_node; /* private: its cluster may get regions later */
};

void locality_init(struct locality *l, const struct kv_config *config);

void locality_note_opened(struct locality *l, const struct link *link);

/** MAP has come from SOURCE. */
void locality_note_map(struct locality *l, const struct map_desc *map, const struct link *source);

/** True if the node of LINK is known to be in another region than the client. */
static inline bool locality_is_remote(const struct locality *l, const struct link *link)
{
	return l->region != 0 && link->region != 0 && link->region != l->region;
}

/** True if R waits for a majority in the client's region, and the cluster has regions. */
bool locality_binds(const struct request *r);

/** True also for a read whose bucket may make it local, which only the nodes know. */
bool locality_may_bind(const struct request *r);

/**
 * True if R must not go to LINK, because R is local and LINK is remote. Once all links of the region are failing, it may: a remote
 * node passes R on, or says that the region has no majority.
 */
bool locality_bars(const struct request *r, const struct link *link);

/** Names the region in the error of R, which is about to end, if it may be the cause. */
void locality_explain(struct request *r);

#endif
