/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/inspect/checkup.h"

#include <kv/catalog.h>
#include <poll.h>

#include "base/clock.h"
#include "base/hlc.h"
#include "cli/cluster/background.h"
#include "cli/cluster/change.h"
#include "cli/cluster/cluster_time.h"
#include "cli/cluster/each_node.h"
#include "cli/text/text.h"
#include "health/first_start.h"

enum { BETWEEN_LOOKS_MS = 1000 };

struct asking {
	struct ctl *ctl;
	struct checkup *checkup;
};

static void ask(void *arg, size_t i)
{
	const struct asking *asking = arg;
	struct ctl *ctl = asking->ctl;
	const struct survey *s = &asking->checkup->first;
	struct checkup_node *n = &asking->checkup->asked[i];
	if (!s->answers[i])
		return;
	struct kv_settings *settings = NULL;
	if (kv_settings_get(ctl->client, s->nodes[i].uuid, ctl_timeout_ms(ctl), &settings, NULL) == KV_OK)
		n->settings = settings;
	n->repair_known = repair_ask_node(ctl, &s->nodes[i], KV_REPAIR_ASK, &n->repair, NULL) == KV_OK;
}

/* ---- Settings ---- */

static const char *setting(const struct checkup_node *n, const char *name)
{
	for (size_t i = 0; n->settings && i < n->settings->count; i++) {
		if (strcmp(n->settings->settings[i].name, name) == 0)
			return n->settings->settings[i].value;
	}
	return NULL;
}

static void append_setting(struct buf *out, const char *name, const char *value)
{
	buf_printf(out, "%s%s=%s", out->size ? ", " : "", name, value);
}

static bool redis_needs_no_certificate(const struct checkup_node *n)
{
	const char *address = setting(n, "listen.redis"), *required = setting(n, "tls.redis_client_auth");
	return address && *address && strcmp(address, "off") != 0 && required && strcmp(required, "false") == 0;
}

static void fill_settings(struct checkup_node *asked, bool users_enabled, struct doctor_node *n)
{
	uint64_t number;
	n->settings_known = asked->settings != NULL;
	n->settings = asked->settings;
	for (size_t i = 0; asked->settings && i < asked->settings->count; i++) {
		const struct kv_setting *s = &asked->settings->settings[i];
		if (strncmp(s->name, "test.", 5) == 0 && strcmp(s->value, s->fallback) != 0)
			append_setting(&asked->test_settings, s->name, s->value);
		if (s->waits)
			append_setting(&asked->waiting_settings, s->name, s->waits);
	}
	const char *insecure = setting(asked, "insecure"), *keep = setting(asked, "deletes.keep");
	const char *certificate = setting(asked, "tls.cert_file"), *client_auth = setting(asked, "tls.client_auth");
	const char *mode = setting(asked, "tls.mode");
	bool encrypted = certificate && *certificate;
	if (!encrypted && insecure && strcmp(insecure, "true") == 0)
		n->insecure = "insecure: true";
	if (encrypted && !users_enabled && redis_needs_no_certificate(asked))
		n->insecure = "tls.redis_client_auth: false, and users are disabled";
	if (encrypted && !users_enabled && client_auth && strcmp(client_auth, "false") == 0)
		n->insecure = "tls.client_auth: false";
	if (encrypted && mode && strcmp(mode, "required") != 0)
		n->insecure = "a tls.mode that accepts unencrypted connections";
	if (keep && text_duration_ms(keep, &number))
		n->deletes_keep_ms = number;
	const char *keep_pages = setting(asked, "deletes.keep_pages");
	n->keeps_pages = keep_pages && strcmp(keep_pages, "true") == 0;
	const char *password = setting(asked, first_start_about(FIRST_START_PASSWORD)->name);
	if (password && *password && !users_enabled)
		n->ignored_settings |= 1u << FIRST_START_PASSWORD;
	n->test_settings = buf_cstr(&asked->test_settings);
	n->waiting_settings = buf_cstr(&asked->waiting_settings);
}

/* ---- Status ---- */

static uint64_t growth(const struct kv_node_status *before, const struct kv_node_status *after, const char *counter)
{
	uint64_t then = survey_counter(before, counter), now = survey_counter(after, counter);
	return before && after && now > then && before->incarnation == after->incarnation ? now - then : 0;
}

