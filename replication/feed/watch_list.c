/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The present state of a watch's keys: strong pages in key order, or partition by partition if the bucket has no usable
 * index. The watch has its position before the listing begins, so a key that changes meanwhile is delivered afterwards.
 */
#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/feed/watch_inside.h"

static bool has_free_turn(const struct watches *all)
{
	return all->list_turns < read_window_limit(&all->list_window, FEED_LISTS_MAX);
}

/** True if W may ask for a page. Otherwise it is in line, and is made due in its turn. */
static bool take_turn(struct node_core *core, struct watch *w)
{
	struct watches *all = &core->feed->watches;
	if (!w->list_turn && has_free_turn(all)) {
		KV_ASSERT(ilist_is_empty(&all->list_line));
		all->list_turns++;
		w->list_turn = true;
	}
	if (!w->list_turn && !ilink_is_linked(&w->list_link))
		ilist_push_back(&all->list_line, &w->list_link);
	return w->list_turn;
}

/** Passes W's turn on, if it has one. A watch that is not being polled then loses its place. */
static void pass_turn(struct node_core *core, struct watch *w)
{
	struct watches *all = &core->feed->watches;
	if (!w->list_turn)
		return;
	w->list_turn = false;
	KV_ASSERT(all->list_turns > 0);
	all->list_turns--;
	for (struct ilink *link; has_free_turn(all) && (link = ilist_pop_front(&all->list_line));) {
		struct watch *next = container_of(link, struct watch, list_link);
		if (!next->poll.open)
			continue;
		next->list_turn = true;
		all->list_turns++;
		watch_make_due(core, next);
	}
}

void watch_list_begin(struct watch *w)
{
	w->listing = true;
	w->list_barrier = follow_new_barrier(w->follow);
	scan_pager_seek(&w->list, /* indexed= */ true, 0, slice_of(NULL, 0));
}

void watch_list_forget(struct watch *w)
{
	w->listing = false;
	buf_release(&w->list.cursor);
	w->list = (struct scan_pager){0};
}

bool watch_list_is_running(const struct watch *w)
{
	return call_is_running(&w->list_call) || key_read_is_running(&w->list_reader);
}

void watch_list_stop(struct node_core *core, struct watch *w)
{
	call_cancel(core, &w->list_call);
	key_read_cancel(&w->list_reader);
	pass_turn(core, w);
}

static void end(struct node_core *core, struct watch *w)
{
	watch_list_forget(w);
	watch_reply_add(core, w,
			(struct reply_event){.type = WATCH_SYNCED, .version.hlc = w->mark ? core_stamp(core) : 0});
}

static void add_item(struct node_core *core, struct watch *w, const struct scan_item *item)
{
	struct reply_event event = {.type = WATCH_PUT,
				    .version = item->org,
				    .key = blob_new(item->key),
				    .value = w->poll.keys_only ? NULL : blob_new(item->value),
				    .value_hash = item->value_hash,
				    .value_type = item->type,
				    .expires_ms = item->expires_ms};
	KV_ASSERT(event.key && (event.value || w->poll.keys_only));
	watch_reply_add(core, w, event);
	blob_unref(event.key);
	blob_unref(event.value);
}

static void on_key(struct node_core *core, struct key_reader *reader, const struct key_result *result)
{
	struct watch *w = container_of(reader, struct watch, list_reader);
	watch_make_due(core, w);
	w->poll.failing = !key_result_is_known(result);
	if (w->poll.failing) {
		w->list_rest_us = core->now.mono_us + FEED_REST_US;
		return;
	}
	if (result->status == KV_OK)
		add_item(core, w,
			 &(struct scan_item){.key = watch_prefix(w),
					     .value = blob_slice(result->value),
					     .org = result->version,
					     .value_hash = result->value_hash,
					     .type = result->type,
					     .expires_ms = result->expires_ms});
	end(core, w);
}

