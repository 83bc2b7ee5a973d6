/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/bucket/sweep.h"

#include "base/mutant.h"
#include "replication/bucket/bucket_limits.h"
#include "replication/core/core.h"
#include "replication/core/page.h"
#include "replication/tree/scrub.h"
#include "replication/tree/tree.h"

void sweep_release(struct node_core *core)
{
	call_cancel(core, &core->sweep->removals);
	blob_unref(TAKE_PTR(core->sweep->cursor));
}

void sweep_set_catalog(struct node_core *core) { core->sweep->pass_us = 0; }

static uint32_t partition_of(const struct node_core *core)
{
	return core->config.shard + core->sweep->passed * core->config.shard_count;
}

static bool holds_dropped(struct node_core *core, uint16_t partition)
{
	const struct tree_usage *u = tree_usage_of(core, partition);
	core->sweep->uncounted |= !u && tree_is_ready(core, partition);
	for (uint32_t i = 0; u && core->catalog->dropped_count > 0 && i < u->count; i++) {
		if (core_is_dropped(core, u->entries[i].bucket))
			return true;
	}
	return false;
}

static disk_scan_fn sweep_scan_done;

static void read_page(struct node_core *core, uint16_t partition)
{
	struct sweep *s = core->sweep;
	struct disk_scan scan = {.table = DISK_DATA,
				 .chore = CHORE_SWEEP,
				 .partition = partition,
				 .rows_max = BUGGIFY(core, sweep_page_short) ? 1 : SWEEP_ROWS,
				 .bytes_max = SCAN_SIZE_MAX};
	bool found = page_seek(blob_slice(s->cursor), &scan);
	KV_ASSERT(found);
	actions_hold(core->out, s->cursor);
	s->scanning = true;
	core_scan(core, &scan, sweep_scan_done, NULL);
}

static void end_pass(struct node_core *core)
{
	struct sweep *s = core->sweep;
	if (s->uncounted && trees_building(core) == 0)
		scrub_soon(core);
	s->uncounted = false;
	s->passed = 0;
}

void sweep_tick(struct node_core *core)
{
	struct sweep *s = core->sweep;
	const struct catalog *c = core->catalog;
	if (!c || c->bucket_count + c->dropped_count == 0 || s->scanning || s->in_flight > 0 || core_yields(core))
		return;
	if (s->passed == 0 && !s->cursor && !s->last) {
		if (core->now.mono_us < s->pass_us)
			return;
		s->pass_us = core->now.mono_us + SWEEP_INTERVAL_US;
	}
	for (uint32_t i = 0; i < SWEEP_LOOKS_MAX; i++) {
		uint32_t partition = partition_of(core);
		if (partition >= core->map->desc.partitions) {
			end_pass(core);
			return;
		}
		if (!s->last && holds_dropped(core, (uint16_t)partition) && !MUTANT(dropkeeps)) {
			read_page(core, (uint16_t)partition);
			return;
		}
		sweep_release(core);
		s->last = false;
		s->passed++;
	}
}

static void on_removed(struct node_core *core, struct core_call *call, const struct msg *m)
{
	if (call->from != core->self || --core->sweep->in_flight > 0)
		return;
	call_cancel(core, call);
	sweep_tick(core);
}

/** A replica that is busy refuses; the next pass finds the record again. */
static void remove_record(struct node_core *core, const struct disk_key *key)
{
	if (core->sweep->in_flight == 0)
		call_open(core, &core->sweep->removals, OP_PUSH, USEC_NEVER, on_removed);
	struct msg *m = core_msg(core, OP_PUSH, core->sweep->removals.id, /* reply= */ false);
	m->replica = (struct msg_replica){.partition = key->partition,
					  .bucket = key->bucket,
					  .key = actions_copy_slice(core->out, key->key),
					  .purge = true,
					  .record.tombstone = true};
	core->sweep->in_flight++;
	core_send(core, core->self, m);
}

static void sweep_scan_done(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count,
			    bool done)
{
	struct sweep *s = core->sweep;
	KV_ASSERT(s->scanning && s->in_flight == 0);
	KV_ASSERT(done || count > 0);
	s->scanning = false;
	s->last = done;
	for (uint32_t i = 0; i < count; i++) {
		if (core_is_dropped(core, rows[i].key.bucket))
			remove_record(core, &rows[i].key);
	}
	if (!done) {
		blob_unref(s->cursor);
		s->cursor = blob_new(page_cursor(core->out, &rows[count - 1].key));
		KV_ASSERT(s->cursor);
	}
	sweep_tick(core);
}
