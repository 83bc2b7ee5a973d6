/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/tree/scrub.h"

#include "base/bytes.h"
#include "replication/core/actions.h"
#include "replication/tree/tree.h"
#include "replication/tree/tree_inside.h"

static void drop_shadow(struct node_core *core)
{
	struct scrub *s = core->scrub;
	struct tree *main = tree_at(core, s->shadow->partition);
	KV_ASSERT(!s->shadow->scanning);
	if (main && main->shadow == s->shadow)
		main->shadow = NULL;
	tree_free(s->shadow);
	s->shadow = NULL;
}

void scrub_release(struct node_core *core)
{
	if (!core->scrub->shadow)
		return;
	tree_free(core->scrub->shadow);
	core->scrub->shadow = NULL;
}

static bool is_under_way(const struct node_core *core)
{
	return core->scrub->shadow || core->scrub->partition != core->config.shard;
}

uint32_t scrub_left(const struct node_core *core)
{
	const struct scrub *s = core->scrub;
	if (!s->hurried && (!s->resumed || !is_under_way(core)))
		return 0;
	uint32_t left = s->shadow != NULL;
	for (uint32_t p = s->partition; p < core->trees->count; p += core->config.shard_count)
		left += core->trees->of[p] != NULL;
	return s->hurried ? MAX(left, 1u) : left;
}

void scrub_all(struct node_core *core)
{
	struct scrub *s = core->scrub;
	bool under_way = is_under_way(core);
	s->again = under_way;
	s->hurried = true;
	if (!under_way)
		s->pass_us = core->now.mono_us;
	s->page_us = core->now.mono_us;
}

void scrub_soon(struct node_core *core)
{
	if (!core->scrub->hurried && core->scrub->pass_us != 0)
		scrub_all(core);
}

/* ---- the stored position ---- */

enum { ROW_NAME_SIZE = 32, POSITION_SIZE = 16 };

static struct disk_key position_key(struct node_core *core)
{
	char *name = actions_alloc(core->out, ROW_NAME_SIZE);
	snprintf(name, ROW_NAME_SIZE, META_PREFIX(META_SCRUB) "%u", core->config.shard);
	return (struct disk_key){.table = DISK_META, .key = slice_str(name)};
}

static void save_position(struct node_core *core)
{
	const struct scrub *s = core->scrub;
	uint8_t *value = actions_alloc(core->out, POSITION_SIZE);
	store_le32(value, core->config.shard_count);
	store_le32(value + 4, s->partition);
	store_le64(value + 8, core->now.wall_us + s->pass_us - s->earlier_us - core->now.mono_us);
	core_write(core, &(struct disk_put){.key = position_key(core), .value = slice_of(value, POSITION_SIZE)}, 1);
	core_write_may_wait(core);
}

static void resume(struct node_core *core, void *owner, const struct disk_read *read)
{
	struct scrub *s = core->scrub;
	struct reader in = reader_of(read->found ? read->value : slice_of(NULL, 0));
	uint32_t shards = reader_le32(&in), partition = reader_le32(&in);
	usec_t wall_us = reader_le64(&in), ahead_us = wall_us - MIN(wall_us, core->now.wall_us);
	s->reading = false;
	if (in.failed || s->hurried || shards != core->config.shard_count ||
	    partition % shards != core->config.shard)
		return;
	s->partition = partition;
	usec_t interval_us = SCRUB_INTERVAL_MS * USEC_PER_MSEC, ago_us = core->now.wall_us + ahead_us - wall_us;
	if (partition == core->config.shard)
		s->pass_us = core->now.mono_us + MIN(ahead_us, interval_us);
	else
		s->earlier_us = MIN(ago_us, interval_us);
}

/* ---- passes ---- */

