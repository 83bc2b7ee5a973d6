/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/hedge.h"

#include "client/engine/engine.h"
#include "client/engine/pick.h"
#include "proto/request_facts.h"

enum {
	SAMPLE_KEYS_SHARE = 16,   /* a sample has this part of the keys of a batch, */
	SAMPLE_TIMEOUT_SHARE = 4, /* and is awaited for this part of a timeout that the caller has set */
	PASSING_SHARE = 2, /* a batch gains little by passing a response unless it is at most this part of it */
};

struct hedge {
	struct request request;
	struct request *read; /* NULL: it has ended */

	/* Of a sample. */
	size_t ahead_size; /* of the response that was in the way of the read when the sample began; 0: none */
	usec_t due_us;     /* from then on the whole read does not wait for it */
};

usec_t hedge_due_us(const struct request *r, usec_t now_us)
{
	const struct kv_config *config = &r->engine->config;
	if (!request_is_get(r) || r->target != TARGET_KEY || r->hedged || r->tries_max == 1 ||
	    config->hedge_ms == 0)
		return USEC_NEVER;
	/* Connecting takes several round trips. */
	usec_t usual_us = link_is_open(r->at) ? latency_high_us(&r->at->latency) : link_patience_us(r->at);
	/* The usual time may be that of reads which stay in their region. */
	bool needs_several = r->msg.request.level == LEVEL_STRONG || replies_are_several(request_replies(&r->msg));
	if (needs_several && !locality_binds(r))
		usual_us = MAX(usual_us, 2 * r->engine->links.span_us);
	return now_us + MAX(usual_us, config->hedge_ms * USEC_PER_MSEC);
}

/* ---- Copies ---- */

static struct hedge *hedge_of(struct request *copy) { return container_of(copy, struct hedge, request); }

/** Detaches COPY, which has ended, from its read. Returns that read if it is still waiting and COPY has a result. */
static struct request *read_served_by(struct request *copy)
{
	struct request *read = hedge_of(copy)->read;
	if (!read)
		return NULL;

	KV_ASSERT(read->hedge == copy);
	read->hedge = NULL;
	return status_class(copy->error.status) == STATUS_DONE ? read : NULL;
}

static void free_copy(struct request *copy)
{
	reply_unref(copy->reply);
	reply_unref(copy->timed);
	free(hedge_of(copy));
}

/** A copy of R, which has no node yet. NULL: R has no time left. */
static struct request *new_copy(struct request *r, void (*done)(struct request *copy))
{
	KV_ASSERT(!r->hedged && !r->hedge);
	KV_ASSERT(!request_is_write(r));
	usec_t left_us = r->deadline_us - MIN(r->deadline_us, clock_mono_us());
	if (left_us < USEC_PER_MSEC)
		return NULL;

	struct hedge *h = xmalloc(sizeof *h);
	h->read = r;

	struct request *copy = &h->request;
	request_init(copy, r->msg.opcode, TARGET_KEY, RETRY_READ, done);
	copy->msg = r->msg;
	copy->key_hash = r->key_hash;
	copy->timeout_ms = (uint32_t)(left_us / USEC_PER_MSEC);
	copy->engine = r->engine;
	copy->internal = copy->hedged = copy->mapless = true;

	memcpy(copy->tried, r->tried, sizeof copy->tried);
	request_mark_tried(copy, r->at);
	return copy;
}

/** When to look again for a node that can take a copy of R. The pauses double, so a long outage costs little. */
static usec_t next_chance_us(const struct request *r) { return 2 * clock_mono_us() - r->began_us; }

/** The copy of such a batch costs less than the gets that follow if it fails. */
static bool is_batch_at_lagging_node(const struct request *r)
{
	return r->msg.opcode == OP_TXN && link_lags(r->at);
}

/** A copy of R with a healthy node, and paid for. NULL also if there is no such node, or no budget. */
static struct request *new_first_copy(struct request *r, void (*done)(struct request *copy))
{
	struct engine *e = r->engine;
	bool has_budget = retry_budget_allows(&e->hedge_budget);
	if (!has_budget && !is_batch_at_lagging_node(r))
		return NULL;

	struct request *copy = new_copy(r, done);
	if (!copy)
		return NULL;

	copy->prefer = pick_hedge(copy);
	if (!copy->prefer) {
		/* A full window can hold it back for all of its timeout, and another node may return before that. */
		if (r->phase == REQUEST_QUEUED && e->links.count > 1)
			r->late_us = next_chance_us(r);

		free_copy(copy);
		return NULL;
	}

	/* A debt would keep other requests from leaving that node. */
	if (has_budget)
		retry_budget_failed(&e->hedge_budget);

	report_count(&e->links.counters.hedges, 1);
	return copy;
}

static void send_copy(struct request *r, struct request *copy)
{
	r->hedge = copy;
	request_start(copy, r->engine);
}

/* ---- The whole read ---- */

