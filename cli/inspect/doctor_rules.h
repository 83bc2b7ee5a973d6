/* SPDX-License-Identifier: Apache-2.0 */
/** What the rules of doctor.c are made of. Each adds what it finds in a survey. */
#ifndef KV_CLI_DOCTOR_RULES_H
#define KV_CLI_DOCTOR_RULES_H

#include "cli/inspect/doctor.h"

struct rule;

typedef void doctor_check(const struct doctor_survey *s, const struct rule *rule, struct doctor *d);

struct rule {
	const char *name;
	enum doctor_severity severity; /* unless the check finds it worse */
	const char *why;
	doctor_check *check;
};

/** A new finding of RULE about SUBJECT, which must outlive D; its texts are for the caller to write. */
struct doctor_finding *doctor_find(struct doctor *d, const struct rule *rule, const char *subject);

/** NODE of S; the rules are about those that answer. */
#define EACH_ANSWERING(node, s)                                                                                    \
	for (const struct doctor_node *node = (s)->nodes, *end_ = node + (s)->node_count; node < end_; node++)     \
		if (node->answers)

/** True if every node is known to run. If a quorum is missing all the same, this appends where to look. */
bool doctor_advise_if_all_run(const struct doctor_survey *s, struct buf *next);

/* cli/inspect/doctor_node.c */
doctor_check check_majority, check_down, check_crash_loop, check_reach, check_ready, check_links, check_foreign,
	check_versions, check_clocks, check_cpu, check_link_speed, check_disk_speed, check_compactions,
	check_damage, check_insecure, check_encryption, check_certificate, check_keep, check_test_settings,
	check_waiting_settings, check_config, check_files, check_memory, check_script_program, check_connections,
	check_background, check_background_wait, check_cache;

/* cli/inspect/doctor_cluster.c */
doctor_check check_copies, check_voters, check_voters_zone, check_balance, check_partition_size, check_hints,
	check_hint_overflow, check_held, check_held_dropped, check_held_conflicts, check_held_losers,
	check_writes_lost, check_locks_stuck, check_unverified, check_purge, check_ledger, check_moves,
	check_paused, check_staged, check_load, check_delays, check_archive, check_restore, check_standby,
	check_collections, check_shards;

/** Begins the next step of F, which looks like a fault of a machine, with the load if a node is overloaded. */
void doctor_suspect_load(const struct doctor_survey *s, struct doctor_finding *f);

/* cli/inspect/doctor_places.c */
doctor_check check_local_quorums, check_catching_up, check_region_layout, check_region_loss, check_two_zones,
	check_slow_start;

/* cli/inspect/doctor_limits.c */
doctor_check check_room, check_compaction, check_quotas, check_capacities, check_client_certificate,
	check_old_password, check_restart, check_audit, check_rates, check_watch_history;

/* cli/inspect/doctor_drift.c */
doctor_check check_drift, check_ignored_settings;

#endif
