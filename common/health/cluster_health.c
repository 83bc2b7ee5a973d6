/* SPDX-License-Identifier: Apache-2.0 */
#include "health/cluster_health.h"

#include "base/base.h"
#include "base/duration.h"
#include "health/restart.h"

static bool serves(const struct node_health *node)
{
	return node->answers && (node->ready || node->clock_wait_ms > 0);
}

/** Counts in the majority of a strong request. */
static bool votes(const struct node_health *node)
{
	return serves(node) && node->ready && !node->clock_wrong && !node->cut_off;
}

/** Counts in the quorum of a strong read, which a node that waits for its clock still serves. */
static bool reads(const struct node_health *node) { return serves(node) && !node->clock_wrong && !node->cut_off; }

/** Counts in a local quorum, which needs neither the other regions nor a right clock. */
static bool votes_locally(const struct node_health *node)
{
	return serves(node) && node->ready && !node->cut_off_locally;
}

/** Nodes that do not reach it although it serves. */
static uint32_t missed_by(const struct node_health *node)
{
	return serves(node) ? MAX(node->seen_down_by, node->unreached_by) : 0;
}

void cluster_health_init(struct cluster_health *h, const struct node_health *nodes, size_t node_count,
			 uint32_t replicas)
{
	KV_ASSERT(node_count <= HEALTH_NODES_MAX);
	*h = (struct cluster_health){.nodes = nodes,
				     .node_count = node_count,
				     .replicas = replicas,
				     .present_min = UINT32_MAX,
				     .losable = UINT32_MAX,
				     .losable_strong = UINT32_MAX};

	for (size_t i = 0; i < node_count; i++) {
		size_t first = 0;
		while (!slice_equal(nodes[first].region, nodes[i].region))
			first++;
		h->region_of[i] = (uint8_t)first;

		while (h->region_of[first] != h->region_of[i] || !slice_equal(nodes[first].zone, nodes[i].zone))
			first++;
		h->zone_of[i] = (uint8_t)first;
	}
}

enum { ROW_SIZE_MAX = 16 };

/** The replicas of ROW that are in the region of the node at POSITION. The result points to STORAGE. */
static struct health_row local_part(const struct cluster_health *h, struct health_row row, size_t position,
				    uint16_t storage[ROW_SIZE_MAX])
{
	KV_ASSERT(row.count <= ROW_SIZE_MAX);
	struct health_row part = {.nodes = storage};
	for (size_t i = 0; i < row.count; i++) {
		if (h->region_of[row.nodes[i]] == h->region_of[position])
			storage[part.count++] = row.nodes[i];
	}
	return part;
}

static uint32_t count_in(const struct cluster_health *h, struct health_row row,
			 bool (*counts)(const struct node_health *))
{
	uint32_t count = 0;
	for (size_t i = 0; i < row.count; i++)
		count += counts(&h->nodes[row.nodes[i]]);
	return count;
}

static bool is_member(const struct node_health *node) { return node->member; }

/** True if PART, one region's share of a row, is meant to keep its local quorum through a failure. */
static bool should_spare(const struct cluster_health *h, struct health_row part)
{
	return part.count >= HEALTH_SPARING_REPLICAS && count_in(h, part, is_member) > 0;
}

static bool is_sure(const struct node_health *node) { return votes(node) && !node->damaged && !node->disk_low; }

/** Replicas that can form a quorum together. Which links are bad is not known, so any two nodes with one may be separated. */
struct connected {
	uint32_t count;
	bool has_bad_link;
};

static void connected_add(struct connected *c, const struct node_health *node)
{
	if (!node->has_bad_link || !c->has_bad_link)
		c->count++;
	c->has_bad_link |= node->has_bad_link;
}

