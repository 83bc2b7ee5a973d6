/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/locks/apply.h"

#include "base/mutant.h"
#include "replication/model/quorum.h"
#include "replication/txn/locks/fanout.h"
#include "replication/txn/locks/locks.h"

struct applied_key {
	uint16_t partition;
	uint64_t epoch;   /* of its replica set */
	uint32_t holders; /* bits: the replicas that have its write */
	bool is_written, is_stored;
};

struct lock_apply {
	struct ilink link;
	struct fanout fanout; /* a target is marked if it owes a write to the others */
	struct core_timer timer;
	lock_apply_fn *done; /* NULL once it is called */
	void *owner;
	uint32_t pending;  /* replies */
	uint32_t unstored; /* keys */
	uint32_t count;
	struct applied_key keys[];
};

static void apply_free(struct node_core *core, struct lock_apply *apply)
{
	fanout_release(core, &apply->fanout);
	timer_cancel(core, &apply->timer);
	ilist_remove(&apply->link);
	free(apply);
}

void lock_apply_free_all(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->locks->applies));)
		apply_free(core, container_of(link, struct lock_apply, link));
}

/* ---- the end ---- */

static void report(struct node_core *core, struct lock_apply *apply)
{
	lock_apply_fn *done = TAKE_PTR(apply->done);

	if (done)
		done(core, apply->owner, apply->unstored == 0 || MUTANT(txnforget));
}

/** Appends the ID of each node that has all writes of which it is a replica. */
static void append_complete(const struct node_core *core, const struct lock_apply *apply, struct buf *out)
{
	enum { UNSEEN, COMPLETE, LACKING };
	uint8_t states[NODES_MAX] = {UNSEEN};
	node_id end = 0;

	for (const struct applied_key *key = apply->keys; key != apply->keys + apply->count; key++) {
		const struct row row = cluster_map_row(core->map, key->partition);

		for (uint32_t i = 0; key->is_written && i < row.count; i++) {
			bool has_write = row.config_epoch == key->epoch && (key->holders & 1u << i);
			if (states[row.nodes[i]] != LACKING)
				states[row.nodes[i]] = has_write ? COMPLETE : LACKING;
			end = MAX(end, (node_id)(row.nodes[i] + 1));
		}
	}

	for (node_id node = 0; node < end; node++) {
		if (states[node] == COMPLETE)
			buf_append_le16(out, node);
	}
}

static void on_end(struct node_core *core, struct core_timer *timer)
{
	struct lock_apply *apply = container_of(timer, struct lock_apply, timer);
	CLEANUP(buf_release) struct buf complete = BUF_INIT;
	append_complete(core, apply, &complete);

	for (struct fanout_target *target = NULL; (target = fanout_next_sent(&apply->fanout, target));) {
		if (!target->is_marked)
			continue;

		struct blob *value = fanout_encode(target, (struct lock_head){0}, buf_slice(&complete));
		fanout_send(core, target, OP_APPLIED, core_next_id(core), value, /* time_us= */ 0);
		blob_unref(value);
	}

	COVER_IF(apply->unstored > 0, apply_lacks_quorum);
	report(core, apply);
	apply_free(core, apply);
}

static void note_holder(const struct node_core *core, struct lock_apply *apply, struct applied_key *key,
			node_id node)
{
	const struct row row = cluster_map_row(core->map, key->partition);
	if (row.config_epoch != key->epoch || !key->is_written)
		return;

	key->holders |= 1u << row_position(&row, node);
	if (!key->is_stored && row_majority(&row, key->holders)) {
		key->is_stored = true;
		apply->unstored--;
	}
}

static void on_reply(struct node_core *core, struct core_call *call, const struct msg *m)
{
	const struct fanout_target *target = container_of(call, struct fanout_target, call);
	struct lock_apply *apply = container_of(target->fanout, struct lock_apply, fanout);
	const struct slice are_here = m->result.value;
	if (call->from != target->node)
		return;

	call_cancel(core, call);
	for (uint32_t i = 0; i < target->count && i < are_here.size; i++) {
		if (are_here.data[i])
			note_holder(core, apply, &apply->keys[target->indexes[i]], target->node);
	}

	if (apply->unstored == 0)
		report(core, apply);
	if (--apply->pending == 0)
		on_end(core, &apply->timer);
}

/* ---- the start ---- */

/** The replicas that owe the write of a key to the others, as bits. One that costs no message is best. */
static uint32_t debtors_of(const struct node_core *core, const struct key_claim *claim, const struct row *row,
			   uint32_t reachable)
{
	if (row->config_epoch != claim->epoch)
		return reachable;

	uint32_t able = claim->agreed & row->old & reachable;
	int own = row_position(row, core->self);
	if (own >= 0 && (able & 1u << own))
		return 1u << own;

	uint32_t lowest = 0;
	for (uint32_t i = 0; i < row->count; i++) {
		if ((able & 1u << i) && (lowest == 0 || row->nodes[i] < row->nodes[__builtin_ctz(lowest)]))
			lowest = 1u << i;
	}
	return lowest;
}

