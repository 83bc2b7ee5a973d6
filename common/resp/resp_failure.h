/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Why a command failed: a kind for programs, and a reason for people. Pure; any thread.
 *
 * A failure travels as an error reply in both protocols, and between nodes, so the code that stands for a kind never changes.
 * The Redis port passes that reply on. The client library decodes it into a kv_status and a message.
 */
#ifndef KV_RESP_FAILURE_H
#define KV_RESP_FAILURE_H

#include "base/buf.h"

enum failure_kind {
	FAILURE_NONE,
	FAILURE_INVALID,
	FAILURE_WRONG_TYPE,
	FAILURE_TOO_LARGE, /* a limit that Redis lacks, so the commands that share a transaction must fail too */
	FAILURE_CORRUPT,
	FAILURE_NO_GROUP,
	FAILURE_GROUP_EXISTS,
	FAILURE_DAMAGED_STRING, /* a HyperLogLog, which any client can write as a string */
	FAILURE_UNSUPPORTED,
};

#define REASON_SYNTAX  "syntax error"
#define REASON_INTEGER "value is not an integer or out of range"
#define REASON_TYPE    "Operation against a key holding the wrong kind of value"

void resp_failure_encode(struct buf *out, enum failure_kind kind, const char *reason);

/** FAILURE_NONE unless the untrusted REPLY is an error; FAILURE_INVALID for an unknown code. RET_REASON may be NULL. */
enum failure_kind resp_failure_decode(struct slice reply, struct slice *ret_reason);

#endif
