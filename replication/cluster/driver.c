/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/cluster/driver.h"

#include "base/rng.h"
#include "replication/cluster/map_acceptor.h"
#include "replication/cluster/map_register.h"
#include "replication/cluster/membership.h"
#include "replication/cluster/move_status.h"
#include "replication/core/actions.h"
#include "replication/core/core.h"
#include "replication/model/regions.h"
#include "replication/peers/detector.h"
#include "replication/plan/layout.h"
#include "replication/plan/voters.h"

/* ---- what to do next: pure ---- */

static bool same_set(const node_id *a, const node_id *b, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		if (a[i] != b[i] && !row_has(b, count, a[i]))
			return false;
	}
	return true;
}

/** True if PARTITION has the replicas that PLAN gives it. */
static bool is_as_planned(const struct map_desc *map, const node_id *plan, uint32_t partition)
{
	return map_row_size(map, partition) == map->replicas &&
	       same_set(map_row(map, partition), plan + (size_t)partition * map->replicas, map->replicas);
}

static bool may_hold(const struct map_node *node)
{
	return node->state == NODE_NORMAL || node->state == NODE_JOINING;
}

/** A new member that will not stay makes the whole move pointless. */
static bool is_pointless(const struct map_desc *map, const struct map_move *move)
{
	for (uint32_t i = 0; i < move->new_count; i++) {
		if (map_move_awaits(map, move, move->new_row[i]) && !may_hold(&map->nodes[move->new_row[i]]))
			return true;
	}
	return false;
}

/** VIEW counts the moves as they were, so they are looked at from the last: ending one moves those behind it. */
static bool end_moves(struct map_draft *d, const struct driver_view *view)
{
	bool changed = false;
	for (uint32_t i = d->desc.move_count; i-- > 0;) {
		const struct map_move *move = &d->moves[i];
		bool arrived = view->moves[i] == MOVE_ARRIVED && !is_pointless(&d->desc, move);
		bool give_up = !arrived &&
			       (d->desc.paused || view->moves[i] == MOVE_STUCK || is_pointless(&d->desc, move));
		if (!arrived && !give_up)
			continue;
		if (arrived)
			COVER(move_arrived);
		else
			COVER(move_given_up);
		map_draft_end(d, move->partition, arrived);
		changed = true;
	}
	return changed;
}

static bool is_in_a_row(const struct map_draft *d, node_id node)
{
	return row_has(d->rows, (uint32_t)map_cells(&d->desc), node);
}

/** True if the plan gives NODE anything. */
static bool is_planned(const struct map_draft *d, const node_id *plan, node_id node)
{
	return row_has(plan, d->desc.partitions * d->desc.replicas, node);
}

static bool is_voter(const struct map_desc *map, node_id node)
{
	return row_has(map->voters, map->voter_count, node);
}

/** Nodes arrive and leave. */
static bool settle_nodes(struct map_draft *d, const struct driver_view *view)
{
	bool changed = false;
	for (uint32_t i = 0; i < d->desc.node_count; i++) {
		struct map_node *node = &d->nodes[i];
		bool joined =
			node->state == NODE_JOINING &&
			(is_in_a_row(d, node->index) || (view->plan && !is_planned(d, view->plan, node->index)));
		bool left = node->state == NODE_LEAVING && view->live[i] && view->drained[i] &&
			    !cluster_map_holds(&d->desc, node->index) && !is_voter(&d->desc, node->index);
		if (joined)
			node->state = NODE_NORMAL;
		if (COVER_IF(left, node_left)) {
			node->state = NODE_REMOVED;
			map_node_unstage(node); /* too late, and no more needed */
		}
		changed |= joined || left;
	}
	return changed;
}

static bool choose_voters(struct map_draft *d, const struct driver_view *view)
{
	node_id chosen[VOTERS_MAX] = {0};
	uint32_t count = voters_choose(&d->desc, view->fit, chosen);
	if (count == 0 || (count == d->desc.voter_count && same_set(chosen, d->desc.voters, count)))
		return false;
	/* What they accept and cannot decide would stand in the way of every later map. */
	uint32_t answering = 0;
	for (uint32_t i = 0; i < count; i++)
		answering += view->live[chosen[i]];
	if (COVER_IF(answering < quorum_majority(count), voters_silent))
		return false;
	COVER(voters_changed);
	memset(d->desc.voters, 0, sizeof d->desc.voters);
	memcpy(d->desc.voters, chosen, count * sizeof chosen[0]);
	d->desc.voter_count = count;
	return true;
}

