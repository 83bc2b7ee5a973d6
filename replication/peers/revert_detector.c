/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/peers/revert_detector.h"

#include "base/advice.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/mutant.h"
#include "replication/core/core.h"
#include "replication/model/tenure.h"

static bool is_peer(const struct node_core *core, node_id node)
{
	const struct map_node *found = core->map && node != core->self ? cluster_map_node(core->map, node) : NULL;
	return found && found->state != NODE_REMOVED;
}

static bool is_enabled(const struct node_core *core) { return core->map && core->self != NODE_NONE; }

static bool is_from_member(const struct node_core *core, const struct msg_hello *hello)
{
	return is_peer(core, hello->index) &&
	       uuid_equal(&cluster_map_node(core->map, hello->index)->uuid, &hello->node);
}

/* ---- marks ---- */

/** True if no unbroken history has both. */
static bool contradict(const struct progress_mark *a, const struct progress_mark *b)
{
	if (tenure_of(a->count) != tenure_of(b->count))
		return false; /* one is of a predecessor */
	return a->forked || b->forked || (a->run != b->run && a->first <= b->count && b->first <= a->count);
}

static void merge(struct progress_mark *into, const struct progress_mark *mark)
{
	if (tenure_of(mark->count) < tenure_of(into->count))
		return;
	bool forked = mark->forked || contradict(into, mark);
	if (mark->count > into->count)
		*into = *mark;
	into->forked = forked;
}

static uint64_t own_count(const struct revert_detector *w)
{
	return w->run_count ? w->runs[w->run_count - 1].count : 0;
}

/** The run that is in progress, with the next value if it has yet to begin. */
static struct progress_mark own_mark(const struct revert_detector *w, const struct node_core *core)
{
	KV_ASSERT(w->next_run != 0 || w->run_count > 0);
	uint64_t next = tenure_raise(cluster_map_node(core->map, core->self), own_count(w) + 1);
	struct progress_mark mark =
		w->next_run ? (struct progress_mark){.run = w->next_run, .first = next, .count = next}
			    : w->runs[w->run_count - 1];
	mark.node = core->self;
	return mark;
}

static bool is_own_history(const struct revert_detector *w, const struct progress_mark *mark)
{
	if (mark->forked)
		return false;
	if (w->run_count > 0 && mark->count < w->runs[0].first)
		return true; /* its run is forgotten */
	for (uint32_t i = 0; i < w->run_count; i++) {
		if (w->runs[i].run == mark->run)
			return mark->count <= w->runs[i].count;
	}
	return false;
}

static bool proves_own_rollback(const struct revert_detector *w, const struct node_core *core,
				struct progress_marks marks)
{
	for (uint32_t i = 0; i < marks.count; i++) {
		const struct progress_mark *mark = &marks.items[i];
		if (mark->node != core->self ||
		    tenure_of(mark->count) != cluster_map_node(core->map, core->self)->tenure)
			continue;
		if (!is_own_history(w, mark))
			return !MUTANT(revertblind);
	}
	return false;
}

static bool proves_rollback_of(const struct revert_detector *w, node_id sender, struct progress_marks marks)
{
	const struct witnessed *known = &w->nodes[sender];
	for (uint32_t i = 0; i < marks.count; i++) {
		const struct progress_mark *mark = &marks.items[i];
		if (mark->node == sender && (contradict(&known->shown, mark) || contradict(&known->newest, mark)))
			return !MUTANT(revertblind);
	}
	return false;
}

static enum revert_verdict convict(const struct node_core *core, node_id node, struct error *err)
{
	(void)error_set(
		err, KV_IDENTITY,
		"the data directory was reverted or is a copy, and may lack acknowledged writes; " ADVICE_KEEP_FILES);
	return node == core->self ? REVERT_OF_SELF : REVERT_OF_SENDER;
}

static bool is_accused_by_majority(const struct revert_detector *w, const struct node_core *core)
{
	uint32_t members = 1, accusers = 0;
	for (node_id i = 0; i < core->map->desc.node_count; i++) {
		members += is_peer(core, i);
		accusers += is_peer(core, i) && w->nodes[i].accuses;
	}
	return 2 * accusers > members;
}

/** Appends what NODE has to check, at most two marks. */
static uint32_t add_marks_of(const struct revert_detector *w, node_id node, struct progress_mark *marks,
			     uint32_t count)
{
	const struct witnessed *known = &w->nodes[node];
	if (known->newest.count == 0)
		return count;
	marks[count++] = known->newest;
	if (known->shown.run != known->newest.run || known->shown.forked)
		marks[count++] = known->shown;
	return count;
}

