/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/batch_read.h"

#include "replication/core/actions.h"
#include "replication/op/op.h"
#include "replication/peers/nearest.h"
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
	usec_t patience_us;
	struct buf keys; /* as READ_MANY carries them */
	uint32_t count;
	uint16_t indexes[]; /* of its keys in the transaction */
};

struct batch_key {
	const struct batch_read_source *giver; /* of the value */
	bool seen;
	struct version version; /* of every copy so far */
};

struct batch_read {
	struct txn *txn;
	batch_read_fn *done;
	uint64_t epoch;
	bool again;       /* in the second round */
	uint32_t load_ms; /* for which a source may wait for its disk */
	bool has_loaded_own;
	usec_t asked_us;
	uint32_t insists; /* the number of its keys if it starts again; otherwise 0 */
	uint32_t pauses;
	struct core_timer pause;
	uint32_t count, pending;       /* of the others */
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
	buf_release(&s->keys);
	free(s);
}

static void drop_sources(struct node_core *core, struct batch_read *b)
{
	source_free(core, TAKE_PTR(b->own));
	while (b->count > 0)
		source_free(core, b->others[--b->count]);
}

static bool is_read(const struct txn *txn, const struct step_key *key) { return !txn->writes || key->is_unlocked; }

void batch_read_free(struct node_core *core, struct txn *txn)
{
	struct batch_read *b = TAKE_PTR(txn->batch_read);
	if (!b)
		return;
	drop_sources(core, b);
	timer_cancel(core, &b->pause);
	free(b);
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
		patience_us = MIN(patience_us + b->load_ms * USEC_PER_MSEC + (usec_t)b->insists * INSISTS_GRACE_US +
					  (usec_t)b->txn->steps.key_count * BATCH_READ_KEY_GRACE_US,
				  most_us);
	struct batch_read_source *s = xmalloc(sizeof *s + b->txn->steps.key_count * sizeof s->indexes[0]);
	*s = (struct batch_read_source){.read = b, .node = node, .shard = shard, .patience_us = patience_us};
	*(own ? &b->own : &b->others[b->count++]) = s;
	return s;
}

/** Gives the key at INDEX to the sources of its nearest quorum. */
static bool plan_key(struct node_core *core, struct batch_read *b, uint16_t index)
{
	const struct step_key *key = &b->txn->steps.keys[index];
	const struct place place = core_locate(core, blob_slice(key->key));
	const struct row *row = &place.row;
	if (row->old != row->next)
		return false;
	uint32_t left = row->old;
	for (uint32_t need = MUTANT(batchone) ? 1 : quorum_majority(row->count); need > 0; need--) {
		int position = nearest_reader(core, row, left);
		struct batch_read_source *s = position < 0 ? NULL : source_at(core, b, &place, (uint32_t)position);
		if (!s || s->keys.size > BATCH_READ_SIZE_MAX)
			return false;
		KV_ASSERT(s->count <= index);
		bool gives = left == row->old;
		if (gives)
			b->keys[index].giver = s;
		left &= ~(1u << position);
		s->epoch = MAX(s->epoch, row->config_epoch);
		s->indexes[s->count++] = index;
		read_many_append_key(&s->keys, key->bucket, blob_slice(key->key), gives && key->wants_value);
	}
	return true;
}

/* ---- the copies ---- */

static bool take_value(struct node_core *core, struct steps *steps, uint32_t index, const struct record *rec)
{
	bool exists = !version_is_none(rec->ver) && !rec->tombstone;
	const struct key_value found = {.exists = exists,
					.version = rec->org,
					.type = exists ? rec->type : VALUE_STRING,
					.expires_ms = exists ? rec->expires_ms : 0};
	core_observe(core, rec->ver.hlc);

	/* Strong reads can wait for memory. */
	if (rec->value.size > 0 && core->txns->bytes >= TXN_BYTES_MAX)
		return false;

	return !core_is_ahead(core, rec->ver) && steps_take(core, steps, &steps->keys[index], found, rec->value);
}

