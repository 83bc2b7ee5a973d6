/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/unfold_work.h"

#include "collection/operand.h"
#include "replication/core/page_loss.h"
#include "replication/model/page_limits.h"
#include "server/shard/unfold.h"

static void add_value(struct unfold_work *w, struct unfold_value value, enum value_type type, bool exists)
{
	w->keys[w->count] = (struct coll_key){.exists = exists, .type = type, .value = *value.bytes};
	w->values[w->count++] = value;
}

static void find_values(struct unfold_work *w)
{
	const struct msg_request *q = &w->request->request;
	struct msg_result *r = w->result;
	struct scan_item *items = (struct scan_item *)(uintptr_t)r->items;
	struct step_result *results = (struct step_result *)(uintptr_t)r->txn.results;
	w->values = xcalloc(1 + r->item_count + r->txn.count, sizeof *w->values);
	w->keys = xcalloc(1 + r->item_count + r->txn.count, sizeof *w->keys);
	if (opcode_has(w->request->opcode, HAS_KEY))
		add_value(w, (struct unfold_value){q->bucket, q->key, &r->value, &r->value_hash}, r->type,
			  r->status == KV_OK);
	for (uint32_t i = 0; i < r->item_count; i++)
		add_value(w,
			  (struct unfold_value){q->all_buckets ? items[i].bucket : q->bucket, items[i].key,
						&items[i].value, &items[i].value_hash},
			  items[i].type, /* exists= */ true);
	for (uint32_t i = 0, step = MAX(r->txn.failed, 1u) - 1; i < r->txn.count && step < q->txn.count;
	     i++, step++)
		add_value(w,
			  (struct unfold_value){q->txn.steps[step].bucket, q->txn.steps[step].key,
						&results[i].value, NULL},
			  results[i].type, results[i].existed);
}

static void set_value(const struct unfold_value *v, struct slice bytes)
{
	*v->bytes = bytes;
	if (v->hash)
		*v->hash = hash64(bytes);
}

static enum unfold_status fail(struct unfold_work *w, enum kv_status status, const char *text)
{
	*w->result =
		(struct msg_result){.status = status, .message = slice_str(text), .timeline = w->result->timeline};
	return UNFOLD_DONE;
}

static struct coll_root root_at(const struct unfold_work *w, uint32_t index)
{
	return root_of(w->keys[index].type, w->keys[index].value);
}

uint32_t unfold_work_owner(const struct unfold_work *w, uint64_t tree)
{
	uint32_t index = 0;
	while (index < w->count && root_at(w, index).tree != tree)
		index++;
	KV_ASSERT(index < w->count);
	return index;
}

/** The size in a root is an estimate, which errs most after large items were removed. A client that would fail gets more leeway. */
static bool is_far_above(const struct unfold_work *w, struct coll_root root, uint64_t size)
{
	if (w->request->request.large == LARGE_OMIT)
		return root_is_omitted(root, size);
	return root.size > PAGE_ESTIMATE_LEEWAY * size;
}

/** True if the pages of ROOT are not worth reading for a value of at most SIZE. */
static bool is_left_out(const struct unfold_work *w, struct coll_root root, uint64_t size)
{
	bool is_lost = false;
	for (size_t at = 0; at < w->lost->size; at += sizeof root.tree)
		is_lost |= load_le64(w->lost->data + at) == root.tree;
	return is_lost || is_far_above(w, root, size);
}

/* ---- Gathering ---- */

static void ask_below(struct page_set *set, const struct coll_pages *pages, struct slice parent, uint64_t tree,
		      uint32_t depth)
{
	CLEANUP(buf_release) struct buf children = BUF_INIT;
	if (depth > COLL_HEIGHT_MAX || parent.size == 0 || !coll_children(parent, tree, &children))
		return;
	const struct coll_ref *refs = (const struct coll_ref *)(const void *)children.data;
	for (size_t i = 0; i < children.size / sizeof *refs && page_set_missing(set) < COLL_RESTART_PAGES; i++)
		ask_below(set, pages, pages->get(pages->context, &refs[i]), tree, depth + 1);
}

