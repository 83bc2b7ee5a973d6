/* SPDX-License-Identifier: Apache-2.0 */
/* Rules about single nodes: whether they answer and reach each other, their clocks, disks and settings. */
#include "cli/inspect/doctor_rules.h"

#include <kv/admin.h>

#include "base/advice.h"
#include "base/types.h"
#include "cli/cluster/background.h"
#include "cli/text/text.h"
#include "cli/text/words.h"
#include "health/skew.h"

/* What the rules hold for too much. */
enum {
	SKEW_WARNING_MS = 100,
	SKEW_CRITICAL_MS = 400, /* requests are refused from 500 ms on */
	STARTING_MS = 30 * 1000,
	KEEP_LEAST_MS = 3 * 3600 * 1000, /* as long as hints are kept */
	CERTIFICATE_WARNING_S = 30 * 86400,
	CERTIFICATE_CRITICAL_S = 7 * 86400,
	CONNECTIONS_WARNING_PCT = 90,
	CRASH_LOOP_LENGTH = 5,
};

/* ---- Nodes ---- */

/** The clock.offset, in seconds, with which no node waits for its clock; 0 if none waits. */
static uint64_t offset_to_resume_s(const struct doctor_survey *s)
{
	uint64_t offset_ms = 0;
	EACH_ANSWERING(n, s)
	{
		if (n->clock_wait_ms > 0)
			offset_ms = MAX(offset_ms, n->clock_offset_ms + n->clock_wait_ms);
	}
	return (offset_ms + 999) / 1000;
}

/** True if most nodes wait for their clocks. Otherwise the cluster's clock has run on, and an offset would expire values early. */
static bool waits_for_clocks(const struct doctor_survey *s)
{
	size_t waiting = 0;
	for (size_t i = 0; i < s->node_count; i++)
		waiting += s->nodes[i].answers && s->nodes[i].clock_wait_ms > 0;
	return 2 * waiting > s->node_count;
}

static void advise_on_setback(const struct doctor_survey *s, struct buf *next)
{
	buf_append_str(next, "check the clocks (chronyc tracking); if they are now correct, wait");
	if (waits_for_clocks(s))
		buf_printf(next, ", or resume writes immediately with kvctl config set clock.offset %llus",
			   (unsigned long long)offset_to_resume_s(s));
	else
		buf_append_str(next, ", or replace the node");
}

bool doctor_advise_if_all_run(const struct doctor_survey *s, struct buf *next)
{
	for (const struct doctor_node *n = s->nodes; n < s->nodes + s->node_count; n++) {
		if (!n->answers && !n->out_of_reach)
			return false;
	}
	buf_append_str(next, "all nodes are running; see the findings about their links, clocks and readiness");
	return true;
}

void check_majority(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	if (s->without_majority == 0)
		return;
	struct doctor_finding *f = doctor_find(d, rule, "cluster");
	buf_printf(&f->what, "%u of %u partitions have no quorum", s->without_majority, s->partitions);
	if (waits_for_clocks(s)) {
		advise_on_setback(s, &f->next);
		return;
	}
	if (doctor_advise_if_all_run(s, &f->next))
		return;
	buf_append_str(
		&f->next,
		"start the nodes that are down; if they are permanently lost, see kvctl help unsafe recover");
}

void check_down(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	for (size_t i = 0; i < s->node_count; i++) {
		const struct doctor_node *n = &s->nodes[i];
		if (n->answers || n->out_of_reach)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		CLEANUP(buf_release) struct buf address = BUF_INIT;
		words_quote_for_shell(&address, n->peer_address);
		if (n->reverted && n->normal) {
			buf_printf(&f->what,
				   "%s was rejected, because its data directory was reverted to an earlier state",
				   n->name);
			buf_printf(
				&f->next,
				"start kvd there with an empty data directory, then run kvctl node replace %s %s; " ADVICE_SET_ASIDE,
				n->name, buf_cstr(&address));
			continue;
		}
		if (n->replaced && n->normal) {
			buf_printf(
				&f->what,
				"the process at %s's address does not have that node's data and is not a member of the cluster",
				n->name);
			buf_printf(
				&f->next,
				"check that its disk is mounted, and restart it with its data directory; if that is lost, run kvctl node replace %s %s",
				n->name, buf_cstr(&address));
			continue;
		}
		buf_printf(&f->what, "%s is not responding (%s)", n->name, n->error ? n->error : "no answer");
		buf_append_str(&f->next, "check its log and start it; if it is permanently lost, run ");
		if (n->staged)
			buf_append_str(&f->next, "kvctl cluster discard");
		else if (!n->normal) /* nobody has to take its place */
			buf_printf(&f->next, "kvctl node remove %s --gone, then kvctl cluster commit", n->name);
		else
			buf_printf(&f->next, "kvctl node replace %s ADDRESS", n->name);
	}
}

