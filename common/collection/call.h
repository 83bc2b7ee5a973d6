/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the functions of the commands share: arguments, errors, replies and new values. Private to this folder.
 *
 * A function that returns false has failed the call or halted the run (progress.h), and the command then returns at once.
 * Commands check their arguments and keys in the order in which Redis does, so that the same error wins.
 */
#ifndef KV_COLLECTION_CALL_H
#define KV_COLLECTION_CALL_H

#include "collection/progress.h"
#include "resp/resp_reply.h"
#include "resp/resp_text.h"

#define COLL_COMMAND_DECLARE(name, ...) void coll_##name(struct coll_call *call);
COLL_COMMANDS(COLL_COMMAND_DECLARE)
COLL_OWN_COMMANDS(COLL_COMMAND_DECLARE)
#undef COLL_COMMAND_DECLARE

#define COLL_FLOAT_ERROR    "value is not a valid float"
#define COLL_NEGATIVE_ERROR "value is out of range, must be positive"
#define COLL_NUMKEYS_ERROR  "numkeys should be greater than 0"
#define COLL_CORRUPT_ERROR  "the stored collection is malformed; delete the key or restore it from a backup"
#define COLL_HELD_ERROR     "the command would hold too many items in memory; ask for fewer at a time"
#define COLL_SIZE_ERROR                                                                                            \
	"the collection would exceed limits.value_size; remove items, or let it have pages, which need "           \
	"a bucket with strong writes that every node has confirmed"

static inline bool coll_goes_on(const struct coll_call *call)
{
	return !call->failed && !coll_halted(&call->progress->effort);
}

/** The bytes to which the plain value of KEY may grow. */
static inline size_t coll_size_max(const struct coll_call *call, const struct coll_key *key)
{
	return MAX(call->size_max, key->room);
}

/** Memory that lasts as long as the call. */
void *coll_zeroed(struct coll_call *call, size_t size);
struct slice coll_copy(struct coll_call *call, struct slice bytes);

/** The command's own progress: zeroed at first, and the same in every run. */
void *coll_state(struct coll_call *call, size_t size);

/** Fails the call if it holds more than limits.h allows. Every loop that collects asks this. */
bool coll_may_hold(struct coll_call *call);

/** Replaces the reply by a failure of KIND. Only the first counts, and none after the run has halted. Returns false. */
bool coll_fail_as(struct coll_call *call, enum failure_kind kind, const char *format, ...) PRINTF_LIKE(3, 4);
#define coll_fail(call, ...) coll_fail_as(call, FAILURE_INVALID, __VA_ARGS__)
#define coll_fail_type(call) coll_fail_as(call, FAILURE_WRONG_TYPE, REASON_TYPE)
void coll_fail_arity(struct coll_call *call);

/* ---- arguments ---- */

static inline bool coll_arg_is(const struct coll_call *call, uint32_t index, const char *word)
{
	return index < call->argc && resp_is(call->argv[index], word);
}

MUST_USE bool coll_integer(struct coll_call *call, uint32_t index, int64_t *ret);

/** Fails with ERROR unless the argument is an integer of at least LEAST. */
MUST_USE bool coll_at_least(struct coll_call *call, uint32_t index, int64_t least, const char *error, int64_t *ret);

/** Reads one of two words. *RET is true for the second. */
MUST_USE bool coll_either(struct coll_call *call, uint32_t index, const char *first, const char *second, bool *ret);

/** If the argument *AT is NAME and at least VALUES more follow, steps over that name and returns true. */
MUST_USE bool coll_take_option(const struct coll_call *call, uint32_t *at, const char *name, uint32_t values);

struct coll_subcommand {
	const char *name; /* NULL ends a list */
	int arity;
	const char *usage;
	void (*run)(struct coll_call *call);
};

/** Runs the subcommand in the first argument, or HELP. COMMAND is the name in capitals. */
void coll_dispatch(struct coll_call *call, const char *command, const struct coll_subcommand *subcommands);

/** What LMPOP or ZMPOP asks for. */
struct coll_mpop {
	uint32_t key; /* the first that exists */
	bool from_end;
	int64_t count;
};

/** Reads the arguments, whose words for the two ends are START and END. Also false, with a null reply, if no key exists. */
MUST_USE bool coll_mpop(struct coll_call *call, const char *start, const char *end, struct coll_mpop *ret);

/* ---- values ---- */

/** Opens key number INDEX as TYPE; an absent key is empty. The call owns the view. */
MUST_USE bool coll_open(struct coll_call *call, uint32_t index, enum value_type type, struct coll_view **ret);

/** The bytes of key number INDEX, which has to be a string; an absent key has none. */
MUST_USE bool coll_open_string(struct coll_call *call, uint32_t index, struct slice *ret);

/** Gives the string in the call's `stored` to the first key. Nothing can fail after this. */
void coll_store_string(struct coll_call *call, enum coll_change change);

/** The edits of the opened key number INDEX, which thereby counts as changed. They last into the next run, so list each once. */
struct coll_edits *coll_edits_of(struct coll_call *call, uint32_t index);

/** Orders ITEM, which may be NULL, into the place of SPAN. Spans ascend. Replacing nothing by nothing is no change. */
void coll_splice(struct coll_call *call, uint32_t index, struct coll_span span, const struct coll_item *item);

/** Adds ITEM of TREE to the call's `tuples`, at the start of SIZE zeroed bytes, which it returns. */
void *coll_collect(struct coll_call *call, const struct coll_tree *tree, const struct coll_item *item, size_t size);

/** Fails the call if the tuples are too large for the value of the first key. */
bool coll_may_store(struct coll_call *call);

/** Orders that the tuples replace the first key, and replies with their number. */
void coll_store_tuples(struct coll_call *call, enum value_type type);

/** Likewise for the plain value of COUNT items in the call's `stored`, if there are no tuples. */
void coll_store_encoded(struct coll_call *call, enum value_type type, uint32_t count);

/** Likewise for the items of SPAN. Uses coll_state. */
void coll_store_span(struct coll_call *call, struct coll_view *view, struct coll_span span);

/* ---- replies ---- */

/** False once the call has failed, which it does here if its reply is too long. Every loop that replies asks this. */
bool coll_may_reply(struct coll_call *call);

/** One step (effort.h) of a loop in which the command's function itself replies. The next run keeps the reply so far. */
MUST_USE bool coll_replies_on(struct coll_call *call, uint64_t cost);

/** The shape of WITHSCORES and WITHVALUES. */
static inline enum coll_shape coll_pairs(const struct coll_call *call)
{
	return call->resp3 ? SHAPE_NESTED : SHAPE_FLAT;
}

/** The header of an array of COUNT items. */
void coll_reply_head(struct coll_call *call, enum coll_shape shape, uint32_t count);
void coll_reply_item(struct coll_call *call, enum value_type type, enum coll_shape shape,
		     const struct coll_item *item);

/** Ends the reply with the call's `tuples`, without a header: their items, or with TREE the items at those positions. */
void coll_reply_tuples(struct coll_call *call, enum value_type type, struct coll_tree *tree, enum coll_shape shape);

/** Ends it with the items of SPAN: without a header, and as an array. */
void coll_reply_items(struct coll_call *call, struct coll_view *view, struct coll_span span, bool reverse,
		      enum coll_shape shape);
void coll_reply_span(struct coll_call *call, struct coll_view *view, struct coll_span span, bool reverse,
		     enum coll_shape shape);

/** The whole of HLEN, SCARD, ZCARD and LLEN. */
void coll_reply_count(struct coll_call *call, enum value_type type);

#endif