/** False while pages are missing. */
static bool gather(struct unfold_work *w, uint32_t size_max)
{
	w->gathers &= w->pages->pinned.bytes < UNFOLD_GATHER_SIZE;
	for (uint32_t i = 0; w->gathers && i < w->count; i++) {
		struct coll_root root = root_at(w, i);
		if (root.tree != 0 && !is_left_out(w, root, size_max))
			ask_below(w->pages, page_set_source(w->pages, w->values[i].bucket), w->keys[i].value,
				  root.tree, /* depth= */ 0);
	}
	w->gathers &= page_set_missing(w->pages) > 0;
	return !w->gathers;
}

/* ---- Whole values ---- */

/** False unless the result is a listing, which is then asked for with its first COUNT items. */
static bool shorten(struct unfold_work *w, uint32_t count)
{
	if (w->result->item_count == 0 || count == 0 || w->request->request.limit == 1)
		return false;
	uint32_t *limit = &w->request->request.limit;
	*limit = *limit != 0 ? MIN(count, *limit - 1) : count;
	return true;
}

static bool shorten_ahead(struct unfold_work *w)
{
	uint64_t size = 0;
	for (uint32_t i = 0; i < w->count && !w->request->request.range.keys_only; i++) {
		if (size > PAGE_LISTING_SIZE && root_at(w, i).tree != 0)
			return shorten(w, i);
		size += is_far_above(w, root_at(w, i), w->size_max) ? 0 : root_at(w, i).size;
	}
	return false;
}

static enum unfold_status refuse_value(struct unfold_work *w, struct slice key, enum value_type type)
{
	buf_clear(&w->out);
	page_loss_name(&w->out, type, key);
	buf_printf(&w->out, " is larger than limits.value_size; %s",
		   request_lists_pages(w->request->opcode, &w->request->request)
			   ? "set the client option omit_large=true"
			   : "read it in parts with kv_command, kvctl do or a Redis client");
	return fail(w, KV_TOO_LARGE, buf_cstr(&w->out));
}

static enum unfold_status run_call(struct unfold_work *w)
{
	w->call.size_max = w->size_max;
	w->call.now_ms = w->now_ms;
	w->call.out = &w->out;
	w->call.effort = COLL_EFFORT;
	enum coll_status status = coll_run(&w->call);
	return status == COLL_MISSING ? UNFOLD_MISSING : status == COLL_PAUSED ? UNFOLD_PAUSED : UNFOLD_DONE;
}

static enum unfold_status flatten_values(struct unfold_work *w)
{
	const struct msg_request *q = &w->request->request;
	if (!gather(w, w->size_max))
		return UNFOLD_MISSING;
	for (bool has_run = false; w->next < w->count; w->next++) {
		const struct unfold_value *v = &w->values[w->next];
		struct coll_key *key = &w->keys[w->next];
		bool is_root = coll_is_root(key->type, key->value);
		if (is_root && !q->range.keys_only && !is_left_out(w, root_at(w, w->next), w->size_max)) {
			if (w->call.keys != key)
				w->call = (struct coll_call){.command = &coll_flatten, .argc = 2, .keys = key};
			key->pages = page_set_source(w->pages, v->bucket);
			enum unfold_status status = has_run ? UNFOLD_PAUSED : run_call(w);
			if (status != UNFOLD_DONE)
				return status;
			if (w->call.failed && resp_failure_decode(buf_slice(&w->out), NULL) != FAILURE_TOO_LARGE)
				return fail(w, KV_CORRUPT, "a collection is malformed; restore or delete its key");
			has_run = true;
			buf_clear(&w->out);
		}
		if (is_root && key->made.size == 0 && !q->range.keys_only && q->large != LARGE_OMIT &&
		    w->result->status == KV_OK)
			return refuse_value(w, v->key, key->type);
		if (is_root)
			set_value(v, buf_slice(&key->made));
		w->size += v->bytes->size;
		if (w->size > VALUE_SIZE_MAX)
			return shorten(w, w->next)
				       ? UNFOLD_AGAIN
				       : fail(w, KV_TOO_LARGE,
					      "a request may return at most 16 MiB of values; read fewer keys");
	}
	return UNFOLD_DONE;
}

