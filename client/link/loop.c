/* SPDX-License-Identifier: Apache-2.0 */
#include "client/link/loop.h"

#include <errno.h>
#include <event2/event.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "base/cancel.h"

/* ---- In the program's loop ---- */

static void on_event(evutil_socket_t fd, short what, void *arg)
{
	CANCEL_POSTPONED;
	struct loop_source *s = arg;
	if (what & EV_WRITE) {
		s->wanted &= ~(uint32_t)EPOLLOUT;
		s->on_writable(s->arg);
	} else {
		s->on_readable(s->arg);
	}
}

static bool add_events(struct loop_source *s, uint32_t events)
{
	return (!(events & EPOLLIN) || event_add(s->readable, NULL) == 0) &&
	       (!(events & EPOLLOUT) || event_add(s->writable, NULL) == 0);
}

static void free_events(struct loop_source *s)
{
	if (s->readable)
		event_free(TAKE_PTR(s->readable));
	if (s->writable)
		event_free(TAKE_PTR(s->writable));
}

bool client_loop_reinit(struct event_base *base) { return event_reinit(base) == 0; }

/* ---- In its own ---- */

static bool control(const struct client_loop *loop, int operation, struct loop_source *s)
{
	return epoll_ctl(loop->epoll_fd, operation, s->fd,
			 &(struct epoll_event){.events = s->wanted, .data.ptr = s}) == 0;
}

static void dispatch(struct client_loop *loop, const struct epoll_event *ready)
{
	struct loop_source *s = ready->data.ptr;
	uint32_t events = s->wanted & (ready->events & (EPOLLERR | EPOLLHUP) ? UINT32_MAX : ready->events);
	if (events & EPOLLIN)
		s->on_readable(s->arg);
	if (events & EPOLLOUT && ready->data.ptr && !loop->stopped) {
		s->wanted &= ~(uint32_t)EPOLLOUT;
		control(loop, EPOLL_CTL_MOD, s);
		s->on_writable(s->arg);
	}
}

void client_loop_run(struct client_loop *loop)
{
	KV_ASSERT(loop->polls);
	while (!loop->stopped) {
		bool due = false;
		loop->batch_count = epoll_wait(loop->epoll_fd, loop->batch, CLIENT_LOOP_BATCH, -1);
		KV_ASSERT(loop->batch_count >= 0 || errno == EINTR);
		for (int i = 0; i < loop->batch_count && !loop->stopped; i++) {
			if (loop->batch[i].data.ptr == &loop->timer)
				due = true;
			else if (loop->batch[i].data.ptr)
				dispatch(loop, &loop->batch[i]);
		}
		if (due && !loop->stopped)
			loop->timer.on_readable(loop->timer.arg);
	}
}

void client_loop_disown(struct client_loop *loop)
{
	if (!loop->polls)
		return;
	close(loop->epoll_fd);
	if (loop->timer.fd >= 0)
		close(loop->timer.fd);
	loop->polls = false;
}

/* ---- In either ---- */

bool client_loop_open(struct client_loop *loop, struct event_base *base, void (*on_timer)(void *arg), void *arg)
{
	*loop = (struct client_loop){.base = base, .timer = {.on_readable = on_timer, .arg = arg, .fd = -1}};
	if (base) {
		loop->timer.readable = evtimer_new(base, on_event, &loop->timer);
		return loop->timer.readable != NULL;
	}
	loop->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	loop->polls = loop->epoll_fd >= 0;
	int fd = loop->polls ? timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC) : -1;
	/* Edge-triggered, so it need not be read. */
	if (fd >= 0 && client_loop_add(loop, &loop->timer, fd, EPOLLIN | EPOLLET))
		return true;
	client_loop_close(loop);
	return false;
}

void client_loop_close(struct client_loop *loop)
{
	free_events(&loop->timer);
	client_loop_disown(loop);
}

bool client_loop_add(struct client_loop *loop, struct loop_source *s, int fd, uint32_t events)
{
	KV_ASSERT(!s->added && fd >= 0);
	s->fd = fd;
	s->wanted = events;
	if (loop->base) {
		s->readable = event_new(loop->base, fd, EV_READ | EV_PERSIST, on_event, s);
		s->writable = event_new(loop->base, fd, EV_WRITE, on_event, s);
		s->added = s->readable && s->writable && add_events(s, events);
	} else {
		s->added = control(loop, EPOLL_CTL_ADD, s);
	}
	if (!s->added)
		free_events(s);
	return s->added;
}

/* If this fails, the connection falls silent, and its link notices that. */
void client_loop_want(struct client_loop *loop, struct loop_source *s, uint32_t events)
{
	KV_ASSERT(s->added);
	s->wanted |= events;
	if (loop->base)
		add_events(s, events);
	else
		control(loop, EPOLL_CTL_MOD, s);
}

void client_loop_remove(struct client_loop *loop, struct loop_source *s)
{
	free_events(s);
	if (s->added && loop->polls)
		control(loop, EPOLL_CTL_DEL, s);
	/* In a child the batch is the parent's, which may have been half written. */
	for (int i = 0; loop->polls && i < loop->batch_count; i++) {
		if (loop->batch[i].data.ptr == s)
			loop->batch[i].data.ptr = NULL;
	}
	s->added = false;
	s->wanted = 0;
}

void client_loop_set_timer(struct client_loop *loop, usec_t wait_us)
{
	const struct timeval wait = {(time_t)(wait_us / USEC_PER_SEC), (suseconds_t)(wait_us % USEC_PER_SEC)};
	const struct itimerspec once = {.it_value = {wait.tv_sec, wait.tv_usec * 1000 + 1}}; /* 0 would disarm it */
	if (loop->base)
		event_add(loop->timer.readable, &wait);
	else
		timerfd_settime(loop->timer.fd, 0, &once, NULL);
}
