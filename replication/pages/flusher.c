/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/pages/flusher.h"

#include "base/feature.h"
#include "base/mutant.h"
#include "collection/flush.h"
#include "collection/page_place.h"
#include "replication/op/paxos/turn.h"
#include "replication/pages/pages.h"
#include "replication/peers/isolation.h"
#include "replication/txn/commit_queue.h"
#include "replication/txn/lock_queue.h"
#include "replication/txn/page_load.h"

/** The work on one key, in rounds of one transaction. */
struct flush {
	struct hmap_node node;
	struct ilink link; /* in the queue */
	uint32_t bucket;
	struct blob *key;
	bool written;    /* since the round began */
	bool defers;     /* another core is flushing */
	bool rests;      /* see deserves_rest */
	bool is_blocked; /* the last round needed a page that has no quorum, so writers have nothing to wait for */
	uint64_t stamp;  /* of the root, when it was read last */
	size_t size;     /* of the root, when this core saw it last */
	uint32_t failures;

	bool full;
	struct buf ops;    /* IDs of those that wait */
	struct ilist txns; /* the same, of struct txn */

	struct txn_call call;
	struct blob *value;
	struct coll_flush plan;
	struct page_set pages;
	struct page_load load;
};

static txn_call_fn on_root, on_yielded;
static page_load_fn on_loaded;

static struct flush *find(const struct node_core *core, uint32_t bucket, struct slice key)
{
	const struct hmap *all = &core->flusher->by_key;
	struct hmap_node *node = all->count ? hmap_first_same(all, hash64_seeded(key, bucket)) : NULL;
	for (; node; node = hmap_next_same(node)) {
		struct flush *f = container_of(node, struct flush, node);
		if (f->bucket == bucket && slice_equal(blob_slice(f->key), key))
			return f;
	}
	return NULL;
}

bool flusher_is_at_work(const struct node_core *core, uint32_t bucket, struct slice key)
{
	const struct flush *f = find(core, bucket, key);
	return f && !f->rests && !f->defers && !f->is_blocked && !ilink_is_linked(&f->link);
}

/* ---- back-pressure ---- */

static void resume_txn(struct node_core *core, struct core_timer *timer)
{
	struct txn *txn = container_of(timer, struct txn, deadline);
	ilist_remove(&txn->queue_link);
	timer_cancel(core, timer);
	commit_queue_enter(core, txn);
}

static void resume_writers(struct node_core *core, struct flush *f)
{
	f->full = false;
	for (size_t at = 0; at < f->ops.size; at += sizeof(uint64_t))
		txns_wake(core, load_le64(f->ops.data + at));
	buf_clear(&f->ops);
	for (struct ilink *link; (link = ilist_first(&f->txns));)
		resume_txn(core, &txn_of_queue(link)->deadline);
}

bool flusher_holds_op(struct node_core *core, struct op *op)
{
	if (op->write.update.action != UPDATE_COLLECTION && op->write.type == VALUE_STRING)
		return false;
	struct flush *f = find(core, op->bucket, blob_slice(op->key));
	if (!f || !f->full || op_is_hurried(core, op) || op->paxos.attempt_count > 0)
		return false;
	if (lock_queue_turns_away(core, op))
		return true;
	COVER(page_write_waits);
	turn_leave(core, op);
	op_pause(core, op, PHASE_QUEUED, (op->started_us + op->deadline_us) / 2 + 1);
	buf_append_le64(&f->ops, op->id);
	return true;
}

bool flusher_holds_txn(struct node_core *core, struct txn *txn)
{
	for (uint32_t i = 0; core->flusher->by_key.count > 0 && i < txn->steps.count; i++) {
		const struct step *s = &txn->steps.items[i];
		bool buffers = s->fields.update.action == UPDATE_COLLECTION || s->fields.type != VALUE_STRING;
		struct flush *f = buffers ? find(core, s->key->bucket, blob_slice(s->key->key)) : NULL;
		if (!f || !f->full)
			continue;
		COVER(page_txn_waits);
		ilist_push_back(&f->txns, &txn->queue_link);
		timer_set(core, &txn->deadline, (core->now.mono_us + txn->deadline_us) / 2, resume_txn);
		return true;
	}
	return false;
}

/* ---- rounds ---- */

