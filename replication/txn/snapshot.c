/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/snapshot.h"

#include "base/mutant.h"
#include "replication/txn/batch_read.h"
#include "replication/txn/commit_queue.h"

struct snapshot_read {
	struct txn_call call;
	struct txn *txn;
};

struct txn_snapshot {
	struct txn_window window;
	uint32_t rounds;                                     /* begun */
	uint32_t pending;                                    /* keys that have not responded */
	uint32_t changed;                                    /* keys that differ from the round before */
	const struct snapshot_read *changed_last, *left_out; /* the last of them; the key that is not read again */
	struct snapshot_read reads[];
};

static txn_call_fn on_read;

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

/**
 * If just one key has changed, the next round leaves it out: should the others stay as they were, they did so all the time in which
 * that key was last read.
 */
static void read_keys(struct node_core *core, struct txn *txn)
{
	struct txn_snapshot *s = txn->snapshot;
	s->left_out = s->changed == 1 && !s->left_out ? s->changed_last : NULL;
	s->pending = txn->steps.key_count - (s->left_out != NULL);
	s->changed = 0;
	s->rounds++;
	for (uint32_t i = 0; i < txn->steps.key_count; i++) {
		const struct step_key *key = &txn->steps.keys[i];
		if (&s->reads[i] != s->left_out)
			txn_call_get(core, &s->reads[i].call, key->bucket, key->key, txn->deadline_us, on_read);
	}
}

static void answer(struct node_core *core, struct txn *txn)
{
	txn->response = steps_run(core, &txn->steps, &txn->results);
	txn_answer(core, txn, &txn->response);
}

static void end_round(struct node_core *core, struct txn *txn)
{
	const struct txn_snapshot *s = txn->snapshot;
	bool stable = s->rounds > 1 ? s->changed == 0 : txn->steps.key_count == 1 || MUTANT(txnonce);
	if (stable) {
		answer(core, txn);
	} else if (s->rounds == 1 || txn->unconfirmed) {
		read_keys(core, txn);
	} else {
		COVER(txn_reads_lock);
		snapshot_free(core, txn);
		steps_forget(core, &txn->steps);
		commit_queue_enter(core, txn);
	}
}

static void on_read(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct snapshot_read *read = container_of(call, struct snapshot_read, call);
	struct txn *txn = read->txn;
	struct txn_snapshot *s = txn->snapshot;
	struct step_key *key = &txn->steps.keys[read - s->reads];
	if (!txn_call_succeeded(result) && s->rounds > 2 && core->now.mono_us >= txn->deadline_us) {
		txn_give_up(
			core, txn, KV_CONFLICT,
			slice_str(
				"the keys kept changing, and cannot be locked until every node has confirmed their bucket; see 'kvctl bucket ls'"));
		return;
	}
	if (!txn_call_succeeded(result)) {
		txn_give_up(core, txn, result->status, result->message);
		return;
	}
	const struct key_value found = {.exists = result->status == KV_OK,
					.version = result->version,
					.type = result->type,
					.expires_ms = result->expires_ms};
	bool changed = s->rounds > 1 &&
		       (key->now.exists != found.exists || !version_equal(key->now.version, found.version));
	if (changed) {
		s->changed++;
		s->changed_last = read;
		steps_forget_key(core, &txn->steps, key);
	}
	if ((changed || s->rounds == 1) && !steps_take(core, &txn->steps, key, found, result->value))
		txn_give_up(core, txn, KV_TOO_LARGE, slice_str(steps_found_too_large_text));
	else if (--s->pending == 0)
		end_round(core, txn);
}

static void on_batch_read(struct node_core *core, struct txn *txn, bool succeeded)
{
	if (COVER_IF(succeeded, txn_reads_batch)) {
		answer(core, txn);
		return;
	}
	struct txn_snapshot *s = txn->snapshot = xcalloc(1, sizeof *s + txn->steps.key_count * sizeof s->reads[0]);
	txn_window_init(&s->window);
	for (uint32_t i = 0; i < txn->steps.key_count; i++)
		s->reads[i] = (struct snapshot_read){.call.window = &s->window, .txn = txn};
	read_keys(core, txn);
}

void snapshot_start(struct node_core *core, struct txn *txn)
{
	KV_ASSERT(!txn->writes && !txn->snapshot && txn->steps.key_count > 0);
	if (txn->steps.key_count > 1 && batch_read_is_promising(core, txn))
		batch_read_start(core, txn, on_batch_read);
	else
		on_batch_read(core, txn, /* succeeded= */ false);
}
