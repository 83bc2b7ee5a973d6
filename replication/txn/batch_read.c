/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/batch_read.h"

#include "replication/core/actions.h"
#include "replication/op/op.h"
#include "replication/peers/nearest.h"
#include "replication/replica/offer.h"
#include "replication/replica/read_many.h"

#define INSISTS_KEYS_MIN 64u /* checked keys from which a batch read starts again */
#define INSISTS_PAUSES   5u
#define INSISTS_KEY_US   2u  /* of the first pause, for each key; it doubles */
#define INSISTS_GRACE_US 50u /* more that a source has for each key */

struct batch_read_source {
	struct core_call call;
	struct batch_read *read;
	node_id node;
	uint16_t shard;
	uint64_t epoch; /* of the newest replica set among its keys */
	usec_t patience_us, asked_us;
	bool is_asked; /* in this round */
	size_t size;   /* of its keys */
	uint32_t count;
	uint16_t indexes[]; /* of its keys in the transaction */
};

struct batch_key {
	const struct batch_read_source *giver; /* of the value */
	bool seen;
	struct version version;        /* of every copy so far */
	uint32_t offer_at, offer_size; /* in batch_read.offers; size 0: it has none */
};

struct batch_read {
	struct txn *txn;
	batch_read_fn *done;
	uint64_t epoch;
	bool confirms;    /* see batch_read_confirm */
	bool only_checks; /* it needs no value; all keys would be costly to fall back on */
	bool allows_gaps; /* it goes on when a key is unsettled */
	bool relays;      /* this node's sources go first, and make offers */
	bool again;       /* in the second round */
	bool has_asked;   /* another core */
	bool has_loaded_own;
	bool has_own_gaps; /* this core's copies have left a key unsettled */
	uint32_t load_ms;  /* for which a source may wait for its disk */
	uint32_t insists;  /* the number of its keys if it starts again; otherwise 0 */
	uint32_t pauses;
	struct core_timer pause;
	uint32_t key_count, settled;   /* that it reads; those of them that are not unsettled */
	struct buf offers;             /* as READ_MANY carries them */
	uint32_t count, pending;       /* of the others; of the calls */
	struct batch_read_source *own; /* this core, or NULL */
	struct batch_read_source *others[BATCH_READ_SOURCES_MAX];
	struct batch_key keys[];
};

_Static_assert(TXN_KEYS_MAX <= UINT16_MAX, "a source keeps indexes of 16 bits");

static void source_free(struct node_core *core, struct batch_read_source *s)
{
	if (!s)
		return;
	call_cancel(core, &s->call);
	free(s);
}

static void drop_sources(struct node_core *core, struct batch_read *b)
{
	source_free(core, TAKE_PTR(b->own));
	while (b->count > 0)
		source_free(core, b->others[--b->count]);
	buf_release(&b->offers);
}

void batch_read_free(struct node_core *core, struct txn *txn)
{
	struct batch_read *b = TAKE_PTR(txn->batch_read);
	if (!b)
		return;
	drop_sources(core, b);
	timer_cancel(core, &b->pause);
	free(b);
}

static void unsettle(struct node_core *core, struct batch_read *b, uint32_t index)
{
	struct step_key *key = &b->txn->steps.keys[index];
	if (key->is_unsettled)
		return;

	KV_ASSERT(b->settled > 0);
	b->settled--;
	key->is_unsettled = true;
	if (!b->confirms)
		steps_forget_key(core, &b->txn->steps, key);
}

/* ---- the sources ---- */

