/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What all recipes share: their limits, options, errors and the place of their keys. This folder sees only base/ and
 * the public headers, so an application could have written all of it.
 */
#ifndef KV_CLIENT_RECIPES_COMMON_H
#define KV_CLIENT_RECIPES_COMMON_H

#include <kv/recipes.h>

#include "base/buf_try.h"
#include "base/cancel.h"
#include "base/types.h"

enum {
	RECIPE_POLL_MS = 100,   /* between reads without a watch, between retries, and between calls of on_wait */
	RECIPE_WATCH_MS = 3000, /* the longest wait for one change; a watch that was given up ends by then */
	RECIPE_ERROR_SIZE_MAX = 200, /* of kv_attempt_set_error */
	LEASE_GUARD_MS = 500,        /* the cluster's clock may be ahead by this much, so a holder counts on less */
	LEASE_RETRY_MS = 250,        /* between failed renewals */
	LEASE_REQUEST_MS_MAX = 5000, /* the timeout of a renewal, unless the options give one */
	LEASE_NAP_MS_MAX = 1000,     /* a timer stands still while the machine is suspended, and a lease does not */
	QUEUE_TICKET_TTL_MS = 10000, /* the longest that a dead waiter keeps its place */
	QUEUE_TTL_MS = 60000,        /* of the list of waiters */
	QUEUE_EDIT_TRIES = 8,        /* compare-and-swaps for one change of that list */
	QUEUE_EDIT_BACKOFF_MS = 4,   /* before the second of them; it doubles */
	RATE_LATE_MS = 5000,         /* a request counts in its window until this long after the window's end */
	RATE_KEY_SIZE_MAX = 4032,    /* of a limit whose counters have near names */
	RECIPE_KEY_SIZE_MAX = 4096,  /* as for any key */
	RECIPE_HOLDER_SIZE = 160,    /* "host:pid" and a NUL */
};

/** A time to live that stands for none: without any, a key would get its bucket's default. 100 years. */
#define RECIPE_TTL_MS_MAX (100ull * 365 * 24 * 3600 * 1000)

/** Where a recipe's keys are. */
struct site {
	struct kv_client *client; /* borrowed */
	uint32_t bucket;
	uint32_t timeout_ms;
};

/** The options of a strong request there. */
struct kv_options site_options(const struct site *site);

/** A strong get. */
enum kv_status site_get(const struct site *site, struct kv_slice key, struct kv_item *ret_item,
			struct kv_error *err);

/** The cluster's clock. Only a client that has not heard from a node yet sends a request. */
enum kv_status site_now_ms(const struct site *site, uint64_t *ret_ms, struct kv_error *err);

/** Fills ERR, which may be NULL, and returns STATUS. The arguments must not point into ERR. */
enum kv_status recipe_error(struct kv_error *err, enum kv_status status, const char *format, ...) PRINTF_LIKE(3, 4);

/** Returns STATUS to the caller of a public function: clears ERR for KV_OK, and otherwise copies WHY to it. */
enum kv_status recipe_return(enum kv_status status, const struct kv_error *why, struct kv_error *err);

/** Copies the caller's options, which begin with their size, to RET. NULL gives all zeros. */
enum kv_status recipe_options(const void *given, void *ret, size_t size, struct kv_error *err);

/** These replace 0 with the default. KV_INVALID: the time is out of range. */
enum kv_status recipe_ttl(uint64_t *ttl_ms, struct kv_error *err);
enum kv_status recipe_keep(uint64_t *keep_ms, struct kv_error *err);

/** True if the same request may succeed later. */
bool recipe_may_pass(enum kv_status status);

/** True if a request may have failed because its keys have no quorum, so that one on other keys may succeed. */
bool recipe_may_lack_quorum(enum kv_status status);

/**
 * Turns the *plain name* of a helper key, which is the one that 0.11.0 uses, into its *near name*, which is in the partition of OWNER.
 * It appends a tag, unless the name has one.
 */
void recipe_move_beside(struct buf *name, struct kv_slice owner);

/** True if kv_close was called. KV_CLOSED alone does not tell, because a node that shuts down says it too. */
bool site_is_closed(const struct site *site);

/** KV_TOO_LARGE if no request would take KEY. Recipes check that before they copy it. */
enum kv_status recipe_check_key(struct kv_slice key, struct kv_error *err);

/** Fills ERR, which may be NULL, and returns KV_OVERLOADED. */
static inline enum kv_status recipe_no_memory(struct kv_error *err)
{
	(void)recipe_error(err, KV_OVERLOADED, "the client is out of memory");
	return KV_OVERLOADED;
}

/** This process as a holder: "host:pid". */
struct kv_slice recipe_holder(char text[RECIPE_HOLDER_SIZE]);

/** Sleeps, or less if a signal is handled. */
void recipe_pause_ms(uint64_t ms);

static inline struct kv_slice recipe_slice(const struct buf *b) { return kv_slice_of(b->data, b->size); }
static inline struct slice recipe_bytes(struct kv_slice s) { return slice_of(s.data, s.size); }

/** For "%.*s": the beginning of a key. */
#define RECIPE_SHOW(s) (int)MIN((s).size, (size_t)80), (s).size ? (const char *)(s).data : ""

#endif
