/* SPDX-License-Identifier: Apache-2.0 */
#include "net/transport.h"

#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

static enum transport_result result_of(ssize_t size, size_t *ret_size)
{
	if (size > 0) {
		*ret_size = (size_t)size;
		return TRANSPORT_OK;
	}
	if (size == 0) {
		errno = 0;
		return TRANSPORT_CLOSED;
	}
	if (errno == EAGAIN || errno == EINTR)
		return TRANSPORT_AGAIN;
	return errno == ECONNRESET || errno == EPIPE ? TRANSPORT_CLOSED : TRANSPORT_FAILED;
}

/* One part is the usual case, and the kernel has a shorter way for it: no list to copy, and none of the checks that files need. */
static enum transport_result tcp_read(struct transport *t, const struct iovec *parts, int count, size_t *ret_size)
{
	if (count == 1)
		return result_of(recv(t->fd, parts->iov_base, parts->iov_len, 0), ret_size);
	return result_of(readv(t->fd, parts, count), ret_size);
}

static enum transport_result tcp_write(struct transport *t, const struct iovec *parts, int count, size_t *ret_size)
{
	if (count == 1)
		return result_of(send(t->fd, parts->iov_base, parts->iov_len, MSG_NOSIGNAL), ret_size);
	struct msghdr header = {.msg_iov = (struct iovec *)parts, .msg_iovlen = (size_t)count};
	return result_of(sendmsg(t->fd, &header, MSG_NOSIGNAL), ret_size);
}

static const char *tcp_why(const struct transport *t)
{
	return errno ? strerror(errno) : "closed by the other side";
}

static void tcp_end(struct transport *t)
{
	shutdown(t->fd, SHUT_WR); /* fails only on a broken connection, which the next read reports */
}

static void tcp_close(struct transport *t)
{
	close(t->fd);
	t->fd = -1;
}

static const struct transport_class tcp_class = {
	.read = tcp_read, .write = tcp_write, .why = tcp_why, .end = tcp_end, .close = tcp_close};

void transport_init_tcp(struct transport *t, int fd)
{
	KV_ASSERT(fd >= 0);
	*t = (struct transport){.class = &tcp_class, .fd = fd};
}

bool transport_is_loopback(const struct transport *t)
{
	union {
		struct sockaddr any;
		struct sockaddr_in v4;
		struct sockaddr_in6 v6;
	} peer = {0};
	socklen_t size = sizeof peer;
	if (getpeername(t->fd, &peer.any, &size) != 0)
		return false;
	if (peer.any.sa_family == AF_INET)
		return ntohl(peer.v4.sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
	const struct in6_addr *v6 = &peer.v6.sin6_addr;
	return peer.any.sa_family == AF_INET6 &&
	       (IN6_IS_ADDR_LOOPBACK(v6) || (IN6_IS_ADDR_V4MAPPED(v6) && v6->s6_addr[12] == IN_LOOPBACKNET));
}

size_t transport_unacked_size(const struct transport *t)
{
	int size = 0;
	return ioctl(t->fd, TIOCOUTQ, &size) == 0 ? (size_t)size : 0;
}

size_t transport_unread_size(const struct transport *t)
{
	int size = 0;
	return ioctl(t->fd, FIONREAD, &size) == 0 ? (size_t)size : 0;
}
