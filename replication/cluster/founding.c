/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/cluster/founding.h"

#include "replication/cluster/form.h"
#include "replication/cluster/newcomer.h"
#include "replication/peers/map_spread.h"
#include "schema/stored.h"

static struct disk_key row_key(void) { return (struct disk_key){.table = DISK_META, .key = slice_str(META_HEARD)}; }

/** The position of ADDRESS among the initial nodes; their count if it is none of them. */
static node_id position_of(const struct core_config *config, struct slice address)
{
	node_id at = 0;
	while (at < config->initial.count && !slice_equal(config->initial.nodes[at], address))
		at++;
	return at;
}

static bool is_initial(const struct core_config *config, struct slice address)
{
	return position_of(config, address) < config->initial.count;
}

static bool is_listening(const struct node_core *core)
{
	const struct founding *s = core->founding;
	return core->config.initial.count > 0 && (!s->loaded || core->now.mono_us < s->listen_until_us);
}

static bool awaits_seed(const struct node_core *core)
{
	const struct core_config *config = &core->config;
	for (uint32_t i = 0; is_initial(config, config->peer_address) && i < config->seed_count; i++) {
		if (!is_initial(config, config->seeds[i]) && core->now.mono_us >= core->founding->seed_until_us[i])
			return true;
	}
	return false;
}

static bool is_busy(const struct node_core *core) { return core->map || core->form || core->map_spread->saving; }

const char *founding_obstacle(const struct node_core *core)
{
	if (is_busy(core) || is_listening(core) || !is_initial(&core->config, core->config.peer_address))
		return NULL;
	if (core->founding->heard)
		return "this node has heard from an existing cluster, so it forms no other; add it to that one, "
		       "or see docs/guide/recovery.md. 'kvctl cluster init' starts again without the data";
	if (core->config.initial.barred)
		return "join.initial_permit_file was missing at the start, so this is not the first installation; "
		       "add this node to its cluster, or form an empty one with 'kvctl cluster init'";
	if (awaits_seed(core))
		return "a node of join.seeds has not confirmed that it knows no cluster; start it, or unlist it";
	return NULL;
}

void founding_heard_member(struct node_core *core)
{
	KV_ASSERT(!core->map);
	if (!core->founding->heard && core->config.initial.count > 0)
		core_write(core, &(struct disk_put){.key = row_key(), .value = slice_str("\1")}, 1);
	core->founding->heard = true;
}

static void on_loaded(struct node_core *core, void *owner, const struct disk_read *read)
{
	core->founding->loaded = true;
	core->founding->heard |= read->found;
}

void founding_probed(struct node_core *core, const struct msg *m)
{
	KV_ASSERT(founding_is_probe(m) && !m->reply);
	/* A seed may be an initial node under another name, and must not wait for itself. */
	bool as_seed = m->init.index >= core->config.initial.count;
	if (core->map)
		form_answer(core, m, FORM_MEMBER_TEXT);
	else if (core->founding->heard)
		form_answer(core, m, "it has heard from an existing cluster");
	else if (!as_seed && core->config.initial.barred)
		form_answer(core, m, "its join.initial_permit_file is missing");
	else if (!is_busy(core) && !is_listening(core) && (as_seed || !awaits_seed(core)))
		form_answer(core, m, /* refusal= */ NULL);
}

static void form_if_all_are_empty(struct node_core *core)
{
	struct founding *s = core->founding;
	const struct core_config *config = &core->config;
	if (position_of(config, config->peer_address) != 0 || is_busy(core) || is_listening(core) ||
	    founding_obstacle(core))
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
	if (core->map || s->probe_us == 0 || in->index >= newcomer_contact_count(&core->config))
		return;
	bool empty = in->status == KV_OK;
	uint32_t count = core->config.initial.count;
	if (in->index < count)
		s->empty[in->index] = empty ? in->self.uuid : (struct uuid){0};
	else
		s->seed_until_us[in->index - count] = empty ? core->now.mono_us + FORM_LISTEN_US : 0;
	if (slice_equal(in->message, slice_str(FORM_MEMBER_TEXT)))
		founding_heard_member(core);
	if (COVER_IF(!empty, founding_refused))
		s->probe_us = core->now.mono_us + FORM_LISTEN_US;
	else
		form_if_all_are_empty(core);
}

/* All initial nodes probe, so that each can report what it waits for. */
void founding_tick(struct node_core *core)
{
	struct founding *s = core->founding;
	const struct core_config *config = &core->config;
	if (config->shard != 0 || config->initial.count == 0 || is_busy(core) || core->now.mono_us < s->probe_us)
		return;
	if (s->probe_us == 0) {
		const struct disk_key key = row_key();
		core_read(core, &key, on_loaded, NULL);
		s->listen_until_us = core->now.mono_us + FORM_LISTEN_US;
	}
	s->probe_us = core->now.mono_us + FORM_PROBE_US;
	node_id self = position_of(config, config->peer_address);
	if (self == config->initial.count || core->now.mono_us < core->reserved_until_us)
		return;
	memset(s->empty, 0, sizeof s->empty);
	for (node_id i = 0; i < newcomer_contact_count(config); i++) {
		struct slice address = newcomer_contact(config, i);
		if (i == self || (i >= config->initial.count && is_initial(config, address)))
			continue;
		struct msg *m = core_msg(core, OP_INIT_RESERVE, core_next_id(core), /* reply= */ false);
		m->init = (struct msg_init){.from = self, .index = i, .from_address = config->peer_address};
		core_peer(core, i, address);
		core_send(core, i, m);
	}
	form_if_all_are_empty(core); /* a list of one */
}
