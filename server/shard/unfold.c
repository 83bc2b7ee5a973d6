/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/unfold.h"

#include "base/advice.h"
#include "base/clock.h"
#include "collection/operand.h"
#include "proto/request_facts.h"
#include "replication/bucket/policy.h"
#include "replication/core/page_loss.h"
#include "replication/model/page_limits.h"
#include "replication/op/op_limits.h"
#include "replication/peers/detector.h"
#include "replication/txn/command.h"
#include "schema/stored.h"
#include "server/shard/live_fields.h"
#include "server/shard/page_fetch.h"
#include "server/shard/parcel.h"
#include "server/shard/shard.h"
#include "server/shard/unfold_work.h"

/** A request that may need pages. Most never do, so it stays packed until then. */
struct unfold {
	struct ilink link;
	struct parcel request;
	usec_t arrived_us;
	bool computes; /* its result is not the core's, even without a root */
	bool filters;  /* the core lists hidden keys, which the client does not know */
	struct unfold_job *job;
};

struct unfold_job {
	struct shard *shard;
	struct node_origin origin;
	usec_t deadline_us;
	struct loop_timer timer;
	struct msg request, reply;
	struct arena request_arena, reply_arena;
	struct parcel packed_reply;
	struct page_set pages;
	struct page_fetch *fetch;
	struct unfold_work work;
	struct workspace workspace;
	enum unfold_status status; /* of the last run */
	uint32_t failures;
	struct {
		struct node_waiter waiter;
		enum kv_status fetched;
		uint32_t index; /* of the value */
	} inquiry;              /* into a failed fetch */
	struct buf lost;        /* see unfold_work */
};

/* ---- Ending ---- */

static void unfold_free(struct unfold *u)
{
	struct unfold_job *j = u->job;
	if (j) {
		loop_timer_release(&j->timer);
		page_fetch_cancel(j->fetch);
		unfold_work_release(&j->work);
		page_set_release(&j->pages);
		arena_release(&j->reply_arena);
		parcel_release(&j->packed_reply);
		workspace_release(&j->workspace);
		arena_release(&j->request_arena);
		buf_release(&j->lost);
		free(j);
	}
	ilist_remove(&u->link);
	parcel_release(&u->request);
	free(u);
}

void unfolds_release(struct shard *s)
{
	for (struct ilink *link; (link = ilist_first(&s->unfolds));)
		unfold_free(container_of(link, struct unfold, link));
}

static void finish(struct shard *s, const struct node_origin *origin, const struct msg *reply)
{
	if (!origin->waiter && live_fields_are_needed(reply)) {
		CLEANUP(live_fields_release) struct live_fields live;
		live_fields_init(&live, reply, hlc_ms(detector_time(s->node.core)), origin->knows_field_expiry);
		shard_reply(s, origin, &live.reply);
	} else {
		shard_reply(s, origin, reply);
	}
	if (origin->unfold)
		unfold_free(origin->unfold);
}

static void refuse(struct shard *s, const struct node_origin *origin, enum kv_status status, const char *text)
{
	finish(s, origin,
	       &(struct msg){.opcode = origin->opcode,
			     .reply = true,
			     .id = origin->id,
			     .result = {.status = status, .message = slice_str(text)}});
}

/* ---- The job ---- */

/** The core gets the plain read, without the command or the list of pages. */
static void ask_core(struct shard *s, const struct node_origin *origin, const struct msg *m, usec_t arrived_us)
{
	CLEANUP(free_ptr) struct txn_step *steps = NULL;
	struct msg plain = *m;
	struct msg_txn *txn = &plain.request.txn;
	plain.request.value = slice_of(NULL, 0);
	plain.request.update.action = 0;
	plain.request.large = LARGE_REFUSE;
	if (txn_is_command(txn)) {
		steps = xcalloc(txn->count, sizeof *steps);
		for (uint32_t i = 0; i < txn->count; i++)
			steps[i] = (struct txn_step){STEP_READ, .bucket = txn->steps[i].bucket,
						     .key = txn->steps[i].key};
		txn->steps = steps;
	}
	node_request(&s->node, origin, &plain, arrived_us);
}

static void run(struct unfold_job *j);