void check_crash_loop(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->crash_streak < CRASH_LOOP_LENGTH)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s has crashed %ju times in a row, each time soon after its start", n->name,
			   (uintmax_t)n->crash_streak);
		buf_append_str(&f->next,
			       "read its log, and look for the OOM killer in the kernel's log (journalctl -k)");
	}
}

/* One node in reach is how a tunnel looks. With more, the path to this one is broken, probably for applications too. */
void check_reach(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	size_t answering = 0;
	for (size_t i = 0; i < s->node_count; i++)
		answering += s->nodes[i].answers;
	for (const struct doctor_node *n = s->nodes; n < s->nodes + s->node_count; n++) {
		if (!n->out_of_reach)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		if (answering == 1)
			f->severity = DOCTOR_NOTE;
		buf_printf(&f->what, "%s is up, but kvctl cannot reach it at %s (%s)", n->name, n->client_address,
			   n->error);
		buf_printf(
			&f->next,
			"run kvctl where that address leads to %s; if it should from here, check the network and advertise.client",
			n->name);
	}
}

void check_ready(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->ready)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		if (n->clock_wait_ms > 0) {
			buf_printf(&f->what,
				   "%s's clock went backwards: it refuses requests that write for another ",
				   n->name);
			text_append_ms(&f->what, n->clock_wait_ms);
			f->why =
				"versions must never decrease, so the node waits until its clock passes the last version it issued";
			advise_on_setback(s, &f->next);
			continue;
		}
		buf_printf(&f->what, "%s has been running for ", n->name);
		text_append_ms(&f->what, n->uptime_ms);
		buf_append_str(&f->what, " but is not serving requests");
		if (n->uptime_ms < STARTING_MS)
			f->severity = DOCTOR_NOTE;
		buf_append_str(&f->next, n->uptime_ms < STARTING_MS
						 ? "wait; it is loading its data or waiting for its clock"
						 : "check its log and its clock (chronyc tracking)");
	}
}

/** True if only one node misses it, and others miss that one: through its closed port no answers come either. */
static bool missed_by_a_missed_one(const struct doctor_survey *s, const struct doctor_node *n)
{
	if (n->seen_down_by != 1 || !n->seen_down_by_one)
		return false;
	EACH_ANSWERING(other, s)
	{
		if (strcmp(other->name, n->seen_down_by_one) == 0)
			return other->seen_down_by > 1;
	}
	return false;
}

/** Returns how many nodes are known not to reach TO, and the first of them in *RET_FROM. */
static uint32_t count_blocked(const struct doctor_survey *s, const struct doctor_node *to,
			      const struct doctor_node **ret_from)
{
	uint32_t count = 0;
	for (const struct doctor_one_way *link = s->one_ways; link < s->one_ways + s->one_way_count; link++) {
		if (link->to == to && count++ == 0)
			*ret_from = link->from;
	}
	return count;
}

/** True if a link that leaves FROM is blocked. That explains why others miss it: its answers take those links. */
static bool cannot_answer(const struct doctor_survey *s, const struct doctor_node *from)
{
	for (size_t i = 0; i < s->one_way_count; i++) {
		if (s->one_ways[i].from == from)
			return true;
	}
	return false;
}

void check_links(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	for (const struct doctor_node *n = s->nodes; n < s->nodes + s->node_count; n++) {
		const struct doctor_node *from = NULL;
		uint32_t blocked = count_blocked(s, n, &from);
		bool is_missed =
			n->answers && n->seen_down_by > 0 && !cannot_answer(s, n) && !missed_by_a_missed_one(s, n);
		if (blocked == 0 && !is_missed)
			continue;

		struct doctor_finding *f = doctor_find(d, rule, n->name);
		uint32_t count = from ? blocked : n->seen_down_by;
		buf_printf(&f->what, "%s %s, but %u other node%s cannot reach it", n->name,
			   n->answers ? "responds to kvctl" : "is up", count, text_plural(count));

		const char *origin = from ? from->name : n->seen_down_by_one;
		buf_printf(&f->next, "check the network from %s to %s's peer address (kvctl node ls)",
			   origin ? origin : "the other nodes", n->name);
		if (from)
			buf_append_str(&f->next, "; the opposite direction works, but a firewall must pass both");
	}
}

void check_versions(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	const struct doctor_node *first = NULL;
	EACH_ANSWERING(n, s)
	{
		if (!n->version)
			continue;
		if (!first)
			first = n;
		if (strcmp(first->version, n->version) == 0)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, "cluster");
		buf_printf(&f->what, "%s runs version %s, but %s runs version %s", first->name, first->version,
			   n->name, n->version);
		buf_append_str(
			&f->next,
			"finish the rolling upgrade: restart the older nodes with the new version, one at a time");
		return;
	}
}

