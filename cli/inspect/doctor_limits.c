/* SPDX-License-Identifier: Apache-2.0 */
/* Rules about what runs out or expires: disk space, quotas, fixed limits and clients' credentials. */
#include "cli/inspect/doctor_rules.h"

#include "cli/text/text.h"
#include "health/restart.h"

enum {
	DISK_WARNING_PCT = 15,
	DISK_CRITICAL_PCT = 5,
	QUOTA_CRITICAL_PARTS = 100, /* less than one of so many parts is left */
};

/* ---- Disks ---- */

static bool is_short_of_room(const struct doctor_node *n)
{
	if (n->disk_low)
		return true;

	/* A configured reserve may be larger than the share below. */
	if (n->disk.free < n->disk.reserve + n->disk.size / 100 * DISK_CRITICAL_PCT)
		return true;

	return n->disk_free_pct != 0 && n->disk_free_pct < DISK_WARNING_PCT;
}

static void append_holders(const struct doctor_disk *disk, struct buf *out)
{
	uint64_t known = disk->free + disk->live + disk->garbage + disk->backups;
	buf_append_str(out, "; live data takes ");
	text_append_size(out, disk->live);
	buf_append_str(out, ", obsolete data ");
	text_append_size(out, disk->garbage);
	buf_append_str(out, ", local backups ");
	text_append_size(out, disk->backups);
	buf_append_str(out, " and everything else ");
	text_append_size(out, disk->size - MIN(disk->size, known));
}

static void advise_on_backups(const struct doctor_node *n, struct buf *next)
{
	buf_printf(
		next,
		"copy %s's local backups away and remove them (kvctl backup ls, kvctl backup rm NAME), or grow the disk",
		n->name);
	if (n->disk.shared == 0)
		return;

	buf_append_str(next, "; they also keep ");
	text_append_size(next, n->disk.shared);
	buf_append_str(next, " of the store's files, which neither deleting keys nor adding a node can free");
}

/** A node reports the free share of its bytes or of its inodes, whichever is smaller. */
static bool is_short_of_inodes(const struct doctor_node *n)
{
	if (n->disk.size == 0 || n->disk_free_pct == 0 || n->disk_free_pct >= DISK_WARNING_PCT)
		return false;
	return (double)n->disk_free_pct + 1 < 100.0 * (double)n->disk.free / (double)n->disk.size;
}

void check_room(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (!is_short_of_room(n))
			continue;

		struct doctor_finding *f = doctor_find(d, rule, n->name);
		if (n->disk_low || n->disk_free_pct < DISK_CRITICAL_PCT)
			f->severity = DOCTOR_CRITICAL;

		const char *refusal = n->disk_low ? ", and it refuses writes that need more space" : "";
		if (is_short_of_inodes(n)) {
			buf_printf(&f->what, "%u%% of the inodes of %s's disk are free%s", n->disk_free_pct,
				   n->name, refusal);
			buf_printf(&f->next,
				   "remove small files from %s's disk (du --inodes finds them), or grow it",
				   n->name);
			continue;
		}

		buf_printf(&f->what, "%u%% of %s's disk is free%s", n->disk_free_pct, n->name, refusal);
		if (n->disk.size > 0)
			append_holders(&n->disk, &f->what);

		if (n->disk.backups > 0 || n->disk.shared > 0)
			advise_on_backups(n, &f->next);
		else
			buf_printf(
				&f->next,
				"free disk space on %s (docs/guide/troubleshooting.md), grow its disk, or add a node (kvctl node add ADDRESS)",
				n->name);
	}
}

void check_compaction(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->disk.missing == 0)
			continue;

		struct doctor_finding *f = doctor_find(d, rule, n->name);
		if (!is_short_of_room(n))
			f->severity = DOCTOR_NOTE;

		buf_printf(&f->what, "%s needs ", n->name);
		text_append_size(&f->what, n->disk.missing);
		buf_append_str(&f->what, " more free space to compact ");
		text_append_size(&f->what, n->disk.garbage);
		buf_append_str(&f->what, " of obsolete data");

		if (n->disk.backups > 0 || n->disk.shared > 0)
			advise_on_backups(n, &f->next);
		else
			buf_printf(&f->next, "remove other files from %s's disk, or grow it", n->name);
	}
}

/* ---- Limits ---- */

