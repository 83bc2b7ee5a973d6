/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Session watermarks: up to where the copies that a node has shown to sessions have reached a quorum, and all replicas.
 *
 * The problem: a session that has forgotten a key remembers only which nodes served it, and up to which position (proto/session_past.h).
 * Such a copy may be on its source alone, so a read would need every source, also one that is down.
 *
 * The algorithm: a position is a node's incarnation and monotonic time, so no wall clock matters. The source follows each copy that it
 * shows until the replicas have confirmed it: by their replies to the same operation, or else by a read of their versions afterwards.
 * The watermark is the lowest position that is still open on any shard, and responses and heartbeats carry it. While sessions wait for it,
 * shard 0 announces it early, once to each peer (detector_announce).
 * A read needs no source whose watermark is above the session's position, because any quorum then has the copy.
 *
 * A copy that is not confirmed soon leaves a doubt on its partition, which holds the watermark back. Anti-entropy ends the doubt when it
 * finds that others have all that this node has, and so does the handover of a partition that the node has left. A restart doubts all
 * partitions, since earlier lives have lower positions.
 *
 * Invariant: what a watermark has said stays true, so receivers keep the highest.
 */
#ifndef KV_REPLICATION_WATERMARK_H
#define KV_REPLICATION_WATERMARK_H

#include "base/ilist.h"
#include "proto/session_past.h"
#include "replication/core/step.h"

struct node_core;
struct op;
struct row;
struct watermark_doubts;

#define WATERMARK_CHECKS_MAX 16384u /* copies that a shard follows at a time; more leave a doubt */

struct watermarks {
	struct shard_watermark own; /* read-only: of this shard, as of the last tick */

	/* private */
	struct ilist checks; /* of struct watermark_check, by position */
	uint32_t check_count;
	struct watermark_doubts *doubts; /* one a partition; NULL before the first map */
	bool has_doubts;                 /* never wrongly false */
	uint64_t latest;                 /* the last position that any shard has given out */
	uint64_t announced;              /* on_quorum in the last early heartbeats, */
	usec_t announced_us;             /* and the time of that */
	struct session_watermark heard[NODES_MAX];
};

void watermarks_init(struct node_core *core);

/** Before the operations are freed. */
void watermarks_release(struct node_core *core);

void watermarks_set_map(struct node_core *core);

/* ---- as a source ---- */

/** OP answers a session with the copy VER. Returns its source, and follows the copy from now on. */
struct session_source watermark_show(struct node_core *core, struct op *op, struct version ver);

/** True if the read OP has found VER neither on this node nor on a quorum, so that it could name no source. */
bool watermark_lacks_source(const struct node_core *core, const struct op *op, struct version ver);

/** OP, which has a `check`, is about to be freed. */
void watermark_op_ended(struct node_core *core, struct op *op);

/** A quorum had all that this node had of PARTITION at QUORUM_US, and every replica at ALL_US. 0: never. */
void watermark_note_equal(struct node_core *core, uint16_t partition, usec_t quorum_us, usec_t all_us);

/** True while this node has records of a partition that it has left, and has yet to hand them over. */
typedef bool watermark_owes_fn(const struct node_core *core, uint16_t partition);

/** SIBLINGS is node_event.tick.siblings. Call it before the heartbeats go out. */
void watermark_tick(struct node_core *core, const struct shard_watermark *siblings, watermark_owes_fn *owes);

/** True while a stopping node is about to report on the last copies that it has shown. */
bool watermark_delays_stop(const struct node_core *core);

/* ---- as a coordinator ---- */

void watermark_hear(struct node_core *core, node_id from, const struct session_watermark *marks);

/** Sends what this shard has heard from SOURCE to the node's other shards, which take that message with watermark_hear_sibling. */
void watermark_pass_on(struct node_core *core, node_id source);
void watermark_hear_sibling(struct node_core *core, const struct msg *m);

/** NODE's index has passed to another node. */
void watermark_forget(struct node_core *core, node_id node);

#define WATERMARK_NEVER UINT32_MAX

/** Which replicas, as bits of positions in a row, have all that a session has forgotten of a partition. */
struct watermark_need {
	uint32_t without_quorum; /* these and any one replica; or WATERMARK_NEVER */
	uint32_t with_quorum;    /* these and a quorum; or WATERMARK_NEVER */
	bool awaits_handover;    /* not even all replicas do, for now */
};

/** It holds for replicas that are asked from now on. A reply from before may lack a copy that has spread since. */
struct watermark_need watermark_need_of(const struct node_core *core, const struct session_past *past,
					const struct row *row);

bool watermark_need_is_met(const struct watermark_need *need, const struct row *row, uint32_t replied);

/** A member that is down and may have the only copy of something in PAST; NODE_NONE if there is none. */
node_id watermark_missing_source(const struct node_core *core, const struct session_past *past);

#endif