/** KV_CONFLICT unless the COPIES of S agree with all so far. */
static enum kv_status take_copies(struct node_core *core, const struct batch_read_source *s, struct slice copies)
{
	struct batch_read *b = s->read;
	struct reader in = reader_of(copies);
	for (uint32_t i = 0; i < s->count; i++) {
		struct batch_key *key = &b->keys[s->indexes[i]];
		const struct record rec = read_many_take_copy(&in);
		if (in.failed)
			return KV_CORRUPT;
		if (key->seen && !version_equal(key->version, rec.ver))
			return KV_CONFLICT;
		key->seen = true;
		key->version = rec.ver;
		if (key->giver == s && !b->again && !take_value(core, &b->txn->steps, s->indexes[i], &rec))
			return KV_REFUSED;
	}
	if (!b->txn->writes)
		read_room_count(core, &b->txn->room, b->txn->steps.found_size);
	return in.rest.size == 0 ? KV_OK : KV_CORRUPT;
}

/** A value expires by a ballot. So it is left to a strong read as soon as any clock may have reached its end. */
static bool may_have_expired(const struct node_core *core, const struct txn *txn)
{
	const struct steps *steps = &txn->steps;
	uint64_t latest_ms = hlc_ms(core_clock(core)) + 2 * (uint64_t)MAX_DRIFT_MS;
	for (const struct step_key *k = steps->keys; k != steps->keys + steps->key_count; k++) {
		if (is_read(txn, k) && k->now.expires_ms != 0 && k->now.expires_ms <= latest_ms)
			return !MUTANT(batchexpired);
	}
	return false;
}

/* ---- the rounds ---- */

static void on_pause_end(struct node_core *core, struct core_timer *timer);

/** Reads of uncached keys say nothing about validations, and contended validations nothing about reads. */
static uint64_t *failures_of(struct node_core *core, const struct txn *txn)
{
	return txn->writes ? &core->txns->validation_failures : &core->txns->batch_failures;
}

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

/** STATUS is KV_OK if all copies agree, and KV_CONFLICT if a key is being written. */
static void finish(struct node_core *core, struct batch_read *b, enum kv_status status)
{
	struct txn *txn = b->txn;
	batch_read_fn *done = b->done;
	bool succeeded = status == KV_OK && !may_have_expired(core, txn);
	for (uint32_t i = 0; !succeeded && i < txn->steps.key_count; i++) {
		if (is_read(txn, &txn->steps.keys[i]))
			steps_forget_key(core, &txn->steps, &txn->steps.keys[i]);
	}
	if (status == KV_CONFLICT && insist(core, b))
		return;
	if (succeeded)
		*failures_of(core, txn) = 0;
	else if (b->asked_us != 0)
		++*failures_of(core, txn);
	batch_read_free(core, txn);
	done(core, txn, succeeded);
}

static struct msg *request_for(struct node_core *core, const struct batch_read_source *s)
{
	struct msg *m = core_msg(core, OP_READ_MANY, 0, /* reply= */ false);
	m->epoch = s->epoch;
	m->request.partition = s->shard; /* a node routes by the partition modulo its number of shards */
	m->request.value = actions_copy_slice(core->out, buf_slice(&s->keys));
	m->request.range.keys_only = s->read->again;
	m->request.deadline_ms = s->read->load_ms;
	return m;
}

static enum kv_status read_own(struct node_core *core, const struct batch_read *b)
{
	CLEANUP(buf_release) struct buf copies = BUF_INIT;
	if (!b->own)
		return KV_OK;
	enum kv_status status = read_many_serve(core, core->self, request_for(core, b->own), &copies);
	return status == KV_OK ? take_copies(core, b->own, buf_slice(&copies)) : status;
}

static call_fn on_copies, on_own_loaded;

/** True if this core first loads its own keys. It sends itself the request for that, and ignores the copies in the reply. */
static bool loads_own(struct node_core *core, struct batch_read *b)
{
	struct batch_read_source *s = b->own;
	if (b->load_ms == 0 || b->again || b->has_loaded_own)
		return false;

	b->has_loaded_own = true;
	call_start(core, &s->call, s->node, s->shard, request_for(core, s), s->patience_us, on_own_loaded);
	return true;
}