/** How a row stands. */
struct spare {
	uint32_t present;
	uint32_t roomy; /* of those, with room on their disks */
	int voting;     /* nodes beyond the majority; negative: so many are missing */
	int reading;    /* the same for reads */
	int writing;    /* the same for any write */
	int growing;    /* the same for values that grow */
	int sure;       /* the same for a key whose record is damaged wherever one is, and for values that grow */
};

static struct spare spare(const struct cluster_health *h, struct health_row row)
{
	int majority = (int)(row.count / 2 + 1);
	struct spare s = {.voting = -majority,
			  .reading = -majority,
			  .writing = -majority,
			  .growing = -majority,
			  .sure = -majority};
	struct connected sure = {0};
	for (size_t i = 0; i < row.count; i++) {
		KV_ASSERT(row.nodes[i] < h->node_count);
		const struct node_health *node = &h->nodes[row.nodes[i]];
		s.present += serves(node);
		s.voting += votes(node);
		s.reading += reads(node);
		s.writing += votes(node) && !node->writes_stalled;
		s.roomy += serves(node) && !node->disk_low;
		s.growing += votes(node) && !node->disk_low;
		if (is_sure(node))
			connected_add(&sure, node);
	}
	s.sure += (int)sure.count;
	return s;
}

/** True if ROW has no sure majority outside PLACE. PLACE_OF is zone_of or region_of. */
static bool depends_on(const struct cluster_health *h, struct health_row row, const uint8_t *place_of,
		       uint8_t place)
{
	struct connected left = {0};
	for (size_t i = 0; i < row.count; i++) {
		const struct node_health *node = &h->nodes[row.nodes[i]];
		if (is_sure(node) && place_of[row.nodes[i]] != place)
			connected_add(&left, node);
	}
	return left.count <= row.count / 2;
}

/** Notes which zones and regions ROW needs, and how many nodes its regions can spare. */
static void note_places(struct cluster_health *h, struct health_row row)
{
	for (size_t i = 0; i < row.count; i++) {
		uint16_t storage[ROW_SIZE_MAX];
		struct health_row part = local_part(h, row, row.nodes[i], storage);
		uint8_t zone = h->zone_of[row.nodes[i]], region = h->region_of[row.nodes[i]];
		h->zones[zone].is_needed |= depends_on(h, row, h->zone_of, zone);
		h->regions[region].is_needed |= depends_on(h, row, h->region_of, region);
		if (part.count == row.count || count_in(h, part, is_member) == 0)
			continue;

		int sure = spare(h, part).sure;
		h->regions[region].needs_all |= sure <= 0;

		/* Losing a region's only replica is losing that region, which is judged by itself. */
		if (part.count == 1)
			continue;

		h->zones[zone].is_needed |= depends_on(h, part, h->zone_of, zone);
		h->losable = MIN(h->losable, (uint32_t)MAX(sure, 0));
	}
}

static void note_quorum_zone(struct cluster_health *h, struct health_row row)
{
	for (size_t i = 0; i < row.count; i++) {
		size_t mates = 0;
		for (size_t k = 0; k < row.count; k++)
			mates += h->zone_of[row.nodes[k]] == h->zone_of[row.nodes[i]];
		if (2 * mates > row.count) {
			h->zones[h->zone_of[row.nodes[i]]].quorums++;
			return;
		}
	}
}

static bool lacks_local_quorum(const struct cluster_health *h, struct health_row part)
{
	return part.count > 0 && count_in(h, part, votes_locally) <= part.count / 2;
}

static void note_local_quorums(struct cluster_health *h, struct health_row row, struct health_row next)
{
	for (size_t i = 0; i < row.count; i++) {
		uint16_t storage[2][ROW_SIZE_MAX];
		struct health_row part = local_part(h, row, row.nodes[i], storage[0]);
		if (part.nodes[0] != row.nodes[i])
			continue; /* its region is counted already */

		struct place_tally *region = &h->regions[h->region_of[row.nodes[i]]];
		region->partitions++;
		region->replicas = MAX(region->replicas, (uint32_t)part.count);
		region->without_local_quorum +=
			lacks_local_quorum(h, part) ||
			lacks_local_quorum(h, local_part(h, next, row.nodes[i], storage[1]));
	}
}

