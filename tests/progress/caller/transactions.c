/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Transactions, appends and increments on the same keys. verify/check_serial.h judges them, and each list must have a client's appends in
 * the order of its calls. The first keys are accounts, and as many lists follow.
 */
#include "tests/progress/caller/load.h"
#include "verify/check_serial.h"

#define PREFIX "t"

enum { FILE_COUNT = 3, FILE_SIZE = 400000 };

static struct serial_history history;

static uint32_t list_of(uint32_t key) { return load.key_count + key; }

static struct serial_step *begin_single(struct call *call, enum serial_kind kind)
{
	call->index = serial_invoke(&history, call->client);
	history.txns[call->index].single = true;
	return serial_add(&history, kind, call->key);
}

static enum kv_status append(struct call *call, struct kv_client *client)
{
	CLEANUP(buf_release) struct buf piece = BUF_INIT;
	call->key = list_of(call->key);
	serial_value(&history, begin_single(call, SERIAL_APPEND), &piece);
	return kv_append_async(client, &load.locking, call_key(call, PREFIX), kv_slice_of(piece.data, piece.size),
			       call_ended, call, &call->error);
}

static enum kv_status add(struct call *call, struct kv_client *client)
{
	begin_single(call, SERIAL_ADD)->delta = 1;
	return kv_add_async(client, &load.locking, call_key(call, PREFIX), 1, call_ended, call, &call->error);
}

static struct kv_txn *begin(struct call *call)
{
	call->index = serial_invoke(&history, call->client);
	call_key(call, PREFIX);
	return kv_txn_new();
}

static void add_step(struct call *call, struct kv_txn *txn, enum serial_kind kind, uint32_t key, int64_t delta)
{
	CLEANUP(buf_release) struct buf piece = BUF_INIT;
	struct kv_slice name = call_add_key(call, PREFIX, key);
	struct serial_step *step = serial_add(&history, kind, key);

	if (kind == SERIAL_READ) {
		kv_txn_get(txn, load.locking.bucket, name);
	} else if (kind == SERIAL_ADD) {
		step->delta = delta;
		kv_txn_add(txn, load.locking.bucket, name, delta);
	} else {
		serial_value(&history, step, &piece);
		kv_txn_append(txn, load.locking.bucket, name, kv_slice_of(piece.data, piece.size));
	}
}

/** Frees TXN. */
static enum kv_status commit(struct call *call, struct kv_client *client, struct kv_txn *txn)
{
	const struct kv_options options = {sizeof options, .timeout_ms = load.locking.timeout_ms};
	enum kv_status status = kv_txn_commit_async(client, &options, txn, call_ended, call, &call->error);
	kv_txn_free(txn);
	return status;
}

/** A step of KIND on each of two keys. */
static struct kv_txn *begin_pair(struct call *call, enum serial_kind kind, uint32_t first, uint32_t second)
{
	struct kv_txn *txn = begin(call);
	add_step(call, txn, kind, first, -1);
	if (second != first)
		add_step(call, txn, kind, second, 1);
	return txn;
}

/** The same on `width` accounts, of which the first pays the others. */
static struct kv_txn *begin_wide(struct call *call, enum serial_kind kind)
{
	struct kv_txn *txn = begin(call);
	add_step(call, txn, kind, call->key, 1 - (int64_t)load.width);
	for (uint32_t i = 1; i < load.width; i++)
		add_step(call, txn, kind, load_key_after(call->key, i), 1);
	return txn;
}

static enum kv_status transfer(struct call *call, struct kv_client *client)
{
	return commit(call, client, begin_pair(call, SERIAL_ADD, call->key, load_key_after(call->key, 1)));
}

static enum kv_status audit(struct call *call, struct kv_client *client)
{
	return commit(call, client, begin_pair(call, SERIAL_READ, call->key, load_key_after(call->key, 1)));
}

/** All of these share their second key. */
static enum kv_status journal(struct call *call, struct kv_client *client)
{
	return commit(call, client, begin_pair(call, SERIAL_APPEND, list_of(call->key), list_of(0)));
}

