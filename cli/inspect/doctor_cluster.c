/* SPDX-License-Identifier: Apache-2.0 */
/* Rules about the cluster as a whole: copies of the data, changes, load. */
#include "cli/inspect/doctor_rules.h"

#include "base/types.h"
#include "cli/text/text.h"

/* What the rules hold for too much. */
enum {
	UNBALANCED_PCT = 15,
	SHARD_SHARE_MIN = 8, /* partitions; with fewer for each shard, the planner promises nothing */
	LARGE_TIMES = 10,    /* the mean size of the node's other partitions */
	LARGE_RECORDS = 500, /* with fewer, and below LARGE_BYTES, a few large values explain the size */
	LARGE_BYTES = 256 * 1024 * 1024,
	UNVERIFIED_MS = 3600 * 1000,
	HINTS_MANY = 100000,
	HINTS_GROWING = 1000, /* fewer come and go wherever a node is busy, or joins */
	MOVE_SILENT_MS = 60 * 1000,
	MOVE_RETRIES = 20,
};

/* ---- Copies ---- */

void check_copies(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	if (s->replicas == 0 || s->replicas >= HEALTH_SPARING_REPLICAS || s->without_majority > 0)
		return;

	struct doctor_finding *f = doctor_find(d, rule, "cluster");
	buf_printf(&f->what, "the replication factor is %u: the cluster cannot tolerate a node failure",
		   s->replicas);

	/* Whoever runs a single node knows that it has no spare. */
	if (s->node_count == 1)
		f->severity = DOCTOR_NOTE;

	if (s->node_count < HEALTH_SPARING_REPLICAS && s->replicas == 1)
		buf_append_str(&f->next, "to tolerate one failure, grow to three nodes; the factor then becomes 3");
	else if (s->region_count > 0)
		buf_append_str(
			&f->next,
			"give a region of three nodes its replicas with kvctl region replicas NAME 3 and kvctl cluster commit");
	else
		buf_append_str(&f->next, "run kvctl cluster replicas 3 and kvctl cluster commit");
}

void check_voters(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	if (!s->lacks_voters || s->without_majority > 0)
		return; /* quorum.lost gives the same advice */
	struct doctor_finding *f = doctor_find(d, rule, "cluster");
	buf_printf(&f->what, "the cluster map has no quorum: %u of its %u voters can be reached", s->voters_up,
		   s->voters);
	if (doctor_advise_if_all_run(s, &f->next))
		return;
	buf_append_str(
		&f->next,
		"start the nodes that are down; if they are permanently lost, see kvctl help unsafe recover");
}

void check_voters_zone(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	if (!s->voters_zone || s->replicas < 3)
		return;
	if (s->region_count > 1)
		return; /* voters follow the regions, which region.loss judges */
	struct doctor_finding *f = doctor_find(d, rule, "cluster");
	buf_printf(&f->what, "zone \"%s\" has most of the cluster map's %u voters", s->voters_zone, s->voters);
	buf_append_str(&f->next,
		       "run nodes in at least three zones of similar size; the voters then spread by themselves");
}

/** The partitions that node N should hold by its weight. Each region is balanced alone. */
static uint64_t share_of(const struct doctor_survey *s, const struct doctor_node *n)
{
	uint64_t weights = 0, held = 0;
	for (const struct doctor_node *other = s->nodes; other < s->nodes + s->node_count; other++) {
		if (other->normal && slice_equal(other->region, n->region)) {
			weights += other->weight;
			held += other->partitions;
		}
	}
	return weights > 0 ? held * n->weight / weights : n->partitions;
}

void check_balance(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	if (s->move_count > 0 || s->moves_waiting > 0)
		return; /* it is being put right */
	for (size_t i = 0; i < s->node_count; i++) {
		const struct doctor_node *n = &s->nodes[i];
		uint64_t share = share_of(s, n);
		uint64_t off = n->partitions > share ? n->partitions - share : share - n->partitions;
		if (!n->normal || off <= 2 || off * 100 <= share * UNBALANCED_PCT)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s holds %u partition%s, but its share by weight is %llu", n->name,
			   n->partitions, text_plural(n->partitions), (unsigned long long)share);
		buf_append_str(
			&f->next,
			"see kvctl cluster plan; if the zones differ in size, add nodes to the smaller ones");
	}
}

