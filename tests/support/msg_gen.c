/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/msg_gen.h"

#include "base/hash.h"
#include "proto/opcode.h"
#include "tests/support/msg_gen_parts.h"

#define BOTH_DIRECTIONS(name, ...) {OP_##name, false}, {OP_##name, true},
const struct msg_kind msg_kinds[] = {OPCODES(BOTH_DIRECTIONS)};
const size_t msg_kind_count = ARRAY_SIZE(msg_kinds);

static struct progress_marks gen_marks(struct rng *rng, struct arena *arena, uint32_t count_max)
{
	uint32_t count = length(rng, 0, count_max);
	struct progress_mark *items = allocate(arena, (count + 1) * sizeof *items);
	for (uint32_t i = 0; i < count; i++) {
		items[i].node = (node_id)rng_below(rng, NODES_MAX);
		items[i].forked = coin(rng);
		items[i].run = number(rng, 64);
		items[i].first = number(rng, 62) + 1;
		items[i].count = items[i].first + number(rng, 62);
	}
	return (struct progress_marks){items, count};
}

static void gen_hello(struct rng *rng, struct arena *arena, struct msg_hello *h)
{
	h->kind = coin(rng) ? HELLO_CLIENT : HELLO_PEER;
	h->proto_min = number32(rng) | 1;
	uint32_t proto_max = number32(rng);
	h->proto_max = MAX(h->proto_min, proto_max);
	h->features = number(rng, 64);
	h->cluster = uuid_or_none(rng);
	h->node = uuid_or_none(rng);
	h->index = node(rng);
	h->incarnation = number(rng, 64);
	h->boot_nonce = number(rng, 64);
	h->marks = gen_marks(rng, arena, HELLO_MARKS_MAX);
	h->name = bytes(rng, arena, 0, NAME_SIZE_MAX);
	h->peer_address = bytes(rng, arena, 0, ADDRESS_SIZE_MAX);
	h->http_address = bytes(rng, arena, 0, ADDRESS_SIZE_MAX);
	h->redis_address = bytes(rng, arena, 0, ADDRESS_SIZE_MAX);
	h->map_epoch = number(rng, 64);
	h->frame_size_max = number32(rng);
	h->window = number32(rng);
	h->span_us = number32(rng);
	h->region = number32(rng);
	h->shards = number32(rng);
	h->auth_mechanisms = bytes(rng, arena, 0, AUTH_MECHANISMS_SIZE_MAX);
	h->status = status(rng);
	h->message = bytes(rng, arena, 0, MESSAGE_SIZE_MAX);
	h->user = bytes(rng, arena, 0, NAME_SIZE_MAX);
}

static void gen_usage(struct rng *rng, struct arena *arena, struct msg_usage *u)
{
	u->total = coin(rng);
	u->quotas_only = coin(rng);
	u->core = (uint32_t)rng_below(rng, SHARDS_MAX);
	u->status = (enum kv_status)rng_below(rng, KV_VERSION + 1);
	u->message = bytes(rng, arena, 0, MESSAGE_SIZE_MAX);
	u->partitions = (uint32_t)rng_below(rng, PARTITIONS_MAX + 1);
	u->estimated = coin(rng);
	u->rows = bytes(rng, arena, 0, (size_t)BUCKETS_MAX * USAGE_ROW_SIZE);
	u->rows.size -= u->rows.size % USAGE_ROW_SIZE;
	u->unlanded = bytes(rng, arena, 0, (size_t)BUCKETS_MAX * USAGE_ROW_SIZE);
	u->unlanded.size -= u->unlanded.size % USAGE_ROW_SIZE;
}

static void gen_feed(struct rng *rng, struct arena *arena, struct msg_feed *f)
{
	f->bucket = coin(rng) ? number32(rng) : FEED_ALL_BUCKETS;
	f->core = (uint32_t)rng_below(rng, SHARDS_MAX);
	f->after = number(rng, 64);
	f->from_now = coin(rng);
	f->waits = coin(rng);
	f->prefix = bytes(rng, arena, 0, KEY_SIZE_MAX);
	f->cores = (uint32_t)rng_below(rng, SHARDS_MAX + 1);
	f->floor = number(rng, 64);
	f->upto = number(rng, 64);
	f->drained = coin(rng);
	f->notes = bytes(rng, arena, 0, FEED_NOTES_SIZE_MAX);
}

static void gen_channel(struct rng *rng, struct arena *arena, struct msg_channel *c)
{
	c->kind = (uint32_t)rng_below(rng, TOPIC_KINDS);
	c->name = bytes(rng, arena, 0, KEY_SIZE_MAX);
	c->value = bytes(rng, arena, 0, 2000);
	c->run = number(rng, 64);
	c->sequence = number(rng, 64);
	c->count = number(rng, 64);
	c->truncated = coin(rng);
}

