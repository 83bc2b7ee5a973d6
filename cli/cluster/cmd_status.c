/* SPDX-License-Identifier: Apache-2.0 */
/* status, hint ls. */
#include "base/types.h"
#include "cli/cluster/archive_health.h"
#include "cli/cluster/background.h"
#include "cli/cluster/commands.h"
#include "cli/cluster/survey.h"
#include "cli/cluster/survey_health.h"
#include "cli/cluster/zones.h"
#include "cli/ctl/output.h"
#include "cli/text/json.h"
#include "cli/text/text.h"
#include "health/cluster_health.h"

static const char *state_word(const struct survey *s, const struct node_health *health, size_t i)
{
	if (s->nodes[i].state == KV_NODE_STAGED)
		return "staged";
	if (health->out_of_reach)
		return "up, out of reach";
	if (!s->answers[i])
		return health->answers ? "not ready" : "down";
	if (!s->answers[i]->ready)
		return "not ready";
	if (health->damaged)
		return "up, damaged record";
	if (health->clock_wrong)
		return "up, wrong clock";
	if (health->disk_low)
		return "up, disk nearly full";
	if (health->writes_stalled)
		return "up, writes stalled";
	if (health->cpu_slow)
		return "up, short of CPU";
	if (health->unreached_by > 0)
		return health->disk_slow ? "up, bad link, slow disk" : "up, bad link";
	if (health->link_slow)
		return health->disk_slow ? "up, slow link, slow disk" : "up, slow link";
	return health->disk_slow ? "up, slow disk" : "up";
}

/** The state as the table shows it: "down for 3m07s". */
static void set_state_text(json_t *row, const struct survey *s, const struct node_health *health, size_t i)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	uint64_t down_ms = health->answers || !health->member ? 0 : survey_silent_ms(s, i);
	buf_append_str(&text, state_word(s, health, i));
	if (down_ms > 0) {
		buf_append_str(&text, " for ");
		text_append_ms(&text, down_ms);
		json_set_number(row, "down_ms", down_ms);
	}
	json_set_text(row, "state_text", buf_cstr(&text));
}

/** Sets nothing while the node is still counting its keys after a start. */
static void set_data(json_t *row, const struct kv_node_status *answer)
{
	if (!answer || survey_counter(answer, "trees_building") > 0)
		return;
	CLEANUP(buf_release) struct buf size = BUF_INIT;
	text_append_size(&size, survey_counter(answer, "data_bytes"));
	json_set_number(row, "keys", survey_counter(answer, "keys"));
	json_set_number(row, "data_bytes", survey_counter(answer, "data_bytes"));
	json_set_text(row, "data", buf_cstr(&size));
}

static json_t *node_row(const struct survey *s, const struct node_health *health, size_t i)
{
	const struct kv_node *node = &s->nodes[i];
	const struct kv_node_status *answer = s->answers[i];
	json_t *row = json_object();
	json_set_text(row, "name", node->name);
	json_set_number(row, "index", node->index);
	json_set_text(row, "state", state_word(s, health, i));
	set_state_text(row, s, health, i);
	json_set_number(row, "seen_down_by", health->seen_down_by);
	json_set_number(row, "unreached_by", health->unreached_by);
	json_set(row, "degraded", json_boolean(health->disk_slow));
	json_set(row, "disk_low", json_boolean(health->disk_low));
	json_set(row, "clock_wrong", json_boolean(health->clock_wrong));
	json_set_number(row, "clock_wait_ms", health->clock_wait_ms);
	json_set(row, "damaged", json_boolean(health->damaged));
	json_set(row, "insecure", json_boolean(health->insecure));
	if (health->region.size > 0)
		json_set_text(row, "region", survey_region(s, i));
	json_set_text(row, "zone", node->zone);
	json_set_text(row, "client_address", node->client_address);
	json_set_text(row, "peer_address", node->peer_address);
	json_set_number(row, "hints_pending", health->hints_pending);
	json_set_number(row, "partitions_dirty", health->partitions_dirty);
	if (!answer) {
		json_set_text(row, "error", kv_status_name(s->errors[i].status));
		return row;
	}
	CLEANUP(buf_release) struct buf uptime = BUF_INIT;
	text_append_ms(&uptime, answer->uptime_ms);
	json_set(row, "encrypted", json_boolean(survey_counter(answer, "encrypted") != 0));
	json_set_bool(row, "tls", survey_counter(answer, "encrypted") != 0);
	if (health->encrypts || health->stores_plain)
		json_set_bool(row, "encrypted_at_rest", health->encrypts);
	json_set_text(row, "version", answer->version);
	json_set_text(row, "uptime", buf_cstr(&uptime));
	json_set_number(row, "uptime_ms", answer->uptime_ms);
	json_set_number(row, "incarnation", answer->incarnation);
	json_set_number(row, "map_epoch", answer->map_epoch);
	json_set_number(row, "held_writes", health->held_writes);
	json_set_number(row, "held_conflicts", survey_counter(answer, "held_conflicts"));
	json_set_number(row, "held_losers", survey_counter(answer, "held_losers"));
	json_set_number(row, "held_dropped", survey_counter(answer, "held_dropped"));
	set_data(row, answer);
	background_describe(answer, row);
	return row;
}

