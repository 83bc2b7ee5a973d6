/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/bucket/sweep.h"

#include "base/mutant.h"
#include "replication/bucket/bucket_limits.h"
#include "replication/core/core.h"
#include "replication/core/page.h"
#include "replication/index/due.h"
#include "replication/index/index_build.h"
#include "replication/tree/scrub.h"
#include "replication/tree/tree.h"

void sweep_release(struct node_core *core)
{
	call_cancel(core, &core->sweep->removals);
	buf_release(&core->sweep->cursor);
	buf_release(&core->sweep->listed);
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
	return tree_usage_has_dropped(u, core->catalog_stored);
}

static disk_scan_fn sweep_scan_done;

static bool is_listed(const struct sweep *s, uint32_t bucket)
{
	for (size_t at = 0; at < s->listed.size; at += sizeof bucket) {
		if (load_le32(s->listed.data + at) == bucket)
			return true;
	}
	return false;
}

/** Takes up a small dropped bucket of the partition that is not listed yet. False if there is none. */
static bool list_next(struct node_core *core, uint16_t partition)
{
	const struct tree_usage *u = tree_usage_of(core, partition);
	uint64_t records;
	if (!index_is_complete(core) || !tree_totals(core, partition, &records, NULL, NULL))
		return false;
	for (uint32_t i = 0; i < u->count; i++) {
		const struct usage_entry *e = &u->entries[i];
		bool small = e->records <= records / SWEEP_SMALL_PARTS || BUGGIFY(core, sweep_lists_all);
		if (small && core_is_dropped(core, e->bucket) && !is_listed(core->sweep, e->bucket)) {
			buf_append_le32(&core->sweep->listed, e->bucket);
			return true;
		}
	}
	return false;
}

static struct slice own_partitions(struct node_core *core)
{
	uint8_t bits[PARTITIONS_MAX / 8] = {0};
	for (uint32_t p = core->config.shard; p < core->map->desc.partitions; p += core->config.shard_count)
		bits[p / 8] |= (uint8_t)(1u << p % 8);
	return actions_copy_slice(core->out, slice_of(bits, sizeof bits));
}

static void read_page(struct node_core *core, uint16_t partition)
{
	struct sweep *s = core->sweep;
	if (s->source == SWEEP_KEY_INDEX && s->cursor.size == 0 && !list_next(core, partition))
		s->source = due_is_complete(core, partition) ? SWEEP_DUE_INDEX : SWEEP_RECORDS;
	struct slice cursor = actions_copy_slice(core->out, buf_slice(&s->cursor));
	struct disk_scan scan = {.table = DISK_DATA,
				 .heads = true,
				 .partition = partition,
				 .rows_max = BUGGIFY(core, sweep_page_short) ? 1 : SWEEP_ROWS,
				 .bytes_max = SCAN_SIZE_MAX};
	if (s->source == SWEEP_KEY_INDEX) {
		scan.table = DISK_INDEX;
		scan.index = (struct disk_index_scan){
			.bucket = load_le32(s->listed.data + s->listed.size - sizeof(uint32_t)),
			.first = cursor,
			.keys_only = true,
			.partitions = own_partitions(core)};
	} else if (s->source == SWEEP_DUE_INDEX) {
		scan = due_scan(core, partition, (struct due_time){DUE_PURGE, 0},
				(struct due_time){DUE_PURGE, DUE_NEVER}, cursor, scan.rows_max);
	} else {
		bool found = page_seek(cursor, &scan);
		KV_ASSERT(found);
	}
	scan.chore = CHORE_SWEEP;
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
	s->passing = false;
	buf_clear(&s->listed);
}

void sweep_tick(struct node_core *core)
{
	struct sweep *s = core->sweep;
	const struct catalog *c = core->catalog;
	if (!c || c->bucket_count + c->dropped_count == 0 || s->scanning || s->in_flight > 0 || core_yields(core))
		return;
	if (!s->passing) {
		if (core->now.mono_us < s->pass_us)
			return;
		s->pass_us = core->now.mono_us + SWEEP_INTERVAL_US;
		s->passing = true;
	}
	for (uint32_t i = 0; i < SWEEP_LOOKS_MAX; i++) {
		uint32_t partition = partition_of(core);
		if (partition >= core->map->desc.partitions) {
			end_pass(core);
			return;
		}
		bool lists = s->source == SWEEP_KEY_INDEX && s->cursor.size > 0;
		if (s->source != SWEEP_THROUGH && (lists || holds_dropped(core, (uint16_t)partition)) &&
		    !MUTANT(dropkeeps)) {
			read_page(core, (uint16_t)partition);
			return;
		}
		buf_clear(&s->cursor);
		s->source = SWEEP_KEY_INDEX;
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
	for (uint32_t i = 0; i < count; i++) {
		struct disk_key key = rows[i].key;
		struct due_time at;
		if (s->source == SWEEP_DUE_INDEX && !due_parse(core, &rows[i].key, &at, &key))
			continue;
		if (core_is_dropped(core, key.bucket) &&
		    key.partition % core->config.shard_count == core->config.shard)
			remove_record(core, &key);
	}
	buf_clear(&s->cursor);
	if (!done) {
		const struct disk_key *last = &rows[count - 1].key;
		buf_append_slice(&s->cursor, s->source == SWEEP_RECORDS ? page_cursor(core->out, last) : last->key);
		if (s->source == SWEEP_KEY_INDEX)
			buf_append_u8(&s->cursor, 0); /* the smallest key behind it */
	} else if (s->source != SWEEP_KEY_INDEX) {
		s->source++;
	}
	sweep_tick(core);
}
