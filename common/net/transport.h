/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Bytes in and out of one connected socket, without waiting: what lies between a connection and its file descriptor.
 *
 * A connection knows only this interface, so that an encrypted transport (net/tls.h) takes the plain one's place. One owner,
 * on its loop's thread.
 */
#ifndef KV_NET_TRANSPORT_H
#define KV_NET_TRANSPORT_H

#include <sys/uio.h>

#include "base/base.h"

enum transport_result {
	TRANSPORT_OK,     /* some bytes went through */
	TRANSPORT_AGAIN,  /* none can for now: wait for the descriptor */
	TRANSPORT_CLOSED, /* the other side ended the stream */
	TRANSPORT_FAILED, /* broken */
};

struct transport;

struct transport_class {
	enum transport_result (*read)(struct transport *t, const struct iovec *parts, int count, size_t *ret_size);
	enum transport_result (*write)(struct transport *t, const struct iovec *parts, int count, size_t *ret_size);
	const char *(*why)(const struct transport *t);
	void (*end)(struct transport *t);
	void (*close)(struct transport *t);
};

struct transport {
	const struct transport_class *class;
	int fd;               /* read-only: the socket, for the event loop to watch */
	struct tls_link *tls; /* NULL: not encrypted */
};

/* So much room a read has at least: what is encrypted arrives in records and is taken out as a whole. */
#define TRANSPORT_ROOM_MIN ((size_t)48 << 10)

/** True if the other side of the socket has a loopback address. */
bool transport_is_loopback(const struct transport *t);

/** Plain TCP over FD, a non-blocking socket that now belongs to the transport. */
void transport_init_tcp(struct transport *t, int fd);

/**
 * Fills the parts, which with TLS have TRANSPORT_ROOM_MIN bytes together, in order. *ret_size is set with TRANSPORT_OK only and is
 * at least 1 then.
 */
static inline enum transport_result transport_read(struct transport *t, const struct iovec *parts, int count,
						   size_t *ret_size)
{
	return t->class->read(t, parts, count, ret_size);
}

/** Sends from the parts in order, perhaps not all of them. */
static inline enum transport_result transport_write(struct transport *t, const struct iovec *parts, int count,
						    size_t *ret_size)
{
	return t->class->write(t, parts, count, ret_size);
}

/** After TRANSPORT_CLOSED or TRANSPORT_FAILED, before any other call: the reason, after "...: ". */
static inline const char *transport_why(const struct transport *t) { return t->class->why(t); }

/** Tells the other side that nothing more will be sent; reading goes on. */
static inline void transport_end(struct transport *t) { t->class->end(t); }

/** Closes the descriptor. Accepts a zeroed or closed transport. */
static inline void transport_close(struct transport *t)
{
	if (t->class)
		t->class->close(t);
	t->class = NULL;
}

/** The bytes in the socket that the other side has not acknowledged; 0 if that is unknown. Asks the kernel. */
size_t transport_unacked_size(const struct transport *t);

/** The same for the bytes that have arrived and have not been read. */
size_t transport_unread_size(const struct transport *t);

#endif
