/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/txn.h"

#include "base/mutant.h"
#include "replication/bucket/quota.h"
#include "replication/core/actions.h"
#include "replication/op/claim.h"
#include "replication/op/op.h"
#include "replication/peers/reply.h"
#include "replication/replica/slot.h"
#include "replication/txn/claim.h"
#include "replication/txn/release.h"
#include "replication/txn/steps.h"

#define HOLD_POLL_US (10 * USEC_PER_MSEC) /* a backup's hold usually ends long before its lease */

struct key_call {
	struct txn_call call;
	struct txn *txn;
};

struct txn {
	struct ilink link;
	uint64_t client;
	uint16_t opcode;
	usec_t deadline_us;
	bool writes;
	bool retry; /* another coordinator may have it too */
	struct steps steps;
	size_t size, found_size; /* of the request, and of the values found; both count in txns->bytes */

	struct txn_name name; /* its attempt is none before the first one */
	struct version dead;  /* the record rules out the attempts up to this one */
	hlc_t bound;          /* the highest of its buckets */
	uint32_t tries;
	uint32_t pending;                               /* keys that have not responded */
	bool unconfirmed;                               /* one of its buckets is, so it cannot lock */
	uint32_t changed;                               /* keys that differ between the last two reads */
	const struct key_call *changed_last, *left_out; /* the last of them; the key that is not read again */
	bool proposed;                                  /* the attempt may be the decision */
	struct response response;
	struct buf results; /* of the response */

	struct txn_call record;
	struct key_call keys[];
};

static void begin_attempt(struct node_core *core, struct txn *txn);

/* ---- the end ---- */

static void txn_free(struct node_core *core, struct txn *txn)
{
	for (uint32_t i = 0; i < txn->steps.key_count; i++)
		txn_call_cancel(core, &txn->keys[i].call);
	txn_call_cancel(core, &txn->record);
	txn_unclaim(core, &txn->steps, /* committed= */ false);
	core->txns->count--;
	core->txns->bytes -= txn->size + txn->found_size;
	ilist_remove(&txn->link);
	steps_release(&txn->steps);
	buf_release(&txn->results);
	free(txn);
}

void txn_free_all(struct node_core *core)
{
	struct ilink *link;
	while ((link = ilist_first(&core->txns->running)))
		txn_free(core, container_of(link, struct txn, link));
}

/** Unlocks the keys of an attempt that is the decision (WON), or can never be. */
static void release_keys(struct node_core *core, struct txn *txn, bool won)
{
	const struct steps *steps = &txn->steps;
	bool finishes = false;
	if (version_is_none(txn->name.attempt) || steps->key_count == 0)
		return;
	for (uint32_t i = 0; i < steps->key_count; i++)
		finishes |= won && steps->keys[i].now.written;
	struct release *release = release_new(core, &txn->name, txn->dead, steps->key_count, finishes);
	for (const struct step_key *k = steps->keys; k != steps->keys + steps->key_count; k++) {
		bool writes = won && k->now.written;
		struct txn_write write = writes ? step_key_write(k) : (struct txn_write){0};
		release_add(core, release, k->bucket, k->key, writes ? &write : NULL);
	}
}

static void answer(struct node_core *core, struct txn *txn, const struct response *response)
{
	struct msg *m = core_msg(core, txn->opcode, 0, /* reply= */ true);
	if (txn->opcode == OP_TXN)
		response_fill(core, response, &m->result);
	else
		m->result.outcome = response->status == KV_OK ? OUTCOME_COMMITTED : OUTCOME_NOT_APPLIED;
	core_reply(core, txn->client, m);
	txn_free(core, txn);
}

