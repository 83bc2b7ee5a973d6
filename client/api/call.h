/* SPDX-License-Identifier: Apache-2.0 */
/**
 * From the public calls to requests: checks arguments, makes the request, and waits for it or arranges the callback.
 */
#ifndef KV_CLIENT_CALL_H
#define KV_CLIENT_CALL_H

#include "base/buf_try.h"
#include "client/engine/engine.h"

struct kv_client {
	struct engine engine;
	atomic_uint references;   /* the program's until kv_close, and one for each watch */
	_Atomic hlc_t base_floor; /* from the last resync of a kv_changes, for the base that follows it */
	atomic_uint shared_gets_pause, shared_gets_pause_left; /* private to shared_gets.h */
};

/**
 * A reference keeps CLIENT's memory, not its connections. After kv_close it is good for call_may_wait and for
 * engine_submit, which returns KV_CLOSED. Any thread.
 */
struct kv_client *client_ref(struct kv_client *client);
void client_unref(struct kv_client *client);

/** Counts down to the end of the calls a thread waits for. */
struct waiter {
	pthread_mutex_t lock;
	pthread_cond_t ended;
	size_t left;
};

/** A request that a thread waits for. */
struct call {
	struct request request;
	struct waiter *waiter;
};

/** KV_INVALID if the calling thread must not wait: in a callback, or on the thread of the caller's loop. */
enum kv_status call_may_wait(struct kv_client *client, struct kv_error *err);

/** request_init for a call, with the client's number of tries. */
void call_init(struct kv_client *client, struct call *call, uint16_t opcode, enum request_target target,
	       enum retry_safety safety, uint32_t timeout_ms);

/** Submits COUNT calls and waits for the end of all. On errors (as of engine_submit) none was begun. */
enum kv_status call_run_many(struct kv_client *client, struct call *const *calls, size_t count,
			     struct kv_error *err);

/**
 * The same for one call: checks that it may wait, and returns its outcome. With KV_OK, and for a request about
 * keys with the class STATUS_DONE, the reply is the caller's to unref; otherwise there is none.
 */
enum kv_status call_run(struct kv_client *client, struct call *call, struct kv_error *err);

/** What a call about one key asks for, besides its options. */
struct call_what {
	uint16_t opcode; /* OP_PUT and OP_DEL with conditions too */
	struct slice key, value;
	enum value_type type;     /* OP_PUT */
	int64_t delta;            /* OP_ADD, OP_UPDATE */
	struct msg_update update; /* OP_UPDATE; OP_GET with a command */
	bool increments;          /* OP_UPDATE: the command adds to an integer */
	bool returns_items;       /* OP_UPDATE: it has COLL_RETURNS */
	bool takes_items;         /* and it removes, delivers or overwrites them */
	enum msg_large large;     /* OP_GET */
	struct kv_write_id write; /* OP_OUTCOME */
	uint32_t batch_size;      /* as in struct request */
	bool searching;           /* OP_OUTCOME: in a bucket that the caller has not named */
};

/** What kv_get and kv_get_async do, for any request on one key. The second changes WHAT. */
enum kv_status call_one(struct kv_client *client, const struct call_what *what, const struct kv_options *options,
			struct kv_item *ret_item, struct kv_error *err);
enum kv_status call_one_async(struct kv_client *client, struct call_what *what, const struct kv_options *options,
			      kv_callback callback, void *arg, struct kv_error *err);

struct kv_txn;
struct kv_update;

/** Appends STEP, as the calls of <kv/txn.h> do. */
size_t call_add_step(struct kv_txn *txn, uint32_t bucket, struct kv_slice key, struct txn_step step);

/** The request for GIVEN. Its value may lie in BYTES. The node checks that the fields fit the action. */
enum kv_status call_update_what(struct kv_slice key, const struct kv_update *given, struct buf *bytes,
				struct call_what *ret, struct kv_error *err);

/** KV_INVALID for an empty key; KV_TOO_LARGE. */
enum kv_status call_check_sizes(const struct call_what *what, struct kv_error *err);

/** The request for WHAT by completed OPTIONS. KV_INVALID, KV_TOO_LARGE; then there is nothing to release. */
enum kv_status call_prepare(struct kv_client *client, struct request *r, const struct call_what *what,
			    const struct kv_options *options, void (*done)(struct request *), struct kv_error *err);

/** A prepared request that was not begun. */
void call_abandon(struct request *r);

/** The item of a request that ended; its session has seen it. The request holds nothing any more. */
struct kv_item call_take_item(struct request *r);

/** FROM as a string in ROOM bytes (at least 1), cut if it is longer. */
void call_copy_text(char *to, size_t room, struct slice from);

/** `done` of requests inside a struct call. */
void call_done(struct request *r);

#endif