static uint64_t hints_for(const struct survey *s, uint16_t node)
{
	uint64_t sum = 0;
	for (size_t i = 0; i < s->node_count; i++) {
		for (size_t j = 0; s->answers[i] && j < s->answers[i]->peer_count; j++) {
			if (s->answers[i]->peers[j].node == node)
				sum += s->answers[i]->peers[j].hints_pending;
		}
	}
	return sum;
}

/** Who answers us and holds NODE for down. */
static const char *name_who_misses(const struct survey *s, uint16_t node)
{
	for (size_t i = 0; i < s->node_count; i++) {
		for (size_t j = 0; s->answers[i] && j < s->answers[i]->peer_count; j++) {
			const struct kv_peer_status *peer = &s->answers[i]->peers[j];
			if (peer->node == node && (peer->state == KV_PEER_DOWN || peer->link_bad))
				return s->nodes[i].name;
		}
	}
	return NULL;
}

static const char *find_awaited_region(const struct survey *s, size_t i)
{
	for (size_t peer = 0; peer < s->node_count; peer++) {
		if (survey_peer_counter(s, i, peer, "owes_region") != 0)
			return survey_region(s, peer);
	}
	return NULL;
}

static void take_certificate(const struct kv_node_status *answer, struct doctor_node *n)
{
	uint64_t place = survey_counter(answer, "certificate_ending");
	n->certificate_ends = place != 0;
	n->certificate_is_ca = place > 1;
	n->certificate_left_s = survey_counter(answer, "certificate_ending_left_s");
}

#define SLOW_START_TRIP_US (20 * USEC_PER_MSEC) /* a further round trip matters from this on */

static bool has_distant_peer(const struct kv_node_status *answer)
{
	for (size_t i = 0; i < answer->peer_count; i++) {
		if (answer->peers[i].state == KV_PEER_UP && answer->peers[i].round_trip_us >= SLOW_START_TRIP_US)
			return true;
	}
	return false;
}

static void fill_status(const struct checkup *c, size_t i, const struct kv_node_status *before,
			struct doctor_node *n)
{
	const struct kv_node_status *answer = c->second.answers[i];
	const struct kv_peer_status *myself = survey_myself(answer);
	const struct node_health *health = &c->health_nodes[i];
	n->ready = answer->ready;
	n->uptime_ms = answer->uptime_ms;
	n->version = answer->version;
	n->seen_down_by = MAX(health->seen_down_by, health->unreached_by);
	n->seen_down_by_one = name_who_misses(&c->second, c->second.nodes[i].index);
	n->awaits_region = find_awaited_region(&c->second, i);
	n->clock_known = survey_clock(&c->second, i, &n->clock_ms, &n->clock_error_ms);
	n->clock_wait_ms = health->clock_wait_ms;
	n->clock_offset_ms = survey_counter(answer, "clock_offset_ms");
	n->disk_free_pct = myself ? myself->disk_free_pct : 0;
	n->cpu_slow = health->cpu_slow;
	n->link_slow = health->link_slow;
	n->slow_start_hurts = survey_counter(answer, "tcp_slow_start") != 0 && has_distant_peer(answer);
	n->disk_slow = health->disk_slow;
	n->disk_low = health->disk_low;
	n->disk_p99_us = myself ? myself->disk_p99_us : 0;
	n->write_stopped = survey_counter(answer, "store_write_stopped") != 0 || health->writes_stalled;
	n->write_slowed = survey_counter(answer, "store_write_slowed") != 0;
	n->compaction_backlog = survey_counter(answer, "compaction_backlog_bytes");
	n->config_refused = survey_counter(answer, "config_refused") != 0;
	n->ignored_settings |= survey_counter(answer, "settings_ignored");
	n->encrypted = survey_counter(answer, "encrypted") != 0;
	n->met_foreign = survey_counter(answer, "foreign_cluster") != 0;
	n->encrypts = health->encrypts;
	n->stores_plain = health->stores_plain;
	take_certificate(answer, n);
	n->lacks_script_program = survey_counter(answer, "script_program_missing") != 0;
	n->open_files_max = survey_counter(answer, "open_files_max");
	n->connections = survey_counter(answer, "connections");
	n->connections_max = survey_counter(answer, "connections_max");
	n->memory_bound_bytes = survey_counter(answer, "memory_bound_bytes");
	n->machine_memory_bytes = survey_counter(answer, "machine_memory_bytes");
	n->connections_wanted = survey_counter(answer, "connections_wanted");
	n->hints_overflowed = growth(before, answer, "hints_overflowed");
	n->held_writes = survey_counter(answer, "held_writes");
	n->held_bytes = survey_counter(answer, "held_bytes");
	n->held_age_ms = survey_counter(answer, "held_age_ms");
	n->held_lead_ms = survey_counter(answer, "held_lead_ms");
	n->txn_writes_lost = survey_counter(answer, "txn_writes_lost");
	n->txn_locks_stuck = survey_counter(answer, "txn_locks_stuck");
	n->held_dropped = survey_counter(answer, "held_dropped");
	n->held_conflicts = survey_counter(answer, "held_conflicts");
	n->held_losers = survey_counter(answer, "held_losers");
	n->ledger_entries = survey_counter(answer, "ledger_entries");
	n->ledger_dropped = survey_counter(answer, "ledger_dropped");
	n->overloaded = growth(before, answer, "ops_overloaded");
	n->delayed = growth(before, answer, "requests_delayed");
	n->memory_waiting = MIN(survey_counter(before, "memory_waiting"), survey_counter(answer, "memory_waiting"));
	n->damaged = survey_counter(answer, "records_corrupt");
	n->data_bytes = survey_counter(answer, "trees_building") == 0 ? survey_counter(answer, "data_bytes") : 0;
	background_words(answer, before, &c->asked[i].background);
	n->background = buf_cstr(&c->asked[i].background);
	n->background_wait_ms = background_wait_ms(answer);
	n->cache_bytes_max = survey_counter(answer, "block_cache_bytes_max");
	n->cache_pinned_bytes = survey_counter(answer, "block_cache_pinned_bytes");
	n->largest_partition = (uint32_t)survey_counter(answer, "largest_partition");
	n->largest_records = survey_counter(answer, "largest_partition_records");
	n->largest_bytes = survey_counter(answer, "largest_partition_bytes");
}