/* ---- the stored row: docs/internals/storage-format.md ---- */

enum { ROW_FORMAT = 1 };

static void append_mark(struct buf *out, const struct progress_mark *mark)
{
	buf_append_u8(out, mark->forked);
	buf_append_le64(out, mark->run);
	buf_append_le64(out, mark->first);
	buf_append_le64(out, mark->count);
}

static struct progress_mark read_mark(struct reader *r, node_id node)
{
	struct progress_mark mark = {.node = node, .forked = reader_u8(r) != 0};
	mark.run = reader_le64(r);
	mark.first = reader_le64(r);
	mark.count = reader_le64(r);
	r->failed |= !progress_mark_is_valid(&mark);
	return mark;
}

static void encode_row(const struct revert_detector *w, const struct node_core *core, struct buf *out)
{
	buf_append_u8(out, ROW_FORMAT);
	buf_append_le16(out, (uint16_t)w->run_count);
	for (uint32_t i = 0; i < w->run_count; i++)
		append_mark(out, &w->runs[i]);
	for (node_id i = 0; i < core->map->desc.node_count && !MUTANT(revertforget); i++) {
		if (!is_peer(core, i) || w->nodes[i].newest.count == 0)
			continue;
		buf_append_le16(out, i);
		append_mark(out, &w->nodes[i].shown);
		append_mark(out, &w->nodes[i].newest);
	}
}

bool revert_detector_init(struct revert_detector *w, struct slice row, uint64_t nonce)
{
	*w = (struct revert_detector){.nonce = nonce, .next_run = hash_u64(nonce) | 1};
	if (row.size == 0)
		return true;
	struct reader r = reader_of(row);
	uint8_t format = reader_u8(&r);
	uint16_t run_count = reader_le16(&r);
	if (format != ROW_FORMAT || run_count > REVERT_DETECTOR_RUNS_MAX)
		return false;
	while (w->run_count < run_count)
		w->runs[w->run_count++] = read_mark(&r, 0);
	while (!r.failed && r.rest.size > 0) {
		node_id node = reader_le16(&r);
		if (node >= NODES_MAX)
			return false;
		w->nodes[node].shown = read_mark(&r, node);
		w->nodes[node].newest = read_mark(&r, node);
	}
	return !r.failed;
}

/* ---- this node's progress ---- */

static void watch_clock(struct revert_detector *w, struct moment now)
{
	usec_t before_us = w->ticked.wall_us;
	usec_t moved_us = MAX(now.wall_us, before_us) - MIN(now.wall_us, before_us);
	if (w->next_run == 0 && COVER_IF(moved_us > REVERT_DETECTOR_GAP_US, witness_gap))
		w->next_run = hash_u64(w->nonce ^ hash_u64(now.wall_us ^ hash_u64(own_count(w)))) | 1;
	w->ticked = now;
}

static void advance(struct revert_detector *w, const struct node_core *core)
{
	if (w->next_run == 0) {
		w->runs[w->run_count - 1].count++;
		return;
	}
	struct progress_mark run = own_mark(w, core);
	if (w->run_count == REVERT_DETECTOR_RUNS_MAX)
		memmove(w->runs, w->runs + 1, --w->run_count * sizeof w->runs[0]);
	w->runs[w->run_count++] = run;
	w->next_run = 0;
}

/** Every write costs a message to each peer, so large clusters write less often. */
static usec_t pause_us(const struct revert_detector *w, const struct node_core *core)
{
	if (!w->stored && !w->hurried)
		return REVERT_DETECTOR_IDLE_US;
	uint32_t peers = 0;
	for (node_id i = 0; i < core->map->desc.node_count; i++)
		peers += is_peer(core, i);
	return MIN(MAX(peers * REVERT_DETECTOR_PER_PEER_US, REVERT_DETECTOR_BUSY_US), REVERT_DETECTOR_IDLE_US);
}

bool revert_detector_tick(struct revert_detector *w, const struct node_core *core, struct moment now, bool stored,
			  struct buf *ret_row)
{
	KV_ASSERT(now.mono_us >= w->wrote_us);
	watch_clock(w, now);
	w->stored |= stored;
	if (!is_enabled(core) || !w->has_met || w->writing || now.mono_us < w->wrote_us + pause_us(w, core))
		return false;
	advance(w, core);
	w->announces_stored = w->stored;
	w->stored = w->hurried = false;
	w->writing = true;
	w->wrote_us = now.mono_us;
	encode_row(w, core, ret_row);
	return true;
}

