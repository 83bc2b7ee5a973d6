/* SPDX-License-Identifier: Apache-2.0 */
/* Linked into kvctl with --wrap, so that it takes nodes on loopback for nodes on another machine. */
#include "base/base.h"

struct transport;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker chooses the name */
bool __wrap_transport_is_loopback(const struct transport *t);
bool __wrap_transport_is_loopback(const struct transport *t) { return false; }
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
