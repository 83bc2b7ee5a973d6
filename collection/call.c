/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/call.h"

#include <stdarg.h>

enum { ERROR_SIZE_MAX = 240 };

bool coll_fail(struct coll_call *call, const char *format, ...)
{
	if (call->failed)
		return false;
	char text[ERROR_SIZE_MAX];
	va_list args;
	va_start(args, format);
	vsnprintf(text, sizeof text, format, args);
	va_end(args);
	call->failed = true;
	call->out->size = call->start;
	resp_reply_error(call->out, "%s", text);
	return false;
}

void coll_fail_arity(struct coll_call *call)
{
	coll_fail(call, "ERR wrong number of arguments for '%s' command", call->command->name);
}

/* ---- arguments ---- */

bool coll_integer(struct coll_call *call, uint32_t index, int64_t *ret)
{
	KV_ASSERT(index < call->argc);
	if (decimal_parse(call->argv[index], ret))
		return true;
	coll_fail(call, RESP_INTEGER_ERROR);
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
	return *ret || coll_arg_is(call, index, first) || coll_fail(call, RESP_SYNTAX_ERROR);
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
		if (!coll_at_least(call, at + 1, 1, "ERR count should be greater than 0", &ret->count))
			return false;
		at += 2;
	}
	if (at < call->argc)
		return coll_fail(call, RESP_SYNTAX_ERROR);
	while (ret->key < keys && !call->keys[ret->key].exists)
		ret->key++;
	if (ret->key == keys)
		resp_reply_null_array(call->out, call->resp3);
	return ret->key < keys;
}

/* ---- values ---- */

bool coll_open(struct coll_call *call, uint32_t index, enum value_type type, struct coll_view *view)
{
	const struct coll_key *key = &call->keys[index];
	view->type = type;
	if (!key->exists)
		return true;
	if (key->type != type)
		return coll_fail(call, RESP_TYPE_ERROR);
	return coll_view_init(view, type, key->value) || coll_fail(call, COLL_CORRUPT_ERROR);
}

void coll_begin(struct coll_key *key, enum value_type type, enum coll_change change)
{
	enum { GROWTH_GUESS = 256 };
	KV_ASSERT(key->change == COLL_UNCHANGED);
	KV_ASSERT(key->made.size == 0);
	key->change = change;
	key->made_type = type;
	buf_reserve(&key->made, (change == COLL_CHANGED ? key->value.size : 0) + GROWTH_GUESS);
	coll_append_header(&key->made, 0); /* coll_run fills the count in */
}

void coll_put(struct coll_key *key, const struct coll_item *item)
{
	coll_append_item(&key->made, key->made_type, item);
	key->made_count++;
}

void coll_put_span(struct coll_key *key, const struct coll_view *view, struct coll_span span)
{
	KV_ASSERT(view->type == key->made_type);
	buf_append_slice(&key->made, coll_view_bytes(view, span));
	key->made_count += coll_span_count(span);
}

void coll_splice(struct coll_key *key, const struct coll_view *view, struct coll_span span,
		 const struct coll_item *item)
{
	if (!item && coll_span_count(span) == 0)
		return;
	coll_begin(key, view->type, COLL_CHANGED);
	coll_put_span(key, view, (struct coll_span){0, span.from});
	if (item)
		coll_put(key, item);
	coll_put_span(key, view, (struct coll_span){span.to, view->count});
}

/* ---- replies ---- */

bool coll_may_reply(struct coll_call *call)
{
	uint32_t size_max = call->command->flags & COLL_WRITES ? COLL_WRITE_REPLY_MAX : COLL_READ_REPLY_MAX;
	if (call->out->size - call->start > size_max)
		coll_fail(call, "TOOLARGE the reply would exceed %u MiB; ask for fewer items at a time",
			  size_max >> 20);
	return !call->failed;
}

void coll_reply_head(struct coll_call *call, enum coll_shape shape, uint32_t count)
{
	resp_reply_array(call->out, shape == SHAPE_FLAT ? 2 * (size_t)count : count);
}

void coll_reply_item(struct coll_call *call, enum value_type type, enum coll_shape shape,
		     const struct coll_item *item)
{
	if (shape == SHAPE_NESTED)
		resp_reply_array(call->out, 2);
	if (shape != SHAPE_VALUE)
		resp_reply_bulk(call->out, item->member);
	if (shape != SHAPE_MEMBER && type == VALUE_HASH)
		resp_reply_bulk(call->out, item->value);
	else if (shape != SHAPE_MEMBER)
		resp_reply_double(call->out, call->resp3, item->score);
}

void coll_reply_items(struct coll_call *call, const struct coll_view *view, struct coll_span span, bool reverse,
		      enum coll_shape shape)
{
	for (uint32_t i = 0; i < coll_span_count(span) && coll_may_reply(call); i++) {
		struct coll_item item = coll_view_at(view, reverse ? span.to - 1 - i : span.from + i);
		coll_reply_item(call, view->type, shape, &item);
	}
}

void coll_reply_span(struct coll_call *call, const struct coll_view *view, struct coll_span span, bool reverse,
		     enum coll_shape shape)
{
	coll_reply_head(call, shape, coll_span_count(span));
	coll_reply_items(call, view, span, reverse, shape);
}

void coll_reply_count(struct coll_call *call, enum value_type type)
{
	COLL_VIEW(view);
	if (coll_open(call, 0, type, &view))
		resp_reply_integer(call->out, view.count);
}