static void gen_archive(struct rng *rng, struct arena *arena, struct msg_archive *a)
{
	a->work = (enum archive_work)rng_below(rng, ARCHIVE_WORKS);
	a->token = number32(rng);
	a->standby_token = number32(rng);
	a->progress.mark_ms = number(rng, 64);
	a->progress.reported_ms = number(rng, 64);
	a->progress.unlocked = number32(rng);
	a->progress.standby_first = number32(rng);
	a->progress.standby_mark_ms = number(rng, 64);
	a->status = coin(rng) ? KV_OK : KV_CONDITION_FAILED;
	a->message = bytes(rng, arena, 0, MESSAGE_SIZE_MAX);
	a->archived = coin(rng);
	a->locked = coin(rng);
	a->standby = coin(rng);
	a->interval_ms = number32(rng);
	a->since_ms = number(rng, 64);
	a->now_ms = number(rng, 64);
	a->archiver = bytes(rng, arena, 0, ARCHIVE_NAME_MAX);
	a->source = bytes(rng, arena, 0, ARCHIVE_NAME_MAX);
}

static void gen_catalog_export(struct rng *rng, struct arena *arena, struct msg_catalog_export *e)
{
	e->version = number(rng, 64);
	e->map_epoch = number(rng, 64);
	e->offset = number32(rng);
	e->status = coin(rng) ? KV_OK : KV_NOT_READY;
	e->message = bytes(rng, arena, 0, MESSAGE_SIZE_MAX);
	e->size = number32(rng);
	e->hash = number(rng, 64);
	e->text = bytes(rng, arena, 0, 4096);
}

static void gen_mark(struct rng *rng, struct msg_mark *k)
{
	k->core = (uint32_t)rng_below(rng, SHARDS_MAX);
	k->pause_ms = (uint32_t)rng_below(rng, MARK_PAUSE_MAX_US / USEC_PER_MSEC + 1);
	k->committing = coin(rng);
	k->releasing = coin(rng);
	k->held = coin(rng);
	k->locked = coin(rng);
	k->locks = number(rng, 64);
	k->noted = number(rng, 64);
}

static void gen_auth(struct rng *rng, struct arena *arena, struct msg_auth *a)
{
	a->user = bytes(rng, arena, 0, NAME_SIZE_MAX);
	a->password = bytes(rng, arena, 0, PASSWORD_SIZE_MAX);
	a->status = status(rng);
	a->message = bytes(rng, arena, 0, MESSAGE_SIZE_MAX);
	a->retry_after_ms = number32(rng);
	a->enabled = coin(rng);
	a->by_certificate = coin(rng);
	a->roles = bytes(rng, arena, 0, AUTH_ROLES_SIZE_MAX);
}

static struct trace_context trace(struct rng *rng)
{
	return (struct trace_context){
		.trace_hi = number(rng, 64),
		.trace_lo = number(rng, 64),
		.span = number(rng, 64),
		.sampled = coin(rng),
	};
}

static void gen_step(struct rng *rng, struct arena *arena, bool is_first, struct txn_step *s)
{
	s->kind = (enum step_kind)rng_between(rng, STEP_CHECK, STEP_UPDATE);
	s->bucket = number32(rng);
	s->key = bytes(rng, arena, 1, KEY_SIZE_MAX);
	s->update.if_match = coin(rng);
	s->value = s->update.if_match || s->kind == STEP_UPDATE ? bytes(rng, arena, 0, 4096) : slice_of(NULL, 0);
	s->update.match_size = s->update.if_match ? (uint32_t)s->value.size : 0;
	s->has_expected = coin(rng);
	s->expected = s->has_expected ? version(rng) : (struct version){0};
	s->still_absent = s->has_expected && coin(rng);
	s->if_present = coin(rng);
	s->optional = coin(rng);
	s->chained = !is_first && coin(rng);
	if (s->kind != STEP_UPDATE)
		return;
	s->update.action = (enum update_action)rng_between(rng, UPDATE_KEEP, UPDATE_INCR_FLOAT);
	s->copies = !is_first && s->update.action == UPDATE_SET && s->value.size == s->update.match_size;
	s->delta = (int64_t)number(rng, 64);
	s->ttl_ms = s->copies ? 0 : number(rng, 47);
	s->fence = number(rng, 64);
	s->update.manner = number32(rng);
	s->update.expires_ms = s->copies ? 0 : number(rng, 47);
	s->update.offset = number32(rng);
	s->type = s->copies ? VALUE_STRING : (enum value_type)rng_below(rng, VALUE_TYPE_COUNT);
	s->update.if_ttl = number32(rng);
	s->update.keep_ttl = !s->copies && coin(rng);
	s->update.want_old = coin(rng);
}

static void gen_txn(struct rng *rng, struct arena *arena, struct msg_txn *txn)
{
	txn->count = length(rng, 1, 100); /* many more would not fit in the arena */
	struct txn_step *steps = allocate(arena, txn->count * sizeof *steps);
	for (uint32_t i = 0; i < txn->count; i++)
		gen_step(rng, arena, i == 0, &steps[i]);
	txn->steps = steps;
}