/** Appends the marks of up to WITNESS_GOSSIP_MAX peers, which take turns. */
static uint32_t add_gossip(struct revert_detector *w, const struct node_core *core, struct progress_mark *marks,
			   uint32_t count)
{
	uint32_t node_count = core->map->desc.node_count, end = count + WITNESS_GOSSIP_MAX;
	for (uint32_t i = 0; i < node_count && count < end; i++) {
		node_id node = w->gossip_from = (node_id)((w->gossip_from + 1) % node_count);
		if (is_peer(core, node) && w->nodes[node].newest.count > 0 && !MUTANT(revertmute))
			marks[count++] = w->nodes[node].newest;
	}
	return count;
}

void revert_detector_written(struct revert_detector *w, const struct node_core *core,
			     void (*send)(void *arg, node_id to, const struct msg *m), void *arg)
{
	KV_ASSERT(w->writing && w->run_count > 0);
	w->writing = false;
	struct progress_mark marks[PROGRESS_MARKS_MAX] = {w->runs[w->run_count - 1]};
	marks[0].node = core->self;
	uint32_t shared = add_gossip(w, core, marks, 1);
	for (node_id to = 0; to < core->map->desc.node_count && is_enabled(core); to++) {
		if (!is_peer(core, to))
			continue;
		struct msg m = {.opcode = OP_PROGRESS, .id = 1};
		m.progress.marks = (struct progress_marks){marks, add_marks_of(w, to, marks, shared)};
		m.progress.stored = w->announces_stored;
		send(arg, to, &m);
	}
}

/* ---- what peers say ---- */

struct progress_marks revert_detector_greet(const struct revert_detector *w, const struct node_core *core,
					    node_id to, bool reply, struct progress_mark room[HELLO_MARKS_MAX])
{
	uint32_t count = is_peer(core, to) ? add_marks_of(w, to, room, 0) : 0;
	if (!reply && is_enabled(core))
		room[count++] = own_mark(w, core);
	KV_ASSERT(count <= HELLO_MARKS_MAX);
	return (struct progress_marks){room, count};
}

bool revert_detector_disputes(const struct revert_detector *w, const struct node_core *core,
			      const struct msg_hello *hello, struct error *err)
{
	if (!core->map || !uuid_equal(&hello->cluster, &core->map->desc.cluster) || hello->index == core->self ||
	    !proves_own_rollback(w, core, hello->marks))
		return false;
	(void)error_set(
		err, KV_NOT_READY,
		"the two nodes remember different histories, so one of them runs on a snapshot or on a copy that has run elsewhere; stop that one");
	return true;
}

enum revert_verdict revert_detector_judge(struct revert_detector *w, const struct node_core *core,
					  const struct msg_hello *hello, bool reply, struct error *err)
{
	if (!core->map || !uuid_equal(&hello->cluster, &core->map->desc.cluster))
		return REVERT_NONE;
	struct progress_marks marks = is_from_member(core, hello) ? hello->marks : (struct progress_marks){0};
	bool accuses = COVER_IF(revert_detector_disputes(w, core, hello, err), witness_self_reverted);
	bool refuses = reply && hello->status != KV_OK;
	if (reply && is_enabled(core) && is_from_member(core, hello)) {
		w->nodes[hello->index].accuses = accuses;
		if (accuses && (!refuses || is_accused_by_majority(w, core)))
			return convict(core, core->self, err);
	}
	if (accuses || refuses)
		return accuses ? REVERT_DISPUTED : REVERT_NONE;
	/* The sender's own mark may not be durable, so it is not kept. */
	if (is_enabled(core) && marks.count > 0 &&
	    COVER_IF(proves_rollback_of(w, hello->index, marks), witness_sender_reverted))
		return convict(core, hello->index, err);
	w->has_met = w->hurried = true; /* the peer may lack marks that this node has */
	return REVERT_NONE;
}

enum revert_verdict revert_detector_hear(struct revert_detector *w, const struct node_core *core, node_id from,
					 const struct msg_progress *m, struct error *err)
{
	if (!is_enabled(core) || !is_peer(core, from))
		return REVERT_NONE;
	if (proves_own_rollback(w, core, m->marks))
		return convict(core, core->self, err);
	for (uint32_t i = 0; i < m->marks.count; i++) {
		const struct progress_mark *mark = &m->marks.items[i];
		if (!is_peer(core, mark->node))
			continue;
		struct witnessed *known = &w->nodes[mark->node];
		if (mark->node == from || known->shown.count == 0 || known->shown.run == mark->run ||
		    tenure_of(known->shown.count) < tenure_of(mark->count))
			merge(&known->shown, mark);
		merge(&known->newest, mark);
	}
	w->has_met = true;
	w->hurried |= m->stored;
	return REVERT_NONE;
}