uint32_t driver_moves_max(const struct map_desc *map)
{
	/* A partition that moves needs two quorums, so fewer move at a time where each holds more of the keys. */
	uint32_t share = MAX(map->partitions / (PARTITIONS_DEFAULT / MOVES_WIDE_MAX), MOVES_NARROW_MAX);
	return MIN(MIN(share, MOVES_WIDE_MAX), MOVE_LIST_MAX / map->node_count);
}

/** Moves under way, by node. */
struct move_load {
	uint32_t in[NODES_MAX], out[NODES_MAX];
};

static void count_move(struct move_load *load, const struct map_desc *map, const struct map_move *move)
{
	for (uint32_t i = 0; i < move->new_count; i++)
		load->in[move->new_row[i]] += map_move_awaits(map, move, move->new_row[i]);
	for (uint32_t i = 0; i < move->old_count; i++)
		load->out[move->old_row[i]] += !row_has(move->new_row, move->new_count, move->old_row[i]);
}

/** Whether a move of PARTITION to row TO can get on now, within the limits, and with no node giving away more than OUT_MAX. */
static bool may_start(const struct map_draft *d, const struct driver_view *view, const struct move_load *load,
		      uint32_t partition, const node_id *to, uint32_t out_max)
{
	const node_id *from = map_row(&d->desc, partition);
	uint32_t from_count = map_row_size(&d->desc, partition), to_count = d->desc.replicas, alive = 0;
	for (uint32_t i = 0; i < from_count; i++) {
		/* What a dead node gives away is copied from others. */
		if (!row_has(to, to_count, from[i]) && view->live[from[i]] && load->out[from[i]] >= out_max)
			return false;
		alive |= view->live[from[i]] ? 1u << i : 0;
	}

	struct map_move move = {.old_count = (uint8_t)from_count, .new_count = (uint8_t)to_count};
	memcpy(move.old_row, from, from_count * sizeof *from);
	memcpy(move.new_row, to, to_count * sizeof *to);
	for (uint32_t i = 0; i < to_count; i++) {
		if (!map_move_awaits(&d->desc, &move, to[i]))
			continue;
		if (!view->live[to[i]] || view->clock_off[to[i]] || load->in[to[i]] >= driver_moves_max(&d->desc))
			return false;
		if (!map_move_is_witnessed(&d->desc, &move, alive, to[i]))
			return false;
	}
	return quorum_count(alive) >= quorum_majority(from_count);
}

static struct uuid make_session(struct rng *rng)
{
	struct uuid session;
	uint64_t high = rng_next(rng), low = rng_next(rng) | 1;
	memcpy(session.bytes, &high, 8);
	memcpy(session.bytes + 8, &low, 8);
	return session;
}

static bool start_moves_up_to(struct map_draft *d, const struct driver_view *view, struct rng *rng,
			      uint32_t out_max)
{
	struct move_load load = {{0}, {0}};
	bool changed = false;
	for (uint32_t i = 0; i < d->desc.move_count; i++)
		count_move(&load, &d->desc, &d->moves[i]);
	for (uint32_t p = 0; p < d->desc.partitions; p++) {
		const node_id *to = view->plan + (size_t)p * d->desc.replicas;
		if (map_draft_move_of(d, p) || is_as_planned(&d->desc, view->plan, p) ||
		    !may_start(d, view, &load, p, to, out_max))
			continue;
		struct uuid session = make_session(rng);
		map_draft_move(d, p, to, &session);
		count_move(&load, &d->desc, map_draft_move_of(d, p));
		changed = true;
	}
	return changed;
}

/** Each sender gets its share first. Its partitions follow each other, so it would otherwise wait until those before it are done. */
static bool start_moves(struct map_draft *d, const struct driver_view *view)
{
	if (d->desc.paused || !view->plan || driver_count_waiting(&d->desc, view->plan) == 0)
		return false;
	struct rng rng;
	rng_init(&rng, view->seed);
	uint32_t most = driver_moves_max(&d->desc), senders = MAX(d->desc.node_count - 1, 1u);
	bool changed = start_moves_up_to(d, view, &rng, MAX(most / senders, 1u));
	return start_moves_up_to(d, view, &rng, most) || changed;
}

bool driver_next(struct map_draft *draft, const struct driver_view *view)
{
	bool changed = end_moves(draft, view);
	changed |= settle_nodes(draft, view);
	changed |= choose_voters(draft, view);
	changed |= start_moves(draft, view);
	return changed;
}

