/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Watches: follow the changes of a key or a prefix, or wait for a newer version of one key. The conventions of
 * <kv/client.h> apply. See docs/guide/watch.md.
 *
 *     struct kv_watch_options options = KV_WATCH_OPTIONS_INIT;
 *     struct kv_watch *watch;
 *     struct kv_event event;
 *     options.prefix = kv_slice_str("config/");
 *     options.initial = true;
 *     if (kv_watch_open(client, &options, &watch, &err) == KV_OK) {
 *             while (kv_watch_next(watch, KV_WAIT_FOREVER, &event, &err) == KV_OK)
 *                     puts(kv_event_type_name(event.type));
 *             kv_watch_close(watch);
 *     }
 *
 * The events of one key arrive in version order, and its final state is always delivered. A value that is overwritten
 * quickly may be skipped, and an event may be repeated. There is no order between keys. A strong write that never took
 * effect is never shown.
 *
 * Once it is established, a watch retries on other nodes for as long as it takes. Only an error that no retry can fix
 * ends it: KV_DENIED (the grant was revoked), KV_REFUSED (the bucket was dropped), KV_CLOSED, or KV_WRONG_CLUSTER (the
 * cluster was restored or replaced; open a new client, where the cursor gets a resync). It buffers one page of events,
 * so a slow consumer costs no further memory. A watch does not survive fork(): the child may only close it.
 */
#ifndef KV_WATCH_H
#define KV_WATCH_H

#include <kv/client.h>

