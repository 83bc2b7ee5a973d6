/* SPDX-License-Identifier: Apache-2.0 */
/* A case for each rule: the survey that it finds something in, and that a healthy one gives nothing. */
#include "tests/support/test.h"

#include <kv/admin.h>

#include "cli/inspect/doctor.h"

enum { NODES = 3 };

static struct doctor_node nodes[NODES];
static struct doctor_move move;
static struct doctor_survey survey;

/** Three nodes in order, five minutes old. */
static void make_healthy(void)
{
	static const char *const names[NODES] = {"n1", "n2", "n3"};
	for (int i = 0; i < NODES; i++)
		nodes[i] = (struct doctor_node){.name = names[i],
						.peer_address = "10.0.0.1:7101",
						.answers = true,
						.ready = true,
						.normal = true,
						.uptime_ms = 300 * 1000,
						.version = "1.0",
						.clock_known = true,
						.clock_ms = -5000 + i, /* ours is wrong, not theirs */
						.clock_error_ms = 1,
						.disk_free_pct = 60,
						.weight = 100,
						.partitions = 64,
						.settings_known = true,
						.deletes_keep_ms = 4 * 3600 * 1000,
						.open_files_max = 20000,
						.connections_max = 12000,
						.connections_wanted = 12000,
						.repair_known = true,
						.unverified_ms = 40 * 1000};
	move = (struct doctor_move){.partition = 9, .node = "n2", .age_ms = 500};
	survey = (struct doctor_survey){
		.nodes = nodes, .node_count = NODES, .replicas = 3, .partitions = 64, .losable = 1, .moves = &move};
}

/** The one finding. */
static void assert_found(const char *rule, enum doctor_severity severity, const char *subject, const char *what,
			 const char *next)
{
	CLEANUP(doctor_release) struct doctor d;
	doctor_examine(&d, &survey);
	if (d.count != 1)
		fail_msg("%s: %zu findings, the first is %s", rule, d.count, d.count ? d.findings[0].rule : "none");
	const struct doctor_finding *f = &d.findings[0];
	assert_string_equal(f->rule, rule);
	assert_int_equal(f->severity, severity);
	assert_string_equal(f->subject, subject);
	assert_string_equal(buf_cstr(&d.findings[0].what), what);
	if (!strstr(buf_cstr(&d.findings[0].next), next))
		fail_msg("\"%s\" is not in \"%s\"", next, buf_cstr(&d.findings[0].next));
	assert_true(f->why[0] != '\0');
	assert_int_equal(doctor_to_mend(&d), severity != DOCTOR_NOTE);
	make_healthy();
}

static void a_healthy_cluster_gives_nothing(void **state)
{
	make_healthy();
	CLEANUP(doctor_release) struct doctor d;
	doctor_examine(&d, &survey);
	assert_int_equal(d.count, 0);
}

static void rules_about_what_runs_out(void **state)
{
	make_healthy();
	nodes[0].disk = (struct doctor_disk){
		.size = 1000, .free = 600, .reserve = 560, .live = 100, .garbage = 50, .backups = 200};
	assert_found(
		"disk.full", DOCTOR_WARNING, "n1",
		"60% of n1's disk is free; live data takes 100 B, obsolete data 50 B, local backups 200 B and everything else 50 B",
		"kvctl backup rm");
	nodes[0].disk = (struct doctor_disk){.size = 1000, .free = 600, .garbage = 50, .shared = 400, .missing = 9};
	assert_found("disk.reclaim_blocked", DOCTOR_NOTE, "n1",
		     "n1 needs 9 B more free space to compact 50 B of obsolete data", "keep 400 B");

	const struct doctor_quota quotas[] = {{"roomy", {899, 1000}}, {"full", {995, 1000}}};
	survey.quotas = quotas;
	survey.quota_count = ARRAY_SIZE(quotas);
	assert_found("bucket.quota", DOCTOR_CRITICAL, "cluster", "bucket full holds 995 B, and its quota is 1000 B",
		     "bucket set full");
	nodes[0].capacities[CAPACITY_USERS] = nodes[1].capacities[CAPACITY_USERS] = (struct capacity){9000, 10000};
	assert_found("limit.near", DOCTOR_WARNING, "cluster", "the cluster uses 9000 of 10000 users", "user ls");

	nodes[1].client_certificate = (struct doctor_credential){.client = 7};
	assert_found("client.certificate_ends", DOCTOR_WARNING, "n2",
		     "the certificate of client 7 at n2 has expired", "client ls");
	nodes[1].restart_obstacle = 1000; /* of a later release */
	assert_found("restart.blocked", DOCTOR_CRITICAL, "n2",
		     "n2 could not start again, because it lacks something that it needs", "log");

	nodes[0].throttled = 2;
	assert_found("rate.exceeded", DOCTOR_NOTE, "n1", "n1 has throttled 2 requests in the last second",
		     "--rate");
	nodes[0].audit_failed = 1;
	assert_found("audit.failed", DOCTOR_NOTE, "n1", "n1 has failed to write 1 audit event since it started",
		     "audit.dir");
	nodes[0].watch_resyncs = 3;
	assert_found("watches.resynced", DOCTOR_NOTE, "n1",
		     "watches at n1 have lost their history 3 times since it started", "--retention");
}

