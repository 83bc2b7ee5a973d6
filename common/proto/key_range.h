/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The keys that a RANGE request may return: those that have its prefix, lie in [from, to), and come after its cursor
 * in the direction of the scan. Keys compare as unsigned bytes. Pure functions, shared by nodes and the library.
 */
#ifndef KV_PROTO_KEY_RANGE_H
#define KV_PROTO_KEY_RANGE_H

#include "base/buf.h"
#include "proto/msg.h"

/** The interval [first, end). An empty `end` is no bound. It owns both buffers. */
struct key_range {
	struct buf first, end;
};

static inline void key_range_raise(struct key_range *range, struct slice first)
{
	if (slice_compare(first, buf_slice(&range->first)) <= 0)
		return;
	buf_clear(&range->first);
	buf_append_slice(&range->first, first);
}

static inline void key_range_lower(struct key_range *range, struct slice end)
{
	if (end.size == 0 || (range->end.size > 0 && slice_compare(end, buf_slice(&range->end)) >= 0))
		return;
	buf_clear(&range->end);
	buf_append_slice(&range->end, end);
}

/** The interval that R asks for. `first` may lie at or beyond `end`: see key_range_is_empty. */
static inline struct key_range key_range_of(const struct msg_request *r)
{
	struct key_range range = {0};
	if (r->cursor.size > 0 && !r->range.reverse) {
		buf_append_slice(&range.first, r->cursor);
		buf_append_u8(&range.first, 0);
	}
	key_range_raise(&range, r->prefix);
	key_range_raise(&range, r->range.from);

	/* The first key after a prefix: drop its trailing 0xFF bytes, and add one to the last byte left. */
	size_t size = r->prefix.size;
	while (size > 0 && r->prefix.data[size - 1] == UINT8_MAX)
		size--;
	if (size > 0) {
		buf_append_slice(&range.end, slice_of(r->prefix.data, size));
		range.end.data[size - 1]++;
	}
	key_range_lower(&range, r->range.to);
	if (r->range.reverse)
		key_range_lower(&range, r->cursor);
	return range;
}

static inline bool key_range_has(const struct key_range *range, struct slice key)
{
	return slice_compare(key, buf_slice(&range->first)) >= 0 &&
	       (range->end.size == 0 || slice_compare(key, buf_slice(&range->end)) < 0);
}

static inline bool key_range_is_empty(const struct key_range *range)
{
	return !key_range_has(range, buf_slice(&range->first));
}

static inline void key_range_release(struct key_range *range)
{
	buf_release(&range->first);
	buf_release(&range->end);
}

#endif
