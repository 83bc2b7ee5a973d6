/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A client's transaction at its coordinator. Any core can be one, and a retry may run on another at the same time.
 *
 * One that only reads begins without locks (snapshot.h). Any other waits until this core has committed the ones before it on its keys
 * (commit_queue.h), and is then locked and decided, alone or in a group (commit.h). A retry first looks for a decision in its record.
 *
 * TXN_OUTCOME proposes a cancellation to the record, and reports whichever decision stands.
 */
#ifndef KV_REPLICATION_TXN_TXN_H
#define KV_REPLICATION_TXN_TXN_H

#include "replication/op/chain.h"
#include "replication/txn/call.h"
#include "replication/txn/steps.h"

/** TXN or TXN_OUTCOME, which txn_admit has let in: of the node FROM, or of CLIENT if that is NODE_NONE. It is answered exactly once. */
void txn_start(struct node_core *core, uint64_t client, node_id from, const struct msg *m, usec_t arrived_us);

/** FIRST is what the first key holds after the commit, borrowed. NULL: the transaction has failed, or is in doubt. */
typedef void upkeep_done_fn(struct node_core *core, void *owner, const struct key_value *first);

/**
 * Runs a copy of STEPS, in a confirmed bucket, for a flush or a sweep. UPKEEP stands for the first step. Neither a quota nor a nearly full
 * disk refuses it. DONE is called once unless the core is freed first, and never within this call.
 */
void txn_start_upkeep(struct node_core *core, const struct msg_txn *steps, upkeep_fn *upkeep, upkeep_done_fn *done,
		      void *owner);

void txn_free_all(struct node_core *core);

/* The rest is for the files of this folder. */

struct txn {
	struct ilink link;
	uint64_t client;
	node_id from; /* that has delegated it, or NODE_NONE */
	uint64_t from_id;
	uint32_t from_shard;
	upkeep_done_fn *done; /* in place of a client */
	void *owner;
	uint16_t opcode;
	usec_t started_us, deadline_us;
	bool writes;
	bool retry;     /* another coordinator may have it too */
	bool anonymous; /* its request ID was made here, so nobody can ask for it again */
	bool is_private; /* WISH_PRIVATE: it has no record of its own, and its retry asks the one that `doubt` names */
	struct msg_doubt doubt;
	struct chain_member chain;
	unsigned wishes; /* enum request_wish */
	struct steps steps;
	size_t size; /* of the request, and of the values that it has set out to fetch; it counts in txns->bytes */
	uint32_t room;        /* msg_local.room */
	uint32_t lacked_size; /* of the values for which txn_has_room has last found none */
	size_t state_size;    /* of its steps and keys; it counts there too */
	size_t reserved_size; /* for the values that it expects to lock */

	struct txn_name name; /* without an attempt */
	struct version dead;  /* its record rules out the attempts up to this one */
	hlc_t bound;          /* the highest of its buckets */
	bool is_apart;        /* read_apart.h */
	bool unconfirmed;     /* one of its buckets is, so it cannot lock */
	struct response response;
	struct buf results; /* of the response */
	struct buf anchors; /* buckets and keys that its last run found it has to lock too (roots.h) */

	struct txn_call record;
	struct core_call delegation;   /* while another node has it */
	struct txn_snapshot *snapshot; /* while it reads without locks */
	struct batch_read *batch_read; /* before that */
	struct ilink queue_link;       /* in a line, or among the members of a commit */
	struct txn_commit *commit;     /* of which it is a member */
	struct core_timer deadline;    /* in a line or a group; while it is delegated, the next check */
	bool linking;                  /* its record is being linked to its group */
	bool paused;                   /* it has waited for an archive mark */
};

static inline struct txn *txn_of_queue(struct ilink *link)
{
	return link ? container_of(link, struct txn, queue_link) : NULL;
}

/** Coordinates TXN, which writes, on this core. */
void txn_run(struct node_core *core, struct txn *txn);

/** True if TXN may hold values of SIZE bytes in all. Otherwise it should give up with KV_OVERLOADED (core/room.h). */
MUST_USE bool txn_has_room(struct node_core *core, struct txn *txn, size_t size);

/** True if its request ID names a record, which another node may ask for its outcome. */
static inline bool txn_has_own_record(const struct txn *txn) { return !txn->anonymous && !txn->is_private; }

/** Appends what a record keeps of TXN's response for retries. */
void txn_append_response(struct node_core *core, const struct txn *txn, struct buf *out);

/* Each of these answers and frees TXN, which is in no line and no commit. */

void txn_answer(struct node_core *core, struct txn *txn, const struct response *response);

/** RESULT is that of another coordinator. */
void txn_relay(struct node_core *core, struct txn *txn, const struct msg_result *result);

/** RECORD is decided, by an earlier try or a cancellation. */
void txn_answer_as_decided(struct node_core *core, struct txn *txn, const struct txn_record *record);

/** Nothing was proposed for it here. */
void txn_give_up(struct node_core *core, struct txn *txn, enum kv_status status, struct slice text);

/** Something was, and the call for that has failed with STATUS and TEXT. */
void txn_give_up_in_doubt(struct node_core *core, struct txn *txn, enum kv_status status, struct slice text);

/** Its record has expired, so that cannot tell what became of earlier tries, and it cannot commit. */
void txn_end_too_old(struct node_core *core, struct txn *txn);

#endif
