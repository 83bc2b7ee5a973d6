/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/cluster/founding.h"

#include "replication/cluster/form.h"
#include "replication/peers/map_spread.h"

/** This node's position among the initial nodes; their count if it is none of them. */
static node_id own_position(const struct core_config *config)
{
	node_id at = 0;
	while (at < config->initial.count && !slice_equal(config->initial.nodes[at], config->peer_address))
		at++;
	return at;
}

static bool is_listening(const struct node_core *core)
{
	const struct founding *s = core->founding;
	return core->config.initial.count > 0 && (s->probe_us == 0 || core->now.mono_us < s->listen_until_us);
}

static bool hears_member(const struct node_core *core)
{
	return core->now.mono_us < core->founding->member_until_us;
}

static bool is_busy(const struct node_core *core) { return core->map || core->form || core->map_spread->saving; }

void founding_heard_member(struct node_core *core)
{
	core->founding->member_until_us = core->now.mono_us + FORM_LISTEN_US;
}

void founding_probed(struct node_core *core, const struct msg *m)
{
	KV_ASSERT(founding_is_probe(m) && !m->reply);
	if (core->map)
		form_answer(core, m, FORM_MEMBER_TEXT);
	else if (hears_member(core))
		form_answer(core, m, "members of an existing cluster send to its address");
	else if (!is_busy(core) && !is_listening(core))
		form_answer(core, m, /* refusal= */ NULL);
}

static void form_if_all_are_empty(struct node_core *core)
{
	struct founding *s = core->founding;
	const struct core_config *config = &core->config;
	if (own_position(config) != 0 || is_busy(core) || is_listening(core) || hears_member(core))
		return;
	s->empty[0] = config->node;
	for (uint32_t i = 1; i < config->initial.count; i++) {
		if (uuid_is_zero(&s->empty[i]))
			return;
	}
	COVER(founding_began);
	form_start_initial(core, s->empty);
	memset(s->empty, 0, sizeof s->empty);
}

void founding_answered(struct node_core *core, const struct msg *m)
{
	struct founding *s = core->founding;
	const struct msg_init *in = &m->init;
	KV_ASSERT(founding_is_probe(m) && m->reply);
	if (core->map || in->index >= core->config.initial.count)
		return;
	if (in->status == KV_OK) {
		s->empty[in->index] = in->self.uuid;
		form_if_all_are_empty(core);
	} else {
		COVER(founding_refused);
		s->empty[in->index] = (struct uuid){0};
		s->probe_us = core->now.mono_us + FORM_LISTEN_US;
	}
}

/* All initial nodes probe, so that each can report what it waits for. */
void founding_tick(struct node_core *core)
{
	struct founding *s = core->founding;
	const struct core_config *config = &core->config;
	if (config->shard != 0 || config->initial.count == 0 || is_busy(core) || core->now.mono_us < s->probe_us)
		return;
	if (s->probe_us == 0)
		s->listen_until_us = core->now.mono_us + FORM_LISTEN_US;
	s->probe_us = core->now.mono_us + FORM_PROBE_US;
	node_id self = own_position(config);
	if (self == config->initial.count || core->now.mono_us < core->reserved_until_us)
		return;
	memset(s->empty, 0, sizeof s->empty);
	for (node_id i = 0; i < config->initial.count; i++) {
		if (i == self)
			continue;
		struct msg *m = core_msg(core, OP_INIT_RESERVE, core_next_id(core), /* reply= */ false);
		m->init = (struct msg_init){.from = self, .index = i, .from_address = config->peer_address};
		core_peer(core, i, config->initial.nodes[i]);
		core_send(core, i, m);
	}
	form_if_all_are_empty(core); /* a list of one */
}
