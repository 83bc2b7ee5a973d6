/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/snapshot.h"

#include "base/mutant.h"
#include "replication/core/room.h"
#include "replication/txn/batch_read.h"
#include "replication/txn/commit_queue.h"

/* Even a read without the value makes replicas load it. So the first round asks for more keys only as it learns their sizes. */
#define FIRST_READS  16u
#define FIRST_GROWTH 8u /* further reads for each response, while such values in flight fit into TXN_FOUND_MAX */

#define CHEAP_ROUNDS_MAX 4u /* before locks, while a batch read confirms most keys */

struct snapshot_read {
	struct txn_call call;
	struct txn *txn;
	bool is_strong;   /* no batch read confirms the key */
	bool holds_value; /* the key in the transaction does */
};

struct txn_snapshot {
	struct txn_window window;
	uint32_t rounds; /* begun */
	uint32_t strong_count;
	uint32_t next;    /* the first key that this round has not asked for */
	uint32_t pending; /* strong reads and batch reads that have not ended */
	uint32_t unasked; /* those of them that wait for read_more */
	uint32_t changed; /* keys that differ from the round before */
	size_t size;      /* of the wanted values, as the first round found them */
	const struct snapshot_read *changed_last,
		*left_out; /* the last changed key; the key that is not read again */
	struct snapshot_read reads[];
};

static txn_call_fn on_read;
static batch_read_fn on_confirmed;

void snapshot_free(struct node_core *core, struct txn *txn)
{
	batch_read_free(core, txn);
	if (!txn->snapshot)
		return;
	for (uint32_t i = 0; i < txn->steps.key_count; i++)
		txn_call_cancel(core, &txn->snapshot->reads[i].call);
	txn_window_release(core, &txn->snapshot->window);
	free(TAKE_PTR(txn->snapshot));
}

/* ---- asking ---- */

/** True in a round that only finds versions and sizes. A single key is left out of the next round, so it is read just once. */
static bool measures(const struct txn *txn)
{
	return txn->snapshot->rounds == 1 && txn->snapshot->strong_count > 1;
}

static void read_key(struct node_core *core, struct txn *txn, uint32_t index)
{
	struct snapshot_read *read = &txn->snapshot->reads[index];
	const struct step_key *key = &txn->steps.keys[index];

	bool fetches = key->wants_value && !measures(txn);
	txn_call_plain(core, &read->call, fetches ? CALL_GET : CALL_CHECK, key->bucket, blob_slice(key->key),
		       txn->deadline_us, on_read);
}

/** Asks for up to COUNT further keys of this round. */
static void read_more(struct node_core *core, struct txn *txn, uint32_t count)
{
	struct txn_snapshot *s = txn->snapshot;

	for (; count > 0 && s->next < txn->steps.key_count; s->next++) {
		if (!s->reads[s->next].is_strong || &s->reads[s->next] == s->left_out)
			continue;
		read_key(core, txn, s->next);
		s->unasked--;
		count--;
	}
}

/**
 * If just one key has changed, the next round leaves it out: should the others stay as they were, they did so all the time in which
 * that key was last read.
 */
static void begin_round(struct node_core *core, struct txn *txn)
{
	struct txn_snapshot *s = txn->snapshot;

	s->left_out = s->changed == 1 && !s->left_out ? s->changed_last : NULL;
	s->next = s->changed = 0;
	s->rounds++;

	bool confirms = s->rounds > 1 && s->strong_count < txn->steps.key_count;
	s->pending = s->unasked = s->left_out ? s->strong_count - 1 : s->strong_count;
	if (confirms)
		s->pending++;
	KV_ASSERT(s->pending > 0);

	read_more(core, txn, measures(txn) ? FIRST_READS : TXN_KEYS_MAX);
	if (confirms)
		batch_read_confirm(core, txn, on_confirmed);
}

/* ---- the end of a round ---- */

static void answer(struct node_core *core, struct txn *txn)
{
	txn->response = steps_run(core, &txn->steps, &txn->results);
	txn_answer(core, txn, &txn->response);
}

/** The values count from now on, so that other reads see them coming. */
static void fetch_values(struct node_core *core, struct txn *txn)
{
	size_t size = txn->snapshot->size;
	if (!txn_has_room(core, txn, size)) {
		txn_give_up(core, txn, KV_OVERLOADED, slice_str(ROOM_LACKING_TEXT));
		return;
	}

	txn->size += size;
	core->txns->bytes += size;
	begin_round(core, txn);
}

static bool is_stable(const struct txn *txn)
{
	const struct txn_snapshot *s = txn->snapshot;

	if (s->rounds == 1)
		return txn->steps.key_count == 1 || (s->strong_count == 1 && MUTANT(batchunconfirmed));
	return s->changed == 0 || MUTANT(txnonce);
}

/** True if another round is better than locks. */
static bool reads_on(const struct txn *txn)
{
	const struct txn_snapshot *s = txn->snapshot;

	if (s->rounds == 1 || txn->unconfirmed)
		return true;

	/* Locks cost an fsync, and keep the writers of all keys waiting. */
	return s->rounds < CHEAP_ROUNDS_MAX && 2 * s->strong_count <= txn->steps.key_count;
}

