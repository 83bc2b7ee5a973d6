/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Conditional puts that move a key from the state 0 to 1 and from 1 to 2, and plain puts that move it back.
 *
 * A client's writes of a key must be decided in the order of its calls. Each result names a version: the one that the write made, or the one on
 * which its condition failed. So no result may name a version below that of an earlier write which succeeded.
 */
#include "tests/progress/caller/load.h"

#define PREFIX "c"

enum { STATES = 3 };

struct decision {
	uint32_t line; /* of its client and key */
	bool has_written;
	uint64_t hlc; /* 0: it was not decided, or its version is unknown */
};

static struct kv_slice states[STATES];
static struct decision *decisions; /* in the order of the calls */
static uint32_t decision_count;
static uint32_t *step_counts; /* by line */

static uint32_t line_count(void) { return load.key_count * load.client_count; }

static uint32_t enter(struct call *call)
{
	KV_ASSERT(decision_count < load.count);
	call->index = decision_count++;
	return decisions[call->index].line = call->key * load.client_count + call->client;
}

static enum kv_status step(struct call *call, struct kv_client *client)
{
	uint32_t from = step_counts[enter(call)]++ % (STATES - 1);
	const uint64_t hash = kv_hash(states[from]);
	struct kv_options options = load.plain;
	options.expected_hash = &hash;
	return kv_put_async(client, &options, call_key(call, PREFIX), states[from + 1], call_ended, call,
			    &call->error);
}

/* It has a condition that always holds, so it takes a ballot, and cannot collide. */
static enum kv_status reset(struct call *call, struct kv_client *client)
{
	struct kv_options options = load.plain;
	options.if_present = true;
	enter(call);
	return kv_put_async(client, &options, call_key(call, PREFIX), states[0], call_ended, call, &call->error);
}

static void ended(struct call *call, const struct kv_item *item)
{
	struct decision *decision = &decisions[call->index];
	decision->has_written = call->error.status == KV_OK;
	if (decision->has_written || call->error.status == KV_CONDITION_FAILED)
		decision->hlc = item->version.hlc;
}

static void prepare(void)
{
	decisions = xcalloc(load.count, sizeof *decisions);
	step_counts = xcalloc(line_count(), sizeof *step_counts);
	for (int i = 0; i < STATES; i++)
		states[i] =
			kv_slice_of(memset(xmalloc(load.value_size), '0' + i, load.value_size), load.value_size);

	for (struct call call = {0}; call.key < load.key_count; call.key += load_stride())
		(void)kv_put(load.blocking, &load.plain, call_key(&call, PREFIX), states[STATES - 1], NULL, NULL);
}

static bool judge(struct verdict *v)
{
	CLEANUP(free_ptr) void *memory = xcalloc(line_count(), sizeof(uint64_t));
	uint64_t *written = memory; /* by line */

	for (uint32_t i = 0; i < decision_count; i++) {
		const struct decision *decision = &decisions[i];
		if (decision->hlc != 0 && decision->hlc < written[decision->line])
			return verdict_fail(v, "order", decision->line / load.client_count,
					    "write %u was %s before an earlier one of its client was applied", i,
					    decision->has_written ? "applied" : "refused");

		if (decision->has_written)
			written[decision->line] = decision->hlc;
	}
	return true;
}

static const struct kind kinds[] = {{"step", &conditions, step}, {"reset", &conditions, reset}, {NULL}};

const struct family conditions = {kinds, prepare, ended, NULL, judge};
