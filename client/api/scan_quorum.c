/* SPDX-License-Identifier: Apache-2.0 */
#include "client/api/scan_quorum.h"

#include <time.h>

#include "base/clock.h"
#include "proto/request_flags.h"

enum {
	READS_AT_ONCE = 128, /* strong gets in flight */
	MAP_WAIT_MS = 20,    /* before a node is asked again that lacked the client's map */
};

/** The attempt to collect a quorum of pages under one replica set. Sets of replicas have a bit for each index of `nodes`. */
struct scan_quorum_poll {
	struct scan_quorum *quorum;
	const struct msg_request *request;
	struct scan_page *page; /* collects the replies */
	usec_t deadline_us;
	uint64_t config_epoch; /* of the map that introduced the replica set */
	node_id nodes[ROW_MAX];
	uint32_t node_count;
	uint32_t old_set, new_set; /* the same unless the partition is moving */
	uint32_t answered, failed;
	uint64_t epoch_max; /* newest map of a node that answered */
	node_id newest;     /* that node */
	struct kv_error error;
};

static const struct map_desc *map_of(const struct scan_quorum *quorum) { return quorum->map->msg.map.map; }

/* ---- Choosing replicas ---- */

static uint32_t set_of(const struct scan_quorum_poll *poll, const node_id *members, uint32_t count)
{
	uint32_t set = 0;
	for (uint32_t i = 0; i < poll->node_count; i++) {
		for (uint32_t m = 0; m < count; m++)
			set |= poll->nodes[i] == members[m] ? 1u << i : 0;
	}
	return set;
}

/** Starts over with the replica set of the present map. */
static void poll_reset(struct scan_quorum_poll *poll)
{
	const struct map_desc *map = map_of(poll->quorum);
	uint16_t partition = poll->request->partition;
	scan_page_release(poll->page);
	poll->page->merge = scan_merge_of(poll->request, SCAN_BY_LEAF, map->partitions);
	poll->answered = poll->failed = 0;
	poll->epoch_max = 0;
	poll->config_epoch = map->config_epochs[partition];
	poll->node_count = route_row(map, partition, poll->nodes);
	route_prefer_zone(map, poll->quorum->client->engine.config.zone, poll->nodes, poll->node_count);
	poll->old_set = poll->new_set = set_of(poll, map_row(map, partition), map_row_size(map, partition));
	for (uint32_t i = 0; i < map->move_count; i++) {
		if (map->moves[i].partition == partition)
			poll->new_set = set_of(poll, map->moves[i].new_row, map->moves[i].new_count);
	}
	(void)client_error(&poll->error, KV_UNAVAILABLE, "too few replicas responded in time");
}

static bool is_majority(uint32_t replicas, uint32_t set)
{
	return 2 * __builtin_popcount(replicas & set) > __builtin_popcount(set);
}

static bool is_quorum(const struct scan_quorum_poll *poll, uint32_t replicas)
{
	return is_majority(replicas, poll->old_set) && is_majority(replicas, poll->new_set);
}

/** Replicas that would complete the quorum, suspects last. 0 if too many have failed. */
static uint32_t poll_choose(const struct scan_quorum_poll *poll)
{
	uint32_t chosen = poll->answered;
	for (int suspects = 0; suspects <= 1; suspects++) {
		for (uint32_t i = 0; i < poll->node_count; i++) {
			uint32_t needed = (is_majority(chosen, poll->old_set) ? 0 : poll->old_set) |
					  (is_majority(chosen, poll->new_set) ? 0 : poll->new_set);
			if (suspects || !poll->quorum->suspect[poll->nodes[i]])
				chosen |= 1u << i & needed & ~poll->failed;
		}
	}
	return is_quorum(poll, chosen) ? chosen & ~poll->answered : 0;
}

/* ---- Collecting pages ---- */

static uint32_t poll_left_ms(const struct scan_quorum_poll *poll)
{
	usec_t left_us = poll->deadline_us - MIN(poll->deadline_us, clock_mono_us());
	return (uint32_t)((left_us + USEC_PER_MSEC - 1) / USEC_PER_MSEC);
}