static void append_use(struct capacity c, bool in_bytes, struct buf *out)
{
	if (!in_bytes) {
		buf_printf(out, "%ju of %ju", (uintmax_t)c.used, (uintmax_t)c.max);
		return;
	}
	text_append_size(out, c.used);
	buf_append_str(out, " of ");
	text_append_size(out, c.max);
}

void check_quotas(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	for (size_t i = 0; i < s->quota_count; i++) {
		const struct doctor_quota *q = &s->quotas[i];
		if (!capacity_is_near_limit(q->bytes))
			continue;

		struct doctor_finding *f = doctor_find(d, rule, "cluster");
		if (q->bytes.used >= q->bytes.max - q->bytes.max / QUOTA_CRITICAL_PARTS)
			f->severity = DOCTOR_CRITICAL;

		buf_printf(&f->what, "bucket %s holds ", q->bucket);
		text_append_size(&f->what, q->bytes.used);
		buf_append_str(&f->what, ", and its quota is ");
		text_append_size(&f->what, q->bytes.max);
		buf_printf(&f->next, "delete keys, or run kvctl bucket set %s --quota SIZE", q->bucket);
	}
}

static void check_capacity(const struct doctor_survey *s, const struct rule *rule, enum capacity_kind kind,
			   struct doctor *d)
{
	const struct capacity_about *about = capacity_about(kind);
	EACH_ANSWERING(n, s)
	{
		if (!capacity_is_near_limit(n->capacities[kind]))
			continue;

		struct doctor_finding *f = doctor_find(d, rule, about->of_cluster ? "cluster" : n->name);
		buf_printf(&f->what, "%s uses ", about->of_cluster ? "the cluster" : n->name);
		append_use(n->capacities[kind], about->in_bytes, &f->what);
		buf_printf(&f->what, " %s", about->noun);
		buf_append_str(&f->next, about->advice);
		if (about->of_cluster)
			return;
	}
}

void check_capacities(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	for (enum capacity_kind kind = 0; kind < CAPACITY_COUNT; kind++)
		check_capacity(s, rule, kind, d);
}

void check_rates(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->throttled == 0)
			continue;

		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s has throttled %ju request%s in the last second", n->name,
			   (uintmax_t)n->throttled, text_plural(n->throttled));
		buf_printf(&f->next,
			   "rate.exceeded in %s's log names the user or bucket; slow it down, or raise its --rate",
			   n->name);
	}
}

void check_audit(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->audit_failed == 0)
			continue;

		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s has failed to write %ju audit event%s since it started", n->name,
			   (uintmax_t)n->audit_failed, text_plural(n->audit_failed));
		buf_printf(&f->next, "check the free space and the permissions of audit.dir on %s", n->name);
	}
}

void check_watch_history(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->watch_resyncs == 0)
			continue;

		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "watches at %s have lost their history %ju time%s since it started", n->name,
			   (uintmax_t)n->watch_resyncs, text_plural(n->watch_resyncs));
		buf_append_str(
			&f->next,
			"if this grows, keep more history (kvctl bucket set NAME --retention TIME --retention-size SIZE)");
	}
}

/* ---- What shows only at the next connection or start ---- */

static void check_credential(const struct doctor_node *n, struct doctor_credential c, const char *noun,
			     const struct rule *rule, struct doctor *d)
{
	if (c.client == 0 || c.left_s >= CLIENT_CREDENTIAL_WARNING_S)
		return;

	struct doctor_finding *f = doctor_find(d, rule, n->name);
	buf_printf(&f->what, "the %s of client %ju at %s ", noun, (uintmax_t)c.client, n->name);
	if (c.left_s == 0) {
		buf_append_str(&f->what, "has expired");
	} else {
		buf_append_str(&f->what, "expires in ");
		text_append_ms(&f->what, c.left_s * 1000);
	}
	buf_printf(&f->next, "find it with kvctl client ls --node %s, and have it connect with a new one", n->name);
}

void check_client_certificate(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s) { check_credential(n, n->client_certificate, "certificate", rule, d); }
}

void check_old_password(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s) { check_credential(n, n->old_password, "replaced password", rule, d); }
}

void check_restart(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->restart_obstacle == RESTART_POSSIBLE)
			continue;

		/* The rule config.refused reports this one. */
		if (n->restart_obstacle == RESTART_CONFIG && n->config_refused)
			continue;

		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s could not start again, because %s", n->name,
			   restart_obstacle_text(n->restart_obstacle));
		buf_printf(&f->next, "fix what restart.blocked in %s's log names, and do not stop it before that",
			   n->name);
	}
}
