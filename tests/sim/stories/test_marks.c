/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Stories (story.h) of acknowledged writes that a mark could miss in silence. Node 2 serves the archiver, and is pushed nothing.
 */
#include "tests/support/test.h"

#include "replication/core/core.h"
#include "replication/op/hints.h"
#include "replication/peers/detector.h"
#include "tests/sim/stories/story.h"
#include "tests/sim/workload/catalog.h"
#include "tests/sim/workload/value.h"

enum { ARCHIVE_NODE = 2, FIRST_TURN = 1 << 20, ASK_MS = 400, WRITE_MS = 50000 };

/* Each story has a process of its own. */
static struct {
	uint32_t turn;
	bool answered, synced;
	enum kv_status status;
	struct buf cursor;
	hlc_t floor;
	bool fences; /* the base asks for them, as the library does; it then reads every healthy replica */
	uint64_t marked;
	bool lacks;             /* the last mark names a node */
	uint32_t read, lost;    /* rules: a get through node 0, which ends the loss of the writes to node 2 */
	struct version version; /* of the key in the archive */
	void (*stepped)(struct story *s); /* runs between the steps of a request; may be NULL */
} archive = {.turn = FIRST_TURN};

static void on_answer(struct sim *sim, const struct sim_event *event, const struct msg *m)
{
	if (event->token < FIRST_TURN) {
		workload_on_answer(sim, (struct sim_event *)(uintptr_t)event);
		return;
	}
	const struct msg_result *r = &m->result;
	archive.answered = true;
	archive.status = r->status;
	if (m->opcode == OP_WATCH && r->status == KV_OK) {
		buf_clear(&archive.cursor);
		buf_append_slice(&archive.cursor, r->cursor);
	}
	for (const struct scan_item *item = r->items; item < r->items + r->item_count; item++) {
		if (m->opcode == OP_SCAN || watch_event_has_key(item->event)) {
			archive.version = item->org;
		} else if (item->event == WATCH_SYNCED) {
			if (archive.synced)
				verdict_fail(&sim->verdict, "story", 0, "the watch has lost its position");
			archive.synced = true;
			archive.floor = item->org.hlc;
		} else if (item->event == WATCH_MARK) {
			archive.marked = item->org.id;
			archive.lacks = item->value.size > 1;
		}
	}
}

static void ask(struct story *s, struct msg m)
{
	m.id = ++archive.turn;
	m.request.all_buckets = m.opcode != OP_OUTCOME;
	m.request.deadline_ms = ASK_MS;
	archive.answered = false;
	sim_send(s->sim, sim_client_end(s->sim, SIM_CLIENTS_MAX - 1), ARCHIVE_NODE, &m, archive.turn);
	for (story_await(s, "the archiver's response"); !archive.answered; story_step(s)) {
		if (story_met(s, archive.read))
			story_let(s, archive.read | archive.lost);
		if (archive.stepped)
			archive.stepped(s);
	}
}

static void poll_for(struct story *s, uint64_t mark)
{
	ask(s, (struct msg){.opcode = OP_WATCH,
			    .request = {.cursor = buf_slice(&archive.cursor), .watch = {.id = 1, .mark = mark}}});
}

static void begin_archiving(struct story *s)
{
	bool locked =
		sim_catalog_commit(s->sim, &(struct catalog_change){.kind = CATALOG_ARCHIVE_LOCK, .number = 1});
	KV_ASSERT(locked);
	s->sim->on_answer = on_answer;
	s->deadline_ms = WRITE_MS;
	story_lose(s, STORY_ANYONE, ARCHIVE_NODE, OP_PUSH);
}

static void take_base(struct story *s)
{
	while (!archive.synced)
		poll_for(s, 0);
	do
		ask(s, (struct msg){.opcode = OP_SCAN,
				    .request = {.level = LEVEL_STRONG,
						.partition = story_partition(s),
						.fences = archive.fences,
						.after = archive.floor}});
	while (archive.status != KV_OK);
}

