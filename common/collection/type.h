/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The type of a value. A string is any bytes. The others are collections, whose bytes have this library's encoding.
 * A record has one type for its whole value, and the type goes wherever the value goes.
 */
#ifndef KV_COLLECTION_TYPE_H
#define KV_COLLECTION_TYPE_H

#include "base/slice.h"

/** Numbers never change. A deletion and an absent key count as strings. */
enum value_type {
	VALUE_STRING = 0,
	VALUE_HASH = 1,
	VALUE_SET = 2,
	VALUE_ZSET = 3,
	VALUE_LIST = 4,
	VALUE_STREAM = 5
};

enum { VALUE_TYPE_COUNT = VALUE_STREAM + 1 };

static inline bool value_type_is_known(uint32_t type) { return type < VALUE_TYPE_COUNT; }

/** Whether each item has a value beside its member. */
static inline bool value_type_has_values(enum value_type type)
{
	return type == VALUE_HASH || type == VALUE_STREAM;
}

/** As Redis's TYPE spells it; "unknown" for a type of a later release. Static storage. */
static inline const char *value_type_name(enum value_type type)
{
	static const char *const names[VALUE_TYPE_COUNT] = {"string", "hash", "set", "zset", "list", "stream"};
	return value_type_is_known(type) ? names[type] : "unknown";
}

static inline bool value_type_parse(struct slice name, enum value_type *ret)
{
	for (uint32_t type = 0; type < VALUE_TYPE_COUNT; type++) {
		if (slice_equal(name, slice_str(value_type_name((enum value_type)type)))) {
			*ret = (enum value_type)type;
			return true;
		}
	}
	return false;
}

#endif