enum kv_status driver_plan(const struct map_desc *map, node_id *ret_rows, struct error *err)
{
	size_t cells = map_cells(map);
	uint32_t width = map_width(map);
	node_id *goals = xmalloc(cells * sizeof *goals);
	memcpy(goals, map->rows, cells * sizeof *goals);
	for (uint32_t i = 0; i < map->move_count; i++) {
		/* What will be given up ends where it began. */
		const struct map_move *move = &map->moves[i];
		if (is_pointless(map, move))
			continue;
		for (uint32_t k = 0; k < width; k++)
			goals[(size_t)move->partition * width + k] =
				k < move->new_count ? move->new_row[k] : NODE_NONE;
	}
	enum kv_status status = layout_plan(map, goals, ret_rows, err);
	free(goals);
	return status;
}

uint32_t driver_count_waiting(const struct map_desc *map, const node_id *plan)
{
	uint32_t waiting = 0;
	for (uint32_t p = 0; p < map->partitions; p++)
		waiting += !is_as_planned(map, plan, p);
	/* Those that have a move are on their way. */
	for (uint32_t i = 0; i < map->move_count; i++)
		waiting -= !is_as_planned(map, plan, map->moves[i].partition);
	return waiting;
}

/* ---- the loop ---- */

void driver_release(struct node_core *core)
{
	free(core->driver->plan);
	core->driver->plan = NULL;
}

void driver_map_changed(struct node_core *core) { core->driver->plan_epoch = 0; }

static void plan_now(struct node_core *core)
{
	struct driver *d = core->driver;
	const struct map_desc *map = &core->map->desc;
	if (d->plan_epoch == map->epoch)
		return;
	if (!d->plan)
		d->plan = xcalloc((size_t)map->partitions * REPLICAS_MAX, sizeof *d->plan);
	d->plan_is_good = driver_plan(map, d->plan, NULL) == KV_OK;
	d->waiting = d->plan_is_good ? driver_count_waiting(map, d->plan) : 0;
	d->plan_epoch = map->epoch;
}

uint32_t driver_waiting(struct node_core *core)
{
	plan_now(core);
	return core->driver->waiting;
}

static void note_silence(struct node_core *core)
{
	struct driver *d = core->driver;
	for (node_id i = 0; i < core->map->desc.node_count; i++) {
		enum peer_state state = detector_state(core, i);
		if (d->heard_us[i] == 0 || state == PEER_UP || state == PEER_SELF)
			d->heard_us[i] = core->now.mono_us;
	}
}

/** True if no voter with a lower index is there to do it. */
static bool is_my_turn(const struct node_core *core)
{
	const struct map_desc *map = &core->map->desc;
	bool vote = false;
	for (uint32_t i = 0; i < map->voter_count; i++) {
		vote |= map->voters[i] == core->self;
		if (map->voters[i] < core->self && detector_is_reachable(core, map->voters[i]))
			return false;
	}
	return vote;
}

static enum move_health judge_move(struct node_core *core, const struct map_move *move)
{
	bool arrived = true, stuck = false;
	for (uint32_t i = 0; i < move->new_count; i++) {
		node_id node = move->new_row[i];
		if (!map_move_awaits(&core->map->desc, move, node))
			continue;
		const struct msg_move *report = moves_report(core, move->partition, node);
		bool done = report && report->stage == MOVE_DONE && uuid_equal(&report->session, &move->session);
		usec_t progress_us = moves_progress_us(core, move->partition, node);
		arrived &= done;
		stuck |= !done && progress_us != 0 && core->now.mono_us >= progress_us + core->config.move_stuck_us;
		stuck |= !done && BUGGIFY(core, move_given_up) && rng_chance(&core->rng, 250000);
	}
	return arrived ? MOVE_ARRIVED : stuck ? MOVE_STUCK : MOVE_RUNS;
}

static void fill_view(struct node_core *core, struct driver_view *view, enum move_health *moves)
{
	const struct map_desc *map = &core->map->desc;
	for (node_id i = 0; i < map->node_count; i++) {
		enum peer_state state = detector_state(core, i);
		/* Nobody is known to be down before he was asked. */
		view->live[i] = state == PEER_SELF || (state == PEER_UP && core->detector->peers[i].map_epoch > 0);
		view->clock_off[i] = detector_clock_differs(core, i);
		view->fit[i] = core->now.mono_us - core->driver->heard_us[i] < VOTER_SILENT_US;
		view->drained[i] = core->detector->peers[i].drained;
	}
	for (uint32_t i = 0; i < map->move_count; i++)
		moves[i] = judge_move(core, &map->moves[i]);
	view->moves = moves;
	view->seed = rng_next(&core->rng);
	view->plan = core->driver->plan_is_good ? core->driver->plan : NULL;
}

