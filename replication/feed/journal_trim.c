/* SPDX-License-Identifier: Apache-2.0 */
/* Retention: which journals stay active, and which notes are deleted. */
#include "replication/core/actions.h"
#include "replication/feed/feed.h"
#include "replication/peers/detector.h"

/** What a journal keeps on this core. */
struct journal_trim_retention {
	bool asked_for;  /* by the bucket's policy, or by the archiver */
	uint64_t age_ms; /* 0: any */
	uint64_t bytes;
};

static struct journal_trim_retention retention_of(struct node_core *core, const struct journal *j)
{
	const struct catalog_bucket *named =
		j->bucket == FEED_ALL_BUCKETS ? NULL : catalog_bucket_numbered(core->catalog, (uint32_t)j->bucket);
	const struct archive_state *archive = &core->catalog->archive;
	struct journal_trim_retention r = {.age_ms = FEED_LINGER_US / USEC_PER_MSEC, .bytes = FEED_LINGER_BYTES};
	if (named && (named->policy.retention_ms != 0 || named->policy.retention_bytes != 0)) {
		r.asked_for = true;
		r.age_ms = named->policy.retention_ms;
		r.bytes = named->policy.retention_bytes ? named->policy.retention_bytes : FEED_RETENTION_BYTES;
	} else if (j->bucket == FEED_ALL_BUCKETS && archive->active) {
		r.asked_for = true;
		r.age_ms = archive->retention_ms ? archive->retention_ms : ARCHIVE_RETENTION_MS;
		r.bytes = archive->retention_bytes ? archive->retention_bytes : FEED_RETENTION_BYTES;
	}
	r.bytes /= core->config.shard_count;
	if (j->bytes_cap != 0)
		r.bytes = MIN(r.bytes, j->bytes_cap);
	if (core->config.feed_age_ms != 0)
		r.age_ms = core->config.feed_age_ms;
	/* Notes from just before a long outage are still owed to watchers that never stopped. */
	bool restarted = core->boot_limit != 0 && core->config.feed_age_ms == 0;
	if (restarted && core->now.mono_us < core->feed->journals.began_us + FEED_GRACE_US)
		r.age_ms = 0;
	return r;
}

static bool is_older(const struct node_core *core, hlc_t stamp, uint64_t age_ms)
{
	return age_ms != 0 && stamp < core_ago(core, age_ms) &&
	       hlc_ms(stamp) + age_ms <= hlc_ms(detector_time(core));
}

/** Deleting starts a sixteenth beyond the retention, so that it goes in batches. */
static bool needs_trim(struct node_core *core, const struct journal *j)
{
	if (!j->active || j->oldest == 0)
		return true;
	struct journal_trim_retention r = retention_of(core, j);
	return j->oldest != HLC_NEVER && (j->oldest <= j->floor || j->bytes > r.bytes + r.bytes / 16 ||
					  is_older(core, j->oldest, r.age_ms + r.age_ms / 16));
}

static disk_scan_fn on_oldest_rows;

static void trim(struct node_core *core, struct journal *j)
{
	struct disk_scan scan = journal_rows(core, j, j->trimmed, FEED_TRIM_ROWS, SCAN_SIZE_MAX);
	scan.chore = CHORE_SWEEP;
	j->oldest = HLC_NEVER; /* the next note sets it, in case the scan finds no row to keep */
	j->trimming = true;
	core_scan(core, &scan, on_oldest_rows, j);
}

static void on_oldest_rows(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count,
			   bool done)
{
	struct journal *j = owner;
	j->trimming = false;
	struct journal_trim_retention r =
		core->catalog ? retention_of(core, j) : (struct journal_trim_retention){.bytes = UINT64_MAX};
	struct disk_put *puts = actions_alloc(core->out, (count + 1) * sizeof *puts);
	uint32_t n = 0;
	for (; n < count; n++) {
		struct note note;
		if (!journal_row_read(core, &rows[n], &note))
			return;
		if (j->active && note.stamp > j->floor && j->bytes <= r.bytes &&
		    !is_older(core, note.stamp, r.age_ms)) {
			j->oldest = note.stamp;
			break;
		}
		puts[n] = (struct disk_put){
			.key = {.table = DISK_META, .key = actions_copy_slice(core->out, rows[n].key.key)},
			.remove = true};
		j->bytes -= MIN(j->bytes, rows[n].key.key.size + rows[n].value.size);
		j->trimmed = note.stamp;
		j->floor = MAX(j->floor, note.stamp);
	}
	bool more = n == count && !done, empty = n == count && done && j->oldest == HLC_NEVER;
	bool ends = empty && !j->active;
	if (empty)
		j->bytes = 0;
	if (n > 0 || ends) {
		puts[n] = journal_state_put(core, j, ends);
		core_write(core, puts, n + 1);
		core_write_may_wait(core);
	}
	if (ends)
		journal_free(j);
	else if (more)
		trim(core, j);
}

static bool is_wanted(struct node_core *core, const struct journal *j)
{
	bool asked = j->asked_us != 0 && core->now.mono_us < j->asked_us + FEED_LINGER_US;
	if (!ilist_is_empty(&j->askers))
		return true;
	return !core_is_dropped(core, (uint32_t)j->bucket) && (asked || retention_of(core, j).asked_for);
}

void journals_tick(struct node_core *core)
{
	struct journals *all = &core->feed->journals;
	if (!all->loaded || !core->catalog)
		return;
	for (struct ilink *link = ilist_first(&all->all); link; link = ilist_next(&all->all, link)) {
		struct journal *j = container_of(link, struct journal, link);
		if (!core->disk.state.low)
			j->bytes_cap = 0;
		else if (j->bytes_cap == 0)
			j->bytes_cap = MAX(j->bytes, (uint64_t)FEED_TAIL_SIZE);
		if (j->active && !is_wanted(core, j))
			journal_deactivate(core, j);
		if (!j->trimming && needs_trim(core, j))
			trim(core, j);
		else if (j->bytes > j->bytes_saved + FEED_SAVE_BYTES)
			journal_save(core, j);
	}
}
