/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Takes from the calling process everything but computing, memory and the descriptors that it already has: resource
 * limits, no_new_privs, and a seccomp filter that lists the allowed system calls. Opening a file or a socket fails with
 * EPERM, and other calls that are not listed with ENOSYS. An attempt to run code or to reach another process kills it. It also dies
 * with the thread that started it.
 */
#ifndef KV_SERVER_SCRIPT_CONFINE_H
#define KV_SERVER_SCRIPT_CONFINE_H

#include "base/base.h"

/**
 * For a process with one thread. Returns NULL once it has seen that a file and a socket cannot be opened. Otherwise it
 * returns the step that failed, with errno set, and the process must run no script.
 */
MUST_USE const char *confine_process(void);

#endif
