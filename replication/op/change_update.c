/* SPDX-License-Identifier: Apache-2.0 */
/* The rules of UPDATE (proto/msg_update.h): which requests are valid, and what each makes of a record. */
#include "base/decimal.h"
#include "replication/op/recall.h"

const char *change_update_flaw(const struct msg_request *r)
{
	const struct msg_update *u = &r->update;
	size_t operand_size = r->value.size - u->match_size;
	bool has_operand = u->action != UPDATE_KEEP && u->action != UPDATE_DELETE && u->action != UPDATE_INCR;
	if (u->action < UPDATE_KEEP || u->action > UPDATE_INCR_FLOAT || (u->if_ttl & ~(uint32_t)IF_TTL_ALL))
		return "this version does not support the update's action or its condition on the expiry";
	if (r->ttl_ms != 0 && u->expires_ms != 0)
		return "an update takes a time to live or a time of expiry, not both";
	if (u->action == UPDATE_DELETE && (r->ttl_ms != 0 || u->expires_ms != 0))
		return "a delete takes no expiry";
	if (u->want_old && !update_can_return_old(u->action))
		return "only an update that keeps, sets or deletes the value can return the previous one";
	if (u->match_size > 0 && !u->if_match)
		return "match_size needs if_match";
	if ((operand_size > 0 && !has_operand) || (r->delta != 0 && u->action != UPDATE_INCR) ||
	    (u->offset != 0 && u->action != UPDATE_SPLICE))
		return "the update has a value, delta or offset that its action does not use";
	if (u->action == UPDATE_SPLICE && operand_size == 0)
		return "a splice needs at least one byte to write";
	return NULL;
}

static struct slice operand_of(const struct op *op)
{
	return slice_of(op->value->data, op->value->size - op->update.match_size);
}

static bool refuse(struct change *c, enum update_refusal refusal, const char *text)
{
	c->status = refusal == REFUSAL_TOO_LARGE ? KV_TOO_LARGE : KV_CONDITION_FAILED;
	c->update.refusal = refusal;
	c->text = text;
	return true;
}

/** The text of the update's own condition that does not hold, or NULL. OLD is NULL if the key is absent. */
static const char *broken_condition(const struct op *op, const struct record *old, uint64_t expires_ms)
{
	const struct msg_update *u = &op->update;
	if (!old)
		return u->action == UPDATE_KEEP || u->if_match || u->if_ttl ? "the key is absent" : NULL;
	struct slice match = slice_of(op->value->data + operand_of(op).size, u->match_size);
	uint64_t present = old->expires_ms ? old->expires_ms : UINT64_MAX;
	uint64_t wanted = expires_ms ? expires_ms : UINT64_MAX;
	if (u->if_match && !slice_equal(old->value, match))
		return "the key has a different value";
	if (u->if_ttl & IF_TTL_NONE && old->expires_ms != 0)
		return "the key has an expiry already";
	if (u->if_ttl & IF_TTL_SOME && old->expires_ms == 0)
		return "the key has no expiry";
	if (u->if_ttl & IF_TTL_LATER && wanted <= present)
		return "the new expiry is not later than the present one";
	if (u->if_ttl & IF_TTL_EARLIER && wanted >= present)
		return "the new expiry is not earlier than the present one";
	return NULL;
}

/** Makes MADE, which is NULL when out of memory, the new value. */
static bool write_value(struct op *op, struct blob *made, struct change *c)
{
	blob_unref(op->made);
	c->value = op->made = made;
	return made != NULL;
}

static bool splice(struct op *op, struct slice old, size_t offset, uint32_t value_size_max, struct change *c)
{
	struct slice operand = operand_of(op);
	uint64_t size = MAX((uint64_t)old.size, (uint64_t)offset + operand.size);
	if (size > value_size_max)
		return refuse(c, REFUSAL_TOO_LARGE, change_too_large_text);
	if (!write_value(op, blob_new_uninit(size), c))
		return false;
	if (old.size > 0)
		memcpy(op->made->data, old.data, old.size);
	if (offset > old.size)
		memset(op->made->data + old.size, 0, offset - old.size);
	memcpy(op->made->data + offset, operand.data, operand.size);
	c->result = size;
	c->returned = change_number(OP_APPEND, size, op->size_text);
	return true;
}

