/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Runs the functions of kv_work_async, each on a thread of its own.
 *
 * Scans, recipes and administrative calls are sequences of blocking requests. A thread lets an event loop use all of them, with no
 * second implementation. It is not a pool: a function may wait for a lock that a later one is to release.
 *
 * The engine owns a work from work_start until its callback. When the function has returned, the work completes as a request does.
 */
#ifndef KV_CLIENT_WORK_H
#define KV_CLIENT_WORK_H

#include "client/engine/engine.h"

/** Any thread. CLIENT, whose engine is E, is only passed on. After KV_CLOSED or KV_OVERLOADED neither function runs. */
enum kv_status work_start(struct engine *e, struct kv_client *client, kv_work_fn function, kv_callback callback,
			  void *arg, struct kv_error *err);

/** In a turn: moves the works whose functions have returned to the engine's finished requests. */
void work_collect(struct engine *e);

/** Waits until every function has returned. E is closing and has no request left, and the caller holds none of its locks. */
void work_await(struct engine *e);

#endif