void check_shards(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	if (s->move_count > 0 || s->moves_waiting > 0)
		return;

	EACH_ANSWERING(n, s)
	{
		if (!n->normal || n->shards == 0 || n->partitions < SHARD_SHARE_MIN * n->shards)
			continue;
		if (2 * n->shards * n->shard_partitions_min >= n->partitions)
			continue;

		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "one of the %u shards of %s has %u of its %u partitions", n->shards, n->name,
			   n->shard_partitions_min, n->partitions);
		buf_printf(
			&f->next,
			"if it has the disk space, run kvctl node weight %s %u, then kvctl cluster plan and commit; "
			"when that is done, set the weight back to %u in the same way",
			n->name, 2 * n->weight, n->weight);
	}
}

/** The mean size of the node's partitions other than its largest. */
static uint64_t mean_of_others(const struct doctor_node *n)
{
	KV_ASSERT(n->partitions > 1 && n->data_bytes >= n->largest_bytes);
	return (n->data_bytes - n->largest_bytes) / (n->partitions - 1);
}

static bool has_large_partition(const struct doctor_node *n)
{
	if (!n->answers || !n->normal || n->partitions < 2 || n->data_bytes < n->largest_bytes)
		return false;
	return (n->largest_records >= LARGE_RECORDS || n->largest_bytes >= LARGE_BYTES) &&
	       n->largest_bytes / LARGE_TIMES > mean_of_others(n);
}

void check_partition_size(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	if (s->move_count > 0 || s->moves_waiting > 0)
		return; /* partitions that are still being copied lower the mean */
	for (size_t i = 0; i < s->node_count; i++) {
		const struct doctor_node *n = &s->nodes[i];
		bool reported = false;
		for (const struct doctor_node *other = s->nodes; other < n; other++)
			reported |= has_large_partition(other) && other->largest_partition == n->largest_partition;
		if (reported || !has_large_partition(n))
			continue;
		struct doctor_finding *f = doctor_find(d, rule, "cluster");
		buf_printf(&f->what, "partition %u holds ", n->largest_partition);
		text_append_size(&f->what, n->largest_bytes);
		buf_printf(&f->what, " in %llu records; the other partitions of %s hold ",
			   (unsigned long long)n->largest_records, n->name);
		text_append_size(&f->what, mean_of_others(n));
		buf_append_str(&f->what, " on average");
		buf_append_str(&f->next,
			       "keys that have the same text in their first {...} share a partition; check "
			       "with kvctl partition locate KEY, and name such keys differently");
	}
}

void check_hints(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		uint64_t most = n->hints_growth > 0 ? HINTS_GROWING : HINTS_MANY;
		if (!n->ready || n->hints_pending < most)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%llu hint%s pending for %s, although it is up",
			   (unsigned long long)n->hints_pending, text_plural(n->hints_pending), n->name);
		if (n->hints_growth > 0)
			buf_printf(&f->what, " (up by %lld in the last second)", (long long)n->hints_growth);
		doctor_suspect_load(s, f);
		buf_printf(&f->next,
			   "%s cannot keep up with hinted handoff; check its load and disk, and see kvctl hint ls",
			   n->name);
	}
}

void check_held(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->held_writes == 0)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s holds %llu write%s (", n->name, (unsigned long long)n->held_writes,
			   text_plural(n->held_writes));
		text_append_size(&f->what, n->held_bytes);
		buf_append_str(&f->what, "), for up to ");
		text_append_ms(&f->what, n->held_age_ms);
		if (n->held_lead_ms > 0) {
			buf_append_str(&f->what, "; later writes win, because its clock was ahead by ");
			text_append_ms(&f->what, n->held_lead_ms);
		}
		buf_printf(
			&f->next,
			"keep the disk of %s, and let it reach the other nodes; the writes then land by themselves",
			n->name);
		if (n->deletes_keep_ms == 0 || n->held_age_ms < n->deletes_keep_ms / 2)
			continue;
		f->severity = DOCTOR_CRITICAL;
		buf_append_str(&f->what, ", and deletes.keep is ");
		text_append_ms(&f->what, n->deletes_keep_ms);
	}
}

static void advise_ledger(struct doctor_finding *f, const char *buckets)
{
	if (buckets && *buckets)
		buf_printf(&f->what, "; the conflict ledger has such writes in bucket %s", buckets);
	buf_append_str(&f->next, "find them with kvctl ledger ls, and write those again that still matter");
}

