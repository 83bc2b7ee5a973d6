/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/move/move.h"

#include "base/mutant.h"
#include "replication/core/core.h"
#include "replication/index/due.h"
#include "replication/model/regions.h"
#include "replication/move/leaving.h"
#include "replication/move/move_copy.h"
#include "replication/op/staleness.h"
#include "replication/peers/detector.h"
#include "replication/repair/exchange.h"
#include "replication/replica/acceptor.h"
#include "replication/replica/partition.h"
#include "replication/replica/slot.h"
#include "replication/tree/tree.h"

enum {
	RETRY_MIN_US = 100 * 1000,
	RETRY_MAX_US = 5 * 1000 * 1000,
	RETRY_SHIFT_MAX = 6,
};

/* ---- life ---- */

void moves_init(struct node_core *core)
{
	ilist_init(&core->moves->in);
	ilist_init(&core->moves->copying);
}

static void move_free(struct node_core *core, struct move *move)
{
	exchange_cancel(core, move);
	move_copy_release(core, move);
	ilist_remove(&move->link);
	KV_ASSERT(core->moves->in_count > 0);
	core->moves->in_count--;
	free(move);
}

void moves_release(struct node_core *core)
{
	struct ilink *link;
	while ((link = ilist_first(&core->moves->in)))
		move_free(core, container_of(link, struct move, link));
}

struct move *moves_find(struct node_core *core, uint16_t partition, const struct uuid *session)
{
	for (struct ilink *l = ilist_first(&core->moves->in); l; l = ilist_next(&core->moves->in, l)) {
		struct move *move = container_of(l, struct move, link);
		if (move->partition == partition)
			return uuid_equal(&move->session, session) || MUTANT(nosession) ? move : NULL;
	}
	return NULL;
}

uint64_t moves_bytes_left(const struct node_core *core)
{
	uint64_t left = 0;
	for (struct ilink *l = ilist_first(&core->moves->in); l; l = ilist_next(&core->moves->in, l)) {
		const struct move *move = container_of(l, struct move, link);
		bool copies = move->step < MOVE_IS_CHECKING && move->bytes > move->bytes_done;
		left += copies ? move->bytes - move->bytes_done : 0;
	}
	return left;
}

void move_fails(struct node_core *core, struct move *move, const char *why)
{
	usec_t wait_us =
		MIN((usec_t)RETRY_MIN_US << MIN(move->failed, (uint32_t)RETRY_SHIFT_MAX), (usec_t)RETRY_MAX_US);
	move->failed++;
	move->retries++;
	move->message = why;
	move->next_us = core->now.mono_us + wait_us + rng_below(&core->rng, wait_us);
}

uint64_t moves_empty(struct node_core *core, uint16_t partition, const struct uuid *session)
{
	struct partition *p = partition_at(core, partition);
	struct partition_floors *f = slots_floors(core->slots, partition);
	if (!MUTANT(nodrop) || uuid_is_zero(session)) {
		slots_drop(core->slots, partition);
		tree_clear(core, partition);
		due_clear(core, partition);
		core_drop(core, partition);
	}
	staleness_doubt(core, partition);
	/* What this node promised as a member of long ago is stood for by the fence that it is told when it joins. */
	f->promise = f->seal = VERSION_NONE;
	blob_unref(p->cursor);
	p->cursor = NULL;
	p->seal = p->drop = VERSION_NONE;
	p->session = *session;
	p->stage = 0;
	p->joined = 0;
	return partition_save(core, partition);
}

/* ---- stages ---- */

static void begin(struct node_core *core, struct move *move)
{
	const struct partition *p = partition_at(core, move->partition);
	if (move->stays && !uuid_equal(&p->session, &move->session)) {
		move->step = MOVE_IS_OPENING;
	} else if (COVER_IF(leaving_owes(core, move->partition), move_waits_for_leaving)) {
		move->step = MOVE_IS_AWAITED;
		move->message = "this node is first handing off its earlier data for the partition";
	} else if (!uuid_equal(&p->session, &move->session)) {
		move->step = MOVE_IS_EMPTYING;
		move->token = moves_empty(core, move->partition, &move->session);
	} else if (p->stage == MOVE_DONE) {
		move->step = MOVE_IS_REPORTING;
	} else {
		/* Floors that were learned in an earlier life are asked for again: the drop floor is not kept until the end. */
		move->step = MOVE_IS_OPENING;
	}
}

