/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Users on the Redis port. server/access/check.h decides; this file asks it and words the errors as Redis does.
 *
 * A command needs a login before it runs, and every request that it sends to a core is checked like one from a native
 * client. For the shard's thread.
 */
#ifndef KV_SERVER_RESP_ACCESS_H
#define KV_SERVER_RESP_ACCESS_H

#include "server/resp/session/resp_call.h"

/** True if users are enabled and the connection is none of them. */
bool resp_access_is_guest(struct resp_session *s);

/** Fails the call and returns false unless the connection has PERMISSION, as for access_require. */
MUST_USE bool resp_access_require(struct resp_call *call, enum opcode_permission permission);

/**
 * Fails the call and returns false unless it may send its request with OPCODE for KEY. Commands with several keys ask
 * before they start, so that a denied one changes nothing. The empty key stands for the whole bucket.
 */
MUST_USE bool resp_access_check_ahead(struct resp_call *call, uint16_t opcode, struct slice key);

/** Passes M through the gate for a command that does not send it, or fails the call and returns false. */
MUST_USE bool resp_access_admit(struct resp_call *call, const struct msg *m);

#endif
