/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/catalog/catalog_spare.h"

#include "replication/catalog/catalog_copy.h"
#include "replication/catalog/catalog_propose.h"
#include "replication/cluster/membership.h"
#include "replication/model/catalog_rules.h"
#include "replication/peers/detector.h"

static void decided(struct node_core *core, void *owner, enum map_verdict verdict)
{
	core->catalog_spare->due_us = 0;
}

static void propose(struct node_core *core, const struct catalog *c, uint32_t number)
{
	const struct catalog_change change = {.kind = CATALOG_SPARE, .number = number};
	if (!map_register_is_busy(core) && !membership_is_busy(core) && catalog_check(c, &change, NULL) == KV_OK)
		catalog_propose(core, &change, decided);
}

void catalog_spare_tick(struct node_core *core)
{
	struct catalog_spare *s = core->catalog_spare;
	const struct map_desc *map = &core->map->desc;
	if (core->config.shard != 0 || core->self == NODE_NONE || map->nodes[core->self].state == NODE_REMOVED)
		return;
	const struct catalog *c = catalog_copy_current(core);
	if (!c)
		return;
	if (catalog_is_spare(c, s->written))
		propose(core, c, /* number= */ 0);
	else if (c->spare.number != 0 || !core->config.keeps_spare || detector_first_unreachable(core) != NODE_NONE)
		s->due_us = 0;
	else if (s->due_us == 0)
		s->due_us = core->now.mono_us + core->self * SPARE_TURN_US;
	else if (core->now.mono_us >= s->due_us)
		propose(core, c, catalog_pick_number(rng_next(&core->rng)));
}

void catalog_spare_written(struct node_core *core, uint32_t number)
{
	KV_ASSERT(number != 0);
	core->catalog_spare->written = number;
	catalog_spare_tick(core);
}
