/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/session/resp_audience.h"

#include "base/clock.h"
#include "server/redis/session/resp_channel.h"

static uint64_t hash_of(const struct resp_call *publish)
{
	const struct msg_channel m = resp_channel_message(publish);
	return hash64_seeded(m.name, m.kind);
}

static struct resp_audience_answer *answer_for(const struct resp_call *publish)
{
	return &publish->session->shared->audience_answers[hash_of(publish) % RESP_AUDIENCE_ANSWERS];
}

void resp_audience_cancel(struct resp_audience *a)
{
	if (!resp_audience_waits(a))
		return;
	ilist_remove(&a->link);
	loop_timer_release(&a->timer);
	a->waited_us += clock_mono_us() - a->asked_us;
}

static void end_wait(void *data)
{
	struct resp_audience *a = data;
	KV_ASSERT(resp_audience_waits(a));
	resp_audience_cancel(a);
	a->done(a);
}

/** The first row is this node's own. A node that is cut off has none, and its messages reach nobody else. */
static uint64_t sum_others(const struct channel_request *r)
{
	struct reader in = reader_of(buf_slice(&r->rows));
	struct topic_row row;
	uint64_t sum = 0;
	for (bool is_own = true; topic_row_take(&in, &row); is_own = false)
		sum += is_own ? 0 : row.count;
	return sum;
}

/* The question may have been cancelled, so it has only the ID of its asker. */
static void on_answered(struct channel_request *r)
{
	const struct shard *s = r->asker.shard;
	const struct ilist *waiting = &s->server->resp->shards[s->index].audiences;
	for (struct ilink *link = ilist_first(waiting); link; link = ilist_next(waiting, link)) {
		struct resp_audience *a = container_of(link, struct resp_audience, link);
		if (a->id != (uintptr_t)r->asker.owner)
			continue;
		uint64_t count = sum_others(r);
		*answer_for(a->publish) = (struct resp_audience_answer){hash_of(a->publish), a->asked_us, count};
		a->publish->numbers[0] = (int64_t)count;
		end_wait(a);
		return;
	}
}

/** False for lack of memory. */
static void ask(struct resp_audience *a, struct resp_call *publish)
{
	struct resp_session *s = publish->session;
	const struct msg_channel m = resp_channel_message(publish);
	CLEANUP(buf_release) struct buf row = BUF_INIT;
	topic_row_put(&row, m.name, 0);
	const struct msg_channel query = {.kind = m.kind, .value = buf_slice(&row), .count = 1};
	a->id = (uintptr_t)rng_next(&s->shared->engine.rng);
	a->asked_us = clock_mono_us();
	const struct channel_asker asker = {s->shard, s->conn->handle, on_answered, (void *)(uintptr_t)a->id};
	channel_hub_ask(s->shard->server->resp->channels, &asker, OP_TOPICS, &query);
	a->publish = publish;
	ilist_push_back(&s->shared->audiences, &a->link);
	loop_timer_init(&a->timer, &s->shard->loop, end_wait, a);
	loop_timer_set(&a->timer, a->asked_us + RESP_AUDIENCE_US - a->waited_us);
}

bool resp_audience_count(struct resp_audience *a, struct resp_call *publish)
{
	KV_ASSERT(a->done && a->since_us != 0 && !resp_audience_waits(a));
	const struct resp_audience_answer *known = answer_for(publish);
	publish->numbers[0] = channel_hub_has_listeners(publish->session->shard->server->resp->channels);
	if (publish->numbers[0] == 0)
		return true;
	if (known->hash == hash_of(publish) && known->asked_us >= a->since_us) {
		publish->numbers[0] = (int64_t)known->count;
		return true;
	}
	if (a->waited_us >= RESP_AUDIENCE_US)
		return true;
	ask(a, publish);
	return false;
}