/** Adds nothing for a cluster that is neither archived nor a standby. */
static void set_archive(json_t *row, const struct archive_health *h)
{
	if (h->archived) {
		json_t *archive = json_object();
		json_set_number(archive, h->marked ? "mark_age_ms" : "unmarked_ms", h->age_ms);
		json_set_number(archive, "interval_ms", h->interval_ms);
		json_set_bool(archive, "stale", archive_health_is_stale(h));
		json_set(row, "archive", archive);
	}
	if (h->standby) {
		json_t *standby = json_object();
		if (h->standby_age_ms != 0)
			json_set_number(standby, "mark_age_ms", h->standby_age_ms);
		json_set(row, "standby", standby);
	}
}

static json_t *document(const struct survey *s, const struct cluster_health *h, const char *words)
{
	json_t *row = json_object(), *cluster = json_object(), *nodes = json_array();
	json_set_text(row, "verdict", words);
	json_set_text(row, "state", cluster_state_name(h->state));
	json_set_number(row, "nodes_up", h->members_up);
	json_set_number(row, "nodes_total", h->members);
	json_set_number(row, "nodes_losable", h->losable);
	json_set_number(row, "partitions_without_quorum", h->without_quorum);
	json_set_number(row, "hints_pending", h->hints_pending);
	json_set_number(row, "held_writes", h->held_writes);
	json_set_number(row, "partitions_dirty", h->partitions_dirty);
	if (h->restore_incomplete)
		json_set_bool(row, "restore_incomplete", true);
	json_set_text(cluster, "name", s->cluster.name);
	json_set_text(cluster, "uuid", s->cluster.uuid);
	json_set_number(cluster, "map_epoch", s->cluster.epoch);
	json_set_number(cluster, "partitions", s->cluster.partitions);
	json_set_number(cluster, "replicas", s->cluster.replicas);
	json_set_number(cluster, "moves", s->cluster.move_count);
	json_set_number(cluster, "moves_waiting", h->waiting);
	json_set_bool(cluster, "moves_paused", h->paused);
	json_set(row, "cluster", cluster);
	for (size_t i = 0; i < s->node_count; i++) {
		if (survey_is_member(&s->nodes[i]))
			json_array_append_new(nodes, node_row(s, &h->nodes[i], i));
	}
	json_set(row, "nodes", nodes);
	json_set(row, "zones", zones_document(s, h));
	json_t *regions = regions_document(s, h);
	if (regions)
		json_set(row, "regions", regions);
	return row;
}

static void print_line(void (*describe)(const struct archive_health *, struct buf *),
		       const struct archive_health *h, bool warns)
{
	CLEANUP(buf_release) struct buf line = BUF_INIT;
	describe(h, &line);
	if (warns)
		output_colored("33", buf_cstr(&line));
	printf("%s\n", warns ? "; see kvctl doctor" : buf_cstr(&line));
}

