/* SPDX-License-Identifier: Apache-2.0 */
/* The commands on the members of sets. See also cmd_pick.c and cmd_combine.c. */
#include "collection/patch.h"

static bool open_members(struct coll_patch **patch, struct coll_call *call, uint32_t index, uint32_t first)
{
	return coll_patch_open(patch, call, index, VALUE_SET, first, /* step= */ 1);
}

static bool add(struct coll_entry *entry) { return !entry->present && coll_entry_set(entry, slice_of(NULL, 0), 0); }

void coll_sadd(struct coll_call *call)
{
	struct coll_patch *patch;
	if (!open_members(&patch, call, 0, 2))
		return;
	int64_t added = 0;
	for (uint32_t i = 2; i < call->argc; i++)
		added += add(coll_patch_entry(patch, i));
	resp_reply_integer(call->out, added);
}

void coll_srem(struct coll_call *call) { coll_remove_members(call, VALUE_SET); }

void coll_scard(struct coll_call *call) { coll_reply_count(call, VALUE_SET); }

static void reply_presence(struct coll_call *call, bool as_array)
{
	struct coll_patch *patch;
	if (!open_members(&patch, call, 0, 2))
		return;
	if (as_array)
		resp_reply_array(call->out, call->argc - 2);
	for (uint32_t i = 2; i < call->argc; i++)
		resp_reply_integer(call->out, coll_patch_entry(patch, i)->present);
}

void coll_sismember(struct coll_call *call) { reply_presence(call, /* as_array= */ false); }

void coll_smismember(struct coll_call *call) { reply_presence(call, /* as_array= */ true); }

void coll_smembers(struct coll_call *call)
{
	struct coll_view *view;
	if (!coll_open(call, 0, VALUE_SET, &view))
		return;
	resp_reply_set(call->out, call->resp3, view->count);
	coll_reply_items(call, view, coll_view_all(view), /* reverse= */ false, SHAPE_MEMBER);
}

void coll_smove(struct coll_call *call)
{
	struct coll_patch *source;
	struct coll_patch *target;
	if (!call->keys[0].exists) {
		resp_reply_integer(call->out, 0);
		return;
	}
	if (!open_members(&source, call, 0, 3) || !open_members(&target, call, 1, 3))
		return;
	resp_reply_integer(call->out, source->entries->present);
	if (slice_equal(call->argv[1], call->argv[2]) || !coll_entry_remove(source->entries))
		return;
	add(target->entries);
}