static void rules_about_nodes(void **state)
{
	make_healthy();
	survey.without_majority = 12;
	assert_found("quorum.lost", DOCTOR_CRITICAL, "cluster", "12 of 64 partitions have no quorum",
		     "all nodes are running");
	nodes[1] = (struct doctor_node){.name = "n2",
					.peer_address = "10.0.0.2:7101",
					.error = "UNAVAILABLE",
					.normal = true,
					.weight = 100,
					.partitions = 64};
	assert_found("node.down", DOCTOR_WARNING, "n2", "n2 is not responding (UNAVAILABLE)",
		     "kvctl node replace n2 ADDRESS");
	nodes[1] = (struct doctor_node){
		.name = "n2", .error = "WRONG_CLUSTER", .replaced = true, .peer_address = "h:7101", .normal = true};
	assert_found(
		"node.down", DOCTOR_WARNING, "n2",
		"the process at n2's address does not have that node's data and is not a member of the cluster",
		"kvctl node replace n2 h:7101");
	nodes[1] = (struct doctor_node){.name = "n2",
					.peer_address = "10.0.0.2:7101",
					.error = "UNAVAILABLE",
					.weight = 100}; /* joins, or leaves */
	assert_found("node.down", DOCTOR_WARNING, "n2", "n2 is not responding (UNAVAILABLE)",
		     "kvctl node remove n2 --gone, then kvctl cluster commit");
	nodes[1] = (struct doctor_node){
		.name = "n2", .peer_address = "10.0.0.2:7101", .error = "UNAVAILABLE", .staged = true};
	assert_found("node.down", DOCTOR_WARNING, "n2", "n2 is not responding (UNAVAILABLE)",
		     "kvctl cluster discard");
	nodes[1].ready = false;
	assert_found("node.not_ready", DOCTOR_WARNING, "n2",
		     "n2 has been running for 5m00s but is not serving requests", "its log");
	nodes[1].ready = false;
	nodes[1].uptime_ms = 2000;
	assert_found("node.not_ready", DOCTOR_NOTE, "n2",
		     "n2 has been running for 2.0 s but is not serving requests", "wait");
	nodes[1].seen_down_by = 2;
	nodes[1].seen_down_by_one = "n1";
	assert_found("link.bad", DOCTOR_WARNING, "n2", "n2 responds to kvctl, but 2 other nodes cannot reach it",
		     "from n1 to n2's peer address");
	nodes[0].seen_down_by = nodes[1].seen_down_by = 1; /* by n3, which hears no answers */
	nodes[0].seen_down_by_one = nodes[1].seen_down_by_one = "n3";
	nodes[2].seen_down_by = 2;
	nodes[2].seen_down_by_one = "n2";
	assert_found("link.bad", DOCTOR_WARNING, "n3", "n3 responds to kvctl, but 2 other nodes cannot reach it",
		     "from n2 to n3's peer address");
	nodes[2].version = "1.1";
	assert_found("versions.mixed", DOCTOR_NOTE, "cluster", "n1 runs version 1.0, but n3 runs version 1.1",
		     "upgrade");
}