static bool increment(struct op *op, const struct record *old, struct change *c)
{
	int64_t sum = 0;
	char text[CHANGE_NUMBER_SIZE];
	if (old && !decimal_parse(old->value, &sum))
		return refuse(c, REFUSAL_NOT_INTEGER,
			      "the value is not a 64-bit integer in canonical decimal form");
	if (__builtin_add_overflow(sum, op->delta, &sum))
		return refuse(c, REFUSAL_OVERFLOW, "the result would overflow a 64-bit integer");
	if (!write_value(op, blob_new(change_number(OP_ADD, (uint64_t)sum, text)), c))
		return false;
	c->result = recall_pack_sum(sum);
	c->returned = blob_slice(op->made);
	return true;
}

/** Only the coordinator computes, and replicas store its text: they agree even if their long doubles do not. */
static bool increment_float(struct op *op, const struct record *old, uint32_t value_size_max, struct change *c)
{
	long double present = 0, delta;
	char text[DECIMAL_FLOAT_SIZE];
	if (old && !decimal_parse_float(old->value, &present))
		return refuse(c, REFUSAL_NOT_FLOAT, "the value is not a floating-point number");
	if (!decimal_parse_float(operand_of(op), &delta))
		return refuse(c, REFUSAL_NOT_FLOAT, "the increment is not a floating-point number");
	if (!__builtin_isfinite(present + delta))
		return refuse(c, REFUSAL_NOT_FINITE, "the sum would not be a finite number");
	struct slice sum = decimal_format_float(present + delta, text);
	if (sum.size > value_size_max)
		return refuse(c, REFUSAL_TOO_LARGE, change_too_large_text);
	if (!write_value(op, blob_new(sum), c))
		return false;
	c->returned = blob_slice(op->made);
	c->result = recall_pack_value(/* exists= */ true, &c->returned);
	return true;
}

static bool apply(struct op *op, const struct record *old, uint32_t value_size_max, struct change *c)
{
	struct slice value = old ? old->value : slice_of(NULL, 0);
	switch (op->update.action) {
	case UPDATE_KEEP:
		return write_value(op, blob_new(value), c);
	case UPDATE_SET:
		return write_value(op, op->update.match_size ? blob_new(operand_of(op)) : blob_ref(op->value), c);
	case UPDATE_DELETE:
		return true;
	case UPDATE_APPEND:
		return splice(op, value, value.size, value_size_max, c);
	case UPDATE_SPLICE:
		return splice(op, value, op->update.offset, value_size_max, c);
	case UPDATE_INCR:
		return increment(op, old, c);
	case UPDATE_INCR_FLOAT:
		return increment_float(op, old, value_size_max, c);
	}
	KV_UNREACHABLE("change_update_flaw admits no other action");
}

bool change_update(struct op *op, const struct record *old, const struct change_limits *limits, struct change *c)
{
	const struct msg_update *u = &op->update;
	uint64_t expires_ms = op->ttl_ms ? limits->now_ms + op->ttl_ms : u->expires_ms;
	KV_ASSERT(!old || old->has_value || !change_needs_value(op));
	c->update.existed = old != NULL;
	if (old && u->want_old)
		c->returned = old->value;
	if (c->status != KV_OK)
		return true;
	const char *broken = broken_condition(op, old, expires_ms);
	if (broken)
		return refuse(c, REFUSAL_CONDITION, broken);
	if (!apply(op, old, limits->value_size_max, c))
		return false;
	if (c->status != KV_OK)
		return true;
	if (update_can_return_old(u->action))
		c->result = recall_pack_value(old != NULL, u->want_old ? &c->returned : NULL);
	else
		c->update.existed = false; /* a retry could not tell it */
	c->expires_ms = u->keep_ttl && old && (old->expires_ms || u->ttl_if_new) ? old->expires_ms : expires_ms;
	c->tombstone = u->action == UPDATE_DELETE || (c->expires_ms != 0 && c->expires_ms <= limits->now_ms);
	if (c->tombstone) {
		c->value = NULL;
		c->expires_ms = 0;
	}
	return true;
}