static enum kv_status payroll(struct call *call, struct kv_client *client)
{
	return commit(call, client, begin_wide(call, SERIAL_ADD));
}

static enum kv_status census(struct call *call, struct kv_client *client)
{
	return commit(call, client, begin_wide(call, SERIAL_READ));
}

/** A transfer that also stores files, which together need several records. The history leaves them out. */
static enum kv_status upload(struct call *call, struct kv_client *client)
{
	static const uint8_t file[FILE_SIZE];
	struct kv_txn *txn = begin_pair(call, SERIAL_ADD, call->key, load_key_after(call->key, 1));
	for (uint32_t i = 0; i < FILE_COUNT; i++)
		kv_txn_put(txn, load.locking.bucket, call_add_key(call, "f", load_key_after(call->key, i)),
			   kv_slice_of(file, sizeof file), /* ttl_ms= */ 0);
	return commit(call, client, txn);
}

static void note_result(struct serial_step *step, struct kv_slice value, struct kv_version version)
{
	if (step->kind == SERIAL_APPEND)
		step->version = stamp_from(version);
	else
		serial_saw(&history, step, slice_of(value.data, value.size), stamp_from(version));
}

static void ended(struct call *call, const struct kv_item *item)
{
	const struct serial_txn *txn = &history.txns[call->index];
	enum history_outcome outcome = call->error.status == KV_NOT_FOUND ? HISTORY_DONE : call_outcome(call);

	for (uint32_t i = 0; outcome == HISTORY_DONE && i < txn->count; i++) {
		struct serial_step *step = &history.steps[txn->first + i];
		struct kv_txn_result result;
		if (txn->single && step->kind == SERIAL_ADD) {
			step->seen = kv_item_number(item, &step->balance);
			step->version = stamp_from(item->version);
		} else if (txn->single) {
			note_result(step, item->value, item->version);
		} else if (kv_txn_result(item, i, &result)) {
			note_result(step, result.value, result.version);
		}
	}
	serial_complete(&history, call->index, outcome);
}

static void settled(const struct call *call, const struct kv_item *outcome)
{
	serial_tell(&history, call->index, kv_item_outcome(outcome) == KV_WRITE_COMMITTED);
}

static void prepare(void)
{
	serial_init(&history, load.key_count);
	load_await_transactions();
}

static bool is_in_order(const struct serial_step *read, struct verdict *v)
{
	uint32_t last[CLIENTS_MAX] = {0};
	for (uint32_t i = 0; i < read->count; i++) {
		uint32_t index = history.steps[history.elements[read->first + i]].txn;
		const struct serial_txn *txn = &history.txns[index];
		if (txn->outcome != HISTORY_DONE)
			continue;

		if (index < last[txn->client])
			return verdict_fail(v, "order", read->key, "T%u has overtaken T%u of the same client",
					    last[txn->client], index);
		last[txn->client] = index;
	}
	return true;
}

static bool read_in_the_end(uint32_t key, struct verdict *v)
{
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct call call = {.client = CLIENTS_MAX, .key = key};
	const struct serial_step *read = begin_single(&call, SERIAL_READ);
	while (setup_repeats(kv_get(load.blocking, &load.locking, call_key(&call, PREFIX), &item, &call.error),
			     &call.error))
		continue;

	ended(&call, &item);
	return is_in_order(read, v);
}

static bool judge(struct verdict *v)
{
	for (uint32_t key = 0; key < load.key_count; key += load_stride()) {
		if (!read_in_the_end(key, v) || !read_in_the_end(list_of(key), v))
			return false;
	}
	return check_serial(&history, v);
}

static const struct kind kinds[] = {
	{"append", &transactions, append},
	{"add", &transactions, add},
	{"transfer", &transactions, transfer},
	{"audit", &transactions, audit},
	{"journal", &transactions, journal},
	{"payroll", &transactions, payroll},
	{"census", &transactions, census},
	{"upload", &transactions, upload},
	{NULL},
};

const struct family transactions = {kinds, prepare, ended, settled, judge};
