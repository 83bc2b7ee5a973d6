/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A cooperative round-robin scheduler with a virtual clock, which makes a program with threads repeatable.
 *
 * What a request costs depends on how many others share its system calls and its commit, and so on the kernel's scheduling. Here
 * only one thread of one process runs at a time, until it waits. The conductor (lockstep.py) gives the processes their turns, and
 * tells them the time, which stands still during a turn.
 *
 * Only the running thread may call these functions, so nothing is locked. The process exits when its conductor has gone, and
 * aborts at a limit. Callgrind does not count the instructions that waiting takes.
 */
#ifndef KV_BENCH_COST_TURNS_H
#define KV_BENCH_COST_TURNS_H

#include <pthread.h>

#include "base/types.h"

/** Microseconds on the virtual monotonic clock. */
usec_t turns_now_us(void);

/** Whether a wait is over. Any thread may ask, so it must change nothing. */
typedef bool turns_ready_fn(void *arg);

/** Lets others run until READY, which may be NULL, or until DEADLINE_US, which may be USEC_NEVER. Returns whether it is ready. */
bool turns_wait(turns_ready_fn *ready, void *arg, usec_t deadline_us);

/** As pthread_create. The thread begins when it gets its turn. */
int turns_start_thread(pthread_t *ret, const pthread_attr_t *attributes, void *(*run)(void *), void *arg);

bool turns_has_thread(pthread_t id);

/** Makes the eventfd FD readable at DUE_US, instead of at the time that it had. USEC_NEVER forgets FD. */
void turns_set_alarm(int fd, usec_t due_us);

/** The child process PID only answers what it is sent. From now on, each wait first lets it finish its answer. */
void turns_adopt(pid_t pid);

#endif
