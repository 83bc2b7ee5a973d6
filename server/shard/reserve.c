/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/reserve.h"

#include "base/clock.h"
#include "server/shard/shard.h"

enum { RETRY_MS = 1000 };

static struct conn *conn_at(struct shard *s, uint32_t place)
{
	KV_ASSERT(s->index == 0);
	return conn_find(&s->conns, s->server->reserve.places[place].conn);
}

uint32_t reserve_count(struct shard *s)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < RESERVE_PLACES; i++)
		count += conn_at(s, i) != NULL;
	return count;
}

static void refuse(struct shard *s, struct conn *c)
{
	const struct msg_result why = {
		.status = KV_OVERLOADED, .retry_after_ms = RETRY_MS, .message = slice_str(DOORS_FULL_TEXT)};
	stats_add(&s->server->stats.connections_refused, 1);
	conn_send(c, &(struct msg){.opcode = OP_GOAWAY, .result = why});
	conn_finish(c);
}

/**
 * A free place, or else that of the longest idle connection in the larger of two groups: those that were admitted and
 * those on trial. So a crowd of applications displaces no operator, and a crowd of operators leaves time for a handshake.
 */
static uint32_t choose_place(struct shard *s, usec_t now_us)
{
	struct group {
		uint32_t count, place;
		usec_t idle_us;
	} admitted = {0}, on_trial = {0};
	for (uint32_t i = 0; i < RESERVE_PLACES; i++) {
		const struct conn *c = conn_at(s, i);
		if (!c || c->ended)
			return i;
		struct group *g = c->client ? &admitted : &on_trial;
		usec_t idle_us = c->client ? client_describe(s, c->client, now_us).idle_ms * USEC_PER_MSEC
					   : now_us - s->server->reserve.places[i].since_us;
		if (g->count++ == 0 || idle_us > g->idle_us) {
			g->place = i;
			g->idle_us = idle_us;
		}
	}
	return admitted.count > on_trial.count ? admitted.place : on_trial.place;
}

void reserve_accept(struct shard *s, int fd)
{
	usec_t now_us = clock_mono_us();
	uint32_t place = choose_place(s, now_us);
	struct conn *displaced = conn_at(s, place);
	if (displaced) {
		stats_add(&s->server->stats.connections_refused, displaced->state != CONN_CLOSING);
		conn_close(displaced);
	}
	struct conn *c = conn_accept_stream(&s->conns, fd, HELLO_CLIENT, NULL);
	c->reserved = true;
	s->server->reserve.places[place] = (struct reserve_place){.conn = c->handle, .since_us = now_us};
}

bool reserve_admit(struct shard *s, struct conn *c, struct slice name)
{
	KV_ASSERT(c->reserved && c->state == CONN_HELLO);
	if (slice_equal(name, slice_str(RESERVE_NAME)))
		return true;
	refuse(s, c);
	return false;
}

void reserve_check_times(struct shard *s, usec_t now_us)
{
	for (uint32_t i = 0; i < RESERVE_PLACES && !s->server->tls; i++) {
		struct conn *c = conn_at(s, i);
		if (c && c->state == CONN_HELLO && !c->arrived &&
		    now_us >= s->server->reserve.places[i].since_us + RESERVE_HELLO_US)
			refuse(s, c);
	}
}