static void start_again(struct unfold_job *j)
{
	/* The fewer collections a listing has, the sooner all their pages are at hand together. */
	if (j->failures > 0 && j->reply.result.item_count > 1)
		j->request.request.limit = j->reply.result.item_count / 2;
	j->status = UNFOLD_AGAIN;
	loop_timer_set(&j->timer,
		       clock_mono_us() + MIN(j->failures / 4, (uint32_t)UNFOLD_PAUSE_MS_MAX) * USEC_PER_MSEC);
	j->failures++;
}

/** A native client tries other nodes after KV_UNAVAILABLE. The Redis port would only try this one again. */
static void refuse_mixed_ages(struct unfold_job *j, enum value_type type, struct slice key)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	page_loss_name(&text, type, key);
	buf_append_str(
		&text,
		" has pages that are missing or of different ages on the replicas in reach, which are no quorum; " ADVICE_SILENT_REPLICAS);
	refuse(j->shard, &j->origin, j->origin.waiter ? KV_AGAIN : KV_UNAVAILABLE, buf_cstr(&text));
}

static void on_inquired(struct node_waiter *waiter, const struct msg *reply)
{
	struct unfold_job *j = container_of(waiter, struct unfold_job, inquiry.waiter);
	struct msg_request *q = &j->request.request;
	const struct coll_key *read = &j->work.keys[j->inquiry.index];
	const struct slice key = j->work.values[j->inquiry.index].key;
	const struct coll_root root = root_of(read->type, read->value);
	bool is_current = root_same_pages(root, root_of(reply->result.type, reply->result.value));
	bool is_lost = is_current && j->inquiry.fetched == KV_STALE && page_loss_is_provable(j->shard->node.core);
	bool is_weak = request_level(&j->request) != LEVEL_STRONG;
	if (is_lost && (q->large != LARGE_OMIT || j->reply.result.item_count == 0)) {
		const struct error err = page_loss_error(read->type, key);
		refuse(j->shard, &j->origin, err.status, err.message);
		return;
	}
	if (is_weak && (is_current ? j->inquiry.fetched : reply->result.status) == KV_UNAVAILABLE) {
		refuse_mixed_ages(j, read->type, key);
		return;
	}
	if (is_lost)
		buf_append_le64(&j->lost, root.tree);
	if (is_weak && !is_current && j->request.opcode == OP_GET && q->acks != ACKS_ALL)
		q->acks = ACKS_MAJORITY;
	start_again(j);
}

/** Reads the root of TREE strongly. Only the reply can end the job from now on. */
static void inquire(struct unfold_job *j, enum kv_status fetched, uint64_t tree)
{
	j->inquiry.waiter = (struct node_waiter){on_inquired};
	j->inquiry.fetched = fetched;
	j->inquiry.index = unfold_work_owner(&j->work, tree);
	const struct unfold_value *value = &j->work.values[j->inquiry.index];
	CLEANUP(buf_release) struct buf key = BUF_INIT; /* the reply may end the job within the call */
	buf_append_slice(&key, value->key);
	page_fetch_root(j->shard, &j->inquiry.waiter, value->bucket, buf_slice(&key), j->deadline_us);
}

static void on_fetched(void *owner, enum kv_status status, uint64_t tree)
{
	struct unfold_job *j = owner;
	j->fetch = NULL;
	page_set_rewind(&j->pages);
	if (status == KV_OK || (status == KV_STALE && j->request.request.large == LARGE_PAGES))
		run(j);
	else if (j->failures > 0 && clock_mono_us() < j->deadline_us)
		inquire(j, status, tree);
	else
		start_again(j);
}

static bool reads_locally(const struct unfold_job *j)
{
	const struct msg_request *q = &j->request.request;
	if (!request_takes_replies(&j->request))
		return false;
	if (q->replies != REPLIES_DEFAULT)
		return q->replies == REPLIES_LOCAL;

	const struct catalog *catalog = node_core_catalog(j->shard->node.core);
	const struct catalog_bucket *bucket = catalog ? catalog_bucket_numbered(catalog, q->bucket) : NULL;
	return bucket && bucket->policy.replies == REPLIES_LOCAL;
}

static void fetch(struct unfold_job *j)
{
	/* A page that the region lacks has most likely been replaced, and then it is enough to read the root again. */
	const struct page_reach reach = {.asks_region = reads_locally(j),
					 .stays_in_region =
						 j->failures == 0 && j->request.request.large != LARGE_PAGES,
					 .region = j->request.request.region};
	j->fetch = page_fetch_start(j->shard, &j->pages, reach, j->deadline_us, on_fetched, j);
}