/** WRITE is encoded, and empty if the key is only to be released. */
static void add_key(struct node_core *core, struct lock_apply *apply, const struct step_key *step, uint32_t index,
		    const struct acquire *acquire, struct slice write)
{
	const struct key_claim *claim = acquire_claim(acquire, index);
	const struct slice base = acquire_base(acquire, index);
	const struct row row = cluster_map_row(core->map, claim->partition);
	uint32_t reachable = fanout_reachable(core, &row);
	uint32_t debtors = write.size > 0 ? debtors_of(core, claim, &row, reachable) : 0;
	uint32_t receivers =
		write.size > 0 || row.config_epoch != claim->epoch ? reachable : reachable & claim->asked;

	apply->keys[index] = (struct applied_key){
		.partition = claim->partition, .epoch = row.config_epoch, .is_written = write.size > 0};
	if (write.size > 0)
		apply->unstored++;

	for (uint32_t i = 0; i < row.count; i++) {
		if (!(receivers & 1u << i))
			continue;

		struct fanout_target *target =
			fanout_add(core, &apply->fanout, index, step->part, claim->partition, &row, i);
		if (write.size == 0) {
			buf_append_u8(&target->entries, APPLY_RELEASE);
			lock_key_append(&target->entries,
					&(struct lock_key){.bucket = step->bucket, .key = blob_slice(step->key)});
			continue;
		}

		target->is_marked |= debtors & 1u << i;
		if (debtors & 1u << i) {
			buf_append_u8(&target->entries, APPLY_WRITE_OWED);
		} else if ((claim->agreed & 1u << i) || base.size == 0) {
			buf_append_u8(&target->entries, APPLY_WRITE);
		} else {
			buf_append_u8(&target->entries, APPLY_WRITE_BASED);
			sized_append(&target->entries, base);
		}
		buf_append_slice(&target->entries, write);
	}
}

static bool has_write(const struct lock_apply *apply, const struct fanout_target *target)
{
	for (uint32_t i = 0; i < target->count; i++) {
		if (apply->keys[target->indexes[i]].is_written)
			return true;
	}
	return false;
}

/** The next write of IN, as it is encoded. */
static struct slice take_encoded(struct reader *in)
{
	const uint8_t *start = in->rest.data;
	struct txn_write write;

	bool is_whole = txn_write_take(in, &write);
	KV_ASSERT(is_whole);
	return slice_of(start, (size_t)(in->rest.data - start));
}

void lock_apply_start(struct node_core *core, const struct lock_order *order, const struct acquire *acquire,
		      struct slice writes, lock_apply_fn *done, void *owner)
{
	const struct steps *steps = order->keys;
	struct lock_apply *apply = xmalloc(sizeof *apply + steps->key_count * sizeof apply->keys[0]);
	*apply = (struct lock_apply){.done = done, .owner = owner, .count = steps->key_count};
	fanout_init(&apply->fanout, &order->name, order->parts);
	ilist_push_back(&core->locks->applies, &apply->link);

	struct reader in = reader_of(writes);
	for (uint32_t i = 0; i < steps->key_count; i++) {
		const struct slice write =
			step_key_is_stored(&steps->keys[i]) ? take_encoded(&in) : slice_of(NULL, 0);
		add_key(core, apply, &steps->keys[i], i, acquire, write);
	}
	KV_ASSERT(in.rest.size == 0);

	usec_t time_us = detector_timeout_us(core) + txns_lock_us(core) +
			 writes.size * USEC_PER_SEC / TXN_BYTES_PER_SEC + steps->key_count * LOCK_APPLY_KEY_US;
	for (struct fanout_target *target; (target = fanout_next_open(&apply->fanout));) {
		struct blob *value = fanout_encode(target, (struct lock_head){0}, buf_slice(&target->entries));
		buf_release(&target->entries);

		uint64_t id = core_next_id(core);
		if (has_write(apply, target)) {
			id = call_open(core, &target->call, OP_APPLY, USEC_NEVER, on_reply);
			apply->pending++;
		}
		fanout_send(core, target, OP_APPLY, id, value, time_us);
		blob_unref(value);
	}

	if (MUTANT(recordearly))
		apply->unstored = apply->pending = 0;
	timer_set(core, &apply->timer, core->now.mono_us + (apply->pending > 0 ? time_us : 0), on_end);
}