/** Ballots on the map use no clock, and are stored even on a nearly full disk. */
static bool votes_on_map(const struct node_health *node) { return node->voter && node->answers && !node->cut_off; }

static bool are_too_few(const struct cluster_health *h, uint32_t voters)
{
	return h->voters > 0 && 2 * voters <= h->voters;
}

bool cluster_health_lacks_voters(const struct cluster_health *h) { return are_too_few(h, h->voters_up); }

/** The members of a zone or a region. */
struct place_members {
	uint32_t count, up, voters;
	uint64_t hints_pending;
	bool stops_map; /* too few voters are up elsewhere */
};

/** Sums up the place of the node at POSITION. False unless that is its first member. */
static bool sum_members(const struct cluster_health *h, const uint8_t *place_of, size_t position,
			struct place_members *ret)
{
	KV_ASSERT(position < h->node_count);
	*ret = (struct place_members){0};
	uint32_t voters_left = h->voters_up;
	for (size_t i = 0; h->nodes[position].member && i < h->node_count; i++) {
		if (!h->nodes[i].member || place_of[i] != place_of[position])
			continue;
		if (i < position)
			return false;
		ret->count++;
		ret->up += serves(&h->nodes[i]);
		ret->voters += h->nodes[i].voter;
		ret->hints_pending += h->nodes[i].hints_pending;
		voters_left -= votes_on_map(&h->nodes[i]);
	}
	ret->stops_map = are_too_few(h, voters_left);
	return ret->count > 0;
}

static bool has_all_quorums(const struct cluster_health *h) { return h->partitions > 0 && h->without_quorum == 0; }

bool cluster_health_zone(const struct cluster_health *h, size_t position, struct zone_health *ret)
{
	struct place_members members;
	if (!sum_members(h, h->zone_of, position, &members))
		return false;

	const struct place_tally *tally = &h->zones[h->zone_of[position]];
	*ret = (struct zone_health){.members = members.count,
				    .members_up = members.up,
				    .voters = members.voters,
				    .quorums = tally->quorums,
				    .losable = has_all_quorums(h) && !tally->is_needed && !members.stops_map};
	return true;
}

bool cluster_health_region(const struct cluster_health *h, size_t position, struct region_health *ret)
{
	struct place_members members;
	if (!sum_members(h, h->region_of, position, &members) || h->nodes[position].region.size == 0)
		return false;

	const struct place_tally *tally = &h->regions[h->region_of[position]];
	*ret = (struct region_health){.name = h->nodes[position].region,
				      .members = members.count,
				      .members_up = members.up,
				      .voters = members.voters,
				      .replicas = tally->replicas,
				      .without_local_quorum = tally->without_local_quorum,
				      .hints_pending = members.hints_pending,
				      .stops_strong = !has_all_quorums(h) || tally->is_needed,
				      .stops_each = tally->replicas > 0,
				      .stops_map = members.stops_map};
	ret->losable = !ret->stops_strong && !ret->stops_map;
	return true;
}

uint32_t cluster_health_unserved_locally(const struct cluster_health *h, size_t position)
{
	KV_ASSERT(position < h->node_count);
	const struct place_tally *tally = &h->regions[h->region_of[position]];
	return h->partitions - tally->partitions + tally->without_local_quorum;
}

size_t region_health_stops(const struct region_health *region, const char *ret[REGION_STOPS_MAX])
{
	size_t count = 0;
	if (region->stops_strong)
		ret[count++] = "strong";
	if (region->stops_each)
		ret[count++] = "each";
	if (region->stops_map)
		ret[count++] = "map";
	return count;
}

enum {
	STARVED_INTERVALS_MIN = 20,
	LINK_DELAYS_MIN = 4,
	BETTER_FACTOR = 4, /* by which most other nodes must be better off than a slow one */
};