/** Takes the reply of replica INDEX out of R. False if it has to be asked again, once a new map has spread. */
static bool poll_note(struct scan_quorum_poll *poll, uint32_t index, struct request *r)
{
	struct reply *reply = TAKE_PTR(r->reply);
	struct kv_error error = r->error;
	if (error.status == KV_OK)
		(void)!scan_page_check(reply, poll->request, &error);
	if (error.status == KV_NOT_FOUND) /* the caller would take it for the end of the scan */
		(void)client_error(&error, KV_INTERNAL, "node %u does not know the partition", r->node);
	/* The node lacks the map, or this client's I/O thread does and therefore has no address for the node. */
	bool lags = error.status == KV_OK ? reply->msg.epoch < poll->config_epoch
					  : error.status == KV_INVALID && r->sent_count == 0;
	if (error.status == KV_OK && !lags && !scan_merge_add(&poll->page->merge, &reply->msg, NULL))
		(void)client_error(&error, KV_INTERNAL, "node %u sent a malformed scan cursor", r->node);
	bool counts = error.status == KV_OK && !lags;
	poll->quorum->suspect[r->node] = !counts;
	if (counts) {
		poll->answered |= 1u << index;
		poll->newest = reply->msg.epoch > poll->epoch_max ? r->node : poll->newest;
		poll->epoch_max = MAX(poll->epoch_max, reply->msg.epoch);
	}
	reply_unref(reply);
	if (counts)
		return true;
	if (lags)
		return false;
	poll->failed |= 1u << index;
	if (poll->error.status != KV_UNSUPPORTED) /* the one error that the caller can work around */
		poll->error = error;
	return true;
}

/** Asks the replicas CHOSEN for their pages, all at once. */
static enum kv_status poll_ask(struct scan_quorum_poll *poll, uint32_t chosen, struct kv_error *err)
{
	uint32_t spare = (poll->old_set | poll->new_set) & ~(chosen | poll->answered | poll->failed);
	uint32_t timeout_ms = MAX(poll_left_ms(poll) / (spare ? 2 : 1), 1u); /* leaves time to ask a spare */
	CLEANUP(free_ptr) struct call *calls = xcalloc(poll->node_count, sizeof *calls);
	struct call *sent[ROW_MAX];
	size_t count = 0;
	for (uint32_t i = 0; i < poll->node_count; i++) {
		if (!(chosen & 1u << i))
			continue;
		call_init(poll->quorum->client, &calls[i], OP_SCAN, TARGET_NODE, RETRY_READ, timeout_ms);
		calls[i].request.shares_default = poll->quorum->timeout_ms == 0;
		calls[i].request.node = poll->nodes[i];
		calls[i].request.msg.request = *poll->request;
		calls[i].request.msg.request.level = LEVEL_STRONG; /* a node whose clock is off refuses it */
		request_set_lists_copies(&calls[i].request.msg, true);
		sent[count++] = &calls[i];
	}
	enum kv_status status = call_run_many(poll->quorum->client, sent, count, err);
	if (status != KV_OK)
		return status;
	bool current = true;
	for (size_t n = 0; n < count; n++)
		current &= poll_note(poll, (uint32_t)(sent[n] - calls), &sent[n]->request);
	if (!current)
		nanosleep(&(struct timespec){.tv_nsec = MAP_WAIT_MS * 1000000L}, NULL);
	return KV_OK;
}

/** Adopts the map of NODE, or of any node if that is NODE_NONE, if it is newer. */
static void poll_refresh_map(struct scan_quorum_poll *poll, node_id node)
{
	struct scan_quorum *quorum = poll->quorum;
	struct call call;
	call_init(quorum->client, &call, OP_MAP, node == NODE_NONE ? TARGET_ANY : TARGET_NODE, RETRY_READ,
		  MAX(poll_left_ms(poll), 1u));
	call.request.node = node;
	call.request.msg.map.have_epoch = map_of(quorum)->epoch;
	if (call_run(quorum->client, &call, NULL) != KV_OK)
		return;
	const struct map_desc *map = call.request.reply->msg.map.map, *old = map_of(quorum);
	bool newer = map && map->epoch > old->epoch && uuid_equal(&map->cluster, &old->cluster) &&
		     map->partitions == old->partitions;
	reply_unref(newer ? quorum->map : call.request.reply);
	if (newer)
		quorum->map = call.request.reply;
}

static bool poll_is_outdated(const struct scan_quorum_poll *poll)
{
	return map_of(poll->quorum)->config_epochs[poll->request->partition] != poll->config_epoch;
}

/**
 * Leaves the replies of a quorum in the page. A reply names its node's map, which is compared with a map at least as new: if the
 * replica set is the same there, the node was a member from before the request until after it read its disk.
 */