static void give_up(struct node_core *core, struct txn *txn, enum kv_status status, struct slice text)
{
	struct msg *m = core_msg(core, txn->opcode, 0, /* reply= */ true);
	m->result.status = status;
	m->result.message = actions_copy_slice(core->out, text);
	m->result.try_other = status == KV_UNAVAILABLE;
	m->result.in_doubt = txn->writes && (txn->proposed || txn->retry || status == KV_IN_DOUBT);
	if (txn->writes && txn->proposed) {
		m->result.status = KV_IN_DOUBT;
		m->result.message =
			slice_str("the transaction may have been applied, but too few replicas confirmed it "
				  "in time; query its outcome");
	}
	core->stats.txn_given_up++;
	core_reply(core, txn->client, m);
	/* Otherwise the record decides, when somebody meets a lock. */
	if (!txn->proposed)
		release_keys(core, txn, /* won= */ false);
	txn_free(core, txn);
}

/* ---- the record ---- */

/** The record has expired, so it cannot tell what became of earlier tries, and this attempt cannot commit. */
static void end_too_old(struct node_core *core, struct txn *txn)
{
	if (txn->opcode == OP_TXN) {
		txn->proposed = false;
		give_up(core, txn, txn->writes ? KV_IN_DOUBT : KV_DEADLINE,
			slice_str(
				"the transaction is too old for its outcome to be known; read its keys to find out"));
		return;
	}
	struct msg *m = core_msg(core, txn->opcode, 0, /* reply= */ true);
	m->result.outcome = OUTCOME_EXPIRED;
	core_reply(core, txn->client, m);
	txn_free(core, txn);
}

/** Takes note of the record. True if another attempt is the decision: TXN is answered and freed then. */
static bool follow_record(struct node_core *core, struct txn *txn, struct slice value)
{
	struct txn_record record = txn_record_decode(value);
	if (record.state == TXN_ABORTED)
		txn->dead = version_max(txn->dead, record.name.attempt);
	if (record.state < TXN_DECIDED)
		return false;
	COVER(txn_decided_before);
	struct response response = response_decode(record.response);
	/* Grants were checked for the steps of this request only. */
	if (txn->opcode == OP_TXN && response.salt != 0 &&
	    response.digest != steps_digest(&txn->steps, response.salt))
		response = (struct response){
			.status = KV_INVALID,
			.message = slice_str(
				"the request id belongs to a transaction with other steps; use a new one")};
	release_keys(core, txn, /* won= */ false);
	answer(core, txn, &response);
	return true;
}

static void on_decided(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct txn *txn = container_of(call, struct txn, record);
	if (result->status == KV_NOT_FOUND) {
		end_too_old(core, txn);
	} else if (result->status != KV_OK) {
		give_up(core, txn, result->status, result->message);
	} else if (result->value.size == 0) {
		core->stats.txn_committed += txn->writes && txn->response.status == KV_OK;
		txn_unclaim(core, &txn->steps, /* committed= */ true);
		release_keys(core, txn, /* won= */ true);
		answer(core, txn, &txn->response);
	} else if (!follow_record(core, txn, result->value)) {
		COVER(txn_aborted);
		core->stats.txn_restarts++;
		txn->proposed = false;
		txn->tries++;
		begin_attempt(core, txn);
	}
}

static void propose(struct node_core *core, struct txn *txn)
{
	CLEANUP(buf_release) struct buf response = BUF_INIT;
	CLEANUP(buf_release) struct buf writes = BUF_INIT;
	CLEANUP(buf_release) struct buf body = BUF_INIT;
	struct response kept = txn->response;
	if (kept.results.size > (txn->writes ? TXN_RESULTS_KEPT_MAX : 0))
		kept = (struct response){
			.status = kept.status, .lost = true, .failed = kept.failed, .message = kept.message};
	if (txn->opcode == OP_TXN) {
		kept.salt = rng_next(&core->rng) | 1;
		kept.digest = steps_digest(&txn->steps, kept.salt);
	}
	response_append(&response, &kept);
	for (const struct step_key *k = txn->steps.keys; k != txn->steps.keys + txn->steps.key_count; k++) {
		struct txn_write write = k->now.written ? step_key_write(k) : (struct txn_write){0};
		if (k->now.written)
			txn_write_append(&writes, &write);
	}
	txn_record_append(&body, &(struct txn_record){.state = writes.size > 0 ? TXN_DECIDED : TXN_FINISHED,
						      .name = txn->name,
						      .response = buf_slice(&response),
						      .writes = buf_slice(&writes)});
	const struct rewrite decide = {.kind = REWRITE_DECIDE, .name = txn->name, .body = buf_slice(&body)};
	txn->proposed = true;
	txn_call_record(core, &txn->record, &decide, txn->deadline_us, on_decided);
}

