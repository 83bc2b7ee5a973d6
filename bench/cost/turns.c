/* SPDX-License-Identifier: Apache-2.0 */
#include "bench/cost/turns.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

enum {
	ALARMS_MAX = 64,
	CHILDREN_MAX = 64,
	WAKE_UPS_PER_TURN_MAX = 64, /* so that time also passes for a thread that polls the clock */
};

/* The protocol with lockstep.py. */
enum order { ORDER_RUN, ORDER_COUNT, ORDER_DUMP };

enum { THREAD_NAME_SIZE = 16 };

struct turn {
	uint64_t now_us, order;
	char hung[THREAD_NAME_SIZE]; /* threads of this name get no turn */
};

struct turn_report {
	uint64_t wake_ups, deadline_us;
};

struct thread {
	struct thread *next; /* in the ring of all threads */
	pthread_t id;
	_Atomic uint32_t may_run; /* a futex */
	void *(*run)(void *);
	void *run_arg;
	bool is_hung;

	/* What it waits for. */
	turns_ready_fn *ready;
	void *ready_arg;
	usec_t deadline_us;
};

struct alarm {
	int fd;
	usec_t due_us;
};

static struct thread main_thread = {.next = &main_thread};
static struct thread *running = &main_thread;
static pid_t ending_thread; /* has handed over, but may still run its destructors; or 0 */

static int conductor_fd = -1;
static usec_t now_us;
static uint64_t wake_ups; /* in this turn */

static struct alarm alarms[ALARMS_MAX];
static size_t alarm_count;

static int child_stat_fds[CHILDREN_MAX];
static size_t child_count;

usec_t turns_now_us(void) { return now_us; }

static void yield_to_kernel(void) { syscall(SYS_sched_yield); }

/* ---- Alarms and child processes ----------------------------------------------------------------------------------- */

void turns_set_alarm(int fd, usec_t due_us)
{
	for (size_t i = 0; i < alarm_count; i++) {
		if (alarms[i].fd == fd) {
			alarms[i] = alarms[--alarm_count];
			break;
		}
	}
	if (due_us == USEC_NEVER)
		return;

	KV_ASSERT(alarm_count < ALARMS_MAX);
	alarms[alarm_count++] = (struct alarm){fd, due_us};
}

static void ring_alarms(void)
{
	for (size_t i = alarm_count; i-- > 0;) {
		if (alarms[i].due_us <= now_us) {
			eventfd_write(alarms[i].fd, 1);
			alarms[i] = alarms[--alarm_count];
		}
	}
}

void turns_adopt(pid_t pid)
{
	char path[32];
	snprintf(path, sizeof path, "/proc/%d/stat", pid);
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	KV_ASSERT(fd >= 0);
	KV_ASSERT(child_count < CHILDREN_MAX);
	child_stat_fds[child_count++] = fd;
}

static bool child_is_busy(int stat_fd)
{
	char text[64] = "";
	if (pread(stat_fd, text, sizeof text - 1, 0) <= 0)
		return false;

	return strstr(text, ") R") || strstr(text, ") D");
}

static void await_children(void)
{
	for (size_t i = 0; i < child_count; i++) {
		while (child_is_busy(child_stat_fds[i]))
			yield_to_kernel();
	}
}

/* ---- The turns of the process ------------------------------------------------------------------------------------- */

static usec_t first_deadline_us(void)
{
	usec_t first_us = main_thread.deadline_us;
	for (const struct thread *t = main_thread.next; t != &main_thread; t = t->next)
		first_us = MIN(first_us, t->is_hung ? USEC_NEVER : t->deadline_us);
	for (size_t i = 0; i < alarm_count; i++)
		first_us = MIN(first_us, alarms[i].due_us);
	return first_us;
}

static void hang_threads(const char *name)
{
	static char hung[THREAD_NAME_SIZE];
	if (memcmp(hung, name, sizeof hung) == 0)
		return;
	memcpy(hung, name, sizeof hung);

	for (struct thread *t = main_thread.next; t != &main_thread; t = t->next) {
		char own[THREAD_NAME_SIZE];
		t->is_hung = pthread_getname_np(t->id, own, sizeof own) == 0 && strncmp(own, hung, sizeof own) == 0;
	}
}

