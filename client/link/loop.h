/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The event loop of a client: the program's libevent loop, or an epoll instance of its own.
 *
 * The library makes no libevent loop itself, because event_base_new ends the process when it gets no descriptor. So libevent
 * is called only in a program that uses it too.
 *
 * A loop has sources, which are descriptors, and one timer. It owns neither the sources nor their descriptors. Callbacks
 * cannot be cancelled (base/cancel.h). Only the loop's thread calls in, unless the loop does not run.
 */
#ifndef KV_CLIENT_LINK_LOOP_H
#define KV_CLIENT_LINK_LOOP_H

#include <sys/epoll.h>

#include "base/types.h"

struct event;
struct event_base;

enum { CLIENT_LOOP_BATCH = 64 };

/** The owner sets the first three fields, and zeroes the rest. */
struct loop_source {
	void (*on_readable)(void *arg); /* for as long as it is */
	void (*on_writable)(void *arg); /* once for each client_loop_want */
	void *arg;

	int fd;
	bool added;
	uint32_t wanted; /* read-only: EPOLLIN and EPOLLOUT */
	struct event *readable, *writable;
};

/** Zeroed, it is closed. All private. */
struct client_loop {
	struct event_base *base; /* the program's */
	bool polls;              /* it has epoll_fd and timer.fd */
	bool stopped;
	int epoll_fd;
	struct loop_source timer;
	struct epoll_event batch[CLIENT_LOOP_BATCH];
	int batch_count;
};

/** Uses BASE, unless that is NULL. False: errno says why, and the loop is closed. */
MUST_USE bool client_loop_open(struct client_loop *loop, struct event_base *base, void (*on_timer)(void *arg),
			       void *arg);
void client_loop_close(struct client_loop *loop);

/** In a child, inside fork(): leaves the parent's epoll instance, so that removing a source cannot affect the parent. */
void client_loop_disown(struct client_loop *loop);

/** The same for the program's loop, later. False: libevent has failed. */
MUST_USE bool client_loop_reinit(struct event_base *base);

/** Starts to wait for EVENTS on FD. False: errno says why, and S was not added. */
MUST_USE bool client_loop_add(struct client_loop *loop, struct loop_source *s, int fd, uint32_t events);
void client_loop_want(struct client_loop *loop, struct loop_source *s, uint32_t events);

/** Before the descriptor is closed. No callback of S runs afterwards. S need not have been added. */
void client_loop_remove(struct client_loop *loop, struct loop_source *s);

/** The timer fires once, after WAIT_US, and after the sources that are ready by then. */
void client_loop_set_timer(struct client_loop *loop, usec_t wait_us);

/** Runs a loop without a base until a callback stops it. */
void client_loop_run(struct client_loop *loop);
static inline void client_loop_stop(struct client_loop *loop) { loop->stopped = true; }

#endif