/** An attempt does not wait for this: a failure only costs it a round. */
static void on_opened(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct txn *txn = container_of(call, struct txn, record);
	bool waits = version_is_none(txn->name.attempt);
	if (!txn_call_succeeded(result) && waits)
		give_up(core, txn, result->status, result->message);
	else if (txn_call_succeeded(result) && !follow_record(core, txn, result->value) && waits)
		begin_attempt(core, txn);
}

static void open_record(struct node_core *core, struct txn *txn)
{
	const struct rewrite open = {.kind = REWRITE_OPEN, .name = txn->name};
	txn_call_record(core, &txn->record, &open, txn->deadline_us, on_opened);
}

/* ---- the keys ---- */

static struct step_key *key_of(struct key_call *k) { return &k->txn->steps.keys[k - k->txn->keys]; }

static void forget_value(struct node_core *core, struct txn *txn, struct step_key *key)
{
	size_t size = blob_slice(key->now.value).size;
	KV_ASSERT(txn->unconfirmed && size <= txn->found_size);
	blob_unref(key->now.value);
	key->now = (struct key_value){0};
	core->txns->bytes -= size;
	txn->found_size -= size;
}

static void forget_values(struct node_core *core, struct txn *txn)
{
	for (uint32_t i = 0; i < txn->steps.key_count; i++) {
		blob_unref(txn->steps.keys[i].now.value);
		txn->steps.keys[i].now = (struct key_value){0};
	}
	core->txns->bytes -= txn->found_size;
	txn->found_size = 0;
}

/** The key holds FOUND and VALUE. False if the transaction has given up. */
static bool take_value(struct node_core *core, struct key_call *k, struct key_value found, struct slice value)
{
	struct txn *txn = k->txn;
	struct step_key *key = key_of(k);
	KV_ASSERT(!key->now.value);
	key->now = found;
	if (!found.exists || !key->wants_value)
		return true;
	key->now.value = txn->found_size + value.size <= TXN_FOUND_MAX ? blob_new(value) : NULL;
	if (!key->now.value) {
		give_up(core, txn, KV_TOO_LARGE,
			slice_str("the values that a transaction looks at may have at most 16 MiB together"));
		return false;
	}
	txn->found_size += value.size;
	core->txns->bytes += value.size;
	return true;
}

static void on_locked(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct key_call *k = container_of(call, struct key_call, call);
	struct txn *txn = k->txn;
	if (result->status != KV_OK || result->value.size < INTENT_SIZE) {
		give_up(core, txn, txn_call_succeeded(result) ? KV_CORRUPT : result->status, result->message);
		return;
	}
	struct intent intent = intent_decode(result->value);
	const struct key_value found = {.exists = result->update.existed,
					.version = result->version,
					.next = intent.version,
					.expires_ms = intent.expires_ms,
					.fence = intent.fence};
	key_of(k)->found_bytes =
		found.exists ? (uint32_t)(key_of(k)->key->size + result->value.size - INTENT_SIZE) : 0;
	if (!take_value(core, k, found, slice_of(result->value.data, result->value.size - INTENT_SIZE)) ||
	    --txn->pending > 0)
		return;
	txn->response = steps_run(core, &txn->steps, &txn->results);
	if (txn_claim(core, &txn->steps))
		propose(core, txn);
	else
		give_up(core, txn, KV_NO_SPACE, slice_str(QUOTA_FULL_TEXT));
}

static void on_paused(struct node_core *core, struct txn_call *call, const struct msg_result *none)
{
	begin_attempt(core, container_of(call, struct txn, record));
}

