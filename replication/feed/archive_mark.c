/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Marks: points in the events of the watch of all buckets at which they add up to a consistent state
 * (docs/internals/archive-marks.md). An attempt is a sequence of rounds, in each of which all cores report:
 *
 *   SURVEY    their positions. Transactions are not paused
 *   CATCH_UP  the watch delivers the notes up to those, so that little is left for the pause
 *   QUIET     the cores pause transactions. Rounds repeat until a quorum of every partition had no lock in the round before, and has
 *             stored none since. The positions of the last round count
 *   DRAIN     the watch delivers the notes up to those, and then stops reading
 *   CHECK     the pause ends. The mark counts if such a quorum, whose notes are delivered, still has stored no lock
 *
 * A watch that cannot catch up tries the last three without a pause, which succeeds if no transaction runs meanwhile.
 *
 * A transaction that is decided before the last read has its locks on quorums, so one node of the mark's quorum has stored the lock of
 * each key. That node knew the lock to have ended before the positions were taken, so the new value is among the notes that are
 * delivered. No read can show any other transaction. Nothing in this depends on the pause, or on a clock.
 */
#include "base/hash.h"
#include "base/mutant.h"
#include "replication/feed/watch_inside.h"
#include "replication/model/quorum.h"
#include "replication/peers/detector.h"

enum mark_phase { MARK_IDLE, MARK_SURVEY, MARK_CATCH_UP, MARK_QUIET, MARK_DRAIN, MARK_CHECK, MARK_TAKEN };

/** What all cores of a node have said in one round. */
struct report {
	uint64_t asked, heard; /* a bit for each core */
	uint64_t locks;        /* the sum of msg_mark.locks */
	bool locked;           /* also if a core has a newer map, which may have other replica sets */
};

/**
 * The read that voids a note may itself start a rescue, which the node's earlier reports do not show. The doubt ends when the node
 * has reported after that, and another round takes positions: a rescue that had ended by the report is noted before those.
 */
enum doubt { DOUBT_NONE, DOUBT_UNASKED, DOUBT_ASKED };

struct mark_node {
	struct report now, before;
	hlc_t noted[SHARDS_MAX];
	uint32_t cores; /* that `noted` is about; 0: the node has not reported its positions */
	bool clean;     /* free of locks since before those positions */
	bool included; /* drained at some time in this attempt, so the mark has the eventual writes that only it holds */
	bool heals; /* it has a hole, all of which is older than the attempt */
	bool holds; /* it had writes that no quorum has during this attempt, which the mark may lack */
	enum doubt doubt;
};

struct node_set {
	bool has[NODES_MAX];
};

struct archive_marking {
	struct watch *watch;
	uint64_t wanted, given; /* numbers of marks */
	enum mark_phase phase;
	struct mark_node *nodes;
	uint32_t node_count;
	struct node_set drained; /* whose notes are all delivered, up to `noted` */
	struct core_call round;
	struct core_timer timer;
	bool committing, releasing; /* some core, in this round */
	uint64_t epoch;             /* of the map during the pause */
	bool unpaused;              /* the attempt lets transactions run */
	hlc_t began, ended;
	usec_t limit_us; /* the phase, or the pause, ends then at the latest; MARK_IDLE: the next attempt may begin */
	usec_t grace_us;    /* a quorum is enough from then on */
	usec_t paused_us;   /* when the pause began */
	usec_t worked_us;   /* when a core last worked on a transaction */
	usec_t blocked_us;  /* since when notes are missing that a mark needs; 0: none are */
	bool hopeless;      /* for so long that the watch is to resync */
	uint32_t doublings; /* of the pause */

	uint64_t marked_epoch;  /* no write under an earlier map is owed */
	struct node_set enough; /* was drained at the last mark, */
	uint64_t enough_epoch;  /* and has a quorum in every map from then up to this one */
};

_Static_assert(SHARDS_MAX <= 64, "a bit for each");

/* ---- quorums ---- */

static bool has_quorums(const struct node_core *core, const struct node_set *set)
{
	bool any = false, all = true;
	for (uint32_t p = 0; p < core->map->desc.partitions; p++) {
		struct row row = cluster_map_row(core->map, (uint16_t)p);
		uint32_t bits = 0;
		for (uint32_t i = 0; i < row.count; i++)
			bits |= (uint32_t)set->has[row.nodes[i]] << i;
		any |= bits != 0;
		all &= row_majority(&row, bits);
	}
	return MUTANT(markminority) ? any : all;
}