static void turn_to_locks(struct node_core *core, struct txn *txn)
{
	COVER(txn_reads_lock);
	snapshot_free(core, txn);
	steps_forget(core, &txn->steps);
	commit_queue_enter(core, txn);
}

static void end_round(struct node_core *core, struct txn *txn)
{
	if (measures(txn)) {
		fetch_values(core, txn);
	} else if (is_stable(txn)) {
		answer(core, txn);
	} else if (reads_on(txn)) {
		begin_round(core, txn);
	} else {
		turn_to_locks(core, txn);
	}
}

/* ---- the responses ---- */

static void fail(struct node_core *core, struct txn *txn, const struct msg_result *result)
{
	static const char changing[] =
		"the keys kept changing, and cannot be locked until every node has confirmed their bucket; see 'kvctl bucket ls'";

	if (txn->snapshot->rounds > 2 && core->now.mono_us >= txn->deadline_us)
		txn_give_up(core, txn, KV_CONFLICT, slice_str(changing));
	else
		txn_give_up(core, txn, result->status, result->message);
}

/** False if the values are too large together. */
static bool take_size(struct node_core *core, struct snapshot_read *read, const struct step_key *key,
		      const struct msg_result *result)
{
	struct txn_snapshot *s = read->txn->snapshot;
	size_t size = result->value_size;

	if (key->wants_value) {
		s->size += size;
		read->call.stored_size = (uint32_t)size;
	}
	if (s->size > TXN_FOUND_MAX)
		return false;

	size_t in_flight = s->pending - s->unasked - 1;
	read_more(core, read->txn, (in_flight + FIRST_GROWTH) * size <= TXN_FOUND_MAX ? FIRST_GROWTH : 1);
	return true;
}

/** False if the values are too large together. */
static bool take_result(struct node_core *core, struct snapshot_read *read, const struct msg_result *result)
{
	struct txn *txn = read->txn;
	struct txn_snapshot *s = txn->snapshot;
	struct step_key *key = &txn->steps.keys[read - s->reads];
	const struct key_value found = {.exists = result->status == KV_OK,
					.version = result->version,
					.type = result->type,
					.expires_ms = result->expires_ms};

	if (measures(txn)) {
		key->now = found;
		return take_size(core, read, key, result);
	}

	bool differs = key->now.exists != found.exists || !version_equal(key->now.version, found.version);
	if (differs || s->rounds == 1) {
		s->changed++;
		s->changed_last = read;
	}
	if (!differs && read->holds_value)
		return true;

	read->holds_value = true;
	steps_forget_key(core, &txn->steps, key);
	return steps_take(core, &txn->steps, key, found, result->value);
}

static void on_read(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct snapshot_read *read = container_of(call, struct snapshot_read, call);
	struct txn *txn = read->txn;
	KV_ASSERT(txn->snapshot->pending > 0);

	if (!txn_call_succeeded(result))
		fail(core, txn, result);
	else if (!take_result(core, read, result))
		txn_give_up(core, txn, KV_TOO_LARGE, slice_str(steps_found_too_large_text));
	else if (--txn->snapshot->pending == 0)
		end_round(core, txn);
}

/** A strong read in the same round shows whether an unconfirmed key has really changed. */
static void on_confirmed(struct node_core *core, struct txn *txn, bool succeeded)
{
	struct txn_snapshot *s = txn->snapshot;
	KV_ASSERT(s->pending > 0);
	COVER_IF(succeeded, txn_reads_confirmed);

	for (uint32_t i = 0; !succeeded && i < txn->steps.key_count; i++) {
		if (s->reads[i].is_strong || !txn->steps.keys[i].is_unsettled)
			continue;

		s->reads[i].is_strong = true;
		s->strong_count++;
		s->pending++;
		read_key(core, txn, i);
	}

	if (--s->pending == 0)
		end_round(core, txn);
}

/* ---- the start ---- */

/** The settled keys have had their first round. */
static void read_unsettled(struct node_core *core, struct txn *txn)
{
	struct txn_snapshot *s = txn->snapshot = xcalloc(1, sizeof *s + txn->steps.key_count * sizeof s->reads[0]);
	txn_window_init(&s->window);
	s->size = txn->steps.found_size;

	for (uint32_t i = 0; i < txn->steps.key_count; i++) {
		bool is_strong = txn->steps.keys[i].is_unsettled;
		s->reads[i] = (struct snapshot_read){
			.call.window = &s->window, .txn = txn, .is_strong = is_strong, .holds_value = !is_strong};
		if (is_strong)
			s->strong_count++;
	}
	begin_round(core, txn);
}

static void on_batch_read(struct node_core *core, struct txn *txn, bool succeeded)
{
	if (COVER_IF(succeeded, txn_reads_batch))
		answer(core, txn);
	else
		read_unsettled(core, txn);
}

void snapshot_start(struct node_core *core, struct txn *txn)
{
	KV_ASSERT(!txn->writes && !txn->snapshot && txn->steps.key_count > 0);

	if (txn->steps.key_count > 1 && batch_read_is_promising(core)) {
		batch_read_start(core, txn, on_batch_read);
		return;
	}

	for (uint32_t i = 0; i < txn->steps.key_count; i++)
		txn->steps.keys[i].is_unsettled = true;
	read_unsettled(core, txn);
}
