/* SPDX-License-Identifier: Apache-2.0 */
/* The commands on hashes. HRANDFIELD and HSCAN are in cmd_pick.c, and those on expiry in cmd_hash_expiry.c. */
#include <inttypes.h>

#include "collection/patch.h"

/** Opens the hash for the fields in every STEP-th argument after the key. */
static bool open_fields(struct coll_patch **patch, struct coll_call *call, uint32_t step)
{
	return coll_patch_open(patch, call, 0, VALUE_HASH, /* first= */ 2, step);
}

static bool set_fields(struct coll_call *call, int64_t *ret_added)
{
	struct coll_patch *patch;
	*ret_added = 0;
	if (call->argc % 2 != 0)
		coll_fail_arity(call);
	if (call->failed || !open_fields(&patch, call, 2))
		return false;
	for (uint32_t i = 2; i < call->argc; i += 2)
		*ret_added += coll_entry_set(coll_patch_entry(patch, i), call->argv[i + 1], 0);
	return true;
}

void coll_hset(struct coll_call *call)
{
	int64_t added;
	if (set_fields(call, &added))
		resp_reply_integer(call->out, added);
}

void coll_hmset(struct coll_call *call)
{
	int64_t added;
	if (set_fields(call, &added))
		resp_reply_status(call->out, "OK");
}

void coll_hsetnx(struct coll_call *call)
{
	struct coll_patch *patch;
	if (!open_fields(&patch, call, 2))
		return;
	resp_reply_integer(call->out, !patch->entries->present && coll_entry_set(patch->entries, call->argv[3], 0));
}

void coll_hdel(struct coll_call *call) { coll_remove_members(call, VALUE_HASH); }

void coll_hincrby(struct coll_call *call)
{
	struct coll_patch *patch;
	int64_t delta, sum = 0;
	char text[sizeof "-9223372036854775808"];
	if (!coll_integer(call, 3, &delta) || !open_fields(&patch, call, 2))
		return;
	if (patch->entries->present && !decimal_parse(patch->entries->item.value, &sum)) {
		coll_fail(call, "hash value is not an integer");
	} else if (__builtin_add_overflow(sum, delta, &sum)) {
		coll_fail(call, "increment or decrement would overflow");
	} else {
		snprintf(text, sizeof text, "%" PRId64, sum);
		coll_entry_set_field(patch->entries, coll_copy(call, slice_str(text)),
				     patch->entries->item.expires_ms);
		resp_reply_integer(call->out, sum);
	}
}

void coll_hincrbyfloat(struct coll_call *call)
{
	struct coll_patch *patch;
	long double delta = 0, present = 0;
	char text[DECIMAL_FLOAT_SIZE];
	if (!decimal_parse_float(call->argv[3], &delta))
		coll_fail(call, COLL_FLOAT_ERROR);
	else if (!__builtin_isfinite(delta))
		coll_fail(call, "value is NaN or Infinity");
	if (call->failed || !open_fields(&patch, call, 2))
		return;
	if (patch->entries->present && !decimal_parse_float(patch->entries->item.value, &present)) {
		coll_fail(call, "hash value is not a float");
	} else if (!__builtin_isfinite(present + delta)) {
		coll_fail(call, "increment would produce NaN or Infinity");
	} else {
		struct slice sum = decimal_format_float(present + delta, text);
		coll_entry_set_field(patch->entries, coll_copy(call, sum), patch->entries->item.expires_ms);
		resp_reply_bulk(call->out, sum);
	}
}

static void reply_values(struct coll_call *call, bool as_array)
{
	struct coll_patch *patch;
	if (!open_fields(&patch, call, 1))
		return;
	if (as_array)
		resp_reply_array(call->out, call->argc - 2);
	for (uint32_t i = 2; i < call->argc && coll_may_reply(call); i++) {
		const struct coll_entry *entry = coll_patch_entry(patch, i);
		if (entry->present)
			resp_reply_bulk(call->out, entry->item.value);
		else
			resp_reply_null(call->out, call->resp3);
	}
}

void coll_hget(struct coll_call *call) { reply_values(call, /* as_array= */ false); }

void coll_hmget(struct coll_call *call) { reply_values(call, /* as_array= */ true); }

void coll_hexists(struct coll_call *call)
{
	struct coll_patch *patch;
	if (open_fields(&patch, call, 1))
		resp_reply_integer(call->out, patch->entries->present);
}

void coll_hstrlen(struct coll_call *call)
{
	struct coll_patch *patch;
	if (open_fields(&patch, call, 1))
		resp_reply_integer(call->out, (int64_t)patch->entries->item.value.size);
}

void coll_hlen(struct coll_call *call) { coll_reply_count(call, VALUE_HASH); }

static void reply_all(struct coll_call *call, enum coll_shape shape)
{
	struct coll_view *view;
	if (!coll_open(call, 0, VALUE_HASH, &view))
		return;
	uint32_t expired = coll_view_expired(view, call->now_ms);
	if (shape == SHAPE_FLAT)
		resp_reply_map(call->out, call->resp3, view->count - expired);
	else
		resp_reply_array(call->out, view->count - expired);
	coll_reply_items(call, view, coll_view_all(view), /* reverse= */ false, shape);
	call->progress->listing.expired = expired;
}

void coll_hgetall(struct coll_call *call) { reply_all(call, SHAPE_FLAT); }

void coll_hkeys(struct coll_call *call) { reply_all(call, SHAPE_MEMBER); }

void coll_hvals(struct coll_call *call) { reply_all(call, SHAPE_VALUE); }