void cluster_health_find_slow(struct node_health *nodes, size_t count)
{
	for (struct node_health *n = nodes; n < nodes + count; n++) {
		uint32_t others = 0, better_cpu = 0, better_link = 0;
		for (const struct node_health *o = nodes; o < nodes + count; o++) {
			if (o == n || !o->member || !o->answers || o->out_of_reach)
				continue;
			others++;
			better_cpu += o->starved_intervals * BETTER_FACTOR <= n->starved_intervals;
			better_link += o->link_delays * BETTER_FACTOR <= n->link_delays;
		}
		bool judged = n->member && n->answers;
		n->cpu_slow = judged && n->starved_intervals >= STARVED_INTERVALS_MIN && 2 * better_cpu > others;
		n->link_slow =
			judged && !n->cpu_slow && n->link_delays >= LINK_DELAYS_MIN && 2 * better_link > others;
	}
}

/** A quorum may depend on it. */
static bool is_sound(const struct node_health *node)
{
	return votes(node) && !node->unsure && !node->damaged && !node->disk_low && !node->disk_slow &&
	       missed_by(node) == 0;
}

static bool needs_stopping_node(const struct cluster_health *h, struct health_row row)
{
	bool holds = false;
	struct connected others = {0};
	for (size_t i = 0; i < row.count; i++) {
		const struct node_health *node = &h->nodes[row.nodes[i]];
		holds |= node == h->stopping;
		if (node != h->stopping && is_sound(node) && !node->building && !node->awaits_hints)
			connected_add(&others, node);
	}
	return holds && others.count <= row.count / 2;
}

/** What stopping a node does to a replica set, from the least to the worst. */
enum stop_effect { STOP_HARMLESS, STOP_PAUSES_REGION, STOP_TAKES_LOCAL_QUORUM, STOP_TAKES_QUORUM };

static enum stop_effect effect_of_stop(const struct cluster_health *h, struct health_row row)
{
	if (!h->stopping)
		return STOP_HARMLESS;

	uint16_t storage[ROW_SIZE_MAX];
	struct health_row part = local_part(h, row, (size_t)(h->stopping - h->nodes), storage);
	bool is_needed_locally = needs_stopping_node(h, part);
	if (needs_stopping_node(h, row)) {
		/* A region that is left alone has no quorum of all replicas to lose, and must be able to restart its nodes. */
		bool is_left_alone = count_in(h, row, serves) <= row.count / 2;
		return is_left_alone && !is_needed_locally ? STOP_HARMLESS : STOP_TAKES_QUORUM;
	}

	if (!is_needed_locally)
		return STOP_HARMLESS;

	/* Waiting would not help a region that never has a replica to spare. */
	return should_spare(h, part) ? STOP_TAKES_LOCAL_QUORUM : STOP_PAUSES_REGION;
}

static void note_stop(struct cluster_health *h, struct health_row row, struct health_row next)
{
	enum stop_effect now = effect_of_stop(h, row), then = effect_of_stop(h, next), effect = MAX(now, then);
	h->stop_harms += effect >= STOP_TAKES_LOCAL_QUORUM;
	h->stop_harms_locally += effect == STOP_TAKES_LOCAL_QUORUM;
	h->stop_pauses_region |= effect == STOP_PAUSES_REGION;
}