static void a_clock_that_went_back_gets_an_offset_only_if_most_did(void **state)
{
	make_healthy();
	nodes[1].ready = false;
	nodes[1].clock_wait_ms = 3598200;
	assert_found("node.not_ready", DOCTOR_WARNING, "n2",
		     "n2's clock went backwards: it refuses requests that write for another 59m58s",
		     "replace the node");
	for (int i = 0; i < NODES; i++) {
		nodes[i].ready = false;
		nodes[i].clock_wait_ms = 3598200 - 5000 * (uint64_t)i;
		nodes[i].clock_offset_ms = 10000;
	}
	survey.without_majority = survey.partitions;
	CLEANUP(doctor_release) struct doctor d;
	doctor_examine(&d, &survey);
	assert_int_equal(d.count, 1 + NODES);
	for (size_t i = 0; i < d.count; i++)
		assert_non_null(strstr(buf_cstr(&d.findings[i].next), "kvctl config set clock.offset 3609s"));
}

static void rules_about_clocks(void **state)
{
	make_healthy();
	nodes[2].clock_ms += 250;
	assert_found("clock.skew", DOCTOR_WARNING, "n3", "n3's clock is 251.0 ms ahead of the others'", "chronyc");
	nodes[0].clock_ms -= 700;
	assert_found("clock.skew", DOCTOR_CRITICAL, "n1", "n1's clock is 701.0 ms behind the others'", "chronyc");
	nodes[2].clock_ms += 250;
	nodes[2].clock_error_ms = 200; /* it took long to answer */
	CLEANUP(doctor_release) struct doctor d;
	doctor_examine(&d, &survey);
	assert_int_equal(d.count, 0);
}

static void rules_about_disks(void **state)
{
	make_healthy();
	nodes[0].disk_low = true; /* whatever share that is */
	assert_found("disk.full", DOCTOR_CRITICAL, "n1",
		     "60% of n1's disk is free, and it refuses writes that need more space", "free disk space");
	nodes[0].disk_low = false;
	nodes[0].disk_free_pct = 9;
	assert_found("disk.full", DOCTOR_WARNING, "n1", "9% of n1's disk is free", "kvctl node add");
	nodes[0].disk_free_pct = 3;
	assert_found("disk.full", DOCTOR_CRITICAL, "n1", "3% of n1's disk is free", "free disk space");
	nodes[0].disk_slow = true;
	nodes[0].disk_p99_us = 350000;
	assert_found("disk.slow", DOCTOR_WARNING, "n1",
		     "n1's disk is slow: the p99 latency of writes with fsync is 350.0 ms", "iostat");
	nodes[1].write_slowed = true;
	nodes[1].compaction_backlog = 3u << 30;
	assert_found("writes.slowed", DOCTOR_WARNING, "n2",
		     "n2 is slowing writes so that compactions keep up; their backlog is 3.0 GiB", "add nodes");
	nodes[2].cpu_slow = true;
	assert_found("cpu.slow", DOCTOR_WARNING, "n3",
		     "n3 is short of CPU: unlike the other nodes, it stands still most of the time", "CPU limit");
	nodes[1].link_slow = true;
	assert_found("link.slow", DOCTOR_WARNING, "n2",
		     "n2's link is slow: it keeps delaying heartbeats from all other nodes", "packet loss");
	nodes[1].damaged = 1;
	assert_found("record.damaged", DOCTOR_CRITICAL, "n2",
		     "n2 has found a record that does not match its checksum", "kvctl node replace n2 ADDRESS");
}

static void a_certificate_that_ends_is_told_in_time(void **state)
{
	make_healthy();
	nodes[0].encrypted = nodes[0].certificate_ends = true;
	nodes[0].certificate_left_s = 29 * 86400;
	assert_found("certificate.ends", DOCTOR_WARNING, "n1", "n1's certificate expires in 29d00h", "renew it");
	nodes[0].encrypted = nodes[0].certificate_ends = true;
	nodes[0].certificate_left_s = 6 * 86400;
	assert_found("certificate.ends", DOCTOR_CRITICAL, "n1", "n1's certificate expires in 6d00h", "renew it");
	nodes[0].encrypted = nodes[0].certificate_ends = true;
	assert_found("certificate.ends", DOCTOR_CRITICAL, "n1", "n1's certificate has expired", "renew it");
	nodes[0].encrypted = nodes[0].certificate_ends = nodes[0].certificate_is_ca = true;
	nodes[0].certificate_left_s = 3 * 86400;
	assert_found("certificate.ends", DOCTOR_CRITICAL, "n1", "n1's CA certificate expires in 3d00h",
		     "all nodes");
}