/** The core of the replica at POSITION. NULL if that is unknown, one too many, or too far away for the deadline. */
static struct batch_read_source *source_at(struct node_core *core, struct batch_read *b, const struct place *place,
					   uint32_t position)
{
	node_id node = place->row.nodes[position];
	uint32_t shards = node == core->self ? core->config.shard_count : core->detector->peers[node].shards;
	if (shards == 0)
		return NULL;
	uint16_t shard = (uint16_t)(place->partition % shards);
	bool own = node == core->self && shard == core->config.shard;
	if (own && b->own)
		return b->own;
	for (uint32_t i = 0; i < b->count; i++) {
		if (b->others[i]->node == node && b->others[i]->shard == shard)
			return b->others[i];
	}
	usec_t patience_us =
		nearest_patience_us(core, &place->row, 1u << position, /* spared= */ 0) + BATCH_READ_GRACE_US;
	/* Two rounds in vain leave half of the time. */
	if (b->count == BATCH_READ_SOURCES_MAX || core->now.mono_us + 4 * patience_us > b->txn->deadline_us)
		return NULL;
	usec_t most_us = (b->txn->deadline_us - core->now.mono_us) / 4;
	if (node == core->self) /* a strong read would wait for the same core */
		patience_us = MIN(core->config.replica_timeout_us, most_us);
	else
		patience_us = MIN(patience_us + (usec_t)b->insists * INSISTS_GRACE_US +
					  (usec_t)b->txn->steps.key_count * BATCH_READ_KEY_GRACE_US,
				  most_us);
	struct batch_read_source *s = xmalloc(sizeof *s + b->txn->steps.key_count * sizeof s->indexes[0]);
	*s = (struct batch_read_source){.read = b, .node = node, .shard = shard, .patience_us = patience_us};
	*(own ? &b->own : &b->others[b->count++]) = s;
	return s;
}

/** Equally near replicas are chosen in the order of their row. In the order of their IDs, all keys choose the same ones. */
static void sort_row(struct row *row, node_id nodes[ROW_MAX])
{
	KV_ASSERT(row->old == row->next && row->count <= ROW_MAX);

	for (uint32_t i = 0; i < row->count; i++) {
		uint32_t at = i;
		for (; at > 0 && nodes[at - 1] > row->nodes[i]; at--)
			nodes[at] = nodes[at - 1];
		nodes[at] = row->nodes[i];
	}
	row->nodes = nodes;
}

/** Gives the key at INDEX to the sources of its nearest quorum. */
static bool plan_key(struct node_core *core, struct batch_read *b, uint16_t index)
{
	const struct step_key *key = &b->txn->steps.keys[index];
	struct place place = core_locate(core, blob_slice(key->key));
	const struct row *row = &place.row;
	if (row->old != row->next)
		return false;

	node_id nodes[ROW_MAX];
	sort_row(&place.row, nodes);

	uint32_t left = row->old;
	for (uint32_t need = MUTANT(batchone) ? 1 : quorum_majority(row->count); need > 0; need--) {
		int position = nearest_reader(core, row, left);
		struct batch_read_source *s = position < 0 ? NULL : source_at(core, b, &place, (uint32_t)position);
		if (!s || s->size > BATCH_READ_SIZE_MAX)
			return false;
		KV_ASSERT(s->count <= index);
		if (left == row->old)
			b->keys[index].giver = s;
		left &= ~(1u << position);
		s->epoch = MAX(s->epoch, row->config_epoch);
		s->indexes[s->count++] = index;
		s->size += key->key->size;
	}
	return true;
}

/* ---- the disks ---- */

/** For how long sources may wait for their disks. A silent one delays the read by as much, so a few keys get little. */
static uint32_t load_ms_of(struct node_core *core, const struct batch_read *b)
{
	const struct steps *steps = &b->txn->steps;

	if (b->only_checks)
		return BATCH_READ_LOAD_MS;

	/* Strong reads do not wait for a disk that is much slower than the others. */
	if (core->one_read->overdue || core->one_read->disk_us >= BATCH_READ_DISK_US || core->disk.state.stalled) {
		const struct place place = core_locate(core, blob_slice(steps->keys[0].key));
		if (one_read_is_slow(core, &place.row))
			return 0;
	}

	return MIN(BATCH_READ_LOAD_MIN_MS + steps->key_count / BATCH_READ_LOAD_KEYS, BATCH_READ_LOAD_MS);
}

/** True if a second disk read for a key would cost more than its strong read, which needs only one. */
static bool spares_disks(const struct node_core *core, const struct batch_read *b)
{
	return b->relays && core->one_read->disk_us >= BATCH_READ_DISK_US;
}

/** For a source on another node that gets no offers. */
static uint32_t unaided_load_ms(const struct node_core *core, const struct batch_read *b)
{
	if (spares_disks(core, b))
		return 0;

	/* This core had its keys in memory, so the others will lack few. */
	if (b->own && !b->has_loaded_own && !b->only_checks)
		return MIN(b->load_ms, BATCH_READ_LOAD_MIN_MS);

	return b->load_ms;
}