static void fill_limits(const struct kv_node_status *before, const struct kv_node_status *answer,
			struct doctor_node *n)
{
	n->disk = (struct doctor_disk){.size = survey_counter(answer, "disk_size_bytes"),
				       .free = survey_counter(answer, "disk_free_bytes"),
				       .reserve = survey_counter(answer, "disk_reserve_bytes"),
				       .live = survey_counter(answer, "disk_live_bytes"),
				       .garbage = survey_counter(answer, "disk_garbage_bytes"),
				       .backups = survey_counter(answer, "disk_backup_bytes"),
				       .shared = survey_counter(answer, "disk_shared_bytes"),
				       .missing = survey_counter(answer, "disk_missing_bytes")};

	for (enum capacity_kind kind = 0; kind < CAPACITY_COUNT; kind++) {
		n->capacities[kind].used = survey_counter(answer, capacity_about(kind)->used_counter);
		n->capacities[kind].max = survey_counter(answer, capacity_about(kind)->max_counter);
	}

	n->client_certificate.client = survey_counter(answer, "client_overdue_id");
	n->client_certificate.left_s = survey_counter(answer, "client_overdue_left_s");
	n->old_password.client = survey_counter(answer, "client_password_id");
	n->old_password.left_s = survey_counter(answer, "client_password_left_s");

	n->crash_streak = survey_counter(answer, "crash_streak");
	n->restart_obstacle = survey_counter(answer, "restart_obstacle");
	n->throttled = growth(before, answer, "throttled_user") + growth(before, answer, "throttled_bucket");
	n->audit_failed = survey_counter(answer, "audit_failed");
	n->watch_resyncs = survey_counter(answer, "watch_resyncs");
}

static void fill_repair(const struct checkup *c, const struct checkup_node *asked, struct doctor_node *n)
{
	const struct repair_sum *r = &asked->repair;
	const struct survey *s = &c->second;
	n->repair_known = asked->repair_known && r->sum.partitions > 0;
	if (!n->repair_known)
		return;
	n->unverified_ms = r->sum.oldest_ms == KV_AGE_NEVER ? DOCTOR_NEVER : r->sum.oldest_ms;
	if (r->has_pair)
		n->unverified_peer = change_node_name(s->nodes, s->node_count, r->oldest.peer);
	n->building = r->sum.building;
	n->purge_blocked = r->sum.purge_blocked;
	if (r->sum.purge_blocked_by != KV_NODE_NONE)
		n->purge_blocked_by = change_node_name(s->nodes, s->node_count, r->sum.purge_blocked_by);
}

/** The answer of the first look by the node at place I of the second, whose map may be another. */
static const struct kv_node_status *answer_before(const struct checkup *c, size_t i, size_t *ret_position)
{
	*ret_position = survey_position(&c->first, c->second.nodes[i].index);
	return *ret_position < c->first.node_count ? c->first.answers[*ret_position] : NULL;
}