/** n2 has the value ODD, and the others USUAL by default. */
static void set_apart(const char *name, const char *usual, const char *odd, enum kv_setting_source source)
{
	static struct kv_setting rows[NODES];
	static struct kv_settings lists[NODES];
	make_healthy();
	for (int i = 0; i < NODES; i++) {
		rows[i] = (struct kv_setting){.name = name,
					      .value = i == 1 ? odd : usual,
					      .scope = KV_SETTING_STATIC,
					      .source = i == 1 ? source : KV_SETTING_DEFAULT};
		lists[i] = (struct kv_settings){.count = 1, .settings = &rows[i]};
		nodes[i].settings = &lists[i];
	}
}

static void assert_may_differ(const char *name, enum kv_setting_source source)
{
	CLEANUP(doctor_release) struct doctor d;
	set_apart(name, "1", "2", source);
	doctor_examine(&d, &survey);
	assert_int_equal(d.count, 0);
}

static void settings_that_differ_by_accident_are_found(void **state)
{
	set_apart("listen.redis", "off", "0.0.0.0:6379", KV_SETTING_FILE);
	assert_found("settings.differ", DOCTOR_WARNING, "cluster",
		     "the nodes differ in listen.redis: off (n1, n3), on (n2)", "config get listen.redis");
	set_apart("log.level", "info", "debug", KV_SETTING_SET);
	nodes[0].settings = NULL;
	assert_found("settings.differ", DOCTOR_NOTE, "cluster",
		     "the nodes differ in log.level: debug (n2), info (n3)", "alike");
	assert_may_differ("listen.redis", KV_SETTING_FILE);
	assert_may_differ("node.zone", KV_SETTING_FILE);
	assert_may_differ("tls.cert_file", KV_SETTING_FILE);
	assert_may_differ("shards", KV_SETTING_DEFAULT);
}

static void rules_about_settings(void **state)
{
	make_healthy();
	nodes[0].insecure = "insecure: true";
	assert_found("settings.insecure", DOCTOR_WARNING, "n1", "n1 has insecure: true", "mutual TLS");
	for (int i = 0; i < NODES; i++)
		nodes[i].deletes_keep_ms = 60 * 1000;
	assert_found("settings.deletes_keep", DOCTOR_WARNING, "cluster",
		     "tombstones are kept for only 1m00s (deletes.keep), but hints are kept for 3h00m",
		     "config set deletes.keep");
	nodes[1].test_settings = "test.compare_interval=1s";
	assert_found("settings.test", DOCTOR_WARNING, "n2", "n2 has test.compare_interval=1s set", "restart");
	nodes[0].config_refused = true;
	assert_found("config.refused", DOCTOR_WARNING, "n1", "n1's configuration file is invalid",
		     "kvctl config check");
	nodes[1].waiting_settings = "shards=4";
	assert_found("settings.waiting", DOCTOR_NOTE, "n2",
		     "n2's configuration file has changes that need a restart: shards=4", "restart n2");
	nodes[0].connections = 11000;
	assert_found("connections.limit", DOCTOR_WARNING, "n1",
		     "n1 has 11000 client connections, and its limit is 12000", "kvctl client ls");
	nodes[1].memory_bound_bytes = 512 << 20;
	nodes[1].machine_memory_bytes = 256 << 20;
	assert_found("memory.small", DOCTOR_WARNING, "n2",
		     "the settings of n2 allow it 512.0 MiB of memory, but its machine or container has 256.0 MiB",
		     "limits.memory");
	nodes[2].connections_max = 500;
	nodes[2].open_files_max = 1024;
	assert_found("files.limit", DOCTOR_WARNING, "n3",
		     "n3 may open only 1024 files, enough for 500 of its 12000 configured connections",
		     "ulimit -n");
}