static void begin_turn(void)
{
	struct turn turn;
	if (TEMP_FAILURE_RETRY(read(conductor_fd, &turn, sizeof turn)) != sizeof turn)
		_exit(EXIT_FAILURE);

	KV_ASSERT(turn.now_us >= now_us);
	now_us = turn.now_us;
	wake_ups = 0;
	hang_threads(turn.hung);

	/* Instrumentation begins with collection off, which suits all threads: they are waiting. */
	if (turn.order == ORDER_COUNT) {
		CALLGRIND_START_INSTRUMENTATION;
		CALLGRIND_ZERO_STATS;
	} else if (turn.order == ORDER_DUMP) {
		CALLGRIND_DUMP_STATS;
	}
}

static void end_turn(bool has_work)
{
	const struct turn_report report = {wake_ups, has_work ? now_us : first_deadline_us()};
	if (write(conductor_fd, &report, sizeof report) != sizeof report)
		_exit(EXIT_FAILURE);
}

/** Valgrind's launchers load this library too, and must leave the first turn to the program. */
__attribute__((constructor)) static void join_conductor(void)
{
	const char *fd = getenv("LOCKSTEP_FD"), *program = getenv("LOCKSTEP_PROGRAM");
	KV_ASSERT(fd && program);
	if (strcmp(program, program_invocation_name) != 0)
		return;

	conductor_fd = (int)strtol(fd, NULL, 10);
	begin_turn();
	wake_ups = 1;
}

/* ---- The turns of its threads ------------------------------------------------------------------------------------- */

static bool is_ready(const struct thread *t) { return t->ready && t->ready(t->ready_arg); }

/** The first thread from FIRST on whose wait is over, or NULL. */
static struct thread *find_runnable(struct thread *first)
{
	struct thread *t = first;
	do {
		if (!t->is_hung && (t->deadline_us <= now_us || is_ready(t)))
			return t;
		t = t->next;
	} while (t != first);
	return NULL;
}

static void hand_over(struct thread *first)
{
	await_children();

	struct thread *next;
	for (;;) {
		ring_alarms();
		next = find_runnable(first);
		if (next && wake_ups < WAKE_UPS_PER_TURN_MAX)
			break;
		end_turn(/* has_work= */ next != NULL);
		begin_turn();
	}

	wake_ups++;
	running = next;
	atomic_store(&next->may_run, 1);
	syscall(SYS_futex, &next->may_run, FUTEX_WAKE_PRIVATE, 1);
}

static void take_over(struct thread *self)
{
	while (!atomic_exchange(&self->may_run, 0))
		syscall(SYS_futex, &self->may_run, FUTEX_WAIT_PRIVATE, 0, NULL);
	KV_ASSERT(running == self);

	while (ending_thread != 0 && tgkill(getpid(), ending_thread, 0) == 0)
		yield_to_kernel();
	ending_thread = 0;
}

bool turns_wait(turns_ready_fn *ready, void *arg, usec_t deadline_us)
{
	CALLGRIND_TOGGLE_COLLECT;
	KV_ASSERT(ending_thread == 0);

	struct thread *self = running;
	self->ready = ready;
	self->ready_arg = arg;
	self->deadline_us = deadline_us;

	hand_over(self->next);
	take_over(self);

	bool result = is_ready(self);
	CALLGRIND_TOGGLE_COLLECT;
	return result;
}

static struct thread *thread_before(const struct thread *t)
{
	struct thread *before = &main_thread;
	while (before->next != t)
		before = before->next;
	return before;
}

static void end_thread(void *data)
{
	struct thread *self = data, *next = self->next;
	thread_before(self)->next = next;
	free(self);

	CALLGRIND_TOGGLE_COLLECT;
	ending_thread = gettid();
	hand_over(next);
}

static void *thread_main(void *data)
{
	struct thread *self = data;
	take_over(self);
	CALLGRIND_TOGGLE_COLLECT;

	void *result;
	pthread_cleanup_push(end_thread, self);
	result = self->run(self->run_arg);
	pthread_cleanup_pop(/* execute= */ 1);
	return result;
}

int turns_start_thread(pthread_t *ret, const pthread_attr_t *attributes, void *(*run)(void *), void *arg)
{
	struct thread *t = xmalloc(sizeof *t);
	*t = (struct thread){.next = &main_thread, .run = run, .run_arg = arg};

	__typeof__(pthread_create) *create = dlsym(RTLD_NEXT, "pthread_create");
	int error = create(&t->id, attributes, thread_main, t);
	if (error != 0) {
		free(t);
		return error;
	}

	thread_before(&main_thread)->next = t;
	*ret = t->id;
	return 0;
}

bool turns_has_thread(pthread_t id)
{
	for (const struct thread *t = main_thread.next; t != &main_thread; t = t->next) {
		if (pthread_equal(t->id, id))
			return true;
	}
	return false;
}
