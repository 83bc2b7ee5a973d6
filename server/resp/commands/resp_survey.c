/* SPDX-License-Identifier: Apache-2.0 */
#include "server/resp/commands/resp_survey.h"

#include "base/clock.h"
#include "server/resp/session/resp_call.h"

/* NOLINTNEXTLINE(misc-redundant-expression): they must stay equal */
_Static_assert(RESP_DATABASES == CENSUS_NUMBERED_END, "the census counts all databases");

/** What one page showed. */
struct page {
	struct node_waiter waiter;
	struct survey *survey;
	bool complete; /* there is no further page */
	uint64_t live, expired, expiring;
	uint64_t ttl_sum_ms;
};

struct survey {
	struct resp_call *call;
	void (*done)(struct resp_call *call, const struct resp_figures *figures);
	struct resp_figures figures;
	uint64_t stored_min;
	struct node_waiter census;
	struct loop_timer timer; /* a core may not be called from inside its own reply */
	uint32_t awaited;
	bool reading;
	struct page listed[RESP_DATABASES], sampled[RESP_DATABASES];
};

static void release_survey(void *work)
{
	struct survey *v = work;
	loop_timer_release(&v->timer);
	free(v);
}

static void ask(struct survey *v, struct node_waiter *waiter, const struct msg *m)
{
	const struct resp_session *s = v->call->session;
	const struct node_origin origin = {.shard = s->shard->index,
					   .conn = s->conn->handle,
					   .id = m->id,
					   .opcode = m->opcode,
					   .waiter = waiter};
	v->awaited++;
	shard_route_built(s->shard, &origin, m, clock_mono_us());
}

static void note_reply(struct survey *v)
{
	KV_ASSERT(v->awaited > 0);
	if (--v->awaited == 0)
		loop_timer_set(&v->timer, 0);
}

static void on_census(struct node_waiter *waiter, const struct msg *reply)
{
	struct survey *v = container_of(waiter, struct survey, census);
	struct resp_figures *f = &v->figures;
	f->counted = reply->opcode == OP_CENSUS && reply->usage.status == KV_OK;
	struct reader in = reader_of(f->counted ? reply->usage.rows : slice_of(NULL, 0));
	for (struct usage_row row; usage_row_take(&in, &row);) {
		f->stored += row.keys;
		for (struct resp_tally *t = f->tallies; t != f->tallies + f->count; t++)
			t->stored = t->bucket == row.bucket ? row.keys : t->stored;
	}
	note_reply(v);
}

static void on_page(struct node_waiter *waiter, const struct msg *reply)
{
	struct page *page = container_of(waiter, struct page, waiter);
	const struct msg_result *result = &reply->result;
	uint64_t now_ms = (uint64_t)resp_session_now_ms(page->survey->call->session);
	page->complete = result->status == KV_OK && result->cursor.size == 0;
	for (uint32_t i = 0; i < result->item_count; i++) {
		const struct scan_item *item = &result->items[i];
		bool expiring = !item->tombstone && item->expires_ms > now_ms;
		page->live += expiring || (!item->tombstone && item->expires_ms == 0);
		page->expired += !item->tombstone && !expiring && item->expires_ms != 0;
		page->expiring += expiring;
		page->ttl_sum_ms += expiring ? item->expires_ms - now_ms : 0;
	}
	note_reply(page->survey);
}

/** A random one that this node holds, if there is any. */
static uint16_t local_partition(struct resp_session *s)
{
	uint32_t count = node_core_partitions(s->shard->node.core);
	uint32_t partition = (uint32_t)rng_below(&s->shared->rng, count);
	for (uint32_t i = 0; i < count && !node_core_holds(s->shard->node.core, (uint16_t)partition); i++)
		partition = (partition + 1) % count;
	return (uint16_t)partition;
}

static void read_pages(struct survey *v, uint32_t index)
{
	struct msg m = {.opcode = OP_RANGE,
			.id = 1,
			.request = {.bucket = v->figures.tallies[index].bucket,
				    .level = LEVEL_EVENTUAL,
				    .deadline_ms = RESP_SURVEY_PAGE_MS,
				    .partition = local_partition(v->call->session),
				    .range.keys_only = true}};
	v->listed[index] = v->sampled[index] = (struct page){.waiter.answered = on_page, .survey = v};
	ask(v, &v->listed[index].waiter, &m);
	m.opcode = OP_SCAN;
	m.request.raw = true;
	ask(v, &v->sampled[index].waiter, &m);
}

static void conclude(struct resp_tally *t, const struct page *listed, const struct page *sampled)
{
	uint64_t seen = sampled->live + sampled->expired;
	if (listed->complete)
		t->keys = listed->live;
	else if (seen == 0)
		t->keys = MAX(t->stored, listed->live);
	else
		t->keys = MAX(t->stored * sampled->live / seen, listed->live);
	const struct page *page = listed->complete || sampled->live == 0 ? listed : sampled;
	t->expires = page->live > 0 ? t->keys * page->expiring / page->live : 0;
	t->mean_ttl_ms = page->expiring > 0 ? page->ttl_sum_ms / page->expiring : 0;
}

static void on_timer(void *data)
{
	struct survey *v = data;
	struct resp_call *call = v->call;
	struct resp_session *s = call->session;
	if (!resp_session_is_open(s))
		return;
	if (!v->reading) {
		v->reading = true;
		v->awaited++;
		for (uint32_t i = 0; i < v->figures.count; i++) {
			if (v->figures.tallies[i].stored > v->stored_min)
				read_pages(v, i);
		}
		if (--v->awaited > 0)
			return;
	}
	for (uint32_t i = 0; i < v->figures.count; i++)
		conclude(&v->figures.tallies[i], &v->listed[i], &v->sampled[i]);
	call->work = NULL;
	v->done(call, &v->figures);
	release_survey(v);
	resp_call_task_ended(call);
	resp_session_settle(s);
}

void resp_survey_start(struct resp_call *call, const struct resp_figures *wanted, uint64_t stored_min,
		       void (*done)(struct resp_call *call, const struct resp_figures *figures))
{
	static const struct resp_plan plan = {.release = release_survey};
	KV_ASSERT(!call->work && wanted->count <= RESP_DATABASES);
	struct survey *v = xcalloc(1, sizeof *v);
	v->call = call;
	v->done = done;
	v->figures = *wanted;
	v->stored_min = stored_min;
	v->census.answered = on_census;
	loop_timer_init(&v->timer, &call->session->shard->loop, on_timer, v);
	call->work = v;
	call->plan = &plan;
	call->pending++;
	ask(v, &v->census, &(struct msg){.opcode = OP_CENSUS, .id = 1});
}