static bool rows_have_changed(const struct node_core *core, uint64_t since_epoch)
{
	for (uint32_t p = 0; p < core->map->desc.partitions; p++) {
		if (cluster_map_row(core->map, (uint16_t)p).config_epoch > since_epoch)
			return true;
	}
	return false;
}

/**
 * True if the notes of SET have every write since the last mark. The copies of a move are not noted, so that needs a quorum of the
 * earlier replica sets too. Without one node, there is a note of every write that two have.
 */
static bool has_all_writes(const struct node_core *core, const struct archive_marking *m,
			   const struct node_set *set)
{
	const struct watch *w = m->watch;
	uint32_t lacking = 0;
	bool enough = m->enough_epoch == core_epoch(core);
	for (uint32_t i = 0; i < w->node_count; i++) {
		bool lacks = !set->has[i] && w->nodes[i].state != CURSOR_DONE;
		lacking += lacks;
		enough &= !(lacks && m->enough.has[i]);
	}
	bool unreplicated = w->unreplicated || core->map->desc.replicas == 1;
	return has_quorums(core, set) &&
	       (lacking < (unreplicated ? 1u : 2u) || enough || !rows_have_changed(core, m->marked_epoch));
}

static bool has_reported(const struct report *r) { return r->asked != 0 && r->heard == r->asked; }

static bool is_unlocked(const struct report *r) { return has_reported(r) && (!r->locked || MUTANT(marklocked)); }

/** True if N had no lock in the round before, and has stored none since. */
static bool stayed_clean(const struct mark_node *n)
{
	return is_unlocked(&n->before) && is_unlocked(&n->now) && n->now.locks == n->before.locks;
}

static struct node_set clean_and_drained(const struct archive_marking *m)
{
	struct node_set set = {0};
	for (uint32_t i = 0; i < m->node_count; i++)
		set.has[i] = m->nodes[i].clean && m->drained.has[i];
	return set;
}

/** Fills m->drained. Returns whether that has all nodes that can become so. */
static bool find_drained(struct archive_marking *m)
{
	const struct watch *w = m->watch;
	hlc_t held[NODES_MAX];
	bool all = true;
	memset(held, 0xFF, sizeof held);
	watch_keys_hold_back(w, held);
	for (node_id i = 0; i < m->node_count; i++) {
		struct mark_node *n = &m->nodes[i];
		bool given = n->cores > 0 && n->cores == w->follow->nodes[i].count;
		for (uint32_t c = 0; given && c < n->cores; c++)
			given = (held[i] >= n->noted[c] && watch_nodes_have_given(w, i, c, n->noted[c])) ||
				MUTANT(marknodrain);
		m->drained.has[i] = given && w->nodes[i].state == CURSOR_READING;
		n->included |= m->drained.has[i];
		all &= given || n->cores == 0;
	}
	return all;
}

/* ---- rounds ---- */

static call_fn on_report;
static timer_fn on_timer;

static usec_t trips_us(const struct node_core *core, uint32_t count) { return count * core->detector->farthest_us; }

static bool is_pausing(const struct archive_marking *m) { return m->phase == MARK_QUIET || m->phase == MARK_DRAIN; }

/** A round that has no quorum by then ends without one. Only an attempt without a pause lasts longer. */
static usec_t round_end_us(const struct node_core *core, const struct archive_marking *m)
{
	return m->unpaused ? MIN(m->limit_us, core->now.mono_us + MARK_CATCH_UP_US + trips_us(core, 2))
			   : m->limit_us;
}

/** The check gets a head start, or the locks of the nearest nodes could overtake it on the way to a distant one. */
static usec_t pause_left_us(const struct node_core *core, const struct archive_marking *m)
{
	if (m->unpaused)
		return 0;
	if (is_pausing(m))
		return m->limit_us - core->now.mono_us;
	return m->phase == MARK_CHECK ? trips_us(core, 1) / 2 : 0;
}