/** True if BITS have between them all that the old set has acknowledged, and that this node takes over. */
static bool show_all(const struct node_core *core, const struct row *row, uint32_t bits)
{
	return row_old_majority(row, bits) && map_move_is_witnessed(&core->map->desc, row->move, bits, core->self);
}

static struct msg *open_message(struct node_core *core, const struct move *move, uint64_t id)
{
	struct msg *m = core_msg(core, OP_MOVE_OPEN, id, /* reply= */ false);
	m->move.partition = move->partition;
	m->move.session = move->session;
	m->move.source = NODE_NONE;
	return m;
}

static void ask_old_members(struct node_core *core, struct move *move)
{
	struct row row = cluster_map_row(core->map, move->partition);
	for (uint32_t i = 0; i < row.count; i++) {
		if (row.old & ~move->opened & 1u << i)
			core_send(core, row.nodes[i], open_message(core, move, core_next_id(core)));
	}
}

/** A majority has answered: joins, or goes on where a former life stopped. */
static void opened(struct node_core *core, struct move *move)
{
	struct partition *p = partition_at(core, move->partition);
	move->next_us = 0;    /* of asking; what comes next need not wait for it */
	move->message = NULL; /* of an old member that had not heard of the move */
	if (p->stage == 0 || !uuid_equal(&p->session, &move->session)) {
		/* From here on the node takes part in nothing older than its clock says. */
		if (core_clock(core) > core->clock.limit) {
			move_fails(core, move, "this node's clock may be wrong");
			return;
		}

		/* A promise may be dated ahead, as after a restart. The clock would pass that lead on to all writes. */
		if (COVER_IF(move->fence > core_clock(core), join_waits_for_clock)) {
			move->next_us =
				core->now.mono_us + (hlc_ms(move->fence - core_clock(core)) + 1) * USEC_PER_MSEC;
			return;
		}

		/* Promises up to the fence may be asked about after a restart: the clock's durable limit then stands for them. */
		KV_ASSERT(move->fence <= core->clock.limit);
		if (move->stays)
			partition_stay(core, move->partition);
		else
			partition_join(core, move->partition, move->seal);
		core->stats.moves_opened++;
		move->token = p->join_token;
		move->step = MOVE_IS_JOINING;
		move->failed = 0;
		return;
	}
	if (p->stage == MOVE_CHECKING)
		move->step = MOVE_IS_CHECKING;
	else
		move_copy_begin(core, move);
}

static void close_move(struct node_core *core, struct move *move);

static void take_confirmation(struct node_core *core, struct move *move, uint32_t position, const struct msg *m)
{
	if (m->id != move->confirm_id || m->move.status != KV_OK)
		return;

	move->witnesses &= ~(1u << position);
	if (move->witnesses == 0)
		close_move(core, move);
}

void moves_opened(struct node_core *core, node_id from, const struct msg *m)
{
	struct move *move = moves_find(core, m->move.partition, &m->move.session);
	struct row row = cluster_map_row(core->map, m->move.partition);
	int position = row_position(&row, from);
	if (!move || position < 0 || !(row.old & 1u << position))
		return;
	if (move->step == MOVE_IS_CONFIRMING)
		take_confirmation(core, move, (uint32_t)position, m);
	if (move->step != MOVE_IS_OPENING)
		return;
	if (m->move.status != KV_OK || core_is_ahead(core, version_floor(m->move.fence))) {
		move->message = m->move.status == KV_OK ? "an old replica's clock is far ahead"
							: "an old replica does not know about the move yet";
		move->next_us = MIN(move->next_us, core->now.mono_us + RETRY_MIN_US);
		return;
	}
	move->opened |= 1u << position;
	move->fence = MAX(move->fence, m->move.fence);
	move->seal = version_max(move->seal, m->move.seal);
	move->drop = version_max(move->drop, m->move.drop);
	if (!move->stays) {
		move->keys = MAX(move->keys, m->move.keys);
		move->bytes = MAX(move->bytes, m->move.bytes);
	}
	if (show_all(core, &row, move->opened) && move->failed == 0)
		opened(core, move);
}