static void gen_txn_result(struct rng *rng, struct arena *arena, struct msg_txn_result *txn)
{
	txn->failed = number32(rng);
	txn->count = length(rng, 1, 1000);
	struct step_result *results = allocate(arena, txn->count * sizeof *results);
	for (uint32_t i = 0; i < txn->count; i++)
		results[i] =
			(struct step_result){.status = status(rng),
					     .refusal = (enum update_refusal)rng_below(rng, REFUSAL_TOO_LARGE + 1),
					     .existed = coin(rng),
					     .skipped = coin(rng),
					     .type = (enum value_type)rng_below(rng, VALUE_TYPE_COUNT),
					     .version = version(rng),
					     .expires_ms = number(rng, 64),
					     .value = bytes(rng, arena, 0, 256)};
	txn->results = results;
}

static void gen_request(struct rng *rng, struct arena *arena, uint16_t opcode, struct msg_request *r)
{
	r->bucket = number32(rng);
	r->key = bytes(rng, arena, opcode_has(opcode, HAS_KEY) ? 1 : 0, KEY_SIZE_MAX);
	r->value = opcode_has(opcode, HAS_VALUE) ? bytes(rng, arena, 0, 1u << 16) : slice_of(NULL, 0);
	r->value_hash = coin(rng) ? hash64(r->value) : 0;
	r->level = (enum msg_level)rng_between(rng, LEVEL_DEFAULT, LEVEL_STRONG);
	r->acks = (enum msg_acks)rng_between(rng, ACKS_DEFAULT, ACKS_LAST);
	r->region = number32(rng);
	r->replies = (enum msg_replies)rng_between(rng, REPLIES_DEFAULT, REPLIES_LAST);
	r->replies_open = coin(rng);
	r->deadline_ms = (uint32_t)rng_between(rng, 0, DEADLINE_MAX_MS);
	r->staleness_ms = number32(rng);
	r->rid = request_id(rng);
	r->t0 = number(rng, 64);
	r->attempt = number32(rng);
	r->ttl_ms = number(rng, 47);
	r->fence = number(rng, 64);
	r->has_expected = coin(rng);
	if (r->has_expected)
		r->expected = version(rng);
	r->has_expected_hash = coin(rng);
	if (r->has_expected_hash)
		r->expected_hash = number(rng, 64);
	r->if_present = coin(rng);
	r->delta = (int64_t)number(rng, 64);
	r->session = bytes(rng, arena, 0, SESSION_TOKEN_SIZE_MAX);
	r->trace = trace(rng);
	r->timeline_wanted = coin(rng);
	r->receipt_wanted = coin(rng);
	r->forwarded = coin(rng);
	r->after = coin(rng) ? rng_next(rng) : 0;
	r->no_sync = coin(rng);
	r->partition = (uint16_t)rng_below(rng, PARTITIONS_MAX);
	r->cursor = bytes(rng, arena, 0, CURSOR_SIZE_MAX);
	r->prefix = bytes(rng, arena, 0, KEY_SIZE_MAX);
	r->limit = length(rng, 0, SCAN_ITEMS_MAX);
	r->raw = coin(rng);
	r->typed = coin(rng);
	r->large = coin(rng) ? LARGE_OMIT : LARGE_REFUSE;
	r->recallable = coin(rng);
	r->type = (enum value_type)rng_below(rng, VALUE_TYPE_COUNT);
	r->update.action = (enum update_action)rng_below(rng, UPDATE_INCR_FLOAT + 1);
	r->update.expires_ms = number(rng, 47);
	r->update.offset = number32(rng);
	r->update.match_size = (uint32_t)rng_below(rng, r->value.size + 1);
	r->update.if_ttl = number32(rng);
	r->update.if_match = coin(rng);
	r->update.keep_ttl = coin(rng);
	r->update.want_old = coin(rng);
	if (opcode == OP_TXN)
		gen_txn(rng, arena, &r->txn);
	r->defaults = number(rng, 64);
	r->all_buckets = coin(rng);
	r->range.from = bytes(rng, arena, 0, KEY_SIZE_MAX);
	r->range.to = bytes(rng, arena, 0, KEY_SIZE_MAX);
	r->range.reverse = coin(rng);
	r->range.keys_only = coin(rng);
	r->range.partitions = bytes(rng, arena, 0, PARTITIONS_MAX / 8);
	r->watch.id = number(rng, 64);
	r->watch.mark = number(rng, 64);
	r->fences = coin(rng);
	r->available = coin(rng);
	r->may_hold = coin(rng);
	r->searching = coin(rng);
	r->apart = coin(rng);
	r->minds_locks = coin(rng);
	r->chain.id = number(rng, 64);
	r->chain.index = number32(rng);
	r->window_ms = number32(rng);
	r->hold = (enum msg_hold)rng_between(rng, opcode == OP_HOLD, HOLD_REST);
	r->head = r->prefix;
	r->update.manner = number32(rng);
	r->standby_token = number32(rng);
	r->watch.initial = coin(rng);
	r->watch.one_key = coin(rng);
}

