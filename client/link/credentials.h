/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The user and password of a client, and where a password may be sent. They work on the engine's own copy of the
 * configuration, whose `password` holds what was last read from `password_file`.
 */
#ifndef KV_CLIENT_CREDENTIALS_H
#define KV_CLIENT_CREDENTIALS_H

#include "client/model/options.h"
#include "net/transport.h"
#include "proto/msg.h"

#define PASSWORD_KEPT_BACK                                                                                         \
	"a password is not sent to %.60s without TLS; use TLS, or --insecure if the network is trusted"

/** Checks that the keys fit together and reads the password file. KV_INVALID, KV_IO. */
enum kv_status credentials_load(struct kv_config *config, struct kv_error *err);

/** Reads the file again, so that a new password needs no restart. After an error the last one stays. */
void credentials_refresh(struct kv_config *config);

/** True if T is encrypted or loopback, or the network was declared trusted. */
bool credentials_may_travel(const struct kv_config *config, const struct transport *t);

/** True if the node that sent HELLO takes passwords. One that does not has no users. */
bool credentials_are_taken(const struct msg_hello *hello);

#endif
