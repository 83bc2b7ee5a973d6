/* SPDX-License-Identifier: Apache-2.0 */
/** Changes of the catalog that a node makes by itself. Runs on shard 0. */
#ifndef KV_REPLICATION_CATALOG_PROPOSE_H
#define KV_REPLICATION_CATALOG_PROPOSE_H

#include "replication/cluster/map_register.h"
#include "replication/core/core.h"
#include "replication/model/catalog_image.h"

/** Proposes the next map with CHANGE, which may follow the catalog of the map in force. The register must be free. */
static inline void catalog_propose(struct node_core *core, const struct catalog_change *change,
				   map_verdict_fn *decided)
{
	struct map_desc next = core->map->desc;
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	catalog_change_encode(change, core_span(core, core_next_id(core)), &bytes);
	next.epoch++;
	next.catalog_version++;
	next.catalog_change = buf_slice(&bytes);
	map_register_propose(core, &next, core->now.mono_us + CHANGE_DEADLINE_MS * USEC_PER_MSEC, decided, NULL);
}

#endif