void cluster_health_add_partition(struct cluster_health *h, struct health_row row, struct health_row next)
{
	struct spare now = spare(h, row), then = next.count > 0 ? spare(h, next) : now;
	note_places(h, row);
	note_places(h, next);
	note_quorum_zone(h, row);
	note_local_quorums(h, row, next);
	note_stop(h, row, next);
	h->partitions++;
	h->without_quorum += MIN(now.voting, then.voting) < 0;
	h->without_readers += MIN(now.reading, then.reading) < 0;
	h->without_room += MIN(now.voting, then.voting) >= 0 && MIN(now.growing, then.growing) < 0;
	h->stalled += MIN(now.voting, then.voting) >= 0 && MIN(now.writing, then.writing) < 0;
	h->full += now.present > 0 && now.roomy == 0;
	h->unreachable += now.present == 0 && then.present == 0;
	h->under_replicated += now.present < h->replicas;
	h->present_min = MIN(h->present_min, now.present);
	h->present_max = MAX(h->present_max, now.present);
	h->losable_strong = MIN(h->losable_strong, (uint32_t)MAX(MIN(now.sure, then.sure), 0));
	h->losable = MIN(h->losable, h->losable_strong);
}

void cluster_health_judge(struct cluster_health *h)
{
	bool quiet = !h->restore_incomplete;
	for (size_t i = 0; i < h->node_count; i++) {
		const struct node_health *node = &h->nodes[i];
		h->voters += node->voter;
		h->voters_up += votes_on_map(node);
		if (!node->member)
			continue;
		h->members++;
		h->members_up += serves(node);
		h->missed_by_max = MAX(h->missed_by_max, missed_by(node));
		h->hints_pending += node->hints_pending;
		h->held_writes += node->held_writes;
		h->partitions_dirty += node->partitions_dirty;
		quiet = quiet && votes(node) && node->seen_down_by == 0 && node->hints_pending == 0 &&
			node->partitions_dirty == 0 && node->held_writes == 0 && !node->writes_stalled &&
			!node->disk_low && !node->damaged;
	}
	if (h->partitions == 0) {
		h->state = CLUSTER_NONE;
		h->present_min = h->losable = h->losable_strong = 0;
	} else if (h->without_quorum > 0) {
		h->state = CLUSTER_QUORUM_LOST;
	} else {
		h->state = quiet ? CLUSTER_HEALTHY : CLUSTER_DEGRADED;
	}
}

/* ---- Words ---- */

static const char *plural(uint64_t count) { return count == 1 ? "" : "s"; }

/** "; n2 and n3 are down", for the members for which PICK holds. Nothing if there are none. */
static void append_names(const struct cluster_health *h,
			 bool (*pick)(const struct cluster_health *, const struct node_health *), const char *one,
			 const char *many, struct buf *out)
{
	size_t count = 0, told = 0;
	for (size_t i = 0; i < h->node_count; i++)
		count += h->nodes[i].member && pick(h, &h->nodes[i]);
	for (size_t i = 0; i < h->node_count; i++) {
		if (!h->nodes[i].member || !pick(h, &h->nodes[i]))
			continue;
		buf_append_str(out, told == 0 ? "; " : told + 1 == count ? " and " : ", ");
		buf_append_slice(out, h->nodes[i].name);
		told++;
	}
	if (count > 0)
		buf_printf(out, " %s", count == 1 ? one : many);
}