static void rules_about_shards_and_long_links(void **state)
{
	make_healthy();
	nodes[1].shards = 4;
	nodes[1].shard_partitions_min = nodes[1].partitions / 8 + 1;
	nodes[2].shards = nodes[2].partitions / 8 + 1; /* too few for each */
	CLEANUP(doctor_release) struct doctor d;
	doctor_examine(&d, &survey);
	assert_int_equal(d.count, 0);

	nodes[1].shard_partitions_min = 0;
	assert_found("shards.unbalanced", DOCTOR_NOTE, "n2", "one of the 4 shards of n2 has 0 of its 64 partitions",
		     "kvctl node weight n2 200");
	nodes[0].slow_start_hurts = true;
	assert_found("network.slow_start", DOCTOR_NOTE, "n1",
		     "n1 has distant peers, and its kernel restarts TCP's slow start after a pause",
		     "tcp_slow_start_after_idle");
}

static void rules_about_copies(void **state)
{
	make_healthy();
	survey.replicas = 1;
	survey.losable = 0;
	assert_found("copies.few", DOCTOR_WARNING, "cluster",
		     "the replication factor is 1: the cluster cannot tolerate a node failure",
		     "kvctl cluster replicas 3");
	nodes[0].partitions = 90;
	nodes[1].partitions = 38;
	nodes[2].normal = false;
	nodes[2].partitions = 0;
	nodes[1].partitions = 90;
	CLEANUP(doctor_release) struct doctor d;
	doctor_examine(&d, &survey);
	assert_int_equal(d.count, 0); /* a node that joins counts for nothing */
	make_healthy();
	nodes[0].partitions = 90;
	nodes[1].partitions = 60;
	nodes[2].partitions = 60;
	assert_found("ownership.unbalanced", DOCTOR_WARNING, "n1",
		     "n1 holds 90 partitions, but its share by weight is 70", "kvctl cluster plan");
	nodes[1].hints_pending = 999;
	nodes[1].hints_growth = 20;
	CLEANUP(doctor_release) struct doctor busy;
	doctor_examine(&busy, &survey);
	assert_int_equal(busy.count, 0); /* so it is wherever much is written */
	nodes[1].hints_pending = 1000;
	assert_found("hints.growing", DOCTOR_WARNING, "n2",
		     "1000 hints pending for n2, although it is up (up by 20 in the last second)", "kvctl hint ls");
	nodes[1].held_writes = 2;
	nodes[1].held_bytes = 300;
	nodes[1].held_age_ms = 3600 * 1000;
	assert_found("held.waiting", DOCTOR_WARNING, "n2", "n2 holds 2 writes (300 B), for up to 1h00m",
		     "keep the disk of n2");
	nodes[1].held_writes = 1;
	nodes[1].held_age_ms = nodes[1].held_lead_ms = 3600 * 1000;
	assert_found(
		"held.waiting", DOCTOR_WARNING, "n2",
		"n2 holds 1 write (0 B), for up to 1h00m; later writes win, because its clock was ahead by 1h00m",
		"keep the disk of n2");
	nodes[1].held_writes = 1;
	nodes[1].held_age_ms = 2 * 3600 * 1000;
	nodes[1].deletes_keep_ms = 2 * nodes[1].held_age_ms;
	assert_found("held.waiting", DOCTOR_CRITICAL, "n2",
		     "n2 holds 1 write (0 B), for up to 2h00m, and deletes.keep is 4h00m", "keep the disk of n2");
	nodes[1].txn_locks_stuck = 2;
	assert_found("txn.locks_stuck", DOCTOR_CRITICAL, "n2",
		     "n2 has 2 keys locked by a transaction that lost a quorum while deciding", "missing nodes");
	nodes[1].txn_writes_lost = 1;
	assert_found("txn.write_lost", DOCTOR_WARNING, "n2",
		     "n2 could not apply 1 committed write after an unsafe recovery", "txn.write_lost");
	nodes[1].held_dropped = 3;
	assert_found("held.dropped", DOCTOR_WARNING, "n2",
		     "n2 has dropped 3 held writes older than deletes.keep since it started", "kvctl ledger ls");
	nodes[1].held_conflicts = 2;
	assert_found("held.conflicts", DOCTOR_NOTE, "n2",
		     "n2 has given up 2 held writes since it started, because the key had changed elsewhere",
		     "kvctl ledger ls");
	nodes[1].partitions_dirty = 3;
	assert_found("hints.overflowed", DOCTOR_NOTE, "n2",
		     "n2 may have missed writes in 3 partitions that hints do not cover", "kvctl repair status");
	nodes[2].unverified_ms = 2 * 3600 * 1000;
	nodes[2].unverified_peer = "n1";
	assert_found("repair.late", DOCTOR_WARNING, "n3",
		     "a partition of n3 has not been compared with n1 for 2h00m", "kvctl repair run");
	nodes[2].unverified_ms = DOCTOR_NEVER; /* and it has run for five minutes */
	CLEANUP(doctor_release) struct doctor young;
	doctor_examine(&young, &survey);
	assert_int_equal(young.count, 0);
	nodes[0].purge_blocked = 4;
	nodes[0].purge_blocked_by = "n3";
	nodes[2].unverified_ms = 0;
	assert_found("purge.blocked", DOCTOR_WARNING, "n1",
		     "old tombstones in 4 partitions of n1 cannot be purged: waiting for n3",
		     "start or replace n3");
	nodes[0].background = "building Merkle trees (3 partitions left)";
	assert_found("background.running", DOCTOR_NOTE, "n1", "n1 is building Merkle trees (3 partitions left)",
		     "kvctl status");
	nodes[0].background_wait_ms = 187000;
	assert_found("background.behind", DOCTOR_WARNING, "n1",
		     "a background scan on n1 has waited 3m07s for the disk", "faster disk");
	nodes[0].cache_bytes_max = 128 << 20;
	nodes[0].cache_pinned_bytes = 100 << 20;
	assert_found("cache.small", DOCTOR_WARNING, "n1",
		     "indexes and filters on n1 take 100.0 MiB of a block cache of 128.0 MiB",
		     "storage.cache_size");
	nodes[0].ledger_dropped = 7;
	nodes[0].ledger_entries = 1024;
	assert_found("ledger.dropped", DOCTOR_NOTE, "n1",
		     "n1 has evicted 7 values from its conflict ledger early, and holds 1024", "kvctl ledger ls");
}

