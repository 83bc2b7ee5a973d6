/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Replaces the functions of glibc that wait, read a clock or draw entropy, so that an unmodified program runs under turns.h.
 * A program that blocks in any other function never ends its turn, which lockstep.py reports.
 */
#undef _FORTIFY_SOURCE /* it defines some of these functions */

#include <dlfcn.h>
#include <errno.h>
#include <poll.h>
#include <semaphore.h>
#include <spawn.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "base/ilist.h"
#include "base/rng.h"
#include "bench/cost/turns.h"

#define REPLACES       __attribute__((visibility("default")))
#define ORIGINAL(name) ((__typeof__(name) *)dlsym(RTLD_NEXT, #name))

/* The wall clock is ahead of the monotonic one by this much, so the size of a deadline tells its clock. */
#define WALL_AHEAD_US (1800000000 * USEC_PER_SEC)

enum { NSEC_PER_USEC = 1000 };

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): glibc's names are reserved */

/* ---- Clocks and entropy ------------------------------------------------------------------------------------------- */

static usec_t span_us(const struct timespec *span)
{
	return (usec_t)span->tv_sec * USEC_PER_SEC + ((usec_t)span->tv_nsec + NSEC_PER_USEC - 1) / NSEC_PER_USEC;
}

static usec_t deadline_at(const struct timespec *at) { return span_us(at) % WALL_AHEAD_US; }

static usec_t deadline_after(int timeout_ms)
{
	return timeout_ms < 0 ? USEC_NEVER : turns_now_us() + (usec_t)timeout_ms * USEC_PER_MSEC;
}

static usec_t read_clock(clockid_t clock)
{
	switch (clock) {
	case CLOCK_REALTIME:
	case CLOCK_REALTIME_COARSE:
		return turns_now_us() + WALL_AHEAD_US;
	case CLOCK_MONOTONIC:
	case CLOCK_MONOTONIC_COARSE:
	case CLOCK_BOOTTIME:
		return turns_now_us();
	default:
		return 0; /* computing takes no time */
	}
}

REPLACES int clock_gettime(clockid_t clock, struct timespec *ret)
{
	usec_t us = read_clock(clock);
	*ret = (struct timespec){(time_t)(us / USEC_PER_SEC), (long)(us % USEC_PER_SEC) * NSEC_PER_USEC};
	return 0;
}

REPLACES int gettimeofday(struct timeval *ret, void *zone)
{
	usec_t us = read_clock(CLOCK_REALTIME);
	*ret = (struct timeval){(time_t)(us / USEC_PER_SEC), (suseconds_t)(us % USEC_PER_SEC)};
	return 0;
}

REPLACES time_t time(time_t *ret)
{
	time_t seconds = (time_t)(read_clock(CLOCK_REALTIME) / USEC_PER_SEC);
	if (ret)
		*ret = seconds;
	return seconds;
}

REPLACES int getrusage(__rusage_who_t who, struct rusage *ret)
{
	memset(ret, 0, sizeof *ret);
	return 0;
}

REPLACES ssize_t getrandom(void *ret, size_t size, unsigned flags)
{
	static struct rng rng;
	static bool seeded;
	if (!seeded) {
		const char *seed = getenv("LOCKSTEP_SEED");
		KV_ASSERT(seed);
		rng_init(&rng, strtoull(seed, NULL, 10));
		seeded = true;
	}

	for (size_t i = 0; i < size; i++)
		((uint8_t *)ret)[i] = (uint8_t)rng_next(&rng);
	return (ssize_t)size;
}

/* ---- Sleeping ----------------------------------------------------------------------------------------------------- */

static int sleep_us(usec_t us)
{
	turns_wait(NULL, NULL, turns_now_us() + us);
	return 0;
}

REPLACES int nanosleep(const struct timespec *span, struct timespec *ret_left) { return sleep_us(span_us(span)); }

REPLACES int usleep(useconds_t us) { return sleep_us(us); }

REPLACES int sched_yield(void) { return sleep_us(0); }

/* Nothing here needs to survive a power cut, so a sync only takes the time of LOCKSTEP_SYNC_US. */
static usec_t sync_us;

__attribute__((constructor)) static void read_sync_time(void)
{
	const char *text = getenv("LOCKSTEP_SYNC_US");
	sync_us = text ? strtoull(text, NULL, 10) : 0;
}

REPLACES int fsync(int fd) { return 0; }

REPLACES int fdatasync(int fd) { return sync_us > 0 ? sleep_us(sync_us) : 0; }

/* ---- Descriptors -------------------------------------------------------------------------------------------------- */

struct poll_set {
	struct pollfd *fds;
	nfds_t count;
};

static int poll_now(const struct poll_set *set) { return ppoll(set->fds, set->count, &(struct timespec){0}, NULL); }

static bool has_events(void *set) { return poll_now(set) > 0; }

REPLACES int poll(struct pollfd *fds, nfds_t count, int timeout_ms)
{
	struct poll_set set = {fds, count};
	if (timeout_ms != 0)
		turns_wait(has_events, &set, deadline_after(timeout_ms));
	return poll_now(&set);
}