static void read_key(struct node_core *core, struct watch *w)
{
	node_id via = key_read_replica(core, watch_prefix(w), w->list_rest_us != 0);
	struct blob *key = via != NODE_NONE ? blob_new(watch_prefix(w)) : NULL;
	if (key)
		key_read(core, &w->list_reader, (uint32_t)w->follow->bucket, key, via, on_key);
	else
		watch_wake_at(w, core->now.mono_us + FEED_REST_US);
	blob_unref(key);
}

static void take_page(struct node_core *core, struct watch *w, const struct msg_result *page)
{
	size_t bytes = 0;
	for (uint32_t i = 0; i < page->item_count; i++)
		bytes += page->items[i].key.size + (w->poll.keys_only ? 0 : page->items[i].value.size);
	if (!watch_reply_fits(w, page->item_count, bytes)) {
		w->poll.full = true;
		return;
	}
	for (uint32_t i = MUTANT(feedlist) ? 1 : 0; i < page->item_count; i++)
		add_item(core, w, &page->items[i]);
	if (!scan_pager_advance(&w->list, page->cursor, core->map->desc.partitions))
		end(core, w);
}

static size_t size_of_page(const struct msg_result *page)
{
	size_t size = 0;
	for (uint32_t i = 0; i < page->item_count; i++)
		size += page->items[i].key.size + page->items[i].value.size;
	return size;
}

static void on_page(struct node_core *core, struct core_call *call, const struct msg *m)
{
	struct watch *w = container_of(call, struct watch, list_call);
	enum kv_status status = m ? m->result.status : KV_UNAVAILABLE;
	/* A page needs a quorum of every partition, so after a failure the others have nothing to gain from haste. */
	bool timed_out = status == KV_UNAVAILABLE || status == KV_DEADLINE;
	read_window_note(&core->feed->watches.list_window, timed_out ? FEED_READ_BYTES : size_of_page(&m->result));
	pass_turn(core, w);
	watch_make_due(core, w);
	w->poll.failing = status != KV_OK && status != KV_UNSUPPORTED;
	if (status == KV_OK) {
		take_page(core, w, &m->result);
	} else if (scan_pager_fall_back(&w->list, status)) {
		w->list_barrier = follow_new_barrier(w->follow);
	} else if (status == KV_INVALID && w->list.cursor.size > 0) {
		watch_lose(core, w); /* the client's cursor has no position that a scan accepts */
	} else {
		w->list_rest_us = core->now.mono_us + FEED_REST_US;
	}
}

static void ask_page(struct node_core *core, struct watch *w)
{
	struct msg *m = core_msg(core, OP_RANGE, 0, /* reply= */ false);
	m->request = (struct msg_request){.bucket = (uint32_t)w->follow->bucket,
					  .level = LEVEL_STRONG,
					  .deadline_ms = WATCH_LIST_US / USEC_PER_MSEC,
					  .prefix = actions_copy_slice(core->out, watch_prefix(w)),
					  .limit = w->poll.limit - w->poll.count,
					  .range.keys_only = w->poll.keys_only};
	scan_pager_fill(&w->list, core->config.shard % core->map->desc.partitions, m);
	m->request.cursor = actions_copy_slice(core->out, m->request.cursor);
	call_start(core, &w->list_call, core->self, m->request.partition % core->config.shard_count, m,
		   WATCH_LIST_US, on_page);
}

/** A write that was noted before the watch began causes no event, so the listing must show it. */
static bool is_past_barrier(struct node_core *core, struct watch *w)
{
	if (w->list_barrier != 0 && follow_pass_barrier(core, w->follow, w->list_barrier))
		w->list_barrier = 0;
	return w->list_barrier == 0;
}

void watch_list_next(struct node_core *core, struct watch *w)
{
	KV_ASSERT(w->listing && w->poll.count < w->poll.limit);
	if (watch_list_is_running(w))
		return;
	if (w->list_rest_us > core->now.mono_us)
		watch_wake_at(w, w->list_rest_us);
	else if (w->one_key)
		read_key(core, w);
	else if (!is_past_barrier(core, w))
		watch_wake_at(w, core->now.mono_us + TICK_US);
	else if (w->mark)
		end(core, w); /* its client scans the keys itself */
	else if (take_turn(core, w))
		ask_page(core, w);
}
