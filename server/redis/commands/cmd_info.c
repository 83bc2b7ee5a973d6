/* SPDX-License-Identifier: Apache-2.0 */
/*
 * INFO. The node describes itself as a standalone server, with the keys of the whole cluster. It gives each field of Redis 7.0 that has a
 * true value here. A count of something that kvd never does is 0, and what it does not measure is left out.
 */
#include <inttypes.h>
#include <sys/resource.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "base/clock.h"
#include "server/redis/channels/channel_hub.h"
#include "server/redis/commands/resp_commands.h"
#include "server/redis/commands/resp_survey.h"
#include "server/redis/shared/resp_scripts.h"
#include "server/script/script_process.h"
#include "server/sys/release.h"

#define RESP_SURVEY_FRESH_US USEC_PER_SEC /* INFO reuses its figures for so long */

static void put_number(struct buf *text, const char *name, uint64_t number)
{
	buf_printf(text, "%s:%" PRIu64 "\r\n", name, number);
}

/** NAMES are separated by spaces. */
static void put_zeros(struct buf *text, const char *names)
{
	while (*names) {
		size_t size = strcspn(names, " ");
		buf_append(text, names, size);
		buf_append_str(text, ":0\r\n");
		names += size + strspn(names + size, " ");
	}
}

/* ---- Measuring ---- */

/** The sums over the shards for row INDEX of the command table. */
static void sum_command(const struct resp_port *port, size_t index, struct resp_command_stats *sum)
{
	for (uint32_t i = 0; i < port->shard_count; i++) {
		const struct resp_command_stats *c = &port->shards[i].stats.commands[index];
		resp_stats_add(&sum->calls, stats_get(&c->calls));
		resp_stats_add(&sum->took_us, stats_get(&c->took_us));
		resp_stats_add(&sum->failed, stats_get(&c->failed));
		resp_stats_add(&sum->rejected, stats_get(&c->rejected));
	}
}

static uint64_t count_calls(const struct resp_port *port)
{
	struct resp_command_stats all = {0};
	for (size_t i = 0; i < resp_command_count; i++)
		sum_command(port, i, &all);
	return stats_get(&all.calls);
}

static uint64_t measure_lua(void)
{
	CLEANUP(buf_release) struct buf pids = BUF_INIT;
	script_process_list(&pids);

	uint64_t size = 0;
	for (size_t at = 0; at < pids.size; at += sizeof(pid_t)) {
		pid_t pid;
		memcpy(&pid, pids.data + at, sizeof pid);
		size += process_resident_size_of(pid);
	}
	return size;
}

static void update_rate(struct resp_rate *rate, uint64_t total, usec_t passed_us)
{
	rate->per_second =
		(double)(total - MIN(total, rate->total)) * USEC_PER_SEC / (double)MAX(passed_us, (usec_t)1);
	rate->total = total;
}

/** Only INFO takes samples, so a node that nobody asks pays nothing. */
static struct resp_sample take_sample(const struct server *server)
{
	struct resp_port *port = server->resp;
	struct resp_sample *last = &port->sample;
	pthread_mutex_lock(&port->sample_mutex);

	usec_t now_us = clock_mono_us();
	usec_t passed_us = now_us - MAX(last->taken_us, server->started_us);
	if (last->taken_us == 0 || passed_us >= RESP_SURVEY_FRESH_US) {
		last->taken_us = now_us;
		update_rate(&last->commands, count_calls(port), passed_us);
		update_rate(&last->input, striped_sum(&server->stats.bytes_received), passed_us);
		update_rate(&last->output, striped_sum(&server->stats.bytes_sent), passed_us);
		last->runs_scripts = script_process_has_program();
		last->lua_size = measure_lua();
	}

	const struct resp_sample sample = *last;
	pthread_mutex_unlock(&port->sample_mutex);
	return sample;
}

/* ---- Sections ---- */