/** Partition 7 has RECORDS and BYTES on every node, and the 63 others have 1 MiB each. */
static void make_large_partition(uint64_t records, uint64_t bytes)
{
	make_healthy();
	for (size_t i = 0; i < NODES; i++) {
		nodes[i].largest_partition = 7;
		nodes[i].largest_records = records;
		nodes[i].largest_bytes = bytes;
		nodes[i].data_bytes = bytes + (63u << 20);
	}
}

static void assert_nothing_found(void)
{
	CLEANUP(doctor_release) struct doctor d;
	doctor_examine(&d, &survey);
	assert_int_equal(d.count, 0);
}

static void a_partition_that_is_far_larger_is_named_once(void **state)
{
	make_large_partition(9000, 20u << 20);
	assert_found(
		"partition.large", DOCTOR_NOTE, "cluster",
		"partition 7 holds 20.0 MiB in 9000 records; the other partitions of n1 hold 1.0 MiB on average",
		"{...}");
	make_large_partition(9000, 5u << 20);
	assert_nothing_found();
	make_large_partition(2, 20u << 20); /* two large values */
	assert_nothing_found();
	make_large_partition(9000, 20u << 20);
	for (size_t i = 0; i < NODES; i++)
		nodes[i].data_bytes = 0; /* the nodes are still counting */
	assert_nothing_found();
}