static bool is_reverted(const struct survey *s, uint16_t index)
{
	char name[sizeof "peer_65535_reverted"];
	snprintf(name, sizeof name, "peer_%u_reverted", index);
	for (size_t i = 0; i < s->node_count; i++) {
		if (survey_counter(s->answers[i], name) != 0)
			return true;
	}
	return false;
}

static void fill_node(struct checkup *c, size_t i, struct doctor_node *n)
{
	const struct kv_node *node = &c->second.nodes[i];
	size_t position;
	const struct kv_node_status *before = answer_before(c, i, &position);
	*n = (struct doctor_node){.name = node->name,
				  .region = c->health_nodes[i].region,
				  .answers = c->second.answers[i] != NULL,
				  .error = kv_status_name(c->second.errors[i].status),
				  .staged = node->state == KV_NODE_STAGED,
				  .replaced = c->second.errors[i].status == KV_WRONG_CLUSTER,
				  .reverted = is_reverted(&c->second, node->index),
				  .out_of_reach = c->second.out_of_reach[i],
				  .peer_address = node->peer_address,
				  .client_address = node->client_address,
				  .normal = node->state == KV_NODE_NORMAL,
				  .weight = node->weight,
				  .partitions = node->partitions,
				  .hints_pending = hints_for(&c->second, node->index),
				  .partitions_dirty = c->health_nodes[i].partitions_dirty};
	n->hints_growth = (int64_t)(n->hints_pending - hints_for(&c->first, node->index));
	if (!n->answers)
		return;
	fill_status(c, i, before, n);
	fill_limits(before, c->second.answers[i], n);
	if (position == c->first.node_count)
		return;
	fill_settings(&c->asked[position], c->users_enabled, n);
	fill_repair(c, &c->asked[position], n);
}

/* ---- The whole ---- */

static void fill_moves(struct checkup *c)
{
	struct doctor_survey *s = &c->survey;
	if (!c->moves)
		return;
	c->doctor_moves = xcalloc(c->moves->count + 1, sizeof *c->doctor_moves);
	for (size_t i = 0; i < c->moves->count; i++) {
		const struct kv_move *m = &c->moves->moves[i];
		c->doctor_moves[i] = (struct doctor_move){
			.partition = m->partition,
			.node = change_node_name(c->second.nodes, c->second.node_count, m->node),
			.retries = m->retries,
			.age_ms = m->age_ms,
			.error = m->message,
		};
	}
	s->moves = c->doctor_moves;
	s->move_count = c->moves->count;
	s->moves_waiting = c->moves->waiting;
	s->moves_paused = c->moves->paused;
}

static bool has_users(struct ctl *ctl)
{
	struct kv_login *login;
	if (kv_whoami(ctl->client, ctl_timeout_ms(ctl), &login, NULL) != KV_OK)
		return false;
	bool enabled = login->auth_enabled;
	kv_login_free(login);
	return enabled;
}

static void fill_voters(struct checkup *c)
{
	const struct cluster_health *h = &c->health;
	c->survey.voters = h->voters;
	c->survey.voters_up = h->voters_up;
	c->survey.lacks_voters = cluster_health_lacks_voters(h);
	for (size_t i = 0; i < h->node_count; i++) {
		struct zone_health zone;
		if (cluster_health_zone(h, i, &zone) && zone.members < h->members && 2 * zone.voters > h->voters)
			c->survey.voters_zone = c->second.nodes[i].zone;
	}
}

static void fill_places(struct checkup *c)
{
	const struct cluster_health *h = &c->health;
	c->survey.zones = c->zones = xcalloc(h->node_count, sizeof *c->zones);
	c->survey.regions = c->regions = xcalloc(h->node_count, sizeof *c->regions);
	for (size_t i = 0; i < h->node_count; i++) {
		struct zone_health zone;
		if (cluster_health_zone(h, i, &zone))
			c->zones[c->survey.zone_count++] =
				(struct doctor_zone){c->second.nodes[i].zone, zone.quorums};
		if (cluster_health_region(h, i, &c->regions[c->survey.region_count]))
			c->survey.region_count++;
	}
}

/** The entry in c->nodes of the member at place I of the second look. */
static const struct doctor_node *member_at(const struct checkup *c, size_t i)
{
	size_t before = 0;
	for (size_t k = 0; k < i; k++)
		before += survey_is_member(&c->second.nodes[k]);
	return &c->nodes[before];
}