static void gen_receipt(struct rng *rng, struct msg_receipt *r)
{
	r->asked = (enum msg_level)rng_between(rng, LEVEL_DEFAULT, LEVEL_STRONG);
	r->achieved = (enum msg_level)rng_between(rng, LEVEL_DEFAULT, LEVEL_STRONG);
	r->version = version(rng);
	r->epoch = number(rng, 64);
	r->acks = number32(rng);
	r->hinted = number32(rng);
	r->rounds = number32(rng);
	r->replies = (enum msg_replies)rng_between(rng, REPLIES_DEFAULT, REPLIES_LAST);
	r->staleness_ms = number32(rng);
	r->repaired = coin(rng);
	r->available = coin(rng);
	r->no_sync = coin(rng);
	r->replica_count = (uint32_t)rng_between(rng, 0, ROW_MAX);
	for (uint32_t i = 0; i < r->replica_count; i++) {
		r->replicas[i].node = node(rng);
		r->replicas[i].ver = version(rng);
		r->replicas[i].status = status(rng);
	}
}

static void gen_timeline(struct rng *rng, struct arena *arena, struct msg_timeline *t)
{
	t->context = (struct trace_context){
		.trace_hi = number(rng, 64),
		.trace_lo = number(rng, 64) | 1,
		.span = number(rng, 64),
	};
	t->span = number(rng, 64);
	t->node = node(rng);
	t->opcode = (uint16_t)number(rng, 16);
	t->level = (enum msg_level)rng_between(rng, LEVEL_DEFAULT, LEVEL_STRONG);
	t->partition = (uint16_t)rng_below(rng, PARTITIONS_MAX);
	t->epoch = number(rng, 64);
	t->ballot = version(rng);
	t->rounds = number32(rng);
	t->replies = (enum msg_replies)rng_between(rng, REPLIES_DEFAULT, REPLIES_LAST);
	t->status = status(rng);
	t->in_doubt = coin(rng);
	t->took_us = number(rng, 64);
	t->left_out = number32(rng);
	t->span_count = length(rng, 1, TIMELINE_SPANS_MAX);
	struct timeline_span *spans = allocate(arena, t->span_count * sizeof *spans);
	for (uint32_t i = 0; i < t->span_count; i++) {
		spans[i] = (struct timeline_span){
			.kind = (enum span_kind)number32(rng),
			.parent = (uint32_t)rng_below(rng, MAX(i, 1u)),
			.node = node(rng),
			.peer = node(rng),
			.start_us = number(rng, 64),
			.took_us = number(rng, 64),
			.open = coin(rng),
			.result = number32(rng),
		};
	}
	t->spans = spans;
}

static struct client_rows gen_client_rows(struct rng *rng, struct arena *arena)
{
	uint32_t count = length(rng, 0, CLIENTS_BUSIEST);
	struct client_row *rows = allocate(arena, (count + 1) * sizeof *rows);
	for (uint32_t i = 0; i < count; i++) {
		rows[i].id = number(rng, 64);
		rows[i].redis = coin(rng);
		rows[i].address = bytes(rng, arena, 0, CLIENT_TEXT_SIZE_MAX);
		rows[i].name = bytes(rng, arena, 0, CLIENT_NAME_SIZE_MAX);
		rows[i].user = bytes(rng, arena, 0, CLIENT_TEXT_SIZE_MAX);
		rows[i].command = bytes(rng, arena, 0, CLIENT_TEXT_SIZE_MAX);
		rows[i].age_ms = number(rng, 64);
		rows[i].idle_ms = number(rng, 64);
		rows[i].requests = number(rng, 64);
		rows[i].rate = number(rng, 64);
	}
	return (struct client_rows){count, rows};
}

static void gen_client_query(struct rng *rng, struct arena *arena, struct msg_client_query *m)
{
	m->id = number(rng, 64);
	m->address = bytes(rng, arena, 0, CLIENT_TEXT_SIZE_MAX);
	m->name = bytes(rng, arena, 0, CLIENT_NAME_SIZE_MAX);
	m->user = bytes(rng, arena, 0, CLIENT_TEXT_SIZE_MAX);
	m->cursor = number(rng, 64);
}

static void gen_clients(struct rng *rng, struct arena *arena, struct msg_clients *m)
{
	m->status = status(rng);
	m->message = bytes(rng, arena, 0, MESSAGE_SIZE_MAX);
	m->rows = gen_client_rows(rng, arena);
	m->cursor = number(rng, 64);
	m->killed = number(rng, 64);
}

static void gen_node_report(struct rng *rng, struct arena *arena, struct msg_node_report *m)
{
	m->version = bytes(rng, arena, 0, NAME_SIZE_MAX);
	m->cpu_milli = number(rng, 64);
	m->memory_bytes = number(rng, 64);
	m->connections = number(rng, 64);
	m->connections_max = number(rng, 64);
	m->rate = number(rng, 64);
	m->counted = coin(rng);
	m->keys = number(rng, 64);
	m->data_bytes = number(rng, 64);
	m->busiest = gen_client_rows(rng, arena);
}