static void begin_attempt(struct node_core *core, struct txn *txn)
{
	struct version attempt;
	if (core->now.mono_us >= txn->deadline_us) {
		give_up(core, txn, txn->tries > 0 ? KV_CONFLICT : KV_DEADLINE,
			slice_str(
				"the deadline passed before the transaction had all its keys; retry, or allow more time"));
		return;
	}
	/* During a backup's hold a lock could be neither decided nor aborted, and would stop other writes too. */
	if (core->now.mono_us < core->slots->held_until_us) {
		txn_call_sleep(core, &txn->record, MIN(core->now.mono_us + HOLD_POLL_US, txn->deadline_us),
			       on_paused);
		return;
	}
	core_observe(core, txn->dead.hlc);
	if (!core_fresh_version(core, &attempt) || attempt.hlc <= txn->dead.hlc) {
		txn_call_sleep(core, &txn->record, core->now.mono_us + RETRY_BACKOFF_MIN_US, on_paused);
		return;
	}
	attempt.id |= core->config.shard; /* the cores of a node have separate clocks */
	txn->name.attempt = attempt;
	txn->pending = txn->steps.key_count;
	forget_values(core, txn);
	struct rewrite lock = {.kind = REWRITE_LOCK,
			       .name = txn->name,
			       .dead = txn->dead,
			       .after = txn->bound,
			       .tries = txn->tries};
	for (uint32_t i = 0; i < txn->steps.key_count; i++) {
		const struct step_key *key = &txn->steps.keys[i];
		lock.want_value = key->wants_value || quota_is_set(core, key->bucket); /* for its size */
		txn_call_key(core, &txn->keys[i].call, key->bucket, key->key, &lock, txn->deadline_us, on_locked);
	}
	if (txn->tries == 0 && !txn->retry)
		open_record(core, txn);
}

/* ---- transactions that only read ---- */

static void read_keys(struct node_core *core, struct txn *txn, txn_call_fn *done)
{
	txn->pending = txn->steps.key_count - (txn->left_out != NULL);
	txn->changed = 0;
	for (uint32_t i = 0; i < txn->steps.key_count; i++) {
		const struct step_key *key = &txn->steps.keys[i];
		if (&txn->keys[i] != txn->left_out)
			txn_call_get(core, &txn->keys[i].call, key->bucket, key->key, txn->deadline_us, done);
	}
}

static void answer_reads(struct node_core *core, struct txn *txn)
{
	txn->response = steps_run(core, &txn->steps, &txn->results);
	answer(core, txn, &txn->response);
}

static bool take_read(struct node_core *core, struct key_call *k, const struct msg_result *result)
{
	const struct key_value found = {
		.exists = result->status == KV_OK, .version = result->version, .expires_ms = result->expires_ms};
	return take_value(core, k, found, result->value);
}

static txn_call_fn on_read_again;

/**
 * Without locks, the keys are read until two rounds agree. If just one key has changed, the next round leaves it out: should the
 * others stay as they were, they did so all the time in which that key was last read.
 */
static void read_until_stable(struct node_core *core, struct txn *txn)
{
	txn->left_out = txn->changed == 1 && !txn->left_out ? txn->changed_last : NULL;
	txn->tries++;
	read_keys(core, txn, on_read_again);
}

static void on_read_again(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct key_call *k = container_of(call, struct key_call, call);
	struct txn *txn = k->txn;
	if (!txn_call_succeeded(result) && txn->tries > 0 && core->now.mono_us >= txn->deadline_us) {
		give_up(core, txn, KV_CONFLICT,
			slice_str(
				"the keys kept changing, and cannot be locked until every node has confirmed their bucket; see 'kvctl bucket ls'"));
		return;
	}
	if (!txn_call_succeeded(result)) {
		give_up(core, txn, result->status, result->message);
		return;
	}
	const struct key_value *before = &key_of(k)->now;
	bool changed =
		before->exists != (result->status == KV_OK) || !version_equal(before->version, result->version);
	txn->changed += changed;
	if (changed && txn->unconfirmed) {
		txn->changed_last = k;
		forget_value(core, txn, key_of(k));
		if (!take_read(core, k, result))
			return;
	}
	if (--txn->pending > 0)
		return;
	if (txn->changed > 0 && txn->unconfirmed)
		read_until_stable(core, txn);
	else if (COVER_IF(txn->changed > 0, txn_reads_lock))
		begin_attempt(core, txn);
	else
		answer_reads(core, txn);
}

