/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Clients across fork(). A child inherits a client without its I/O thread, with the parent's sockets, TLS sessions and request
 * IDs, and with locks in whatever state other threads had them. Using any of these would hang, corrupt the parent's streams, or
 * make two writes count as one.
 *
 * pthread_atfork handlers hold every client still while the process is copied. In the child they only let go of the parent's
 * descriptors and mark the client as inherited, which keeps fork and exec cheap. The first use then restarts it with new request
 * IDs, new connections and a new thread. It keeps its configuration, certificates, cluster map, clock and sessions. Requests
 * that were in flight belong to the parent; the child forgets them without touching their memory.
 *
 * Lock order: the list of clients, an engine's turn_lock, its lock, the locks of sessions. Any thread.
 */
#ifndef KV_CLIENT_FORK_H
#define KV_CLIENT_FORK_H

#include "client/engine/engine.h"

/** E is looked after from now on, until fork_unwatch. */
void fork_watch(struct engine *e);
void fork_unwatch(struct engine *e);

/** Differs between a parent and its child: tells code that has called the program that it goes on in a new process. */
unsigned fork_generation(void);

/** Restarts the client of E if it is inherited. After an error, such as KV_OVERLOADED, the next call tries again. */
enum kv_status fork_resume(struct engine *e, struct kv_error *err);

#endif