static void gen_traces(struct rng *rng, struct arena *arena, struct msg_traces *t)
{
	t->status = status(rng);
	t->count = length(rng, 0, 20);
	struct kept_timeline *traces = allocate(arena, t->count * sizeof *traces);
	for (uint32_t i = 0; i < t->count; i++) {
		struct msg_timeline *timeline = allocate(arena, sizeof *timeline);
		gen_timeline(rng, arena, timeline);
		traces[i] =
			(struct kept_timeline){.wall_us = number(rng, 64), .slow = coin(rng), .timeline = timeline};
		traces[i].client = bytes(rng, arena, 0, CLIENT_LABEL_SIZE);
	}
	t->traces = traces;
}

static void gen_page(struct rng *rng, struct arena *arena, struct msg_result *r)
{
	r->item_count = length(rng, 0, SCAN_ITEMS_MAX);
	struct scan_item *items = allocate(arena, r->item_count * sizeof *items);
	bool many = r->item_count > 100;
	for (uint32_t i = 0; i < r->item_count; i++) {
		struct scan_item *item = &items[i];
		item->key = bytes(rng, arena, 1, many ? 64 : KEY_SIZE_MAX);
		item->tombstone = rng_chance(rng, 100000);
		item->value = item->tombstone ? slice_of(NULL, 0) : bytes(rng, arena, 0, many ? 256 : 1u << 14);
		item->ver = version(rng);
		item->org = coin(rng) ? item->ver : version(rng);
		item->expires_ms = number(rng, 64);
		item->value_hash = number(rng, 64);
		item->weak = coin(rng);
		item->type = (enum value_type)rng_below(rng, VALUE_TYPE_COUNT);
		item->strong = coin(rng);
		item->cause = number32(rng);
		item->kept = coin(rng);
		item->read = version(rng);
		item->bucket = number32(rng);
		item->event = number32(rng);
		item->fence = number(rng, 64);
		item->full_size = number(rng, 64);
	}
	r->items = items;
	r->all_buckets = coin(rng);
	r->cursor = bytes(rng, arena, 0, CURSOR_SIZE_MAX);
}

static void gen_result(struct rng *rng, struct arena *arena, uint16_t opcode, struct msg_result *r)
{
	r->status = status(rng);
	r->in_doubt = coin(rng);
	r->update.refusal = (enum update_refusal)rng_below(rng, REFUSAL_TOO_LARGE + 1);
	r->update.existed = coin(rng);
	r->update.lost = coin(rng);
	r->fence = number(rng, 64);
	r->value_size = number32(rng);
	r->retry_after_ms = number32(rng);
	r->message = bytes(rng, arena, 0, MESSAGE_SIZE_MAX);
	r->version = version(rng);
	r->value_hash = number(rng, 64);
	r->expires_ms = number(rng, 64);
	r->defaults = number(rng, 64);
	r->try_other = coin(rng);
	r->held = coin(rng);
	r->can_hold = coin(rng);
	r->busy = coin(rng);
	r->type = (enum value_type)rng_below(rng, VALUE_TYPE_COUNT);
	r->outcome = (enum msg_outcome)rng_between(rng, OUTCOME_NONE, OUTCOME_EXPIRED);
	r->staleness_ms = number32(rng);
	r->row_count = (uint16_t)rng_between(rng, 0, ROW_MAX);
	for (uint16_t i = 0; i < r->row_count; i++)
		r->row[i] = (node_id)number(rng, 16);
	r->session = bytes(rng, arena, 0, SESSION_TOKEN_SIZE_MAX);
	if (coin(rng)) {
		struct msg_receipt *receipt = allocate(arena, sizeof *receipt);
		gen_receipt(rng, receipt);
		r->receipt = receipt;
	}
	if (rng_chance(rng, 200000)) {
		struct msg_timeline *timeline = allocate(arena, sizeof *timeline);
		gen_timeline(rng, arena, timeline);
		r->timeline = timeline;
	}
	if (opcode_has_page(opcode))
		gen_page(rng, arena, r);
	else if (opcode == OP_TXN)
		gen_txn_result(rng, arena, &r->txn);
	else if (opcode_is_client(opcode) || opcode == OP_PING || opcode == OP_SCRIPT_FIND ||
		 opcode == OP_READ_MANY || opcode == OP_LOCK || opcode == OP_APPLY)
		r->value = bytes(rng, arena, 0, 1u << 16);
	else if (opcode == OP_CLUSTER_CHANGE)
		r->value = bytes(rng, arena, 0, TOKEN_SIZE_MAX);
}