static void begin_round(struct node_core *core, struct batch_read *b)
{
	KV_ASSERT(b->pending == 0);
	enum kv_status status = read_own(core, b);
	if (status != KV_OK && loads_own(core, b))
		return;
	if (status != KV_OK || b->count == 0 || (b->again && (b->count == 1 || MUTANT(batchskip)))) {
		finish(core, b, status);
		return;
	}
	b->pending = b->count;
	b->asked_us = core->now.mono_us;
	for (uint32_t i = 0; i < b->count; i++) {
		struct batch_read_source *s = b->others[i];
		call_start(core, &s->call, s->node, s->shard, request_for(core, s), s->patience_us, on_copies);
		if (s->node != core->self)
			standing_asked(core, s->node, s->keys.size);
	}
}

static void on_own_loaded(struct node_core *core, struct core_call *call, const struct msg *m)
{
	struct batch_read *b = container_of(call, struct batch_read_source, call)->read;

	if (core_epoch(core) == b->epoch)
		begin_round(core, b);
	else
		finish(core, b, KV_UNAVAILABLE);
}

static void on_copies(struct node_core *core, struct core_call *call, const struct msg *m)
{
	const struct batch_read_source *s = container_of(call, struct batch_read_source, call);
	struct batch_read *b = s->read;
	KV_ASSERT(b->pending > 0);
	if (m)
		detector_replica_answered(core, s->node, REPLICA_READ, core->now.mono_us - b->asked_us);
	else
		detector_read_abandoned(core, s->node, core->now.mono_us - b->asked_us);
	bool counts = m && core_epoch(core) == b->epoch && !core_is_ahead(core, (struct version){.hlc = m->hlc});
	enum kv_status status = counts ? m->result.status : KV_UNAVAILABLE;
	if (status == KV_OK)
		status = take_copies(core, s, m->result.value);
	if (status != KV_OK) {
		finish(core, b, status);
	} else if (--b->pending > 0) {
		return;
	} else if (b->again || MUTANT(batchonce)) {
		finish(core, b, KV_OK);
	} else {
		b->again = true;
		begin_round(core, b);
	}
}

/* While batch reads keep failing, as with data that exceeds the caches, few are tried. */
bool batch_read_is_promising(struct node_core *core, const struct txn *txn)
{
	if (core->map->desc.feature_level < FEATURE_READ_MANY || BUGGIFY(core, batch_read_off))
		return false;
	return *failures_of(core, txn) < BATCH_READ_FAILURES_MAX ||
	       rng_below(&core->rng, BATCH_READ_RETRY_ONE_IN) == 0;
}

static void begin(struct node_core *core, struct batch_read *b)
{
	const struct steps *steps = &b->txn->steps;
	KV_ASSERT(!b->own && b->count == 0);
	b->epoch = core_epoch(core);
	b->again = false;
	b->pending = 0;
	memset(b->keys, 0, steps->key_count * sizeof b->keys[0]);
	for (uint32_t i = 0; i < steps->key_count; i++) {
		if (is_read(b->txn, &steps->keys[i]) && !plan_key(core, b, (uint16_t)i)) {
			finish(core, b, KV_UNAVAILABLE);
			return;
		}
	}
	/* A read of all replicas shows how fast the spared ones are. */
	if (!b->txn->writes && nearest_explores(core))
		(void)!op_repair(core, steps->keys[0].bucket, blob_slice(steps->keys[0].key), /* done= */ NULL,
				 /* owner= */ NULL);
	begin_round(core, b);
}

static void on_pause_end(struct node_core *core, struct core_timer *timer)
{
	begin(core, container_of(timer, struct batch_read, pause));
}

void batch_read_start(struct node_core *core, struct txn *txn, batch_read_fn *done)
{
	const struct steps *steps = &txn->steps;
	KV_ASSERT(!txn->batch_read);
	struct batch_read *b = txn->batch_read = xcalloc(1, sizeof *b + steps->key_count * sizeof b->keys[0]);
	b->txn = txn;
	b->done = done;

	uint32_t checked = steps_checked_count(steps);
	if (checked >= INSISTS_KEYS_MIN || BUGGIFY(core, batch_read_insists))
		b->insists = checked;

	bool only_checks = txn->writes || checked == steps->key_count;
	if (only_checks && core->map->desc.feature_level >= FEATURE_COLD_CHECKS)
		b->load_ms = BATCH_READ_LOAD_MS;

	begin(core, b);
}
