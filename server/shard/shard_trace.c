/* SPDX-License-Identifier: Apache-2.0 */
/* What becomes of a core's traces. That of a slow request goes to its client's shard, which alone can name the client. */
#include "base/clock.h"
#include "server/shard/shard.h"

static void keep_slow(struct shard *s, const struct msg_timeline *timeline, usec_t wall_us, uint64_t client)
{
	static struct log_limit limits[2]; /* of requests, and of what is served as a replica */
	struct slow_op slow;
	slow_op_tell(timeline, wall_us, &slow);
	clients_label(s, client, slow.client);
	struct msg_timeline named = *timeline;
	named.client = slice_str(slow.client);
	traces_keep(&s->traces, &named, wall_us);
	traces_keep_slow(&s->traces, &slow);
	slow_op_log(&slow, timeline->ballot, &limits[slow.replica]);
}

struct posted_trace {
	struct loop_item item;
	struct shard *to;
	uint64_t client;
	struct kept_trace *trace;
};

static void posted_run(struct loop_item *item, bool live)
{
	struct posted_trace *p = container_of(item, struct posted_trace, item);
	if (live)
		keep_slow(p->to, &p->trace->timeline, p->trace->wall_us, p->client);
	kept_trace_unref(p->trace);
	free(p);
}

void shard_trace(void *shard, const struct msg_timeline *timeline)
{
	struct shard *s = shard;
	usec_t now_us = clock_mono_us();
	stats_add(&s->server->stats.traces_slow, timeline->slow);
	if (timeline->slow && !timeline->context.sampled && !intake_traces_slow(s, now_us))
		return;
	usec_t wall_us = clock_wall_us() - (now_us - timeline->arrived_us);
	stats_add(&s->server->stats.traces_kept, 1);
	if (!timeline->slow) {
		traces_keep(&s->traces, timeline, wall_us);
		return;
	}
	uint64_t client = node_slow_client(&s->node, timeline->token);
	struct shard *to = client != 0 ? s->server->shards[client % s->server->shard_count] : s;
	if (to == s) {
		keep_slow(s, timeline, wall_us, client);
		return;
	}
	struct posted_trace *p = xmalloc(sizeof *p);
	*p = (struct posted_trace){
		.item.run = posted_run, .to = to, .client = client, .trace = kept_trace_new(timeline, wall_us)};
	loop_post(&to->loop, &p->item);
}