static void put_server(struct resp_session *s, struct buf *text)
{
	const struct server *server = s->shard->server;
	uint64_t uptime_s = (clock_mono_us() - server->started_us) / USEC_PER_SEC;
	/* The port is both. Clients check that it is the kind of server that they use it as. */
	const char *mode = s->uses_sentinel && !s->uses_server ? "sentinel" : "standalone";
	buf_printf(text,
		   "redis_version:%s\r\nredis_mode:%s\r\nserver_name:kvd\r\nkvd_version:%s\r\nkvd_node:%s\r\n"
		   "tcp_port:%s\r\n",
		   resp_command_version(s), mode, release.version, server->config->node_name,
		   strrchr(server->redis_door.address, ':') + 1);
	put_number(text, "arch_bits", 8 * sizeof(void *));
	put_number(text, "process_id", (uint64_t)getpid());
	put_number(text, "uptime_in_seconds", uptime_s);
	put_number(text, "uptime_in_days", uptime_s / 86400);
	put_number(text, "server_time_usec", clock_wall_us());
	buf_printf(text, "run_id:%s\r\n", server->resp->run_id);

	struct utsname system;
	if (uname(&system) == 0)
		buf_printf(text, "os:%s %s %s\r\n", system.sysname, system.release, system.machine);
	buf_printf(text, "multiplexing_api:%s\r\n", event_base_get_method(s->shard->loop.base));
	buf_printf(text, "gcc_version:%d.%d.%d\r\n", __GNUC__, __GNUC_MINOR__, __GNUC_PATCHLEVEL__);
	buf_append_str(text, "monotonic_clock:POSIX clock_gettime\r\natomicvar_api:c11-builtin\r\n");
	put_number(text, "io_threads_active", server->shard_count > 1);
}

static void put_clients(struct resp_session *s, struct buf *text)
{
	const struct server *server = s->shard->server;
	put_number(text, "connected_clients", stats_get(&server->stats.connections));
	put_number(text, "maxclients", stats_get(&server->connections_max));
	uint64_t blocked = 0, tracking = 0;
	for (uint32_t i = 0; i < server->resp->shard_count; i++) {
		blocked += stats_get(&server->resp->shards[i].stats.blocked);
		tracking += stats_get(&server->resp->shards[i].stats.tracking_clients);
	}
	put_number(text, "blocked_clients", blocked);
	put_number(text, "tracking_clients", tracking);
	put_zeros(text, "cluster_connections");
}

static void put_size(struct buf *text, const char *name, uint64_t size)
{
	put_number(text, name, size);
	buf_printf(text, "%s_human:%.2fM\r\n", name, (double)size / (1 << 20));
}

static void put_memory(struct resp_session *s, struct buf *text)
{
	struct rusage usage = {0};
	getrusage(RUSAGE_SELF, &usage);
	uint64_t size = process_resident_size();
	put_size(text, "used_memory", size);
	put_size(text, "used_memory_rss", size);
	uint64_t peak = MAX((uint64_t)usage.ru_maxrss << 10, size);
	put_size(text, "used_memory_peak", peak);
	buf_printf(text, "used_memory_peak_perc:%.2f%%\r\n", 100.0 * (double)size / (double)MAX(peak, (uint64_t)1));
	put_size(text, "total_system_memory", (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE));

	/* Programs conclude from these fields that the server runs scripts. */
	const struct resp_sample sample = take_sample(s->shard->server);
	if (sample.runs_scripts) {
		put_size(text, "used_memory_lua", sample.lua_size);
		put_number(text, "used_memory_vm_eval", sample.lua_size);
		put_size(text, "used_memory_vm_total", sample.lua_size);
	}

	size_t scripts_size;
	put_number(text, "number_of_cached_scripts",
		   resp_scripts_count(s->shard->server->resp->scripts, &scripts_size));
	put_size(text, "used_memory_scripts", scripts_size);
	put_number(text, "used_memory_scripts_eval", scripts_size);

	buf_append_str(text, "maxmemory:0\r\nmaxmemory_human:0B\r\nmaxmemory_policy:noeviction\r\n");
	put_zeros(text, "number_of_functions number_of_libraries used_memory_vm_functions "
			"used_memory_functions mem_not_counted_for_evict mem_replication_backlog "
			"mem_total_replication_buffers mem_clients_slaves mem_cluster_links mem_aof_buffer "
			"active_defrag_running lazyfree_pending_objects lazyfreed_objects");
}

static void put_persistence(struct resp_session *s, struct buf *text)
{
	put_zeros(text, "loading async_loading current_cow_peak current_cow_size current_cow_size_age "
			"current_fork_perc current_save_keys_processed current_save_keys_total "
			"rdb_bgsave_in_progress rdb_saves rdb_last_cow_size rdb_last_load_keys_expired "
			"rdb_last_load_keys_loaded aof_enabled aof_rewrite_in_progress aof_rewrite_scheduled "
			"aof_rewrites aof_rewrites_consecutive_failures aof_last_cow_size "
			"module_fork_in_progress module_fork_last_cow_size");
	buf_append_str(text, "rdb_last_bgsave_time_sec:-1\r\nrdb_current_bgsave_time_sec:-1\r\n"
			     "aof_last_rewrite_time_sec:-1\r\naof_current_rewrite_time_sec:-1\r\n");
}

