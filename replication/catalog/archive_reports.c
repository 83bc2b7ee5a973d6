/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/catalog/archive_reports.h"

#include "base/bytes.h"
#include "base/hash.h"
#include "replication/catalog/catalog_limits.h"
#include "replication/core/actions.h"
#include "replication/peers/detector.h"
#include "replication/peers/reply_clock.h"
#include "schema/restore_record.h"
#include "schema/stored.h"

enum {
	ROW_FORMAT = 1,
	ROW_SUM_AT = 25, /* format u8, mark_ms u64, unlocked u32, standby_first u32, standby_mark_ms u64 */
	ROW_SIZE = ROW_SUM_AT + 8,
};

static struct disk_key row_key(void)
{
	return (struct disk_key){.table = DISK_META, .key = slice_str(META_ARCHIVE)};
}

static void save(struct node_core *core)
{
	const struct archive_progress *p = &core->archive_reports->progress;
	uint8_t *row = actions_alloc(core->out, ROW_SIZE);
	row[0] = ROW_FORMAT;
	store_le64(row + 1, p->mark_ms);
	store_le32(row + 9, p->unlocked);
	store_le32(row + 13, p->standby_first);
	store_le64(row + 17, p->standby_mark_ms);
	store_le64(row + ROW_SUM_AT, hash64(slice_of(row, ROW_SUM_AT)));
	core_write(core, &(struct disk_put){.key = row_key(), .value = slice_of(row, ROW_SIZE)}, 1);
	core_write_may_wait(core);
}

static void merge(struct node_core *core, const struct archive_progress *heard)
{
	struct archive_progress *p = &core->archive_reports->progress;
	bool applied = heard->standby_first != p->standby_first ? heard->standby_first > p->standby_first
								: heard->standby_mark_ms > p->standby_mark_ms;
	bool changes = applied || heard->mark_ms > p->mark_ms || heard->unlocked > p->unlocked;
	p->mark_ms = MAX(p->mark_ms, heard->mark_ms);
	p->reported_ms = MAX(p->reported_ms, heard->reported_ms);
	p->unlocked = MAX(p->unlocked, heard->unlocked);
	if (applied) {
		p->standby_first = heard->standby_first;
		p->standby_mark_ms = heard->standby_mark_ms;
	}
	if (changes && core->archive_reports->loaded)
		save(core);
}

/** A damaged row is ignored: the other nodes have the same. */
static void on_loaded(struct node_core *core, void *owner, const struct disk_read *read)
{
	const uint8_t *row = read->value.data;
	if (read->found && read->value.size == ROW_SIZE && row[0] == ROW_FORMAT &&
	    load_le64(row + ROW_SUM_AT) == hash64(slice_of(row, ROW_SUM_AT)))
		merge(core, &(struct archive_progress){.mark_ms = load_le64(row + 1),
						       .unlocked = load_le32(row + 9),
						       .standby_first = load_le32(row + 13),
						       .standby_mark_ms = load_le64(row + 17)});
	core->archive_reports->loaded = true;
	save(core); /* what was heard meanwhile */
}

/* ---- between nodes ---- */

static void tell(struct node_core *core, node_id to, bool reply)
{
	if (to == core->self || (!reply && !detector_is_reachable(core, to)))
		return;
	struct msg *m = core_msg(core, OP_ARCHIVE_SYNC, core_next_id(core), reply);
	m->archive.progress = core->archive_reports->progress;
	core_send(core, to, m);
}

void archive_reports_synced(struct node_core *core, node_id from, const struct msg *m)
{
	merge(core, &m->archive.progress);
	if (!m->reply)
		tell(core, from, /* reply= */ true);
}

void archive_reports_tick(struct node_core *core)
{
	struct archive_reports *s = core->archive_reports;
	const struct catalog *c = core->catalog;
	if (core->config.shard != 0 || !c || !(c->archive.active || c->standby.active) ||
	    core->now.mono_us < s->sync_us)
		return;
	if (!s->loading) {
		const struct disk_key key = row_key();
		s->loading = true;
		s->began_us = core->now.mono_us;
		core_read(core, &key, on_loaded, NULL);
	}
	s->sync_us = core->now.mono_us + ARCHIVE_SYNC_US;
	for (uint32_t i = 0; i < core->map->desc.node_count; i++) {
		s->peer = (node_id)((s->peer + 1u) % core->map->desc.node_count);
		if (s->peer != core->self && detector_is_reachable(core, s->peer))
			break;
	}
	tell(core, s->peer, /* reply= */ false);
}

/* ---- what it all means ---- */

/** Marks from before the present period of archiving do not count. */
static uint64_t mark_ms(const struct node_core *core)
{
	const struct archive_state *a = &core->catalog->archive;
	uint64_t ms = core->archive_reports->progress.mark_ms;
	return a->active && ms + MAX_DRIFT_MS >= a->since_ms ? ms : 0;
}

static uint64_t standby_mark_ms(const struct node_core *core)
{
	const struct archive_progress *p = &core->archive_reports->progress;
	return core->catalog->standby.active && p->standby_first == core->catalog->standby.first
		       ? p->standby_mark_ms
		       : 0;
}