/** STORED: as ACCEPT, COPY and PUSH carry it, with its value unless a tombstone. */
static void gen_record(struct rng *rng, struct arena *arena, bool stored, struct record *r)
{
	r->ver = stored ? version_not_zero(rng) : version(rng);
	r->org = coin(rng) ? r->ver : version(rng);
	r->weak = coin(rng);
	r->tombstone = coin(rng);
	r->strong = coin(rng);
	bool absent = r->ver.hlc == 0 && r->ver.id == 0;
	r->has_value = !r->tombstone && !absent && (stored || coin(rng));
	r->lacks_lineage = !stored && !absent && !r->has_value && coin(rng);
	r->rid = request_id(rng);
	r->result = number(rng, 64);
	r->type = (enum value_type)rng_below(rng, VALUE_TYPE_COUNT);
	r->expires_ms = number(rng, 64);
	r->fence = number(rng, 64);
	r->value_hash = number(rng, 64);
	r->value_size = (uint32_t)number(rng, 24);
	r->lin_floor = version(rng);
	if (coin(rng))
		r->life = (struct record_life){number(rng, 64), number(rng, 64), number(rng, 64), number(rng, 64),
					       slice_str("a mark, 16 bytes")};
	if (r->has_value) {
		r->value = bytes(rng, arena, 0, 1u << 16);
		r->value_size = (uint32_t)r->value.size;
	}
	r->lin_count = (uint32_t)rng_between(rng, 0, coin(rng) ? 2 : LIN_MAX);
	struct lineage *lin = allocate(arena, r->lin_count * sizeof *lin);
	for (uint32_t i = 0; i < r->lin_count; i++)
		lin[i] = (struct lineage){.ver = version(rng), .rid = request_id(rng), .result = number(rng, 64)};
	r->lin = lin;
}

static uint16_t partition(struct rng *rng)
{
	return rng_chance(rng, 50000) ? PARTITION_META : (uint16_t)rng_below(rng, PARTITIONS_MAX);
}

static void gen_replica(struct rng *rng, struct arena *arena, uint16_t opcode, struct msg_replica *r)
{
	r->partition = partition(rng);
	r->bucket = number32(rng);
	r->key = bytes(rng, arena, 1, KEY_SIZE_MAX);
	r->deadline_ms = (uint32_t)rng_between(rng, 0, DEADLINE_MAX_MS);
	r->want_value = coin(rng);
	r->no_sync = coin(rng);
	r->hinted = coin(rng);
	r->keep = coin(rng);
	r->search = coin(rng);
	r->ballot = opcode == OP_PREPARE ? version_not_zero(rng) : version(rng);
	r->rid = request_id(rng);
	r->attempt_count = (uint32_t)rng_between(rng, 0, ATTEMPTS_MAX);
	struct version *attempts = allocate(arena, r->attempt_count * sizeof *attempts);
	for (uint32_t i = 0; i < r->attempt_count; i++)
		attempts[i] = version(rng);
	r->attempts = attempts;
	if (opcode_has(opcode, HAS_RECORD))
		gen_record(rng, arena, /* stored= */ true, &r->record);
	r->read_epoch = number(rng, 64);
	r->direct = coin(rng);
	r->next = version(rng);
	r->value_max = number32(rng);
	r->lineage_max = number32(rng);
	r->minds_locks = coin(rng);
	r->holder = (struct version){.hlc = rng_next(rng), .id = rng_next(rng)};
	r->offer.digest = number(rng, 64);
	r->offer.head = bytes(rng, arena, 0, 100);
	r->offer.value_size = number32(rng);
	if (opcode == OP_ACCEPT && r->record.has_value)
		r->splice = (struct msg_splice){.base = version(rng),
						.kept = (uint32_t)number(rng, 20),
						.kept_end = (uint32_t)number(rng, 20)};
	r->trace = trace(rng);
}

static void gen_answer(struct rng *rng, struct arena *arena, struct msg_replica_reply *r)
{
	r->partition = partition(rng);
	r->answer = (enum replica_answer)rng_between(rng, ANSWER_RECORD, ANSWER_LOCKED);
	if (r->answer == ANSWER_RECORD || r->answer == ANSWER_PROMISE)
		gen_record(rng, arena, /* stored= */ false, &r->record);
	r->drop_floor = version(rng);
	r->promise = version(rng);
	r->stored = version(rng);
	r->above = coin(rng);
	r->no_promise = coin(rng);
	r->no_room = coin(rng);
	r->no_base = coin(rng);
	r->offer_missed = coin(rng);
	r->is_stuck = coin(rng);
	r->out = coin(rng);
	r->memory_floor = version(rng);
	r->searched = version(rng);
	r->carrier_count = (uint32_t)rng_between(rng, 0, CARRIERS_MAX);
	struct carrier *carriers = allocate(arena, r->carrier_count * sizeof *carriers);
	for (uint32_t i = 0; i < r->carrier_count; i++)
		carriers[i] = (struct carrier){
			.copy = version(rng),
			.attempt = version(rng),
			.result = number(rng, 64),
		};
	r->carriers = carriers;
	r->config_epoch = number(rng, 64);
	r->served = (struct served_time){
		.queue_us = number32(rng),
		.disk_us = number32(rng),
		.commit_us = number32(rng),
		.sync_us = number32(rng),
	};
}

