/* SPDX-License-Identifier: Apache-2.0 */
/** The names that peers and clients look for in this node's certificate. Any thread; no I/O. */
#ifndef KV_SERVER_SHARD_OWN_NAMES_H
#define KV_SERVER_SHARD_OWN_NAMES_H

#include "net/tls.h"
#include "proto/msg.h"
#include "server/config/config.h"

/** With the configuration C. Peers go by the name that MAP has for SELF. MAP is NULL, and SELF may be, outside a cluster. */
struct tls_node own_names(const struct config *c, const struct map_desc *map, const struct uuid *self);

#endif