/* ---- Clocks ---- */

/** The clock of most of them; false if fewer than two are known. */
static bool agreed_clock(const struct doctor_survey *s, int64_t *ret)
{
	CLEANUP(free_ptr) int64_t *clocks = xcalloc(s->node_count + 1, sizeof *clocks);
	size_t count = 0;
	EACH_ANSWERING(n, s)
	{
		if (n->clock_known)
			clocks[count++] = n->clock_ms;
	}
	if (count < 2)
		return false;
	*ret = skew_agreed(clocks, count, KV_CLOCK_DRIFT_MAX_MS, /* preferred_ms: this machine's */ 0);
	return true;
}

void check_clocks(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	int64_t agreed;
	if (!agreed_clock(s, &agreed))
		return;
	EACH_ANSWERING(n, s)
	{
		int64_t skew = n->clock_ms - agreed;
		uint64_t size = (uint64_t)llabs(skew);
		if (!n->clock_known || size < SKEW_WARNING_MS + n->clock_error_ms)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s's clock is ", n->name);
		text_append_ms(&f->what, size);
		buf_printf(&f->what, " %s the others'", skew > 0 ? "ahead of" : "behind");
		if (size >= SKEW_CRITICAL_MS)
			f->severity = DOCTOR_CRITICAL;
		buf_printf(&f->next, "synchronize %s's clock (chronyc tracking, timedatectl)", n->name);
	}
}

/* ---- Disks ---- */

void check_cpu(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (!n->cpu_slow)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s is short of CPU: unlike the other nodes, it stands still most of the time",
			   n->name);
		doctor_suspect_load(s, f);
		buf_printf(&f->next,
			   "check %s's CPU limit (cpu.stat of its cgroup), swapping, and what else runs there",
			   n->name);
	}
}

void check_link_speed(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (!n->link_slow)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s's link is slow: it keeps delaying heartbeats from all other nodes",
			   n->name);
		doctor_suspect_load(s, f);
		buf_printf(
			&f->next,
			"check %s's network for packet loss and saturation (ss -ti, ip -s link); if it is in another region, give it a zone of its own",
			n->name);
	}
}

void check_disk_speed(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if ((!n->disk_slow || n->cpu_slow) && !n->write_stopped)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s's disk is slow", n->name);
		if (n->disk_p99_us > 0) {
			buf_append_str(&f->what, ": the p99 latency of writes with fsync is ");
			text_append_us(&f->what, n->disk_p99_us);
		}
		if (n->write_stopped)
			buf_append_str(&f->what, "; the storage engine is stalling writes until it catches up");
		doctor_suspect_load(s, f);
		buf_printf(&f->next, "check %s's disk (iostat -x 1) and what else is using it", n->name);
	}
}

void check_compactions(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (!n->write_slowed)
			continue;

		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s is slowing writes so that compactions keep up", n->name);
		if (n->compaction_backlog > 0) {
			buf_append_str(&f->what, "; their backlog is ");
			text_append_size(&f->what, n->compaction_backlog);
		}
		buf_printf(
			&f->next,
			"this is normal during a bulk load; otherwise write less, add nodes, or give %s more cores or a faster disk",
			n->name);
	}
}

void check_foreign(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (!n->met_foreign)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s has received messages from another cluster in the last minute", n->name);
		buf_printf(&f->next, "find WRONG_CLUSTER in %s's log, and stop the cluster that lacks your data",
			   n->name);
	}
}

void check_damage(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->damaged == 0)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s has found a record that does not match its checksum", n->name);
		if (n->damaged > 1) /* one record or several */
			buf_printf(&f->what, ", %llu times", (unsigned long long)n->damaged);
		buf_printf(&f->next,
			   "stop the node, then run kvctl node replace %s ADDRESS and kvctl cluster commit",
			   n->name);
	}
}

/* ---- Settings ---- */

void check_insecure(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (!n->settings_known || !n->insecure)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s has %s", n->name, n->insecure);
		buf_append_str(
			&f->next,
			"set up mutual TLS (docs/guide/deploying.md), or let only trusted hosts reach its ports");
	}
}

void check_encryption(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	bool some_encrypt = false;
	for (size_t i = 0; i < s->node_count; i++)
		some_encrypt |= s->nodes[i].encrypts;
	EACH_ANSWERING(n, s)
	{
		if (!some_encrypt || !n->stores_plain)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s stores its data in plain text, while other nodes use encryption at rest",
			   n->name);
		buf_printf(
			&f->next,
			"stop %s, set storage.encryption_key_file, run kvd --encrypt and start it (docs/guide/encryption.md)",
			n->name);
	}
}