/** False if J has ended for lack of memory. What its sender holds for it is charged already. */
static bool charge(struct unfold_job *j)
{
	size_t size = j->packed_reply.frame.size + unfold_work_memory(&j->work);
	size_t own_size = size - MIN(size, (size_t)j->origin.room);
	if (workspace_resize(&j->workspace, own_size))
		return true;

	/* A poll never joins the queue, so its turn would not come while others wait. */
	if (opcode_has(j->origin.opcode, IS_POLL) && budget_allows(j->shard->desk.budget, BUDGET_REPLIES)) {
		workspace_hold(&j->workspace, own_size);
		return true;
	}

	const struct msg reply = shard_lack_reply(&j->origin, size);
	finish(j->shard, &j->origin, &reply);
	return false;
}

/** May be called from inside a reply. */
static void run(struct unfold_job *j)
{
	j->status = unfold_work_run(&j->work);
	if (j->status == UNFOLD_DONE) {
		/* The reply takes the place of the work, so it needs no turn of its own. */
		j->origin.room = MAX(j->origin.room, workspace_room(&j->workspace));
		finish(j->shard, &j->origin, &j->reply);
		return;
	}
	if (!charge(j))
		return;
	if (j->status == UNFOLD_MISSING)
		fetch(j);
	else
		loop_timer_set(&j->timer, clock_mono_us());
}

static void on_timer(void *data)
{
	struct unfold_job *j = data;
	if (clock_mono_us() >= j->deadline_us) {
		refuse(j->shard, &j->origin, KV_UNAVAILABLE,
		       "the pages of a large collection could not be read in time; try again, raise the timeout, or read less of it");
	} else if (j->status == UNFOLD_AGAIN) {
		if (opcode_has(j->origin.opcode, IS_POLL)) /* it may be parked */
			workspace_release(&j->workspace);
		ask_core(j->shard, &j->origin, &j->request, j->origin.unfold->arrived_us);
	} else if (j->status == UNFOLD_MISSING) {
		fetch(j);
	} else {
		run(j);
	}
}

static struct unfold_job *job_new(struct shard *s, const struct node_origin *origin)
{
	struct unfold_job *j = xcalloc(1, sizeof *j);
	j->shard = s;
	j->origin = *origin;
	j->workspace.desk = &s->desk;
	parcel_open(&origin->unfold->request, &j->request_arena, &j->request);
	usec_t time_ms = j->request.request.deadline_ms ? j->request.request.deadline_ms : DEADLINE_DEFAULT_MS;
	time_ms += opcode_has(origin->opcode, IS_POLL) ? UNFOLD_POLL_MS : 0;
	j->deadline_us = origin->unfold->arrived_us + time_ms * USEC_PER_MSEC;
	loop_timer_init(&j->timer, &s->loop, on_timer, j);
	page_set_init(&j->pages, node_core_page_cache(s->node.core));
	return j;
}

/* ---- Replies ---- */

static bool has_root(const struct msg_result *r)
{
	bool has = coll_is_root(r->type, r->value);
	for (uint32_t i = 0; i < r->item_count; i++)
		has |= coll_is_root(r->items[i].type, r->items[i].value);
	for (uint32_t i = 0; i < r->txn.count; i++)
		has |= coll_is_root(r->txn.results[i].type, r->txn.results[i].value);
	return has;
}

static void begin_work(struct unfold_job *j, const struct msg *reply)
{
	unfold_work_release(&j->work);
	if (parcel_pack(&j->packed_reply, reply) != KV_OK) {
		refuse(j->shard, &j->origin, KV_TOO_LARGE,
		       "the values exceed the size of a response; read fewer keys");
		return;
	}
	arena_reset(&j->reply_arena);
	parcel_open(&j->packed_reply, &j->reply_arena, &j->reply);
	j->work = (struct unfold_work){.request = &j->request,
				       .result = &j->reply.result,
				       .lost = &j->lost,
				       .pages = &j->pages,
				       .now_ms = hlc_ms(detector_time(j->shard->node.core)),
				       .size_max = j->shard->conns.config.value_size_max,
				       .gathers = j->failures > 0};
	run(j);
}

