/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What a client that does not understand types (msg_request.typed) gets in place of a collection.
 *
 * It would take the encoding for a string, and a status that it does not know for a write in doubt. So a reply that holds a
 * collection, or reports a write that was refused on one, becomes KV_REFUSED. A page is refused as a whole: without the key,
 * an export or a watcher would lose it in silence. A page of keys alone stays as it is.
 *
 * No such reply follows a write that took effect, because the core refuses those writes (model/write.c, txn/steps.c).
 */
#ifndef KV_PROTO_UNTYPED_H
#define KV_PROTO_UNTYPED_H

#include "proto/msg.h"

/** Room for the message of a refusal. */
struct untyped_text {
	char bytes[240];
};

/**
 * False if such a client may have REPLY, which has any opcode. Otherwise RET is what it gets, and points into TEXT and REPLY.
 * Pure.
 */
MUST_USE bool untyped_replace(const struct msg *reply, struct untyped_text *text, struct msg *ret);

#endif
