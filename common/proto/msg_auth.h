/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The message by which a client logs in. Included by proto/msg.h.
 */
#ifndef KV_PROTO_MSG_AUTH_H
#define KV_PROTO_MSG_AUTH_H

#include "proto/msg_types.h"

/** What a node that accepts passwords lists in the auth_mechanisms of its HELLO. */
#define AUTH_MECHANISM_PASSWORD "password"

#define AUTH_ROLES_SIZE_MAX ((size_t)(USER_ROLES_MAX + 2) * (NAME_SIZE_MAX + 1))

/** OP_AUTH and its reply. A request without a user only asks who the connection is. */
struct msg_auth {
	struct slice user; /* reply: who the connection is now; empty: anonymous */
	struct slice password;
	/* reply */
	enum kv_status status;
	struct slice message;
	uint32_t retry_after_ms;
	bool enabled;        /* users are enabled in the cluster */
	bool by_certificate; /* the user is the name in the client's certificate */
	struct slice roles;  /* of the user, separated by spaces */
};

#endif