/** Returns the new items of R, which the caller frees. */
static struct scan_item *drop_hidden(struct msg_result *r)
{
	struct scan_item *items = xcalloc(r->item_count + 1, sizeof *items);
	uint32_t count = 0;
	for (uint32_t i = 0; i < r->item_count; i++) {
		if (stored_rules_of_key(r->items[i].bucket, r->items[i].key)->show == SHOW_LISTED)
			items[count++] = r->items[i];
	}
	r->items = items;
	r->item_count = count;
	return items;
}

void unfold_reply(struct shard *s, const struct node_origin *origin, const struct msg *reply)
{
	struct unfold *u = origin->unfold;
	CLEANUP(free_ptr) struct scan_item *items = NULL;
	struct msg visible;
	if (u && u->filters) {
		visible = *reply;
		items = drop_hidden(&visible.result);
		reply = &visible;
	}
	if (u && (u->computes ? status_class(reply->result.status) == STATUS_DONE : has_root(&reply->result))) {
		if (!u->job)
			u->job = job_new(s, origin);
		begin_work(u->job, reply);
	} else if (!origin->waiter && opcode_has(origin->opcode, IS_WRITE) && has_root(&reply->result)) {
		struct msg without = *reply; /* a failed condition need not return the value that it found */
		without.result.value = slice_of(NULL, 0);
		finish(s, origin, &without);
	} else {
		finish(s, origin, reply);
	}
}

/* ---- Requests ---- */

/** The Redis port has a waiter, and loads pages itself. */
static bool wants_whole_values(const struct shard *s, const struct node_origin *origin, const struct msg *m)
{
	const struct msg_request *r = &m->request;
	bool as_stored = r->large == LARGE_PAGES || (r->large == LARGE_OMIT && request_lists_pages(m->opcode, r));
	if (origin->waiter || !r->typed || as_stored || opcode_has(m->opcode, IS_WRITE))
		return false;
	const struct catalog *catalog = node_core_catalog(s->node.core);
	const struct catalog_bucket *named = catalog ? catalog_bucket_numbered(catalog, r->bucket) : NULL;
	return m->opcode == OP_TXN || r->all_buckets || (named ? named->policy.strong_writes : r->bucket != 0);
}

static const char *command_flaw(const struct msg *m)
{
	if (m->opcode == OP_TXN)
		return txn_command_flaw(&m->request.txn);
	return m->request.large == LARGE_PAGES ? NULL : coll_operand_read_flaw(m->request.value);
}

static void start(struct shard *s, struct node_origin origin, const struct msg *m, bool computes, usec_t arrived_us)
{
	struct unfold *u = origin.unfold = xmalloc(sizeof *u);
	*u = (struct unfold){.arrived_us = arrived_us,
			     .computes = computes,
			     .filters = request_lists_pages(m->opcode, &m->request)};
	ilist_push_back(&s->unfolds, &u->link);
	const char *flaw = computes ? command_flaw(m) : NULL;
	if (flaw || parcel_pack(&u->request, m) != KV_OK)
		refuse(s, &origin, KV_INVALID, flaw ? flaw : "the request is too large");
	else
		ask_core(s, &origin, m, arrived_us);
}

static void take_request(struct shard *s, const struct node_origin *origin, const struct msg *m, usec_t arrived_us)
{
	bool computes = m->opcode == OP_GET ? m->request.value.size > 0
					    : m->opcode == OP_TXN && txn_is_command(&m->request.txn);
	if (!computes &&
	    (!opcode_is_client(m->opcode) || m->opcode == OP_MAP || !wants_whole_values(s, origin, m))) {
		node_request(&s->node, origin, m, arrived_us);
	} else if (request_writes(m)) {
		struct msg whole = *m; /* it cannot be run again, so it reads the pages while it has its locks */
		whole.request.large = LARGE_WHOLE;
		node_request(&s->node, origin, &whole, arrived_us);
	} else {
		start(s, *origin, m, computes, arrived_us);
	}
}

void unfold_request(struct shard *s, const struct node_origin *origin, const struct msg *m, usec_t arrived_us)
{
	/* Whoever has a waiter, like the Redis port, has settled the level. */
	struct msg strong;
	if (origin->waiter || !policy_resolve(s->node.core, m, &strong)) {
		take_request(s, origin, m, arrived_us);
		return;
	}

	struct node_origin unchosen = *origin;
	unchosen.is_unchosen = true;
	take_request(s, &unchosen, &strong, arrived_us);
}
