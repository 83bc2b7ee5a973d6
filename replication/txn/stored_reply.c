/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/stored_reply.h"

#include "proto/keyhash.h"
#include "replication/op/op.h"
#include "replication/op/paxos/retry_response.h"
#include "replication/txn/call.h"
#include "replication/txn/response.h"

/** Writes or reads the records of one ballot, one after the other. Or it deletes one, and then has only its call. */
struct reply_transfer {
	struct ilink link;
	struct txn_call call;
	uint64_t op_id;
	usec_t deadline_us;
	uint16_t partition;
	uint64_t seed; /* of the key and the ballot */
	struct version ballot;
	struct version attempt; /* whose reply is read */
	uint32_t index;         /* of the record at hand */
	struct buf bytes;       /* all that is to be written, or what has been read; they count in txns->bytes */
};

struct bulky_record {
	struct ilink link;
	struct request_id rid;
	usec_t due_us;
};

/* ---- Transfers ---- */

static struct reply_transfer *transfer_new(struct node_core *core)
{
	struct reply_transfer *t = xcalloc(1, sizeof *t);
	ilist_push_back(&core->txns->replies.transfers, &t->link);
	return t;
}

static struct reply_transfer *transfer_for(struct node_core *core, const struct op *op, struct version ballot)
{
	struct reply_transfer *t = transfer_new(core);
	t->op_id = op->id;
	t->deadline_us = op->deadline_us;
	t->partition = op->partition;
	t->seed = hash64_seeded(blob_slice(op->key), op->bucket) ^ hash_u64(ballot.id);
	t->ballot = ballot;
	return t;
}

static void transfer_free(struct node_core *core, struct reply_transfer *t)
{
	txn_call_cancel(core, &t->call);
	core->txns->bytes -= t->bytes.size;
	buf_release(&t->bytes);
	ilist_remove(&t->link);
	free(t);
}

/** The name of the record at hand: the first of a fixed sequence that lies in the key's partition. Stored data depends on this. */
static struct request_id record_id(const struct node_core *core, const struct reply_transfer *t)
{
	uint64_t mask = hash_u64(t->ballot.hlc) + t->index;
	for (uint64_t draw = t->seed;; draw++) {
		/* Both halves vary, because only a part of the name is hashed if it happens to contain a {tag}. */
		uint64_t client = hash_u64(draw) | 1;
		const struct request_id rid = {.client = client, .seq = client ^ mask};
		uint8_t key[TXN_RECORD_KEY_SIZE];
		if (hash_partition(key_hash(txn_record_key(rid, key)), core->map->desc.partitions) == t->partition)
			return rid;
	}
}

/* ---- Deleting ---- */

static void on_deleted(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	transfer_free(core, container_of(call, struct reply_transfer, call));
}

/** A delete that fails leaves its record to the purge. */
static void on_sweep(struct node_core *core, struct core_timer *timer)
{
	struct stored_replies *all = &core->txns->replies;
	for (struct ilink *link; (link = ilist_first(&all->bulky));) {
		struct bulky_record *record = container_of(link, struct bulky_record, link);
		if (core->now.mono_us < record->due_us) {
			timer_set(core, timer, record->due_us, on_sweep);
			return;
		}

		uint8_t key[TXN_RECORD_KEY_SIZE];
		struct reply_transfer *t = transfer_new(core);
		txn_call_plain(core, &t->call, CALL_DELETE, TXN_BUCKET, txn_record_key(record->rid, key),
			       core->now.mono_us + TXN_HELP_US, on_deleted);
		ilist_remove(link);
		all->bulky_count--;
		free(record);
	}
}

static void delete_later(struct node_core *core, struct request_id rid)
{
	struct stored_replies *all = &core->txns->replies;
	if (all->bulky_count == REPLY_BULKY_MAX)
		return;

	struct bulky_record *record = xmalloc(sizeof *record);
	*record = (struct bulky_record){.rid = rid, .due_us = core->now.mono_us + REPLY_BULKY_US};
	ilist_push_back(&all->bulky, &record->link);
	if (++all->bulky_count == 1)
		timer_set(core, &all->sweep, record->due_us, on_sweep);
}

/* ---- Writing ---- */

static size_t offset_of(const struct reply_transfer *t) { return (size_t)t->index * REPLY_RECORD_SIZE; }

static txn_call_fn on_written;

