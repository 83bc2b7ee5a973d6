/* SPDX-License-Identifier: Apache-2.0 */
/* Takes a call through its phases (progress.h). */
#include "collection/patch.h"

#define ROOT_SIZE_ERROR "the changes to the collection would exceed 16 MiB; change fewer items at a time"

enum { DRAFT_SLACK_SIZE = 1 << 20, DRAFT_BYTES_PER_PIECE = 256 };

static void begin_run(struct coll_call *call)
{
	struct coll_progress *p = call->progress;
	if (!p) {
		p = call->progress = xcalloc(1, sizeof *p);
		p->arena = ARENA_INIT(SIZE_MAX);
		p->key_count = coll_key_count(call->command, call->argc, call->argv);
		p->views = coll_zeroed(call, p->key_count * sizeof(struct coll_view *));
		call->start = call->out->size;
	}
	call->failed = false;
	p->effort = (struct coll_effort){.budget = call->effort};
	for (uint32_t i = 0; i < p->key_count; i++) {
		if (p->views[i])
			coll_view_attach(p->views[i], call->keys[i].pages, &p->effort);
	}
}

static void end_call(struct coll_call *call)
{
	struct coll_progress *p = TAKE_PTR(call->progress);
	for (uint32_t i = 0; i < p->changed_count; i++)
		coll_edits_release(&p->changed[i].edits);
	for (uint32_t i = 0; i < p->key_count; i++) {
		if (!call->keys[i].draft)
			coll_view_free(p->views[i]);
	}
	for (uint32_t i = 0; i < PATCHED_KEYS_MAX; i++)
		coll_sort_release(&p->patches[i].sort);
	coll_sort_release(&p->tuples);
	coll_sort_release(&p->expired);
	hmap_release(&p->table);
	buf_release(&p->stored);
	arena_release(&p->arena);
	free(p);
}

/** Sorting takes a second array. */
static size_t sort_memory(const struct coll_sort *sort) { return 2 * (size_t)sort->count * sizeof *sort->tuples; }

size_t coll_call_memory(const struct coll_call *call)
{
	const struct coll_progress *p = call->progress;
	size_t size = call->out ? call->out->size : 0;
	if (!p)
		return size;
	size += p->arena.used + p->stored.size + sort_memory(&p->tuples) + p->table.capacity * sizeof(void *);
	size += sort_memory(&p->expired);
	for (uint32_t i = 0; i < PATCHED_KEYS_MAX; i++)
		size += sort_memory(&p->patches[i].sort);
	for (uint32_t i = 0; i < p->changed_count; i++) {
		for (uint32_t tree = 0; tree < TREES_MAX; tree++)
			size += sort_memory(&p->changed[i].edits.lists[tree].sort);
	}
	for (uint32_t i = 0; i < p->key_count; i++)
		size += call->keys[i].draft ? 0 : coll_view_memory(p->views[i]);
	return size;
}

void coll_abandon(struct coll_call *call)
{
	if (!call->progress)
		return;
	call->out->size = MIN(call->start, call->out->size);
	call->failed = false;
	end_call(call);
}

static void decide(struct coll_call *call)
{
	call->out->size = call->start + call->progress->replied;
	call->command->run(call);
}

static void reply(struct coll_call *call)
{
	struct coll_progress *p = call->progress;
	struct coll_listing *l = &p->listing;
	for (uint32_t i = l->done; coll_may_reply(call) && i < coll_span_count(l->span); i++) {
		struct coll_item item;
		if (l->tree && !l->picked) {
			if (!coll_tree_read(l->tree, l->span, l->reverse, i, &item))
				return;
		} else if (coll_step(&p->effort, COST_SEARCH)) {
			item = l->tree ? coll_tree_at(l->tree, (uint32_t)p->tuples.tuples[i].prefix)
				       : *p->tuples.tuples[i].item;
			p->effort.spent += item.member.size / BYTES_PER_COST;
		} else {
			return;
		}
		if (p->effort.missing)
			continue;
		if (coll_item_has_expired(&item, call->now_ms))
			l->expired--;
		else
			coll_reply_item(call, l->type, l->shape, &item);
		l->done++;
	}

	/* The reply would not have as many items as its header says. */
	if (coll_goes_on(call) && l->expired != 0)
		p->effort.malformed = true;
}

static void fail_full(struct coll_call *call, const struct coll_changed *c)
{
	c->key->full = true;
	coll_fail_as(call, FAILURE_TOO_LARGE, "%s",
		     c->edits.view->paged || c->key->room ? ROOT_SIZE_ERROR : COLL_SIZE_ERROR);
}

/** A plain value that is over a limit which was lowered may still shrink. A root without a draft is measured once it is encoded. */
static bool fits(const struct coll_call *call, const struct coll_changed *c)
{
	const struct coll_view *view = c->edits.view;
	if (view->paged)
		return !c->key->draft || coll_edits_fit(&c->edits, COLL_ROOT_SIZE_MAX);
	return coll_edits_fit(&c->edits, MAX(coll_size_max(call, c->key), coll_view_size(view)));
}