/** For a request with offers, which lets its source read the disk: a key that no source of this node has would be read by two. */
static bool would_be_read_twice(const struct node_core *core, const struct batch_read *b, uint32_t index)
{
	return b->offers.size > 0 && b->keys[index].giver->node != core->self && spares_disks(core, b);
}

static void keep_offer(struct batch_read *b, struct batch_key *key, const struct msg_offer *offer)
{
	if (offer->digest == 0 || b->offers.size > BATCH_READ_OFFERS_SIZE)
		return;

	key->offer_at = (uint32_t)b->offers.size;
	read_many_append_offer(&b->offers, offer);
	key->offer_size = (uint32_t)b->offers.size - key->offer_at;
}

/* ---- the requests ---- */

/** Takes the unsettled keys from S. False if none is left. */
static bool has_keys(struct node_core *core, struct batch_read_source *s)
{
	struct batch_read *b = s->read;
	uint32_t kept = 0;
	if (b->settled == b->key_count && b->offers.size == 0)
		return true;

	for (uint32_t i = 0; i < s->count; i++) {
		uint16_t index = s->indexes[i];
		if (b->txn->steps.keys[index].is_unsettled)
			continue;

		if (would_be_read_twice(core, b, index))
			unsettle(core, b, index);
		else
			s->indexes[kept++] = index;
	}
	s->count = kept;
	return kept > 0;
}

static void append_keys(const struct batch_read_source *s, bool has_offers, struct buf *out)
{
	const struct batch_read *b = s->read;

	buf_reserve(out, s->size + s->count * sizeof(uint64_t));
	if (has_offers)
		read_many_begin_offers(out);

	for (uint32_t i = 0; i < s->count; i++) {
		const struct step_key *key = &b->txn->steps.keys[s->indexes[i]];
		const struct batch_key *found = &b->keys[s->indexes[i]];
		read_many_append_key(out, key->bucket, blob_slice(key->key), found->giver == s && key->wants_value);

		if (has_offers && found->offer_size > 0)
			buf_append(out, b->offers.data + found->offer_at, found->offer_size);
		else if (has_offers)
			read_many_append_offer(out, &(struct msg_offer){0});
	}
}

static struct msg *request_for(struct node_core *core, const struct batch_read_source *s)
{
	const struct batch_read *b = s->read;
	bool is_local = s->node == core->self;
	bool has_offers = !is_local && !b->again && b->offers.size > 0;
	CLEANUP(buf_release) struct buf keys = BUF_INIT;
	append_keys(s, has_offers, &keys);

	struct msg *m = core_msg(core, OP_READ_MANY, 0, /* reply= */ false);
	m->epoch = s->epoch;
	m->request.partition = s->shard; /* a node routes by the partition modulo its number of shards */
	m->request.value = actions_copy_slice(core->out, buf_slice(&keys));
	m->request.range.keys_only = b->again || b->confirms;

	m->request.deadline_ms = is_local || has_offers ? b->load_ms : unaided_load_ms(core, b);
	if (b->allows_gaps)
		m->request.delta |= READ_MANY_GAPS;
	if (b->relays && is_local && !b->again)
		m->request.delta |= READ_MANY_OFFERS;
	return m;
}

/* ---- the copies ---- */

static bool exists(const struct record *rec) { return !version_is_none(rec->ver) && !rec->tombstone; }

static bool take_value(struct node_core *core, struct txn *txn, uint32_t index, const struct record *rec)
{
	struct steps *steps = &txn->steps;
	const struct key_value found = {.exists = exists(rec),
					.version = rec->org,
					.type = exists(rec) ? rec->type : VALUE_STRING,
					.expires_ms = exists(rec) ? rec->expires_ms : 0};
	core_observe(core, rec->ver.hlc);

	/* The strong reads that follow find out how much memory all values need. */
	if (rec->value.size > 0 && !txn_has_room(core, txn, steps->found_size + rec->value.size))
		return false;

	return !core_is_ahead(core, rec->ver) && steps_take(core, steps, &steps->keys[index], found, rec->value);
}