static void take_mark(struct story *s)
{
	for (uint64_t number = archive.marked + 1; archive.marked != number;)
		poll_for(s, number);
}

/* --- The first copy, on node 0, has no note that the archive reads. Node 1 gets the second copy, and fails at once. --- */

struct stuck {
	uint32_t op, held;
};

/** A put that only node 0 has stored. */
static struct stuck begin_write(struct story *s)
{
	archive.read = story_hold(s, ARCHIVE_NODE, 0, OP_GET);
	archive.lost = story_lose(s, STORY_ANYONE, ARCHIVE_NODE, OP_ACCEPT) |
		       story_lose(s, STORY_ANYONE, ARCHIVE_NODE, OP_COPY);
	struct stuck w = {.held = story_hold(s, 0, 1, OP_ACCEPT) | story_hold(s, 0, 1, OP_PUSH) |
				  story_hold(s, 0, STORY_ANYONE, OP_PREPARE)};
	w.op = story_ask(s, 0, STORY_STRONG(PUT));
	story_until(s, !stamp_is_none(story_copy(s, 0).ver) && story_met(s, w.held) && story_met(s, archive.lost));
	return w;
}

/** The write is acknowledged with node 1, which fails before its notes are read. The next mark must have it. */
static void end_write(struct story *s, struct stuck w)
{
	story_lose(s, 1, ARCHIVE_NODE, STORY_ANSWER(OP_FEED));
	story_let(s, w.held);
	story_until(s, story_is_over(s, w.op));
	story_until(s, s->sim->history.ops[w.op].outcome == HISTORY_DONE);
	story_cut(s, 1, STORY_ANYONE);
	take_mark(s);
	if (archive.version.hlc != story_copy(s, 0).org.hi)
		verdict_fail(&s->sim->verdict, "mark", UINT32_MAX, "a mark lacks an acknowledged write");
	if (!archive.lacks)
		verdict_fail(&s->sim->verdict, "mark", UINT32_MAX, "a mark does not name the node that is cut off");
	story_pass(s, 1);
}

/* The base reads nodes 1 and 2. */
static void tell_unseen(struct story *s)
{
	begin_archiving(s);
	struct stuck w = begin_write(s);
	story_lose(s, ARCHIVE_NODE, 0, OP_SCAN);
	take_base(s);
	end_write(s, w);
}

/* The base reads nodes 0 and 2, but a get through node 2 would read nodes 1 and 2. */
static void tell_seen(struct story *s)
{
	begin_archiving(s);
	struct stuck w = begin_write(s);
	story_lose(s, ARCHIVE_NODE, 1, OP_SCAN);
	uint32_t apart = story_lose(s, ARCHIVE_NODE, 0, OP_READ);
	take_base(s);
	story_let(s, apart);
	end_write(s, w);
}

/* The watch begins without node 0, so the note of the write lies in a hole, which a mark heals. */
static void tell_healed(struct story *s)
{
	begin_archiving(s);
	uint32_t apart = story_cut(s, 0, ARCHIVE_NODE);
	story_until(s, !detector_is_reachable(story_core(s, ARCHIVE_NODE), 0));
	take_base(s);
	story_let(s, apart);
	uint32_t unheard = story_lose(s, ARCHIVE_NODE, 0, OP_FEED);
	story_until(s, detector_is_reachable(story_core(s, 0), ARCHIVE_NODE));
	struct stuck w = begin_write(s);
	story_let(s, unheard);
	for (usec_t end_us = s->sim->now_us + 3 * USEC_PER_SEC; s->sim->now_us < end_us;)
		take_mark(s);
	end_write(s, w);
}

/* --- Only node 0 has an eventual write, and rescues it when the watch's own read brings it a ballot of the others. --- */

static struct {
	struct stamp origin;
	uint32_t stalled, unread, surveyed; /* rules */
} lone;

static uint64_t rescues_pending(const struct story *s)
{
	struct core_stats stats;
	node_core_stats(story_core(s, 0), &stats);
	return stats.rescues_pending;
}

