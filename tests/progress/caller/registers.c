/* SPDX-License-Identifier: Apache-2.0 */
/* Gets, puts, deletes and conditions in a bucket without transactions, which all checkers of verify/verify.h judge. Also scans and batches. */
#include "base/bytes.h"
#include "base/clock.h"
#include "tests/progress/caller/load.h"
#include "verify/content.h"
#include "verify/verify.h"

#define PREFIX "r"

enum { PRELOADED_MAX = 64, BATCH_KEYS = 8 };

static struct history history;
static uint8_t *value;   /* begins with the number of its put */
static bool *is_written; /* by key */

static struct history_op *invoke(struct call *call, enum history_kind kind)
{
	struct history_op *op = history_invoke(&history, clock_mono_us());
	call->index = op->index;
	op->client = call->client;
	op->key = call->key;
	op->kind = kind;
	op->level = call->is_weak ? HISTORY_EVENTUAL : HISTORY_STRONG;
	op->attempts = 1;
	is_written[call->key] |= kind != HISTORY_GET;

	if (kind == HISTORY_PUT) {
		op->value = op->index + 1;
		store_le64(value, op->value);
	}
	return op;
}

static struct kv_options options_of(const struct call *call)
{
	struct kv_options options = load.plain;
	if (call->is_weak)
		options.level = KV_LEVEL_EVENTUAL;
	options.acks = call->acks;
	options.replies = call->replies;
	return options;
}

static enum kv_status get(struct call *call, struct kv_client *client)
{
	const struct kv_options options = options_of(call);
	invoke(call, HISTORY_GET);
	return kv_get_async(client, &options, call_key(call, PREFIX), call_ended, call, &call->error);
}

static enum kv_status put(struct call *call, struct kv_client *client)
{
	const struct kv_options options = options_of(call);
	invoke(call, HISTORY_PUT);
	return kv_put_async(client, &options, call_key(call, PREFIX), kv_slice_of(value, load.value_size),
			    call_ended, call, &call->error);
}

/* Eventual requests have keys of their own: a client that alternates levels on one key sends one write at a time. */
static struct call *weaken(struct call *call)
{
	call->is_weak = true;
	call->key += load.key_count;
	return call;
}

static enum kv_status weak_get(struct call *call, struct kv_client *client) { return get(weaken(call), client); }

static enum kv_status weak_put(struct call *call, struct kv_client *client) { return put(weaken(call), client); }

static enum kv_status local_get(struct call *call, struct kv_client *client)
{
	call->replies = KV_REPLIES_LOCAL;
	return weak_get(call, client);
}

static enum kv_status local_put(struct call *call, struct kv_client *client)
{
	call->acks = KV_ACKS_LOCAL;
	return weak_put(call, client);
}

static enum kv_status each_put(struct call *call, struct kv_client *client)
{
	call->acks = KV_ACKS_EACH;
	return weak_put(call, client);
}

static enum kv_status del(struct call *call, struct kv_client *client)
{
	invoke(call, HISTORY_DELETE);
	return kv_del_async(client, &load.plain, call_key(call, PREFIX), call_ended, call, &call->error);
}

static enum kv_status create(struct call *call, struct kv_client *client)
{
	invoke(call, HISTORY_PUT)->when.has_version = true;
	return kv_cas_async(client, &load.plain, call_key(call, PREFIX), NULL, kv_slice_of(value, load.value_size),
			    call_ended, call, &call->error);
}

/** Scans the keys that begin like that of the call ARG, and reads the first in a batch. Only their progress is judged. */
static enum kv_status list_and_read(struct kv_client *client, void *arg, struct kv_error *error)
{
	const struct kv_scan_options options = {sizeof options,
						.bucket = load.plain.bucket,
						.page_items = BATCH_KEYS,
						.prefix = call_key(arg, PREFIX),
						.node = KV_NODE_NONE,
						.level = KV_LEVEL_STRONG,
						.order = KV_SCAN_ASCENDING,
						.keys_only = true};
	struct kv_scan *scan = NULL;
	struct kv_entry entry;
	enum kv_status status = kv_scan_open(client, &options, &scan, error);
	if (status == KV_OK)
		status = kv_scan_next(scan, &entry, error);