static void open_again(struct node_core *core, struct move *move)
{
	struct row row = cluster_map_row(core->map, move->partition);
	if (core->now.mono_us < move->next_us)
		return;
	if (show_all(core, &row, move->opened)) {
		opened(core, move);
		return;
	}
	ask_old_members(core, move);
	move->retries += move->next_us != 0;
	move->next_us = core->now.mono_us + detector_timeout_us(core);
}

/**
 * Bits of the old members to compare with: all that can be reached, or one majority of them after the other. 0: too few. A node that
 * stays is part of the majority itself.
 */
static uint32_t peers_to_check(const struct node_core *core, const struct move *move, const struct row *row)
{
	uint32_t all = 0, own = 1u << row_position(row, core->self);
	for (uint32_t i = 0; i < row->count; i++) {
		if (row->old & 1u << i && row->nodes[i] != core->self &&
		    detector_state(core, row->nodes[i]) == PEER_UP)
			all |= 1u << i;
	}
	if (!show_all(core, row, all | own))
		return 0;
	if (move->failed == 0)
		return all;
	/* One that answers heartbeats may be of no use still: others make a majority without it. */
	uint32_t some = 0;
	for (uint32_t k = 0; k < row->count && !show_all(core, row, some | own); k++)
		some |= all & 1u << (k + move->failed) % row->count;
	return some;
}

static void close_move(struct node_core *core, struct move *move)
{
	struct partition *p = partition_at(core, move->partition);
	/* Any record up to it was at all old members, so the check has found it, or something newer, and here is that or a newer one. */
	if (!move->stays)
		p->drop = move->drop;
	p->stage = MOVE_DONE;
	blob_unref(p->cursor);
	p->cursor = NULL;
	move->step = MOVE_IS_CLOSING;
	move->token = partition_save(core, move->partition);
}

static void checked(struct node_core *core, void *owner, bool complete, hlc_t began)
{
	struct move *move = owner;
	KV_ASSERT(move->step == MOVE_IS_CHECKING && move->exchanging);
	move->exchanging = false;
	if (COVER_IF(!complete, move_check_fails)) {
		move_fails(core, move, "the comparison with the old replicas did not finish");
		return;
	}
	move->failed = 0;
	if (move->witnesses == 0) {
		close_move(core, move);
		return;
	}
	move->step = MOVE_IS_CONFIRMING;
	move->confirm_id = core_next_id(core);
	move->checked_at = core_clock(core);
	move->next_us = 0;
}

static void confirm(struct node_core *core, struct move *move)
{
	if (core->now.mono_us < move->next_us)
		return;

	struct row row = cluster_map_row(core->map, move->partition);
	move->next_us = core->now.mono_us + RETRY_MIN_US;
	for (uint32_t i = 0; i < row.count; i++) {
		if (!(move->witnesses & 1u << i))
			continue;

		/* Only a replica that was compared can confirm. */
		if (!detector_is_reachable(core, row.nodes[i])) {
			move->step = MOVE_IS_CHECKING;
			move_fails(core, move, "an old replica that may have local writes stopped responding");
			return;
		}

		struct msg *m = open_message(core, move, move->confirm_id);
		m->move.fence = move->checked_at;
		core_send(core, row.nodes[i], m);
	}
}

/** Those among PEERS and this node whose local writes it takes over. */
static uint32_t witnesses_among(const struct node_core *core, const struct row *row, uint32_t peers)
{
	uint32_t own = 1u << row_position(row, core->self);
	return (peers | own) & map_move_witnesses(&core->map->desc, row->move, core->self);
}

