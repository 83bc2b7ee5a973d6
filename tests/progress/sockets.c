/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Sends the TCP connections of an unmodified program through the simulated network (network.py). It is preloaded with
 * bench/cost/preload.c.
 *
 * The kernel's TCP has timers in real time, so each socket becomes a Unix socket. A port is a file in the parent of the working
 * directory. A connection goes to the file `switch` in the working directory, and begins with the port that it wants.
 */
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/base.h"

#define REPLACES __attribute__((visibility("default")))

enum { DESCRIPTORS_MAX = 4096 };

static in_port_t bound_ports[DESCRIPTORS_MAX]; /* in network order */

static struct sockaddr_un file_of(in_port_t port)
{
	struct sockaddr_un file = {.sun_family = AF_UNIX};
	snprintf(file.sun_path, sizeof file.sun_path, "../%u", ntohs(port));
	return file;
}

static int report_loopback(in_port_t port, struct sockaddr_in *ret, socklen_t *ret_size)
{
	*ret = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = port, .sin_addr = {htonl(INADDR_LOOPBACK)}};
	*ret_size = sizeof *ret;
	return 0;
}

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): glibc's names are reserved */

REPLACES int socket(int family, int type, int protocol)
{
	if (family == AF_INET)
		return (int)syscall(SYS_socket, AF_UNIX, type, 0);

	errno = EAFNOSUPPORT;
	return -1;
}

REPLACES int bind(int fd, __CONST_SOCKADDR_ARG address, socklen_t size)
{
	KV_ASSERT(fd < DESCRIPTORS_MAX);
	bound_ports[fd] = address.__sockaddr_in__->sin_port;

	const struct sockaddr_un file = file_of(bound_ports[fd]);
	return (int)syscall(SYS_bind, fd, &file, sizeof file);
}

REPLACES int connect(int fd, __CONST_SOCKADDR_ARG address, socklen_t size)
{
	in_port_t port = address.__sockaddr_in__->sin_port;
	const struct sockaddr_un file = file_of(port), hub = {AF_UNIX, "switch"};
	if (access(file.sun_path, F_OK) != 0) {
		errno = ECONNREFUSED;
		return -1;
	}

	if (syscall(SYS_connect, fd, &hub, sizeof hub) != 0)
		return -1;
	return write(fd, &port, sizeof port) == sizeof port ? 0 : -1;
}

REPLACES int setsockopt(int fd, int level, int name, const void *value, socklen_t size) { return 0; }

REPLACES int getsockname(int fd, __SOCKADDR_ARG ret, socklen_t *ret_size)
{
	KV_ASSERT(fd < DESCRIPTORS_MAX);
	return report_loopback(bound_ports[fd], ret.__sockaddr_in__, ret_size);
}

REPLACES int getpeername(int fd, __SOCKADDR_ARG ret, socklen_t *ret_size)
{
	return report_loopback(htons((uint16_t)fd), ret.__sockaddr_in__, ret_size);
}

/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
