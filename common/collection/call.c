/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/call.h"

#include <stdarg.h>

#include "collection/stream.h"

enum { ERROR_SIZE_MAX = 360 };

bool coll_fail_as(struct coll_call *call, enum failure_kind kind, const char *format, ...)
{
	if (!coll_goes_on(call))
		return false;
	char text[ERROR_SIZE_MAX];
	va_list args;
	va_start(args, format);
	vsnprintf(text, sizeof text, format, args);
	va_end(args);
	call->failed = true;
	call->out->size = call->start;
	resp_failure_encode(call->out, kind, text);
	return false;
}

void coll_fail_arity(struct coll_call *call)
{
	coll_fail(call, "wrong number of arguments for '%s' command", call->command->name);
}

void *coll_zeroed(struct coll_call *call, size_t size)
{
	return memset(coll_alloc(&call->progress->arena, size), 0, size);
}

struct slice coll_copy(struct coll_call *call, struct slice bytes)
{
	struct slice copy = arena_copy(&call->progress->arena, bytes);
	KV_ASSERT(copy.data);
	return copy;
}

void *coll_state(struct coll_call *call, size_t size)
{
	if (!call->progress->state)
		call->progress->state = coll_zeroed(call, size);
	return call->progress->state;
}

bool coll_may_hold(struct coll_call *call)
{
	const struct coll_progress *p = call->progress;
	return (p->tuples.count <= COLL_HELD_ITEMS_MAX && p->arena.used <= COLL_HELD_SIZE_MAX) ||
	       coll_fail_as(call, FAILURE_TOO_LARGE, COLL_HELD_ERROR);
}

/* ---- arguments ---- */

bool coll_integer(struct coll_call *call, uint32_t index, int64_t *ret)
{
	KV_ASSERT(index < call->argc);
	if (decimal_parse(call->argv[index], ret))
		return true;
	coll_fail(call, REASON_INTEGER);
	return false;
}

bool coll_at_least(struct coll_call *call, uint32_t index, int64_t least, const char *error, int64_t *ret)
{
	KV_ASSERT(index < call->argc);
	if (decimal_parse(call->argv[index], ret) && *ret >= least)
		return true;
	coll_fail(call, "%s", error);
	return false;
}

bool coll_either(struct coll_call *call, uint32_t index, const char *first, const char *second, bool *ret)
{
	*ret = coll_arg_is(call, index, second);
	return *ret || coll_arg_is(call, index, first) || coll_fail(call, REASON_SYNTAX);
}

bool coll_take_option(const struct coll_call *call, uint32_t *at, const char *name, uint32_t values)
{
	bool is_there = *at + values < call->argc && coll_arg_is(call, *at, name);
	*at += is_there;
	return is_there;
}

void coll_dispatch(struct coll_call *call, const char *command, const struct coll_subcommand *subcommands)
{
	const struct coll_subcommand *sub = subcommands;
	while (sub->name && !coll_arg_is(call, 1, sub->name))
		sub++;
	if (!sub->name && !coll_arg_is(call, 1, "help")) {
		coll_fail(call, "unknown subcommand '%.*s'. Try %s HELP.", RESP_QUOTE(call->argv[1]), command);
	} else if (!coll_arity_allows(&(struct coll_command){.arity = sub->name ? sub->arity : 2}, call->argc)) {
		coll_fail(call, "wrong number of arguments for '%s|%s' command", call->command->name,
			  sub->name ? sub->name : "help");
	} else if (sub->name) {
		sub->run(call);
	} else {
		resp_reply_array(call->out, (size_t)(sub - subcommands));
		for (sub = subcommands; sub->name; sub++)
			buf_printf(call->out, "+%s %s\r\n", command, sub->usage);
	}
}

bool coll_mpop(struct coll_call *call, const char *start, const char *end, struct coll_mpop *ret)
{
	int64_t keys;
	*ret = (struct coll_mpop){.count = 1};
	if (!coll_at_least(call, 1, 1, COLL_NUMKEYS_ERROR, &keys))
		return false;
	uint32_t at = 2 + (uint32_t)MIN(keys, (int64_t)call->argc);
	if (!coll_either(call, at++, start, end, &ret->from_end))
		return false;
	if (at + 1 < call->argc && coll_arg_is(call, at, "count")) {
		if (!coll_at_least(call, at + 1, 1, "count should be greater than 0", &ret->count))
			return false;
		at += 2;
	}
	if (at < call->argc)
		return coll_fail(call, REASON_SYNTAX);
	while (ret->key < keys && !call->keys[ret->key].exists)
		ret->key++;
	if (ret->key == keys)
		resp_reply_null_array(call->out, call->resp3);
	return ret->key < keys;
}

