/* SPDX-License-Identifier: Apache-2.0 */
/** A TCP socket that has its address, but does not listen yet. Until it does, it keeps no other kvd from the port. Any thread. */
#ifndef KV_SERVER_SYS_BOUND_SOCKET_H
#define KV_SERVER_SYS_BOUND_SOCKET_H

#include "server/sys/address.h"

/** The address of TEXT, with PORT in place of a port 0. May wait for a name. Fails as address_resolve does. */
enum kv_status bound_socket_resolve(const char *text, uint16_t port, struct address *ret, struct error *err);

/** The descriptor, or -1 with errno. On a kernel without IPv6, an *ADDRESS of [::] becomes 0.0.0.0. */
MUST_USE int bound_socket_open(struct address *address);

/** Says in ERR that the errno FAILURE keeps kvd from listening on ADDRESS. Returns KV_UNAVAILABLE. */
enum kv_status bound_socket_explain(const struct address *address, int failure, struct error *err);

/** True if a listener on A and one on B exclude each other. */
bool bound_socket_overlaps(const struct address *a, const struct address *b);

#endif
