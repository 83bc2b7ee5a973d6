/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Watches the keys of the load of kvctl verify, and checks the events with verify/check_watch.h.
 *
 * One watcher follows the registers from the start, and now and then restarts from an earlier cursor, as a consumer does after
 * a crash. The other starts later, with the initial state of the keys that get both strong and eventual writes.
 *
 * Main thread. It takes the load's lock for the history.
 */
#ifndef KV_CLI_VERIFY_WATCH_H
#define KV_CLI_VERIFY_WATCH_H

#include <kv/watch.h>

#include "cli/verify/verify_load.h"
#include "verify/watch_log.h"

enum { VERIFY_WATCHERS = 2 };

/* All fields are private. */
struct verify_watcher {
	enum verify_role role;
	struct kv_watch *watch; /* NULL: to be opened */
	struct watch_log log;
	struct buf cursor;     /* saved; empty: none */
	uint32_t cursor_count; /* of the log's events then */
	uint32_t handled;      /* events since the watch was opened */
	struct kv_error error; /* of the last call; KV_OK if it only found no event */
};

struct verify_watch {
	struct verify_load *load;
	struct kv_client *client;
	struct verify_watcher watchers[VERIFY_WATCHERS];
	uint64_t events;        /* read-only */
	struct verdict foreign; /* an event about a key that the load does not have */
};

/** Establishes the first watcher, before the load starts. W must be released even after an error. */
enum kv_status verify_watch_open(struct verify_watch *w, struct verify_load *load, struct kv_client *client,
				 struct kv_error *err);

/** Takes the events that have arrived. Call it every few milliseconds while the load runs. */
void verify_watch_step(struct verify_watch *w);

/**
 * After the closing reads: waits up to MS for the final state of every key, and fills V on a violation. Returns an error if a
 * watcher is still cut off or has ended, so that the final state could not be checked. STOPS ends the wait early.
 */
enum kv_status verify_watch_check(struct verify_watch *w, unsigned ms, bool (*stops)(void), struct verdict *v,
				  struct kv_error *err);

/** Appends the events of KEY, one a line. */
void verify_watch_print(const struct verify_watch *w, uint32_t key, struct buf *out);

/** Accepts a zeroed W. */
void verify_watch_release(struct verify_watch *w);

#endif