static bool is_down(const struct cluster_health *h, const struct node_health *node) { return !node->answers; }
static bool is_out_of_reach(const struct cluster_health *h, const struct node_health *node)
{
	return node->out_of_reach;
}
static bool has_stalled(const struct cluster_health *h, const struct node_health *node)
{
	return node->writes_stalled;
}
static bool is_starting(const struct cluster_health *h, const struct node_health *node)
{
	return node->answers && !serves(node);
}
/** Whom others miss most: a node whose port is closed misses all others, too, because no answers come through. */
static bool is_cut_off(const struct cluster_health *h, const struct node_health *node)
{
	return missed_by(node) > 0 && missed_by(node) == h->missed_by_max;
}
/** Of a bad link between two others, a node knows only what their heartbeats say. */
static bool misses_others(const struct cluster_health *h, const struct node_health *node)
{
	return serves(node) && node->has_bad_link && h->missed_by_max == 0;
}
static bool has_slow_disk(const struct cluster_health *h, const struct node_health *node)
{
	return serves(node) && node->disk_slow && !node->cpu_slow; /* without CPU, commits take long too */
}
static bool lacks_cpu(const struct cluster_health *h, const struct node_health *node)
{
	return serves(node) && node->cpu_slow;
}
static bool has_slow_link(const struct cluster_health *h, const struct node_health *node)
{
	return serves(node) && node->link_slow;
}
static bool has_full_disk(const struct cluster_health *h, const struct node_health *node)
{
	return serves(node) && node->disk_low;
}
static bool has_wrong_clock(const struct cluster_health *h, const struct node_health *node)
{
	return serves(node) && node->clock_wrong;
}
static bool is_damaged(const struct cluster_health *h, const struct node_health *node)
{
	return serves(node) && node->damaged;
}
static bool is_insecure(const struct cluster_health *h, const struct node_health *node) { return node->insecure; }
static bool is_odd_plain(const struct cluster_health *h, const struct node_health *node)
{
	for (size_t i = 0; node->stores_plain && i < h->node_count; i++) {
		if (h->nodes[i].member && h->nodes[i].encrypts)
			return true;
	}
	return false;
}
static bool is_behind(const struct cluster_health *h, const struct node_health *node)
{
	return serves(node) && (node->hints_pending > 0 || node->partitions_dirty > 0);
}

static bool waits_for_clock(const struct cluster_health *h, const struct node_health *node)
{
	return serves(node) && node->clock_wait_ms > 0 && !node->clock_wrong;
}

static void append_clock_wait(const struct cluster_health *h, struct buf *out)
{
	uint64_t wait_ms = 0;
	for (size_t i = 0; i < h->node_count; i++) {
		if (h->nodes[i].member && waits_for_clock(h, &h->nodes[i]))
			wait_ms = MAX(wait_ms, h->nodes[i].clock_wait_ms);
	}
	if (wait_ms == 0)
		return;
	append_names(h, waits_for_clock, "has a clock that went back and serves only reads for ",
		     "have clocks that went back and serve only reads for ", out);
	duration_append_us(out, wait_ms * USEC_PER_MSEC);
	buf_append_str(out, " (see kvctl doctor)");
}

static void append_nodes(const struct cluster_health *h, struct buf *out)
{
	append_names(h, is_down, "is down", "are down", out);
	append_names(h, is_out_of_reach, "is up but cannot be reached from here",
		     "are up but cannot be reached from here", out);
	append_names(h, is_starting, "is not ready yet", "are not ready yet", out);
	append_names(h, is_cut_off, "is unreachable from some nodes", "are unreachable from some nodes", out);
	append_names(h, misses_others, "cannot reach some nodes", "cannot reach some nodes", out);
	append_names(h, lacks_cpu, "is short of CPU", "are short of CPU", out);
	append_names(h, has_slow_link, "has a slow link", "have slow links", out);
	append_names(h, has_slow_disk, "has a slow disk", "have slow disks", out);
	append_names(h, has_stalled, HEALTH_STALLED_TEXT, "have stalled all writes until their disks catch up",
		     out);
	append_names(h, has_full_disk, "has a nearly full disk and refuses writes that need more space",
		     "have nearly full disks and refuse writes that need more space", out);
	append_names(h, has_wrong_clock, "has a wrong clock and is excluded from quorums",
		     "have wrong clocks and are excluded from quorums", out);
	append_clock_wait(h, out);
	append_names(h, is_damaged, "has a damaged record and must be replaced",
		     "have damaged records and must be replaced", out);
}

/** Partitions whose quorum is missing only because nodes wait for their clocks. Their reads are served. */
static void append_refused_writes(const struct cluster_health *h, struct buf *out)
{
	if (h->without_quorum == h->without_readers)
		return;
	bool all_wait = true;
	for (size_t i = 0; i < h->node_count; i++)
		all_wait = all_wait && !(h->nodes[i].member && votes(&h->nodes[i]));
	if (all_wait)
		buf_append_str(out, "; writes are refused until the clocks catch up");
	else
		buf_printf(
			out,
			"; writes that need a quorum are refused in %u of %u partitions until the clocks catch up",
			h->without_quorum - h->without_readers, h->partitions);
}

