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
	if (at.kind == DUE_EXPIRY)
		put.value = slice_of(postponed, sizeof postponed);
	write_later(core, &put, 1);
}

static void judge(struct node_core *core, const struct walk_row *row, const struct disk_key *key,
		  const struct record *rec)
{
	struct due_walk *w = row->walk;
	const struct due_walk_plan *plan = &w->plan;
	const struct due_visit visit = {key, rec, row->postponed};
	if ((plan->kind == DUE_PURGE && due_purge_time(rec).ms == row->ms) ||
	    (plan->kind == DUE_UNFINISHED && due_is_unfinished(key, rec))) {
		w->kept_ms = MIN(w->kept_ms, row->ms);
		plan->visit(core, plan->owner, &visit);
		return;
	}
	struct due_time needed = due_time_of(key, rec);
	bool expires = plan->kind == DUE_EXPIRY && needed.kind == DUE_EXPIRY,
	     expired = expires && needed.ms <= plan->until_ms;
	/* The write that unlocks an expired value adds a row. Writes are durable in order, so those of the visit come first. */
	if (expired && !rec->intent)
		plan->visit(core, plan->owner, &visit);
	struct disk_put puts[2] = {due_row(core, key, (struct due_time){plan->kind, row->ms}, /* remove= */ true)};
	uint32_t count = 1;
	if (needed.ms != DUE_NEVER && (plan->kind == DUE_PURGE || (expires && !expired && !MUTANT(duemove))))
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
		buf_clear(&w->after);
		buf_append_slice(&w->after, rows[taken].key.key);
		if (!due_parse(core, &rows[taken].key, &w->next_ms, &key)) {
			due_build_again(core, &rows[taken].key);
			continue;
		}
		if (w->next_ms > w->plan.until_ms || !replica_may_inspect(core, key.partition))
			break;
		w->rows[taken] = (struct walk_row){{.done = on_record}, w, w->next_ms, rows[taken].value.size > 0};
		w->waiting++;
		replica_inspect(core, &key, &w->rows[taken].inspection);
	}
	w->more = taken == count && !done;
	if (taken == count && done)
		w->next_ms = DUE_NEVER;
	one_less(core, w);
}

void due_walk_on(struct node_core *core, struct due_walk *w)
{
	KV_ASSERT(w->more && w->scan_token == 0 && w->waiting == 0);
	uint32_t rows_max = BUGGIFY(core, due_page_short) ? 1 : w->after.size > 0 ? DUE_ROWS : DUE_ROWS_FIRST;
	struct disk_scan scan = due_scan(core, w->plan.partition,
					 (struct due_time){w->plan.kind, MIN(w->reached_ms, DUE_NEVER - 1)},
					 buf_slice(&w->after), rows_max);
	scan.chore = w->plan.kind == DUE_EXPIRY  ? CHORE_EXPIRY
		     : w->plan.kind == DUE_PURGE ? CHORE_PURGE
						 : CHORE_SWEEP;
	w->scan_token = core_scan(core, &scan, on_page, w);
}

struct due_walk *due_walk_start(struct node_core *core, const struct due_walk_plan *plan)
{
	KV_ASSERT(due_is_complete(core, plan->partition) && plan->until_ms != DUE_NEVER);
	uint64_t *first_ms = &core->due->of[plan->partition].first_ms[plan->kind];
	struct due_walk *w = xcalloc(1, sizeof *w);
	w->plan = *plan;
	w->reached_ms = w->next_ms = plan->review_ms != 0 ? plan->review_ms : *first_ms;
	w->kept_ms = DUE_NEVER;
	w->more = true;
	if (plan->review_ms == 0)
		*first_ms = DUE_NEVER;
	core->due->visited_ms = MAX(core->due->visited_ms, plan->until_ms);
	due_walk_on(core, w);
	return w;
}

void due_walk_end(struct node_core *core, struct due_walk *w)
{
	if (!w)
		return;
	uint64_t left_ms = MIN(w->reached_ms, w->kept_ms);
	if (w->plan.review_ms == 0)
		due_note_row(core, w->plan.partition, (struct due_time){w->plan.kind, left_ms});
	core_scan_cancel(core, w->scan_token);
	for (uint32_t i = 0; i < DUE_ROWS; i++)
		replica_inspect_cancel(&w->rows[i].inspection);
	buf_release(&w->after);
	free(w);
}