static void forget_plan(struct flush *f)
{
	coll_flush_release(&f->plan);
	page_set_release(&f->pages);
	blob_unref(TAKE_PTR(f->value));
	f->plan = (struct coll_flush){0};
	f->pages = (struct page_set){0};
}

static void flush_free(struct node_core *core, struct flush *f)
{
	KV_ASSERT(ilist_is_empty(&f->txns));
	txn_call_cancel(core, &f->call);
	page_load_cancel(core, &f->load);
	forget_plan(f);
	hmap_remove(&core->flusher->by_key, &f->node);
	buf_release(&f->ops);
	blob_unref(f->key);
	free(f);
}

static void start_rounds(struct node_core *core)
{
	struct flusher *all = core->flusher;
	for (struct ilink *link; all->running < FLUSHES_RUNNING_MAX && (link = ilist_pop_front(&all->queue));) {
		struct flush *f = container_of(link, struct flush, link);
		all->running++;
		f->written = false;
		txn_call_get(core, &f->call, f->bucket, f->key, core->now.mono_us + FLUSH_DEADLINE_US, on_root);
	}
}

/** A race for a large root is worth avoiding: the loser would read it, and keep it locked until it had locked all its pages. */
static bool has_rival(const struct node_core *core, const struct flush *f)
{
	return f->size > (size_t)FLUSH_LARGE_PAGES * core_page_size(core) &&
	       lock_queue_is_foreign_upkeep(core, f->bucket, blob_slice(f->key));
}

static void enqueue(struct node_core *core, struct txn_call *call, const struct msg_result *none)
{
	struct flush *f = container_of(call, struct flush, call);
	if (COVER_IF(has_rival(core, f), page_flush_awaits_rival)) {
		f->defers = true;
		txn_call_sleep(core, call, core->now.mono_us + FLUSH_DEFER_US, enqueue);
		return;
	}
	ilist_push_back(&core->flusher->queue, &f->link);
	start_rounds(core);
}

/** A flush locks the root and makes the pops in flight start again. So a busy queue buffers more, and is flushed less often. */
static bool deserves_rest(const struct node_core *core, size_t size) { return !core_root_is_full(core, 2 * size); }

static void on_rested(struct node_core *core, struct txn_call *call, const struct msg_result *none)
{
	struct flush *f = container_of(call, struct flush, call);
	KV_ASSERT(f->rests && (f->written || !f->full));
	f->rests = false;
	if (f->written)
		enqueue(core, call, NULL);
	else
		flush_free(core, f);
}

enum round_end { ROUND_IDLE, ROUND_FLUSHED, ROUND_DEFERRED, ROUND_BLOCKED, ROUND_FAILED };

static void end_round(struct node_core *core, struct flush *f, enum round_end end)
{
	KV_ASSERT(core->flusher->running > 0);
	core->flusher->running--;
	forget_plan(f);
	f->defers = end == ROUND_DEFERRED || end == ROUND_FAILED;
	f->failures = end == ROUND_FAILED ? f->failures + 1 : 0;
	f->is_blocked = end == ROUND_BLOCKED;
	if (f->is_blocked) {
		resume_writers(core, f);
		txn_call_sleep(core, &f->call, core->now.mono_us + FLUSH_BLOCKED_US, enqueue);
	} else if (COVER_IF(f->rests, page_flush_rests)) {
		f->written = end == ROUND_FLUSHED;
		txn_call_sleep(core, &f->call, core->now.mono_us + FLUSH_REST_US, on_rested);
	} else if ((end == ROUND_IDLE && !f->written) || f->failures == FLUSH_FAILURES_MAX) {
		resume_writers(core, f);
		flush_free(core, f);
	} else {
		usec_t pause_us =
			f->defers ? FLUSH_DEFER_US * (1 + f->size / FLUSH_DEFER_SIZE) + 2 * txns_lock_us(core) : 0;
		txn_call_sleep(core, &f->call, core->now.mono_us + pause_us, enqueue);
	}
	start_rounds(core);
}

/* ---- one round ---- */

static bool edit_root(struct key_value *root, struct slice step)
{
	CLEANUP(buf_release) struct buf made = BUF_INIT;
	if (root->type == VALUE_STRING || !coll_flush_apply(step, root->type, blob_slice(root->value), &made))
		return false;
	blob_unref(root->value);
	root->value = blob_new(buf_slice(&made));
	KV_ASSERT(root->value);
	bool renews = MUTANT(pageversion) || (MUTANT(heldflush) && version_is_of_request(root->version));
	root->version = renews ? root->next : version_of_flush(root->version);
	root->written = true;
	return true;
}

