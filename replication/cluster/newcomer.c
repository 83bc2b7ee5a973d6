/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/cluster/newcomer.h"

#include "replication/cluster/form.h"
#include "replication/core/core.h"

uint32_t newcomer_contact_count(const struct core_config *config)
{
	return config->initial.count + config->seed_count;
}

struct slice newcomer_contact(const struct core_config *config, node_id index)
{
	KV_ASSERT(index < newcomer_contact_count(config));
	uint32_t count = config->initial.count;
	return index < count ? config->initial.nodes[index] : config->seeds[index - count];
}

void newcomer_tick(struct node_core *core)
{
	struct newcomer *s = core->newcomer;
	const struct core_config *config = &core->config;
	bool may_ask = config->join_token.size > 0 || config->join_automatic;
	if (config->shard != 0 || core->map || !may_ask || newcomer_contact_count(config) == 0 || core->form)
		return;
	/* While it takes part in forming a cluster its links are that one's. */
	if (core->now.mono_us < s->ask_us || core->now.mono_us < core->reserved_until_us)
		return;
	COVER(join_asked);
	s->ask_us = core->now.mono_us + JOIN_RETRY_US;
	node_id to = (node_id)(s->seeds++ % newcomer_contact_count(config));
	if (slice_equal(newcomer_contact(config, to), config->peer_address))
		to = (node_id)(s->seeds++ % newcomer_contact_count(config));
	core_peer(core, to, newcomer_contact(config, to));
	struct msg *m = core_msg(core, OP_JOIN, core_next_id(core), /* reply= */ false);
	m->join.token = config->join_token;
	m->join.self = form_describe_self(core, 0);
	core_send(core, to, m);
}

void newcomer_answered(struct node_core *core, const struct msg *m)
{
	const struct msg_join *in = &m->join;
	bool has_token = core->config.join_token.size > 0;
	bool asked = (has_token || core->config.join_automatic) && m->id >> 40 == core->config.incarnation;
	/* What an earlier start of this node asked may have been answered otherwise than what this one asks. */
	if (core->map || !asked)
		return;
	if (in->status == KV_OK) {
		core->newcomer->ask_us = core->now.mono_us + 5 * JOIN_RETRY_US; /* the map is on its way */
	} else if (has_token && status_class(in->status) == STATUS_FINAL) {
		char text[240];
		snprintf(text, sizeof text, "this node was not admitted to the cluster: %.*s",
			 (int)MIN(in->message.size, 180u), (const char *)in->message.data);
		core_stop(core, KV_REFUSED, text);
	}
}

void newcomer_map_changed(struct node_core *core)
{
	struct newcomer *s = core->newcomer;
	if (core->config.shard != 0 || s->settled)
		return;
	s->settled = true;
	if (s->seeds == 0 && core->config.initial.count == 0)
		return;
	/* Links that the map has not given to another node. */
	for (node_id i = 0; i < newcomer_contact_count(&core->config); i++) {
		const struct map_node *node = cluster_map_node(core->map, i);
		if (i == core->self || !node || node->state == NODE_REMOVED)
			core_peer(core, i, slice_of(NULL, 0));
	}
}
