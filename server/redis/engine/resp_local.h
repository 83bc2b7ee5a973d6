/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Level `available` for keys without a quorum: operations are evaluated on what the keys' holders show, and the results are held there
 * (replication/held/holder.h). Where held writes do not merge, only a node that has no quorum at all does this, and it holds the results
 * itself (replication/model/derived.h).
 *
 * Such an operation is *local*. It runs in a group like any other (resp_group.h), but its view reads eventually, and commits here.
 *
 * The problem: no ballot or lock orders the shards, so two connections could both win a SET NX. A core therefore holds a result only if
 * the key still shows what was read. A view of several keys first takes latches that all shards share, in ascending order, then checks
 * every key, and then holds them. So the views of one node are serializable among themselves, and those of several merge. They are not atomic: a plain get can see a part, a
 * failure can leave a part, and each key lands by itself.
 *
 * A derived write loses to any write that overtakes it. So strong attempts of this node share the latches of their keys, and the view waits for their end.
 */
#ifndef KV_SERVER_REDIS_LOCAL_H
#define KV_SERVER_REDIS_LOCAL_H

#include "replication/peers/peers_limits.h"
#include "server/redis/engine/resp_claims.h"

#define RESP_ALONE_US (5 * USEC_PER_MSEC) /* for which the count of partitions without a quorum is kept */
/** Each shard notices an outage by itself, so the key's shard may still refuse to hold. For this long, an operation goes to and fro. */
#define RESP_UNDECIDED_US (2 * PING_DOWN_US)
/* A commit proves a quorum for so long. No outage that begins after it is noticed sooner. */
#define RESP_COMMIT_PROVES_US (PING_SUSPECT_US - PING_INTERVAL_US)

/** True if the node reaches a quorum for no key, and the cluster has the level available. */
bool resp_local_is_alone(struct resp_engine *e);

/** True if operations on BUCKET may have to be local. */
bool resp_local_is_possible(struct resp_engine *e, uint32_t bucket);

/** True if the node reaches no replica of KEY. */
bool resp_local_lacks_replica(struct resp_engine *e, struct slice key);

/** True if OP, which is examined, is to be local if it starts now. A plain get, put or delete has no need to be. */
bool resp_local_suits(struct resp_op *op);

/** True if OP, which was not local and has met FAILURE, has had no effect and can still be. */
bool resp_local_takes_over(const struct resp_op *op, const struct msg_result *failure);

/** The commit of a local view. Zeroed, none is in progress. */
struct resp_local_commit {
	/* The owner sets these before the first resp_local_commit. */
	struct resp_view *view;
	uint32_t bucket; /* the only one that the view may use */
	uint64_t user;
	hlc_t *floor;
	usec_t began_us; /* before the view's first read */

	/* Its outcome, unless the view has a failure. */
	enum view_verdict verdict;
	const struct view_key *conflict;
	bool has_quorum; /* that is the conflict: the operations have to run as usual */
	bool in_doubt;   /* with a failure: some keys may have changed */

	/* private */
	enum { LOCAL_BEGIN, LOCAL_LATCH, LOCAL_CHECK, LOCAL_HOLD, LOCAL_END } phase;
	uint32_t key_count, request_count;
	uint32_t latched; /* the wanted latches below this are taken */
	uint64_t wanted[RESP_LATCHES / 64];
	struct view_key *last; /* that was sent in this phase */
	bool has_sent_all;
	bool is_block;         /* it checks before it holds */
	struct buf head, body; /* of the HOLD that is being sent */
	struct ilist requests;
};

/** Goes on as far as it can. False while it waits; the view's timer runs when it can go on. */
MUST_USE bool resp_local_commit(struct resp_local_commit *c);

/** Ends C wherever it is. */
void resp_local_release(struct resp_local_commit *c);

#endif
