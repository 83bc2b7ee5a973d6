/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/handoff/hint_credit.h"

#include "replication/core/core.h"
#include "replication/handoff/handoff_limits.h"
#include "replication/op/hints.h"
#include "replication/op/op_rescue.h"
#include "replication/op/staleness.h"
#include "replication/peers/detector.h"
#include "replication/peers/health.h"
#include "replication/repair/repair_limits.h"

enum {
	SLOW_DIVISOR = 8, /* a degraded disk gets this fraction of the minimum rate */
	SIZE_GUESS = 256, /* bytes of a key and its record, until one has arrived */
	SIZE_WEIGHT = 16, /* a push moves the mean size by this fraction of the difference */
	GRANT_TRIPS = 4,  /* that a grant to a distant sender lasts */
};

/** The budget that an idle sender nearby saves up. */
#define SHARE_MAX_US (25 * USEC_PER_MSEC)

/** The time that one grant covers at most. The sender then stands still for a round trip, while it asks for the next. */
static usec_t span_us(const struct node_core *core, node_id from)
{
	return SHARE_MAX_US + GRANT_TRIPS * distance_us(core, from);
}

static uint64_t rate_of(const struct node_core *core)
{
	return core->disk.state.degraded ? pace_minimum(core) / SLOW_DIVISOR : core->pace.rate;
}

static uint32_t mean_size(const struct node_core *core)
{
	return core->hints->mean_size ? core->hints->mean_size : SIZE_GUESS;
}

void hint_credit_pushed(struct node_core *core, const struct msg_replica *push)
{
	uint64_t size = push->key.size + record_size(&push->record);
	uint64_t before = core->hints->mean_size ? core->hints->mean_size : size;
	core->hints->mean_size = (uint32_t)((before * (SIZE_WEIGHT - 1) + size) / SIZE_WEIGHT);
}

/** Senders that share the budget now, FROM among them. */
static uint32_t sender_count(const struct node_core *core, node_id from)
{
	uint32_t count = 1;
	for (node_id i = 0; i < core->detector->peers_end; i++) {
		usec_t asked_us = core->hints->asked_us[i];
		count += i != from && asked_us != 0 && core->now.mono_us < asked_us + HINT_SENDER_US;
	}
	return count;
}

/** Keys that FROM may push: its part of the budget since its last grant. It can always save up for one key. */
static uint64_t share_of(const struct node_core *core, node_id from, uint32_t senders)
{
	usec_t key_us = (usec_t)mean_size(core) * senders * USEC_PER_SEC / rate_of(core);
	usec_t passed_us = core->now.mono_us - core->hints->given_us[from];
	if (key_us >= span_us(core, from))
		return passed_us >= key_us;

	uint64_t size = MIN(passed_us, span_us(core, from)) * rate_of(core) / senders / USEC_PER_SEC;
	return MIN(size / mean_size(core), (uint64_t)WINDOW_SIZE_MAX / mean_size(core) + 1);
}

/** The most keys of one grant. */
static uint64_t page_of(const struct node_core *core, node_id from, uint32_t senders)
{
	/* The first push tells how large records are. */
	if (core->hints->mean_size == 0)
		return 1;

	uint64_t count = HINT_PAGE_ITEMS * span_us(core, from) / SHARE_MAX_US;

	/* While pushes replace eventual writes, each may need a rescue. */
	count = MIN(count, (uint64_t)op_rescue_spare_count(core));
	return MAX(count / senders, (uint64_t)HINT_GRANT_MIN);
}

static void grant(struct node_core *core, node_id from, struct msg_hint *reply)
{
	struct hints *h = core->hints;
	h->asked_us[from] = MAX(core->now.mono_us, (usec_t)1);
	if (COVER_IF(health_is_overloaded(core), hint_credit_refused))
		return;
	uint32_t senders = sender_count(core, from);
	uint64_t wanted = MIN(MAX(reply->pending, (uint64_t)1), page_of(core, from, senders));
	reply->granted = (uint32_t)MIN(wanted, share_of(core, from, senders));
	reply->pace_ms = reply->granted == wanted ? 0 : HINT_PACE_SHORT_MS;
	if (reply->granted == 0)
		return;

	/* The rescues may lack a quorum for hours, so a few hints go on. */
	if (op_rescue_spare_count(core) == 0)
		reply->pace_ms = HINT_PACE_LONG_MS;

	/* Hints go first: moves get what is left of the budget. */
	pace_spend(core, PACE_IN, (uint64_t)reply->granted * mean_size(core));
	h->given_us[from] = core->now.mono_us;
}

/** True once it is durable here that TARGET is owed the whole partition. */
static bool take_mark(struct node_core *core, node_id from, const struct msg_hint *ask)
{
	const struct map_desc *d = &core->map->desc;
	if (ask->partition >= d->partitions || ask->partition % core->config.shard_count != core->config.shard)
		return false;
	struct row row = cluster_map_row(core->map, ask->partition);
	int own = row_position(&row, core->self);
	bool member = own >= 0 && row.old & 1u << own;
	if (!member || ask->target == core->self || row_position(&row, ask->target) < 0)
		return false;
	struct hint_target *t = hints_target(core, ask->target);
	if (!hints_is_dirty(t, ask->partition)) {
		COVER(hint_mark_taken);
		staleness_hinted(core, ask->target, /* since_us= */ 0);
		hints_set_dirty(core, t, ask->partition, true);
		core->hints->mark_tokens[ask->target] = core->write_issued;
	}
	/* The sender asks again. */
	return core->write_done >= core->hints->mark_tokens[ask->target];
}

void hint_credit_asked(struct node_core *core, node_id from, const struct msg *m)
{
	struct msg *reply = core_msg(core, OP_HINT_OPEN, m->id, /* reply= */ true);
	KV_ASSERT(from < NODES_MAX);
	reply->shard = m->shard;
	reply->hint = m->hint;
	reply->hint.granted = 0;
	reply->hint.pace_ms = HINT_PACE_MS;
	if (m->hint.mark)
		reply->hint.granted = take_mark(core, from, &m->hint);
	else
		grant(core, from, &reply->hint);
	core_send(core, from, reply);
}
