/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/inspect/doctor.h"

#include <stdlib.h>

#include "cli/inspect/doctor_rules.h"

static const struct rule rules[] = {
	{"quorum.lost", DOCTOR_CRITICAL, "strong requests for keys in these partitions fail", check_majority},
	{"voters.lost", DOCTOR_CRITICAL, "nodes, buckets and users cannot be changed", check_voters},
	{"region.quorum_lost", DOCTOR_CRITICAL,
	 "its local requests, and writes with acks=each, fail for keys in these partitions", check_local_quorums},
	{"region.catching_up", DOCTOR_WARNING, "its local reads may miss what the other region wrote meanwhile",
	 check_catching_up},
	{"node.down", DOCTOR_WARNING, "its replicas fall behind, and the cluster can tolerate one failure fewer",
	 check_down},
	{"node.crash_loop", DOCTOR_WARNING, "each crash fails its requests, and leaves the cluster a replica short",
	 check_crash_loop},
	{"node.out_of_reach", DOCTOR_WARNING, "its settings, disk and clock were not checked", check_reach},
	{"node.not_ready", DOCTOR_WARNING, "its replicas do not count towards any quorum", check_ready},
	{"link.bad", DOCTOR_WARNING, "nodes that cannot reach it treat it as down", check_links},
	{"clock.skew", DOCTOR_WARNING,
	 "a node whose clock is off by 500 ms refuses strong requests, and last-write-wins orders "
	 "eventual writes by clock",
	 check_clocks},
	{"cluster.foreign", DOCTOR_CRITICAL,
	 "two clusters claim the same address, so clients may be using the wrong one", check_foreign},
	{"record.damaged", DOCTOR_CRITICAL,
	 "the record may have held a Paxos promise, so the node stops when it needs the record", check_damage},
	{"collections.unrepaired", DOCTOR_CRITICAL,
	 "a collection that lacks a page cannot be read, and deleted ones keep their disk space",
	 check_collections},
	{"disk.full", DOCTOR_WARNING,
	 "a node refuses values when its disk is nearly full, and stops when it is full", check_room},
	{"disk.reclaim_blocked", DOCTOR_WARNING, "deleted, expired and moved data keeps its disk space",
	 check_compaction},
	{"bucket.quota", DOCTOR_WARNING, "at its quota, a bucket refuses writes that make it grow", check_quotas},
	{"limit.near", DOCTOR_WARNING, "whatever needs more than the limit fails", check_capacities},
	{"restart.blocked", DOCTOR_CRITICAL, "after a crash or a restart, the node stays down", check_restart},
	{"load.refused", DOCTOR_WARNING, "clients get OVERLOADED and must retry", check_load},
	{"load.delayed", DOCTOR_WARNING, "requests take longer, and clients with a timeout give up", check_delays},
	{"cpu.slow", DOCTOR_WARNING, "requests that it coordinates wait until it runs again", check_cpu},
	{"link.slow", DOCTOR_WARNING, "requests that cross its link take longer", check_link_speed},
	{"disk.slow", DOCTOR_WARNING, "writes wait for fsync before they are acknowledged", check_disk_speed},
	{"writes.slowed", DOCTOR_WARNING,
	 "writes arrive faster than the node can compact them, so each takes longer", check_compactions},
	{"settings.insecure", DOCTOR_WARNING, "anyone who can connect to its ports has full access",
	 check_insecure},
	{"encryption.mixed", DOCTOR_WARNING, "it holds replicas of the data that the other nodes encrypt",
	 check_encryption},
	{"certificate.ends", DOCTOR_WARNING,
	 "without a valid certificate, the node can neither open nor accept connections", check_certificate},
	{"client.certificate_ends", DOCTOR_WARNING,
	 "the client keeps its connections, but cannot open new ones with that certificate",
	 check_client_certificate},
	{"client.password_ends", DOCTOR_WARNING, "its requests are denied from then on", check_old_password},
	{"audit.failed", DOCTOR_NOTE, "the audit log is incomplete", check_audit},
	{"settings.deletes_keep", DOCTOR_WARNING,
	 "a node rejects a missed eventual write if its hint arrives later than deletes.keep", check_keep},
	{"settings.test", DOCTOR_WARNING, "test settings are not safe in production", check_test_settings},
	{"settings.differ", DOCTOR_NOTE, "how a request is served depends on the node that it reaches",
	 check_drift},
	{"settings.ignored", DOCTOR_NOTE, "this setting counts only when a node joins or a cluster forms",
	 check_ignored_settings},
	{"settings.waiting", DOCTOR_NOTE, "the node uses the old values until it restarts", check_waiting_settings},
	{"config.refused", DOCTOR_WARNING, "the node will fail to start with this file", check_config},
	{"script.missing", DOCTOR_WARNING,
	 "Lua scripts fail there, and with them most job queues and locks on the Redis port", check_script_program},
	{"memory.small", DOCTOR_WARNING, "under load, the kernel may kill the node", check_memory},
	{"files.limit", DOCTOR_WARNING, "connections beyond that limit are refused", check_files},
	{"connections.limit", DOCTOR_WARNING, "at the limit, applications cannot connect", check_connections},
	{"copies.few", DOCTOR_WARNING, "if a node fails, its keys are lost or have no quorum for strong writes",
	 check_copies},
	{"voters.zone", DOCTOR_NOTE, "if that zone is lost, nodes, buckets and users cannot be changed",
	 check_voters_zone},
	{"zones.two", DOCTOR_NOTE, "whichever zone is lost, strong requests for some keys fail", check_two_zones},
	{"region.loss", DOCTOR_NOTE, "after its loss, the other regions still serve local requests",
	 check_region_loss},
	{"region.layout", DOCTOR_NOTE, "a mistyped node.region makes a region of its own, which cannot be renamed",
	 check_region_layout},
	{"ownership.unbalanced", DOCTOR_WARNING, "the fullest node limits the capacity of the cluster",
	 check_balance},
	{"shards.unbalanced", DOCTOR_NOTE, "its busiest shards limit the node, while others are idle",
	 check_shards},
	{"network.slow_start", DOCTOR_NOTE, "large values take further round trips to reach distant nodes",
	 check_slow_start},
	{"partition.large", DOCTOR_NOTE,
	 "a partition is never split, so its replicas carry all of its data and load, however many nodes there are",
	 check_partition_size},
	{"hints.growing", DOCTOR_WARNING,
	 "eventual reads from that node are stale, and hints expire after three hours", check_hints},
	{"hints.overflowed", DOCTOR_NOTE,
	 "the node must catch up through anti-entropy repair, which is slower than hinted handoff",
	 check_hint_overflow},
	{"held.waiting", DOCTOR_WARNING,
	 "a held write is on one disk only, and may be dropped once it is older than deletes.keep", check_held},
	{"held.dropped", DOCTOR_WARNING, "these writes were acknowledged, and did not take effect",
	 check_held_dropped},
	{"txn.locks_stuck", DOCTOR_CRITICAL,
	 "writes and strong reads of these keys fail, although they may have a quorum", check_locks_stuck},
	{"txn.write_lost", DOCTOR_WARNING, "transactions that committed have taken effect only in part",
	 check_writes_lost},
	{"cache.small", DOCTOR_WARNING,
	 "reads go to the disk more often, and the node may exceed its memory settings", check_cache},
	{"background.behind", DOCTOR_WARNING, "repair, expiry, purges and moves are late, and may time out",
	 check_background_wait},
	{"background.running", DOCTOR_NOTE,
	 "it reads from the disk, and repair or ordered scans may wait for a rebuild", check_background},
	{"repair.late", DOCTOR_WARNING, "replicas may differ unnoticed, and tombstones cannot be purged",
	 check_unverified},
	{"purge.blocked", DOCTOR_WARNING, "tombstones accumulate and use disk space", check_purge},
	{"held.losers", DOCTOR_WARNING,
	 "these writes were acknowledged during an outage, and could not merge with the others", check_held_losers},
	{"held.conflicts", DOCTOR_NOTE,
	 "these writes were acknowledged during a partition, and the other side's writes won",
	 check_held_conflicts},
	{"ledger.dropped", DOCTOR_NOTE, "values that lost under last-write-wins can no longer be recovered",
	 check_ledger},
	{"moves.stuck", DOCTOR_WARNING, "the membership change cannot finish", check_moves},
	{"moves.paused", DOCTOR_NOTE, "rebalancing makes no progress while it is paused", check_paused},
	{"changes.staged", DOCTOR_NOTE, "no data moves until the change is committed", check_staged},
	{"rate.exceeded", DOCTOR_NOTE, "requests above a rate limit are delayed or refused", check_rates},
	{"watches.resynced", DOCTOR_NOTE, "such a watch misses changes, and lists all its keys again",
	 check_watch_history},
	{"archive.stale", DOCTOR_WARNING, "writes that no mark holds cannot be restored from the archive",
	 check_archive},
	{"restore.incomplete", DOCTOR_WARNING,
	 "keys may be missing, and buckets may lack their quotas, rate limits and default TTLs", check_restore},
	{"cluster.standby", DOCTOR_NOTE, "it refuses writes, and a failover loses what came after its newest mark",
	 check_standby},
	{"versions.mixed", DOCTOR_NOTE, "new features are available only when every node supports them",
	 check_versions},
};

