/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/replica/due_walk.h"

#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/index/due_build.h"
#include "replication/index/index_limits.h"
#include "replication/replica/replica.h"

struct walk_row {
	struct inspection inspection;
	struct due_walk *walk;
	uint64_t ms;
	bool postponed;
};

struct due_walk {
	struct due_walk_plan plan;
	uint64_t scan_token; /* 0: no page is being read */
	struct buf after;    /* the name of the last row that was taken */
	uint64_t reached_ms; /* all earlier rows were visited */
	uint64_t next_ms;    /* the same once the page is through */
	uint64_t kept_ms;    /* the first visited row that stays */
	uint64_t horizon_ms; /* no row is read from here on */
	bool more;
	uint32_t waiting; /* rows of the page, and one for the page itself */
	struct walk_row rows[DUE_ROWS];
};

static void write_later(struct node_core *core, const struct disk_put *puts, uint32_t count)
{
	core_write(core, puts, count);
	core_write_may_wait(core);
}

void due_walk_add(struct node_core *core, const struct due_visit *visit, struct due_time at)
{
	static const uint8_t postponed[] = {1};
	if (at.ms == DUE_NEVER)
		return;
	struct disk_put put = due_row(core, visit->key, at, /* remove= */ false);
	put.value = slice_of(postponed, sizeof postponed);
	write_later(core, &put, 1);
}

static bool is_for_expiry(const struct due_walk_plan *plan) { return plan->kind == DUE_EXPIRY && plan->visit; }

enum row_fate {
	ROW_STAYS,
	ROW_GOES,
	ROW_MOVES,   /* to where its record needs one. The rows of one key become one that way */
	ROW_EXPIRES, /* it goes after the visit */
};

static enum row_fate fate_of_expiry(const struct walk_row *row, const struct record *rec, struct due_time needed)
{
	const struct due_walk_plan *plan = &row->walk->plan;

	/* The key has lost its TTL, or is gone. */
	if (needed.kind != DUE_EXPIRY || needed.ms == DUE_NEVER)
		return ROW_GOES;

	/* Pruning. A postponed row is due within a minute. */
	if (!plan->visit && (row->ms == needed.ms || row->postponed))
		return ROW_STAYS;

	/* An early row may be the only one of its key. */
	if (!plan->visit)
		return MUTANT(dueprune) ? ROW_GOES : ROW_MOVES;

	/* The TTL was extended. */
	if (needed.ms > plan->until_ms)
		return MUTANT(duemove) ? ROW_GOES : ROW_MOVES;

	/* The write that unlocks an expired value adds a row. */
	if (rec->intent)
		return ROW_GOES;

	return ROW_EXPIRES;
}

static enum row_fate fate_of(const struct walk_row *row, const struct due_visit *visit, struct due_time needed)
{
	enum due_kind kind = row->walk->plan.kind;

	if (kind == DUE_EXPIRY)
		return fate_of_expiry(row, visit->rec, needed);

	if (kind == DUE_UNFINISHED)
		return due_is_unfinished(visit->key, visit->rec) ? ROW_STAYS : ROW_GOES;

	KV_ASSERT(kind == DUE_PURGE);
	if (due_purge_time(visit->rec).ms == row->ms)
		return ROW_STAYS;

	/* If the clock was set back, the successor of an expired value may rely on this row. */
	return needed.ms != DUE_NEVER ? ROW_MOVES : ROW_GOES;
}

static void judge(struct node_core *core, const struct walk_row *row, const struct disk_key *key,
		  const struct record *rec)
{
	struct due_walk *w = row->walk;
	const struct due_walk_plan *plan = &w->plan;
	const struct due_visit visit = {key, rec, row->postponed};
	const struct due_time needed = due_time_of(key, rec);
	enum row_fate fate = fate_of(row, &visit, needed);

	if (plan->field_rows && fate != ROW_GOES && rec->expires_ms == 0 && record_has_field_expiry(rec))
		++*plan->field_rows;

	/* Writes are durable in order, so those of the visit come before the row's removal. */
	if (plan->visit && (fate == ROW_STAYS || fate == ROW_EXPIRES))
		plan->visit(core, plan->owner, &visit);

	if (fate == ROW_STAYS) {
		w->kept_ms = MIN(w->kept_ms, row->ms);
		return;
	}

	struct disk_put puts[2] = {due_row(core, key, (struct due_time){plan->kind, row->ms}, /* remove= */ true)};
	uint32_t count = 1;
	if (fate == ROW_MOVES)
		puts[count++] = due_row(core, key, needed, /* remove= */ false);
	write_later(core, puts, count);
}

static void one_less(struct node_core *core, struct due_walk *w)
{
	KV_ASSERT(w->waiting > 0);
	if (--w->waiting > 0)
		return;
	w->reached_ms = w->next_ms;
	w->plan.paused(core, w->plan.owner, w->more, w->next_ms);
}