static void fill_one_ways(struct checkup *c)
{
	const struct survey *s = &c->second;
	c->survey.one_ways = c->one_ways = xcalloc(s->node_count * s->node_count, sizeof *c->one_ways);
	for (size_t from = 0; from < s->node_count; from++) {
		for (size_t to = 0; survey_is_member(&s->nodes[from]) && to < s->node_count; to++) {
			if (survey_is_member(&s->nodes[to]) && survey_peer_counter(s, from, to, "one_way") != 0)
				c->one_ways[c->survey.one_way_count++] =
					(struct doctor_one_way){member_at(c, from), member_at(c, to)};
		}
	}
}

/** Leaves N as it is if the map cannot be read. */
static void fill_shards(struct ctl *ctl, const struct survey *s, size_t i, struct doctor_node *n)
{
	uint32_t shards = s->answers[i] ? s->answers[i]->shards : 0;
	if (shards < 2 || shards > s->cluster.partitions)
		return;

	CLEANUP(free_ptr) uint32_t *counts = xcalloc(shards, sizeof *counts);
	for (uint32_t p = 0; p < s->cluster.partitions; p++) {
		struct kv_location at;
		if (kv_locate_partition(ctl->client, p, &at, NULL) != KV_OK)
			return;
		for (uint32_t k = 0; k < at.node_count; k++)
			counts[p % shards] += at.nodes[k] == s->nodes[i].index;
	}

	n->shards = shards;
	n->shard_partitions_min = counts[0];
	for (uint32_t shard = 1; shard < shards; shard++)
		n->shard_partitions_min = MIN(n->shard_partitions_min, counts[shard]);
}

static void fill_survey(struct ctl *ctl, struct checkup *c)
{
	const struct survey *s = &c->second;
	size_t count = 0;
	c->nodes = xcalloc(s->node_count, sizeof *c->nodes);
	for (size_t i = 0; i < s->node_count; i++) {
		if (!survey_is_member(&s->nodes[i]))
			continue;
		fill_node(c, i, &c->nodes[count]);
		fill_shards(ctl, s, i, &c->nodes[count++]);
	}
	c->survey = (struct doctor_survey){
		.nodes = c->nodes,
		.node_count = count,
		.replicas = s->cluster.replicas,
		.partitions = s->cluster.partitions,
		.without_majority = c->health.without_quorum,
		.losable = c->health.losable,
		.staged = buf_cstr(&c->staged.words),
		.archive = archive_health_of(s),
	};
	fill_moves(c);
	fill_voters(c);
	fill_places(c);
	fill_one_ways(c);
}

/** Adds the name of bucket NUMBER, or else the number, to LIST unless it is there. CATALOG may be NULL. */
static void list_bucket(struct buf *list, const struct kv_catalog *catalog, uint32_t number)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT, all = BUF_INIT;
	for (size_t i = 0; catalog && i < catalog->bucket_count; i++) {
		if (catalog->buckets[i].number == number)
			buf_printf(&name, ", %s,", catalog->buckets[i].name);
	}
	if (name.size == 0)
		buf_printf(&name, ", %u,", number);
	buf_printf(&all, ", %s,", buf_cstr(list));
	size_t skip = list->size == 0 ? strlen(", ") : 0;
	if (!strstr(buf_cstr(&all), buf_cstr(&name)))
		buf_append(list, name.data + skip, name.size - skip - 1);
}

/** Nodes only count the held writes that did not land, so the conflict ledger has to say where they belong. */
static void find_lost_buckets(struct ctl *ctl, struct checkup *c)
{
	uint64_t lost = 0, keep_ms = UINT64_MAX;
	for (const struct doctor_node *n = c->survey.nodes; n < c->survey.nodes + c->survey.node_count; n++) {
		lost += n->held_dropped + n->held_conflicts + n->held_losers;
		keep_ms = n->held_dropped > 0 ? MIN(keep_ms, n->deletes_keep_ms) : keep_ms;
	}
	struct kv_ledger_options options = KV_LEDGER_OPTIONS_INIT;
	struct kv_ledger *ledger;
	struct kv_ledger_entry entry;
	const struct kv_catalog *catalog = c->buckets;
	options.all_buckets = true;
	options.timeout_ms = ctl_timeout_ms(ctl);
	if (lost == 0 || kv_ledger_open(ctl->client, &options, &ledger, NULL) != KV_OK)
		return;
	uint64_t now_ms = cluster_time_now_ms(&(struct cluster_time){0}, ctl);
	for (enum kv_status status; (status = kv_ledger_next(ledger, &entry, NULL)) != KV_NOT_FOUND;) {
		if (status == KV_OK && entry.cause == KV_LEDGER_BASE_CHANGED)
			list_bucket(&c->conflict_buckets, catalog, kv_ledger_bucket(ledger));
		else if (status == KV_OK && entry.cause == KV_LEDGER_LATE &&
			 now_ms - MIN(now_ms, hlc_ms(entry.version.hlc)) >= keep_ms)
			list_bucket(&c->dropped_buckets, catalog, kv_ledger_bucket(ledger));
	}
	kv_ledger_close(ledger);
	c->survey.dropped_buckets = buf_cstr(&c->dropped_buckets);
	c->survey.conflict_buckets = buf_cstr(&c->conflict_buckets);
}

