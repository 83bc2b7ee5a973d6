/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/peers/distance.h"

#include "replication/core/core.h"
#include "replication/model/quorum.h"
#include "replication/peers/detector.h"

enum { SAMPLES_ENOUGH = DISTANCE_WINDOW / 3 }; /* so many confirm a distance even if they all differ */

static usec_t fastest_us(const struct distance *d) { return MIN(d->least_us[0], d->least_us[1]); }

bool distance_is_confirmed(const struct distance *d)
{
	return d->alike == DISTANCE_SAMPLES || d->samples >= SAMPLES_ENOUGH;
}

/** Counts an interval of heartbeats, of which the first has taken ROUND_TRIP_US. */
static void begin_interval(struct distance *d, usec_t round_trip_us)
{
	KV_ASSERT(d->samples < 2 * DISTANCE_WINDOW);
	if (d->samples % DISTANCE_WINDOW == 0) {
		d->least_us[1] = d->samples > 0 ? d->least_us[0] : round_trip_us;
		d->least_us[0] = round_trip_us;
	}
	d->samples = d->samples + 1 < 2 * DISTANCE_WINDOW ? d->samples + 1 : DISTANCE_WINDOW;
}

void distance_measured(struct distance *d, uint64_t seq, usec_t round_trip_us)
{
	if (d->samples == 0 || round_trip_us < fastest_us(d) * 7 / 8)
		d->alike = 1;
	else if (round_trip_us <= fastest_us(d) * 9 / 8)
		d->alike = MIN(d->alike + 1, DISTANCE_SAMPLES);

	/* A busy peer gets many early heartbeats (standing.h), which would push out the samples from before the load within seconds. */
	if (d->samples == 0 || seq != d->seq)
		begin_interval(d, round_trip_us);

	d->seq = seq;
	d->least_us[0] = MIN(d->least_us[0], round_trip_us);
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
	return distance_span_us(core) > 0 ? quorum_among_us(core, row, standing_better(core, row, STANDING_CUT_OFF))
					  : 0;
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