struct doctor_finding *doctor_find(struct doctor *d, const struct rule *rule, const char *subject)
{
	if (d->count == d->capacity) {
		d->capacity = d->capacity ? 2 * d->capacity : 16;
		d->findings = xrealloc(d->findings, d->capacity * sizeof *d->findings);
	}
	struct doctor_finding *f = &d->findings[d->count++];
	*f = (struct doctor_finding){
		.rule = rule->name, .severity = rule->severity, .subject = subject, .why = rule->why};
	return f;
}

/** The order of insertion counts among equals. */
static void sort(struct doctor *d)
{
	for (size_t i = 1; i < d->count; i++) {
		struct doctor_finding f = d->findings[i];
		size_t at = i;
		for (; at > 0 && d->findings[at - 1].severity < f.severity; at--)
			d->findings[at] = d->findings[at - 1];
		d->findings[at] = f;
	}
}

void doctor_examine(struct doctor *d, const struct doctor_survey *s)
{
	*d = (struct doctor){0};
	for (size_t i = 0; i < ARRAY_SIZE(rules); i++)
		rules[i].check(s, &rules[i], d);
	sort(d);
}

void doctor_release(struct doctor *d)
{
	for (size_t i = 0; i < d->count; i++) {
		buf_release(&d->findings[i].what);
		buf_release(&d->findings[i].next);
	}
	free(d->findings);
}

size_t doctor_to_mend(const struct doctor *d)
{
	size_t count = 0;
	for (size_t i = 0; i < d->count; i++)
		count += d->findings[i].severity != DOCTOR_NOTE;
	return count;
}

const char *doctor_severity_name(enum doctor_severity severity)
{
	static const char *const names[] = {
		[DOCTOR_NOTE] = "note", [DOCTOR_WARNING] = "warning", [DOCTOR_CRITICAL] = "critical"};
	return names[severity];
}