static enum kv_status poll_run(struct scan_quorum_poll *poll, struct kv_error *err)
{
	poll_reset(poll);
	while (poll_left_ms(poll) > 0) {
		uint32_t chosen = poll_choose(poll);
		enum kv_status status = chosen ? poll_ask(poll, chosen, err) : KV_OK;
		if (status != KV_OK)
			return status;
		if (poll->epoch_max > map_of(poll->quorum)->epoch)
			poll_refresh_map(poll, poll->newest);
		else if (!chosen)
			poll_refresh_map(poll, NODE_NONE); /* the nodes that failed may have been replaced */
		if (poll_is_outdated(poll) || poll->epoch_max > map_of(poll->quorum)->epoch)
			poll_reset(poll);
		else if (is_quorum(poll, poll->answered))
			return KV_OK;
		else if (!chosen)
			break;
	}
	enum kv_status status = poll->error.status;
	/* These are about the request, not about replicas that are missing. */
	if (status == KV_UNSUPPORTED || status == KV_DENIED || status == KV_THROTTLED || status == KV_REFUSED)
		return client_error(err, status, "%s", poll->error.message);
	return client_error(err, status, "a strong scan needs a quorum of partition %u: %.180s",
			    poll->request->partition, poll->error.message);
}

/* ---- Settling disagreements ---- */

/** Reads the COUNT entries at INDEXES strongly, all at once. */
static enum kv_status settle_entries(struct scan_quorum *quorum, struct scan_merge *merge, const uint32_t *indexes,
				     size_t count, struct kv_error *err)
{
	KV_ASSERT(count > 0 && count <= READS_AT_ONCE);
	CLEANUP(free_ptr) struct call *calls = xcalloc(count, sizeof *calls);
	struct call *sent[READS_AT_ONCE];
	struct kv_options options = KV_OPTIONS_INIT;
	options.level = KV_LEVEL_STRONG;
	options.timeout_ms = quorum->timeout_ms;
	for (size_t i = 0; i < count; i++) {
		const struct scan_item *item = &merge->entries[indexes[i]].item;
		const struct call_what what = {.opcode = OP_GET, .key = item->key};
		options.bucket = item->bucket;
		enum kv_status prepared =
			call_prepare(quorum->client, &calls[i].request, &what, &options, call_done, err);
		KV_ASSERT(prepared == KV_OK); /* the decoder has checked the size of the key */
		sent[i] = &calls[i];
	}
	enum kv_status status = call_run_many(quorum->client, sent, count, err);
	if (status != KV_OK)
		return status;
	for (size_t i = 0; i < count; i++) {
		struct request *r = &calls[i].request;
		if (r->error.status != KV_OK && r->error.status != KV_NOT_FOUND)
			status = client_error(err, r->error.status, "%s", r->error.message);
		scan_merge_settle(merge, indexes[i], r->error.status == KV_OK ? &r->reply->msg.result : NULL);
		struct kv_item read = call_take_item(r);
		kv_item_release(&read);
	}
	return status;
}

/** Merges the replies, settles every key, and lists those that are live. */
static enum kv_status finish_page(struct scan_quorum *quorum, struct scan_page *page, struct kv_error *err)
{
	struct scan_merge *merge = &page->merge;
	uint32_t batch[READS_AT_ONCE];
	size_t count = 0;
	scan_merge_run(merge, /* asked= */ NULL, SCAN_STRONG, /* now= */ 0);
	for (uint32_t i = 0; i < merge->count; i++) {
		if (!merge->entries[i].settled)
			batch[count++] = i;
		if (count == READS_AT_ONCE || (count > 0 && i + 1 == merge->count)) {
			enum kv_status status = settle_entries(quorum, merge, batch, count, err);
			if (status != KV_OK)
				return status;
			count = 0;
		}
	}
	page->items = xcalloc(merge->count + 1, sizeof *page->items);
	for (uint32_t i = 0; i < merge->count; i++) {
		if (!merge->entries[i].item.tombstone)
			page->items[page->item_count++] = merge->entries[i].item;
	}
	scan_merge_cursor(merge, merge->count, &page->merged_cursor);
	page->cursor = buf_slice(&page->merged_cursor);
	return KV_OK;
}

enum kv_status scan_quorum_read(struct scan_quorum *quorum, const struct msg_request *request,
				struct scan_page *page, struct kv_error *err)
{
	KV_ASSERT(page->merge.pages == 0);
	KV_ASSERT(request->partition < map_of(quorum)->partitions);
	const struct engine *e = &quorum->client->engine;
	uint32_t stretch_ms = quorum->timeout_ms || e->config.has_timeout ? 0 : e->links.stretch_ms;
	struct scan_quorum_poll poll = {
		.quorum = quorum,
		.request = request,
		.page = page,
		.deadline_us = clock_mono_us() +
			       (options_timeout_ms(&e->config, quorum->timeout_ms) + stretch_ms) * USEC_PER_MSEC,
	};
	enum kv_status status = call_may_wait(quorum->client, err);
	if (status == KV_OK)
		status = poll_run(&poll, err);
	if (status == KV_OK)
		status = finish_page(quorum, page, err);
	if (status != KV_OK)
		scan_page_release(page);
	return status;
}
