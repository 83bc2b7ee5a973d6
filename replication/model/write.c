/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/write.h"

#include <inttypes.h>

#include "base/decimal.h"
#include "collection/encoding.h"
#include "collection/operand.h"
#include "collection/stream_control.h"
#include "replication/model/evaluation.h"
#include "replication/model/life.h"

/* ---- requests ---- */

enum update_action write_action(uint16_t opcode, const struct msg_request *r)
{
	switch (opcode) {
	case OP_PUT:
	case OP_CAS:
		return UPDATE_SET;
	case OP_DEL:
		return UPDATE_DELETE;
	case OP_ADD:
		return UPDATE_INCR;
	case OP_APPEND:
		return UPDATE_APPEND;
	case OP_UPDATE:
		return r->update.action;
	default:
		return 0;
	}
}

void write_init(struct write *w, uint16_t opcode, const struct msg_request *r, struct blob *value)
{
	w->basic = opcode != OP_UPDATE;
	/* ADD and APPEND have a TTL only from their bucket, and give it only to a key that they create. */
	bool in_place = opcode == OP_ADD || opcode == OP_APPEND;
	w->update = w->basic ? (struct msg_update){.action = write_action(opcode, r),
						   .keep_ttl = in_place,
						   .ttl_if_new = in_place}
			     : r->update;
	w->condition = (struct write_condition){.has_expected = r->has_expected,
						.has_hash = r->has_expected_hash,
						.present = r->if_present,
						.expected = r->expected,
						.hash = r->expected_hash};
	w->value = value;
	w->type = r->type;
	w->delta = r->delta;
	w->ttl_ms = r->ttl_ms;
	w->fence = r->fence;
}

static bool takes_operand(enum update_action action)
{
	return action != UPDATE_KEEP && action != UPDATE_DELETE && action != UPDATE_INCR;
}

const char *write_update_flaw(const struct msg_request *r)
{
	static const char unsupported[] =
		"this version does not support the update's action or its condition on the expiry";
	static const char unused[] = "the update has a value, delta or offset that its action does not use";
	const struct msg_update *u = &r->update;
	const struct slice operand = slice_of(r->value.data, r->value.size - u->match_size);

	/* A later release may know more. To ignore that would carry out another update than the client means. */
	if (u->action < UPDATE_KEEP || u->action > UPDATE_COLLECTION)
		return unsupported;
	if (u->if_ttl & ~(uint32_t)IF_TTL_ALL)
		return unsupported;

	/* A value has one expiry, and a deletion none. */
	bool has_ttl = r->ttl_ms != 0;
	bool has_time = u->expires_ms != 0;
	if (has_ttl && has_time)
		return "an update takes a time to live or a time of expiry, not both";
	if (u->action == UPDATE_DELETE && (has_ttl || has_time))
		return "a delete takes no expiry";

	/* A response has room for one value, and the other actions return their own result there. */
	if (u->want_old && !update_can_return_old(u->action))
		return "only an update that keeps, sets or deletes the value can return the previous one";

	/* An argument that would have no effect shows a mistake of the caller. */
	if (u->match_size > 0 && !u->if_match)
		return "match_size needs if_match";
	if (operand.size > 0 && !takes_operand(u->action))
		return unused;
	if (r->delta != 0 && u->action != UPDATE_INCR)
		return unused;
	if (u->offset != 0 && u->action != UPDATE_SPLICE)
		return unused;

	/* Two actions have rules for their operand. */
	if (u->action == UPDATE_SPLICE && operand.size == 0)
		return "a splice needs at least one byte to write";
	if (u->action == UPDATE_COLLECTION)
		return coll_operand_flaw(operand);

	return NULL;
}

enum kv_status write_check_type(enum update_action action, enum value_type type, struct slice operand,
				const char **ret_text)
{
	*ret_text = NULL;
	if (type == VALUE_STRING)
		return KV_OK;
	if (!value_type_is_known(type))
		*ret_text = "this version does not know the type of the value";
	else if (action != UPDATE_SET)
		*ret_text = "only a write that replaces the whole value takes a type";
	else if (root_of(type, operand).tree == 0)
		*ret_text = coll_flaw(type, operand);
	return *ret_text ? KV_INVALID : KV_OK;
}