static void print_words(const struct cluster_health *h, const char *words, const struct archive_health *archive)
{
	static const char *const colors[] = {[CLUSTER_HEALTHY] = "32",
					     [CLUSTER_DEGRADED] = "33",
					     [CLUSTER_QUORUM_LOST] = "31",
					     [CLUSTER_NONE] = "33"};
	output_colored(colors[h->state], words);
	printf("\n");
	if (archive->standby)
		print_line(archive_health_standby_words, archive, archive_health_is_behind(archive));
	if (archive->archived)
		print_line(archive_health_words, archive, archive_health_is_stale(archive));
	printf("\n");
}

/** "TLS: all nodes": of the nodes that report the JSON field NAME. */
static void append_share(const json_t *nodes, const char *title, const char *name, struct buf *out)
{
	size_t known = 0, set = 0;
	for (size_t i = 0; i < json_array_size(nodes); i++) {
		const json_t *value = json_object_get(json_array_get(nodes, i), name);
		known += value != NULL;
		set += json_is_true(value);
	}
	buf_printf(out, "%s: ", title);
	if (set == 0 || set == known)
		buf_append_str(out, known == 0 ? "unknown" : set == 0 ? "off" : "on");
	else
		buf_printf(out, "on %zu of %zu nodes", set, known);
}

/** Prints nothing for a cluster that uses neither. */
static void print_encryption(const json_t *nodes)
{
	bool any = false;
	for (size_t i = 0; i < json_array_size(nodes); i++) {
		const json_t *node = json_array_get(nodes, i);
		any |= json_is_true(json_object_get(node, "tls")) ||
		       json_is_true(json_object_get(node, "encrypted_at_rest"));
	}
	if (!any)
		return;
	CLEANUP(buf_release) struct buf line = BUF_INIT;
	append_share(nodes, "TLS", "tls", &line);
	append_share(nodes, "; encryption at rest", "encrypted_at_rest", &line);
	printf("\n%s\n", buf_cstr(&line));
}

static void print_lost_writes(const struct survey *s)
{
	uint64_t lost = 0;
	for (size_t i = 0; i < s->node_count; i++) {
		if (s->answers[i])
			lost += survey_counter(s->answers[i], "held_losers");
	}
	if (lost > 0)
		printf("\n%llu held write%s did not land; kvctl ledger ls lists them with their buckets\n",
		       (unsigned long long)lost, text_plural(lost));
}

static void print_background(const struct survey *s)
{
	CLEANUP(buf_release) struct buf lines = BUF_INIT;
	for (size_t i = 0; i < s->node_count; i++) {
		CLEANUP(buf_release) struct buf tasks = BUF_INIT;
		if (!s->answers[i])
			continue;
		background_words(s->answers[i], /* before= */ NULL, &tasks);
		if (tasks.size > 0)
			buf_printf(&lines, "%s is %s\n", s->nodes[i].name, buf_cstr(&tasks));
		if (background_wait_ms(s->answers[i]) >= BACKGROUND_BEHIND_MS)
			buf_printf(&lines, "%s is falling behind with its background work; see kvctl doctor\n",
				   s->nodes[i].name);
	}
	if (lines.size > 0)
		printf("\n%s", buf_cstr(&lines));
}

static void show(struct ctl *ctl, const struct survey *s, const struct cluster_health *h)
{
	static const struct output_column columns[] = {{"NODE", "name", 0},
						       {"STATE", "state_text", 0},
						       {"ZONE", "zone", 0},
						       {"ADDRESS", "client_address", 0},
						       {"KEYS", "keys", COLUMN_RIGHT},
						       {"DATA", "data", COLUMN_RIGHT},
						       {"HINTS", "hints_pending", COLUMN_RIGHT},
						       {"DIRTY", "partitions_dirty", COLUMN_RIGHT},
						       {"VERSION", "version", 0},
						       {"UPTIME", "uptime", 0},
						       {"REGION", "region", 0}};
	CLEANUP(buf_release) struct buf words = BUF_INIT;
	cluster_health_words(h, &words);
	json_t *row = document(s, h, buf_cstr(&words));
	const struct archive_health archive = archive_health_of(s);
	set_archive(row, &archive);
	if (ctl->args.output != OUTPUT_TABLE) {
		output_one(ctl->args.output, NULL, 0, row);
		return;
	}
	print_words(h, buf_cstr(&words), &archive);
	struct output out;
	json_t *regions = json_object_get(row, "regions");
	output_begin(&out, OUTPUT_TABLE, columns, regions ? ARRAY_SIZE(columns) : ARRAY_SIZE(columns) - 1);
	size_t index;
	json_t *node;
	json_array_foreach(json_object_get(row, "nodes"), index, node) output_add(&out, json_incref(node));
	output_end(&out);
	regions_print(regions);
	zones_print(json_object_get(row, "zones"), json_array_size(regions));
	print_encryption(json_object_get(row, "nodes"));
	print_lost_writes(s);
	print_background(s);
	json_decref(row);
}

