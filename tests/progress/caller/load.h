/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The program of the progress check: clients with default settings send a mix of requests, and it reports what became of each.
 *
 * It uses only public calls, so it runs on the library of any release from 0.6.0. Requests come in families, each with keys of its own and
 * with the safety checkers that suit it. scenarios.py describes the arguments, and judge.py reads the file `report`, which has these lines,
 * separated by tabs:
 *
 *   request KIND CLIENT KEY START_US TOOK_US SETTLED_US TIMEOUT_MS STATUS OUTCOME KEYS MESSAGE
 *   note WHAT AT_US TEXT
 *   violation MESSAGE
 *
 * OUTCOME is `certain`, `not_accepted`, `reply_lost`, or what kv_outcome says of a write in doubt. KEYS are those that the request
 * names, with their replicas (keys.h). All clients share one event loop. A failure of the setup ends the process.
 */
#ifndef KV_TESTS_PROGRESS_CALLER_LOAD_H
#define KV_TESTS_PROGRESS_CALLER_LOAD_H

#include <event2/event.h>
#include <kv/txn.h>

#include "base/rng.h"
#include "tests/progress/caller/keys.h"
#include "tests/progress/setup.h"
#include "verify/history.h"

enum { CLIENTS_MAX = 16, FINAL_READS_MAX = 64 };

struct load {
	struct event_base *base;
	struct rng rng;
	struct kv_client *clients[CLIENTS_MAX];
	struct kv_client *blocking; /* for the setup and the final reads */
	uint32_t client_count, key_count, value_size;
	uint32_t width; /* keys of a large transaction */
	uint32_t count; /* of all requests */
	struct kv_options plain,
		locking; /* strong requests in a bucket without transactions, and in one with them */
};

extern struct load load;

/** A request, from its submission until it is reported. */
struct call {
	const struct kind *kind;
	uint32_t client, key;
	usec_t start_us, took_us;
	uint32_t timeout_ms; /* 0: the default */
	struct kv_error error;

	/* Set by its family. */
	uint32_t index; /* in the family's history */
	char key_text[KEY_TEXT_SIZE];
	struct buf keys; /* by keys_list, if it names others than `key_text` */
	bool is_weak;
	enum kv_acks acks;
	enum kv_replies replies;
};

struct kind {
	const char *name;
	const struct family *family;

	/** Passes call_ended and CALL to the library, and returns what that says. */
	enum kv_status (*submit)(struct call *call, struct kv_client *client);
};

struct family {
	const struct kind *kinds; /* ends with a NULL name */
	void (*prepare)(void);

	/** ITEM is empty if the library has not accepted CALL. */
	void (*ended)(struct call *call, const struct kv_item *item);

	/** kv_outcome has settled CALL. May be NULL. */
	void (*settled)(const struct call *call, const struct kv_item *outcome);

	/** Reads the final state. False on a violation. */
	bool (*judge)(struct verdict *v);
};

extern const struct family registers, transactions, collections, conditions, redis_port, recipes;

void call_ended(struct kv_client *client, const struct kv_error *error, const struct kv_item *item, void *arg);

/** Names the key of CALL, whose number follows PREFIX. */
struct kv_slice call_key(struct call *call, const char *prefix);

/** Names one of the several keys of CALL. The name is valid until the next one is made. */
struct kv_slice call_add_key(struct call *call, const char *prefix, uint32_t number);

enum history_outcome call_outcome(const struct call *call);

/** The final reads go one at a time, so of thousands of keys they take every so many. */
static inline uint32_t load_stride(void) { return 1 + load.key_count / FINAL_READS_MAX; }

static inline uint32_t load_key_after(uint32_t key, uint32_t distance) { return (key + distance) % load.key_count; }

void load_submit(const struct kind *kind, uint32_t client, uint32_t key);

/** Blocks until every node has confirmed the bucket of `locking`. */
void load_await_transactions(void);

/** These run the event loop. */
void load_await_calls(void);
void load_run_for(usec_t us);

/** Calls ACTION now, and then until the caller deletes the event. */
struct event *load_repeat_every(uint32_t ms, event_callback_fn action, void *arg);

/** Reports that WHAT has just happened. */
void load_note(const char *what, struct slice text);

static inline struct stamp stamp_from(struct kv_version version) { return (struct stamp){version.hlc, version.id}; }

#endif