	if (status == KV_OK) {
		const struct kv_slice keys[] = {entry.key, options.prefix};
		struct kv_outcome outcomes[ARRAY_SIZE(keys)];
		status = kv_mget(client, &load.plain, keys, ARRAY_SIZE(keys), outcomes, error);
		kv_outcomes_release(outcomes, ARRAY_SIZE(keys));
	}
	kv_scan_close(scan);
	return status;
}

static enum kv_status scan(struct call *call, struct kv_client *client)
{
	keys_list_all(&call->keys);
	return kv_work_async(client, list_and_read, call_ended, call, &call->error);
}

static uint64_t content_of(const struct kv_item *item)
{
	return item->value.size == load.value_size ? load_le64(item->value.data) : CONTENT_FOREIGN;
}

static void ended(struct call *call, const struct kv_item *item)
{
	if (call->kind && call->kind->submit == scan)
		return;

	struct history_op *op = &history.ops[call->index];
	enum history_outcome outcome = call_outcome(call);
	op->version = stamp_from(item->version);
	if (op->kind == HISTORY_GET && outcome == HISTORY_DONE)
		op->value = content_of(item);

	op->has_found = outcome == HISTORY_FAILED && item->value.size > 0;
	if (op->has_found)
		op->found = content_of(item);
	history_complete(&history, call->index, clock_mono_us(), outcome, call->error.status);
}

static void settled(const struct call *write, const struct kv_item *outcome)
{
	struct call call = *write;
	struct history_op *op = invoke(&call, HISTORY_ASK);
	op->about = write->index;
	op->version = stamp_from(outcome->version);
	op->told = kv_item_outcome(outcome) == KV_WRITE_COMMITTED ? HISTORY_TOLD_COMMITTED : HISTORY_TOLD_NEVER;
	history_complete(&history, call.index, clock_mono_us(), HISTORY_DONE, KV_OK);
}

static enum kv_status run_blocking(struct call *call, enum history_kind kind)
{
	CLEANUP(kv_item_release) struct kv_item item = {0};
	invoke(call, kind);
	if (kind == HISTORY_GET)
		(void)kv_get(load.blocking, &load.plain, call_key(call, PREFIX), &item, &call->error);
	else
		(void)kv_put(load.blocking, &load.plain, call_key(call, PREFIX),
			     kv_slice_of(value, load.value_size), &item, &call->error);
	ended(call, &item);
	return call->error.status;
}

static void prepare(void)
{
	KV_ASSERT(load.value_size >= sizeof(uint64_t));
	history_init(&history, 2 * load.key_count, /* skew_us= */ 0);
	history.clock_bound_us =
		USEC_NEVER; /* an eventual write takes its version when it is submitted, and may wait */
	is_written = xcalloc(history.key_count, sizeof *is_written);
	value = xcalloc(1, load.value_size);

	for (struct call call = {.client = CLIENTS_MAX}; call.key < MIN(load.key_count, (uint32_t)PRELOADED_MAX);
	     call.key++)
		(void)run_blocking(&call, HISTORY_PUT);
}

static bool judge(struct verdict *v)
{
	for (struct call call = {.client = CLIENTS_MAX}; call.key < history.key_count; call.key += load_stride()) {
		while (is_written[call.key] && setup_repeats(run_blocking(&call, HISTORY_GET), &call.error))
			continue;
	}

	uint32_t undecided;
	return verify_history(&history, v, &undecided);
}

static const struct kind kinds[] = {
	{"get", &registers, get},
	{"put", &registers, put},
	{"weak_get", &registers, weak_get},
	{"weak_put", &registers, weak_put},
	{"del", &registers, del},
	{"create", &registers, create},
	{"scan", &registers, scan},
	{"local_get", &registers, local_get},
	{"local_put", &registers, local_put},
	{"each_put", &registers, each_put},
	{NULL},
};

const struct family registers = {kinds, prepare, ended, settled, judge};