static void append_copies(const struct cluster_health *h, struct buf *out)
{
	append_refused_writes(h, out);
	if (h->without_readers > 0)
		buf_printf(out,
			   "; strong requests are refused for keys in %u of %u partitions, which have no quorum",
			   h->without_readers, h->partitions);
	if (h->unreachable > 0) {
		buf_printf(out, "; keys in %u partition%s are unavailable", h->unreachable, plural(h->unreachable));
		return;
	}
	buf_printf(out, "; every key has %s%u replica%s", h->present_min == h->present_max ? "" : "at least ",
		   h->present_min, plural(h->present_min));
	if (h->present_min < h->replicas)
		buf_printf(out, " of %u", h->replicas);
}

/** Nobody expects one node to survive the loss of its disk, but everybody expects it of several. */
static void append_lost_disk(const struct cluster_health *h, struct buf *out)
{
	if (h->members < 2 || h->replicas >= HEALTH_SPARING_REPLICAS)
		return;
	buf_printf(out, "; the replication factor is %u, so a lost disk %s", h->replicas,
		   h->replicas == 1 ? "loses its keys" : "leaves its keys without a quorum");
}

/** Says where local requests fail, and where they work although strong ones do not. */
static void append_regions(const struct cluster_health *h, struct buf *out)
{
	for (size_t i = 0; i < h->node_count; i++) {
		struct region_health region;
		if (!cluster_health_region(h, i, &region) || region.replicas == 0 || region.members == h->members)
			continue;

		int size = (int)region.name.size;
		const char *name = (const char *)region.name.data;
		if (region.without_local_quorum > 0)
			buf_printf(out, "; region %.*s has no local quorum in %u of %u partitions", size, name,
				   region.without_local_quorum, h->partitions);
		else if (h->without_quorum > 0)
			buf_printf(out, "; region %.*s serves local requests", size, name);
	}
}

static void append_work(const struct cluster_health *h, struct buf *out)
{
	append_names(h, is_behind, "is catching up", "are catching up", out);
	if (h->hints_pending > 0)
		buf_printf(out, "; %llu pending hint%s", (unsigned long long)h->hints_pending,
			   plural(h->hints_pending));
	if (h->held_writes > 0)
		buf_printf(out, "; %llu held write%s", (unsigned long long)h->held_writes, plural(h->held_writes));
	if (h->moving > 0)
		buf_printf(out, "; %u partition%s moving to other nodes", h->moving,
			   h->moving == 1 ? " is" : "s are");
	if (h->waiting > 0)
		buf_printf(out, "; %u partition%s to move", h->waiting,
			   h->waiting == 1 ? " is waiting" : "s are waiting");
	if (h->paused)
		buf_append_str(out, "; moves are paused until kvctl cluster resume");
}

static void append_losable(const struct cluster_health *h, struct buf *out)
{
	if (h->losable_strong == 0) {
		if (h->without_quorum == 0)
			buf_append_str(out, "; no further node can be lost");
		return;
	}

	if (h->losable > 0)
		buf_printf(out, "; any %u node%s can be lost", h->losable, plural(h->losable));
	else
		buf_printf(out, "; strong requests survive the loss of any %u node%s", h->losable_strong,
			   plural(h->losable_strong));

	size_t named = 0;
	for (size_t i = 0; i < h->node_count; i++) {
		if (!h->regions[i].needs_all)
			continue;
		buf_append_str(out, named++ == 0 ? ", but local requests in " : " and in ");
		buf_append_slice(out, h->nodes[i].region);
	}
	if (named > 0)
		buf_append_str(out, " have no node to spare");
}