/** KV_OK if REC, which S has of the key at INDEX, agrees with all so far. */
static enum kv_status take_copy(struct node_core *core, const struct batch_read_source *s, uint32_t index,
				const struct record *rec)
{
	struct batch_read *b = s->read;
	struct batch_key *key = &b->keys[index];
	const struct key_value *held = &b->txn->steps.keys[index].now;

	if (rec->weak && !MUTANT(batchgap))
		return KV_NOT_READY;

	if (key->seen && !version_equal(key->version, rec->ver))
		return KV_CONFLICT;
	key->seen = true;
	key->version = rec->ver;

	if (b->confirms)
		return held->exists == exists(rec) && version_equal(held->version, rec->org) ? KV_OK : KV_CONFLICT;

	if (key->giver == s && !b->again && !take_value(core, b->txn, index, rec))
		return KV_REFUSED;
	return KV_OK;
}

/** KV_OK if each of the COPIES of S has been taken, or has left its key unsettled. */
static enum kv_status take_copies(struct node_core *core, const struct batch_read_source *s, struct slice copies)
{
	struct batch_read *b = s->read;
	struct read_many_list list = read_many_open(copies);

	for (uint32_t i = 0; i < s->count; i++) {
		uint32_t index = s->indexes[i];
		struct msg_offer offer;
		const struct record rec = read_many_take_copy(&list, &offer);
		if (list.in.failed)
			return KV_CORRUPT;
		if (b->txn->steps.keys[index].is_unsettled)
			continue;

		enum kv_status status = take_copy(core, s, index, &rec);
		if (status == KV_OK)
			keep_offer(b, &b->keys[index], &offer);
		else if (b->allows_gaps)
			unsettle(core, b, index);
		else
			return status;
	}

	return list.in.rest.size == 0 ? KV_OK : KV_CORRUPT;
}

/** A value expires by a ballot. So it is left to a strong read as soon as any clock may have reached its end. */
static void unsettle_expiring(struct node_core *core, struct batch_read *b)
{
	const struct steps *steps = &b->txn->steps;
	uint64_t latest_ms = hlc_ms(core_clock(core)) + 2 * (uint64_t)MAX_DRIFT_MS;

	for (uint32_t i = 0; i < steps->key_count && !MUTANT(batchexpired); i++) {
		const struct step_key *k = &steps->keys[i];
		if (k->now.expires_ms != 0 && k->now.expires_ms <= latest_ms)
			unsettle(core, b, i);
	}
}

/* ---- the end ---- */

static timer_fn on_pause_end;

/** True if B will start again. */
static bool insist(struct node_core *core, struct batch_read *b)
{
	usec_t pause_us = (usec_t)b->insists * INSISTS_KEY_US << b->pauses;
	if (b->insists == 0 || b->pauses == INSISTS_PAUSES ||
	    core->now.mono_us + 4 * pause_us > b->txn->deadline_us)
		return false;
	b->pauses++;
	drop_sources(core, b);
	timer_set(core, &b->pause, core->now.mono_us + pause_us, on_pause_end);
	return true;
}

static bool is_mostly_settled(const struct batch_read *b) { return 2 * b->settled >= b->key_count; }

/** What fails at this core already, such as large values, says nothing about the next keys. */
static void note_outcome(struct node_core *core, const struct batch_read *b)
{
	if (b->confirms)
		return;

	if (is_mostly_settled(b))
		core->txns->batch_failures = 0;
	else if (b->has_asked && !b->has_own_gaps)
		++core->txns->batch_failures;
}

/** STATUS is KV_OK if all copies of the settled keys agree, and KV_CONFLICT if a key is being written. */
static void finish(struct node_core *core, struct batch_read *b, enum kv_status status)
{
	struct txn *txn = b->txn;
	batch_read_fn *done = b->done;

	unsettle_expiring(core, b);
	bool succeeded = status == KV_OK && b->settled == b->key_count;
	for (uint32_t i = 0; status != KV_OK && i < txn->steps.key_count; i++)
		unsettle(core, b, i);
	if (status == KV_CONFLICT && insist(core, b))
		return;

	note_outcome(core, b);
	batch_read_free(core, txn);
	done(core, txn, succeeded);
}

/** Takes the reply of S. False if that has ended the batch read. */
static bool take_reply(struct node_core *core, const struct batch_read_source *s, enum kv_status status,
		       struct slice copies)
{
	struct batch_read *b = s->read;
	uint32_t settled = b->settled;