static uint64_t size_of_bucket(const struct kv_usage *usage, uint32_t number)
{
	for (size_t i = 0; i < usage->count; i++) {
		if (usage->buckets[i].number == number)
			return usage->buckets[i].bytes;
	}
	return 0;
}

static void find_quotas(struct ctl *ctl, struct checkup *c)
{
	if (!c->buckets)
		return;

	struct kv_usage *usage = NULL;
	c->quotas = xcalloc(c->buckets->bucket_count + 1, sizeof *c->quotas);
	c->survey.quotas = c->quotas;
	for (size_t i = 0; i < c->buckets->bucket_count; i++) {
		const struct kv_bucket *bucket = &c->buckets->buckets[i];
		if (bucket->policy->quota_bytes == 0)
			continue;

		struct kv_error err;
		if (!usage && kv_usage_get(ctl->client, ctl_timeout_ms(ctl), &usage, &err) != KV_OK) {
			ctl_say(ctl, "warning: quotas were not checked: %s", err.message);
			return;
		}
		c->quotas[c->survey.quota_count++] =
			(struct doctor_quota){.bucket = bucket->name,
					      .bytes = {.used = size_of_bucket(usage, bucket->number),
							.max = bucket->policy->quota_bytes}};
	}
	kv_usage_free(usage);
}

enum kv_status checkup_take(struct ctl *ctl, struct checkup *ret, struct kv_error *err)
{
	*ret = (struct checkup){0};
	enum kv_status status = survey_take(ctl, &ret->first, err);
	if (status != KV_OK)
		return status;
	ret->asked = xcalloc(ret->first.node_count, sizeof *ret->asked);
	struct asking asking = {.ctl = ctl, .checkup = ret};
	each_node(ret->first.node_count, ask, &asking);
	poll(NULL, 0, BETWEEN_LOOKS_MS);
	status = survey_take(ctl, &ret->second, err);
	if (status != KV_OK)
		return status;
	ret->health_nodes = xcalloc(ret->second.node_count, sizeof *ret->health_nodes);
	status = survey_health(ctl, &ret->second, ret->health_nodes, &ret->health, err);
	if (status != KV_OK)
		return status;
	status = staged_read(ctl, /* epoch= */ 0, &ret->staged, err);
	if (status != KV_OK)
		return status;
	if (kv_moves_get(ctl->client, NULL, ctl_timeout_ms(ctl), &ret->moves, NULL) != KV_OK)
		ret->moves = NULL;
	ret->users_enabled = has_users(ctl);
	if (kv_catalog_get(ctl->client, KV_CATALOG_BUCKETS | KV_CATALOG_LOCAL, NULL, ctl_timeout_ms(ctl),
			   &ret->buckets, NULL) != KV_OK)
		ret->buckets = NULL;
	fill_survey(ctl, ret);
	find_quotas(ctl, ret);
	find_lost_buckets(ctl, ret);
	return KV_OK;
}

void checkup_release(struct checkup *c)
{
	for (size_t i = 0; c->asked && i < c->first.node_count; i++) {
		kv_settings_free(c->asked[i].settings);
		buf_release(&c->asked[i].test_settings);
		buf_release(&c->asked[i].waiting_settings);
		buf_release(&c->asked[i].background);
	}
	survey_release(&c->first);
	survey_release(&c->second);
	kv_moves_free(c->moves);
	staged_release(&c->staged);
	buf_release(&c->dropped_buckets);
	buf_release(&c->conflict_buckets);
	kv_catalog_free(c->buckets);
	free(c->quotas);
	free(c->zones);
	free(c->regions);
	free(c->one_ways);
	free(c->asked);
	free(c->health_nodes);
	free(c->nodes);
	free(c->doctor_moves);
}