static void put_tracking(const struct resp_port *port, struct buf *text)
{
	uint64_t keys = 0, entries = 0, prefixes = 0;
	for (uint32_t i = 0; i < port->shard_count; i++) {
		keys += stats_get(&port->shards[i].stats.tracking_keys);
		entries += stats_get(&port->shards[i].stats.tracking_entries);
		prefixes += stats_get(&port->shards[i].stats.tracking_prefixes);
	}
	put_number(text, "tracking_total_keys", keys);
	put_number(text, "tracking_total_items", entries);
	put_number(text, "tracking_total_prefixes", prefixes);
}

static void put_stats(struct resp_session *s, struct buf *text)
{
	const struct server *server = s->shard->server;
	const struct resp_port *port = server->resp;
	struct topics *topics = channel_hub_topics(port->channels);
	uint64_t hits = 0, misses = 0, errors = 0;
	for (size_t i = 0; i < REDIS_ERROR_CODES; i++)
		errors += stats_get(&server->stats.redis_errors.counts[i]);
	for (uint32_t i = 0; i < port->shard_count; i++) {
		hits += stats_get(&port->shards[i].stats.hits);
		misses += stats_get(&port->shards[i].stats.misses);
	}
	put_number(text, "total_connections_received", stats_get(&port->accepted));
	put_number(text, "total_commands_processed", count_calls(port));
	put_number(text, "rejected_connections", stats_get(&server->stats.connections_refused));
	put_number(text, "evicted_keys", 0);
	put_number(text, "keyspace_hits", hits);
	put_number(text, "keyspace_misses", misses);
	put_number(text, "pubsub_channels", topics_of_kind(topics, TOPIC_CHANNEL));
	put_number(text, "pubsub_patterns", topics_of_kind(topics, TOPIC_PATTERN));
	put_number(text, "pubsubshard_channels", topics_of_kind(topics, TOPIC_SHARD_CHANNEL));
	put_number(text, "total_error_replies", errors);
	put_tracking(port, text);

	const struct resp_sample sample = take_sample(server);
	put_number(text, "total_net_input_bytes", striped_sum(&server->stats.bytes_received));
	put_number(text, "total_net_output_bytes", striped_sum(&server->stats.bytes_sent));
	buf_printf(text, "instantaneous_ops_per_sec:%.0f\r\n", sample.commands.per_second);
	buf_printf(text, "instantaneous_input_kbps:%.2f\r\n", sample.input.per_second / 1024);
	buf_printf(text, "instantaneous_output_kbps:%.2f\r\n", sample.output.per_second / 1024);
	put_number(text, "evicted_clients", stats_get(&server->stats.connections_overrun));

	put_zeros(text, "sync_full sync_partial_ok sync_partial_err total_eviction_exceeded_time "
			"current_eviction_exceeded_time latest_fork_usec total_forks migrate_cached_sockets "
			"slave_expires_tracked_keys active_defrag_hits active_defrag_misses "
			"active_defrag_key_hits active_defrag_key_misses total_active_defrag_time "
			"current_active_defrag_time unexpected_error_replies dump_payload_sanitizations");
}

static void put_replication(struct resp_session *s, struct buf *text)
{
	buf_append_str(
		text,
		"role:master\r\nconnected_slaves:0\r\nmaster_failover_state:no-failover\r\nsecond_repl_offset:-1\r\n");
	put_zeros(text, "master_repl_offset repl_backlog_active repl_backlog_size "
			"repl_backlog_first_byte_offset repl_backlog_histlen");
}

static void put_time(struct buf *text, const char *name, struct timeval time)
{
	buf_printf(text, "%s:%ld.%06ld\r\n", name, (long)time.tv_sec, (long)time.tv_usec);
}

static void put_cpu(struct resp_session *s, struct buf *text)
{
	struct rusage own = {0}, children = {0};
	getrusage(RUSAGE_SELF, &own);
	getrusage(RUSAGE_CHILDREN, &children);
	put_time(text, "used_cpu_sys", own.ru_stime);
	put_time(text, "used_cpu_user", own.ru_utime);
	put_time(text, "used_cpu_sys_children", children.ru_stime);
	put_time(text, "used_cpu_user_children", children.ru_utime);
}

static void put_errors(struct resp_session *s, struct buf *text)
{
	for (size_t i = 0; i < REDIS_ERROR_CODES; i++) {
		uint64_t count = stats_get(&s->shard->server->stats.redis_errors.counts[i]);
		if (count > 0)
			buf_printf(text, "errorstat_%s:count=%" PRIu64 "\r\n", redis_error_codes[i], count);
	}
}