static void resolve(struct coll_call *call)
{
	struct coll_progress *p = call->progress;
	for (uint32_t i = 0; i < PATCHED_KEYS_MAX; i++)
		coll_patch_store(call, &p->patches[i]);
	for (uint32_t i = 0; i < p->changed_count && coll_goes_on(call); i++) {
		struct coll_changed *c = &p->changed[i];
		c->emptied = coll_edits_count(&c->edits) == 0;
		if (c->emptied)
			continue;
		if (coll_edits_count(&c->edits) > COLL_ITEMS_MAX)
			coll_fail_as(call, FAILURE_TOO_LARGE,
				     "a collection may have at most %u items; spread them over more keys",
				     COLL_ITEMS_MAX);
		else if (!coll_edits_resolve(&c->edits))
			coll_fail_as(call, FAILURE_TOO_LARGE, COLL_HELD_ERROR);
		else if (!fits(call, c))
			fail_full(call, c);
	}
}

/** Replaces the draft of KEY by what `made` holds. */
static void redraft(struct coll_key *key)
{
	coll_draft_release(key->draft);
	if (key->made.size > 0)
		key->draft->view = coll_view_adopt(key->made_type, &key->made);
}

/** Replaced items stay in a draft's arena until it is rebuilt. */
static bool is_wasteful(const struct coll_view *view)
{
	size_t needed = DRAFT_SLACK_SIZE;
	for (uint32_t i = 0; i < view->tree_count; i++)
		needed +=
			2 * view->trees[i].rope.run_size + DRAFT_BYTES_PER_PIECE * view->trees[i].rope.piece_count;
	return view->arena.used > needed;
}

static void deliver(struct coll_call *call, struct coll_changed *c)
{
	struct coll_view *view = c->edits.view;
	struct coll_key *key = c->key;
	KV_ASSERT(key->made.size == 0);
	c->emptied = c->emptied || !coll_view_is_alive(view, call->now_ms);
	key->made_type = view->type;
	key->made_count = c->emptied ? 0 : view->count;
	if (key->draft && !c->emptied && !is_wasteful(view))
		return;
	if (!c->emptied)
		coll_view_encode(view, &key->made);
	if (key->draft)
		redraft(key);
	else if (view->paged && key->made.size > COLL_ROOT_SIZE_MAX)
		fail_full(call, c);
}

static void store(struct coll_call *call)
{
	struct coll_progress *p = call->progress;
	struct coll_key *key = call->keys;
	enum coll_order order = coll_order_of(p->stored_type, /* paged= */ false);
	if (p->stored.size == 0)
		buf_reserve(&p->stored, COLL_HEADER_SIZE + p->tuples_size);
	if ((p->tuples_size == 0 && !key->exists) ||
	    !coll_sort_encode(&p->tuples, p->stored_type, order, &p->effort, &p->stored))
		return;
	buf_release(&key->made);
	key->change = COLL_REPLACED;
	key->made_type = p->stored_type;
	key->made_count = p->stored_count;
	key->made = p->stored;
	p->stored = BUF_INIT;
	if (key->draft)
		redraft(key);
}

static void apply(struct coll_call *call)
{
	struct coll_progress *p = call->progress;
	if (p->stored_type != VALUE_STRING)
		store(call);
	for (uint32_t i = 0; i < p->changed_count; i++) {
		if (!p->changed[i].emptied && !coll_edits_apply(&p->changed[i].edits))
			return;
	}
	for (uint32_t i = 0; i < p->changed_count; i++)
		deliver(call, &p->changed[i]);
	for (uint32_t i = 0; i < p->changed_count && !call->failed; i++)
		p->changed[i].key->change = COLL_CHANGED;
}

enum coll_status coll_run(struct coll_call *call)
{
	static void (*const phases[])(struct coll_call *) = {
		[PHASE_DECIDE] = decide, [PHASE_REPLY] = reply, [PHASE_RESOLVE] = resolve, [PHASE_APPLY] = apply};
	begin_run(call);
	struct coll_progress *p = call->progress;
	for (; p->phase < ARRAY_SIZE(phases); p->phase++) {
		phases[p->phase](call);
		if (!coll_goes_on(call))
			break;
	}
	enum coll_status status = call->failed ? COLL_DONE : coll_effort_status(&p->effort);
	if (status == COLL_MALFORMED) {
		p->effort = (struct coll_effort){0};
		coll_fail_as(call, FAILURE_CORRUPT, COLL_CORRUPT_ERROR);
		status = COLL_DONE;
	}
	if (status == COLL_DONE) {
		KV_ASSERT(call->out->size > call->start);
		end_call(call);
	} else if (call->effort == 0) {
		coll_abandon(call);
	}
	return status;
}
