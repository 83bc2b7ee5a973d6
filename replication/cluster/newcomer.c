/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/cluster/newcomer.h"

#include "replication/cluster/form.h"
#include "replication/core/core.h"

void newcomer_tick(struct node_core *core)
{
	struct newcomer *s = core->newcomer;
	const struct core_config *config = &core->config;
	if (config->shard != 0 || core->map || config->join_token.size == 0 || config->seed_count == 0 ||
	    core->form)
		return;
	/* While it takes part in forming a cluster its links are that one's. */
	if (core->now.mono_us < s->ask_us || core->now.mono_us < core->reserved_until_us)
		return;
	COVER(join_asked);
	s->ask_us = core->now.mono_us + JOIN_RETRY_US;
	node_id to = (node_id)(s->seeds++ % config->seed_count);
	core_peer(core, to, config->seeds[to]);
	struct msg *m = core_msg(core, OP_JOIN, core_next_id(core), /* reply= */ false);
	m->join.token = config->join_token;
	m->join.self = form_describe_self(core, 0);
	core_send(core, to, m);
}

void newcomer_answered(struct node_core *core, const struct msg *m)
{
	const struct msg_join *in = &m->join;
	bool asked = core->config.join_token.size > 0 && m->id >> 40 == core->config.incarnation;
	/* What an earlier start of this node asked may have been answered otherwise than what this one asks. */
	if (core->map || !asked)
		return;
	if (in->status == KV_OK) {
		core->newcomer->ask_us = core->now.mono_us + 5 * JOIN_RETRY_US; /* the map is on its way */
	} else if (status_class(in->status) == STATUS_FINAL) {
		char text[240];
		snprintf(text, sizeof text, "this node was not admitted to the cluster: %.*s",
			 (int)MIN(in->message.size, 180u), (const char *)in->message.data);
		core_stop(core, KV_REFUSED, text);
	}
}

void newcomer_map_changed(struct node_core *core)
{
	struct newcomer *s = core->newcomer;
	if (core->config.shard != 0 || s->seeds == 0)
		return;
	/* Links to seeds that the map has not given to a node. */
	for (uint32_t i = core->map->desc.node_count; i < core->config.seed_count; i++)
		core_peer(core, (node_id)i, slice_of(NULL, 0));
	s->seeds = 0;
}