static void write_alone(struct story *s)
{
	begin_archiving(s);
	story_call(s, 0, STORY_STRONG(PUT));
	take_base(s);
	take_mark(s);
	lone.unread = story_hold(s, 0, ARCHIVE_NODE, STORY_ANSWER(OP_FEED));
	lone.stalled = story_lose(s, 0, STORY_ANYONE, OP_PUSH) | story_lose(s, 0, STORY_ANYONE, OP_PREPARE) |
		       story_lose(s, 0, STORY_ANYONE, OP_TREE_ROOTS) |
		       story_lose(s, STORY_ANYONE, 0, OP_TREE_ROOTS);
	story_call(s, 0, STORY_EVENTUAL(PUT, .acks = HISTORY_ACKS_ONE));
	lone.origin = story_copy(s, 0).org;
	/* The question about a request that nobody sent stores the old value under a version above the write. */
	char text[16];
	uint32_t apart = story_lose(s, ARCHIVE_NODE, 0, OP_PREPARE) | story_lose(s, ARCHIVE_NODE, 0, STORY_WRITES);
	ask(s, (struct msg){.opcode = OP_OUTCOME,
			    .request = {.key = value_key(0, text),
					.level = LEVEL_STRONG,
					.rid = {.client = 99, .seq = 1},
					.t0 = core_clock(story_core(s, ARCHIVE_NODE))}});
	story_until(s, stamp_less(lone.origin, story_copy(s, 1).ver));
	story_let(s, apart);
}

static void judge_lone_write(struct story *s)
{
	story_until(s, rescues_pending(s) == 1 && archive.version.hlc != lone.origin.hi);
	if (!archive.lacks)
		verdict_fail(&s->sim->verdict, "mark", UINT32_MAX,
			     "a mark lacks a rescued write, and names no node");
	archive.stepped = NULL;
	story_let(s, UINT32_MAX);
	story_until(s, rescues_pending(s) == 0);
	take_mark(s);
	if (archive.version.hlc != lone.origin.hi || archive.lacks)
		verdict_fail(&s->sim->verdict, "mark", UINT32_MAX, "a mark lacks a write whose rescue has ended");
	story_pass(s, 1);
}

/* The note is gone before the mark begins. */
static void tell_rescued(struct story *s)
{
	write_alone(s);
	story_let(s, lone.unread);
	while (rescues_pending(s) == 0)
		poll_for(s, 0);
	poll_for(s, 0);
	take_mark(s);
	judge_lone_write(s);
}

static void lose_later_reports(struct story *s)
{
	if (!story_met(s, lone.surveyed))
		return;
	story_let(s, lone.surveyed | lone.unread);
	story_lose(s, ARCHIVE_NODE, 0, OP_MARK);
	archive.stepped = NULL;
}

/* Node 0 reports to the survey only, when it has nothing to rescue yet. */
static void tell_rescued_late(struct story *s)
{
	write_alone(s);
	lone.surveyed = story_hold(s, 0, ARCHIVE_NODE, STORY_ANSWER(OP_MARK));
	archive.stepped = lose_later_reports;
	take_mark(s);
	judge_lone_write(s);
}

/* --- Only node 0 has an eventual write from before the watch, so no note leads to it. --- */

static void tell_hinted(struct story *s)
{
	begin_archiving(s);
	s->deadline_ms = ASK_MS;
	story_lose(s, 0, STORY_ANYONE, OP_PUSH);
	story_lose(s, STORY_ANYONE, STORY_ANYONE, OP_TREE_ROOTS);
	story_call(s, 0, STORY_EVENTUAL(PUT, .acks = HISTORY_ACKS_ONE));
	lone.origin = story_copy(s, 0).org;
	archive.fences = true;

	story_until(s, hints_pending(story_core(s, 0), 1) > 0 && hints_pending(story_core(s, 0), ARCHIVE_NODE) > 0);
	story_lose(s, ARCHIVE_NODE, 0, OP_SCAN);
	take_base(s);
	take_mark(s);
	if (archive.version.hlc != lone.origin.hi && !archive.lacks)
		verdict_fail(&s->sim->verdict, "mark", UINT32_MAX,
			     "a mark lacks a hinted write, and names no node");
	story_let(s, UINT32_MAX);
	while (archive.lacks)
		take_mark(s);
	if (archive.version.hlc != lone.origin.hi)
		verdict_fail(&s->sim->verdict, "mark", UINT32_MAX, "a mark lacks a write that was handed off");
	story_pass(s, 1);
}

