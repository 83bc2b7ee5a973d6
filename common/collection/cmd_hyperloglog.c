/* SPDX-License-Identifier: Apache-2.0 */
/* The commands on HyperLogLogs. Like a bitmap, one is a string, so a write makes the whole new string in the call's `stored`. */
#include "collection/call.h"
#include "collection/hyperloglog.h"

enum { COST_MERGE = HYPERLOGLOG_REGISTERS / BYTES_PER_COST };

struct counting {
	uint32_t merged, added; /* keys; elements */
	bool has_changed;
	struct hyperloglog counter;
};

/** The union of all keys of the call. NULL if it has failed or paused. */
static struct counting *merge_keys(struct coll_call *call)
{
	struct counting *c = coll_state(call, sizeof *c);
	for (struct slice string; c->merged < call->progress->key_count; c->merged++) {
		if (!coll_step(&call->progress->effort, COST_MERGE) || !coll_open_string(call, c->merged, &string))
			return NULL;
		if (!call->keys[c->merged].exists)
			continue;

		enum hyperloglog_flaw flaw = hyperloglog_merge(&c->counter, string);
		if (flaw == HYPERLOGLOG_FOREIGN)
			coll_fail_as(call, FAILURE_WRONG_TYPE, "Key is not a valid HyperLogLog string value.");
		else if (flaw == HYPERLOGLOG_DAMAGED)
			coll_fail_as(call, FAILURE_DAMAGED_STRING, "Corrupted HLL object detected");
		if (call->failed)
			return NULL;
	}
	return c;
}

static void store(struct coll_call *call, const struct hyperloglog *counter)
{
	struct buf *string = &call->progress->stored;
	hyperloglog_encode(counter, string);
	if (string->size <= call->size_max)
		coll_store_string(call, COLL_CHANGED);
	else
		coll_fail_as(call, FAILURE_TOO_LARGE,
			     "the HyperLogLog would have %zu bytes, but limits.value_size is %u; raise that limit",
			     string->size, call->size_max);
}

void coll_pfadd(struct coll_call *call)
{
	struct counting *c = merge_keys(call);
	if (!c)
		return;
	for (; 2 + c->added < call->argc; c->added++) {
		const struct slice element = call->argv[2 + c->added];
		if (!coll_step(&call->progress->effort, COST_ITEM + element.size / BYTES_PER_COST))
			return;
		c->has_changed |= hyperloglog_add(&c->counter, element);
	}

	bool writes = c->has_changed || !call->keys->exists;
	resp_reply_integer(call->out, writes);
	if (writes)
		store(call, &c->counter);
}

void coll_pfcount(struct coll_call *call)
{
	const struct counting *c = merge_keys(call);
	if (c)
		resp_reply_integer(call->out, hyperloglog_count(&c->counter));
}

void coll_pfcountone(struct coll_call *call) { coll_pfcount(call); }

void coll_pfmerge(struct coll_call *call)
{
	const struct counting *c = merge_keys(call);
	if (!c)
		return;
	resp_reply_status(call->out, "OK");
	store(call, &c->counter);
}