static void rules_about_changes_and_load(void **state)
{
	make_healthy();
	survey.move_count = 1;
	move.age_ms = 90 * 1000;
	assert_found("moves.stuck", DOCTOR_WARNING, "n2",
		     "the move of partition 9 to n2 is stalled: no progress report for 1m30s", "kvctl move ls");
	survey.move_count = 1;
	move.retries = 25;
	move.error = "no source answers";
	assert_found("moves.stuck", DOCTOR_WARNING, "n2",
		     "the move of partition 9 to n2 is stalled: no source answers (retries: 25)", "kvctl move ls");
	survey.moves_paused = true;
	survey.moves_waiting = 2;
	assert_found("moves.paused", DOCTOR_NOTE, "cluster", "partition moves are paused; 2 partitions wait",
		     "kvctl cluster resume");
	survey.staged = "n4 joins";
	assert_found("changes.staged", DOCTOR_NOTE, "cluster", "a change is staged but not committed: n4 joins",
		     "kvctl cluster commit");
	survey.archive =
		(struct archive_health){.archived = true, .marked = true, .interval_ms = 10000, .age_ms = 120000};
	assert_found("archive.stale", DOCTOR_WARNING, "cluster", "the newest mark of the archive is 2m00s old",
		     "kvctl archive end");
	survey.archive =
		(struct archive_health){.archived = true, .interval_ms = 60000, .age_ms = 120000, .standby = true};
	assert_found("cluster.standby", DOCTOR_NOTE, "cluster",
		     "this cluster is a read-only standby that has applied no mark yet", "kvctl archive promote");
	survey.archive = (struct archive_health){.standby = true, .standby_age_ms = 660000};
	assert_found("cluster.standby", DOCTOR_WARNING, "cluster",
		     "this cluster is a read-only standby; its newest mark is 11m00s old", "--follow");
	nodes[1].overloaded = 41;
	assert_found("load.refused", DOCTOR_WARNING, "n2",
		     "n2 is overloaded and refused 41 requests in the last second", "kvctl top");
}

static void overload_is_named_before_what_it_causes(void **state)
{
	make_healthy();
	nodes[0].memory_waiting = 3;
	assert_found("load.delayed", DOCTOR_WARNING, "n1", "n1 is overloaded: requests are waiting for memory",
		     "limits.memory");

	make_healthy();
	nodes[0].delayed = 7;
	nodes[1].disk_slow = true;
	CLEANUP(doctor_release) struct doctor d;
	doctor_examine(&d, &survey);
	assert_int_equal(d.count, 2);
	assert_string_equal(d.findings[0].rule, "load.delayed");
	assert_non_null(strstr(buf_cstr(&d.findings[1].next), "n1 is overloaded"));
}

static void the_worst_comes_first(void **state)
{
	make_healthy();
	nodes[0].partitions_dirty = 1;
	nodes[1].disk_free_pct = 9;
	nodes[2].damaged = 2;
	CLEANUP(doctor_release) struct doctor d;
	doctor_examine(&d, &survey);
	assert_int_equal(d.count, 3);
	assert_string_equal(d.findings[0].rule, "record.damaged");
	assert_string_equal(d.findings[1].rule, "disk.full");
	assert_string_equal(d.findings[2].rule, "hints.overflowed");
	assert_int_equal(doctor_to_mend(&d), 2);
}

/** The findings of RULE, a line each. */
static void assert_lines(const char *rule, const char *expected)
{
	CLEANUP(doctor_release) struct doctor d;
	CLEANUP(buf_release) struct buf lines = BUF_INIT;
	doctor_examine(&d, &survey);
	for (struct doctor_finding *f = d.findings; f < d.findings + d.count; f++) {
		if (strcmp(f->rule, rule) == 0)
			buf_printf(&lines, "%s: %.40s\n", buf_cstr(&f->what), buf_cstr(&f->next));
	}
	assert_string_equal(buf_cstr(&lines), expected);
}

static void rules_about_voters(void **state)
{
	make_healthy();
	survey.voters = 5;
	survey.voters_up = 2;
	survey.lacks_voters = true;
	assert_found("voters.lost", DOCTOR_CRITICAL, "cluster",
		     "the cluster map has no quorum: 2 of its 5 voters can be reached", "all nodes are running");

	survey.voters = 3;
	survey.voters_up = 1;
	survey.lacks_voters = true;
	nodes[0].answers = false;
	assert_lines(
		"voters.lost",
		"the cluster map has no quorum: 1 of its 3 voters can be reached: start the nodes that are down; if they a\n");
	survey.without_majority = 1;
	assert_lines("quorum.lost",
		     "1 of 64 partitions have no quorum: start the nodes that are down; if they a\n");
}

