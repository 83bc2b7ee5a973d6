/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/peers/standing.h"

#include "replication/core/core.h"
#include "replication/model/quorum.h"
#include "replication/peers/detector.h"

enum {
	DELAY_FACTOR = 4,      /* a peer may take so many times the delay of the others */
	COMPARED_PEERS = 2,    /* that get a heartbeat for comparison */
	OWN_DELAY_TICKS = 128, /* in which most of this core's own delay is forgotten */
};

static struct standing *standing_at(const struct node_core *core, node_id node)
{
	KV_ASSERT(node < NODES_MAX);
	return &core->detector->peers[node].standing;
}

void standing_asked(struct node_core *core, node_id node, size_t size)
{
	struct standing *s = standing_at(core, node);
	s->asked_us = core->now.mono_us;
	s->owed_us = s->owed_us ? s->owed_us : s->asked_us;
	if (size >= OVERDUE_LARGE_SIZE)
		s->busy_us = MIN(MAX(s->busy_us, s->asked_us) + size * USEC_PER_SEC / TXN_BYTES_PER_SEC,
				 s->asked_us + PING_DOWN_US);
}

void standing_answered(struct node_core *core, node_id node)
{
	if (node >= NODES_MAX || standing_at(core, node)->owed_us == 0)
		return;

	struct standing *s = standing_at(core, node);
	s->answered_us = core->now.mono_us;
	s->pinged_us = 0;
	s->silence = STANDING_PROMPT;

	/* On a short link, a response shows that the large values have passed, or let others pass. */
	usec_t trip_us = distance_us(core, node);
	s->busy_us = trip_us > 0 ? s->busy_us : 0;

	/* The last request may be too young for this to be its response. */
	s->owed_us = core->now.mono_us < s->asked_us + trip_us * 3 / 4 ? s->asked_us : 0;
}

void standing_wrote(struct node_core *core, node_id node) { standing_at(core, node)->wrote_us = core->now.mono_us; }

void standing_check(struct node_core *core, node_id node)
{
	if (node >= NODES_MAX || !core->detector->peers[node].known)
		return;

	if (distance_us(core, node) == 0)
		standing_asked(core, node, /* size= */ 0);
	else if (standing_at(core, node)->owed_us == 0 &&
		 core->now.mono_us >= core->detector->peers[node].heard_us + OVERDUE_US)
		detector_ping(core, node);
}

/* ---- The comparison ---- */

static bool is_measured(const struct node_core *core, node_id node)
{
	return core->detector->peers[node].distance.samples >= DISTANCE_SAMPLES;
}

static bool is_comparable(const struct node_core *core, node_id node)
{
	return detector_state(core, node) == PEER_UP && is_measured(core, node) &&
	       standing_at(core, node)->silence == STANDING_PROMPT;
}

/** How long a heartbeat of NODE may take beyond its distance, going by the peers that have responded since SINCE_US. USEC_NEVER: none has. */
static usec_t allowed_us(const struct node_core *core, node_id node, usec_t since_us)
{
	usec_t best_us = USEC_NEVER;
	for (node_id other = 0; other < core->detector->peers_end; other++) {
		if (other != node && is_comparable(core, other) &&
		    standing_at(core, other)->answered_us >= since_us)
			best_us = MIN(best_us, standing_at(core, other)->delay_us);
	}
	if (best_us == USEC_NEVER)
		return USEC_NEVER;

	/* The more this core has in flight, the more work the peer may have, and the more a false alarm would repeat. */
	usec_t work_us = core->op_count * STALL_PER_OPERATION_US + core->detector->peers[node].queue_us;
	return STALL_MIN_US + work_us + DELAY_FACTOR * MAX(best_us, core->detector->standings.own_delay_us);
}

void standing_measured(struct node_core *core, node_id node, usec_t took_us)
{
	struct standing *s = standing_at(core, node);
	if (s->was_hung)
		detector_ping(core, node); /* for a true round trip */
	s->was_hung = false;

	/* The first heartbeats have waited for the connection. */
	if (!is_measured(core, node))
		return;

	usec_t delay_us = took_us - MIN(took_us, distance_us(core, node) * 5 / 4);
	s->delay_us = MAX(delay_us, s->delay_us / 2);
	if (delay_us > STALL_MIN_US && delay_us > allowed_us(core, node, core->now.mono_us - took_us))
		s->slow_until_us = core->now.mono_us + SLOW_HOLD_US;
}

static void ping_others(struct node_core *core, node_id node)
{
	uint32_t count = 0;
	for (node_id other = 0; other < core->detector->peers_end && count < COMPARED_PEERS; other++) {
		if (other != node && is_comparable(core, other)) {
			detector_ping(core, other);
			count++;
		}
	}
}

static enum peer_standing judge_silence(const struct node_core *core, node_id node)
{
	const struct standing *s = standing_at(core, node);
	usec_t now_us = core->now.mono_us;
	usec_t silent_us = now_us - MIN(MAX(s->pinged_us, s->busy_us), now_us);

	usec_t trip_us = MIN(core->detector->peers[node].round_trip_us, ROUND_TRIP_MAX_US);
	if (silent_us >= health_patience_us(core, HUNG_US) + trip_us)
		return STANDING_HUNG;

	return silent_us >= allowed_us(core, node, s->pinged_us) ? STANDING_STALLED : s->silence;
}

