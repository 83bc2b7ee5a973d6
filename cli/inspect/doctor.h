/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What is wrong with a cluster, or will be: rules over what all nodes said of themselves. Pure: a survey goes in, findings come out;
 * each rule is one function and one row of a table.
 */
#ifndef KV_CLI_DOCTOR_H
#define KV_CLI_DOCTOR_H

#include "base/buf.h"
#include "cli/cluster/archive_health.h"
#include "health/capacity.h"
#include "health/cluster_health.h"

enum doctor_severity {
	DOCTOR_NOTE,     /* worth knowing; nothing to mend */
	DOCTOR_WARNING,  /* to be mended */
	DOCTOR_CRITICAL, /* to be mended now */
};

struct kv_settings;

#define DOCTOR_NEVER UINT64_MAX

/** In bytes. All 0 if the node does not report its reserve. */
struct doctor_disk {
	uint64_t size, free, reserve;
	uint64_t live, garbage;
	uint64_t backups; /* that only local backups hold */
	uint64_t shared;  /* of the store's files, which they hold too */
	uint64_t missing; /* for a compaction */
};

/** The credential of a connected client that expires first. */
struct doctor_credential {
	uint64_t client; /* 0: there is none */
	uint64_t left_s;
};

struct doctor_quota {
	const char *bucket;
	struct capacity bytes;
};

/** What is known of a node. Texts are borrowed; absent ones are NULL. */
struct doctor_node {
	const char *name;
	struct slice region; /* empty in a cluster without regions */
	bool answers;
	const char *error; /* why it does not */
	bool normal;       /* a full member: neither joining nor leaving */
	bool staged;       /* it is to join, and waits for a commit */
	bool replaced;     /* whoever is at its address is not part of the cluster */
	bool reverted;     /* a peer has refused it, because its data directory went back in time */
	bool out_of_reach; /* it does not answer, but other nodes hear it */
	const char *peer_address, *client_address;
	/* All below only if it answers. */
	bool ready;
	uint64_t uptime_ms;
	const char *version;
	uint32_t seen_down_by;        /* nodes that answer us and cannot reach it */
	const char *seen_down_by_one; /* one of them */
	const char *awaits_region;    /* one that has yet to deliver what its region missed */

	bool clock_known;
	int64_t clock_ms;         /* its clock, less ours */
	uint64_t clock_error_ms;  /* and how wrong that may be */
	uint64_t clock_wait_ms;   /* its clock went back: it takes no writes for this long */
	uint64_t clock_offset_ms; /* clock.offset */

	bool slow_start_hurts;    /* it has a distant peer, and its TCP restarts the slow start after a pause */
	bool cpu_slow, link_slow; /* compared with the other nodes */

	uint32_t disk_free_pct; /* 0: not known */
	struct doctor_disk disk;
	bool disk_slow;
	bool disk_low; /* it refuses values that grow */
	uint32_t disk_p99_us;
	bool write_stopped;          /* the engine refuses writes until it has caught up */
	bool write_slowed;           /* it has delayed some lately, for the same reason */
	uint64_t compaction_backlog; /* bytes */

	uint32_t weight, partitions;
	uint32_t shards, shard_partitions_min; /* 0 shards: not known */
	uint64_t data_bytes;                   /* of all its partitions; 0: not known */
	uint32_t largest_partition;
	uint64_t largest_records, largest_bytes;

	bool settings_known;
	const struct kv_settings *settings;
	const char *insecure; /* the setting by which anybody may ask it for anything; NULL: none */
	uint64_t deletes_keep_ms;
	bool keeps_pages;             /* deletes.keep_pages */
	const char *test_settings;    /* those of section test that are set */
	bool config_refused;          /* its file has a mistake since it was read last */
	uint64_t ignored_settings;    /* bits of health/first_start.h */
	const char *waiting_settings; /* those that the file has changed and a restart is needed for */

	bool encrypts, stores_plain; /* its data at rest; neither: not known */
	bool encrypted;              /* it has TLS */
	bool certificate_ends;       /* with encrypted: one of its chain is in the last part of its lifetime */
	bool certificate_is_ca;      /* that one is known to be a CA */
	uint64_t certificate_left_s; /* of that one */

