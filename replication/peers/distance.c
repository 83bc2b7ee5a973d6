/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/peers/distance.h"

#include "replication/core/core.h"
#include "replication/model/quorum.h"
#include "replication/peers/detector.h"

enum { SAMPLES_ENOUGH = DISTANCE_WINDOW / 3 }; /* so many confirm a distance even if they all differ */

static usec_t fastest_us(const struct distance *d) { return MIN(d->least_us[0], d->least_us[1]); }

static bool is_confirmed(const struct distance *d)
{
	return d->alike == DISTANCE_SAMPLES || d->samples >= SAMPLES_ENOUGH;
}

void distance_measured(struct distance *d, usec_t round_trip_us)
{
	if (d->samples == 0 || round_trip_us < fastest_us(d) * 7 / 8)
		d->alike = 1;
	else if (round_trip_us <= fastest_us(d) * 9 / 8)
		d->alike = MIN(d->alike + 1, DISTANCE_SAMPLES);
	if (d->samples % DISTANCE_WINDOW == 0) {
		d->least_us[1] = d->samples > 0 ? d->least_us[0] : round_trip_us;
		d->least_us[0] = round_trip_us;
	}
	d->least_us[0] = MIN(d->least_us[0], round_trip_us);
	d->samples = d->samples + 1 < 2 * DISTANCE_WINDOW ? d->samples + 1 : DISTANCE_WINDOW;
}

usec_t distance_us(const struct node_core *core, node_id node)
{
	if (node >= NODES_MAX)
		return 0;
	const struct distance *d = &core->detector->peers[node].distance;
	usec_t least_us = fastest_us(d);
	return d->samples < DISTANCE_SAMPLES || least_us < FAR_US ? 0 : MIN(least_us, ROUND_TRIP_MAX_US);
}

usec_t distance_span_us(const struct node_core *core) { return core->detector->span_us; }

/** The least distance within which a quorum of the replicas in BITS lies. */
static usec_t quorum_among_us(const struct node_core *core, const struct row *row, uint32_t bits)
{
	usec_t best_us = distance_span_us(core);
	for (uint32_t i = 0; i < row->count; i++) {
		usec_t radius_us = distance_us(core, row->nodes[i]);
		uint32_t within = 0;
		for (uint32_t k = 0; k < row->count; k++)
			within |= distance_us(core, row->nodes[k]) <= radius_us ? 1u << k : 0;
		if (row_majority(row, within & bits))
			best_us = MIN(best_us, radius_us);
	}
	return best_us;
}

usec_t distance_quorum_us(const struct node_core *core, const struct row *row)
{
	return distance_span_us(core) > 0 ? quorum_among_us(core, row, distance_responsive(core, row)) : 0;
}

/** Replica sets are spread over the zones alike, so the first one stands for all. */
static usec_t survey_quorum_us(const struct node_core *core)
{
	for (uint32_t p = 0; p < core->map->desc.partitions; p++) {
		struct row row = cluster_map_row(core->map, (uint16_t)p);
		if (row_position(&row, core->self) >= 0)
			return MAX(quorum_among_us(core, &row, row_everyone(&row)), (usec_t)1);
	}
	return 0;
}

void distance_survey(struct node_core *core)
{
	struct detector *d = core->detector;
	KV_ASSERT(core->map);
	d->span_us = 0;
	for (node_id i = 0; i < d->peers_end; i++)
		d->span_us = MAX(d->span_us, distance_us(core, i));
	d->quorum_us = d->span_us > 0 ? survey_quorum_us(core) : 0;
}

usec_t distance_own_quorum_us(const struct node_core *core, node_id node)
{
	KV_ASSERT(node < NODES_MAX);
	return node == core->self ? core->detector->quorum_us : core->detector->peers[node].distance.quorum_us;
}

void distance_asked(struct node_core *core, node_id node, size_t size)
{
	KV_ASSERT(node < NODES_MAX);
	struct distance *d = &core->detector->peers[node].distance;
	d->asked_us = core->now.mono_us;
	d->owed_us = d->owed_us ? d->owed_us : d->asked_us;
	if (size >= OVERDUE_LARGE_SIZE)
		d->busy_us = MIN(MAX(d->busy_us, d->asked_us) + size * USEC_PER_SEC / TXN_BYTES_PER_SEC,
				 d->asked_us + PING_DOWN_US);
}

void distance_answered(struct node_core *core, node_id node)
{
	if (node >= NODES_MAX || core->detector->peers[node].distance.owed_us == 0)
		return;
	struct distance *d = &core->detector->peers[node].distance;
	d->pinged_us = 0;
	d->hung = false;
	/* On a short link, a response shows that the large values have passed, or let others pass. */
	d->busy_us = distance_us(core, node) > 0 ? d->busy_us : 0;
	/* The last request may be too young for this to be its response. */
	d->owed_us = core->now.mono_us < d->asked_us + distance_us(core, node) * 3 / 4 ? d->asked_us : 0;
}

bool distance_is_overdue(const struct node_core *core, node_id node)
{
	usec_t trip_us = distance_span_us(core) > 0 ? distance_us(core, node) : 0;
	if (trip_us == 0 || !is_confirmed(&core->detector->peers[node].distance))
		return false;
	const struct peer *p = &core->detector->peers[node];
	usec_t patience_us = trip_us + MIN(p->round_trip_us, ROUND_TRIP_MAX_US) + OVERDUE_US;
	return p->distance.owed_us != 0 && core->now.mono_us > MAX(p->distance.owed_us, p->distance.busy_us) +
								       health_patience_us(core, patience_us);
}

enum distance_news distance_watch(struct node_core *core, node_id node, usec_t gap_us)
{
	KV_ASSERT(node < NODES_MAX);
	struct peer *p = &core->detector->peers[node];
	struct distance *d = &p->distance;
	usec_t now_us = core->now.mono_us;
	if (d->owed_us == 0 || d->hung || now_us < d->owed_us + OVERDUE_CHECK_US || d->samples < DISTANCE_SAMPLES ||
	    distance_us(core, node) > 0)
		return DISTANCE_SAME;
	if (d->pinged_us == 0) {
		d->pinged_us = now_us;
		return DISTANCE_PING;
	}
	if (gap_us > core->config.tick_us + OVERDUE_CHECK_US)
		d->pinged_us += gap_us; /* this core was late itself, and may not have read the response */
	usec_t patience_us = health_patience_us(core, HUNG_US) + MIN(p->round_trip_us, ROUND_TRIP_MAX_US);
	d->hung = now_us >= MAX(d->pinged_us, d->busy_us) + patience_us;
	d->was_hung |= d->hung;
	return COVER_IF(d->hung, peer_hangs) ? DISTANCE_HUNG : DISTANCE_SAME;
}

bool distance_is_hung(const struct node_core *core, node_id node)
{
	return node < NODES_MAX && core->detector->peers[node].distance.hung;
}

uint32_t distance_hung(const struct node_core *core, const struct row *row)
{
	uint32_t bits = 0;
	for (uint32_t i = 0; i < row->count; i++)
		bits |= distance_is_hung(core, row->nodes[i]) ? 1u << i : 0;
	return bits;
}

uint32_t distance_responsive(const struct node_core *core, const struct row *row)
{
	uint32_t bits = 0;
	for (uint32_t i = 0; i < row->count; i++) {
		node_id node = row->nodes[i];
		bits |= detector_is_reachable(core, node) && !distance_is_overdue(core, node) ? 1u << i : 0;
	}
	return bits;
}