static void on_whole_done(struct request *copy)
{
	struct request *read = read_served_by(copy);
	if (read)
		request_adopt(read, copy);
	free_copy(copy);
}

/** Sends all of R where its sample went. SAMPLED is NULL if that has no node. */
static void follow_sample(struct request *r, struct link *sampled)
{
	hedge_cancel(r);

	struct request *copy = new_copy(r, on_whole_done);
	if (!copy)
		return;

	copy->prefer = sampled;
	r->hedged = true;
	send_copy(r, copy);
}

void hedge_start(struct request *r)
{
	KV_ASSERT(!r->hedged);

	/* R has moved to the node of its sample, and the caller may be going through the requests there. */
	if (r->hedge && r->hedge->at == r->at)
		return;

	if (r->hedge) {
		follow_sample(r, r->hedge->at);
		return;
	}

	struct request *copy = new_first_copy(r, on_whole_done);
	if (!copy)
		return;

	r->hedged = true;
	send_copy(r, copy);
}

/* ---- A sample of a batch ---- */

/** A copy of a value that is arriving helps only if another node is faster, which request_lags hears of. */
static bool is_arriving(const struct request *r)
{
	return r->phase == REQUEST_SENT && link_arrived_pct(r->at, &r->on_link) > 0;
}

/** Any link counts, since they may share a wire that has not yet carried the first bytes from the node of R. */
static bool may_wait_behind_batch(const struct request *r)
{
	const struct link_set *links = &r->engine->links;
	for (uint32_t i = 0; r->msg.opcode == OP_TXN && i < links->count; i++) {
		if (link_arriving_batch_size(links->all[i]) > 0)
			return true;
	}
	return false;
}

/** True if the answered SAMPLE shows that a copy of all of READ would gain time. So it does if the node of READ has sent nothing large. */
static bool is_worth_copying(const struct request *read, struct request *sample)
{
	size_t ahead_size = MAX(hedge_of(sample)->ahead_size, link_arriving_batch_size(read->at));
	size_t size = reply_body_size(sample->reply) * read->msg.request.txn.count / sample->msg.request.txn.count;
	return ahead_size == 0 || size <= ahead_size / PASSING_SHARE;
}

static void judge_sample(struct request *read, struct request *sample)
{
	/* Between two tries it has no node, and the next try has its own time for a copy. */
	if (!read->at || is_arriving(read))
		return;

	if (is_worth_copying(read, sample)) {
		follow_sample(read, sample->served_by);
		return;
	}

	read->known_large = true;
	request_wait_for_node(read, clock_mono_us(), read->attempt_end_us);
}

static void on_sample_done(struct request *sample)
{
	struct request *read = read_served_by(sample);
	if (read)
		judge_sample(read, sample);
	free_copy(sample);
}

static void start_sample(struct request *r)
{
	struct request *sample = new_first_copy(r, on_sample_done);
	if (!sample)
		return;

	/* From the middle, since a batch often begins or ends with a key that is unlike the others. */
	struct msg_txn *keys = &sample->msg.request.txn;
	uint32_t count = keys->count;
	keys->count = (count + SAMPLE_KEYS_SHARE - 1) / SAMPLE_KEYS_SHARE;
	keys->steps += (count - keys->count) / 2;
	hedge_of(sample)->ahead_size = link_arriving_batch_size(r->at);

	usec_t due_us = clock_mono_us() + r->timeout_ms * USEC_PER_MSEC / SAMPLE_TIMEOUT_SHARE;
	r->late_us = hedge_of(sample)->due_us = request_has_default_timeout(r) ? USEC_NEVER : due_us;
	send_copy(r, sample);
}

/** The sample of R has no response yet. */
static void watch_sample(struct request *r)
{
	/* R has left the queue since the sample began, which has set its timer anew. */
	if (clock_mono_us() < hedge_of(r->hedge)->due_us) {
		r->late_us = hedge_of(r->hedge)->due_us;
		return;
	}

	/* A whole copy would only wait behind the same response as the sample. */
	if (r->hedge->at && link_arriving_batch_size(r->hedge->at) > 0)
		return;

	hedge_start(r);
}

/** A large batch R keeps its place only while its node goes on sending. */
static void watch_line(struct request *r)
{
	usec_t stalled_us = link_bytes_moved_us(r->at) + link_patience_us(r->at);
	if (clock_mono_us() < stalled_us)
		r->late_us = stalled_us;
	else
		hedge_start(r);
}

void hedge_if_useful(struct request *r)
{
	if (r->hedged || is_arriving(r))
		return;

	if (r->hedge)
		watch_sample(r);
	else if (r->known_large)
		watch_line(r);
	else if (may_wait_behind_batch(r))
		start_sample(r);
	else
		hedge_start(r);
}

void hedge_cancel(struct request *r)
{
	struct request *copy = TAKE_PTR(r->hedge);
	if (!copy)
		return;
	hedge_of(copy)->read = NULL;
	if (copy->phase != REQUEST_DONE)
		request_fail(copy, KV_CLOSED, "the read has already completed");
}