/** True if NODE has just stalled or hung. LATE_US is how late this tick is. */
static bool watch(struct node_core *core, node_id node, usec_t late_us)
{
	struct standing *s = standing_at(core, node);
	usec_t now_us = core->now.mono_us;
	if (s->owed_us == 0 || now_us < s->owed_us + OVERDUE_CHECK_US || s->silence == STANDING_HUNG)
		return false;
	if (!is_measured(core, node) || distance_us(core, node) > 0)
		return false;

	/* A slow response may only mean a slow disk, or a lock. */
	if (s->pinged_us == 0) {
		s->pinged_us = now_us;
		s->compared = false;
		detector_ping(core, node);
		return false;
	}

	/* This core may not have read the response yet. */
	if (late_us > OVERDUE_CHECK_US)
		s->pinged_us += late_us;

	if (!s->compared) {
		s->compared = true;
		ping_others(core, node);
	}

	enum peer_standing before = s->silence;
	s->silence = judge_silence(core, node);
	s->was_hung |= COVER_IF(s->silence == STANDING_HUNG, peer_hangs);
	if (s->silence == STANDING_STALLED)
		s->slow_until_us = now_us + SLOW_HOLD_US;
	return s->silence != before;
}

bool standing_tick(struct node_core *core, usec_t gap_us)
{
	struct standings *all = &core->detector->standings;
	usec_t late_us = gap_us - MIN(gap_us, core->config.tick_us);
	all->own_delay_us = MAX(MIN(late_us, HUNG_US), all->own_delay_us * (OWN_DELAY_TICKS - 1) / OWN_DELAY_TICKS);

	uint32_t troubled = 0;
	bool has_fallen = false;
	for (node_id node = 0; node < core->detector->peers_end; node++) {
		if (!core->detector->peers[node].known)
			continue;
		has_fallen |= watch(core, node, late_us);
		troubled += standing_of(core, node) != STANDING_PROMPT;
	}

	all->troubled = troubled;
	return has_fallen;
}

usec_t standing_own_delay_us(const struct node_core *core)
{
	return DELAY_FACTOR * core->detector->standings.own_delay_us;
}

/* ---- The verdict ---- */

static bool is_cut_off(const struct node_core *core, node_id node)
{
	const struct peer *p = &core->detector->peers[node];
	usec_t trip_us = distance_us(core, node);
	if (p->standing.owed_us == 0 || trip_us == 0 || !distance_is_confirmed(&p->distance))
		return false;

	usec_t patience_us = trip_us + MIN(p->round_trip_us, ROUND_TRIP_MAX_US) + OVERDUE_US;
	patience_us = MAX(health_patience_us(core, patience_us), standing_own_delay_us(core));
	return core->now.mono_us > MAX(p->standing.owed_us, p->standing.busy_us) + patience_us;
}

enum peer_standing standing_of(const struct node_core *core, node_id node)
{
	if (node == core->self)
		return STANDING_PROMPT;
	if (node >= NODES_MAX)
		return STANDING_DOWN;

	const struct peer *p = &core->detector->peers[node];
	if (!p->known || p->state == PEER_DOWN)
		return STANDING_DOWN;
	if (core->detector->span_us > 0 && is_cut_off(core, node))
		return STANDING_CUT_OFF;
	if (p->standing.silence != STANDING_PROMPT)
		return p->standing.silence;

	/* The detector doubts it, or it says itself that it is overloaded or about to stop. */
	if (p->state == PEER_SUSPECT || p->health >= HEALTH_POOR || p->stopping)
		return STANDING_SLOW;

	/* A transfer keeps the node up, but holds a request up as it does the heartbeats (transfer.h). */
	if (p->transfer_us > p->heard_us + PROBE_FRESH_US)
		return STANDING_SLOW;

	return core->now.mono_us < p->standing.slow_until_us ? STANDING_SLOW : STANDING_PROMPT;
}

uint32_t standing_better(const struct node_core *core, const struct row *row, enum peer_standing bound)
{
	uint32_t bits = 0;
	for (uint32_t i = 0; i < row->count; i++)
		bits |= standing_of(core, row->nodes[i]) < bound ? 1u << i : 0;
	return bits;
}

bool standing_is_prompt_everywhere(const struct node_core *core) { return core->detector->standings.troubled == 0; }

static bool can_vote(const struct node_core *core, node_id node)
{
	if (standing_of(core, node) >= STANDING_HUNG)
		return false;

	/* It still answers heartbeats and reads. A disk that is only slow confirms a write now and then. */
	return !detector_is_stalled(core, node) ||
	       core->now.mono_us < standing_at(core, node)->wrote_us + DISK_HUNG_US;
}

bool standing_leaves_quorum(const struct node_core *core, const struct row *row)
{
	uint32_t voters = 0;
	for (uint32_t i = 0; i < row->count; i++)
		voters |= can_vote(core, row->nodes[i]) ? 1u << i : 0;
	return row_majority(row, voters);
}

bool standing_leaves_all_quorums(const struct node_core *core)
{
	uint32_t silent = 0;
	for (node_id node = 0; node < core->detector->peers_end; node++) {
		if (core->detector->peers[node].known && !can_vote(core, node))
			silent++;
	}
	return 2 * silent < core->map->desc.replicas;
}
