/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The gate of the Redis port. server/shard/gate.h decides; this file asks it and words the errors as Redis does.
 *
 * A command passes once, before it has any effect, and in the same way alone, in an EXEC or in a script. The engine checks
 * nothing. A function here that returns false has failed the call. For the shard's thread.
 */
#ifndef KV_SERVER_REDIS_GATE_H
#define KV_SERVER_REDIS_GATE_H

#include "server/redis/session/resp_call.h"

/** True if users are enabled and the connection is none of them. */
bool resp_gate_is_guest(struct resp_session *s);

/** Whether the connection has PERMISSION, as for access_require. */
MUST_USE bool resp_gate_require(struct resp_call *call, enum opcode_permission permission);

/** Whether it is an admin, and the audit log has room for its act. */
MUST_USE bool resp_gate_admit_act(struct resp_call *call);

/** Whether its user has the grants for what its row and its steps say. Nothing is charged or counted. */
bool resp_gate_permits(struct resp_call *call);

/** Passes M, which stands for the call. A call that has `begun` skips the rate limits. */
MUST_USE bool resp_gate_admit(struct resp_call *call, const struct msg *m);

/** The same for the call's operation. If that is not atomic, only its first step is charged. */
MUST_USE bool resp_gate_admit_steps(struct resp_call *call);

/** The same for a call that uses no bucket, so that only its user's rate limit applies. */
MUST_USE bool resp_gate_admit_user(struct resp_call *call);

/** Charges a further step of such an operation, as resp_op_events.pace does. */
usec_t resp_gate_pace(struct resp_call *call, uint32_t index);

/** Passes M, one of the call's requests. Returns how long it has to wait, or 0 if it may go or the call has failed. */
usec_t resp_gate_continue(struct resp_call *call, const struct msg *m, bool is_retry);

/**
 * What the rate limits have charged a program. It needs one token of its user, and one of each bucket that it comes to use.
 * The rest becomes a debt, so no limit stops it halfway, and a further attempt is free. Zeroed, it has paid nothing.
 */
struct resp_tab {
	uint32_t paid;      /* keys, in any attempt */
	uint32_t used;      /* in this one */
	struct buf buckets; /* of uint32_t */
};

/** Charges CALL, a program, for COUNT more keys in BUCKET. With 0 it only takes the tokens. */
bool resp_gate_charge(struct resp_call *call, struct resp_tab *tab, uint32_t bucket, uint32_t count);

#endif
