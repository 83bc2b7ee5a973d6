/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/verify/verify_call.h"

#include "base/clock.h"

struct kv_options verify_call_options(const struct history_op *op, const uint64_t *hash,
				      struct kv_version *ret_expected)
{
	static const enum kv_level levels[] = {
		[HISTORY_EVENTUAL] = KV_LEVEL_EVENTUAL,
		[HISTORY_SESSION] = KV_LEVEL_SESSION,
		[HISTORY_BOUNDED] = KV_LEVEL_BOUNDED,
		[HISTORY_STRONG] = KV_LEVEL_STRONG,
	};
	struct kv_options o = KV_OPTIONS_INIT;
	o.level = levels[op->level];
	o.acks = (enum kv_acks)op->acks;
	o.replies = (enum kv_replies)op->replies;
	o.staleness_ms = (uint32_t)op->bound_ms;
	o.fence = op->fence;
	o.if_present = op->when.present;
	*ret_expected = (struct kv_version){.hlc = op->when.version.hi, .id = op->when.version.lo};
	o.expected = op->when.has_version ? ret_expected : NULL;
	o.expected_hash = op->when.has_value ? hash : NULL;
	return o;
}

static struct stamp stamp_of(struct kv_version v) { return (struct stamp){.hi = v.hlc, .lo = v.id}; }

static uint64_t content_of(struct history *h, const struct history_op *op, verify_content_fn *content,
			   const struct kv_item *item)
{
	return content(h, slice_of(item->value.data, item->value.size), op->key);
}

/** A condition did not hold, or something else keeps the write from happening for ever: a retry hears only that it did not. */
static enum history_outcome record_failure(struct history *h, struct history_op *op, verify_content_fn *content,
					   const struct kv_item *item)
{
	enum kv_refusal refusal = kv_item_refusal(item);
	op->fenced_off = refusal == KV_REFUSAL_FENCE;
	op->version = stamp_of(item->version);
	if (stamp_is_none(op->version)) {
		op->has_found = refusal == KV_REFUSAL_CONDITION;
	} else if (item->value.size > 0) {
		op->has_found = true;
		op->found = content_of(h, op, content, item);
	}
	bool told = op->has_found || op->fenced_off || !stamp_is_none(op->version);
	return told ? HISTORY_FAILED : HISTORY_REFUSED;
}

static enum history_outcome record_get(struct history *h, struct history_op *op, verify_content_fn *content,
				       const struct kv_error *err, const struct kv_item *item)
{
	bool found = err->status == KV_OK;
	op->version = stamp_of(item->version);
	op->stale_ms = item->staleness_ms;
	if (found) {
		op->value = content_of(h, op, content, item);
		op->ttl_ms = item->expires_ms != 0;
	}
	return found ? HISTORY_DONE : HISTORY_ABSENT;
}

static enum history_outcome record_told(const struct history *h, struct history_op *op, const struct kv_item *item)
{
	const struct history_op *about = &h->ops[op->about];
	switch (kv_item_outcome(item)) {
	case KV_WRITE_COMMITTED:
		op->told = HISTORY_TOLD_COMMITTED;
		op->version = stamp_of(item->version);
		if (about->kind == HISTORY_ADD || about->kind == HISTORY_APPEND)
			op->has_result = kv_item_number(item, &op->result);
		return HISTORY_DONE;
	case KV_WRITE_NOT_APPLIED:
		op->told = HISTORY_TOLD_NEVER;
		return HISTORY_DONE;
	case KV_WRITE_EXPIRED:
		op->told = HISTORY_TOLD_EXPIRED;
		return HISTORY_DONE;
	}
	return HISTORY_REFUSED; /* an outcome of a later version */
}

static enum history_outcome record_write(struct history_op *op, const struct kv_item *item)
{
	op->version = stamp_of(item->version);
	if (op->kind == HISTORY_ADD || op->kind == HISTORY_APPEND)
		op->has_result = kv_item_number(item, &op->result);
	return HISTORY_DONE;
}

enum history_outcome verify_call_record(struct history *h, uint32_t index, verify_content_fn *content, bool doubt,
					const struct kv_error *err, const struct kv_item *item)
{
	struct history_op *op = &h->ops[index];
	enum history_outcome outcome;
	if (op->kind == HISTORY_GET && (err->status == KV_OK || err->status == KV_NOT_FOUND))
		outcome = record_get(h, op, content, err, item);
	else if (err->status == KV_OK)
		outcome = op->kind == HISTORY_ASK ? record_told(h, op, item) : record_write(op, item);
	else if (err->status == KV_CONDITION_FAILED && !err->in_doubt && history_is_write(op))
		outcome = record_failure(h, op, content, item);
	else
		outcome = history_is_write(op) && (doubt || err->in_doubt) ? HISTORY_DOUBT : HISTORY_REFUSED;
	history_complete(h, index, clock_mono_us(), outcome, err->status);
	return outcome;
}
