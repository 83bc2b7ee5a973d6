/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The operations of one connection, in order.
 *
 * They wait in a queue, which runs one batch (resp_batch.h) at a time from its head. A batch takes effect at one instant
 * before it ends, so no observer and no crash can show an operation without the earlier ones that succeed.
 *
 * An operation on one key need not wait for other keys if its level is not strong, or if the connection has given up the
 * order. It moves to a queue for its key, and those queues run concurrently. Any other operation waits until they are empty.
 *
 * A batch that is refused has had no effect, and is tried again in halves, so only the operation at fault fails. Once
 * one has run out of time, those that waited behind it get one attempt each: an outage takes one deadline, not one each.
 */
#ifndef KV_SERVER_REDIS_PIPELINE_H
#define KV_SERVER_REDIS_PIPELINE_H

#include "server/redis/engine/resp_level.h"
#include "server/redis/engine/resp_op.h"

/** Private to this folder. */
struct resp_queue {
	struct ilist ops; /* those that run come first */
	uint32_t running;
	uint32_t room; /* operations in the next batch */
	struct hmap_node node;
	struct ilink ready_link;
};

/** What an operation asks of a bucket, beyond strong requests on single keys. */
enum resp_need {
	NEED_SNAPSHOT,    /* it reads several keys */
	NEED_READ_LOCKS,  /* and they keep changing */
	NEED_ORDER,       /* it writes one key, and later commands would be cheaper or atomic with a name */
	NEED_WRITE_LOCKS, /* it writes, and uses several keys */
	NEED_PAGES,       /* it writes to a large collection */
};

/** Which operations keep their order only on their key. Each value gives up more than the one before. */
enum resp_order {
	RESP_ORDER_CONNECTION, /* only weak ones */
	RESP_ORDER_KEY,        /* commands on one key */
	RESP_ORDER_SCRIPT_KEY, /* also scripts that declare one key */
};

struct resp_pipeline {
	/* The owner may change these while the pipeline is empty. */
	struct resp_level level;
	uint64_t user;   /* request_owner */
	uint64_t client; /* by which the host names the sender of a slow request */
	enum resp_order order;
	/* True while OP has to wait until the owner has made BUCKET fit for NEED. May be NULL. */
	bool (*awaits_bucket)(struct resp_op *op, uint32_t bucket, enum resp_need need);
	bool (*is_unread)(const struct resp_pipeline *p); /* its client is behind with reading. May be NULL */
	enum presence (*presence)(const struct resp_pipeline *p, usec_t at_us); /* of its client. May be NULL */

	/* read-only */
	struct resp_engine *engine;
	uint32_t running;    /* operations */
	uint32_t unadmitted; /* requests that wait for admission */

	/* private to this folder */
	bool (*is_congested)(const struct resp_pipeline *p);
	uint32_t count; /* of operations */
	struct resp_queue main;
	struct hmap queues;     /* of single keys */
	struct ilist ready;     /* those of them that run nothing */
	struct ilist held_back; /* portions of requests that have lacked memory while is_unread */
	struct resp_timer timer;
	size_t reply_size;  /* expected of the next result */
	usec_t progress_us; /* when an operation last left a view by its own doing */
};

/** No batch starts while IS_CONGESTED says that replies pile up. The owner then calls resp_pipeline_run when that ends. */
void resp_pipeline_init(struct resp_pipeline *p, struct resp_engine *e,
			bool (*is_congested)(const struct resp_pipeline *p));

/** Drops all operations, without `done`. Those that run may still take effect. Not from inside an event. */
void resp_pipeline_release(struct resp_pipeline *p);

/** Appends OP, which is new or rewound. Submit all that have arrived before the pipeline runs, so that they can form a batch. */
void resp_pipeline_submit(struct resp_pipeline *p, struct resp_op *op);

/** Starts what may start: now, which is not for the inside of a core's reply, or soon. */
void resp_pipeline_run(struct resp_pipeline *p);
void resp_pipeline_wake(struct resp_pipeline *p);

/* ---- For the methods, which have let go of OP by then ---- */

static inline struct resp_op *resp_queue_next(const struct resp_queue *q, const struct resp_op *after)
{
	struct ilink *link = after ? ilist_next(&q->ops, &after->link) : ilist_first(&q->ops);
	return link ? container_of(link, struct resp_op, link) : NULL;
}

/** True if FAILURE is due to the state of the cluster, and not to the operation. */
bool resp_failure_is_outage(const struct msg_result *failure);

static inline enum presence resp_pipeline_presence(const struct resp_pipeline *p, usec_t at_us)
{
	return p->presence ? p->presence(p, at_us) : PRESENCE_SEEN;
}

/** True if the client of P has gone, so that a command which has waited does not use its turn. */
static inline bool resp_pipeline_is_deserted(const struct resp_pipeline *p)
{
	return resp_pipeline_presence(p, resp_engine_now_us(p->engine)) == PRESENCE_GONE;
}

/** Calls `done`, which may free OP. */
void resp_pipeline_end(struct resp_op *op, const struct msg_result *failure);

/** OP has had no effect, and waits again. So must all later operations of its batch. */
void resp_pipeline_give_back(struct resp_op *op);

/** OP was alone, and has failed. It ends, unless another method may do. Then the rest of its batch has been given back. */
void resp_pipeline_refuse(struct resp_op *op, const struct msg_result *failure);

/** Takes note of the size of a result, for flow control. */
static inline void resp_pipeline_expect(struct resp_pipeline *p, size_t size)
{
	p->reply_size = MAX(p->reply_size - p->reply_size / 8, size);
}

struct resp_request_events;

/** For `build`: true, with R postponed, if a bucket is not yet fit for TXN, which is the transaction of OP alone. */
bool resp_pipeline_awaits_bucket(struct resp_op *op, struct resp_request *r, const struct msg_txn *txn);

/** Starts a request in the name of P. */
struct resp_request *resp_pipeline_request(struct resp_pipeline *p, uint16_t opcode,
					   const struct resp_request_events *events, void *owner);

#endif
