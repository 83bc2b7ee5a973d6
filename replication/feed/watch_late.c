/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The late notes of a node that was away: those that the watch could not read meanwhile, and those of the writes that the node
 * missed and stores on its return. The other replicas' notes have caused these events long ago, and after a resume the watch does not
 * remember them. So it skips the event, and relies on the others.
 *
 * That is safe because the key was read strongly: a quorum holds the version, so a second node has noted it. Either that note has made
 * its event, or it will, provided that the watch reads it and does not skip it as well. Therefore:
 *
 *   - The watch of all buckets never skips, because a mark counts on the notes of each node of its quorum.
 *   - The watch skips for one node at a time, and only while it lacks no other node's notes.
 *   - That node counts as lacking until all others have been read past the last skip. If a second node comes to lack before, the watch
 *     goes back and reads the skipped notes again.
 *   - It never skips a version whose other note may have made no event: one from before the watch began, or one that had not taken
 *     effect when its note was dealt with. Floors keep track of both. A node with a hole needs no floor, because it is the only node
 *     that the watch will ever skip for, and the third replica notes the version too.
 */
#include "base/mutant.h"
#include "replication/feed/watch_inside.h"

static bool is_lacking(uint8_t state) { return state != CURSOR_READING && state != CURSOR_DONE; }

void watch_late_begin(const struct node_core *core, struct watch *w)
{
	hlc_t newest = core_clock(core);
	for (uint32_t i = 0; i < w->node_count; i++)
		newest = MAX(newest, w->nodes[i].position);
	/* A version can be ahead of the stamp of its note by the drift. */
	w->late = (struct cursor_late){.floor = newest + hlc_from_ms(MAX_DRIFT_MS)};
}

/** Makes NODE the one that the watch skips for, unless it still owes notes of another. */
static bool adopt(struct cursor_late *late, node_id node)
{
	if (late->node == node)
		return true;
	if (late->until != 0)
		return false;
	*late = (struct cursor_late){.floor = MAX(late->floor, late->others_floor), .node = (uint8_t)node};
	return true;
}

void watch_late_void(struct watch *w, node_id node, struct version version)
{
	hlc_t *floor = adopt(&w->late, node) ? &w->late.others_floor : &w->late.floor;
	*floor = MAX(*floor, version.hlc);
}

/**
 * True if another replica has been read past the version, and NODE's note at STAMP is well behind. This decides only whether to skip,
 * not whether that is safe. A needless skip would keep the watch from skipping for the node that needs it.
 */
static bool is_late(const struct watch *w, const struct row *row, uint16_t partition, node_id node, hlc_t stamp,
		    hlc_t version)
{
	hlc_t reach = 0;
	for (uint32_t i = 0; i < row->count; i++)
		reach = MAX(reach, row->nodes[i] == node ? 0 : watch_nodes_reach(w, row->nodes[i], partition));
	return reach >= version && MAX(reach, stamp) >= version + hlc_from_ms(WATCH_LATE_MS);
}

static bool others_are_whole(const struct watch *w, node_id node)
{
	for (uint32_t i = 0; i < w->node_count; i++) {
		if (i != node && is_lacking(w->nodes[i].state))
			return false;
	}
	return true;
}

bool watch_late_skips(struct node_core *core, struct watch *w, struct slice key, node_id node, hlc_t stamp,
		      const struct key_result *result)
{
	KV_ASSERT(key_result_is_known(result) && node < w->node_count);
	struct version version = result->version;
	struct cursor_late late = w->late;
	/* Replicas that had no record note nothing when a ballot says so. */
	bool noted = !version_equal(version, version_floor(version.hlc)) && !version_is_none(version);
	if (!noted || result->expired || w->unreplicated || w->mark || MUTANT(feedrepeat))
		return false;
	const struct row row = core_locate(core, key).row;
	uint16_t partition = core_locate(core, key).partition;
	bool replicated = __builtin_popcount(row.old) > 1 && __builtin_popcount(row.next) > 1;
	if (!replicated || !is_late(w, &row, partition, node, stamp, version.hlc) || !others_are_whole(w, node))
		return false;
	if (w->nodes[node].state == CURSOR_HOLE || MUTANT(feedskipall))
		return true;
	if (w->nodes[node].state != CURSOR_READING || !adopt(&late, node) || version.hlc <= late.floor)
		return false;
	COVER(watch_skips);
	late.from = late.until != 0 ? late.from : w->nodes[node].position;
	late.until = MAX(late.until, watch_nodes_after_now(core));
	w->late = late;
	return true;
}

void watch_late_advance(struct watch *w)
{
	for (uint32_t i = 0; i < w->node_count; i++) {
		const struct watch_node *n = &w->nodes[i];
		if (i != w->late.node && n->state != CURSOR_DONE && n->position < w->late.until)
			return;
	}
	w->late.from = w->late.until = 0;
}

void watch_late_judge(struct node_core *core, struct watch *w)
{
	const struct cursor_late late = w->late;
	if (late.until == 0 || (w->nodes[late.node].state == CURSOR_READING && others_are_whole(w, late.node)))
		return;
	w->late.from = w->late.until = 0;
	if (w->nodes[late.node].state != CURSOR_READING || MUTANT(feednorewind))
		return; /* it counts as lacking anyway */
	COVER(watch_rewinds);
	watch_nodes_rewind(core, w, late.node, late.from);
}