/** A write that only a hole has a note of must not become stable under its version once the hole is healed. */
static hlc_t floor_of(const struct archive_marking *m)
{
	for (uint32_t i = 0; i < m->node_count; i++) {
		if (m->nodes[i].heals && !MUTANT(markheal))
			return m->began;
	}
	return 0;
}

static void begin_round(struct node_core *core, struct archive_marking *m)
{
	usec_t pause_us = pause_left_us(core, m);
	hlc_t floor = floor_of(m);
	call_cancel(core, &m->round);
	call_open(core, &m->round, OP_MARK, USEC_NEVER, on_report);
	m->committing = m->releasing = false;
	m->grace_us = USEC_NEVER;
	timer_set(core, &m->timer, round_end_us(core, m), on_timer);
	for (node_id i = 0; i < m->node_count; i++) {
		const struct followed_node *followed = &m->watch->follow->nodes[i];
		struct mark_node *n = &m->nodes[i];
		n->before = n->now;
		n->now = (struct report){0};
		if (m->phase == MARK_QUIET && n->doubt != DOUBT_NONE)
			n->doubt = n->doubt == DOUBT_ASKED && has_reported(&n->before) ? DOUBT_NONE : DOUBT_ASKED;
		for (uint32_t c = 0; followed->heard && detector_is_reachable(core, i) && c < followed->count;
		     c++) {
			struct msg *ask = core_msg(core, OP_MARK, m->round.id, /* reply= */ false);
			ask->shard = c;
			ask->mark = (struct msg_mark){.core = core->config.shard,
						      .floor = floor,
						      .pause_ms = (uint32_t)(pause_us / USEC_PER_MSEC)};
			n->now.asked |= (uint64_t)1 << c;
			core_send_shard(core, i, c, ask);
		}
	}
}

static void end_pause(struct node_core *core, struct archive_marking *m)
{
	KV_ASSERT(is_pausing(m));
	core->stats.mark_pause_us += m->unpaused ? 0 : core->now.mono_us - m->paused_us;
	follow_hurry(core, m->watch->follow, 0);
	m->phase = MARK_CHECK;
	m->limit_us = core->now.mono_us + MARK_PAUSE_US + trips_us(core, 2);
	begin_round(core, m);
}

/** Gives the attempt up, if there is one. Transactions then run for much longer than they were paused. */
static void give_up(struct node_core *core, struct archive_marking *m)
{
	bool paused = (is_pausing(m) || m->phase == MARK_CHECK) && !m->unpaused;
	usec_t rest_us = paused ? MARK_REST_FACTOR * (core->now.mono_us - m->paused_us) : 0;
	if (m->phase == MARK_IDLE)
		return;
	if (is_pausing(m))
		end_pause(core, m);
	core->stats.marks_failed += paused;
	call_cancel(core, &m->round);
	timer_cancel(core, &m->timer);
	m->phase = MARK_IDLE;
	m->limit_us = core->now.mono_us + MAX(rest_us, MARK_REST_US);
	watch_make_due(core, m->watch);
}

/* ---- the phases ---- */

static void begin_survey(struct node_core *core, struct archive_marking *m)
{
	const struct watch *w = m->watch;
	free(m->nodes);
	m->node_count = w->node_count;
	m->nodes = xcalloc(m->node_count, sizeof *m->nodes);
	for (uint32_t i = 0; i < m->node_count; i++)
		m->nodes[i].heals = w->nodes[i].state == CURSOR_HOLE && w->nodes[i].joined;
	m->phase = MARK_SURVEY;
	m->unpaused = false;
	m->began = core_stamp(core);
	m->limit_us = core->now.mono_us + MARK_CATCH_UP_US + trips_us(core, MARK_TRIPS);
	begin_round(core, m);
}

/** The positions of the round that has ended are to be delivered. */
static void begin_delivery(struct node_core *core, struct archive_marking *m, enum mark_phase phase,
			   usec_t grace_us)
{
	for (uint32_t i = 0; i < m->node_count; i++) {
		struct mark_node *n = &m->nodes[i];
		n->cores = has_reported(&n->now) ? (uint32_t)__builtin_popcountll(n->now.asked) : 0;
	}
	m->phase = phase;
	m->grace_us = core->now.mono_us + grace_us;
	timer_set(core, &m->timer, m->limit_us, on_timer);
	follow_hurry(core, m->watch->follow, m->limit_us);
	watch_make_due(core, m->watch);
}