/* ---- values ---- */

static struct coll_view *open_key(const struct coll_key *key, enum value_type type, struct coll_effort *effort)
{
	struct coll_draft *draft = key->draft;
	struct coll_view *view;
	if (draft && draft->view && draft->view->type == type) {
		KV_ASSERT(key->exists == (draft->view->count > 0));
		return draft->view;
	}
	if (!key->exists) {
		view = coll_view_new(type);
	} else if (draft) {
		struct buf copy = BUF_INIT;
		buf_append_slice(&copy, key->value);
		view = coll_view_adopt(type, &copy);
	} else {
		view = coll_view_open(type, key->value);
	}
	if (draft) {
		coll_draft_release(draft);
		draft->view = view;
	}
	effort->spent += key->value.size / BYTES_PER_COST;
	return view;
}

bool coll_open(struct coll_call *call, uint32_t index, enum value_type type, struct coll_view **ret)
{
	struct coll_progress *p = call->progress;
	const struct coll_key *key = &call->keys[index];
	KV_ASSERT(index < p->key_count);
	if (!p->views[index]) {
		if (key->exists && key->type != type)
			coll_fail_type(call);
		else if ((p->views[index] = open_key(key, type, &p->effort)))
			coll_view_attach(p->views[index], key->pages, &p->effort);
		else
			p->effort.malformed = true;
	}
	*ret = p->views[index];
	return *ret != NULL;
}

bool coll_open_string(struct coll_call *call, uint32_t index, struct slice *ret)
{
	const struct coll_key *key = &call->keys[index];
	*ret = key->exists ? key->value : slice_of(NULL, 0);
	return !key->exists || key->type == VALUE_STRING || coll_fail_type(call);
}

void coll_store_string(struct coll_call *call, enum coll_change change)
{
	struct coll_key *key = call->keys;
	KV_ASSERT(coll_goes_on(call));
	buf_release(&key->made);
	key->made = call->progress->stored;
	key->made_type = VALUE_STRING;
	key->made_count = key->made.size > 0;
	key->change = change;
	call->progress->stored = BUF_INIT;
}

struct coll_edits *coll_edits_of(struct coll_call *call, uint32_t index)
{
	struct coll_progress *p = call->progress;
	KV_ASSERT(call->command->flags & COLL_WRITES);
	KV_ASSERT(!coll_halted(&p->effort));
	for (uint32_t i = p->changed_count; i-- > 0;) {
		if (p->changed[i].key == &call->keys[index])
			return &p->changed[i].edits;
	}
	KV_ASSERT(p->changed_count < p->key_count);
	if (!p->changed)
		p->changed = coll_zeroed(call, p->key_count * sizeof *p->changed);
	struct coll_changed *changed = &p->changed[p->changed_count++];
	changed->key = &call->keys[index];
	changed->edits.view = p->views[index];
	changed->edits.arena = &p->arena;
	return &changed->edits;
}

void coll_splice(struct coll_call *call, uint32_t index, struct coll_span span, const struct coll_item *item)
{
	if (item || coll_span_count(span) > 0)
		coll_edits_splice(coll_edits_of(call, index), TREE_ITEMS, span, item);
}

void *coll_collect(struct coll_call *call, const struct coll_tree *tree, const struct coll_item *item, size_t size)
{
	KV_ASSERT(size >= sizeof *item);
	struct coll_progress *p = call->progress;
	struct coll_item *kept = coll_zeroed(call, size);
	*kept = *item;
	coll_tree_keep(tree, &p->arena, kept);
	coll_sort_add(&p->tuples, kept);
	p->effort.spent += COST_ITEM;
	return kept;
}

#define STORE_SIZE_ERROR                                                                                           \
	"a STORE command may store at most 16 MiB; scan the sources, and add their items in batches"

bool coll_may_store(struct coll_call *call)
{
	const struct coll_key *key = call->keys;
	size_t size = call->progress->tuples_size, old = coll_is_root(key->type, key->value) ? 0 : key->value.size;
	return size == 0 || COLL_HEADER_SIZE + size <= MAX(coll_size_max(call, key), old) ||
	       coll_fail_as(call, FAILURE_TOO_LARGE, "%s", key->room ? STORE_SIZE_ERROR : COLL_SIZE_ERROR);
}