static void on_committed(struct node_core *core, void *owner, const struct key_value *root)
{
	struct flush *f = owner;
	if (COVER_IF(!root, page_flush_fails)) {
		end_round(core, f, ROUND_FAILED);
		return;
	}
	for (uint32_t i = 0; i < f->plan.write_count; i++) {
		const struct page_name name = {f->bucket, f->plan.tree, f->plan.writes[i].number, f->plan.stamp};
		page_cache_put(core->page_cache, &name, buf_slice(&f->plan.writes[i].bytes));
	}
	f->size = root->value->size;
	if (!core_root_is_full(core, f->size))
		resume_writers(core, f);
	f->rests = root->type == VALUE_LIST && deserves_rest(core, root->value->size);
	f->written = false; /* ROOT has those writes */
	end_round(core, f,
		  core_flush_is_due(core, root->type, blob_slice(root->value)) ? ROUND_FLUSHED : ROUND_IDLE);
}

static struct txn_step step_of(const struct flush *f, struct slice key, struct slice value)
{
	return (struct txn_step){STEP_UPDATE, .bucket = f->bucket, .key = key, .value = value,
				 .update.action = value.size > 0 ? UPDATE_SET : UPDATE_DELETE};
}

static void commit(struct node_core *core, struct flush *f)
{
	const struct coll_flush *plan = &f->plan;
	struct txn_step *steps = xcalloc(plan->write_count + 2, sizeof *steps);
	uint8_t (*keys)[PAGE_KEY_SIZE] = xcalloc(plan->write_count + 1, sizeof *keys);
	uint32_t count = 0;
	COVER_IF(plan->write_count > TXN_RECORD_KEYS_MAX, page_flush_in_parts);
	steps[count++] = step_of(f, blob_slice(f->key), buf_slice(&plan->step));
	for (uint32_t i = 0; i < plan->write_count; i++) {
		const struct coll_page_write *page = &plan->writes[i];
		if (page->bytes.size > 0 || !MUTANT(pageleak))
			steps[count++] = step_of(f, page_key_make(plan->tree, page->number, keys[i]),
						 buf_slice(&page->bytes));
	}
	if (!coll_is_root(plan->type, plan->value))
		steps[count++] = step_of(f, page_key_make(plan->tree, PAGE_ANCHOR, keys[plan->write_count]),
					 blob_slice(f->key));
	txn_start_upkeep(core, &(struct msg_txn){.count = count, .steps = steps}, edit_root, on_committed, f);
	free(keys);
	free(steps);
}

static bool page_has_quorum(const struct node_core *core, uint64_t tree, uint64_t number)
{
	uint8_t key[PAGE_KEY_SIZE];
	return isolation_has_quorum(core, core_locate(core, page_key_make(tree, number, key)).partition);
}

/** The pages of a spread or renamed tree can lack a quorum while the root has one. The flush would lock the root in vain. */
static bool pages_have_quorums(const struct node_core *core, const struct coll_flush *plan)
{
	for (uint32_t i = 0; i < plan->write_count; i++) {
		if (!page_has_quorum(core, plan->tree, plan->writes[i].number))
			return false;
	}
	return true;
}

static void plan(struct node_core *core, struct flush *f)
{
	page_set_rewind(&f->pages);
	enum coll_status status = coll_flush_plan(&f->plan);
	if (status == COLL_MISSING)
		page_load_start(core, &f->load, &f->pages, core->now.mono_us + FLUSH_DEADLINE_US, on_loaded);
	else if (status == COLL_PAUSED)
		txn_call_sleep(core, &f->call, core->now.mono_us + FLUSH_YIELD_US, on_yielded);
	else if (status != COLL_DONE || !pages_are_kept(core, f->bucket) || f->plan.write_count + 2 > TXN_KEYS_MAX)
		end_round(core, f, ROUND_FAILED);
	else if (f->plan.step.size == 0)
		end_round(core, f, ROUND_IDLE);
	else if (!pages_have_quorums(core, &f->plan))
		end_round(core, f, ROUND_BLOCKED);
	else if (has_rival(core, f))
		end_round(core, f, ROUND_DEFERRED);
	else
		commit(core, f);
}

