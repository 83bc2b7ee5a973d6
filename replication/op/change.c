/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/change.h"

#include <inttypes.h>

#include "replication/op/op.h"

const char change_too_large_text[] = "the value would exceed this node's size limit (limits.value_size)";

bool change_needs_value(const struct op *op)
{
	const struct msg_update *u = &op->update;
	if (op->opcode == OP_UPDATE)
		return u->want_old || u->if_match || (u->action != UPDATE_SET && u->action != UPDATE_DELETE);
	return op->opcode == OP_ADD || op->opcode == OP_APPEND;
}

bool change_deletes(const struct op *op)
{
	return op->opcode == OP_DEL || (op->opcode == OP_UPDATE && op->update.action == UPDATE_DELETE);
}

struct slice change_number(uint16_t opcode, uint64_t result, char text[CHANGE_NUMBER_SIZE])
{
	KV_ASSERT(opcode == OP_ADD || opcode == OP_APPEND);
	int size = opcode == OP_ADD ? snprintf(text, CHANGE_NUMBER_SIZE, "%" PRId64, (int64_t)result)
				    : snprintf(text, CHANGE_NUMBER_SIZE, "%" PRIu64, result);
	KV_ASSERT(size > 0 && (uint32_t)size < CHANGE_NUMBER_SIZE);
	return slice_of(text, (size_t)size);
}

static bool fail(struct change *c, enum kv_status status, const char *text)
{
	*c = (struct change){.status = status, .text = text};
	return true;
}

/**
 * Text of the condition that does not hold, or NULL. `kvctl verify`, also that of earlier releases, looks in the text of
 * KV_CONDITION_FAILED for "absent" and "fencing token", so these words appear exactly when they are the reason.
 */
static const char *broken_condition(const struct op_condition *c, const struct record *m, bool visible)
{
	if (c->has_expected && version_is_none(c->expected) && visible)
		return "the key exists";
	if (c->has_expected && !version_is_none(c->expected) && !(visible && version_equal(m->org, c->expected)))
		return visible ? "the key has a different version" : "the key is absent";
	if (c->present && !visible)
		return "the key is absent";
	if (c->has_hash && !(visible && m->value_hash == c->hash))
		return visible ? "the key has a different value" : "the key is absent";
	return NULL;
}

/** Decimal, an optional minus sign, nothing else. */
static bool number_parse(struct slice text, int64_t *ret)
{
	bool negative = text.size > 0 && text.data[0] == '-';
	size_t at = negative ? 1 : 0;
	if (at == text.size || text.size > 20)
		return false;
	int64_t sum = 0;
	for (; at < text.size; at++) {
		if (text.data[at] < '0' || text.data[at] > '9')
			return false;
		int64_t digit = text.data[at] - '0';
		if (__builtin_mul_overflow(sum, 10, &sum) ||
		    __builtin_add_overflow(sum, negative ? -digit : digit, &sum))
			return false;
	}
	*ret = sum;
	return true;
}

/** The value MADE out of M, whose end of life it keeps. */
static bool write_value(struct op *op, const struct record *m, bool visible, struct blob *made, uint64_t result,
			struct change *ret)
{
	if (!made)
		return false;
	blob_unref(op->made);
	op->made = made;
	*ret = (struct change){
		.status = KV_OK, .value = made, .result = result, .expires_ms = visible ? m->expires_ms : 0};
	return true;
}

static bool change_add(struct op *op, const struct record *m, bool visible, struct change *ret)
{
	int64_t sum = 0;
	if (visible && !number_parse(m->value, &sum))
		return fail(ret, KV_CONDITION_FAILED, "the value is not a 64-bit decimal integer");
	if (__builtin_add_overflow(sum, op->delta, &sum) || sum < RESULT_SUM_MIN)
		return fail(ret, KV_CONDITION_FAILED, "the result would overflow a 64-bit integer");
	char text[CHANGE_NUMBER_SIZE];
	struct blob *made = blob_new(change_number(OP_ADD, (uint64_t)sum, text));
	return write_value(op, m, visible, made, (uint64_t)sum, ret);
}

static bool change_append(struct op *op, const struct record *m, bool visible, uint32_t value_size_max,
			  struct change *ret)
{
	size_t before = visible ? m->value.size : 0, size = before + op->value->size;
	if (size > value_size_max)
		return fail(ret, KV_TOO_LARGE, change_too_large_text);
	struct blob *made = blob_new_uninit(size);
	if (made && before > 0)
		memcpy(made->data, m->value.data, before);
	if (made && op->value->size > 0)
		memcpy(made->data + before, op->value->data, op->value->size);
	return write_value(op, m, visible, made, size, ret);
}

/** ADD and APPEND have a TTL only from their bucket, and give it only to a key that they create. */
static bool change_in_place(struct op *op, const struct record *m, bool visible, const struct change_limits *limits,
			    struct change *ret)
{
	bool made = op->opcode == OP_ADD ? change_add(op, m, visible, ret)
					 : change_append(op, m, visible, limits->value_size_max, ret);
	if (!visible && op->ttl_ms != 0)
		ret->expires_ms = limits->now_ms + op->ttl_ms;
	return made;
}

bool change_evaluate(struct op *op, const struct record *m, bool visible, const struct change_limits *limits,
		     struct change *ret)
{
	bool fenced = op->fence != 0 && op->fence < limits->fence;
	const char *broken = fenced ? "a higher fencing token was used on the key"
				    : broken_condition(&op->condition, m, visible);
	*ret = (struct change){.status = broken ? KV_CONDITION_FAILED : KV_OK, .text = broken};
	if (op->opcode == OP_UPDATE) {
		if (broken)
			ret->update.refusal = fenced ? REFUSAL_FENCE : REFUSAL_CONDITION;
		return change_update(op, visible ? m : NULL, limits, ret);
	}
	if (broken)
		return true;
	switch (op->opcode) {
	case OP_ADD:
	case OP_APPEND:
		return change_in_place(op, m, visible, limits, ret);
	case OP_DEL:
		ret->tombstone = true;
		return true;
	default:
		KV_ASSERT(op->opcode == OP_PUT || op->opcode == OP_CAS);
		ret->value = op->value;
		ret->expires_ms = op->ttl_ms ? limits->now_ms + op->ttl_ms : 0;
		return true;
	}
}

void change_fill(const struct op *op, const struct change *c, struct record *r)
{
	KV_ASSERT(c->status == KV_OK);
	r->rid = op->rid;
	r->result = c->result;
	r->fence = MAX(r->fence, op->fence);
	r->tombstone = c->tombstone;
	r->has_value = !c->tombstone;
	r->value = blob_slice(c->value);
	r->value_size = (uint32_t)r->value.size;
	r->value_hash = c->tombstone ? 0 : hash64(r->value);
	r->expires_ms = c->expires_ms;
}
