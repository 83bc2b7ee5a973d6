/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The fields of UPDATE: one strong read-modify-write of a key's value and expiry. Included by proto/msg_request.h.
 *
 * An update judges its conditions, applies one action to the value and gives the key an expiry, all in one ballot
 * (replication/model/write.h). It shares the key, the value section, ttl_ms, delta, the fence and the conditions on
 * presence, version and hash with other requests.
 */
#ifndef KV_PROTO_MSG_UPDATE_H
#define KV_PROTO_MSG_UPDATE_H

#include "proto/msg_types.h"

/** What becomes of the value. Numbers never change. */
enum update_action {
	UPDATE_KEEP = 1, /* it stays and only the expiry changes; the key must exist */
	UPDATE_SET = 2,
	UPDATE_DELETE = 3,
	UPDATE_APPEND = 4,
	UPDATE_SPLICE = 5,     /* the operand overwrites it from `offset` on; a gap is filled with zero bytes */
	UPDATE_INCR = 6,       /* `delta` is added to a canonical decimal integer; an absent key counts as 0 */
	UPDATE_INCR_FLOAT = 7, /* the operand, a number as text, is added */
	UPDATE_COLLECTION = 8, /* the operand is a command on a collection */
	UPDATE_COMMAND =
		9, /* of all steps of a transaction: they are the keys of the command in the first operand */
};

/** Conditions on the present expiry; all that are set must hold. No expiry counts as infinitely late. */
enum update_if_ttl {
	IF_TTL_NONE = 1 << 0,
	IF_TTL_SOME = 1 << 1,
	IF_TTL_LATER = 1 << 2,   /* the new expiry is later than the present one */
	IF_TTL_EARLIER = 1 << 3, /* the new expiry is earlier */
	IF_TTL_ALL = (1 << 4) - 1,
};

/** How a write differs from a plain put or delete (replication/model/life.h). Numbers never change. */
enum write_manner {
	MANNER_IN_PLACE = 1 << 0,     /* it changes the value, or removes its last item */
	MANNER_RENEWS = 1 << 1,       /* it is a birth even if it finds and leaves a TTL */
	MANNER_AFTER_DELETE = 1 << 2, /* the key was deleted first */
	MANNER_ALL = (1 << 3) - 1,
	MANNER_GIVEN = 1 << 3, /* only in a request */
};

struct msg_update {
	uint64_t expires_ms; /* an absolute alternative to ttl_ms; a past time deletes the key; 0: not given */
	enum update_action action;
	uint32_t offset;     /* SPLICE: where in the value the operand goes */
	uint32_t match_size; /* that many bytes at the end of the value section are for if_match, not the operand */
	uint32_t if_ttl;     /* enum update_if_ttl, or-ed */
	uint32_t manner;     /* with MANNER_GIVEN: that of the commands whose result this SET or DELETE stores */
	bool if_match;       /* the key must hold exactly those bytes */
	bool keep_ttl;       /* an existing expiry stays; the new one applies only to a key without one */
	bool ttl_if_new;     /* with keep_ttl: the new expiry applies only to an absent key. Never on the wire */
	bool want_old;       /* KEEP, SET, DELETE: the result's value is the previous one */
};

/** Why an update changed nothing. Numbers never change. */
enum update_refusal {
	REFUSAL_NONE = 0,
	REFUSAL_UNKNOWN = 1, /* an earlier try was refused or cancelled, and records do not keep the reason */
	REFUSAL_CONDITION = 2,
	REFUSAL_FENCE = 3,
	REFUSAL_NOT_INTEGER = 4,
	REFUSAL_OVERFLOW = 5,
	REFUSAL_NOT_FLOAT = 6,  /* the value or the increment */
	REFUSAL_NOT_FINITE = 7, /* the sum would be infinite or not a number */
	REFUSAL_TOO_LARGE = 8,
	REFUSAL_WRONG_TYPE = 9,
};

static inline enum kv_status update_refusal_status(enum update_refusal refusal)
{
	if (refusal == REFUSAL_WRONG_TYPE)
		return KV_WRONG_TYPE;
	return refusal == REFUSAL_TOO_LARGE ? KV_TOO_LARGE : KV_CONDITION_FAILED;
}

struct msg_update_result {
	enum update_refusal refusal;
	bool existed; /* KEEP, SET, DELETE and refusals: the key had a value */
	bool lost; /* the status is certain, but a retry could not recover the value, nor `existed` of a refusal */
};

/** True if the action does not compute its result from the value, so that the result can be the previous value. */
static inline bool update_can_return_old(enum update_action action) { return action <= UPDATE_DELETE; }

#endif
