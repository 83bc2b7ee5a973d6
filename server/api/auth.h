/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Access control on the native port: turns the decisions of server/access/ into frames.
 *
 * While a password is checked or hashed, the connection is not read. Requests that were pipelined behind AUTH
 * therefore run as the new user, and one connection cannot queue more than one run of scrypt.
 */
#ifndef KV_SERVER_API_AUTH_H
#define KV_SERVER_API_AUTH_H

#include "server/shard/shard.h"

/** Gives a client's connection its c->caller, which is freed when the connection closes, and completes REPLY. */
void auth_greet(struct shard *s, struct conn *c, struct msg_hello *reply);

/** True if REQUEST passes the gate (server/shard/gate.h). Otherwise it has been answered. */
MUST_USE bool auth_admit(struct shard *s, struct conn *c, const struct msg *request);

/** Answers OP_AUTH, now or later. */
void auth_serve(struct shard *s, struct conn *c, const struct msg *request);

/** Hands an OP_CATALOG_CHANGE to the core, after replacing its password with a hash. */
void auth_submit_password(struct shard *s, struct conn *c, const struct msg *request);

#endif