static void end_survey(struct node_core *core, struct archive_marking *m)
{
	struct node_set whole = {0};
	for (uint32_t i = 0; i < m->node_count; i++)
		whole.has[i] = has_reported(&m->nodes[i].now) && m->watch->nodes[i].state == CURSOR_READING;
	if (has_all_writes(core, m, &whole)) {
		m->blocked_us = 0;
		begin_delivery(core, m, MARK_CATCH_UP, (m->limit_us - core->now.mono_us) / 2);
		return;
	}
	m->blocked_us = m->blocked_us ? m->blocked_us : core->now.mono_us;
	m->hopeless = core->now.mono_us >= m->blocked_us + MARK_BLOCKED_US;
	give_up(core, m);
}

static void begin_quiet(struct node_core *core, struct archive_marking *m, bool unpaused)
{
	m->unpaused = unpaused;
	usec_t pause_us = (MARK_PAUSE_US + trips_us(core, MARK_TRIPS)) << m->doublings;
	m->phase = MARK_QUIET;
	m->epoch = core_epoch(core);
	m->paused_us = m->worked_us = core->now.mono_us;
	m->limit_us = core->now.mono_us + (unpaused ? MARK_UNPAUSED_US : MIN(pause_us, MARK_PAUSE_MAX_US));
	for (uint32_t i = 0; i < m->node_count; i++)
		m->nodes[i].now = (struct report){0};
	begin_round(core, m);
}

static void end_quiet_round(struct node_core *core, struct archive_marking *m)
{
	struct node_set clean = {0}, unlocked = {0};
	for (uint32_t i = 0; i < m->node_count; i++) {
		bool whole = m->watch->nodes[i].state == CURSOR_READING;
		clean.has[i] = m->nodes[i].clean = whole && stayed_clean(&m->nodes[i]);
		unlocked.has[i] = whole && is_unlocked(&m->nodes[i].now);
	}
	if (m->committing || m->releasing)
		m->worked_us = core->now.mono_us;
	bool idle = !m->committing || BUGGIFY(core, mark_hasty);
	if (idle && has_quorums(core, &clean))
		begin_delivery(core, m, MARK_DRAIN,
			       (m->unpaused ? MARK_CATCH_UP_US : MARK_GRACE_US) + trips_us(core, 1));
	else if (idle && has_quorums(core, &unlocked))
		begin_round(core, m);
	else if (m->unpaused || COVER_IF(core->now.mono_us >= m->worked_us + MARK_ORPHAN_US + trips_us(core, 2),
					 mark_meets_orphan))
		give_up(core, m);
	else
		timer_set(core, &m->timer, MIN(core->now.mono_us + MARK_ROUND_US, m->limit_us), on_timer);
}

/** True if the reports so far prove the mark. */
static bool is_proved(const struct node_core *core, const struct archive_marking *m)
{
	struct node_set good = clean_and_drained(m);
	for (uint32_t i = 0; i < m->node_count; i++)
		good.has[i] &= stayed_clean(&m->nodes[i]) || MUTANT(marknocheck);
	return has_quorums(core, &good);
}

static void end_check(struct node_core *core, struct archive_marking *m)
{
	if (COVER_IF(!is_proved(core, m), mark_disturbed) || detector_clock_is_off(core)) {
		give_up(core, m);
		return;
	}
	timer_cancel(core, &m->timer);
	m->phase = MARK_TAKEN;
	m->ended = core_stamp(core);
	watch_make_due(core, m->watch);
}

static void end_round(struct node_core *core, struct archive_marking *m)
{
	call_cancel(core, &m->round);
	if (m->phase == MARK_SURVEY)
		end_survey(core, m);
	else if (m->phase == MARK_QUIET)
		end_quiet_round(core, m);
	else
		end_check(core, m);
}