static void two_zones_that_share_the_quorums_are_explained(void **state)
{
	make_healthy();
	survey.zones = (const struct doctor_zone[]){{"east", 32}, {"west", 32}};
	survey.zone_count = 2;
	assert_found(
		"zones.two", DOCTOR_NOTE, "cluster",
		"zone \"east\" has the quorum of 32 partitions and zone \"west\" that of 32, so neither zone can be lost",
		"third zone");
}

static void only_the_blocked_direction_of_a_link_is_named(void **state)
{
	make_healthy();
	survey.one_ways = (const struct doctor_one_way[]){{&nodes[2], &nodes[0]}, {&nodes[2], &nodes[1]}};
	survey.one_way_count = 2;
	survey.without_majority = 64;
	nodes[0].seen_down_by = 1;
	nodes[1] = (struct doctor_node){.name = "n2", .out_of_reach = true, .client_address = "a:1", .error = ""};
	nodes[2].seen_down_by = 2;
	nodes[2].seen_down_by_one = "n1";
	assert_lines(
		"link.bad",
		"n1 responds to kvctl, but 1 other node cannot reach it: check the network from n3 to n1's peer a\n"
		"n2 is up, but 1 other node cannot reach it: check the network from n3 to n2's peer a\n");
	assert_lines("quorum.lost",
		     "64 of 64 partitions have no quorum: all nodes are running; see the findings \n");
}

static void regions_that_are_stale_or_look_mistyped_are_named(void **state)
{
	make_healthy();
	survey.regions = (const struct region_health[]){{.name = slice_str("west"), .members = 2, .replicas = 1},
							{.name = slice_str("West"), .members = 1, .replicas = 1}};
	survey.region_count = 2;
	nodes[0].region = nodes[1].region = slice_str("west");
	nodes[0].awaits_region = nodes[1].awaits_region = "West";
	assert_lines("region.catching_up",
		     "region west is catching up with region West: wait, and see kvctl hint ls; a higher li\n");

#define CLASH "region West differs from region west only in case: if they are one site, run kvctl region r\n"
	assert_lines("region.layout",
		     "region west has 2 nodes but one replica, so its local writes are on one disk: "
		     "unless that is meant, look for a stray r\n" CLASH);
	nodes[0].settings = &(struct kv_settings){
		.count = 1, .settings = &(struct kv_setting){.name = "join.initial_regions", .value = "west=1"}};
	assert_lines("region.layout", CLASH);
}

static void each_region_is_balanced_alone(void **state)
{
	make_healthy();
	nodes[0].region = slice_str("east");
	nodes[1].region = nodes[2].region = slice_str("west");
	nodes[1].partitions = nodes[2].partitions = 32;
	CLEANUP(doctor_release) struct doctor d;
	doctor_examine(&d, &survey);
	assert_int_equal(d.count, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_healthy_cluster_gives_nothing),
		cmocka_unit_test(rules_about_nodes),
		cmocka_unit_test(rules_about_what_runs_out),
		cmocka_unit_test(rules_about_clocks),
		cmocka_unit_test(a_clock_that_went_back_gets_an_offset_only_if_most_did),
		cmocka_unit_test(rules_about_disks),
		cmocka_unit_test(a_certificate_that_ends_is_told_in_time),
		cmocka_unit_test(rules_about_settings),
		cmocka_unit_test(settings_that_differ_by_accident_are_found),
		cmocka_unit_test(rules_about_shards_and_long_links),
		cmocka_unit_test(rules_about_copies),
		cmocka_unit_test(a_partition_that_is_far_larger_is_named_once),
		cmocka_unit_test(rules_about_changes_and_load),
		cmocka_unit_test(overload_is_named_before_what_it_causes),
		cmocka_unit_test(the_worst_comes_first),
		cmocka_unit_test(rules_about_voters),
		cmocka_unit_test(two_zones_that_share_the_quorums_are_explained),
		cmocka_unit_test(only_the_blocked_direction_of_a_link_is_named),
		cmocka_unit_test(regions_that_are_stale_or_look_mistyped_are_named),
		cmocka_unit_test(each_region_is_balanced_alone),
	};
	return test_run("doctor", tests);
}