void cluster_health_words(const struct cluster_health *h, struct buf *out)
{
	if (h->state == CLUSTER_NONE) {
		buf_append_str(
			out,
			"no cluster yet; form one with kvctl cluster init and the nodes' peer addresses, or wait if join.initial_nodes is set; "
			"if these nodes have lost their data, see docs/guide/recovery.md first");
		return;
	}
	buf_printf(out, "%u of %u node%s up", h->members_up, h->members, plural(h->members));
	if (h->restore_incomplete)
		buf_append_str(out, "; a restore is incomplete, so keys may be missing");
	append_nodes(h, out);
	append_copies(h, out);
	append_regions(h, out);
	if (h->without_quorum == 0 && cluster_health_lacks_voters(h))
		buf_append_str(out,
			       "; the map's voters have no quorum, so nodes, buckets and users cannot be changed");
	append_work(h, out);
	append_losable(h, out);
	append_lost_disk(h, out);
	append_names(h, is_insecure, "has insecure: true", "have insecure: true", out);
	append_names(h, is_odd_plain, "is not encrypted at rest, unlike other nodes",
		     "are not encrypted at rest, unlike other nodes", out);
}

void cluster_health_room_words(const struct cluster_health *h, uint32_t partitions, struct buf *out)
{
	KV_ASSERT(partitions > 0);
	buf_printf(out, "nearly full disks refuse writes in %u of %u partitions", partitions, h->partitions);
}

static bool is_unsound(const struct cluster_health *h, const struct node_health *node)
{
	return node != h->stopping && !is_sound(node) && !node->out_of_reach;
}

static bool is_building(const struct cluster_health *h, const struct node_health *node)
{
	return node != h->stopping && is_sound(node) && node->building;
}

static bool awaits_hints(const struct cluster_health *h, const struct node_health *node)
{
	return node != h->stopping && is_sound(node) && node->awaits_hints;
}

bool cluster_health_may_stop(const struct cluster_health *h)
{
	return h->stop_harms == 0 && (!h->stopping || h->stopping->restart_obstacle == RESTART_POSSIBLE);
}

void cluster_health_stop_words(const struct cluster_health *h, bool names, struct buf *out)
{
	if (cluster_health_may_stop(h)) {
		buf_append_str(out, "ok to stop");
		if (h->stop_pauses_region)
			buf_append_str(
				out,
				"; its region has too few replicas to serve local requests or acks=each meanwhile");
		return;
	}

	buf_append_str(out, "not ok to stop: ");
	if (h->stopping && h->stopping->restart_obstacle != RESTART_POSSIBLE) {
		buf_printf(out, "it could not start again, because %s (see restart.blocked in its log)",
			   restart_obstacle_text(h->stopping->restart_obstacle));
		if (h->stop_harms == 0)
			return;
		buf_append_str(out, "; ");
	}

	buf_printf(out, "%u of %u partitions would have no quorum of healthy replicas", h->stop_harms,
		   h->partitions);
	if (h->stop_harms_locally == h->stop_harms)
		buf_append_str(out, " in its region");
	if (h->replicas == 1)
		buf_append_str(out, "; the replication factor is 1");
	if (h->replicas == 1 || !names)
		return;
	append_names(h, is_unsound, "is down, starting or unhealthy", "are down, starting or unhealthy", out);
	append_names(h, is_building, "is still reading its data (see kvctl status)",
		     "are still reading their data (see kvctl status)", out);
	append_names(h, awaits_hints, "is still catching up from this node's hints",
		     "are still catching up from this node's hints", out);
}

const char *cluster_state_name(enum cluster_state state)
{
	static const char *const names[] = {[CLUSTER_HEALTHY] = "healthy",
					    [CLUSTER_DEGRADED] = "degraded",
					    [CLUSTER_QUORUM_LOST] = "quorum_lost",
					    [CLUSTER_NONE] = "no_cluster"};
	return names[state];
}
