/* SPDX-License-Identifier: Apache-2.0 */
/**
 * One request to a core, from admission to its last response.
 *
 * It is repeated by the rules of proto/retry.h until RESP_DEADLINE_US. A write keeps its request ID, so it takes effect
 * at most once. Overload and a lack of memory (resp_room.h) delay a request, and refuse it only if its client has gone (presence.h).
 * It passes no access check: its command has.
 *
 * The engine owns a request, which therefore can outlive the connection that it was sent for.
 */
#ifndef KV_SERVER_REDIS_REQUEST_H
#define KV_SERVER_REDIS_REQUEST_H

#include "collection/page_key.h"
#include "proto/session_token.h"
#include "server/redis/engine/resp_room.h"

struct resp_pipeline;

struct resp_request_events {
	/* Fills in M, which has the opcode, before each attempt. False after resp_request_postpone or resp_request_cancel. */
	bool (*build)(struct resp_request *r, struct msg *m);
	/* Takes the last response. R is freed afterwards. It may start requests, but may not call a core. */
	void (*done)(struct resp_request *r, const struct msg *reply);
	/* R has had no effect, and waits for memory. What `build` can make again should be freed. May be NULL. */
	void (*rest)(struct resp_request *r);
};

enum resp_retries {
	RETRIES_USUAL,
	RETRIES_IN_DOUBT, /* only to learn what became of a write */
	RETRIES_LOCAL,    /* for resp_local.h: never in doubt, and not for a replica that is out of reach */
	RETRIES_NONE,     /* for the node's own reads, which need no admission and set their own deadlines */
};

struct resp_request {
	/* Whoever started it may set these before it returns to the engine. */
	void *owner, *data;
	struct ilink link;              /* for a list of the owner's, which it leaves when it ends */
	struct resp_pipeline *pipeline; /* which starts little else while this waits for admission; may be NULL */
	struct resp_portion memory;     /* they set its `room` */
	uint64_t user;                  /* request_owner, for a write */
	hlc_t *floor;                   /* a write is ordered after this time, and raises it */
	size_t locked_size; /* of large values that a transaction may lock. They extend its deadline as if they were sent */
	uint32_t key_count; /* of a transaction, by which it is admitted */
	enum resp_retries retries;
	bool available;         /* its operation can do without a quorum, so it does not wait for one */
	bool is_divisible;      /* its owner asks for less instead of waiting for memory */
	bool is_sequel;         /* its command has begun, so it goes on whether or not the client is still there */
	bool insists;           /* a doubt is pursued for RESP_DOUBT_US */
	uint64_t session_since; /* resp_level_apply of the last attempt */
	uint8_t scratch[SESSION_KEY_SIZE + PAGE_KEY_SIZE]; /* for `build` to point to */

	/* read-only */
	struct resp_engine *engine;
	uint16_t opcode; /* as which it is admitted */
	uint32_t attempts;
	bool in_doubt; /* an attempt may have been applied */

	/* private */
	const struct resp_request_events *events; /* NULL once it is cancelled */
	enum { REQUEST_PAUSED, REQUEST_QUEUED, REQUEST_SENT } state;
	struct ilink engine_link;
	struct resp_timer timer;
	struct request_id rid;  /* zero for a read */
	struct msg_doubt doubt; /* of a transaction */
	struct lane lane;
	hlc_t t0;
	usec_t deadline_us;
	usec_t parked_us;     /* since when it waits for memory; 0: it does not */
	uint32_t room;        /* msg_local.room of the last attempt */
	enum msg_level level; /* of the last attempt */
	uint32_t bucket;      /* of its first key */
	bool is_weak;         /* that attempt was below level strong */
	bool is_particular;   /* it needed certain replicas, and not just any quorum */
	bool is_deserted;     /* its client has gone, so it is about to fail */
	uint32_t *latches;    /* that it shares (resp_local.h); own memory, or NULL */
	uint32_t latch_count;
	max_align_t host[]; /* zeroed, for the host */
};

/** No event comes from inside this call. EVENTS is static. */
struct resp_request *resp_request_start(struct resp_engine *e, uint16_t opcode,
					const struct resp_request_events *events, void *owner);

/** After resp_request_start, or from `build`: the next attempt begins after DELAY_US. */
void resp_request_postpone(struct resp_request *r, usec_t delay_us);

/**
 * From the `build` of a write whose clients have PRESENCE. True if it may not be sent: R is then postponed, or fails soon. A write
 * that may have been applied goes on, since it has to release its locks.
 */
MUST_USE bool resp_request_awaits_presence(struct resp_request *r, enum presence presence);

/** No further event comes. An attempt that was sent may still take effect. NULL is allowed. */
void resp_request_cancel(struct resp_request *r);

/** Cancels those whose `link` is in REQUESTS. */
void resp_request_cancel_all(struct ilist *requests);

/** Sets is_sequel in those. */
void resp_request_continue_all(const struct ilist *requests);

/** For the host. Only the second may come from inside a core's reply. */
void resp_request_admitted(struct resp_request *r);
void resp_request_answered(struct resp_request *r, const struct msg *reply);

/** For resp_engine_release. All are cancelled by then. */
void resp_request_free_all(struct resp_engine *e);

#endif