static void on_record(struct node_core *core, struct inspection *inspection, const struct disk_key *key,
		      const struct record *rec)
{
	struct walk_row *row = container_of(inspection, struct walk_row, inspection);
	judge(core, row, key, rec);
	one_less(core, row->walk);
}

static void on_page(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count, bool done)
{
	struct due_walk *w = owner;
	KV_ASSERT(count <= DUE_ROWS && w->waiting == 0);
	w->scan_token = 0;
	w->waiting = 1;
	uint32_t taken = 0;
	for (; taken < count; taken++) {
		struct disk_key key;
		struct due_time at;
		buf_clear(&w->after);
		buf_append_slice(&w->after, rows[taken].key.key);
		if (!due_parse(core, &rows[taken].key, &at, &key)) {
			due_build_again(core, &rows[taken].key);
			continue;
		}
		w->next_ms = at.ms;
		if (w->next_ms > w->plan.until_ms || !replica_may_inspect(core, key.partition))
			break;
		w->rows[taken] = (struct walk_row){{.done = on_record}, w, w->next_ms, rows[taken].value.size > 0};
		w->waiting++;
		replica_inspect(core, &key, &w->rows[taken].inspection);
	}
	w->more = taken == count && !done;
	if (taken == count && done)
		w->next_ms = w->horizon_ms;
	if (taken > 0 && is_for_expiry(&w->plan))
		core->due->of[w->plan.partition].met_ms = w->plan.until_ms;
	one_less(core, w);
}

static enum chore chore_of(const struct due_walk_plan *plan)
{
	if (!plan->visit || plan->kind == DUE_UNFINISHED)
		return CHORE_SWEEP;
	return plan->kind == DUE_EXPIRY ? CHORE_EXPIRY : CHORE_PURGE;
}

void due_walk_on(struct node_core *core, struct due_walk *w)
{
	KV_ASSERT(w->more && w->scan_token == 0 && w->waiting == 0);
	uint32_t rows_max = BUGGIFY(core, due_page_short) ? 1 : w->after.size > 0 ? DUE_ROWS : DUE_ROWS_FIRST;
	struct disk_scan scan = due_scan(
		core, w->plan.partition, (struct due_time){w->plan.kind, MIN(w->reached_ms, DUE_NEVER - 1)},
		(struct due_time){w->plan.kind, w->horizon_ms}, buf_slice(&w->after), rows_max);
	scan.chore = chore_of(&w->plan);
	w->scan_token = core_scan(core, &scan, on_page, w);
}

/**
 * TTLs that ended early leave deletion markers ahead of the present. If short TTLs keep a partition's walks frequent, each would step
 * over all of those in search of the next row. So a walk looks ahead with exponential backoff.
 */
static uint64_t horizon_of(const struct node_core *core, const struct due_walk_plan *plan)
{
	uint64_t met_ms = core->due->of[plan->partition].met_ms;
	if (!is_for_expiry(plan) || met_ms == 0)
		return DUE_NEVER;

	uint64_t idle_ms = plan->until_ms - MIN(plan->until_ms, met_ms);
	return plan->until_ms + MAX(idle_ms * DUE_HORIZON_FACTOR, (uint64_t)DUE_HORIZON_MS);
}

struct due_walk *due_walk_start(struct node_core *core, const struct due_walk_plan *plan)
{
	KV_ASSERT(due_is_complete(core, plan->partition) && plan->until_ms != DUE_NEVER);
	KV_ASSERT(plan->visit || plan->reviews);
	uint64_t *first_ms = &core->due->of[plan->partition].first_ms[plan->kind];
	struct due_walk *w = xcalloc(1, sizeof *w);
	w->plan = *plan;
	w->reached_ms = w->next_ms = plan->reviews ? plan->review_ms : *first_ms;
	w->kept_ms = DUE_NEVER;
	w->horizon_ms = horizon_of(core, plan);
	w->more = true;
	if (!plan->reviews)
		*first_ms = DUE_NEVER;
	if (plan->visit)
		core->due->visited_ms = MAX(core->due->visited_ms, plan->until_ms);
	due_walk_on(core, w);
	return w;
}

void due_walk_end(struct node_core *core, struct due_walk *w)
{
	if (!w)
		return;
	uint64_t left_ms = MIN(w->reached_ms, w->kept_ms);
	if (!w->plan.reviews)
		due_note_row(core, w->plan.partition, (struct due_time){w->plan.kind, left_ms});
	core_scan_cancel(core, w->scan_token);
	for (uint32_t i = 0; i < DUE_ROWS; i++)
		replica_inspect_cancel(&w->rows[i].inspection);
	buf_release(&w->after);
	free(w);
}
