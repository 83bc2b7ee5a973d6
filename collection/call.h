/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the functions of the commands share: arguments, errors, replies and new values. Private to this folder.
 *
 * A function that returns false has failed the call, and the command then returns without a further reply.
 * Commands check their arguments and keys in the order in which Redis does, so that the same error wins.
 */
#ifndef KV_COLLECTION_CALL_H
#define KV_COLLECTION_CALL_H

#include "base/resp_reply.h"
#include "base/resp_text.h"
#include "collection/command.h"
#include "collection/view.h"

#define COLL_COMMAND_DECLARE(name, ...) void coll_##name(struct coll_call *call);
COLL_COMMANDS(COLL_COMMAND_DECLARE)
#undef COLL_COMMAND_DECLARE

#define COLL_FLOAT_ERROR    "ERR value is not a valid float"
#define COLL_NEGATIVE_ERROR "ERR value is out of range, must be positive"
#define COLL_NUMKEYS_ERROR  "ERR numkeys should be greater than 0"
#define COLL_CORRUPT_ERROR  "CORRUPT the stored collection is malformed; delete the key or restore it from a backup"

/** Replaces the reply by an error. Only the first counts. Returns false. */
bool coll_fail(struct coll_call *call, const char *format, ...) PRINTF_LIKE(2, 3);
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

/** What LMPOP or ZMPOP asks for. */
struct coll_mpop {
	uint32_t key; /* the first that exists */
	bool from_end;
	int64_t count;
};

/** Reads the arguments, whose words for the two ends are START and END. Also false, with a null reply, if no key exists. */
MUST_USE bool coll_mpop(struct coll_call *call, const char *start, const char *end, struct coll_mpop *ret);

/* ---- values ---- */

/** Opens key number INDEX as TYPE; an absent key is empty. VIEW is zeroed before, and released afterwards in any case. */
MUST_USE bool coll_open(struct coll_call *call, uint32_t index, enum value_type type, struct coll_view *view);

/** Starts a new, empty value for KEY, to which items are added in their stored order. */
void coll_begin(struct coll_key *key, enum value_type type, enum coll_change change);
void coll_put(struct coll_key *key, const struct coll_item *item);
void coll_put_span(struct coll_key *key, const struct coll_view *view, struct coll_span span);

/** Gives KEY the items of VIEW with ITEM, which may be NULL, in the place of SPAN. Replacing nothing by nothing is no change. */
void coll_splice(struct coll_key *key, const struct coll_view *view, struct coll_span span,
		 const struct coll_item *item);

/* ---- replies ---- */

/** False once the call has failed, which it does here if its reply is too long. Every loop that replies asks this. */
bool coll_may_reply(struct coll_call *call);

/** What a reply has of each item. */
enum coll_shape {
	SHAPE_MEMBER,
	SHAPE_VALUE,
	SHAPE_FLAT,   /* the member, then its value or score */
	SHAPE_NESTED, /* an array of those two */
};

/** The shape of WITHSCORES and WITHVALUES. */
static inline enum coll_shape coll_pairs(const struct coll_call *call)
{
	return call->resp3 ? SHAPE_NESTED : SHAPE_FLAT;
}

/** The header of an array of COUNT items. */
void coll_reply_head(struct coll_call *call, enum coll_shape shape, uint32_t count);
void coll_reply_item(struct coll_call *call, enum value_type type, enum coll_shape shape,
		     const struct coll_item *item);

/** The items of SPAN without a header, and as an array. */
void coll_reply_items(struct coll_call *call, const struct coll_view *view, struct coll_span span, bool reverse,
		      enum coll_shape shape);
void coll_reply_span(struct coll_call *call, const struct coll_view *view, struct coll_span span, bool reverse,
		     enum coll_shape shape);

/** The whole of HLEN, SCARD, ZCARD and LLEN. */
void coll_reply_count(struct coll_call *call, enum value_type type);

#endif