/** Nodes in any order. */
static void shuffle(struct rng *rng, node_id *nodes, uint32_t count)
{
	for (uint32_t i = count; i > 1; i--) {
		uint32_t k = (uint32_t)rng_below(rng, i);
		node_id node = nodes[k];
		nodes[k] = nodes[i - 1];
		nodes[i - 1] = node;
	}
}

/** Replaces each node of ROW by the next of the COUNT nodes in FIT that is in its region, if there are enough for all. */
static void refill_row(const struct map_desc *map, node_id *row, const node_id *fit, uint32_t count)
{
	node_id filled[REPLICAS_MAX];
	for (uint32_t i = 0; i < map->replicas; i++) {
		struct slice region = map->nodes[row[i]].region;
		uint32_t k = 0;
		while (k < count && (row_has(filled, i, fit[k]) || !slice_equal(map->nodes[fit[k]].region, region)))
			k++;
		if (k == count)
			return;
		filled[i] = fit[k];
	}
	memcpy(row, filled, map->replicas * sizeof *row);
}

/** Simulations: any nodes that answer in place of those that the plan has for the partitions to be moved about. */
static void plan_restlessly(struct node_core *core, struct driver_view *view)
{
	const struct map_desc *map = &core->map->desc;
	node_id fit[NODES_MAX];
	uint32_t count = 0, replicas = map->replicas;
	if (core->config.restless == 0 || !view->plan)
		return;
	for (node_id i = 0; i < map->node_count; i++) {
		if (map->nodes[i].state == NODE_NORMAL && view->live[i])
			fit[count++] = i;
	}
	node_id *rows = actions_copy(core->out, view->plan, (size_t)map->partitions * replicas * sizeof *rows);
	for (uint32_t p = 0; count >= replicas && p < MIN(map->partitions, 64u); p++) {
		if (!(core->config.restless >> p & 1) || rng_chance(&core->rng, 300000))
			continue;
		shuffle(&core->rng, fit, count);
		refill_row(map, rows + (size_t)p * replicas, fit, count);
	}
	view->plan = rows;
}

/** Whatever became of it: the map in force tells what is to be done now. */
static void ignore_verdict(struct node_core *core, void *owner, enum map_verdict verdict)
{
	(void)core;
	(void)owner;
	(void)verdict;
}

/** True if the vote for a next map was long ago, and whoever wanted it has not told what came of it. */
static bool vote_lingers(struct node_core *core)
{
	struct driver *d = core->driver;
	const struct map_acceptor *a = core->map_acceptor;
	bool open = a->value && a->epoch == core->map->desc.epoch + 1;
	struct version vote = open ? a->accepted : VERSION_NONE;
	if (!version_equal(vote, d->vote)) {
		d->vote = vote;
		d->vote_us = core->now.mono_us;
		d->vote_is_void = false;
	}
	return open && !d->vote_is_void && core->now.mono_us >= d->vote_us + VOTE_LINGERS_US;
}

static void vote_looked_up(struct node_core *core, void *owner, enum map_verdict verdict)
{
	(void)owner;
	core->driver->vote_is_void = verdict == MAP_DONE;
	core->driver->vote_us = core->now.mono_us;
}

void driver_tick(struct node_core *core)
{
	struct driver *d = core->driver;
	if (core->config.shard != 0)
		return;
	note_silence(core);
	/* Whoever proposed it is gone, perhaps because it is not part of that map: if it was decided, it has to come into force. */
	bool lingers = vote_lingers(core) && !map_register_is_busy(core) && !membership_is_busy(core);
	if (COVER_IF(lingers, map_vote_lingers)) {
		map_register_look(core, core->now.mono_us + VOTE_LINGERS_US, vote_looked_up, NULL);
		return;
	}
	if (core->now.mono_us < d->next_us || map_register_is_busy(core) || membership_is_busy(core))
		return;
	/* Any number of drivers at a time is allowed; one is enough. */
	if (!is_my_turn(core) && !BUGGIFY(core, two_drivers))
		return;
	d->next_us = core->now.mono_us + DRIVER_INTERVAL_US;
	plan_now(core);
	enum move_health *moves = actions_alloc(core->out, (core->map->desc.move_count + 1) * sizeof *moves);
	struct driver_view *view = actions_alloc(core->out, sizeof *view);
	memset(view, 0, sizeof *view);
	fill_view(core, view, moves);
	plan_restlessly(core, view);
	CLEANUP(map_draft_release) struct map_draft draft;
	map_draft_init(&draft, &core->map->desc);
	if (driver_next(&draft, view))
		map_register_propose(core, &draft.desc, core->now.mono_us + CHANGE_DEADLINE_MS * USEC_PER_MSEC,
				     ignore_verdict, NULL);
}
