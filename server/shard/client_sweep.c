/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/client_sweep.h"

#include "base/clock.h"

/** The host of ADDRESS counts too, and an IPv6 host with or without its brackets. */
static bool has_address(struct slice address, struct slice wanted)
{
	const uint8_t *colon = memrchr(address.data, ':', address.size);
	struct slice host = slice_of(address.data, colon ? (size_t)(colon - address.data) : address.size);
	return slice_equal(wanted, address) || slice_equal(wanted, host) ||
	       (host.data[0] == '[' && slice_equal(wanted, slice_of(host.data + 1, host.size - 2)));
}

static bool matches(const struct client_row *row, const struct msg_client_query *q)
{
	return (q->id == 0 || q->id == row->id) &&
	       (q->address.size == 0 || has_address(row->address, q->address)) &&
	       (q->name.size == 0 || slice_equal(q->name, row->name)) &&
	       (q->user.size == 0 || slice_equal(q->user, row->user));
}

static bool visit_clients(struct client_sweep *w)
{
	struct ilist *open = &w->at->clients.open;
	usec_t now_us = clock_mono_us();
	struct ilink *following;
	for (struct ilink *link = ilist_first(open); link; link = following) {
		following = ilist_next(open, link);
		struct client *c = container_of(link, struct client, link);
		if (c->id <= w->query.cursor || c->conn->state == CONN_CLOSING)
			continue;
		const struct client_row row = client_describe(w->at, c, now_us);
		if (matches(&row, &w->query) && !w->visit(w, c, &row))
			return false;
	}
	return true;
}

static void finish(struct loop_item *item, bool live)
{
	struct client_sweep *w = container_of(item, struct client_sweep, item);
	w->done(w, live);
	arena_release(&w->arena);
	free(w);
}

static void visit_shard(struct loop_item *item, bool live)
{
	struct client_sweep *w = container_of(item, struct client_sweep, item);
	if (!live) {
		finish(item, live);
		return;
	}
	const struct server *server = w->at->server;
	bool goes_on = visit_clients(w) && w->at->index + 1 < server->shard_count;
	w->rate += w->at->clients.rate;
	w->query.cursor = 0;
	w->at = goes_on ? server->shards[w->at->index + 1] : w->home;
	item->run = goes_on ? visit_shard : finish;
	loop_post(&w->at->loop, item);
}

void client_sweep_start(struct client_sweep *w, struct shard *home, const struct msg_client_query *query)
{
	KV_ASSERT(w->visit && w->done && !w->home);
	w->arena = ARENA_INIT(SIZE_MAX / 4);
	w->query = *query;
	w->query.address = arena_copy(&w->arena, query->address);
	w->query.name = arena_copy(&w->arena, query->name);
	w->query.user = arena_copy(&w->arena, query->user);
	w->home = home;
	w->at = home->server->shards[query->cursor % home->server->shard_count];
	w->item.run = visit_shard;
	loop_post(&w->at->loop, &w->item);
}
