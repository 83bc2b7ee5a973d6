/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/live_fields.h"

#include "base/hash.h"
#include "collection/field_expiry.h"
#include "proto/opcode.h"

bool live_fields_are_needed(const struct msg *reply)
{
	if (opcode_body(reply->opcode, /* reply= */ true) != BODY_RESULT)
		return false;

	const struct msg_result *r = &reply->result;
	bool has = coll_has_expiry(r->type, r->value);
	for (uint32_t i = 0; i < r->item_count; i++)
		has |= coll_has_expiry(r->items[i].type, r->items[i].value);
	for (uint32_t i = 0; i < r->txn.count; i++)
		has |= coll_has_expiry(r->txn.results[i].type, r->txn.results[i].value);
	return has;
}

static void *copy(struct live_fields *live, const void *bytes, size_t size)
{
	void *memory = arena_alloc(&live->arena, size);
	KV_ASSERT(memory);
	return memcpy(memory, bytes, size);
}

/** True if it has replaced *VALUE. A root stays as it is. */
static bool sift(struct live_fields *live, enum value_type type, struct slice *value)
{
	CLEANUP(buf_release) struct buf left = BUF_INIT;
	if (!coll_has_expiry(type, *value) || coll_is_root(type, *value) ||
	    !coll_live_fields(*value, live->now_ms, live->keeps_times, &left))
		return false;

	*value = slice_of(copy(live, left.data, left.size), left.size);
	return true;
}

void live_fields_init(struct live_fields *live, const struct msg *reply, uint64_t now_ms, bool keeps_times)
{
	*live = (struct live_fields){*reply, ARENA_INIT(SIZE_MAX), now_ms, keeps_times};
	struct msg_result *r = &live->reply.result;
	if (sift(live, r->type, &r->value) && r->value_hash != 0)
		r->value_hash = hash64(r->value);

	if (r->item_count > 0) {
		struct scan_item *items = copy(live, r->items, r->item_count * sizeof *items);
		for (uint32_t i = 0; i < r->item_count; i++) {
			if (sift(live, items[i].type, &items[i].value))
				items[i].value_hash = hash64(items[i].value);
		}
		r->items = items;
	}

	if (r->txn.count > 0) {
		struct step_result *results = copy(live, r->txn.results, r->txn.count * sizeof *results);
		for (uint32_t i = 0; i < r->txn.count; i++)
			sift(live, results[i].type, &results[i].value);
		r->txn.results = results;
	}
}

void live_fields_release(struct live_fields *live) { arena_release(&live->arena); }
