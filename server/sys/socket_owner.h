/* SPDX-License-Identifier: Apache-2.0 */
/** Which Unix user is at the other end of a TCP connection on this machine, by sock_diag(7). Any thread; never waits. */
#ifndef KV_SERVER_SYS_SOCKET_OWNER_H
#define KV_SERVER_SYS_SOCKET_OWNER_H

#include <sys/types.h>

#include "base/base.h"

/** False if the other end of FD is not an open socket in this network namespace, or the kernel cannot tell. */
MUST_USE bool socket_owner(int fd, uid_t *ret);

#endif
