/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/local.h"

#include "base/advice.h"
#include "proto/region.h"
#include "proto/request_facts.h"
#include "replication/core/actions.h"
#include "replication/model/regions.h"

/** Takes TEXT over. */
static const char *keep_text(struct node_core *core, struct buf *text)
{
	buf_append_u8(text, 0);
	const char *kept = actions_copy(core->out, text->data, text->size);
	buf_release(text);
	return kept;
}

static const char *region_text(struct node_core *core, uint32_t id, const char *rest)
{
	struct slice name = map_region_name(&core->map->desc, id);
	struct buf text = BUF_INIT;
	buf_printf(&text, "region %.*s %s", (int)name.size, (const char *)name.data, rest);
	return keep_text(core, &text);
}

const char *local_shortage_text(struct node_core *core, uint32_t id)
{
	return region_text(core, id, "has no majority: too few of its replicas responded; " ADVICE_SILENT_REPLICAS);
}

const char *local_absence_text(struct node_core *core, const struct op *op)
{
	const struct map_desc *map = &core->map->desc;
	const struct map_region *region = map_region_named(map, map_region_name(map, op->region_id));
	if (!region || region->replicas == 0)
		return region_text(
			core, op->region_id,
			"has no replicas; name another region, or give it some with 'kvctl region replicas' and a commit");

	return region_text(
		core, op->region_id,
		"has no replica of the key yet; name another region, or wait until 'kvctl status' shows no moves");
}

static const char *unknown_text(struct node_core *core)
{
	const struct map_desc *map = &core->map->desc;
	struct buf text = BUF_INIT;
	buf_printf(&text, "the cluster does not have the request's region; name one of:");
	for (uint32_t i = 0; i < map->region_count; i++)
		buf_printf(&text, " %.*s", (int)map->regions[i].name.size, (const char *)map->regions[i].name.data);
	return keep_text(core, &text);
}

static bool is_known(const struct cluster_map *map, uint32_t id)
{
	for (uint32_t i = 0; i < map->desc.node_count; i++) {
		if (map->region_of[i] == id)
			return true;
	}
	return false;
}

enum kv_status local_admit(struct node_core *core, const struct msg **m, struct msg *copy, const char **ret_text)
{
	const struct cluster_map *map = core->map;
	const struct msg_request *r = &(*m)->request;
	if (!request_is_local(*m) || map->desc.region_count == 0)
		return KV_OK;

	if (r->region == 0) {
		*copy = **m;
		copy->request.region = map->region_of[core->self];
		*m = copy;
	} else if (!is_known(map, r->region)) {
		*ret_text = unknown_text(core);
		return KV_INVALID;
	}
	return KV_OK;
}

bool local_holders_suffice(const struct node_core *core, const struct op *op, uint32_t holders)
{
	KV_ASSERT(op->task.for_region);

	/* No local read asks a former replica. */
	int own = row_position(&op->row, core->self);
	if (own < 0)
		return true;

	if (!(holders & 1u << own))
		return false;

	/* Each member of a move checks its own copy, and without a move this replica is as good as it was. */
	if (!op_is_for(op, FOR_EVENTUAL_WRITE) || op->row.old == op->row.next)
		return true;

	/* The new members may have compared their copies while the write was hidden. */
	struct need need = need_local(&op->row, row_region(core->map, &op->row, core->map->region_of[core->self]));
	need.old = 0;
	return row_meets(&op->row, holders, need);
}

bool local_task_is_complete(const struct node_core *core, const struct op *op)
{
	/* A replica has shown a write that the record hides, or that the ballot has missed. The next check finds it, or its rescue. */
	if (op_stabilizes(op) && version_less(op->best.rec.org, op->task.origin_max))
		return false;

	if (op->phase == PHASE_ACCEPTING || op->phase == PHASE_COPYING)
		return local_holders_suffice(core, op, op->holders);

	bool is_gone = version_at_most(op->best.rec.ver, op->drop_max);
	return is_gone || local_holders_suffice(core, op, op_strong_holders(op, op->best.rec.ver));
}