void check_held_losers(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->held_losers == 0)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s keeps %llu write%s that lost", n->name, (unsigned long long)n->held_losers,
			   text_plural(n->held_losers));
		advise_ledger(f, s->conflict_buckets);
		buf_append_str(&f->next, " with kvctl ledger restore; remove the rest with kvctl ledger dismiss");
	}
}

void check_held_conflicts(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->held_conflicts == 0 || n->held_losers > 0)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(
			&f->what,
			"%s has given up %llu held write%s since it started, because the key had changed elsewhere",
			n->name, (unsigned long long)n->held_conflicts, text_plural(n->held_conflicts));
		advise_ledger(f, s->conflict_buckets);
	}
}

void check_held_dropped(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->held_dropped == 0)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s has dropped %llu held write%s older than deletes.keep since it started",
			   n->name, (unsigned long long)n->held_dropped, text_plural(n->held_dropped));
		advise_ledger(f, s->dropped_buckets);
	}
}

void check_writes_lost(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->txn_writes_lost == 0)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s could not apply %llu committed write%s after an unsafe recovery", n->name,
			   (unsigned long long)n->txn_writes_lost, text_plural(n->txn_writes_lost));
		buf_append_str(&f->next, "check the keys that txn.write_lost names in the node's log");
	}
}

void check_locks_stuck(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->txn_locks_stuck == 0)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s has %llu key%s locked by a transaction that lost a quorum while deciding",
			   n->name, (unsigned long long)n->txn_locks_stuck, text_plural(n->txn_locks_stuck));
		buf_append_str(&f->next,
			       "bring the missing nodes back; txn.locks_stuck in the node's log names a key");
	}
}

void check_hint_overflow(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	for (size_t i = 0; i < s->node_count; i++) {
		const struct doctor_node *n = &s->nodes[i];
		if (n->partitions_dirty == 0 && n->hints_overflowed == 0)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		if (n->partitions_dirty > 0) /* too many, too old, or what it copies was owed to another */
			buf_printf(&f->what, "%s may have missed writes in %u partition%s that hints do not cover",
				   n->name, n->partitions_dirty, n->partitions_dirty == 1 ? "" : "s");
		else
			buf_printf(&f->what, "%s has no space left for hints", n->name);
		buf_append_str(
			&f->next,
			n->answers || n->out_of_reach
				? "wait for anti-entropy repair of these partitions (kvctl repair status)"
				: "start the node; anti-entropy repair then brings these partitions up to date");
	}
}

void check_unverified(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		bool never = n->unverified_ms == DOCTOR_NEVER;
		uint64_t age_ms = never ? n->uptime_ms : n->unverified_ms;
		if (!n->repair_known || age_ms < UNVERIFIED_MS)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "a partition of %s has not been compared", n->name);
		if (n->unverified_peer)
			buf_printf(&f->what, " with %s", n->unverified_peer);
		buf_append_str(&f->what, " for ");
		text_append_ms(&f->what, age_ms);
		if (n->building > 0)
			buf_printf(&f->what, "; %u partition%s cannot be compared yet", n->building,
				   text_plural(n->building));
		buf_append_str(&f->next, "run kvctl repair run --wait");
	}
}

void check_purge(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->purge_blocked == 0)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "old tombstones in %u partition%s of %s cannot be purged", n->purge_blocked,
			   n->purge_blocked == 1 ? "" : "s", n->name);
		if (n->purge_blocked_by)
			buf_printf(&f->what, ": waiting for %s", n->purge_blocked_by);
		buf_printf(&f->next, "start or replace %s; purging needs every replica",
			   n->purge_blocked_by ? n->purge_blocked_by : "the node that is down");
	}
}

void check_ledger(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->ledger_dropped == 0)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s has evicted %llu value%s from its conflict ledger early, and holds %llu",
			   n->name, (unsigned long long)n->ledger_dropped, text_plural(n->ledger_dropped),
			   (unsigned long long)n->ledger_entries);
		buf_append_str(&f->next,
			       "find the contended keys with kvctl ledger ls, and write them with -c strong");
	}
}

/* ---- Changes and load ---- */