static void gen_map(struct rng *rng, struct arena *arena, struct msg_map *m)
{
	m->status = status(rng);
	m->have_epoch = number(rng, 64);
	if (coin(rng))
		return;
	struct map_desc *map = allocate(arena, sizeof *map);
	msg_gen_map(rng, arena, map);
	m->map = map;
}

static void gen_init(struct rng *rng, struct arena *arena, bool reply, struct msg_init *i)
{
	i->cluster = uuid_or_none(rng);
	i->from = (node_id)rng_below(rng, NODES_MAX);
	i->index = (node_id)rng_below(rng, NODES_MAX);
	i->from_address = bytes(rng, arena, 0, ADDRESS_SIZE_MAX);
	i->open = coin(rng);
	i->status = status(rng);
	i->message = bytes(rng, arena, 0, MESSAGE_SIZE_MAX);
	i->self.index = NODE_NONE;
	if (reply)
		i->self = msg_gen_node(rng, arena, node(rng));
}

static void gen_cluster_init(struct rng *rng, struct arena *arena, struct msg_cluster_init *c)
{
	c->name = bytes(rng, arena, 0, NAME_SIZE_MAX);
	c->partitions = coin(rng) ? 0 : PARTITIONS_MIN << rng_below(rng, 9);
	c->replicas = (uint32_t)rng_between(rng, 0, REPLICAS_MAX);
	c->deadline_ms = (uint32_t)rng_between(rng, 0, DEADLINE_MAX_MS);
	c->address_count = length(rng, 1, NODES_MAX);
	struct slice *addresses = allocate(arena, c->address_count * sizeof *addresses);
	for (uint32_t i = 0; i < c->address_count; i++)
		addresses[i] = bytes(rng, arena, 1, ADDRESS_SIZE_MAX);
	c->addresses = addresses;
	c->region_count = coin(rng) ? 0 : (uint32_t)rng_between(rng, 1, REGIONS_MAX);
	struct map_region *regions = allocate(arena, c->region_count * sizeof *regions);
	for (uint32_t i = 0; i < c->region_count; i++) {
		regions[i].name = bytes(rng, arena, 1, NAME_SIZE_MAX);
		regions[i].replicas = (uint32_t)rng_between(rng, 0, REPLICAS_MAX);
	}
	c->regions = regions;
}

static void gen_rate_report(struct rng *rng, struct arena *arena, struct msg_rate_report *ret)
{
	uint32_t count = length(rng, 0, RATE_USES_MAX);
	struct rate_use *uses = allocate(arena, (count + 1) * sizeof *uses);
	for (uint32_t i = 0; i < count; i++) {
		uses[i].id = number(rng, 64);
		uses[i].rate = number32(rng) | 1;
		uses[i].used = number32(rng);
		uses[i].balance = (int64_t)number(rng, 64);
	}
	*ret = (struct msg_rate_report){.count = count, .uses = uses};
}

static void gen_status(struct rng *rng, struct arena *arena, struct msg_status *s)
{
	s->status = status(rng);
	s->message = bytes(rng, arena, 0, MESSAGE_SIZE_MAX);
	s->cluster = uuid_or_none(rng);
	s->node = uuid_or_none(rng);
	s->index = node(rng);
	s->incarnation = number(rng, 64);
	s->map_epoch = number(rng, 64);
	s->uptime_ms = number(rng, 64);
	s->shards = number32(rng);
	s->ready = coin(rng);
	s->version = bytes(rng, arena, 0, NAME_SIZE_MAX);
	s->name = bytes(rng, arena, 0, NAME_SIZE_MAX);
	s->peer_count = length(rng, 0, NODES_MAX);
	struct status_peer *peers = allocate(arena, s->peer_count * sizeof *peers);
	for (uint32_t i = 0; i < s->peer_count; i++)
		peers[i] = (struct status_peer){
			.index = node(rng),
			.state = (uint32_t)rng_between(rng, 1, 4),
			.round_trip_us = number(rng, 64),
			.hints_pending = number(rng, 64),
			.partitions_dirty = number32(rng),
			.link_bad = coin(rng),
			.degraded = coin(rng),
			.health = number32(rng),
			.disk_p99_us = number32(rng),
			.disk_free_pct = number32(rng),
			.disk_low = coin(rng),
		};
	s->peers = peers;
	s->counter_count = length(rng, 0, STATUS_COUNTERS_MAX);
	struct status_counter *counters = allocate(arena, s->counter_count * sizeof *counters);
	for (uint32_t i = 0; i < s->counter_count; i++) {
		counters[i].name = bytes(rng, arena, 1, NAME_SIZE_MAX);
		counters[i].value = number(rng, 64);
	}
	s->counters = counters;
}

