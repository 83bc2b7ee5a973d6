/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/shared/resp_share.h"

#include "base/clock.h"
#include "replication/peers/detector.h"
#include "server/redis/engine/resp_claims.h"
#include "server/redis/shared/resp_scripts.h"
#include "server/redis/shared/resp_shared.h"
#include "server/redis/syntax/resp_limits.h"

uint32_t resp_share_send(struct shard *s, const struct msg *m)
{
	const struct core_stats *core = &s->status.core;
	uint32_t count = 0;
	for (uint32_t i = 0; i < core->peer_count; i++) {
		if (core->peers[i].state != PEER_UP && core->peers[i].state != PEER_SUSPECT)
			continue;
		peer_send(&s->peers, core->peers[i].index, m);
		count++;
	}
	return count;
}

void resp_share_cancel(struct resp_ask *ask)
{
	if (!ilink_is_linked(&ask->link))
		return;
	ilist_remove(&ask->link);
	loop_timer_release(&ask->timer);
}

static void end_ask(void *data)
{
	struct resp_ask *ask = data;
	resp_share_cancel(ask);
	ask->done(ask);
}

bool resp_share_ask(struct shard *s, struct resp_ask *ask, uint64_t user_id, uint16_t opcode, struct slice argument,
		    void (*done)(struct resp_ask *ask))
{
	struct resp_shard *shared = &s->server->resp->shards[s->index];
	struct msg m = {.opcode = opcode, .id = rng_next(&shared->engine.rng) | 1, .shard = s->index};
	*(opcode == OP_SCRIPT_KEEP ? &m.request.value : &m.request.key) = argument;
	m.request.rid.client = user_id;
	uint32_t count = resp_share_send(s, &m);
	if (count == 0 || !ask)
		return false;
	KV_ASSERT(!ilink_is_linked(&ask->link));
	*ask = (struct resp_ask){.done = done, .id = m.id, .user_id = user_id, .pending = count};
	ilist_push_back(&shared->asks, &ask->link);
	loop_timer_init(&ask->timer, &s->loop, end_ask, ask);
	loop_timer_set(&ask->timer, clock_mono_us() + RESP_SHARE_US);
	return true;
}

/** A reply on its way to the shard that asked. */
struct heard {
	struct loop_item item;
	struct resp_shard *shared;
	uint64_t id;
	struct resp_script *found;
};

static void heard_run(struct loop_item *item, bool live)
{
	CLEANUP(free_ptr) struct heard *h = container_of(item, struct heard, item);
	for (struct ilink *link = live ? ilist_first(&h->shared->asks) : NULL; link;
	     link = ilist_next(&h->shared->asks, link)) {
		struct resp_ask *ask = container_of(link, struct resp_ask, link);
		if (ask->id != h->id)
			continue;
		if (h->found)
			resp_scripts_keep(h->shared->shard->server->resp->scripts, h->found, ask->user_id,
					  /* loaded= */ true);
		if (--ask->pending == 0 || h->found)
			end_ask(ask);
		break;
	}
	resp_script_unref(h->found);
}

static void keep(struct resp_port *port, const struct msg_request *r)
{
	struct resp_script *script = resp_scripts_get(port->scripts, r->value);
	resp_scripts_keep(port->scripts, script, r->rid.client, /* loaded= */ true);
	resp_script_unref(script);
}

static void hear_reply(struct shard *s, const struct msg *m)
{
	struct server *server = s->server;
	if (m->shard >= server->shard_count)
		return;
	struct heard *h = xmalloc(sizeof *h);
	*h = (struct heard){.item.run = heard_run, .shared = &server->resp->shards[m->shard], .id = m->id};
	if (m->opcode == OP_SCRIPT_FIND && m->result.status == KV_OK)
		h->found = resp_scripts_get(server->resp->scripts, m->result.value);
	loop_post(&server->shards[m->shard]->loop, &h->item);
}

void resp_share_hear(struct shard *s, node_id from, const struct msg *m)
{
	struct resp_port *port = s->server->resp;
	KV_ASSERT(resp_share_takes(m->opcode));
	if (from == NODE_NONE || !node_core_has(s->node.core, from))
		return;
	if (m->reply || m->opcode == OP_KEY_CLAIM) {
		if (port && m->reply)
			hear_reply(s, m);
		else if (port)
			resp_claims_hear(port->claims, &m->request, clock_mono_us());
		return;
	}
	struct msg reply = {.opcode = m->opcode, .reply = true, .id = m->id, .shard = m->shard};
	struct resp_script *found = NULL;
	if (port && m->opcode == OP_SCRIPT_KEEP)
		keep(port, &m->request);
	else if (port && m->opcode == OP_SCRIPT_FLUSH)
		resp_scripts_flush(port->scripts);
	else if (port && (found = resp_scripts_find(port->scripts, m->request.key)))
		reply.result.value = found->source;
	else
		reply.result.status = KV_NOT_FOUND;
	peer_send(&s->peers, from, &reply);
	resp_script_unref(found);
}
