/* SPDX-License-Identifier: Apache-2.0 */
/* The events that a poll has gathered, and its reply. */
#include "replication/core/actions.h"
#include "replication/feed/watch_inside.h"
#include "replication/model/page_limits.h"
#include "replication/model/page_set.h"
#include "replication/peers/detector.h"
#include "replication/peers/isolation.h"
#include "replication/peers/reply_clock.h"

_Static_assert(CURSOR_SIZE_MAX + NODES_MAX * 9 + CURSOR_AHEAD_MAX * 10 + 76 <= WATCH_CURSOR_SIZE_MAX,
	       "every cursor can be sent");

bool watch_reply_fits(const struct watch *w, uint32_t count, size_t bytes)
{
	const struct poll *p = &w->poll;

	/* The server would ask for a shorter page, and the watch would be built anew for it. */
	if (p->unfolded_bytes > PAGE_LISTING_SIZE)
		return false;

	return p->count + count <= p->limit && (p->bytes == 0 || p->bytes + bytes <= SCAN_SIZE_MAX);
}

/** 0 if the event's value is sent as it is, or is left out for its size. */
static uint64_t unfolded_size(const struct node_core *core, const struct poll *p, const struct reply_event *event)
{
	if (!p->unfolds)
		return 0;
	const struct coll_root root = root_of(event->value_type, blob_slice(event->value));
	return root_is_omitted(root, core->config.value_size_max) ? 0 : root.size;
}

void watch_reply_add(struct node_core *core, struct watch *w, struct reply_event event)
{
	struct poll *p = &w->poll;
	KV_ASSERT(p->open && p->count < SCAN_ITEMS_MAX);
	if (p->count == p->capacity) {
		p->capacity = MAX(p->capacity * 2, 2u);
		p->events = xrealloc(p->events, p->capacity * sizeof *p->events);
	}
	if (p->count == 0)
		p->first_us = core->now.mono_us;
	p->events[p->count++] = event;
	p->bytes += event.value ? blob_ref(event.value)->size : 0;
	p->unfolded_bytes += unfolded_size(core, p, &event);
	if (!event.key)
		return;
	p->bytes += blob_ref(event.key)->size;
	p->full |= p->bytes >= SCAN_SIZE_MAX;
	watch_keys_given(core, w, blob_slice(event.key), event.version, event.type != WATCH_PUT);
}

void watch_reply_clear(struct watch *w)
{
	struct poll *p = &w->poll;
	for (uint32_t i = 0; i < p->count; i++) {
		blob_unref(p->events[i].key);
		blob_unref(p->events[i].value);
	}
	free(TAKE_PTR(p->events));
	p->count = p->capacity = 0;
	p->bytes = 0;
	p->unfolded_bytes = 0;
	p->full = false;
}

uint32_t watch_scope(uint64_t bucket, struct slice prefix, bool one_key)
{
	return (uint32_t)hash64_seeded(prefix, bucket << 1 | one_key);
}

uint32_t watch_cluster(const struct node_core *core)
{
	return (uint32_t)hash64(slice_of(&core->map->desc.cluster, sizeof core->map->desc.cluster));
}

static struct slice make_cursor(struct node_core *core, struct watch *w)
{
	if (w->stage == WATCH_RUNNING)
		watch_nodes_advance(w);
	w->unreplicated |= core->map->desc.replicas == 1;
	struct cursor c = {.cluster = watch_cluster(core),
			   .scope = watch_scope(w->follow->bucket, watch_prefix(w), w->one_key),
			   .ticket = w->ticket,
			   .unreplicated = w->unreplicated,
			   .listing = !w->listing       ? LISTING_NONE
				      : w->list.indexed ? LISTING_BY_KEY
							: LISTING_BY_PARTITION,
			   .partition = (uint16_t)w->list.partition,
			   .after = buf_slice(&w->list.cursor),
			   .tenure = w->follow->tenure,
			   .node_count = w->node_count};
	for (uint32_t i = 0; i < w->node_count; i++)
		c.nodes[i] = (struct cursor_node){.position = w->nodes[i].position, .state = w->nodes[i].state};
	for (uint32_t i = 0; i < w->core_count; i++) {
		if (w->cores[i].at.position > w->nodes[w->cores[i].at.node].position)
			c.ahead[c.ahead_count++] = w->cores[i].at;
	}
	if (w->mark)
		c.marked_epoch = archive_mark_epoch(w);
	else
		c.late = w->late;
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	cursor_encode(&c, &bytes);
	return actions_copy_slice(core->out, buf_slice(&bytes));
}