void msg_gen(struct rng *rng, struct msg_kind kind, struct arena *arena, struct msg *ret)
{
	memset(ret, 0, sizeof *ret);
	ret->opcode = kind.opcode;
	ret->reply = kind.reply;
	ret->id = number(rng, 64);
	ret->hlc = number(rng, 64);
	ret->epoch = number(rng, 64);
	ret->shard = number32(rng);
	switch (opcode_body(kind.opcode, kind.reply)) {
	case BODY_NONE:
		return;
	case BODY_HELLO:
		gen_hello(rng, arena, &ret->hello);
		return;
	case BODY_REQUEST:
		gen_request(rng, arena, kind.opcode, &ret->request);
		return;
	case BODY_AUTH:
		gen_auth(rng, arena, &ret->auth);
		return;
	case BODY_CHANNEL:
		gen_channel(rng, arena, &ret->channel);
		break;
	case BODY_FEED:
		gen_feed(rng, arena, &ret->feed);
		return;
	case BODY_ARCHIVE:
		gen_archive(rng, arena, &ret->archive);
		return;
	case BODY_CATALOG_EXPORT:
		gen_catalog_export(rng, arena, &ret->catalog_export);
		return;
	case BODY_MARK:
		gen_mark(rng, &ret->mark);
		return;
	case BODY_USAGE:
		gen_usage(rng, arena, &ret->usage);
		return;
	case BODY_CLIENT_QUERY:
		gen_client_query(rng, arena, &ret->client_query);
		return;
	case BODY_CLIENTS:
		gen_clients(rng, arena, &ret->clients);
		return;
	case BODY_NODE_REPORT:
		gen_node_report(rng, arena, &ret->node_report);
		return;
	case BODY_TRACE_QUERY:
		ret->trace_query.trace_hi = number(rng, 64);
		ret->trace_query.trace_lo = number(rng, 64);
		return;
	case BODY_TRACES:
		gen_traces(rng, arena, &ret->traces);
		return;
	case BODY_RESULT:
		gen_result(rng, arena, kind.opcode, &ret->result);
		return;
	case BODY_REPLICA:
		gen_replica(rng, arena, kind.opcode, &ret->replica);
		return;
	case BODY_ANSWER:
		gen_answer(rng, arena, &ret->answer);
		return;
	case BODY_HEARTBEAT:
		ret->heartbeat = (struct msg_heartbeat){
			.seq = number(rng, 64),
			.sent_us = number(rng, 64),
			.incarnation = number(rng, 64),
			.map_epoch = number(rng, 64),
			.health = (uint32_t)rng_between(rng, 0, 7),
			.queue_us = number32(rng),
			.disk_p99_us = number32(rng),
			.disk_free_pct = (uint32_t)rng_between(rng, 0, 100),
			.disk_low = coin(rng),
			.stored_hlc = number(rng, 64),
			.shards = number32(rng),
			.drained = coin(rng),
			.quorum_us = number32(rng),
			.secret = {{number(rng, 64), number(rng, 64)}, number(rng, 64)},
			.disk_read_us = number32(rng),
			.offer_was_wrong = coin(rng),
			.has_bad_link = coin(rng),
			.stopping = coin(rng),
			.disk_stalled = rng_below(rng, 2),
			.starting = rng_below(rng, 2),
			.building = coin(rng),
			.watermark.on_quorum = number(rng, 64),
			.watermark.on_all = number(rng, 64),
			.watermark.left_epoch = number(rng, 64),
			.holds_nothing = rng_below(rng, 2),
			.lock_age_ms = number32(rng),
			.core = number32(rng),
			.backlog.count = (uint32_t)rng_between(rng, 0, PING_BACKLOG_MAX),
		};
		for (uint32_t i = 0; i < ret->heartbeat.backlog.count; i++) {
			ret->heartbeat.backlog.items[i].target = number32(rng);
			ret->heartbeat.backlog.items[i].pending = number32(rng);
		}
		return;
	case BODY_HINT:
		ret->hint = (struct msg_hint){
			.pending = number(rng, 64),
			.granted = number32(rng),
			.pace_ms = number32(rng),
			.mark = coin(rng),
		};
		if (ret->hint.mark) {
			ret->hint.partition = (uint16_t)rng_between(rng, 0, PARTITIONS_MAX - 1);
			ret->hint.target = (node_id)rng_between(rng, 0, NODES_MAX - 1);
		}
		return;
	case BODY_MAP:
		gen_map(rng, arena, &ret->map);
		return;
	case BODY_INIT:
		gen_init(rng, arena, kind.reply, &ret->init);
		return;
	case BODY_CLUSTER_INIT:
		gen_cluster_init(rng, arena, &ret->cluster_init);
		return;
	case BODY_PROGRESS:
		ret->progress.marks = gen_marks(rng, arena, PROGRESS_MARKS_MAX);
		ret->progress.stored = coin(rng);
		return;
	case BODY_RATE_REPORT:
		gen_rate_report(rng, arena, &ret->rate_report);
		return;
	case BODY_STATUS:
		gen_status(rng, arena, &ret->status);
		return;
	default:
		msg_gen_change(rng, arena, ret);
	}
}
