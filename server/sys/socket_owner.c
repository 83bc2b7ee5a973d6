/* SPDX-License-Identifier: Apache-2.0 */
#include "server/sys/socket_owner.h"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

union endpoint {
	struct sockaddr any;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

struct socket_owner_question {
	struct nlmsghdr header;
	struct inet_diag_req_v2 body;
};

struct socket_owner_answer {
	struct nlmsghdr header;
	struct inet_diag_msg body;
};

static void copy_endpoint(const union endpoint *from, __be16 *ret_port, __be32 ret_address[4])
{
	if (from->any.sa_family == AF_INET) {
		*ret_port = from->v4.sin_port;
		ret_address[0] = from->v4.sin_addr.s_addr;
	} else {
		*ret_port = from->v6.sin6_port;
		memcpy(ret_address, &from->v6.sin6_addr, sizeof from->v6.sin6_addr);
	}
}

/* The kernel has queued its answer when send returns. The attributes behind the body are cut off. */
static bool ask(const struct socket_owner_question *question, struct socket_owner_answer *ret)
{
	int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG);
	if (fd < 0)
		return false;
	bool answered = send(fd, question, sizeof *question, 0) == (ssize_t)sizeof *question &&
			recv(fd, ret, sizeof *ret, 0) == (ssize_t)sizeof *ret;
	close(fd);
	return answered && ret->header.nlmsg_type == SOCK_DIAG_BY_FAMILY;
}

bool socket_owner(int fd, uid_t *ret)
{
	union endpoint ours = {0}, theirs = {0};
	socklen_t our_size = sizeof ours, their_size = sizeof theirs;
	if (getsockname(fd, &ours.any, &our_size) != 0 || getpeername(fd, &theirs.any, &their_size) != 0 ||
	    (theirs.any.sa_family != AF_INET && theirs.any.sa_family != AF_INET6))
		return false;
	struct socket_owner_question question = {
		.header = {.nlmsg_len = sizeof question,
			   .nlmsg_type = SOCK_DIAG_BY_FAMILY,
			   .nlmsg_flags = NLM_F_REQUEST},
		.body = {.sdiag_family = (uint8_t)theirs.any.sa_family,
			 .sdiag_protocol = IPPROTO_TCP,
			 .id.idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}},
	};
	copy_endpoint(&theirs, &question.body.id.idiag_sport, question.body.id.idiag_src);
	copy_endpoint(&ours, &question.body.id.idiag_dport, question.body.id.idiag_dst);
	struct socket_owner_answer answer = {0};
	/* Without a match the kernel answers with a listener, and it reports a socket that was closed as root's. */
	if (!ask(&question, &answer) || answer.body.idiag_state != TCP_ESTABLISHED || answer.body.idiag_inode == 0)
		return false;
	*ret = answer.body.idiag_uid;
	return true;
}