static bool is_locked(const struct node_core *core)
{
	const struct archive_reports *s = core->archive_reports;
	const struct archive_state *a = &core->catalog->archive;
	bool unheard = s->progress.reported_ms == 0 && core->now.mono_us < s->began_us + ARCHIVE_SETTLE_US;
	return a->active && s->progress.unlocked < a->token &&
	       (unheard ||
		hlc_ms(core_stamp(core)) < MAX(s->progress.reported_ms, a->locked_ms) + ARCHIVE_LEASE_MS);
}

static uint64_t age_ms(const struct node_core *core, uint64_t then_ms)
{
	uint64_t now_ms = hlc_ms(core_stamp(core));
	return then_ms == 0 ? 0 : MAX(now_ms, then_ms + 1) - then_ms;
}

void archive_reports_stats(const struct node_core *core, struct core_stats *ret)
{
	const struct catalog *c = core->catalog;
	if (!c || core->config.shard != 0)
		return;
	ret->restore_incomplete = !c->standby.active && restore_record_is_incomplete(c->standby.source);

	if (!core->archive_reports->loaded)
		return;
	ret->archived = c->archive.active;
	ret->archive_marked = mark_ms(core) != 0;
	ret->archive_missing = c->archive.active && mark_ms(core) == 0 && !is_locked(core);
	ret->archive_interval_ms = c->archive.interval_ms;
	ret->archive_age_ms = age_ms(core, MAX(mark_ms(core), c->archive.since_ms));
	ret->standby = c->standby.active;
	ret->standby_age_ms = age_ms(core, standby_mark_ms(core));
}

/* ---- clients ---- */

static enum kv_status check_token(uint32_t token, uint32_t present, bool active, const char *lost,
				  const char *ended, const char **ret_text)
{
	if (token > present) {
		*ret_text = "the node has not heard of the newest catalog yet; try again shortly";
		return KV_NOT_READY;
	}
	*ret_text = active ? lost : ended;
	return active && token == present ? KV_OK : KV_CONDITION_FAILED;
}

static enum kv_status check(const struct node_core *core, const struct msg_archive *asked, const char **ret_text)
{
	const struct catalog *c = core->catalog;
	*ret_text = CATALOG_UNKNOWN_TEXT;
	if (!core->map || !c || ((c->archive.active || c->standby.active) && !core->archive_reports->loaded))
		return KV_NOT_READY;
	*ret_text = "this node does not know that request about the archive; upgrade it";
	if (asked->work < ARCHIVE_INFO || asked->work >= ARCHIVE_WORKS)
		return KV_INVALID;
	if (asked->work == ARCHIVE_INFO)
		return KV_OK;
	if (asked->work == ARCHIVE_STANDBY_REPORT)
		return check_token(asked->standby_token, c->standby.token, c->standby.active,
				   "another client has taken the standby over", "the standby was promoted",
				   ret_text);
	*ret_text = "the time of the mark is in the future; report the one that came with it";
	if (asked->progress.mark_ms > hlc_ms(core_clock(core)) + (uint64_t)2 * MAX_DRIFT_MS)
		return KV_INVALID;
	return check_token(asked->token, c->archive.token, c->archive.active, "another archiver has taken the lock",
			   "archiving was ended with 'kvctl archive end'", ret_text);
}

static void take_report(struct node_core *core, const struct msg_archive *asked)
{
	struct archive_progress heard = {0};
	if (asked->work == ARCHIVE_REPORT) {
		heard.mark_ms = asked->progress.mark_ms;
		heard.reported_ms = hlc_ms(core_stamp(core));
	} else if (asked->work == ARCHIVE_UNLOCK) {
		heard.unlocked = asked->token;
	} else {
		heard.standby_first = core->catalog->standby.first;
		heard.standby_mark_ms = asked->progress.standby_mark_ms;
	}
	merge(core, &heard);
	for (node_id i = 0; i < core->map->desc.node_count; i++)
		tell(core, i, /* reply= */ false);
}

static struct msg_archive describe(struct node_core *core)
{
	const struct catalog *c = core->catalog;
	return (struct msg_archive){
		.token = c->archive.token,
		.standby_token = c->standby.token,
		.progress = {.mark_ms = mark_ms(core), .standby_mark_ms = standby_mark_ms(core)},
		.archived = c->archive.active,
		.locked = is_locked(core),
		.standby = c->standby.active,
		.interval_ms = c->archive.interval_ms,
		.since_ms = c->archive.since_ms,
		.now_ms = hlc_ms(core_stamp(core)),
		.archiver = actions_copy_slice(core->out, c->archive.name),
		.source = actions_copy_slice(core->out, c->standby.source)};
}

void archive_reports_asked(struct node_core *core, uint64_t client, const struct msg *m, usec_t arrived_us)
{
	KV_ASSERT(core->config.shard == 0);
	struct msg *reply = core_msg(core, OP_ARCHIVE, m->id, /* reply= */ true);
	const char *text = NULL;
	enum kv_status status = check(core, &m->archive, &text);
	if (status == KV_OK && m->archive.work != ARCHIVE_INFO)
		take_report(core, &m->archive);
	reply->archive = status == KV_OK ? describe(core)
					 : (struct msg_archive){.status = status, .message = slice_str(text)};
	core_reply(core, client, reply);
}
