/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/commands/resp_survey.h"

#include "proto/request_flags.h"
#include "replication/bucket/bucket_limits.h"
#include "server/redis/engine/resp_request.h"
#include "server/redis/session/resp_call.h"

#define RESP_SURVEY_PAGE_MS 1000u

/* NOLINTNEXTLINE(misc-redundant-expression): they must stay equal */
_Static_assert(RESP_DATABASES == CENSUS_NUMBERED_END, "the census counts all databases");

/** What one page showed. */
struct resp_survey_page {
	uint32_t bucket;
	bool complete; /* there is no further page */
	uint64_t live, expired, expiring;
	uint64_t ttl_sum_ms;
};

struct resp_survey {
	struct resp_call *call;
	void (*done)(struct resp_call *call, const struct resp_figures *figures);
	struct resp_figures figures;
	uint64_t stored_min;
	uint32_t awaited;
	struct resp_survey_page listed[RESP_DATABASES], sampled[RESP_DATABASES];
};

/** A random one that this node holds, if there is any. */
static uint16_t local_partition(struct resp_session *s)
{
	uint32_t count = node_core_partitions(s->shard->node.core);
	uint32_t partition = (uint32_t)rng_below(&s->shared->engine.rng, count);
	for (uint32_t i = 0; i < count && !node_core_holds(s->shard->node.core, (uint16_t)partition); i++)
		partition = (partition + 1) % count;
	return (uint16_t)partition;
}

static void conclude(struct resp_tally *t, const struct resp_survey_page *listed,
		     const struct resp_survey_page *sampled)
{
	uint64_t seen = sampled->live + sampled->expired;
	if (listed->complete)
		t->keys = listed->live;
	else if (seen == 0)
		t->keys = MAX(t->stored, listed->live);
	else
		t->keys = MAX(t->stored * sampled->live / seen, listed->live);
	const struct resp_survey_page *page = listed->complete || sampled->live == 0 ? listed : sampled;
	t->expires = page->live > 0 ? t->keys * page->expiring / page->live : 0;
	t->mean_ttl_ms = page->expiring > 0 ? page->ttl_sum_ms / page->expiring : 0;
}

static bool build(struct resp_request *r, struct msg *m)
{
	const struct resp_survey *v = r->owner;
	const struct resp_survey_page *page = r->data;
	if (page)
		m->request = (struct msg_request){.bucket = page->bucket,
						  .level = LEVEL_EVENTUAL,
						  .deadline_ms = RESP_SURVEY_PAGE_MS,
						  .partition = local_partition(v->call->session),
						  .range.keys_only = true};
	if (m->opcode == OP_SCAN)
		request_set_lists_copies(m, true);
	return true;
}

static void ask(struct resp_survey *v, uint16_t opcode, const struct resp_request_events *events,
		struct resp_survey_page *page)
{
	struct resp_session *s = v->call->session;
	struct resp_request *r = resp_request_start(&s->shared->engine, opcode, events, v);
	r->data = page;
	r->retries = RETRIES_NONE;
	ilist_push_back(&s->requests, &r->link);
	v->awaited++;
}

static void note_reply(struct resp_survey *v)
{
	struct resp_call *call = v->call;
	KV_ASSERT(v->awaited > 0);
	if (--v->awaited > 0)
		return;
	for (uint32_t i = 0; i < v->figures.count; i++)
		conclude(&v->figures.tallies[i], &v->listed[i], &v->sampled[i]);
	call->work = NULL;
	v->done(call, &v->figures);
	free(v);
	resp_call_resume(call);
}

static void on_page(struct resp_request *r, const struct msg *reply)
{
	struct resp_survey_page *page = r->data;
	struct resp_survey *v = r->owner;
	const struct msg_result *result = &reply->result;
	uint64_t now_ms = (uint64_t)resp_session_now_ms(v->call->session);
	page->complete = result->status == KV_OK && result->cursor.size == 0;
	for (uint32_t i = 0; i < result->item_count; i++) {
		const struct scan_item *item = &result->items[i];
		bool expiring = !item->tombstone && item->expires_ms > now_ms;
		page->live += expiring || (!item->tombstone && item->expires_ms == 0);
		page->expired += !item->tombstone && !expiring && item->expires_ms != 0;
		page->expiring += expiring;
		page->ttl_sum_ms += expiring ? item->expires_ms - now_ms : 0;
	}
	note_reply(v);
}

static void on_census(struct resp_request *r, const struct msg *reply)
{
	static const struct resp_request_events reply_events = {.build = build, .done = on_page};
	struct resp_survey *v = r->owner;
	struct resp_figures *f = &v->figures;
	f->counted = reply->opcode == OP_CENSUS && reply->usage.status == KV_OK;
	struct reader in = reader_of(f->counted ? reply->usage.rows : slice_of(NULL, 0));
	for (struct usage_row row; usage_row_take(&in, &row);) {
		f->stored += row.keys;
		for (struct resp_tally *t = f->tallies; t != f->tallies + f->count; t++)
			t->stored = t->bucket == row.bucket ? row.keys : t->stored;
	}
	for (uint32_t i = 0; i < f->count; i++) {
		if (f->tallies[i].stored <= v->stored_min)
			continue;
		v->listed[i].bucket = v->sampled[i].bucket = f->tallies[i].bucket;
		ask(v, OP_RANGE, &reply_events, &v->listed[i]);
		ask(v, OP_SCAN, &reply_events, &v->sampled[i]);
	}
	note_reply(v);
}

void resp_survey_start(struct resp_call *call, const struct resp_figures *wanted, uint64_t stored_min,
		       void (*done)(struct resp_call *call, const struct resp_figures *figures))
{
	static const struct resp_plan plan = {.release = free};
	static const struct resp_request_events events = {.build = build, .done = on_census};
	KV_ASSERT(!call->work && wanted->count <= RESP_DATABASES);
	struct resp_survey *v = xcalloc(1, sizeof *v);
	v->call = call;
	v->done = done;
	v->figures = *wanted;
	v->stored_min = stored_min;
	call->work = v;
	call->plan = &plan;
	resp_call_suspend(call);
	ask(v, OP_CENSUS, &events, NULL);
}
