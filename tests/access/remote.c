/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Linked into kvctl with --wrap, so that it takes nodes on loopback for nodes on another machine. It replaces a function of libc,
 * because link-time optimization resolves calls of our own before the linker can wrap them.
 */
#include <netinet/in.h>
#include <string.h>

#include "base/base.h"

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker chooses the name */
int __wrap_getpeername(int fd, struct sockaddr *address, socklen_t *size);
__attribute__((used)) int __wrap_getpeername(int fd, struct sockaddr *address, socklen_t *size)
{
	const struct sockaddr_in far = {.sin_family = AF_INET,
					.sin_addr.s_addr = htonl(0xC0000201)}; /* 192.0.2.1 */
	KV_ASSERT(*size >= sizeof far);
	memcpy(address, &far, sizeof far);
	*size = sizeof far;
	return 0;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