void coll_store_encoded(struct coll_call *call, enum value_type type, uint32_t count)
{
	KV_ASSERT(call->command->flags & COLL_STORES);
	call->progress->stored_type = type;
	call->progress->stored_count = count;
	resp_reply_integer(call->out, count);
}

void coll_store_tuples(struct coll_call *call, enum value_type type)
{
	coll_store_encoded(call, type, call->progress->tuples.count);
}

void coll_store_span(struct coll_call *call, struct coll_view *view, struct coll_span span)
{
	struct coll_progress *p = call->progress;
	bool in_order = view->trees->order != ORDER_HASH;
	for (uint32_t *done = coll_state(call, sizeof *done); *done < coll_span_count(span); ++*done) {
		struct coll_item item;
		if (!coll_tree_read(view->trees, span, /* reverse= */ false, *done, &item))
			return;
		p->tuples_size += coll_item_size(view->type, &item);
		if (!coll_may_store(call))
			return;
		if (in_order && *done == 0)
			coll_append_header(&p->stored, coll_span_count(span));
		if (in_order)
			coll_append_to_value(&p->stored, 0, view->type, &item);
		else
			coll_collect(call, view->trees, &item, sizeof item);
	}
	coll_store_encoded(call, view->type, coll_span_count(span));
}

/* ---- replies ---- */

bool coll_may_reply(struct coll_call *call)
{
	uint32_t size_max = call->command->flags & COLL_WRITES ? COLL_WRITE_REPLY_MAX : COLL_READ_REPLY_MAX;
	if (call->out->size - call->start > size_max)
		coll_fail_as(call, FAILURE_TOO_LARGE,
			     "the reply would exceed %u MiB; ask for fewer items at a time", size_max >> 20);
	return !call->failed;
}

bool coll_replies_on(struct coll_call *call, uint64_t cost)
{
	call->progress->replied = call->out->size - call->start;
	return coll_may_reply(call) && coll_step(&call->progress->effort, cost);
}

void coll_reply_head(struct coll_call *call, enum coll_shape shape, uint32_t count)
{
	resp_reply_array(call->out, shape == SHAPE_FLAT || shape == SHAPE_TEXT ? 2 * (size_t)count : count);
}

void coll_reply_item(struct coll_call *call, enum value_type type, enum coll_shape shape,
		     const struct coll_item *item)
{
	if (shape == SHAPE_ENTRY) {
		call->progress->effort.malformed |= !stream_reply_entry(call->out, item);
		call->progress->effort.spent += COST_SEARCH;
		return;
	}
	if (shape == SHAPE_NESTED)
		resp_reply_array(call->out, 2);
	if (shape != SHAPE_VALUE)
		resp_reply_bulk(call->out, item->member);
	if (shape != SHAPE_MEMBER && type == VALUE_HASH)
		resp_reply_bulk(call->out, item->value);
	else if (shape != SHAPE_MEMBER)
		resp_reply_double(call->out, call->resp3 && shape != SHAPE_TEXT, item->score);
	if (shape != SHAPE_MEMBER && type == VALUE_ZSET)
		call->progress->effort.spent += COST_SEARCH; /* for printing the score */
}

void coll_reply_items(struct coll_call *call, struct coll_view *view, struct coll_span span, bool reverse,
		      enum coll_shape shape)
{
	call->progress->listing = (struct coll_listing){
		.type = view->type, .shape = shape, .tree = view->trees, .span = span, .reverse = reverse};
}

void coll_reply_tuples(struct coll_call *call, enum value_type type, struct coll_tree *tree, enum coll_shape shape)
{
	struct coll_progress *p = call->progress;
	p->listing = (struct coll_listing){
		.type = type, .shape = shape, .tree = tree, .picked = true, .span = {0, p->tuples.count}};
}

void coll_reply_span(struct coll_call *call, struct coll_view *view, struct coll_span span, bool reverse,
		     enum coll_shape shape)
{
	coll_reply_head(call, shape, coll_span_count(span));
	coll_reply_items(call, view, span, reverse, shape);
}

void coll_reply_count(struct coll_call *call, enum value_type type)
{
	struct coll_view *view;
	const struct coll_key *key = call->keys;
	struct coll_root root;
	bool is_root = key->exists && key->type == type && !key->draft && coll_root_read(key->value, &root);
	if (is_root && (root.expiring.count == 0 || root.expiring.first_ms > call->now_ms))
		resp_reply_integer(call->out, root.count);
	else if (coll_open(call, 0, type, &view))
		resp_reply_integer(call->out, view->count - coll_view_expired(view, call->now_ms));
}
