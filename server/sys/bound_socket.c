/* SPDX-License-Identifier: Apache-2.0 */
#include "server/sys/bound_socket.h"

#include <errno.h>
#include <netinet/in.h>
#include <unistd.h>

enum kv_status bound_socket_resolve(const char *text, uint16_t port, struct address *ret, struct error *err)
{
	enum kv_status status = address_resolve(slice_str(text), /* numeric_only= */ false, ret, err);
	if (status == KV_OK && address_port(ret) == 0)
		address_set_port(ret, port);
	return status;
}

/** [::] stands for every address of both families. On a kernel without IPv6, *ADDRESS becomes 0.0.0.0. -1 with errno after an error. */
static int open_socket(struct address *address)
{
	const int type = SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC;
	int fd = socket(address->storage.ss_family, type, 0);
	if (address->storage.ss_family != AF_INET6 || !address_is_any(address))
		return fd;

	if (fd < 0 && errno == EAFNOSUPPORT) {
		uint16_t port = address_port(address);
		*address = (struct address){.storage.ss_family = AF_INET, .size = sizeof(struct sockaddr_in)};
		address_set_port(address, port);
		return socket(AF_INET, type, 0);
	}

	if (fd >= 0)
		setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, sizeof(int));
	return fd;
}

int bound_socket_open(struct address *address)
{
	int fd = open_socket(address);
	if (fd < 0)
		return -1;

	if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0 &&
	    bind(fd, (const struct sockaddr *)&address->storage, address->size) == 0)
		return fd;

	int failure = errno;
	close(fd);
	errno = failure;
	return -1;
}

enum kv_status bound_socket_explain(const struct address *address, int failure, struct error *err)
{
	char shown[ADDRESS_TEXT_SIZE];
	address_format(address, shown);
	return error_set(err, KV_UNAVAILABLE, "cannot listen on %s: %s%s", shown, strerror(failure),
			 failure == EADDRINUSE ? "; stop the process that holds it or choose another port" : "");
}

/** [::] covers both families, and 0.0.0.0 only its own. */
static bool covers(const struct address *wide, const struct address *other)
{
	if (!address_is_any(wide))
		return false;
	return wide->storage.ss_family == AF_INET6 || other->storage.ss_family == AF_INET;
}

bool bound_socket_overlaps(const struct address *a, const struct address *b)
{
	if (address_port(a) == 0 || address_port(a) != address_port(b))
		return false;
	if (covers(a, b) || covers(b, a))
		return true;

	char a_text[ADDRESS_TEXT_SIZE], b_text[ADDRESS_TEXT_SIZE];
	address_format(a, a_text);
	address_format(b, b_text);
	return strcmp(a_text, b_text) == 0;
}