static void check(struct node_core *core, struct move *move)
{
	if (move->exchanging || core->now.mono_us < move->next_us)
		return;
	if (MUTANT(onesource) || MUTANT(noxfer) || (move->stays && MUTANT(shrinkblind))) {
		close_move(core, move);
		return;
	}
	struct row row = cluster_map_row(core->map, move->partition);
	uint32_t peers = peers_to_check(core, move, &row);
	if (peers == 0) {
		move_fails(core, move, "cannot reach a quorum of the old replicas");
		return;
	}
	move->witnesses = witnesses_among(core, &row, peers);
	/* Otherwise the own tree is being read still, or too many are at it. */
	move->exchanging = exchange_start(core, move->partition, peers, EXCHANGE_STRONG, checked, move);
	if (!move->exchanging)
		move->next_us = core->now.mono_us + core->config.tick_us;
}

void move_copied(struct node_core *core, struct move *move)
{
	struct partition *p = partition_at(core, move->partition);
	ilist_remove(&move->copy_link);
	p->stage = MOVE_CHECKING;
	partition_save(core, move->partition);
	move->step = MOVE_IS_CHECKING;
	move->failed = 0;
	move->next_us = 0;
}

/** The write that MOVE waits for is durable. */
static void go_on_after_write(struct node_core *core, struct move *move)
{
	if (move->step == MOVE_IS_EMPTYING) {
		move->step = MOVE_IS_OPENING;
		open_again(core, move);
	} else if (move->step == MOVE_IS_JOINING && move->stays) {
		move->step = MOVE_IS_CHECKING;
	} else if (move->step == MOVE_IS_JOINING) {
		move_copy_begin(core, move);
		if (MUTANT(noxfer))
			move_copied(core, move);
	} else {
		core->stats.moves_done++;
		move->step = MOVE_IS_REPORTING;
		move->report_us = 0;
	}
}

/* ---- reports ---- */

static enum move_stage stage_of(const struct move *move)
{
	switch (move->step) {
	case MOVE_IS_AWAITED:
	case MOVE_IS_EMPTYING:
	case MOVE_IS_OPENING:
	case MOVE_IS_JOINING:
		return MOVE_OPENING;
	case MOVE_IS_COPYING:
		return MOVE_COPYING;
	case MOVE_IS_CHECKING:
	case MOVE_IS_CONFIRMING:
	case MOVE_IS_CLOSING:
		return MOVE_CHECKING;
	case MOVE_IS_REPORTING:
		return MOVE_DONE;
	}
	KV_UNREACHABLE("step of a move");
}

/** What is compared once more is progress, but only the first time: a comparison that fails again and again leads nowhere. */
static uint64_t keys_compared(const struct node_core *core, const struct move *move)
{
	return move->step == MOVE_IS_CHECKING && move->failed == 0 ? exchange_keys_over(core, move) : 0;
}

static void fill_report(const struct node_core *core, const struct move *move, struct msg_move *ret)
{
	uint64_t keys = move->keys_done + keys_compared(core, move);
	*ret = (struct msg_move){
		.partition = move->partition,
		.session = move->session,
		.stage = stage_of(move),
		.keys = MAX(move->keys, keys),
		.bytes = MAX(move->bytes, move->bytes_done),
		.keys_done = keys,
		.bytes_done = move->bytes_done,
		.bytes_per_sec = move->bytes_per_sec,
		.source = move->source,
		.retries = move->retries,
		.message = slice_str(move->message ? move->message : ""),
	};
}

static void measure_rate(struct node_core *core, struct move *move)
{
	usec_t passed_us = core->now.mono_us - move->reported_us;
	if (move->reported_us != 0 && passed_us > 0) {
		uint64_t rate = (move->bytes_done - move->reported_bytes) * USEC_PER_SEC / passed_us;
		move->bytes_per_sec = move->bytes_per_sec ? (3 * move->bytes_per_sec + rate) / 4 : rate;
	}
	move->reported_us = core->now.mono_us;
	move->reported_bytes = move->bytes_done;
}

static void report(struct node_core *core, struct move *move)
{
	if (core->now.mono_us < move->report_us)
		return;
	move->report_us = core->now.mono_us + MOVE_REPORT_US;
	measure_rate(core, move);
	for (uint32_t i = 0; i < core->map->desc.node_count; i++) {
		const struct map_node *node = &core->map->desc.nodes[i];
		if (node->state == NODE_REMOVED)
			continue;
		struct msg *m = core_msg(core, OP_MOVE_REPORT, core_next_id(core), /* reply= */ false);
		fill_report(core, move, &m->move);
		if (node->index == core->self)
			core_send_first(core, m);
		else
			core_send(core, node->index, m);
	}
}

