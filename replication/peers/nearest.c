/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/peers/nearest.h"

#include "replication/core/core.h"
#include "replication/model/quorum.h"
#include "replication/peers/detector.h"

enum trouble { TROUBLE_NONE, TROUBLE_SUSPECT, TROUBLE_SILENT, TROUBLE_DEGRADED, TROUBLE_STALLED, TROUBLE_DOWN };

/** What speaks for and against a replica; less is better, the first that differs decides. */
struct rank {
	uint32_t trouble;
	uint32_t distance; /* own copy, same zone, elsewhere */
	usec_t time_us;
};

static enum trouble trouble_of(const struct node_core *core, node_id node)
{
	enum peer_standing standing = standing_of(core, node);
	if (standing == STANDING_DOWN)
		return TROUBLE_DOWN;
	if (detector_is_degraded(core, node))
		return TROUBLE_DEGRADED;
	if (standing >= STANDING_STALLED)
		return TROUBLE_SILENT;
	return standing == STANDING_SLOW ? TROUBLE_SUSPECT : TROUBLE_NONE;
}

static struct rank rank_of(const struct node_core *core, node_id node)
{
	struct rank r = {.trouble = trouble_of(core, node)};
	if (node == core->self || r.trouble == TROUBLE_DOWN)
		return r;
	const struct peer *p = &core->detector->peers[node];
	if (p->refused_us && core->now.mono_us - p->refused_us < READ_REFUSED_US)
		r.trouble = MAX(r.trouble, TROUBLE_SUSPECT);
	r.distance = p->same_zone ? 1 : 2;
	r.time_us = (p->read_us ? p->read_us : p->round_trip_us) + p->queue_us;
	return r;
}

static bool rank_less(const struct rank *a, const struct rank *b)
{
	if (a->trouble != b->trouble)
		return a->trouble < b->trouble;
	if (a->distance != b->distance)
		return a->distance < b->distance;
	return a->time_us < b->time_us;
}

int nearest_reader(const struct node_core *core, const struct row *row, uint32_t bits)
{
	int best = -1;
	struct rank best_rank = {.trouble = TROUBLE_DOWN};
	for (uint32_t i = 0; i < row->count; i++) {
		struct rank rank = rank_of(core, row->nodes[i]);
		if (!(bits & 1u << i) || rank.trouble == TROUBLE_DOWN)
			continue;
		if (best >= 0 && !rank_less(&rank, &best_rank))
			continue;
		best = (int)i;
		best_rank = rank;
	}
	return best;
}

bool nearest_explores(struct node_core *core)
{
	if (rng_below(&core->rng, READ_EXPLORE_ONE_IN) != 0 || core->now.mono_us < core->explore_us)
		return false;
	core->explore_us = core->now.mono_us + READ_EXPLORE_PAUSE_US;
	return true;
}

int nearest_reader_explored(struct node_core *core, const struct row *row, uint32_t bits)
{
	int best = nearest_reader(core, row, bits);
	if (best < 0 || row->nodes[best] == core->self || rng_below(&core->rng, READ_EXPLORE_ONE_IN) != 0)
		return best;
	uint32_t start = (uint32_t)rng_below(&core->rng, row->count);
	for (uint32_t k = 0; k < row->count; k++) {
		uint32_t i = (start + k) % row->count;
		bool sound = bits & 1u << i && trouble_of(core, row->nodes[i]) == TROUBLE_NONE;
		if (COVER_IF(sound && (int)i != best, nearest_explores))
			return (int)i;
	}
	return best;
}

uint32_t nearest_majority(const struct node_core *core, const struct row *row, uint32_t bits)
{
	uint32_t chosen = 0;
	while (!row_majority(row, chosen)) {
		int next = nearest_reader(core, row, bits & ~chosen);
		if (next < 0)
			return bits;
		chosen |= 1u << next;
	}
	return chosen;
}

/** How long a read from the replica takes at most, mostly; 0 of this node's own copy, and if it is not known. */
static usec_t usual_us(const struct node_core *core, node_id node)
{
	const struct peer *p = &core->detector->peers[node];
	return node == core->self || p->read_us == 0 ? 0 : p->read_us + 4 * p->read_off_us;
}

usec_t nearest_patience_us(const struct node_core *core, const struct row *row, uint32_t asked, uint32_t spared)
{
	usec_t slowest_us = 0, spared_us = USEC_NEVER;
	for (uint32_t i = 0; i < row->count; i++) {
		usec_t us = usual_us(core, row->nodes[i]);
		if (asked & 1u << i)
			slowest_us = MAX(slowest_us, us);
		else if (spared & 1u << i && us > 0)
			spared_us = MIN(spared_us, us);
	}
	/* Between regions the times hardly vary, and any jitter would look like a loss. */
	usec_t quorum_us = distance_quorum_us(core, row);
	return MAX(MIN(slowest_us, spared_us), READ_HEDGE_MIN_US + quorum_us + quorum_us / 8);
}

/** The replicas in BITS that can be reached and have the least trouble with writes. */
static uint32_t soundest(const struct node_core *core, const struct row *row, uint32_t bits)
{
	uint32_t best = 0;
	enum trouble best_trouble = TROUBLE_DOWN;
	for (uint32_t i = 0; i < row->count; i++) {
		enum trouble trouble = bits & 1u << i ? trouble_of(core, row->nodes[i]) : TROUBLE_DOWN;
		if (detector_is_stalled(core, row->nodes[i]))
			trouble = MAX(trouble, TROUBLE_STALLED);
		if (trouble == TROUBLE_DOWN || trouble > best_trouble)
			continue;
		best = (trouble == best_trouble ? best : 0) | 1u << i;
		best_trouble = trouble;
	}
	return best;
}

typedef usec_t measure_fn(const struct node_core *core, node_id node);

/** The replicas in BITS whose measure is within FAR_US of the least. */
static uint32_t least_by(const struct node_core *core, const struct row *row, uint32_t bits, measure_fn *measure)
{
	usec_t least_us = USEC_NEVER;
	uint32_t best = 0;
	for (uint32_t i = 0; i < row->count; i++)
		least_us = bits & 1u << i ? MIN(least_us, measure(core, row->nodes[i])) : least_us;
	for (uint32_t i = 0; i < row->count; i++)
		best |= bits & 1u << i && measure(core, row->nodes[i]) - least_us < FAR_US ? 1u << i : 0;
	return best;
}

static int first_of(uint32_t bits) { return bits ? __builtin_ctz(bits) : -1; }

int nearest_coordinator(const struct node_core *core, const struct row *row, uint32_t bits)
{
	bits = soundest(core, row, bits);
	for (uint32_t i = 0; i < row->count; i++) {
		if (bits & 1u << i && distance_own_quorum_us(core, row->nodes[i]) == 0)
			return first_of(bits);
	}
	return first_of(least_by(core, row, bits, distance_own_quorum_us));
}

int nearest_writer(const struct node_core *core, const struct row *row, uint32_t bits)
{
	bits = soundest(core, row, bits);
	return first_of(distance_span_us(core) > 0 ? least_by(core, row, bits, distance_us) : bits);
}

int nearest_stand_in(const struct node_core *core, const struct row *row, uint32_t bits)
{
	if (!core->disk.state.stalled)
		return -1;
	int position = nearest_coordinator(core, row, row->old & bits);
	bool healthy = position >= 0 && detector_state(core, row->nodes[position]) == PEER_UP &&
		       !detector_is_stalled(core, row->nodes[position]);
	return healthy ? position : -1;
}