/* ---- A command ---- */

static enum unfold_status run_command(struct unfold_work *w)
{
	if (w->count != MAX(w->request->request.txn.count, 1u))
		return UNFOLD_AGAIN; /* the results were lost */
	if (!gather(w, VALUE_SIZE_MAX))
		return UNFOLD_MISSING;
	if (!w->argv) {
		w->argv = coll_operand_decode(unfold_operand(w->request), &w->call);
		w->call.keys = w->keys;
		for (uint32_t i = 0; i < w->count; i++)
			w->keys[i].pages = page_set_source(w->pages, w->values[i].bucket);
	}
	enum unfold_status status = run_call(w);
	if (w->out.size > VALUE_SIZE_MAX)
		return fail(w, KV_TOO_LARGE,
			    "a reply may have at most 16 MiB; read a range, or use HSCAN, SSCAN or ZSCAN");
	for (uint32_t i = 0; status == UNFOLD_DONE && i < w->count; i++)
		set_value(&w->values[i], i == 0 ? buf_slice(&w->out) : slice_of(NULL, 0));
	w->result->status = KV_OK;
	return status;
}

/* ---- Pages ---- */

/** Only the pages of the key's own tree: the client's grant is for that key. */
static enum unfold_status list_pages(struct unfold_work *w, bool loaded)
{
	struct msg_request *q = &w->request->request;
	const struct coll_pages *pages = page_set_source(w->pages, q->bucket);
	uint32_t count = 0;
	buf_clear(&w->out);
	coll_append_header(&w->out, 0);
	for (struct reader in = reader_of(q->value); in.rest.size > 0; count++) {
		struct coll_ref ref = {.tree = reader_le64(&in)};
		ref.number = reader_le64(&in);
		ref.stamp = reader_le64(&in);
		KV_ASSERT(!in.failed);
		struct coll_item page = {0};
		if (ref.tree != 0 && ref.tree == root_at(w, 0).tree) {
			page.member = pages->get(pages->context, &ref);
		} else if (q->level != LEVEL_STRONG) {
			q->level = LEVEL_STRONG; /* this replica may lag */
			q->replies = REPLIES_DEFAULT;
			return UNFOLD_AGAIN;
		}
		if (count > 0 && w->out.size + page.member.size > PAGE_LISTING_SIZE)
			break;
		coll_append_item(&w->out, VALUE_LIST, &page);
	}
	if (!loaded && page_set_missing(w->pages) > 0)
		return UNFOLD_MISSING;
	store_le32(w->out.data + 1, count);
	set_value(&w->values[0], buf_slice(&w->out));
	return UNFOLD_DONE;
}

enum unfold_status unfold_work_run(struct unfold_work *w)
{
	bool begun = w->begun;
	w->begun = true;
	if (!begun)
		find_values(w);
	if (w->request->request.large == LARGE_PAGES)
		return list_pages(w, /* loaded= */ begun);
	if (unfold_operand(w->request).size > 0)
		return run_command(w);
	return !begun && shorten_ahead(w) ? UNFOLD_AGAIN : flatten_values(w);
}

size_t unfold_work_memory(const struct unfold_work *w)
{
	return w->size + coll_call_memory(&w->call) + page_set_memory(w->pages);
}

void unfold_work_release(struct unfold_work *w)
{
	coll_abandon(&w->call);
	for (uint32_t i = 0; i < w->count; i++)
		buf_release(&w->keys[i].made);
	free(w->keys);
	free(w->values);
	free(w->argv);
	buf_release(&w->out);
	*w = (struct unfold_work){0};
}
