/* SPDX-License-Identifier: Apache-2.0 */
/** What this process uses of the machine. The processes that run scripts do not count. */
#ifndef KV_SERVER_METER_PROCESS_H
#define KV_SERVER_METER_PROCESS_H

#include <stdatomic.h>

#include <sys/types.h>

#include "base/types.h"

/** In bytes; 0 without /proc. */
uint64_t process_resident_size(void);

/** The same for the process PID, which is this one if it is 0. 0 if it has ended. */
uint64_t process_resident_size_of(pid_t pid);

/** The resident size without mapped files, which the kernel can drop. 0 without /proc. */
uint64_t process_private_size(void);

/** It visits each. 0 without /proc; UINT64_MAX if none is left to count them with. */
uint64_t process_open_files(void);

/** Zeroed at first. One thread turns it. */
struct cpu_meter {
	_Atomic uint64_t milli;   /* for any thread: thousandths of one core, in the last window */
	usec_t since_us, used_us; /* private */
};

/** Begins a new window if CLIENT_WINDOW_US have passed. */
void cpu_meter_turn(struct cpu_meter *m, usec_t now_us);

#endif