static void put_commands(struct resp_session *s, struct buf *text)
{
	for (size_t i = 0; i < resp_command_count; i++) {
		struct resp_command_stats sum = {0};
		sum_command(s->shard->server->resp, i, &sum);
		uint64_t calls = stats_get(&sum.calls), took_us = stats_get(&sum.took_us);
		if (calls + stats_get(&sum.rejected) == 0)
			continue;
		buf_printf(text,
			   "cmdstat_%s:calls=%" PRIu64 ",usec=%" PRIu64
			   ",usec_per_call=%.2f,rejected_calls=%" PRIu64 ",failed_calls=%" PRIu64 "\r\n",
			   resp_commands[i].name, calls, took_us, calls > 0 ? (double)took_us / (double)calls : 0.0,
			   stats_get(&sum.rejected), stats_get(&sum.failed));
	}
}

static void put_cluster(struct resp_session *s, struct buf *text) { put_number(text, "cluster_enabled", 0); }

/* Clients send INFO when they connect, so a database that the user may not see is left out, and is no denial. */
static bool may_see(struct resp_session *s, uint32_t bucket)
{
	const struct catalog *catalog = node_core_catalog(s->shard->node.core);
	if (!catalog || !catalog->auth_enabled)
		return catalog != NULL;
	const struct catalog_user *user = caller_user(&s->caller, catalog);
	return user &&
	       (user->admin || user->monitor || catalog_allows(catalog, user, bucket, slice_str(""), ACCESS_READ));
}

static void put_keyspace(struct resp_session *s, struct buf *text)
{
	const struct resp_figures *f = &s->shared->figures;
	for (const struct resp_tally *t = f->tallies; t != f->tallies + f->count; t++) {
		if (t->keys > 0 && may_see(s, t->bucket))
			buf_printf(text, "db%u:keys=%" PRIu64 ",expires=%" PRIu64 ",avg_ttl=%" PRIu64 "\r\n",
				   t->database, t->keys, t->expires, t->mean_ttl_ms);
	}
}

static const struct section {
	const char *name, *title;
	void (*put)(struct resp_session *s, struct buf *text);
} sections[] = {
	{"server", "Server", put_server},
	{"clients", "Clients", put_clients},
	{"memory", "Memory", put_memory},
	{"persistence", "Persistence", put_persistence},
	{"stats", "Stats", put_stats},
	{"replication", "Replication", put_replication},
	{"cpu", "CPU", put_cpu},
	{"commandstats", "Commandstats", put_commands},
	{"errorstats", "Errorstats", put_errors},
	{"cluster", "Cluster", put_cluster},
	{"keyspace", "Keyspace", put_keyspace},
};

static bool is_wanted(const struct resp_call *call, const char *name)
{
	bool is_default = strcmp(name, "commandstats") != 0;
	bool wanted = call->argc == 1 && is_default;
	for (uint32_t i = 1; i < call->argc; i++) {
		struct slice asked = call->argv[i];
		wanted |= resp_is(asked, name) || (is_default && resp_is(asked, "default")) ||
			  resp_is(asked, "all") || resp_is(asked, "everything");
	}
	return wanted;
}

static void reply(struct resp_call *call)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	for (const struct section *section = sections; section != sections + ARRAY_SIZE(sections); section++) {
		if (!is_wanted(call, section->name))
			continue;
		buf_printf(&text, "%s# %s\r\n", text.size > 0 ? "\r\n" : "", section->title);
		section->put(call->session, &text);
	}
	resp_reply_verbatim(resp_out(call), call->session->resp3, buf_slice(&text));
}

static void on_surveyed(struct resp_call *call, const struct resp_figures *figures)
{
	if (figures->counted)
		call->session->shared->figures = *figures;
	reply(call);
}

/* While one survey runs, the shard's other connections get the figures of the one before. */
void cmd_info(struct resp_call *call)
{
	struct resp_session *s = call->session;
	usec_t now_us = clock_mono_us();
	bool is_fresh = s->shared->figures.counted && now_us < s->shared->surveyed_us + RESP_SURVEY_FRESH_US;
	if (call->queued || is_fresh || !is_wanted(call, "keyspace") || !node_core_catalog(s->shard->node.core)) {
		reply(call);
		return;
	}
	struct resp_figures wanted = {0};
	wanted.count = resp_bucket_of_database_0(s, &wanted.tallies[0].bucket);
	for (uint32_t database = 1; database < RESP_DATABASES; database++)
		wanted.tallies[wanted.count++] = (struct resp_tally){
			.database = database,
			.bucket = catalog_database_bucket(node_core_catalog(s->shard->node.core), database)};
	s->shared->surveyed_us = now_us;
	resp_survey_start(call, &wanted, /* stored_min= */ 0, on_surveyed);
}