static void on_yielded(struct node_core *core, struct txn_call *call, const struct msg_result *none)
{
	plan(core, container_of(call, struct flush, call));
}

static void on_loaded(struct node_core *core, struct page_load *load, enum kv_status status, const char *text)
{
	struct flush *f = container_of(load, struct flush, load);
	if (status == KV_OK)
		plan(core, f);
	else
		end_round(core, f, ROUND_FAILED);
}

static uint64_t fresh_id(struct node_core *core)
{
	uint64_t id = rng_next(&core->rng);
	return MAX(id, (uint64_t)1);
}

/* Leaves may be half empty, and have a third as many pages above them. */
_Static_assert((FLUSH_BUDGET_FIRST / 2 + COLL_CONVERT_PAGES_MAX) * 2 * 4 / 3 < TXN_KEYS_MAX,
	       "a first flush fits one transaction");

/** Each round rewrites the root, so a large one is worth more pages. A tree without pages has none to load, and gets all at once. */
static uint32_t budget_for(const struct coll_root *root, size_t size, uint32_t page_size)
{
	if (root->next_page <= 1)
		return FLUSH_BUDGET_FIRST;
	return MIN(COLL_FLUSH_BUDGET + (uint32_t)size / page_size, FLUSH_BUDGET_MAX);
}

static void begin_plan(struct node_core *core, struct flush *f, enum value_type type, struct slice value)
{
	const struct coll_root root = root_of(type, value);
	uint32_t page_size = core_page_size(core);
	f->value = blob_new(value);
	KV_ASSERT(f->value);
	page_set_init(&f->pages, core->page_cache);
	f->pages.is_upkeep = true;
	f->plan = (struct coll_flush){.type = type,
				      .value = blob_slice(f->value),
				      .pages = page_set_source(&f->pages, f->bucket),
				      .page_size = page_size,
				      .budget = budget_for(&root, value.size, page_size),
				      .effort = COLL_EFFORT,
				      .stamp = fresh_id(core)};

	uint32_t bits = (uint32_t)__builtin_ctz(core->map->desc.partitions);
	f->plan.tree = root.tree ? root.tree : page_place_tree(fresh_id(core), blob_slice(f->key), bits);
	f->plan.place_bits = core->map->desc.feature_level >= FEATURE_PLACED_KEYS ? bits : 0;
	plan(core, f);
}

static void on_root(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct flush *f = container_of(call, struct flush, call);
	if (!txn_call_succeeded(result)) {
		end_round(core, f, ROUND_FAILED);
		return;
	}
	uint64_t before = f->stamp;
	f->stamp = root_of(result->type, result->value).stamp;
	f->size = result->value.size;
	if (!core_root_is_full(core, f->size))
		resume_writers(core, f);
	if (!core_flush_is_due(core, result->type, result->value))
		end_round(core, f, ROUND_IDLE);
	else if (f->defers && f->stamp != before)
		end_round(core, f, ROUND_DEFERRED);
	else
		begin_plan(core, f, result->type, result->value);
}

/* ---- life ---- */

void flusher_note(struct node_core *core, uint32_t bucket, struct blob *key, size_t size)
{
	struct flush *f = find(core, bucket, blob_slice(key));
	if (!f && !pages_are_kept(core, bucket))
		return;
	if (!f) {
		f = xmalloc(sizeof *f);
		*f = (struct flush){.bucket = bucket, .key = blob_ref(key), .size = size};
		ilist_init(&f->txns);
		hmap_add(&core->flusher->by_key, &f->node, hash64_seeded(blob_slice(key), bucket));
		enqueue(core, &f->call, NULL);
	}
	f->written = true;
	f->size = size;
	f->full |= !f->is_blocked && core_root_is_full(core, size);
	if (f->rests && !deserves_rest(core, size)) {
		txn_call_cancel(core, &f->call);
		on_rested(core, &f->call, NULL);
	}
}

void flusher_init(struct node_core *core) { ilist_init(&core->flusher->queue); }

void flusher_release(struct node_core *core)
{
	for (struct hmap_node *node; (node = hmap_first(&core->flusher->by_key));) {
		struct flush *f = container_of(node, struct flush, node);
		while (ilist_pop_front(&f->txns))
			continue;
		flush_free(core, f);
	}
	hmap_release(&core->flusher->by_key);
}
