/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/index/due_build.h"

#include "base/mutant.h"
#include "replication/core/page.h"
#include "replication/index/index_limits.h"
#include "replication/tree/tree.h"

enum { ROWS_EACH_MAX = 2 }; /* for one record */

static void stand_at(struct due_partition *p, enum due_state state, struct slice cursor)
{
	blob_unref(p->cursor);
	p->cursor = cursor.size > 0 ? blob_new(cursor) : NULL;
	p->state = state;
}

/** Fills PUTS with the rows before END_MS that COUNT records need, and returns their number. */
static uint32_t rows_of(struct node_core *core, const struct disk_row *rows, uint32_t count, uint64_t end_ms,
			struct disk_put *puts)
{
	uint32_t made = 0;
	for (uint32_t i = 0; i < count; i++) {
		struct record rec;
		if (record_decode(actions_copy_slice(core->out, rows[i].value), &rec) != KV_OK)
			continue; /* whoever reads it next will say so */
		struct due_time at = due_time_of(&rows[i].key, &rec);
		if (at.ms < end_ms)
			puts[made++] = due_row(core, &rows[i].key, at, /* remove= */ false);
		if (due_is_unfinished(&rows[i].key, &rec))
			puts[made++] = due_row(core, &rows[i].key, (struct due_time){DUE_UNFINISHED, 0},
					       /* remove= */ false);
	}
	return made;
}

void due_build_overdue(struct node_core *core, const struct disk_row *rows, uint32_t count)
{
	if (count == 0 || !due_is_complete(core, rows[0].key.partition) || core->disk.state.exhausted)
		return;
	struct disk_put *puts = actions_alloc(core->out, sizeof *puts * count * ROWS_EACH_MAX);
	uint32_t made = rows_of(core, rows, count, hlc_ms(core_ago(core, core->config.gc_grace_ms)), puts);
	if (made > 0)
		core_write(core, puts, made);
}

static void on_page(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count, bool done)
{
	struct due *d = core->due;
	struct due_partition *p = &d->of[d->scanned];
	KV_ASSERT(done || count > 0);
	d->scan_token = 0;
	if (p->state != DUE_BUILDING)
		return;
	struct disk_put *puts = actions_alloc(core->out, (count * ROWS_EACH_MAX + 1) * sizeof *puts);
	uint32_t made = rows_of(core, rows, count, DUE_NEVER, puts);
	struct slice cursor = done ? slice_of(NULL, 0) : page_cursor(core->out, &rows[count - 1].key);
	puts[made++] = (struct disk_put){.key = due_mark(d->scanned), .value = cursor};
	core_write(core, puts, made);
	stand_at(p, done ? DUE_COMPLETE : DUE_BUILDING, cursor);
}

static void read_page(struct node_core *core, uint16_t partition)
{
	struct due *d = core->due;
	if (d->scan_token != 0 || core->disk.state.low ||
	    (core_yields(core) && core->now.mono_us < d->page_us + INDEX_YIELD_US))
		return;
	struct disk_scan scan = {.table = DISK_DATA,
				 .chore = CHORE_BUILD,
				 .partition = partition,
				 .rows_max = BUGGIFY(core, due_build_short) ? 1 : INDEX_BATCH_ROWS,
				 .bytes_max = INDEX_BATCH_SIZE};
	if (!page_seek(actions_copy_slice(core->out, blob_slice(d->of[partition].cursor)), &scan))
		scan.has_after = false;
	d->scanned = partition;
	d->page_us = core->now.mono_us;
	d->scan_token = core_scan(core, &scan, on_page, NULL);
}

static void on_mark(struct node_core *core, void *owner, const struct disk_read *read)
{
	struct due_partition *p = owner;
	bool complete = read->found ? read->value.size == 0 : MUTANT(duelost);
	if (p->state == DUE_READING)
		stand_at(p, complete ? DUE_COMPLETE : DUE_BUILDING, read->found ? read->value : slice_of(NULL, 0));
}

static bool is_unfinished(const struct node_core *core, uint16_t partition)
{
	if (due_is_complete(core, partition))
		return false;
	struct row row = cluster_map_row(core->map, partition);
	return row_position(&row, core->self) >= 0;
}

void due_build_tick(struct node_core *core)
{
	struct due *d = core->due;
	if (d->settled)
		return;
	d->settled = true;
	d->soonest_ms = 0; /* more partitions may be complete */
	uint32_t reads = 0;
	for (uint32_t i = core->config.shard; i < d->count; i += core->config.shard_count) {
		uint16_t partition = (uint16_t)i;
		struct due_partition *p = &d->of[i];
		uint64_t keys;
		if (!is_unfinished(core, partition))
			continue;
		d->settled = false;
		if (p->state == DUE_UNKNOWN && reads++ < DUE_READS_MAX) {
			const struct disk_key mark = due_mark(partition);
			p->state = DUE_READING;
			core_read(core, &mark, on_mark, p);
		} else if (p->state == DUE_BUILDING && tree_totals(core, partition, &keys, NULL, NULL)) {
			if (keys == 0)
				due_clear(core, partition);
			else
				read_page(core, partition);
		}
	}
}

uint32_t due_build_left(const struct node_core *core)
{
	const struct due *d = core->due;
	uint32_t left = 0;
	for (uint32_t i = core->config.shard; !d->settled && i < d->count; i += core->config.shard_count)
		left += d->of[i].state == DUE_BUILDING && is_unfinished(core, (uint16_t)i);
	return left;
}

void due_build_again(struct node_core *core, const struct disk_key *row)
{
	struct due *d = core->due;
	struct disk_put puts[] = {{.key = *row, .remove = true}, {.key = due_mark(row->partition), .remove = true}};
	core_write(core, puts, ARRAY_SIZE(puts));
	core_scan_cancel(core, d->scan_token);
	d->scan_token = 0;
	d->settled = false;
	stand_at(&d->of[row->partition], DUE_BUILDING, slice_of(NULL, 0));
}