	struct doctor_credential client_certificate, old_password;
	struct capacity capacities[CAPACITY_COUNT]; /* those near their limit */
	uint64_t crash_streak;                      /* short runs in a row that ended in a crash */
	uint64_t restart_obstacle;                  /* health/restart.h */
	uint64_t throttled;                         /* requests since the first look */
	uint64_t audit_failed, watch_resyncs;       /* since it started */

	bool lacks_script_program;
	bool met_foreign; /* a node of another cluster, lately */

	uint64_t memory_bound_bytes, machine_memory_bytes;
	uint64_t open_files_max, connections, connections_max, connections_wanted;

	uint64_t hints_pending;    /* on all others, for it */
	int64_t hints_growth;      /* since the first look */
	uint32_t partitions_dirty; /* on all others, for it */
	uint64_t hints_overflowed; /* of its own for others, since the first look */

	uint64_t held_writes, held_bytes, held_age_ms, held_lead_ms;
	uint64_t txn_writes_lost; /* since it started */
	uint64_t txn_locks_stuck;
	uint64_t held_losers;
	uint64_t held_conflicts, held_dropped; /* since it started */

	const char *background; /* background_words */
	uint64_t background_wait_ms;
	uint64_t cache_bytes_max, cache_pinned_bytes; /* of the block cache */

	bool repair_known;
	uint64_t unverified_ms; /* since its least recently compared partition was; DOCTOR_NEVER */
	const char *unverified_peer;
	uint32_t building;
	uint64_t damaged; /* how often it met a record that does not match its checksum */
	uint32_t purge_blocked;
	const char *purge_blocked_by;

	uint64_t ledger_entries, ledger_dropped;
	uint64_t overloaded;     /* requests refused since the first look */
	uint64_t delayed;        /* requests that have waited long for admission since then */
	uint64_t memory_waiting; /* requests that wait for memory at both looks, at least */
};

/** The heartbeats of TO arrive at FROM, but those of FROM do not arrive at TO. */
struct doctor_one_way {
	const struct doctor_node *from, *to;
};

struct doctor_move {
	uint16_t partition;
	const char *node; /* the new replica */
	uint32_t retries;
	uint64_t age_ms; /* since something was heard of it */
	const char *error;
};

struct doctor_zone {
	const char *name;
	uint32_t quorums; /* partitions that have most of their replicas in it */
};

struct doctor_survey {
	const struct doctor_node *nodes;
	size_t node_count;
	uint32_t replicas;                     /* of each key */
	uint32_t partitions, without_majority; /* that have no majority of their replicas */
	uint32_t losable;                      /* nodes any of which may be lost now */
	uint32_t voters, voters_up;            /* of the cluster map */
	bool lacks_voters;                     /* they have no quorum */
	const char *voters_zone;               /* the one of several zones that has most of them, or NULL */
	const struct doctor_zone *zones;
	size_t zone_count;
	const struct region_health *regions;
	size_t region_count;
	const struct doctor_one_way *one_ways;
	size_t one_way_count;
	const struct doctor_move *moves;
	size_t move_count;
	uint32_t moves_waiting;
	bool moves_paused;
	const char *staged; /* nodes that wait for a commit */
	struct archive_health archive;
	const struct doctor_quota *quotas;
	size_t quota_count;
	/* The buckets in which the conflict ledger has such held writes, separated by commas; NULL or empty: not known. */
	const char *dropped_buckets, *conflict_buckets;
};

struct doctor_finding {
	const char *rule; /* static */
	enum doctor_severity severity;
	const char *subject; /* a node, or "cluster" */
	const char *why;     /* static: why it matters */
	struct buf what, next;
};

struct doctor {
	struct doctor_finding *findings; /* worst first, then in the order of the rules */
	size_t count, capacity;
};

/** Applies all rules. Texts of the survey live as long as the findings. */
void doctor_examine(struct doctor *d, const struct doctor_survey *s);

/** Fits CLEANUP. */
void doctor_release(struct doctor *d);

/** Findings that are to be mended. */
size_t doctor_to_mend(const struct doctor *d);

/** "note", "warning", "critical". */
const char *doctor_severity_name(enum doctor_severity severity);

#endif