#ifdef __cplusplus
extern "C" {
#endif

#pragma GCC visibility push(default)

/** As a wait_ms: no time limit. */
#define KV_WAIT_FOREVER UINT32_MAX

/** The maximum size of a watch's cursor, in bytes. */
#define KV_WATCH_CURSOR_SIZE_MAX 8192

struct kv_watch;

/** Later releases may add types. Ignore those that you do not know. */
enum kv_event_type {
	KV_EVENT_PUT = 1,
	KV_EVENT_DELETE = 2,
	KV_EVENT_EXPIRE = 3,      /* the time to live ended; this may also be reported as KV_EVENT_DELETE */
	KV_EVENT_RESYNC = 4,      /* history was lost: forget all keys; the present state follows as puts */
	KV_EVENT_SYNCED = 5,      /* the present state is complete, after `initial` or KV_EVENT_RESYNC */
	KV_EVENT_PROGRESS = 6,    /* no change, only a newer cursor; see kv_watch_options.progress */
	KV_EVENT_UNAVAILABLE = 7, /* keys may change unreported from now on; see kv_watch_options.outages */
	KV_EVENT_RESUMED = 8      /* the outage is over, and the changes made during it follow */
};

/** Returns a static string: the end of the type's name in lower case, such as "put", or "unknown". */
const char *kv_event_type_name(enum kv_event_type type);

struct kv_event {
	enum kv_event_type type;
	struct kv_slice key;       /* of a put, a deletion or an expiry; otherwise absent */
	struct kv_slice value;     /* of a put */
	struct kv_version version; /* {0, 0} for a deletion of which no trace is left */
	uint64_t expires_ms;       /* of a put; 0: never */
	/* Save it once you have handled the event. A watch that starts from it misses no later event, but may
	 * repeat this one and earlier ones. Opaque. */
	struct kv_slice cursor;
};

struct kv_watch_options {
	uint32_t size;          /* sizeof(struct kv_watch_options) */
	uint32_t bucket;        /* 0: the default bucket */
	struct kv_slice prefix; /* absent: all keys */
	struct kv_slice cursor; /* of a watch with the same bucket, prefix and one_key; absent: start now */
	uint32_t timeout_ms;    /* for establishing the watch; 0: the client's default */
	uint32_t page_items;    /* events per page, at most 1000; 0: 1000 */
	bool one_key;           /* `prefix` is a whole key */
	bool initial;           /* without a cursor: begin with the present state, then KV_EVENT_SYNCED */
	bool keys_only;         /* events have no values */
	/* Deliver KV_EVENT_PROGRESS when the watch is established, and about every 10 seconds while nothing
	 * changes. A consumer that saves its cursor needs this to keep it within the bucket's retention. */
	bool progress;
	uint8_t reserved[4];
	/* Deliver KV_EVENT_UNAVAILABLE when no node can serve all of the watch, and KV_EVENT_RESUMED when one does
	 * again. A cache needs this to know that it may be stale. A lost quorum is noticed after about five
	 * seconds. */
	bool outages;
	uint8_t unused[7];
};

/* clang-format off */
#define KV_WATCH_OPTIONS_INIT \
	{sizeof(struct kv_watch_options), 0, {NULL, 0}, {NULL, 0}, 0, 0, false, false, false, false, {0}, \
	 false, {0}}
/* clang-format on */

/* ---- Blocking ------------------------------------------------------------------------------------------------ */

/**
 * Establishes a watch: it covers every write that begins after this call returns. With OPTIONS NULL, it watches all
 * keys of bucket 0. KV_INVALID: the cursor is malformed or belongs to another bucket or prefix.
 */
enum kv_status kv_watch_open(struct kv_client *client, const struct kv_watch_options *options,
			     struct kv_watch **ret_watch, struct kv_error *err);

/**
 * Returns the next event, which is valid until the next kv_watch_next or kv_watch_close. One thread may call it at
 * a time. WAIT_MS 0 does not wait.
 *
 * KV_DEADLINE: no event arrived within WAIT_MS. KV_UNAVAILABLE: the same, and no node can serve all of the watch at
 * present. The events of keys that have a quorum may still arrive. After these two the watch goes on.
 * Any other error has ended it, and is returned again by later calls.
 */
enum kv_status kv_watch_next(struct kv_watch *watch, uint32_t wait_ms, struct kv_event *ret_event,
			     struct kv_error *err);

/* ---- With a callback ----------------------------------------------------------------------------------------- */

/**
 * Runs once for each event, with ERROR's status KV_OK, under the rules of kv_callback. The event is valid only
 * during the call. It runs one last time with EVENT NULL and the error that ended the watch, also if the watch could
 * not be established, was cancelled or closed (KV_CLOSED). ARG may be freed then.
 */
typedef void (*kv_watch_callback)(struct kv_watch *watch, const struct kv_error *error,
				  const struct kv_event *event, void *arg);

/**
 * Starts a watch without waiting; set options.progress to learn when it is established. If this call fails, the
 * callback never runs. Otherwise the watch must be closed, even after it has ended.
 */
enum kv_status kv_watch_start(struct kv_client *client, const struct kv_watch_options *options,
			      kv_watch_callback callback, void *arg, struct kv_watch **ret_watch,
			      struct kv_error *err);

/* ---- Ending -------------------------------------------------------------------------------------------------- */

/** Ends the watch with KV_CLOSED, which wakes a thread in kv_watch_next. Thread-safe, but not async-signal-safe. */
void kv_watch_cancel(struct kv_watch *watch);

/**
 * Cancels and frees a watch. Accepts NULL. No thread may be in kv_watch_next. When it returns, the last callback has
 * run, unless it is called from a callback or the client runs in your event loop: then the last callback comes later,
 * in kv_close at the latest.
 *
 * kv_close ends the client's watches, and any thread may use them during and after it. kv_watch_next then returns the
 * events that have already arrived, and KV_CLOSED after them. Each watch must still be closed.
 */
void kv_watch_close(struct kv_watch *watch);

/* ---- Waiting for one key ------------------------------------------------------------------------------------- */

/**
 * A strong get that waits up to WAIT_MS until the key's version is newer than KNOWN. With KNOWN {0, 0} it waits until
 * the key exists. It goes on through node failures, and needs no change feed. Of the options, bucket applies, and
 * timeout_ms is the least time that the call is given to read the key.
 *
 * KV_NOT_FOUND: the key was deleted or has expired since KNOWN; RET_ITEM then holds the version of the deletion, or
 * {0, 0}. KV_DEADLINE: the key did not change in time. KV_UNAVAILABLE: no node could tell. KV_CLOSED: another thread
 * called kv_close while this one was waiting.
 */
enum kv_status kv_get_newer(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			    struct kv_version known, uint32_t wait_ms, struct kv_item *ret_item,
			    struct kv_error *err);

/** Works like kv_get_newer, and copies the key. kv_close ends it at once, with KV_CLOSED. */
enum kv_status kv_get_newer_async(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
				  struct kv_version known, uint32_t wait_ms, kv_callback callback, void *arg,
				  struct kv_error *err);

#pragma GCC visibility pop

#ifdef __cplusplus
}
#endif

#endif