static void on_read(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct key_call *k = container_of(call, struct key_call, call);
	struct txn *txn = k->txn;
	if (!txn_call_succeeded(result)) {
		give_up(core, txn, result->status, result->message);
		return;
	}
	if (!take_read(core, k, result) || --txn->pending > 0)
		return;
	if (txn->steps.key_count == 1 || MUTANT(txnonce))
		answer_reads(core, txn);
	else
		read_keys(core, txn, on_read_again);
}

/* ---- the start ---- */

static struct txn *txn_new(struct node_core *core, uint64_t client, const struct msg *m, usec_t arrived_us)
{
	const struct msg_request *r = &m->request;
	struct txn *txn = xcalloc(1, sizeof *txn + MIN(r->txn.count, TXN_KEYS_MAX) * sizeof txn->keys[0]);
	txn->client = client;
	txn->opcode = m->opcode;
	txn->deadline_us = op_deadline(r, arrived_us);
	txn->writes = txn_writes(&r->txn);
	txn->name = (struct txn_name){.rid = r->rid, .t0 = r->t0 ? r->t0 : core_clock(core)};
	txn->retry = request_is_retry(r);
	/* Each try of a read stands for itself. */
	if (m->opcode == OP_TXN && (!txn->writes || request_id_is_none(r->rid))) {
		uint64_t coordinator =
			hash_u64(core->config.boot_nonce ^ hash_u64(core->self * SHARDS_MAX + core->config.shard));
		const struct request_id plain = {.client = coordinator | 1, .seq = core_next_id(core)};
		txn->name.rid = request_id_make(plain, OWNER_NODE, REQUEST_STRONG);
		txn->retry = false;
	}
	if (r->txn.count > 0)
		steps_init(&txn->steps, &r->txn);
	for (uint32_t i = 0; i < txn->steps.key_count; i++) {
		const struct catalog_bucket *bucket =
			catalog_bucket_numbered(core->catalog, txn->steps.keys[i].bucket);
		KV_ASSERT(bucket && (bucket->bound != 0 || !txn->writes)); /* txn_admit */
		txn->unconfirmed |= bucket->bound == 0;
		txn->bound = MAX(txn->bound, bucket->bound);
		txn->keys[i].txn = txn;
	}
	txn->size = txn_size(&r->txn);
	core->txns->bytes += txn->size;
	core->txns->count++;
	ilist_push_back(&core->txns->running, &txn->link);
	return txn;
}

static void cancel(struct node_core *core, struct txn *txn)
{
	txn->name.attempt = version_floor(UINT64_MAX);
	txn->response =
		(struct response){.status = KV_CONDITION_FAILED,
				  .message = slice_str("cancelled: its outcome was queried before it was applied")};
	propose(core, txn);
}

void txn_start(struct node_core *core, uint64_t client, const struct msg *m, usec_t arrived_us)
{
	struct txn *txn = txn_new(core, client, m, arrived_us);
	core->stats.txn_started += m->opcode == OP_TXN;
	if (core->now.mono_us >= txn->deadline_us)
		give_up(core, txn, KV_DEADLINE, slice_str("the deadline passed before the request was processed"));
	else if (m->opcode == OP_TXN_OUTCOME)
		cancel(core, txn);
	else if (!txn->writes)
		read_keys(core, txn, on_read);
	else if (txn->retry && !MUTANT(txntwice))
		open_record(core, txn);
	else
		begin_attempt(core, txn);
}