void watch_reply_send(struct node_core *core, struct watch *w)
{
	const struct poll *p = &w->poll;
	KV_ASSERT(p->open && w->stage != WATCH_NEW);
	struct scan_item *items = actions_alloc(core->out, MAX(p->count, 1u) * sizeof *items);
	for (uint32_t i = 0; i < p->count; i++) {
		const struct reply_event *e = &p->events[i];
		actions_hold(core->out, e->key);
		actions_hold(core->out, e->value);
		items[i] = (struct scan_item){.event = e->type,
					      .key = blob_slice(e->key),
					      .value = blob_slice(e->value),
					      .ver = e->version,
					      .org = e->version,
					      .expires_ms = e->expires_ms,
					      .type = e->value_type,
					      .value_hash = e->value ? e->value_hash : 0};
		if (w->mark && e->key) {
			items[i].key = note_key(FEED_ALL_BUCKETS, items[i].key, &items[i].bucket);
			items[i].fence = e->fence;
		}
	}
	if (p->count > 0)
		w->ticket = core_span(core, core_next_id(core));
	core->stats.watch_events += p->count;
	struct msg *m = core_msg(core, OP_WATCH, p->id, /* reply= */ true);
	m->result = (struct msg_result){.item_count = p->count,
					.items = items,
					.cursor = make_cursor(core, w),
					.staleness_ms = watch_outage_ms(core, w),
					.all_buckets = w->mark != NULL};
	core_reply(core, p->client, m);
}

/** False if the nodes that this one cannot reach seem to be down for all. */
static bool others_may_do_better(const struct node_core *core)
{
	if (isolation_count(core) == 0 || isolation_find(core))
		return true;

	for (node_id i = 0; i < core->map->desc.node_count; i++) {
		if (!detector_is_reachable(core, i) && detector_others_hear(core, i))
			return true;
	}
	return false;
}

/*
 * A key without a quorum holds the cursor back. Only this node remembers the events that it has delivered since, and any other would
 * repeat them. So the client is to stay, unless it has something to gain.
 */
void watch_reply_outage(struct node_core *core, struct watch *w)
{
	static const char here[] =
		"this node cannot reach a quorum of every partition; see 'kvctl status', or use another node";
	static const char everywhere[] =
		"some partitions have no quorum, so the events of their keys wait; see 'kvctl status'";
	if (w->stage == WATCH_NEW || !watch_is_impaired(core, w) || others_may_do_better(core)) {
		watch_refuse(core, w->poll.client, w->poll.id, KV_UNAVAILABLE, here);
		return;
	}

	uint32_t outage_ms = watch_outage_ms(core, w);
	struct msg *m = core_msg(core, OP_WATCH, w->poll.id, /* reply= */ true);
	m->result = (struct msg_result){.status = KV_UNAVAILABLE,
					.message = slice_str(everywhere),
					.retry_after_ms = OVERLOAD_RETRY_MS,
					.staleness_ms = MAX(outage_ms, 1u)};
	core_reply(core, w->poll.client, m);
}

void watch_refuse(struct node_core *core, uint64_t client, uint64_t id, enum kv_status status, const char *text)
{
	struct msg *m = core_msg(core, OP_WATCH, id, /* reply= */ true);
	m->result =
		(struct msg_result){.status = status,
				    .message = slice_str(text),
				    .retry_after_ms = status_class(status) == STATUS_RETRY ? OVERLOAD_RETRY_MS : 0,
				    .try_other = status == KV_UNAVAILABLE};
	core_reply(core, client, m);
}