static void end_pass(struct node_core *core)
{
	struct scrub *s = core->scrub;
	s->partition = core->config.shard;
	s->pass_us = s->again ? core->now.mono_us : s->pass_us + SCRUB_INTERVAL_MS * USEC_PER_MSEC - s->earlier_us;
	s->earlier_us = 0;
	s->hurried = s->again;
	s->again = false;
	save_position(core);
}

/** Begins with the next partition whose tree is ready. */
static void begin_partition(struct node_core *core)
{
	struct scrub *s = core->scrub;
	struct tree *main = NULL;
	for (; s->partition < core->trees->count; s->partition += core->config.shard_count) {
		main = tree_at(core, (uint16_t)s->partition);
		if (main && main->state == TREE_READY)
			break;
	}
	if (s->partition >= core->trees->count) {
		end_pass(core);
		return;
	}
	s->shadow = xcalloc(1, sizeof *s->shadow);
	s->shadow->partition = (uint16_t)s->partition;
	s->shadow->is_shadow = true;
	tree_build_begin(core, s->shadow);
	main->shadow = s->shadow;
	s->partition += core->config.shard_count;
}

void scrub_tick(struct node_core *core)
{
	struct scrub *s = core->scrub;
	usec_t now = core->now.mono_us;
	if (s->pass_us == 0) {
		s->pass_us = now + core->config.exchange_interval_us;
		s->partition = core->config.shard;
	}
	if (now < s->pass_us || now < s->page_us || core_yields(core))
		return;
	if (!s->resumed) {
		const struct disk_key key = position_key(core);
		s->resumed = s->reading = true;
		core_read(core, &key, resume, NULL);
	}
	if (s->reading)
		return;
	if (s->shadow && s->shadow->state == TREE_AWAY && !s->shadow->scanning)
		drop_shadow(core);
	if (!s->shadow)
		begin_partition(core);
	if (s->shadow && tree_may_build(core, s->shadow))
		tree_build_page(core, s->shadow, s->hurried ? SCRUB_ROWS_HURRIED : SCRUB_ROWS);
}

/** Gives MAIN the usage that was counted in SHADOW. True if it had another, or none. */
static bool take_usage(struct tree *main, struct tree *shadow)
{
	bool differs = main->uncounted || !tree_usage_equal(&main->usage, &shadow->usage);
	tree_usage_clear(&main->usage);
	main->usage = shadow->usage;
	main->uncounted = false;
	shadow->usage = (struct tree_usage){0};
	return differs;
}

/** The records are what counts: leaves that tell otherwise are replaced. */
static void compare(struct node_core *core, struct tree *main, struct tree *shadow)
{
	uint32_t count = 0;
	for (uint16_t i = 0; i < LEAVES_PER_PARTITION; i++) {
		if (memcmp(&main->leaves[i], &shadow->leaves[i], sizeof main->leaves[i]) == 0)
			continue;
		main->leaves[i] = shadow->leaves[i];
		tree_note_change(main, i);
		count++;
	}
	if (count > 0)
		digests_forget(core, main);
	bool recounted = take_usage(main, shadow);
	if (!COVER_IF(count > 0, scrub_mends_tree) && !recounted)
		return;
	main->keys = shadow->keys;
	main->bytes = shadow->bytes;
	main->tombstones = shadow->tombstones;
	core->stats.tree_leaves_mended += count;
	tree_save(core, main);
}

void scrub_read(struct node_core *core, struct tree *shadow, uint32_t count, bool done)
{
	struct scrub *s = core->scrub;
	KV_ASSERT(shadow == s->shadow);
	core->stats.records_scrubbed += count;
	if (!s->hurried)
		s->page_us = core->now.mono_us + (count + 1) * USEC_PER_SEC / SCRUB_ROWS_PER_SEC;
	if (!done)
		return;
	struct tree *main = tree_at(core, shadow->partition);
	KV_ASSERT(main && main->state == TREE_READY && main->shadow == shadow);
	compare(core, main, shadow);
	drop_shadow(core);
	if (main->keys > 0)
		save_position(core);
}
