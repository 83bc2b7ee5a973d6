/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Rollback detection. A node whose disk is reverted to a snapshot has forgotten writes and Paxos promises that quorums count on,
 * and nothing on that disk shows it. So the other nodes are its witnesses: they remember how far its disk had come.
 *
 * For example, n1 announces the counter 90, and is then reverted to a snapshot from when it was 70. It starts a new run at 71.
 * When it connects, n2 shows it the 90 of the old run, and n1 stops.
 *
 * A node keeps a counter on its disk and raises it soon after it stores records, and every REVERT_DETECTOR_IDLE_US otherwise. It announces
 * each value once it is durable. A crash therefore never takes an announced value back.
 *
 * A reverted node would reach the lost values again. So the counter is divided into *runs*: a run begins with each start and with
 * each jump of the wall clock (a resumed memory snapshot), and has a random ID. A *progress mark* is a run and the values that it has
 * announced (struct progress_mark). In an unbroken history every progress mark lies within one of the node's runs, and progress marks
 * of different runs do not overlap. A progress mark that breaks either rule proves a rollback.
 *
 * Witnesses store progress marks with their own counter, pass them on to each other, and show a node its marks in both HELLOs of every
 * connection. A reverted node thus exchanges no other message with a node that knows better, as a replica or as a coordinator.
 * docs/internals/consistency.md#reverted-nodes lists what stays undetected.
 *
 * A copy of a node that has run elsewhere, with copies of the others, has progress marks that contradict every healthy node. So one witness
 * stops a node only if the node has dialled it, at its address in the map, and the witness has found the node's marks of itself true.
 * Any other contradiction is a *dispute*, which only keeps the two apart. A node that a majority disputes stops.
 *
 * One struct serves all cores of a node. CORE is any of them, and supplies the map. The host serialises the calls, and does the I/O.
 */
#ifndef KV_REPLICATION_PEERS_REVERT_DETECTOR_H
#define KV_REPLICATION_PEERS_REVERT_DETECTOR_H

#include "base/buf.h"
#include "base/status.h"
#include "replication/core/step.h"
#include "replication/peers/peers_limits.h"

struct node_core;

/** What is known of another node. A progress mark with count 0 is none. */
struct witnessed {
	struct progress_mark shown; /* the last run that the node itself reported, or else the first one heard of */
	struct progress_mark newest; /* the latest progress mark, from the node or from another witness */
	bool accuses;                /* its last reply to a HELLO contradicted this node; not stored */
};

/** All members are private. */
struct revert_detector {
	struct progress_mark runs[REVERT_DETECTOR_RUNS_MAX]; /* this node's, oldest first; `node` is not set */
	uint32_t run_count;
	uint64_t next_run; /* ID of the run that the next write begins; 0: the last run goes on */
	uint64_t nonce;
	bool has_met;          /* a peer has passed HELLO; until then nobody would hear of a write */
	bool writing;          /* the last run's count is not durable yet */
	bool stored;           /* this node has stored records since the counter was last written */
	bool hurried;          /* since then, a peer has stored records or has connected */
	bool announces_stored; /* the write in flight, or the last one, came after stored records */
	struct moment ticked;
	usec_t wrote_us;
	node_id gossip_from; /* where the next announcement's progress marks of third nodes begin */
	struct witnessed nodes[NODES_MAX];
};

enum revert_verdict {
	REVERT_NONE,
	REVERT_OF_SELF,   /* this node must stop, and never start again */
	REVERT_OF_SENDER, /* its HELLO must be refused with KV_IDENTITY */
	REVERT_DISPUTED, /* the connection must be refused, with KV_NOT_READY and this node's progress marks of the sender */
};

/** ROW is what was written last, or empty. NONCE is random at each start. False: the row is damaged. */
MUST_USE bool revert_detector_init(struct revert_detector *w, struct slice row, uint64_t nonce);

/**
 * Call every REVERT_DETECTOR_TICK_US. STORED: records became durable since the last call. If it returns true, write RET_ROW (appended to)
 * behind all earlier writes of the node, and call revert_detector_written when it is durable.
 */
MUST_USE bool revert_detector_tick(struct revert_detector *w, const struct node_core *core, struct moment now,
				   bool stored, struct buf *ret_row);

/** Sends one PROGRESS message to each peer through SEND, which borrows it for the call. */
void revert_detector_written(struct revert_detector *w, const struct node_core *core,
			     void (*send)(void *arg, node_id to, const struct msg *m), void *arg);

/** The progress marks for a HELLO to node TO, or for the reply to its HELLO. They point into ROOM. */
struct progress_marks revert_detector_greet(const struct revert_detector *w, const struct node_core *core,
					    node_id to, bool reply, struct progress_mark room[HELLO_MARKS_MAX]);

/** True, with KV_NOT_READY in ERR, if HELLO contradicts this node's history. Its sender must then not be refused with KV_IDENTITY. */
bool revert_detector_disputes(const struct revert_detector *w, const struct node_core *core,
			      const struct msg_hello *hello, struct error *err);

/**
 * Judges a peer's HELLO, or its REPLY, which may be a refusal, after the peer has proved who it is. Only a member's progress marks
 * stop a node.
 * ERR says what to do unless all is fine.
 */
MUST_USE enum revert_verdict revert_detector_judge(struct revert_detector *w, const struct node_core *core,
						   const struct msg_hello *hello, bool reply, struct error *err);

/** Takes a PROGRESS message of node FROM. REVERT_NONE or REVERT_OF_SELF: a reverted sender is notified instead. */
MUST_USE enum revert_verdict revert_detector_hear(struct revert_detector *w, const struct node_core *core,
						  node_id from, const struct msg_progress *m, struct error *err);

#endif