/** Nodes answer, and there is no map. */
static int show_no_cluster(struct ctl *ctl)
{
	struct cluster_health h;
	struct survey s = {0};
	cluster_health_init(&h, NULL, 0, 0);
	cluster_health_judge(&h);
	CLEANUP(buf_release) struct buf words = BUF_INIT;
	cluster_health_words(&h, &words);
	if (ctl->args.output == OUTPUT_TABLE)
		printf("%s\n", buf_cstr(&words));
	else
		output_one(ctl->args.output, NULL, 0, document(&s, &h, buf_cstr(&words)));
	return survey_exit_code(h.state);
}

int cmd_status(struct ctl *ctl)
{
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	CLEANUP(survey_release) struct survey s = {0};
	struct kv_error err;
	enum kv_status status = survey_take(ctl, &s, &err);
	if (status == KV_NOT_READY)
		return show_no_cluster(ctl);
	if (status != KV_OK)
		return ctl_fail(ctl, status == KV_DENIED ? NULL : "cannot reach any node", &err);
	CLEANUP(free_ptr) struct node_health *nodes = xcalloc(s.node_count, sizeof *nodes);
	struct cluster_health h;
	if (survey_health(ctl, &s, nodes, &h, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	show(ctl, &s, &h);
	return survey_exit_code(h.state);
}

static const char *peer_word(enum kv_peer_state state)
{
	switch (state) {
	case KV_PEER_UP:
		return "up";
	case KV_PEER_SUSPECT:
		return "suspect";
	case KV_PEER_DOWN:
		return "down";
	case KV_PEER_MYSELF:
		return "itself";
	}
	return "unknown"; /* of a newer node */
}

static json_t *hint_row(const struct survey *s, size_t keeper, const struct kv_peer_status *peer,
			const char *target)
{
	json_t *row = json_object();
	json_set_text(row, "node", s->nodes[keeper].name);
	json_set_text(row, "target", target);
	json_set_text(row, "target_state", peer_word(peer->state));
	json_set_number(row, "hints_pending", peer->hints_pending);
	json_set_number(row, "partitions_dirty", peer->partitions_dirty);
	return row;
}

int cmd_hint_ls(struct ctl *ctl)
{
	static const struct output_column columns[] = {{"NODE", "node", COLUMN_RAW},
						       {"TARGET", "target", COLUMN_RAW},
						       {"TARGET_IS", "target_state", 0},
						       {"HINTS", "hints_pending", COLUMN_RIGHT | COLUMN_RAW},
						       {"DIRTY", "partitions_dirty", COLUMN_RIGHT | COLUMN_RAW}};
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	CLEANUP(survey_release) struct survey s = {0};
	struct kv_error err;
	if (survey_take(ctl, &s, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	struct output out;
	int code = 0;
	output_begin(&out, ctl->args.output, columns, ARRAY_SIZE(columns));
	for (size_t i = 0; i < s.node_count; i++) {
		if (!s.answers[i]) {
			if (survey_is_member(&s.nodes[i]))
				code = ctl_worse(code, ctl_fail(ctl, s.nodes[i].name, &s.errors[i]));
			continue;
		}
		for (size_t j = 0; j < s.answers[i]->peer_count; j++) {
			const struct kv_peer_status *peer = &s.answers[i]->peers[j];
			size_t position = survey_position(&s, peer->node);
			bool owes = peer->hints_pending > 0 || peer->partitions_dirty > 0;
			if (position == s.node_count)
				continue;
			if (owes || (peer->state != KV_PEER_MYSELF && s.nodes[position].state != KV_NODE_REMOVED))
				output_add(&out, hint_row(&s, i, peer, s.nodes[position].name));
		}
	}
	output_end(&out);
	return code;
}
