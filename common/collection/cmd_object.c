/* SPDX-License-Identifier: Apache-2.0 */
/* OBJECT, which describes a value of any type in the terms of Valkey. */
#include "base/decimal.h"
#include "collection/call.h"

/* Valkey's default limits for its compact encodings of strings and lists. */
enum { EMBEDDED_SIZE_MAX = 44, COMPACT_LIST_SIZE_MAX = 8 << 10 };

static const char *encoding_of_string(struct slice value)
{
	if (decimal_parse(value, &(int64_t){0}))
		return "int";
	return value.size <= EMBEDDED_SIZE_MAX ? "embstr" : "raw";
}

static const char *encoding_of_collection(struct coll_view *view)
{
	if (view->type == VALUE_STREAM)
		return "stream";
	if (view->type == VALUE_LIST)
		return !view->paged && coll_view_size(view) <= COMPACT_LIST_SIZE_MAX ? "listpack" : "quicklist";

	enum coll_compactness compactness = coll_view_compactness(view);
	if (compactness != COMPACT_NOT)
		return compactness == COMPACT_INTEGERS ? "intset" : "listpack";
	return view->type == VALUE_ZSET ? "skiplist" : "hashtable";
}

/** Otherwise it has replied. */
static bool exists(struct coll_call *call)
{
	if (!call->keys->exists)
		resp_reply_null(call->out, call->resp3);
	return call->keys->exists;
}

/** The encoding that Valkey would choose for a new value with this content. */
static void encoding(struct coll_call *call)
{
	struct coll_view *view;
	if (!exists(call))
		return;
	if (call->keys->type == VALUE_STRING)
		resp_reply_text(call->out, encoding_of_string(call->keys->value));
	else if (coll_open(call, 0, call->keys->type, &view))
		resp_reply_text(call->out, encoding_of_collection(view));
}

/** No two keys share a value. */
static void references(struct coll_call *call)
{
	if (exists(call))
		resp_reply_integer(call->out, 1);
}

static void accesses(struct coll_call *call)
{
	if (exists(call))
		coll_fail_as(call, FAILURE_UNSUPPORTED,
			     "kvd does not support it; it evicts no keys, so it records no reads");
}

void coll_object(struct coll_call *call)
{
	static const struct coll_subcommand subcommands[] = {{"encoding", 3, "ENCODING key", encoding},
							     {"refcount", 3, "REFCOUNT key", references},
							     {"freq", 3, "FREQ key (refused)", accesses},
							     {"idletime", 3, "IDLETIME key (refused)", accesses},
							     {0}};
	coll_dispatch(call, "OBJECT", subcommands);
}