/* Node 0 crashes before it has stored a hint, so nothing on its disk says that the others lack the write. */
static void tell_crashed(struct story *s)
{
	begin_archiving(s);
	s->deadline_ms = ASK_MS;
	story_lose(s, 0, STORY_ANYONE, OP_PUSH);
	story_lose(s, STORY_ANYONE, STORY_ANYONE, OP_TREE_ROOTS);
	story_call(s, 0, STORY_EVENTUAL(PUT, .acks = HISTORY_ACKS_ONE));
	lone.origin = story_copy(s, 0).org;
	archive.fences = true;

	story_crash(s, 0);
	story_until(s, s->sim->nodes[0].up && detector_is_reachable(story_core(s, ARCHIVE_NODE), 0));
	story_lose(s, ARCHIVE_NODE, 0, OP_SCAN);
	take_base(s);
	for (usec_t end_us = s->sim->now_us + 3 * USEC_PER_SEC; s->sim->now_us < end_us;) {
		take_mark(s);
		if (archive.version.hlc != lone.origin.hi && !archive.lacks)
			verdict_fail(&s->sim->verdict, "mark", UINT32_MAX,
				     "a mark lacks the write of a node that has crashed, and names no node");
	}

	story_let(s, UINT32_MAX);
	while (archive.lacks)
		take_mark(s);
	if (archive.version.hlc != lone.origin.hi)
		verdict_fail(&s->sim->verdict, "mark", UINT32_MAX, "a mark lacks a write that was repaired");
	story_pass(s, 1);
}

static void a_mark_names_a_node_that_has_crashed_until_it_is_compared(void **state)
{
	story_needs(MUTANT_markcrash, tell_crashed);
}

static void a_mark_names_a_node_that_has_hints_for_a_quorum(void **state)
{
	story_needs(MUTANT_markhints, tell_hinted);
}

static void a_mark_names_a_node_with_a_pending_rescue(void **state)
{
	story_needs(MUTANT_markrescue, tell_rescued);
}

static void a_mark_names_a_node_whose_rescue_began_after_its_report(void **state)
{
	story_needs(MUTANT_markvoid, tell_rescued_late);
}

static void a_base_closes_the_versions_below_it(void **state) { story_needs(MUTANT_markbase, tell_unseen); }

static void a_value_that_a_ballot_makes_stable_is_noted_again(void **state)
{
	story_needs(MUTANT_markadopt, tell_unseen);
}

static void a_base_settles_the_copy_that_it_met(void **state) { story_needs(MUTANT_marksettle, tell_seen); }

static void healing_a_hole_closes_the_versions_in_it(void **state) { story_needs(MUTANT_markheal, tell_healed); }

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_base_closes_the_versions_below_it),
		cmocka_unit_test(a_value_that_a_ballot_makes_stable_is_noted_again),
		cmocka_unit_test(a_base_settles_the_copy_that_it_met),
		cmocka_unit_test(healing_a_hole_closes_the_versions_in_it),
		cmocka_unit_test(a_mark_names_a_node_that_has_hints_for_a_quorum),
		cmocka_unit_test(a_mark_names_a_node_that_has_crashed_until_it_is_compared),
		cmocka_unit_test(a_mark_names_a_node_with_a_pending_rescue),
		cmocka_unit_test(a_mark_names_a_node_whose_rescue_began_after_its_report),
	};
	return test_run("stories_marks", tests);
}