static void write_record(struct node_core *core, struct reply_transfer *t)
{
	KV_ASSERT(offset_of(t) < t->bytes.size);
	size_t size = MIN(t->bytes.size - offset_of(t), (size_t)REPLY_RECORD_SIZE);
	const struct txn_name name = {.rid = record_id(core, t), .t0 = t->ballot.hlc, .attempt = t->ballot};

	/* It has a salt and no results, so a client that sends a transaction under this name learns nothing. */
	CLEANUP(buf_release) struct buf response = BUF_INIT;
	response_append(&response,
			&(struct response){.salt = 1, .results = slice_of(t->bytes.data + offset_of(t), size)});

	CLEANUP(buf_release) struct buf body = BUF_INIT;
	txn_record_append(
		&body, &(struct txn_record){.state = TXN_FINISHED, .name = name, .response = buf_slice(&response)});
	txn_call_record(core, &t->call,
			&(struct rewrite){.kind = REWRITE_DECIDE, .name = name, .body = buf_slice(&body)},
			t->deadline_us, on_written);
	if (size > REPLY_BULKY_SIZE)
		delete_later(core, name.rid);
}

static void on_written(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct reply_transfer *t = container_of(call, struct reply_transfer, call);
	struct op *op = op_find(core, t->op_id);
	bool is_stored = result->status == KV_OK && result->value.size == 0;
	t->index++;
	if (op && is_stored && offset_of(t) < t->bytes.size) {
		write_record(core, t);
		return;
	}

	transfer_free(core, t);
	if (!op)
		return;
	if (is_stored || result->status == KV_NO_SPACE)
		op_replies_stored(core, op);
	else
		op_set_timer(core, op, core->now.mono_us);
}

void stored_reply_write(struct node_core *core, struct op *op, const struct attempt_reply *replies, uint32_t count)
{
	KV_ASSERT(op->phase == PHASE_STORING && count > 0);
	struct reply_transfer *t = transfer_for(core, op, op->paxos.ballot);
	buf_append_le32(&t->bytes, 0);
	for (uint32_t i = 0; i < count; i++) {
		version_append(&t->bytes, replies[i].attempt);
		sized_append(&t->bytes, replies[i].value);
	}
	store_le32(t->bytes.data, (uint32_t)(t->bytes.size - sizeof(uint32_t)));
	core->txns->bytes += t->bytes.size;
	write_record(core, t);
}

/* ---- Reading ---- */

/** False unless BYTES, which may be only a beginning, have the whole reply of ATTEMPT. */
static bool find_reply(struct slice bytes, struct version attempt, struct slice *ret)
{
	struct reader in = reader_of(bytes);
	reader_le32(&in);
	while (!in.failed && in.rest.size > 0) {
		struct version version = version_take(&in);
		*ret = sized_take(&in);
		if (!in.failed && version_equal(version, attempt))
			return true;
	}
	return false;
}

static bool is_complete(struct slice bytes)
{
	struct reader in = reader_of(bytes);
	sized_take(&in);
	return !in.failed;
}

/** Empty if RESULT, which is that of a get, is no record of BALLOT. */
static struct slice part_in(const struct msg_result *result, struct version ballot)
{
	const struct txn_record record = txn_record_decode(result->value);
	if (record.state != TXN_FINISHED || !version_equal(record.name.attempt, ballot))
		return slice_of(NULL, 0);
	return response_decode(record.response).results;
}

static void on_read(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct reply_transfer *t = container_of(call, struct reply_transfer, call);
	struct op *op = op_find(core, t->op_id);
	if (op && txn_call_succeeded(result)) {
		struct slice part = part_in(result, t->ballot), reply;
		buf_append_slice(&t->bytes, part);
		core->txns->bytes += part.size;

		bool is_found = find_reply(buf_slice(&t->bytes), t->attempt, &reply);
		if (!is_found && part.size > 0 && !is_complete(buf_slice(&t->bytes))) {
			t->index++;
			txn_call_get_record(core, call, record_id(core, t), t->deadline_us, on_read);
			return;
		}
		retry_response_recalled(core, op, t->attempt, COVER_IF(is_found, reply_recalled) ? &reply : NULL);
	}

	if (op)
		op_set_timer(core, op, core->now.mono_us);
	transfer_free(core, t);
}

void stored_reply_read(struct node_core *core, struct op *op, struct version ballot, struct version attempt)
{
	KV_ASSERT(op->phase == PHASE_BACKOFF);
	struct reply_transfer *t = transfer_for(core, op, ballot);
	t->attempt = attempt;
	txn_call_get_record(core, &t->call, record_id(core, t), t->deadline_us, on_read);
}

/* ---- Life ---- */

void stored_reply_free_all(struct node_core *core)
{
	struct stored_replies *all = &core->txns->replies;
	for (struct ilink *link; (link = ilist_first(&all->transfers));)
		transfer_free(core, container_of(link, struct reply_transfer, link));

	for (struct ilink *link; (link = ilist_pop_front(&all->bulky));)
		free(container_of(link, struct bulky_record, link));
	all->bulky_count = 0;
	timer_cancel(core, &all->sweep);
}