bool write_needs_field_expiry(enum update_action action, enum value_type type, struct slice operand)
{
	return action == UPDATE_COLLECTION ? (coll_operand_flags(operand) & COLL_FIELD_EXPIRY) != 0
					   : coll_has_expiry(type, operand);
}

static bool sets_root(const struct write *w) { return coll_is_root(w->type, blob_slice(w->value)); }

bool write_needs_value(const struct write *w)
{
	const struct msg_update *u = &w->update;
	return u->want_old || u->if_match || u->action == UPDATE_KEEP || u->action > UPDATE_DELETE || sets_root(w);
}

static struct slice operand_of(const struct write *w)
{
	KV_ASSERT(w->value && w->value->size >= w->update.match_size);
	return slice_of(w->value->data, w->value->size - w->update.match_size);
}

uint32_t write_command_flags(const struct write *w)
{
	return w->update.action == UPDATE_COLLECTION ? coll_operand_flags(operand_of(w)) : 0;
}

bool write_never_grows(const struct write *w)
{
	return write_deletes(w) || w->update.action == UPDATE_KEEP || (write_command_flags(w) & COLL_SHRINKS);
}

bool write_is_recoverable(const struct write *w)
{
	return !w->update.want_old && w->update.action != UPDATE_INCR_FLOAT &&
	       !(write_command_flags(w) & COLL_RETURNS);
}

/* ---- conditions ---- */

/* The texts of the conditions that do not hold, or NULL. */

static const char *broken_on_absent(const struct write *w)
{
	const struct write_condition *c = &w->condition;
	const struct msg_update *u = &w->update;
	bool needs_key = (c->has_expected && !version_is_none(c->expected)) || c->present || c->has_hash ||
			 u->action == UPDATE_KEEP || u->if_match || u->if_ttl;
	return needs_key ? "the key is absent" : NULL;
}

/** A flush is no change. But a script that stored a plain value over its conversion would keep a busy key from ever converting. */
static bool has_version(const struct write *w, const struct record *old)
{
	bool exact = old->type == VALUE_STRING || (!w->basic && w->type != VALUE_STRING && !sets_root(w));
	return exact ? version_equal(old->org, w->condition.expected)
		     : version_same_write(old->org, w->condition.expected);
}

bool write_flatten(enum value_type type, struct slice root, const struct coll_pages *pages, uint32_t size_max,
		   struct buf *ret)
{
	CLEANUP(buf_release) struct buf reply = BUF_INIT;
	const struct slice argv[2] = {0};
	struct coll_key key = {.exists = true, .type = type, .value = root, .pages = pages};
	struct coll_call call = {.command = &coll_flatten,
				 .argc = 2,
				 .argv = argv,
				 .size_max = size_max,
				 .keys = &key,
				 .out = &reply};
	bool done = coll_run(&call) == COLL_DONE;
	*ret = key.made;
	return done;
}

/** Clients know the hash of the plain value. False if pages are lacking. */
static bool hash_of_root(enum value_type type, struct slice root, const struct coll_pages *pages, uint64_t *ret)
{
	CLEANUP(buf_release) struct buf plain = BUF_INIT;
	bool done = write_flatten(type, root, pages, VALUE_SIZE_MAX, &plain);
	*ret = hash64(plain.size > 0 ? buf_slice(&plain) : root);
	return done;
}