	if (status == KV_OK)
		status = take_copies(core, s, copies);
	for (uint32_t i = 0; status != KV_OK && b->allows_gaps && i < s->count; i++)
		unsettle(core, b, s->indexes[i]);

	if (s == b->own && !b->again && (status != KV_OK || b->settled < settled))
		b->has_own_gaps = true;

	if (status != KV_OK && (!b->allows_gaps || b->settled == 0)) {
		finish(core, b, status);
		return false;
	}
	return true;
}

/* ---- the rounds ---- */

static call_fn on_copies;
static void begin_round(struct node_core *core, struct batch_read *b);

static void ask(struct node_core *core, struct batch_read_source *s, struct msg *request)
{
	s->asked_us = core->now.mono_us;
	s->read->has_asked |= s != s->read->own;
	s->read->pending++;

	usec_t patience_us = s->patience_us;
	if (s->node != core->self) {
		usec_t left_us = MAX(s->read->txn->deadline_us, core->now.mono_us) - core->now.mono_us;
		patience_us = MAX(patience_us,
				  MIN(patience_us + request->request.deadline_ms * USEC_PER_MSEC, left_us / 4));
		standing_asked(core, s->node, request->request.value.size);
	}
	call_start(core, &s->call, s->node, s->shard, request, patience_us, on_copies);
}

/** True if S has to wait for the calls that are under way. */
static bool waits(const struct node_core *core, const struct batch_read_source *s)
{
	const struct batch_read *b = s->read;

	/* It gets no second round, so this core's copies have to be read before. */
	if (b->count == 1)
		return true;

	return b->relays && !b->again && s->node != core->self;
}

/** With ALL, also the sources that would wait. */
static void ask_others(struct node_core *core, struct batch_read *b, bool all)
{
	for (uint32_t i = 0; i < b->count; i++) {
		struct batch_read_source *s = b->others[i];
		if (s->is_asked || (!all && waits(core, s)))
			continue;

		s->is_asked = true;
		if (has_keys(core, s))
			ask(core, s, request_for(core, s));
	}
}

static bool is_last_round(const struct batch_read *b)
{
	if (b->again || b->confirms || MUTANT(batchonce))
		return true;

	/* The keys need no common instant. */
	if (b->txn->is_apart)
		return true;

	/* This core has read all keys at one instant. */
	if (b->count == 0)
		return true;

	/* The settled keys are confirmed after the strong reads of the others. */
	return b->settled < b->key_count;
}

/** No call is under way. */
static void advance(struct node_core *core, struct batch_read *b)
{
	KV_ASSERT(b->pending == 0);

	/* The few keys that are left are not worth a round trip before the strong reads. */
	if (b->count > 0 && !b->has_asked && !b->confirms && !is_mostly_settled(b)) {
		finish(core, b, KV_NOT_READY);
		return;
	}

	ask_others(core, b, /* all= */ true);
	if (b->pending > 0)
		return;

	if (is_last_round(b)) {
		finish(core, b, KV_OK);
		return;
	}
	b->again = true;
	begin_round(core, b);
}

/** If this core lacks keys in memory, it sends itself the request, and reads its disk as any source does. False if B has ended. */
static bool read_own(struct node_core *core, struct batch_read *b)
{
	CLEANUP(buf_release) struct buf copies = BUF_INIT;
	struct msg *request = request_for(core, b->own);
	bool may_load = b->load_ms > 0 && !b->again && !b->has_loaded_own;
	unsigned wishes = b->allows_gaps && !may_load ? READ_MANY_GAPS : 0;

	enum kv_status status = read_many_serve(core, core->self, request, wishes, &copies);
	if (status == KV_OK || !may_load)
		return take_reply(core, b->own, status, buf_slice(&copies));

	b->has_loaded_own = true;
	ask(core, b->own, request);
	return true;
}

static void begin_round(struct node_core *core, struct batch_read *b)
{
	KV_ASSERT(b->pending == 0);
	if (b->own && has_keys(core, b->own) && !read_own(core, b))
		return;

	if (b->again && (b->count == 1 || b->settled < b->key_count || MUTANT(batchskip))) {
		finish(core, b, KV_OK);
		return;
	}

	for (uint32_t i = 0; i < b->count; i++)
		b->others[i]->is_asked = false;
	ask_others(core, b, /* all= */ false);
	if (b->pending == 0)
		advance(core, b);
}

