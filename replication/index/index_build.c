/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/index/index_build.h"

#include "base/mutant.h"
#include "replication/core/page.h"
#include "replication/index/index.h"
#include "replication/index/index_limits.h"

void index_build_release(struct node_core *core) { blob_unref(TAKE_PTR(core->index_build->cursor)); }

bool index_is_complete(const struct node_core *core)
{
	enum index_stage stage = core->index_build->stage;
	return stage == INDEX_COMPLETE || (MUTANT(indexearly) && stage >= INDEX_BUILDING);
}

uint32_t index_build_left(const struct node_core *core)
{
	const struct index_build *b = core->index_build;
	if (b->stage != INDEX_BUILDING)
		return 0;
	return (core->map->desc.partitions - b->partition + core->config.shard_count - 1) /
	       core->config.shard_count;
}

/* ---- the state of the build ---- */

static struct disk_key complete_key(void)
{
	return (struct disk_key){.table = DISK_INDEX, .target = DISK_INDEX_BUILD, .key = slice_str("complete")};
}

static struct disk_key position_key(const struct node_core *core, uint32_t shard)
{
	return (struct disk_key){.table = DISK_INDEX,
				 .target = DISK_INDEX_BUILD,
				 .bucket = core->config.shard_count << 16 | shard,
				 .key = slice_str("position")};
}

static struct disk_put position_put(struct node_core *core)
{
	const struct index_build *b = core->index_build;
	struct slice cursor = blob_slice(b->cursor);
	uint8_t *value = actions_alloc(core->out, sizeof(uint32_t) + cursor.size);
	store_le32(value, b->partition);
	if (cursor.size > 0)
		memcpy(value + sizeof(uint32_t), cursor.data, cursor.size);
	return (struct disk_put){.key = position_key(core, core->config.shard),
				 .value = slice_of(value, sizeof(uint32_t) + cursor.size)};
}

static disk_read_fn index_build_read_done;

static void read_build_row(struct node_core *core, struct disk_key key)
{
	core->index_build->reading = true;
	core_read(core, &key, index_build_read_done, NULL);
}

/* ---- pages ---- */

/** Goes on at CURSOR in PARTITION, or at the start of this core's next partition if that one is another core's. */
static void move_to(struct node_core *core, uint32_t partition, struct slice cursor)
{
	struct index_build *b = core->index_build;
	uint32_t count = core->config.shard_count;
	uint32_t ahead = (core->config.shard + count - partition % count) % count;
	index_build_release(core);
	b->partition = MIN(partition + ahead, core->map->desc.partitions);
	b->stage = b->partition < core->map->desc.partitions ? INDEX_BUILDING : INDEX_AWAITING;
	if (ahead > 0 || cursor.size == 0)
		return;
	b->cursor = blob_new(cursor);
	KV_ASSERT(b->cursor);
}

static disk_scan_fn index_build_scan_done;

static void read_page(struct node_core *core)
{
	struct index_build *b = core->index_build;
	KV_ASSERT(b->partition % core->config.shard_count == core->config.shard);
	struct disk_scan scan = {.table = DISK_DATA,
				 .chore = CHORE_BUILD,
				 .heads = true,
				 .partition = (uint16_t)b->partition,
				 .onward = true,
				 .rows_max = BUGGIFY(core, index_page_short) ? 1 : INDEX_BATCH_ROWS,
				 .bytes_max = INDEX_BATCH_SIZE};
	if (!page_seek(blob_slice(b->cursor), &scan))
		scan.has_after = false; /* a damaged position costs one partition's work */
	actions_hold(core->out, b->cursor);
	b->reading = true;
	b->page_us = core->now.mono_us;
	core_scan(core, &scan, index_build_scan_done, NULL);
}

/** Tombstones get rows too, because nothing says whether they are stable. */
static void index_build_scan_done(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count,
				  bool done)
{
	struct index_build *b = core->index_build;
	KV_ASSERT(b->reading && b->stage == INDEX_BUILDING);
	KV_ASSERT(done || count > 0);
	b->reading = false;
	struct disk_put *puts = actions_alloc(core->out, (count + 1) * sizeof *puts);
	uint32_t put_count = 0;
	for (uint32_t i = 0; i < count; i++) {
		const struct disk_key *key = &rows[i].key;
		bool own = key->partition % core->config.shard_count == core->config.shard;
		if (own && index_covers_key(core, key->bucket, key->key) && !core_is_dropped(core, key->bucket))
			puts[put_count++] = index_row(core, key, /* remove= */ false);
	}
	core->stats.index_built += put_count;
	if (done)
		move_to(core, core->map->desc.partitions, slice_of(NULL, 0));
	else
		move_to(core, rows[count - 1].key.partition, page_cursor(core->out, &rows[count - 1].key));
	puts[put_count++] = position_put(core);
	core_write(core, puts, put_count);
}

/* ---- stages ---- */

void index_build_tick(struct node_core *core)
{
	struct index_build *b = core->index_build;
	if (b->stage == INDEX_COMPLETE || b->reading)
		return;
	if (b->stage == INDEX_UNKNOWN)
		read_build_row(core, complete_key());
	else if (b->stage == INDEX_RESUMING)
		read_build_row(core, position_key(core, core->config.shard));
	else if (b->stage == INDEX_AWAITING)
		read_build_row(core, position_key(core, b->finished));
	else if (!core->disk.state.low && (!core_yields(core) || core->now.mono_us >= b->page_us + INDEX_YIELD_US))
		read_page(core);
}

static void core_finished(struct node_core *core)
{
	struct index_build *b = core->index_build;
	if (++b->finished < core->config.shard_count)
		return;
	b->stage = INDEX_COMPLETE;
	core_write(core, &(struct disk_put){.key = complete_key()}, 1);
}

static void index_build_read_done(struct node_core *core, void *owner, const struct disk_read *read)
{
	struct index_build *b = core->index_build;
	KV_ASSERT(b->reading);
	b->reading = false;
	struct reader in = reader_of(read->found ? read->value : slice_of(NULL, 0));
	uint32_t partition = reader_le32(&in);
	in.failed |= partition > core->map->desc.partitions;
	if (b->stage == INDEX_UNKNOWN)
		b->stage = read->found ? INDEX_COMPLETE : INDEX_RESUMING;
	else if (b->stage == INDEX_RESUMING)
		move_to(core, in.failed ? 0 : partition, in.failed ? slice_of(NULL, 0) : in.rest);
	else if (!in.failed && partition == core->map->desc.partitions)
		core_finished(core);
	else
		return; /* until the next tick */
	index_build_tick(core);
}