static const char *broken_on_value(const struct write *w, const struct record *old, uint64_t hash,
				   uint64_t expires_ms)
{
	const struct write_condition *c = &w->condition;
	const struct msg_update *u = &w->update;
	uint64_t present = old->expires_ms ? old->expires_ms : UINT64_MAX;
	uint64_t wanted = expires_ms ? expires_ms : UINT64_MAX;
	if (c->has_expected && version_is_none(c->expected))
		return "the key exists";
	if (c->has_expected && !has_version(w, old))
		return "the key has a different version";
	if (c->has_hash && hash != c->hash)
		return "the key has a different value";
	if (u->if_match && !slice_equal(old->value, slice_of(w->value->data + operand_of(w).size, u->match_size)))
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

/** True if W compares, returns or changes the present bytes, which has a meaning only for a string. */
static bool needs_string(const struct write *w)
{
	const struct msg_update *u = &w->update;
	bool computes = u->action >= UPDATE_APPEND && u->action <= UPDATE_INCR_FLOAT;
	return computes || u->want_old || u->if_match;
}

/* ---- actions: each sets e->value, which stays NULL when out of memory, or refuses ---- */

static const char too_large_text[] = "the value would exceed this node's size limit (limits.value_size)";

static void refuse(struct write_effect *e, enum update_refusal refusal, const char *text)
{
	KV_ASSERT(!e->value);
	e->status = update_refusal_status(refusal);
	e->update.refusal = refusal;
	e->text = text;
}

struct slice write_number(int64_t number, char text[WRITE_NUMBER_SIZE])
{
	int size = snprintf(text, WRITE_NUMBER_SIZE, "%" PRId64, number);
	KV_ASSERT(size > 0 && (uint32_t)size < WRITE_NUMBER_SIZE);
	return slice_of(text, (size_t)size);
}

/** What a record keeps of a response that has VALUE, if EXISTS. VALUE is NULL if the client did not ask for it. */
static uint64_t pack_value(bool exists, const struct slice *value)
{
	if (!exists)
		return (uint64_t)PACKED_ABSENT << PACKED_TAG_SHIFT;
	if (!value || value->size > PACKED_SIZE_MAX)
		return (uint64_t)PACKED_OMITTED << PACKED_TAG_SHIFT;
	uint64_t packed = (uint64_t)(PACKED_INLINE + value->size) << PACKED_TAG_SHIFT;
	for (size_t i = 0; i < value->size; i++)
		packed |= (uint64_t)value->data[i] << 8 * i;
	return packed;
}

static void splice(struct slice old, size_t offset, struct slice operand, uint32_t size_max, struct write_effect *e)
{
	uint64_t size = MAX((uint64_t)old.size, (uint64_t)offset + operand.size);
	if (size > size_max) {
		refuse(e, REFUSAL_TOO_LARGE, too_large_text);
		return;
	}
	e->value = blob_new_uninit(size);
	if (!e->value)
		return;
	if (old.size > 0)
		memcpy(e->value->data, old.data, old.size);
	if (offset > old.size)
		memset(e->value->data + old.size, 0, offset - old.size);
	memcpy(e->value->data + offset, operand.data, operand.size);
	e->result = size;
	write_number((int64_t)size, e->number);
}

/** As decimal_parse, but leading zeros and "-0" are allowed within 20 bytes. */
static bool parse_loosely(struct slice text, int64_t *ret)
{
	uint8_t canonical[20];
	size_t sign = text.size > 0 && text.data[0] == '-', first = sign;
	if (text.size == sign || text.size > sizeof canonical)
		return false;
	while (first + 1 < text.size && text.data[first] == '0')
		first++;
	if (text.data[first] == '-')
		return false;
	sign &= text.data[first] != '0';
	canonical[0] = '-';
	memcpy(canonical + sign, text.data + first, text.size - first);
	return decimal_parse(slice_of(canonical, sign + text.size - first), ret);
}

static void increment(const struct write *w, const struct record *old, struct write_effect *e)
{
	int64_t sum = 0;
	if (old && w->basic && !parse_loosely(old->value, &sum)) {
		refuse(e, REFUSAL_NOT_INTEGER, "the value is not a 64-bit decimal integer");
	} else if (old && !w->basic && !decimal_parse(old->value, &sum)) {
		refuse(e, REFUSAL_NOT_INTEGER, "the value is not a 64-bit integer in canonical decimal form");
	} else if (__builtin_add_overflow(sum, w->delta, &sum) || (w->basic && sum < RESULT_SUM_MIN)) {
		refuse(e, REFUSAL_OVERFLOW, "the result would overflow a 64-bit integer");
	} else {
		e->value = blob_new(write_number(sum, e->number));
		e->result = write_pack_sum(sum);
	}
}

/** Only the coordinator computes, and replicas store its text: they agree even if their long doubles do not. */
static void increment_float(const struct write *w, const struct record *old, uint32_t size_max,
			    struct write_effect *e)
{
	long double present = 0, delta;
	char text[DECIMAL_FLOAT_SIZE];
	if (old && !decimal_parse_float(old->value, &present)) {
		refuse(e, REFUSAL_NOT_FLOAT, "the value is not a floating-point number");
	} else if (!decimal_parse_float(operand_of(w), &delta)) {
		refuse(e, REFUSAL_NOT_FLOAT, "the increment is not a floating-point number");
	} else if (!__builtin_isfinite(present + delta)) {
		refuse(e, REFUSAL_NOT_FINITE, "the sum would not be a finite number");
	} else {
		struct slice sum = decimal_format_float(present + delta, text);
		if (sum.size > size_max) {
			refuse(e, REFUSAL_TOO_LARGE, too_large_text);
			return;
		}
		e->value = blob_new(sum);
		e->returned = blob_slice(e->value);
		e->result = pack_value(/* exists= */ true, &sum);
	}
}

static uint64_t pack_reply(struct slice reply)
{
	const int64_t limit = INT64_C(1) << (PACKED_TAG_SHIFT - 1);
	int64_t number;
	bool is_integer = reply.data[0] == ':' && decimal_parse(slice_of(reply.data + 1, reply.size - 3), &number);
	if (!is_integer || number < -limit || number >= limit)
		return pack_value(/* exists= */ true, &reply);
	return (uint64_t)PACKED_INTEGER << PACKED_TAG_SHIFT | ((uint64_t)number & (2 * (uint64_t)limit - 1));
}

static const struct write_effect without_pages = {
	.status = KV_NOT_READY, .text = "the pages of the collection are not loaded", .lacks_pages = true};

/** True if W has a TTL or a fencing token to store, even when its command changes no item. */
static bool changes_record(const struct write *w, const struct record *old, const struct write_context *context)
{
	bool sets_expiry = old && !w->update.keep_ttl && (w->ttl_ms || w->update.expires_ms != old->expires_ms);
	return !context->draft && (sets_expiry || w->fence > context->fence);
}

static void change_collection(const struct write *w, const struct record *old, const struct write_context *context,
			      struct write_effect *e)
{
	CLEANUP(buf_release) struct buf reply = BUF_INIT;
	struct coll_key key = {0};
	if (old)
		key = (struct coll_key){.exists = true, .type = old->type, .value = old->value};
	key.pages = context->pages;
	key.draft = context->draft;
	key.room = context->room;
	if (!evaluation_run(operand_of(w), context->value_size_max, context->now_ms, &key, 1, &reply)) {
		*e = without_pages;
		return;
	}
	e->is_full = key.full;
	e->reply = blob_new(buf_slice(&reply));
	e->returned = blob_slice(e->reply);
	if (e->reply && key.change == COLL_UNCHANGED && reply.data[0] != '-' && changes_record(w, old, context)) {
		e->value = blob_new(key.value);
		e->type = key.type;
		e->tombstone = !old;
		e->result = pack_reply(e->returned);
	} else if (e->reply && key.change == COLL_UNCHANGED) {
		refuse(e, REFUSAL_CONDITION, "the command changed nothing");
	} else if (e->reply) {
		e->value = blob_new(buf_slice(&key.made));
		e->type = key.made_type;
		e->tombstone = key.made_count == 0;
		e->result = pack_reply(e->returned);
	}
	buf_release(&key.made);
}

bool write_lacks_pages(const struct write *w, enum value_type type, struct slice root,
		       const struct coll_pages *pages, uint64_t now_ms)
{
	uint64_t hash;
	struct write_effect e = {.lacks_pages = w->condition.has_hash && !hash_of_root(type, root, pages, &hash)};
	if (w->update.action == UPDATE_COLLECTION)
		change_collection(
			w, &(struct record){.type = type, .value = root},
			&(struct write_context){.now_ms = now_ms, .pages = pages, .value_size_max = VALUE_SIZE_MAX},
			&e);
	write_effect_release(&e);
	return e.lacks_pages;
}

static void act(const struct write *w, const struct record *old, const struct write_context *context,
		struct write_effect *e)
{
	uint32_t size_max = context->value_size_max;
	struct slice value = old ? old->value : slice_of(NULL, 0);
	switch (w->update.action) {
	case UPDATE_KEEP:
		e->value = blob_new(value);
		e->type = old ? old->type : VALUE_STRING;
		return;
	case UPDATE_SET:
		e->value = w->update.match_size ? blob_new(operand_of(w)) : blob_ref(w->value);
		e->type = w->type;
		return;
	case UPDATE_DELETE:
		return;
	case UPDATE_APPEND:
		splice(value, value.size, operand_of(w), size_max, e);
		return;
	case UPDATE_SPLICE:
		splice(value, w->update.offset, operand_of(w), size_max, e);
		return;
	case UPDATE_INCR:
		increment(w, old, e);
		return;
	case UPDATE_INCR_FLOAT:
		increment_float(w, old, size_max, e);
		return;
	case UPDATE_COLLECTION:
		change_collection(w, old, context, e);
		return;
	case UPDATE_COMMAND:
		break;
	}
	KV_UNREACHABLE("write_update_flaw admits no other action");
}

/** A put that only creates its key replaces nothing. An expiry in the past is a delete. */
static unsigned manner_of(const struct write *w, bool leaves_nothing)
{
	const struct msg_update *u = &w->update;
	if (u->manner & MANNER_GIVEN)
		return u->manner & MANNER_ALL;
	if (u->action == UPDATE_COLLECTION)
		return MANNER_IN_PLACE;
	bool creates = w->condition.has_expected && version_is_none(w->condition.expected);
	if (leaves_nothing || (u->action == UPDATE_SET && !creates))
		return 0;
	return MANNER_IN_PLACE | (u->action == UPDATE_INCR || u->action == UPDATE_INCR_FLOAT ? MANNER_RENEWS : 0u);
}

/* ---- the whole write ---- */

/** The expiry that W asks for; 0: none. */
static uint64_t wanted_expiry(const struct write *w, const struct write_context *context)
{
	return w->ttl_ms != 0 ? context->now_ms + w->ttl_ms : w->update.expires_ms;
}

/** Gives *RET the hash that the condition of W is compared with. False if pages are lacking. */
static bool hash_for_condition(const struct write *w, const struct record *old, const struct coll_pages *pages,
			       uint64_t *ret)
{
	if (!old || !w->condition.has_hash)
		*ret = 0;
	else if (coll_is_root(old->type, old->value))
		return hash_of_root(old->type, old->value, pages, ret);
	else
		*ret = old->value_hash;
	return true;
}

static bool names_pages_of(const struct write *w, const struct record *old)
{
	return old && root_same_pages(root_of(old->type, old->value), root_of(w->type, operand_of(w)));
}

/** Why a write may not act. Zeroed, it may. */
struct objection {
	enum update_refusal refusal;
	const char *text;
};

static struct objection objection_to(const struct write *w, const struct record *old, uint64_t hash,
				     const struct write_context *context)
{
	/* A client that has lost its lock must learn that first, whatever else is wrong. */
	if (w->fence != 0 && w->fence < context->fence)
		return (struct objection){REFUSAL_FENCE, "a higher fencing token was used on the key"};

	/* The bytes of a collection mean nothing to a client, so no condition on them is judged. */
	if (old && old->type != VALUE_STRING && needs_string(w))
		return (struct objection){REFUSAL_WRONG_TYPE,
					  "the key holds a collection, and the operation needs a string"};

	const char *broken = old ? broken_on_value(w, old, hash, wanted_expiry(w, context)) : broken_on_absent(w);
	if (broken)
		return (struct objection){REFUSAL_CONDITION, broken};

	/* The pages of a root that was read before a flush may be gone. */
	if (sets_root(w) && !context->takes_any_root && !names_pages_of(w, old))
		return (struct objection){REFUSAL_CONDITION, WRITE_OLD_ROOT_TEXT};

	return (struct objection){REFUSAL_NONE, NULL};
}

/** When the value that W makes of OLD expires; 0: never. */
static uint64_t expiry_after(const struct write *w, const struct record *old, const struct write_context *context)
{
	/* There is no expiry to keep, or W replaces it. */
	if (!old || !w->update.keep_ttl)
		return wanted_expiry(w, context);

	if (old->expires_ms != 0)
		return old->expires_ms;

	/* A bucket's TTL is only for the keys that a write creates. */
	if (w->update.ttl_if_new)
		return 0;

	return wanted_expiry(w, context);
}

/** Gives E, in which W has acted on OLD, what the record keeps besides the value. */
static void complete_effect(const struct write *w, const struct record *old, const struct write_context *context,
			    struct write_effect *e)
{
	KV_ASSERT(e->status == KV_OK);

	/* A retry gets its response from the record's result. Where that is a sum or a size, it cannot say whether the key existed. */
	if (!update_can_return_old(w->update.action))
		e->update.existed = false;
	else if (!w->basic)
		e->result = pack_value(/* exists= */ old != NULL, w->update.want_old ? &e->returned : NULL);

	/* An expiry in the past deletes the key. */
	uint64_t expires_ms = expiry_after(w, old, context);
	bool has_expired = expires_ms != 0 && expires_ms <= context->now_ms;
	if (write_deletes(w) || has_expired)
		e->tombstone = true;
	e->expires_ms = e->tombstone ? 0 : expires_ms;

	e->found = (uint8_t)life_found_in(old);
	e->manner = (uint8_t)manner_of(w, /* leaves_nothing= */ e->tombstone);
}

bool write_apply(const struct write *w, const struct record *old, const struct write_context *context,
		 struct write_effect *ret)
{
	KV_ASSERT(!old || old->has_value || !write_needs_value(w));

	uint64_t hash;
	if (!hash_for_condition(w, old, context->pages, &hash)) {
		*ret = without_pages;
		return true;
	}

	/* Even a refusal returns the previous string. */
	*ret = (struct write_effect){.status = KV_OK, .update.existed = old != NULL};
	if (w->update.want_old && old && old->type == VALUE_STRING)
		ret->returned = old->value;

	const struct objection objection = objection_to(w, old, hash, context);
	if (objection.refusal != REFUSAL_NONE) {
		refuse(ret, objection.refusal, objection.text);
		return true;
	}

	/* The action may refuse too, as an increment of a text does. */
	act(w, old, context, ret);
	if (ret->status != KV_OK)
		return true;

	/* Every action but a delete makes a value, unless memory is short. */
	if (!ret->value && !write_deletes(w)) {
		write_effect_release(ret);
		return false;
	}

	complete_effect(w, old, context, ret);
	return true;
}

struct slice write_returned(const struct write_effect *e)
{
	return e->number[0] ? slice_str(e->number) : e->returned;
}

/* ---- records ---- */

void write_fill(const struct write *w, const struct write_effect *e, struct record *r)
{
	KV_ASSERT(e->status == KV_OK);
	r->result = e->result;
	r->fence = MAX(r->fence, w->fence);
	r->tombstone = e->tombstone;
	r->has_value = !e->tombstone;
	r->value = blob_slice(write_stored(e));
	r->value_size = (uint32_t)r->value.size;
	r->type = e->tombstone ? VALUE_STRING : e->type;
	r->value_hash = e->tombstone ? 0 : hash64(r->value);
	r->expires_ms = e->expires_ms;
	life_note(r, e->found, e->manner);
}

void write_blindly(const struct write *w, uint64_t value_hash, struct version version, struct record *ret)
{
	KV_ASSERT(w->basic && (write_deletes(w) || w->update.action == UPDATE_SET));
	*ret = (struct record){.ver = version, .org = version, .tombstone = write_deletes(w), .fence = w->fence};
	if (ret->tombstone)
		return;
	ret->has_value = true;
	ret->value = blob_slice(w->value);
	ret->value_size = (uint32_t)ret->value.size;
	ret->value_hash = value_hash;
	ret->type = w->type;
	ret->expires_ms = w->ttl_ms ? hlc_ms(version.hlc) + w->ttl_ms : 0;
}