static void on_copies(struct node_core *core, struct core_call *call, const struct msg *m)
{
	const struct batch_read_source *s = container_of(call, struct batch_read_source, call);
	struct batch_read *b = s->read;
	KV_ASSERT(b->pending > 0);

	if (s != b->own && m)
		detector_replica_answered(core, s->node, REPLICA_READ, core->now.mono_us - s->asked_us);
	else if (s != b->own)
		detector_read_abandoned(core, s->node, core->now.mono_us - s->asked_us);

	bool counts = m && core_epoch(core) == b->epoch && !core_is_ahead(core, (struct version){.hlc = m->hlc});
	if (!take_reply(core, s, counts ? m->result.status : KV_UNAVAILABLE,
			counts ? m->result.value : slice_of(NULL, 0)))
		return;

	if (--b->pending == 0)
		advance(core, b);
}

/* ---- the start ---- */

/* While batch reads keep failing, as with large values, few are tried. */
bool batch_read_is_promising(struct node_core *core)
{
	if (BUGGIFY(core, batch_read_off))
		return false;
	return core->txns->batch_failures < BATCH_READ_FAILURES_MAX ||
	       rng_below(&core->rng, BATCH_READ_RETRY_ONE_IN) == 0;
}

static void begin(struct node_core *core, struct batch_read *b)
{
	const struct txn *txn = b->txn;
	const struct steps *steps = &txn->steps;
	KV_ASSERT(!b->own && b->count == 0);

	b->epoch = core_epoch(core);
	b->again = false;
	b->allows_gaps = b->insists == 0 || b->pauses == INSISTS_PAUSES;
	b->pending = b->key_count = 0;
	memset(b->keys, 0, steps->key_count * sizeof b->keys[0]);

	for (uint32_t i = 0; i < steps->key_count; i++) {
		struct step_key *key = &steps->keys[i];
		key->is_unsettled &= b->confirms;
		b->key_count += !key->is_unsettled;
	}
	b->settled = b->key_count;

	for (uint32_t i = 0; i < steps->key_count; i++) {
		if (steps->keys[i].is_unsettled || plan_key(core, b, (uint16_t)i))
			continue;

		if (!b->allows_gaps) {
			finish(core, b, KV_UNAVAILABLE);
			return;
		}
		unsettle(core, b, i);
	}

	/* A read of all replicas shows how fast the spared ones are. */
	if (nearest_explores(core))
		(void)!op_repair(core, steps->keys[0].bucket, blob_slice(steps->keys[0].key), /* done= */ NULL,
				 /* owner= */ NULL);
	begin_round(core, b);
}

static void on_pause_end(struct node_core *core, struct core_timer *timer)
{
	begin(core, container_of(timer, struct batch_read, pause));
}

static struct batch_read *batch_read_new(struct txn *txn, batch_read_fn *done)
{
	KV_ASSERT(!txn->batch_read);
	struct batch_read *b = txn->batch_read = xcalloc(1, sizeof *b + txn->steps.key_count * sizeof b->keys[0]);

	b->txn = txn;
	b->done = done;
	return b;
}

void batch_read_start(struct node_core *core, struct txn *txn, batch_read_fn *done)
{
	struct batch_read *b = batch_read_new(txn, done);

	uint32_t checked = steps_checked_count(&txn->steps);
	if (checked >= INSISTS_KEYS_MIN || BUGGIFY(core, batch_read_insists))
		b->insists = checked;

	b->only_checks = checked == txn->steps.key_count;
	b->load_ms = load_ms_of(core, b);

	/* A checked key is read from the disks of all its sources. */
	b->relays = b->load_ms > 0 && b->insists == 0 && !b->only_checks && offers_are_useful(core);

	begin(core, b);
}

void batch_read_confirm(struct node_core *core, struct txn *txn, batch_read_fn *done)
{
	struct batch_read *b = batch_read_new(txn, done);

	b->confirms = true;
	b->load_ms = load_ms_of(core, b);
	begin(core, b);
}