static void on_report(struct node_core *core, struct core_call *call, const struct msg *reply)
{
	struct archive_marking *m = container_of(call, struct archive_marking, round);
	const struct msg_mark *told = &reply->mark;
	uint64_t bit = (uint64_t)1 << told->core;
	struct mark_node *n = call->from < m->node_count ? &m->nodes[call->from] : NULL;
	if (!n || !(n->now.asked & ~n->now.heard & bit) || told->noted == 0)
		return;
	n->now.heard |= bit;
	n->now.locks += told->locks;
	n->holds |= told->held;
	n->now.locked |= told->locked || reply->epoch > m->epoch;
	n->noted[told->core] = told->noted;
	m->committing |= told->committing;
	m->releasing |= told->releasing;
	if (!has_reported(&n->now))
		return;
	struct node_set heard = {0};
	bool all = true;
	for (uint32_t i = 0; i < m->node_count; i++) {
		heard.has[i] = has_reported(&m->nodes[i].now);
		all &= heard.has[i] || m->nodes[i].now.asked == 0;
	}
	if (!has_quorums(core, &heard))
		return;
	if (all || (m->phase == MARK_CHECK && is_proved(core, m))) {
		end_round(core, m);
	} else if (m->grace_us == USEC_NEVER && m->phase != MARK_CHECK) {
		/* Nothing is paused during a survey, and a slow node may have eventual writes that no other has. */
		usec_t grace_us = m->phase == MARK_SURVEY ? MARK_REST_US : MARK_GRACE_US;
		m->grace_us = core->now.mono_us + grace_us + trips_us(core, 1);
		timer_set(core, &m->timer, MIN(m->grace_us, m->limit_us), on_timer);
	}
}

static void on_timer(struct node_core *core, struct core_timer *timer)
{
	struct archive_marking *m = container_of(timer, struct archive_marking, timer);
	bool late = core->now.mono_us >= m->limit_us;
	if (COVER_IF(late && m->phase == MARK_CATCH_UP, mark_is_behind)) {
		begin_quiet(core, m, /* unpaused= */ true);
	} else if (late) {
		bool too_short = m->phase == MARK_DRAIN || (m->phase == MARK_QUIET && m->worked_us > m->paused_us);
		m->doublings += too_short && !m->unpaused && MARK_PAUSE_US << m->doublings < MARK_PAUSE_MAX_US;
		give_up(core, m);
	} else if (call_is_running(&m->round)) {
		end_round(core, m);
	} else {
		KV_ASSERT(m->phase == MARK_QUIET);
		begin_round(core, m);
	}
}

static bool has_lost_a_node(const struct node_core *core, const struct archive_marking *m)
{
	for (node_id i = 0; i < m->node_count; i++) {
		if (m->nodes[i].clean &&
		    (!detector_is_reachable(core, i) || m->watch->nodes[i].state != CURSOR_READING))
			return true;
	}
	return false;
}

/** MARK_CATCH_UP or MARK_DRAIN. */
static void check_delivery(struct node_core *core, struct archive_marking *m)
{
	struct watch *w = m->watch;
	/* Looking costs a pass over the dirty keys, and notes that cause no read wake nobody. */
	watch_wake_at(w, core->now.mono_us + MARK_ROUND_US);
	if (w->reading_count > 0)
		return;
	if (m->unpaused && has_lost_a_node(core, m)) {
		give_up(core, m);
		return;
	}
	if ((!find_drained(m) && core->now.mono_us < m->grace_us) || !has_all_writes(core, m, &m->drained))
		return;
	const struct node_set good = clean_and_drained(m);
	if (m->phase == MARK_CATCH_UP)
		begin_quiet(core, m, /* unpaused= */ BUGGIFY(core, mark_unpaused));
	else if (has_quorums(core, &good))
		end_pause(core, m);
}

/** The value of WATCH_MARK. NULL when out of memory. */
static struct blob *name_lacking(const struct node_core *core, const struct archive_marking *m)
{
	CLEANUP(buf_release) struct buf names = BUF_INIT;
	KV_ASSERT(m->node_count <= core->map->desc.node_count);
	for (uint32_t i = 0; i < m->node_count; i++) {
		const struct map_node *node = &core->map->desc.nodes[i];
		const struct mark_node *n = &m->nodes[i];
		if ((n->included && !n->holds && n->doubt == DOUBT_NONE) || node->state == NODE_REMOVED)
			continue;
		buf_append_str(&names, names.size > 0 ? ", " : "");
		buf_append_slice(&names, node->name.size > 0 ? node->name : slice_str("unnamed"));
	}
	buf_append_u8(&names, 0);
	return blob_new(buf_slice(&names));
}