REPLACES int epoll_wait(int fd, struct epoll_event *ret, int count, int timeout_ms)
{
	struct poll_set set = {&(struct pollfd){.fd = fd, .events = POLLIN}, 1};
	turns_wait(has_events, &set, deadline_after(timeout_ms));
	return epoll_pwait(fd, ret, count, 0, NULL);
}

REPLACES int timerfd_create(int clock, int flags) { return eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC); }

REPLACES int timerfd_settime(int fd, int flags, const struct itimerspec *timer, struct itimerspec *ret_old)
{
	KV_ASSERT(span_us(&timer->it_interval) == 0);
	KV_ASSERT(!ret_old);

	eventfd_t forgotten;
	eventfd_read(fd, &forgotten);

	if (span_us(&timer->it_value) == 0)
		turns_set_alarm(fd, USEC_NEVER);
	else if (flags & TFD_TIMER_ABSTIME)
		turns_set_alarm(fd, deadline_at(&timer->it_value));
	else
		turns_set_alarm(fd, turns_now_us() + span_us(&timer->it_value));
	return 0;
}

REPLACES int close(int fd)
{
	turns_set_alarm(fd, USEC_NEVER);
	return (int)syscall(SYS_close, fd);
}

/* ---- Threads and processes ---------------------------------------------------------------------------------------- */

REPLACES int pthread_create(pthread_t *ret, const pthread_attr_t *attributes, void *(*run)(void *), void *arg)
{
	return turns_start_thread(ret, attributes, run, arg);
}

static bool has_ended(void *id) { return !turns_has_thread(*(pthread_t *)id); }

REPLACES int pthread_join(pthread_t id, void **ret)
{
	turns_wait(has_ended, &id, USEC_NEVER);
	return ORIGINAL(pthread_join)(id, ret);
}

REPLACES int posix_spawn(pid_t *ret, const char *path, const posix_spawn_file_actions_t *actions,
			 const posix_spawnattr_t *attributes, char *const argv[], char *const environment[])
{
	int error = ORIGINAL(posix_spawn)(ret, path, actions, attributes, argv, environment);
	if (error == 0)
		turns_adopt(*ret);
	return error;
}

/* ---- Mutexes and semaphores --------------------------------------------------------------------------------------- */

static bool is_unlocked(void *mutex) { return ((pthread_mutex_t *)mutex)->__data.__lock == 0; }

REPLACES int pthread_mutex_lock(pthread_mutex_t *mutex)
{
	int error;
	while ((error = pthread_mutex_trylock(mutex)) == EBUSY)
		turns_wait(is_unlocked, mutex, USEC_NEVER);
	return error;
}

static bool is_posted(void *semaphore)
{
	int value;
	return sem_getvalue(semaphore, &value) == 0 && value > 0;
}

static int await_post(sem_t *semaphore, usec_t deadline_us)
{
	if (turns_wait(is_posted, semaphore, deadline_us))
		return sem_trywait(semaphore);

	errno = ETIMEDOUT;
	return -1;
}

REPLACES int sem_wait(sem_t *semaphore) { return await_post(semaphore, USEC_NEVER); }

REPLACES int sem_clockwait(sem_t *semaphore, clockid_t clock, const struct timespec *until)
{
	return await_post(semaphore, deadline_at(until));
}

/* ---- Condition variables ------------------------------------------------------------------------------------------ */

struct sleeper {
	struct ilink link;
	pthread_cond_t *condition; /* NULL once it is signalled */
};

static struct ilist sleepers = {{&sleepers.head, &sleepers.head}}; /* the oldest first */

static bool is_signalled(void *sleeper) { return !((struct sleeper *)sleeper)->condition; }

static int await_signal(pthread_cond_t *condition, pthread_mutex_t *mutex, usec_t deadline_us)
{
	struct sleeper self = {.condition = condition};
	ilist_push_back(&sleepers, &self.link);
	pthread_mutex_unlock(mutex);

	bool signalled = turns_wait(is_signalled, &self, deadline_us);

	ilist_remove(&self.link);
	pthread_mutex_lock(mutex);
	return signalled ? 0 : ETIMEDOUT;
}

static int signal_up_to(const pthread_cond_t *condition, size_t count)
{
	for (struct ilink *link = ilist_first(&sleepers); link && count > 0; link = ilist_next(&sleepers, link)) {
		struct sleeper *sleeper = container_of(link, struct sleeper, link);
		if (sleeper->condition == condition) {
			sleeper->condition = NULL;
			count--;
		}
	}
	return 0;
}

REPLACES int pthread_cond_signal(pthread_cond_t *condition) { return signal_up_to(condition, 1); }

REPLACES int pthread_cond_broadcast(pthread_cond_t *condition) { return signal_up_to(condition, SIZE_MAX); }

REPLACES int pthread_cond_wait(pthread_cond_t *condition, pthread_mutex_t *mutex)
{
	return await_signal(condition, mutex, USEC_NEVER);
}

REPLACES int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *until)
{
	return await_signal(condition, mutex, deadline_at(until));
}

REPLACES int pthread_cond_clockwait(pthread_cond_t *condition, pthread_mutex_t *mutex, clockid_t clock,
				    const struct timespec *until)
{
	return await_signal(condition, mutex, deadline_at(until));
}

/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