void check_moves(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	for (size_t i = 0; i < s->move_count; i++) {
		const struct doctor_move *m = &s->moves[i];
		bool silent = m->age_ms >= MOVE_SILENT_MS;
		if (!silent && (m->retries < MOVE_RETRIES || !m->error || !m->error[0]))
			continue;
		struct doctor_finding *f = doctor_find(d, rule, m->node);
		buf_printf(&f->what, "the move of partition %u to %s is stalled", m->partition, m->node);
		if (silent) {
			buf_append_str(&f->what, ": no progress report for ");
			text_append_ms(&f->what, m->age_ms);
		} else if (m->error && m->error[0]) {
			buf_printf(&f->what, ": %s (retries: %u)", m->error, m->retries);
		}
		buf_printf(&f->next, "see kvctl move ls; check %s and the nodes it copies from", m->node);
	}
}

void check_collections(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	bool is_due = false;
	EACH_ANSWERING(n, s)
	is_due |= n->keeps_pages;
	if (!is_due)
		return;
	struct doctor_finding *f = doctor_find(d, rule, "cluster");
	buf_append_str(
		&f->what,
		"large collections may have lost pages in an unsafe recovery or a forced promotion (deletes.keep_pages is on)");
	buf_append_str(&f->next,
		       "list them with kvctl repair collections --dry-run, then run it without that flag");
}

void check_paused(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	if (!s->moves_paused)
		return;
	struct doctor_finding *f = doctor_find(d, rule, "cluster");
	buf_printf(&f->what, "partition moves are paused; %u partition%s", s->moves_waiting,
		   s->moves_waiting == 1 ? " waits" : "s wait");
	buf_append_str(&f->next, "run kvctl cluster resume");
}

void check_staged(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	if (!s->staged || !s->staged[0])
		return;
	struct doctor_finding *f = doctor_find(d, rule, "cluster");
	buf_printf(&f->what, "a change is staged but not committed: %s", s->staged);
	buf_append_str(&f->next,
		       "review it with kvctl cluster plan, then run kvctl cluster commit or kvctl cluster discard");
}

void check_load(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->overloaded == 0)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s is overloaded and refused %llu request%s in the last second", n->name,
			   (unsigned long long)n->overloaded, text_plural(n->overloaded));
		buf_append_str(&f->next, "inspect its load with kvctl top; reduce the request rate, or add nodes");
	}
}

static bool delays_requests(const struct doctor_node *n) { return n->delayed > 0 || n->memory_waiting > 0; }

void check_delays(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->overloaded > 0 || !delays_requests(n))
			continue;

		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s is overloaded: ", n->name);
		buf_append_str(&f->next, "inspect its load with kvctl top; reduce the request rate, or add nodes");
		if (n->memory_waiting > 0) {
			buf_append_str(&f->what, "requests are waiting for memory");
			buf_append_str(&f->next, ", or raise limits.memory");
		} else {
			buf_printf(&f->what, "%ju request%s had to wait for a turn in the last second",
				   (uintmax_t)n->delayed, text_plural(n->delayed));
		}
	}
}

void doctor_suspect_load(const struct doctor_survey *s, struct doctor_finding *f)
{
	EACH_ANSWERING(n, s)
	{
		if (n->overloaded > 0 || delays_requests(n)) {
			buf_printf(
				&f->next,
				"%s is overloaded, which can cause this, so reduce the load first; if it persists, ",
				n->name);
			return;
		}
	}
}

/* ---- The archive ---- */

void check_archive(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	if (!archive_health_is_stale(&s->archive))
		return;
	struct doctor_finding *f = doctor_find(d, rule, "cluster");
	archive_health_words(&s->archive, &f->what);
	if (s->archive.missing)
		buf_append_str(&f->next, "a restored or promoted cluster needs a new archive URL; ");
	buf_append_str(
		&f->next,
		"check that kvctl archive run is running, and read its log; if the cluster is not to be archived any more, run kvctl archive end");
}

void check_restore(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	if (!s->archive.restore_incomplete)
		return;
	struct doctor_finding *f = doctor_find(d, rule, "cluster");
	buf_append_str(&f->what, "a restore is incomplete");
	buf_append_str(&f->next,
		       "unless it is still running, run it again without --share, which restores what is left; "
		       "to keep the cluster as it is, run kvctl backup abandon");
}

void check_standby(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	if (!s->archive.standby)
		return;
	struct doctor_finding *f = doctor_find(d, rule, "cluster");
	archive_health_standby_words(&s->archive, &f->what);
	if (archive_health_is_behind(&s->archive)) {
		f->severity = DOCTOR_WARNING;
		buf_append_str(&f->next, "check kvctl archive restore --follow, and the primary's archiver; ");
	}
	buf_append_str(&f->next, "to fail over, run kvctl archive promote");
}