/** Whatever was missed before the attempt is now delivered, by the notes of other nodes. */
static void give(struct node_core *core, struct archive_marking *m)
{
	struct watch *w = m->watch;
	struct blob *lacking = name_lacking(core, m);
	watch_reply_add(core, w,
			(struct reply_event){.type = WATCH_MARK,
					     .version = {.hlc = m->began, .id = m->wanted},
					     .value = lacking,
					     .value_hash = hash64(blob_slice(lacking)),
					     .expires_ms = hlc_ms(m->ended)});
	blob_unref(lacking);
	for (uint32_t i = 0; i < m->node_count; i++) {
		if (COVER_IF(m->nodes[i].heals && w->nodes[i].state == CURSOR_HOLE, mark_heals_hole))
			w->nodes[i].state = CURSOR_READING;
	}
	core->stats.marks_taken++;
	m->given = m->wanted;
	m->marked_epoch = m->enough_epoch = m->epoch;
	m->enough = m->drained;
	m->doublings -= m->doublings > 0;
	m->phase = MARK_IDLE;
	m->limit_us = 0;
}

/* ---- for the watch ---- */

struct archive_marking *archive_mark_new(struct watch *w)
{
	struct archive_marking *m = xcalloc(1, sizeof *m);
	m->watch = w;
	return m;
}

/** A pause ends by itself: the core may be past its last step. */
void archive_mark_free(struct node_core *core, struct watch *w)
{
	if (!w->mark)
		return;
	call_cancel(core, &w->mark->round);
	timer_cancel(core, &w->mark->timer);
	free(w->mark->nodes);
	free(TAKE_PTR(w->mark));
}

void archive_mark_reset(struct node_core *core, struct watch *w, uint64_t epoch)
{
	if (!w->mark)
		return;
	give_up(core, w->mark);
	w->mark->marked_epoch = epoch;
	w->mark->enough_epoch = 0;
	w->mark->blocked_us = 0;
	w->mark->hopeless = false;
}

uint64_t archive_mark_epoch(const struct watch *w) { return w->mark ? w->mark->marked_epoch : 0; }

void archive_mark_want(struct node_core *core, struct watch *w, uint64_t number)
{
	if (!w->mark || w->mark->wanted == number)
		return;
	give_up(core, w->mark);
	w->mark->wanted = number;
}

bool archive_mark_advance(struct node_core *core, struct watch *w)
{
	struct archive_marking *m = w->mark;
	if (!m || m->wanted == 0 || m->wanted == m->given)
		return true;
	if (COVER_IF(m->hopeless, mark_blocked)) {
		watch_lose(core, w);
		return false;
	}
	if (m->phase == MARK_IDLE && core->now.mono_us < m->limit_us)
		watch_wake_at(w, m->limit_us);
	else if (m->phase == MARK_IDLE)
		begin_survey(core, m);
	else if (m->phase == MARK_CATCH_UP || m->phase == MARK_DRAIN)
		check_delivery(core, m);
	else if (m->phase == MARK_TAKEN)
		give(core, m);
	KV_ASSERT(m->phase != MARK_CHECK || w->reading_count == 0);
	return m->phase != MARK_CHECK;
}

void archive_mark_missed(struct watch *w, node_id node)
{
	if (w->mark && node < w->mark->node_count)
		w->mark->nodes[node].heals = false;
}

void archive_mark_void(struct watch *w, node_id node)
{
	/* The notes of a node that is included are of writes that the mark does not owe. */
	if (w->mark && node < w->mark->node_count && !w->mark->nodes[node].included && !MUTANT(markvoid))
		w->mark->nodes[node].doubt = DOUBT_UNASKED;
}

void watches_map_changed(struct node_core *core, struct follow *f)
{
	for (struct ilink *link = ilist_first(&f->watches); link; link = ilist_next(&f->watches, link)) {
		struct archive_marking *m = watch_of_follow(link)->mark;
		if (!m)
			return;
		if (m->enough_epoch != 0 && m->enough_epoch + 1 == core_epoch(core) &&
		    has_quorums(core, &m->enough))
			m->enough_epoch++;
		if (COVER_IF(is_pausing(m) || m->phase == MARK_CHECK, mark_meets_map))
			give_up(core, m);
	}
}