/* ---- the map and time ---- */

static bool is_awaited(const struct node_core *core, const struct row *row)
{
	return row->move && map_move_awaits(&core->map->desc, row->move, core->self);
}

static void end_moves(struct node_core *core)
{
	struct ilink *link = ilist_first(&core->moves->in);
	while (link) {
		struct move *move = container_of(link, struct move, link);
		link = ilist_next(&core->moves->in, link);
		struct row row = cluster_map_row(core->map, move->partition);
		if (is_awaited(core, &row) && uuid_equal(&row.move->session, &move->session))
			continue;
		bool final = row_position(&row, core->self) >= 0;
		if (COVER_IF(final, move_final))
			staleness_doubt(core, move->partition);
		COVER_IF(!final, move_given_up);
		move_free(core, move);
	}
}

static bool has_move(const struct node_core *core, uint16_t partition)
{
	for (struct ilink *l = ilist_first(&core->moves->in); l; l = ilist_next(&core->moves->in, l)) {
		if (container_of(l, struct move, link)->partition == partition)
			return true;
	}
	return false;
}

static void add_moves(struct node_core *core)
{
	const struct map_desc *d = &core->map->desc;
	for (uint32_t i = 0; i < d->move_count; i++) {
		struct row row = cluster_map_row(core->map, d->moves[i].partition);
		bool mine = d->moves[i].partition % core->config.shard_count == core->config.shard;
		if (!mine || !is_awaited(core, &row) || has_move(core, d->moves[i].partition))
			continue;
		struct move *move = xcalloc(1, sizeof *move);
		move->partition = d->moves[i].partition;
		move->session = d->moves[i].session;
		move->source = NODE_NONE;
		move->stays = row_has(row.move->old_row, row.move->old_count, core->self);
		ilist_push_back(&core->moves->in, &move->link);
		core->moves->in_count++;
		begin(core, move);
	}
}

static void follow_map(struct node_core *core)
{
	if (!core->moves->map_changed || !partitions_are_loaded(core))
		return;
	core->moves->map_changed = false;
	leaving_set_map(core); /* first: who joins anew may have to hand over before */
	end_moves(core);
	add_moves(core);
}

void moves_set_map(struct node_core *core)
{
	core->moves->map_changed = true;
	follow_map(core);
}

static void go_on(struct node_core *core, struct move *move)
{
	switch (move->step) {
	case MOVE_IS_AWAITED:
		if (!leaving_owes(core, move->partition)) {
			move->message = NULL;
			begin(core, move);
		}
		return;
	case MOVE_IS_EMPTYING:
	case MOVE_IS_JOINING:
	case MOVE_IS_CLOSING:
		if (core->write_done >= move->token)
			go_on_after_write(core, move);
		return;
	case MOVE_IS_OPENING:
		open_again(core, move);
		return;
	case MOVE_IS_CHECKING:
		check(core, move);
		return;
	case MOVE_IS_CONFIRMING:
		confirm(core, move);
		return;
	case MOVE_IS_COPYING:
	case MOVE_IS_REPORTING:
		return;
	}
	KV_UNREACHABLE("step of a move");
}

static void work(struct node_core *core)
{
	for (struct ilink *l = ilist_first(&core->moves->in); l; l = ilist_next(&core->moves->in, l))
		go_on(core, container_of(l, struct move, link));
	moves_copy(core);
}

void moves_tick(struct node_core *core)
{
	follow_map(core);
	if (core->moves->map_changed)
		return;
	work(core);
	for (struct ilink *l = ilist_first(&core->moves->in); l; l = ilist_next(&core->moves->in, l))
		report(core, container_of(l, struct move, link));
	leaving_tick(core);
}

void moves_written(struct node_core *core)
{
	if (!core->moves->map_changed && !ilist_is_empty(&core->moves->in))
		work(core);
}
