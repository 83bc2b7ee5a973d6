/* SPDX-License-Identifier: Apache-2.0 */
/* The names of types, and the members of collections. */
#include <kv/types.h>

#include "base/buf_try.h"
#include "client/model/options.h"
#include "client/model/reply.h"
#include "collection/builder.h"
#include "collection/stream_control.h"

_Static_assert(KV_TYPE_HASH == (int)VALUE_HASH && KV_TYPE_SET == (int)VALUE_SET &&
		       KV_TYPE_ZSET == (int)VALUE_ZSET && KV_TYPE_LIST == (int)VALUE_LIST &&
		       KV_TYPE_STREAM == (int)VALUE_STREAM,
	       "the public header repeats the wire's numbers");

const char *kv_type_name(enum kv_type type) { return value_type_name((enum value_type)type); }

enum kv_type kv_item_type(const struct kv_item *item)
{
	const struct reply *r = (const struct reply *)item->memory;
	return r ? (enum kv_type)r->msg.result.type : KV_TYPE_STRING;
}

static bool is_collection(enum kv_type type) { return type != KV_TYPE_STRING && value_type_is_known(type); }

bool kv_collection_next(enum kv_type type, struct kv_slice value, size_t *position, struct kv_member *ret_member)
{
	const uint8_t *bytes = value.data;
	size_t at = MAX(*position, (size_t)COLL_HEADER_SIZE);
	if (!is_collection(type) || at >= value.size || !coll_format_is_plain((enum value_type)type, bytes[0]))
		return false;
	struct reader in = reader_of(slice_of(bytes + at, value.size - at));
	struct coll_item item = coll_read_item(&in, (enum value_type)type);
	if (in.failed)
		return false;
	if (type == KV_TYPE_STREAM)
		stream_take_trailer(&item, NULL);
	*position = value.size - in.rest.size;
	*ret_member = (struct kv_member){
		.name = slice_out(item.member), .value = slice_out(item.value), .score = item.score};
	return true;
}

enum kv_status kv_collection_encode(enum kv_type type, const struct kv_member *members, size_t count,
				    struct kv_slice *ret_value, struct kv_error *err)
{
	if (!is_collection(type))
		return client_error(err, KV_INVALID, "type %u is not a hash, set, sorted set, list or stream",
				    (unsigned)type);
	if (count == 0)
		return client_error(err, KV_INVALID, "a collection cannot be empty; delete the key instead");
	CLEANUP(coll_builder_release) struct coll_builder builder = coll_builder_of((enum value_type)type);
	for (size_t i = 0; i < count; i++) {
		const struct coll_item item = {.member = slice_in(members[i].name),
					       .value = slice_in(members[i].value),
					       .score = members[i].score};
		if (type == KV_TYPE_ZSET && __builtin_isnan(item.score))
			return client_error(err, KV_INVALID, "the score of member %zu is not a number", i);
		if (COLL_HEADER_SIZE + builder.items.size + coll_item_size(builder.type, &item) > VALUE_SIZE_MAX)
			return client_error(err, KV_TOO_LARGE, "a collection may have at most %u MiB",
					    VALUE_SIZE_MAX >> 20);
		if (!buf_try_reserve(&builder.items, coll_item_size(builder.type, &item)))
			return client_no_memory(err);
		coll_builder_add(&builder, &item);
	}
	CLEANUP(buf_release) struct buf value = BUF_INIT;
	CLEANUP(free_ptr) struct coll_item *items = calloc(type == KV_TYPE_LIST ? 1 : count, sizeof *items);
	if (!items || !buf_try_reserve(&value, COLL_HEADER_SIZE + builder.items.size))
		return client_no_memory(err);
	if (coll_builder_finish_in(&builder, items, &value) < count && type == KV_TYPE_STREAM)
		return client_error(err, KV_INVALID, COLL_REPEATED_ID_TEXT);
	*ret_value = kv_slice_of(TAKE_PTR(value.data), value.size);
	return client_ok(err);
}