void check_certificate(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (!n->encrypted || !n->certificate_ends || n->certificate_left_s >= CERTIFICATE_WARNING_S)
			continue;

		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s's %scertificate ", n->name, n->certificate_is_ca ? "CA " : "");
		buf_append_str(&f->what, n->certificate_left_s ? "expires in " : "has expired");
		if (n->certificate_left_s)
			text_append_ms(&f->what, n->certificate_left_s * 1000);
		if (n->certificate_left_s < CERTIFICATE_CRITICAL_S)
			f->severity = DOCTOR_CRITICAL;
		buf_printf(&f->next, "renew it%s; %s reloads the files by itself",
			   n->certificate_is_ca ? " in the files of all nodes and clients"
						: ", or the CA in its chain that expires first",
			   n->name);
	}
}

void check_keep(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (!n->settings_known || n->deletes_keep_ms == 0 || n->deletes_keep_ms >= KEEP_LEAST_MS)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, "cluster");
		buf_append_str(&f->what, "tombstones are kept for only ");
		text_append_ms(&f->what, n->deletes_keep_ms);
		buf_append_str(&f->what, " (deletes.keep), but hints are kept for ");
		text_append_ms(&f->what, KEEP_LEAST_MS);
		buf_append_str(&f->next, "run kvctl config set deletes.keep 4h");
		return; /* the same on all nodes */
	}
}

void check_test_settings(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (!n->test_settings || !n->test_settings[0])
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s has %s set", n->name, n->test_settings);
		buf_printf(&f->next, "remove it from %s's configuration and restart the node", n->name);
	}
}

void check_waiting_settings(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (!n->waiting_settings || !n->waiting_settings[0])
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s's configuration file has changes that need a restart: %s", n->name,
			   n->waiting_settings);
		buf_printf(&f->next, "restart %s when convenient (see kvctl config diff)", n->name);
	}
}

void check_config(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (!n->config_refused)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s's configuration file is invalid", n->name);
		buf_printf(&f->next,
			   "run kvctl config check FILE on that machine, fix the errors, then send %s SIGHUP",
			   n->name);
	}
}

void check_connections(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->connections * 100 <= n->connections_max * CONNECTIONS_WARNING_PCT)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s has %llu client connections, and its limit is %llu", n->name,
			   (unsigned long long)n->connections, (unsigned long long)n->connections_max);
		buf_printf(&f->next, "find their owner with kvctl client ls --node %s, or raise limits.connections",
			   n->name);
	}
}

void check_script_program(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (!n->lacks_script_program)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s cannot find the program kvd-script", n->name);
		buf_printf(&f->next, "copy kvd-script next to kvd on %s, and restart it", n->name);
	}
}

void check_background(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (!n->background || !*n->background)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s is %s", n->name, n->background);
		buf_append_str(&f->next,
			       "follow it with kvctl status, and ask kvctl node ok-to-stop before you stop a node");
	}
}

void check_background_wait(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->background_wait_ms < BACKGROUND_BEHIND_MS)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "a background scan on %s has waited ", n->name);
		text_append_ms(&f->what, n->background_wait_ms);
		buf_append_str(&f->what, " for the disk");
		buf_printf(&f->next, "if this lasts, give %s a faster disk or more memory, or add nodes", n->name);
	}
}

void check_cache(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->cache_pinned_bytes <= n->cache_bytes_max / 4 * 3)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "indexes and filters on %s take ", n->name);
		text_append_size(&f->what, n->cache_pinned_bytes);
		buf_append_str(&f->what, " of a block cache of ");
		text_append_size(&f->what, n->cache_bytes_max);
		buf_printf(&f->next, "raise storage.cache_size on %s to twice what they take, and restart it",
			   n->name);
	}
}

void check_memory(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->memory_bound_bytes <= n->machine_memory_bytes)
			continue;

		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "the settings of %s allow it ", n->name);
		text_append_size(&f->what, n->memory_bound_bytes);
		buf_append_str(&f->what, " of memory, but its machine or container has ");
		text_append_size(&f->what, n->machine_memory_bytes);
		buf_printf(&f->next, "give %s more memory, or lower limits.memory, the caches or shards", n->name);
	}
}

void check_files(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->connections_max >= n->connections_wanted)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what,
			   "%s may open only %llu files, enough for %llu of its %llu configured connections",
			   n->name, (unsigned long long)n->open_files_max, (unsigned long long)n->connections_max,
			   (unsigned long long)n->connections_wanted);
		buf_printf(&f->next, "raise the open file limit (ulimit -n, LimitNOFILE=) on %s and restart it",
			   n->name);
	}
}
