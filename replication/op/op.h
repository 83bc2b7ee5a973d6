/* SPDX-License-Identifier: Apache-2.0 */
/**
 * One client operation in flight, coordinated by this core.
 *
 * An operation runs in phases. A phase sends one message to each replica of the key and collects answers under a message
 * id of its own, so that answers of earlier phases are not mistaken for it. Every path ends in op_answer, exactly once; a
 * write may live on for a while after it to see which replicas missed it, a read to repair stale ones.
 */
#ifndef KV_REPLICATION_OP_H
#define KV_REPLICATION_OP_H

#include "proto/session_past.h"
#include "replication/core/core.h"
#include "replication/core/timeline.h"
#include "replication/core/timer.h"
#include "replication/model/quorum.h"
#include "replication/model/write.h"
#include "replication/op/chain.h"
#include "replication/op/paxos/state.h"
#include "replication/op/watermark.h"
#include "replication/peers/distance.h"
#include "replication/peers/standing.h"

struct op;

/** Hears of the end of an internal operation, and may look at what the replicas returned. The owner is op->task.owner. */
typedef void (*op_done_fn)(struct node_core *core, const struct op *op, bool complete);

/** What differs between kinds of operations. */
struct op_class {
	/** A replica's answer to the present phase. */
	void (*answer)(struct node_core *core, struct op *op, uint32_t position, const struct msg *m);
	/** The timer set by op_set_timer. */
	void (*timer)(struct node_core *core, struct op *op);
	/** The replicas have changed, and op->row is the new one: begins anew. Not called once it is answered. NULL: does not care. */
	void (*restart)(struct node_core *core, struct op *op);
	/** True if OP, which is not answered, should stop waiting for a silent node. Its timer then fires early. May be NULL. */
	bool (*is_stuck)(const struct node_core *core, const struct op *op);
};

enum op_phase {
	PHASE_BACKOFF, /* waiting before the next try */
	PHASE_QUEUED,  /* behind another ballot of this core on the key, or a transaction's lock */
	PHASE_READING,
	PHASE_COPYING, /* a strong read makes what it saw stable */
	PHASE_PREPARING,
	PHASE_STORING, /* an ACCEPT waits until its replies are durable */
	PHASE_ACCEPTING,
	PHASE_DIRECT, /* an accept without a ballot */
	PHASE_PUSHING,
	PHASE_FORWARDING,
	PHASE_SCANNING,
};

/** Why an operation runs. All but the first are reads that no client asked for (op_internal.c). */
enum op_purpose {
	FOR_CLIENT,
	FOR_REPAIR,         /* op_repair, op_probe_strongly, op_expire */
	FOR_STABILITY,      /* op_stabilize */
	FOR_RENEWAL,        /* op_stabilize, where a weak copy needs a new version */
	FOR_REAPING,        /* op_reap */
	FOR_HAND_OVER,      /* op_hand_over */
	FOR_EVENTUAL_WRITE, /* op_finish_eventual */
	FOR_LOCK,           /* op_read_past_locks */
};

struct op_task {
	enum op_purpose purpose;
	op_done_fn done; /* NULL: nobody is notified */
	void *owner;
	struct record_copy *record; /* owned: what is handed over, or the eventual write; else NULL */
	bool sealed; /* the record handed over is below a seal: a deletion newer than it may be purged */
	bool renews; /* what is stable gets a new version all the same */

	/* Local writes are not on a quorum, so in a cluster with regions a stable record is not enough (op/local.h). */
	bool for_region;           /* it is complete only once this node's region can show the record */
	uint32_t witnesses;        /* bits: replicas that are read in any case */
	struct version origin_max; /* the latest that a replica has shown */
};

/** Of a read (op_get.c). Its bits are positions in the replica set. */
struct read_state {
	enum msg_replies replies; /* request_replies; at level available, what it tries for */
	bool urgent;    /* for a watch, whose read overlaps with the write: all replicas are asked at once */
	bool for_feed;  /* a strong read that includes this node's copy, and reports an expiry (feed/key_read.h) */
	bool no_value;  /* only the size, version and expiry are returned */
	bool wide;      /* the replicas that were asked first could not serve it, so all are asked */
	bool behind;    /* one copy would do, but it waits briefly for a quorum, mostly as this node lacks writes */
	bool by_origin; /* the latest write wins, even if a ballot has hidden it under a higher version */
	bool names_all; /* replies=all. A read that says it with `acks` needs no new member of a move */
	bool repaired;
	bool adopted;                    /* the copy to show was first sent to this node's replica */
	struct watermark_need forgotten; /* with op.past: at read_us */
	uint32_t fetch_tried;            /* bits: asked again for the value, in this phase */
	uint32_t wanted;                 /* bits: without their records a quorum is not enough */
	uint32_t owing;                  /* bits: a bounded read waits a while for them too */
	uint32_t pushed;                 /* bits: read repair was sent */
	usec_t staleness_max_us;         /* LEVEL_BOUNDED */
	usec_t read_us;                  /* when the replicas were asked for what is returned */
	usec_t known_us;                 /* at read_us: staleness_known_us */
	struct version awaited;          /* the attempt whose early lock it has met first (txn/locked_read.h) */
};

/** Of an eventual write (op_put.c). */
struct eventual_state {
	bool guards;       /* rescue_guard was called */
	bool settled;      /* a quorum holds it, or a later write, strongly */
	bool insists;      /* a quorum is slow to come: any replica that answers is asked to keep it safe */
	uint32_t keepers;  /* bits: replicas that answer for it until it is settled */
	uint32_t shadowed; /* bits: replicas that hold an older value under a newer version */
};

/** Of a write with ACKS_ANY, and of a read of a key with a held write (held/held.h). */
struct any_state {
	struct version origin;       /* of the write, in every try */
	bool available;              /* it is at that level */
	bool merges;                 /* and its bucket merges held writes (model/merge.h) */
	bool may_hold;               /* the client asked this node, which holds the write if this try fails */
	bool lands;                  /* it runs under a ballot (paxos/op_land.h) */
	bool was_held;               /* its holder hands it over, and has admitted it long ago */
	bool too_old;                /* a later deletion may have been purged */
	bool conflicts;              /* the held write has lost */
	bool existed;                /* the first ballot found a value */
	struct version covered;      /* the origin that the key has once the present ballot is accepted */
	usec_t deadline_us;          /* of the request; op.deadline_us is that of the first try */
	struct blob *head;           /* owned: that of a LAND; otherwise NULL */
	const struct record *merged; /* LAND: what the ACCEPT that is being made stores */
	bool unlists;                /* the present ballot leaves no value */
	struct blob *shown; /* owned: the held record that a read returns unless it finds a later one; or NULL */
};

/** Of the present phase's offer (op_offer.h). */
struct offer_state {
	struct offer_wait *wait; /* owned: the request that waits for this node's record, or NULL */
	bool possible;           /* one was made, or lacked only that record */
	bool hedges;             /* op_plan_hedge is due when the wait ends */
	bool awaited;            /* the wait has ended with an offer */
};

/** What is known of one replica of the key. */
struct op_reply {
	bool valid;  /* it told its record in this phase */
	bool strong; /* holds ver strongly; absent counts as strong */
	struct version ver;
	struct version drop; /* drop floor of an absent one */
	struct version memory_floor;
	struct version searched; /* no ancestor of its record above this is an attempt; none: not known */
	uint64_t fence;
	bool later; /* a later request of the same lane was there */
	uint32_t carrier_count;
	struct carrier *carriers; /* heap */
};

struct op {
	struct hmap_node node; /* in core->ops by id */
	struct core_timer timer;
	uint64_t id; /* of the present phase's messages */
	const struct op_class *class;
	enum op_phase phase;
	bool answered;
	usec_t started_us;
	usec_t phase_us;    /* when the present phase began */
	usec_t deadline_us; /* answer by then */

	/* who asked */
	struct op_task task;
	struct op *partner; /* an eventual write and the internal operation that finishes it point to each other */
	bool remote;        /* another node forwarded it */
	uint64_t client;    /* !remote */
	node_id from;       /* remote */
	uint64_t from_id;
	uint32_t from_shard;

	/* what for */
	uint16_t opcode;
	enum msg_level level;
	enum msg_acks acks;
	bool no_sync; /* an eventual write that is acknowledged before it is durable */
	bool receipt_wanted;
	uint32_t room;        /* msg_local.room */
	uint32_t lacked_size; /* it ends because a value of this size found no room */
	bool asked_available; /* for the receipt */
	struct request_id rid;
	hlc_t t0;
	uint32_t window_ms;     /* its direct window (proto/request_facts.h) */
	hlc_t after;            /* no earlier eventual write of the client has a later time */
	bool retry;             /* the request may have been tried before, through any node */
	bool sent_before;       /* the client sends this write again */
	bool session_wanted;    /* the answer carries a token */
	struct session session; /* what the request's token says of the key */
	struct session_ask session_ask;
	struct session_past
		*past; /* owned: what the session has forgotten, if this read may be about that; else NULL */
	struct watermark_check *check; /* follows the copy that the answer has shown; or NULL */
	uint32_t bucket;
	uint32_t reserved; /* bytes of the bucket's quota (reservation.h) */
	struct blob *key;
	struct write write; /* its value is owned here, and is what any request sent */
	bool counted;       /* that value is part of core->op_bytes */
	uint64_t value_hash;
	struct chain_member chain;

	/* where */
	uint16_t partition, leaf;
	struct row row; /* nodes points into row_nodes */
	node_id row_nodes[ROW_MAX];
	uint32_t region_id;                /* of a local request in a cluster with regions; else 0 */
	uint32_t region;                   /* bits: the replicas in that region; all, if there is none */
	node_id forward_to;                /* PHASE_FORWARDING: who was asked */
	bool relayed;                      /* the answer is that node's, with its receipt */
	struct msg_request *forward_again; /* owned: what another replica gets if that one hangs; NULL: nothing */

	/* the present phase */
	struct quorum quorum;
	uint32_t noted;          /* bit set: replies that are valid */
	struct record_copy best; /* greatest record told */
	struct version drop_max; /* greatest drop floor told */
	uint64_t fence_max;      /* greatest fence told */
	hlc_t asked_hlc;         /* cluster time carried by the phase's messages */
	uint32_t asked;          /* bits: replicas that messages of this phase went to */
	uint32_t hedged;         /* bits: of them, those that were asked only when others did not do */
	usec_t hedged_us;        /* when */
	uint32_t rejected;       /* bits: answered REJECT, or refused by clock */
	uint32_t stuck;          /* bits: have a lock that cannot end */
	struct offer_state offer;

	/* of the whole operation */
	struct version version; /* of the value written */
	uint32_t holders;       /* bits: replicas known to have it */
	uint32_t hinted;        /* bits: got a hint instead */
	uint32_t rounds;        /* phases begun */
	uint32_t retries;
	bool clock_refused; /* a replica found our versions too far ahead */
	bool no_room;       /* a replica refused the value because its disk is nearly full */
	bool met_lock;      /* a replica has answered that the key is locked */
	bool is_woken;      /* such a lock has ended during the present round */

	struct read_state read;
	struct eventual_state eventual;
	struct any_state any;

	/* Their arrays are not initialised until they are used: a new operation touches a third of this. */
	struct timeline timeline;
	struct paxos_state paxos;         /* a strong read may need it too */
	struct op_reply replies[ROW_MAX]; /* to the present phase; row.count of them are */
};

static inline bool op_is_for(const struct op *op, enum op_purpose purpose) { return op->task.purpose == purpose; }

static inline bool op_is_internal(const struct op *op) { return !op_is_for(op, FOR_CLIENT); }

static inline bool op_stabilizes(const struct op *op)
{
	return op_is_for(op, FOR_STABILITY) || op_is_for(op, FOR_RENEWAL);
}

/** True if OP waits for a majority of its region, and the key has replicas in other regions too. */
static inline bool op_is_local(const struct op *op) { return op->region != row_everyone(&op->row); }

/** The `replies` of a read, for receipts and traces. */
static inline enum msg_replies op_asked_replies(const struct op *op)
{
	return op->any.available ? REPLIES_DEFAULT : op->read.replies;
}

/** True for operations that answer a page of one partition, on this node, and name no key. */
static inline bool op_is_page(uint16_t opcode) { return opcode_has(opcode, HAS_PAGE); }

void ops_init(struct node_core *core);

/** When R, which came at ARRIVED_US, has to be answered. */
usec_t op_deadline(const struct node_core *core, const struct msg_request *r, usec_t arrived_us);

/** A new operation for a request, its deadline running since ARRIVED_US. NULL when out of memory. */
struct op *op_new(struct node_core *core, const struct op_class *class, const struct msg *m, usec_t arrived_us);

/** The operation whose present phase has that message id, or NULL. */
struct op *op_find(const struct node_core *core, uint64_t id);

/** Who asked: sets the fields for op_answer. */
void op_from_client(struct op *op, uint64_t client);
void op_from_node(struct op *op, node_id from, const struct msg *m);

/** Ends it without an answer; memory goes. */
void op_free(struct node_core *core, struct op *op);

/** Begins a phase: new message id, NEED answers wanted, unreachable replicas counted as no, timer armed. */
void op_begin(struct node_core *core, struct op *op, enum op_phase phase, struct need need);

/** Arms the timer: replicas have as long as a phase may take, from now on. */
void op_await(struct node_core *core, struct op *op);

/** When the replica at POSITION was asked in this phase. */
static inline usec_t op_asked_us(const struct op *op, uint32_t position)
{
	return op->hedged & 1u << position ? op->hedged_us : op->phase_us;
}

/** True once all replicas that were asked in this phase have answered, or are known not to. */
static inline bool op_heard_all(const struct op *op)
{
	return (op->asked & ~(op->quorum.yes | op->quorum.no)) == 0;
}

/** Replicas that were not asked yet in this phase and may be. */
static inline uint32_t op_spared(const struct op *op)
{
	return row_everyone(&op->row) & ~(op->asked | op->quorum.no);
}

/** The spared replicas are about to be asked after all, and get a whole phase for it. Returns them. */
uint32_t op_hedge(struct node_core *core, struct op *op);

/** If replicas were spared, the timer is due when the others have taken EXTRA_US longer than usual. */
void op_plan_hedge(struct node_core *core, struct op *op, usec_t extra_us);

/** A message of the present phase, filled with the key; the caller adds the body. */
struct msg *op_message(struct node_core *core, struct op *op, uint16_t opcode);

/** Sends M to the replica at POSITION. */
void op_send(struct node_core *core, struct op *op, uint32_t position, struct msg *m);

/** Sends M to each replica in BITS that is not already counted as no. It may wait for an offer (op_offer.h). */
void op_send_all(struct node_core *core, struct op *op, uint32_t bits, const struct msg *m);

void op_set_timer(struct node_core *core, struct op *op, usec_t at_us);

/** Does nothing in PHASE until AT_US, when the class's timer is called; late answers to the phase before are not for it. */
void op_pause(struct node_core *core, struct op *op, enum op_phase phase, usec_t at_us);

/** Waits US in PHASE_BACKOFF; false if the deadline comes first. */
MUST_USE bool op_wait(struct node_core *core, struct op *op, usec_t us);

/** Waits a random while and calls the class's timer in PHASE_BACKOFF; false if the deadline comes first. */
MUST_USE bool op_back_off(struct node_core *core, struct op *op);

/** The operation's timer is due: whoever was asked a whole time-out ago and has not answered is told of to the detector. */
void op_note_silence(struct node_core *core, const struct op *op);

/** True if the round was refused, and could only succeed with a replica that is not prompt. */
bool op_round_is_stuck(const struct node_core *core, const struct op *op);

/** The standing of a peer has fallen (peers/standing.h). */
void op_note_standing(struct node_core *core);

/**
 * True if a request that began at STARTED_US and fails with STATUS has only waited too long behind others (msg_result.busy). ROW has the
 * replicas that it needs; NULL: it may need any.
 */
bool op_was_only_delayed(const struct node_core *core, enum kv_status status, usec_t started_us, usec_t deadline_us,
			 const struct row *row);

/** A read ends now: what is known of replicas that have not answered it yet is told to the detector. */
void op_note_abandoned(struct node_core *core, const struct op *op);

#define OP_STALLED_TEXT "this node's disk is slow; use another node, and see 'kvctl doctor'"

/** What a client is told where too few replicas can be reached: TEXT, unless others reach them. */
const char *op_unreachable_text(const struct node_core *core, const struct op *op, const char *text);

/** Replicas that requests can be sent to, as bits. */
uint32_t op_reachable(const struct node_core *core, const struct op *op);

/** True if a majority, of both sets, can be reached. */
static inline bool op_reaches_majority(const struct node_core *core, const struct op *op)
{
	return row_majority(&op->row, op_reachable(core, op));
}

/** True if a majority can be reached without the distant replicas that seem to be cut off (peers/standing.h). */
static inline bool op_expects_majority(const struct node_core *core, const struct op *op)
{
	return row_majority(&op->row, standing_better(core, &op->row, STANDING_CUT_OFF));
}

/** True if locks that cannot end leave no majority. */
static inline bool op_is_locked_out(const struct node_core *core, const struct op *op)
{
	return op->stuck != 0 && !row_majority(&op->row, op_reachable(core, op) & ~op->stuck);
}

/** Answers it wants: 1 of the old set, a majority or all of both. */
struct need op_need(const struct op *op);

/** True if a write could reach enough replicas, and too many of them have no room on their disks for anything that grows. */
bool op_lacks_room(const struct node_core *core, const struct op *op);
extern const char op_no_room_text[];

static inline struct need op_majority(const struct op *op) { return need_majority(&op->row); }

static inline uint32_t op_everyone(const struct op *op) { return row_everyone(&op->row); }

/** True so long after the client's first try that it may have tried again elsewhere, and heard that it was done. */
static inline bool op_is_overtaken(const struct node_core *core, const struct op *op)
{
	return op->t0 != 0 && core_clock(core) > op->t0 + hlc_from_ms(op->window_ms);
}

/** True if the deadline has come. */
static inline bool op_is_late(const struct node_core *core, const struct op *op)
{
	return core->now.mono_us >= op->deadline_us;
}

/** True once half of its time is spent. */
static inline bool op_is_hurried(const struct node_core *core, const struct op *op)
{
	return 2 * core->now.mono_us > op->started_us + op->deadline_us;
}

/** Takes note of a record told by the replica at POSITION; false when out of memory. */
MUST_USE bool op_note_record(struct node_core *core, struct op *op, uint32_t position, const struct msg *m);

/** Keeps REC as the best record, as record_copy_set does; false when out of memory. */
MUST_USE bool op_take_best(struct node_core *core, struct op *op, const struct record *rec, struct blob *value_in);

/** Forgets what replicas told in the phase before. */
void op_forget_replies(struct node_core *core, struct op *op);

/** Replicas that hold VER strongly, as bits. */
uint32_t op_strong_holders(const struct op *op, struct version ver);

/** A result message for this operation, STATUS and nothing else; the caller may add to it. */
struct msg *op_result(struct node_core *core, const struct op *op, enum kv_status status);

/** Sends the answer. Counts it; the operation may live on to repair or hint. */
void op_answer(struct node_core *core, struct op *op, struct msg *m);

/** Answers an error with a text. */
void op_fail(struct node_core *core, struct op *op, enum kv_status status, bool in_doubt, const char *text);

/** True if OP may not hold values of SIZE bytes now, and can end without an effect (core/room.h). USE holds for a client's first try. */
bool op_lacks_memory(struct node_core *core, const struct op *op, enum core_use use, size_t size);

/** Answers that OP lacks SIZE bytes, and frees it. */
void op_end_for_memory(struct node_core *core, struct op *op, size_t size);

/** OP is about to hold stored values of SIZE bytes. True if it lacks them, and has been answered and freed. */
MUST_USE bool op_ends_without_room(struct node_core *core, struct op *op, size_t size);

/** Leaves hints for every replica that is not known to have the value, then frees. */
void op_finish_write(struct node_core *core, struct op *op);

/** Hints the replica at POSITION once. */
void op_hint(struct node_core *core, struct op *op, uint32_t position);

/** After the answer: waits for the other replicas, but not for long. */
void op_linger(struct node_core *core, struct op *op);

/** Chooses the version of the eventual write OP. Otherwise *RET_TEXT says why there is none. */
enum kv_status op_put_version(struct node_core *core, const struct op *op, struct version *ret,
			      const char **ret_text);

/** The record of the eventual write OP under VERSION. It points into OP. */
struct record op_put_record(const struct op *op, struct version version);

extern const char op_stuck_text[], op_sealed_text[], op_ahead_text[], op_no_clock_text[], op_no_quorum_text[];

/* The kinds. Each takes over OP and answers it. */
void op_get_start(struct node_core *core, struct op *op);
void op_put_start(struct node_core *core, struct op *op);    /* eventual put, delete */
void op_direct_start(struct node_core *core, struct op *op); /* strong put, delete without a condition */
void op_update_start(struct node_core *core, struct op *op); /* every other strong write; OUTCOME */
void op_forward_start(struct node_core *core, struct op *op, const struct msg *m);
void op_scan_start(struct node_core *core, struct op *op, const struct msg *m);
void op_ledger_start(struct node_core *core, struct op *op, const struct msg *m);

extern const struct op_class op_get_class, op_put_class, op_direct_class, op_update_class, op_forward_class,
	op_scan_class, op_ledger_class;

/**
 * Reads a key from all its replicas and brings them in step. DONE may be NULL, and may be called within this call. False, and nothing
 * happens, if too much is in flight.
 */
MUST_USE bool op_repair(struct node_core *core, uint32_t bucket, struct slice key, op_done_fn done, void *owner);

/** As op_repair, with a strong read. */
MUST_USE bool op_probe_strongly(struct node_core *core, uint32_t bucket, struct slice key, op_done_fn done);

/**
 * Reads a key from a quorum as it is stored, whatever locks it has, and changes nothing. DONE is called once, never within this call.
 * False, and DONE is never called, if too much is in flight.
 */
MUST_USE bool op_read_past_locks(struct node_core *core, uint32_t bucket, struct slice key, op_done_fn done,
				 void *owner);

/** Tells the replicas that the deletion with the origin DELETED is on a quorum, so the key leaves their indexes. */
void op_unlist(struct node_core *core, const struct op *op, struct version deleted);

/**
 * Reads a key strongly, for OWNER: what it finds is held by a majority of both sets then, and this node's own copy, if it is a
 * replica, is not newer. With EVERY, replicas that answer and hold the record weakly do not do: it gets a new version. DONE is
 * called once, never within this call; COMPLETE false: try again. False, and DONE is never called, if too much is in flight.
 */
MUST_USE bool op_stabilize(struct node_core *core, uint32_t bucket, struct slice key, bool every, op_done_fn done,
			   void *owner);

/** As op_stabilize without EVERY, for a member of a move. It reads the WITNESSES too, and brings the record here (op/local.h). */
MUST_USE bool op_stabilize_for_region(struct node_core *core, uint32_t bucket, struct slice key, uint32_t witnesses,
				      op_done_fn done, void *owner);

/**
 * Reads a key strongly whose value has probably expired. It begins with the ballot that writes the tombstone, which saves a round. DONE
 * is called once, perhaps within this call. False, and DONE is never called, if too much is in flight.
 */
MUST_USE bool op_expire(struct node_core *core, uint32_t bucket, struct slice key, op_done_fn done, void *owner);

/**
 * As op_expire, for a hash of which fields have probably expired. Its ballot removes the earliest of them, unless the key is locked or
 * awaits a flush. DONE is never called within this call.
 */
MUST_USE bool op_reap(struct node_core *core, uint32_t bucket, struct slice key, op_done_fn done, void *owner);

/**
 * For a node that is no replica of the key any more and still has REC, which a strong operation wrote: asks a majority for their versions. Where
 * all are older, REC is written anew at a ballot, as if this node's copy had been one of theirs (docs/decisions/0049). Afterwards a replica has
 * REC or something newer, or had. DONE as of op_stabilize.
 */
MUST_USE bool op_hand_over(struct node_core *core, uint32_t bucket, struct slice key, const struct record *rec,
			   op_done_fn done, void *owner);

/**
 * True if there is something to hand over, and it is newer than all that the replicas told in this phase. Members to be do not count: they lose
 * what they have if their move is given up. What is below the seal of a replica is not newer: all replicas had a seal before anything
 * was purged, and new members take it over, but not always the drop floor of a purge.
 */
bool op_hands_over_newer(const struct op *op);

/** Ends op_hand_over's operation: a replica has what there was to hand over, or something newer. */
void op_handed_over(struct node_core *core, struct op *op);

/**
 * Makes sure that REC, an eventual write whose value lies in VALUE_IN, or a later write has taken effect: reads the key strongly and, if
 * its value has an older origin, writes REC at a ballot. DONE as of op_stabilize. NULL if too much is in flight.
 */
MUST_USE struct op *op_finish_eventual(struct node_core *core, uint32_t bucket, struct slice key,
				       const struct record *rec, struct blob *value_in, op_done_fn done,
				       void *owner);

/** True if the operation finishes an eventual write that is newer than the value the replicas told of in this phase. */
bool op_finishes_newer(const struct node_core *core, const struct op *op);

/** Nobody wants to hear of OWNER's any more: its DONE is not called. */
void op_stabilize_forget(struct node_core *core, const void *owner);

/** The operation's turn among this core's ballots on the key has come. */
void op_update_run(struct node_core *core, struct op *op);

/** OP, which is in PHASE_STORING, may send its ACCEPT. */
void op_replies_stored(struct node_core *core, struct op *op);

/** A lock on the key that has refused a ballot of this core has ended: UNLOCKED. */
void op_unlocked(struct node_core *core, node_id from, const struct msg *m);

/** The reply to the LOOK of a scan. */
void op_scan_looked(struct node_core *core, node_id from, const struct msg *m);

/** A strong read that found no stable record goes on by ballot. */
void op_update_identity(struct node_core *core, struct op *op);

/** What a reader is told of the best record, given that asked_hlc is known at a majority. A weaker read goes by detector_time. */
enum op_sight { SIGHT_HIDDEN, SIGHT_VISIBLE, SIGHT_AGAIN };
enum op_sight op_judge(const struct node_core *core, const struct op *op);

/** Takes the row of its partition from the map in force. What is known by position in the old one is forgotten. */
void op_take_row(struct node_core *core, struct op *op, const struct row *row);

/** The map is a new one: operations whose replicas have changed begin anew with the new ones, or end honestly. */
void op_map_changed(struct node_core *core);

/** Answers that a strong write took effect: as VERSION, with RESULT as records keep it. */
void op_answer_written(struct node_core *core, struct op *op, struct version version, uint64_t result);

/** True if the read OP was handed to the transactions, because its best record is locked and it may not miss a commit. */
MUST_USE bool op_meets_lock(struct node_core *core, struct op *op);

/** True if OP's bucket may have transactions. Every strong write there needs a ballot, which sees their locks. */
static inline bool op_may_meet_locks(const struct node_core *core, const struct op *op)
{
	return core_may_have_locks(core, op->bucket);
}

/** Answers a read with the committed value of the best record, or not found. */
void op_answer_record(struct node_core *core, struct op *op, bool visible);

/** Dispatch: the answer of a replica, and of a node that an operation was forwarded to. */
void op_replica_answer(struct node_core *core, node_id from, const struct msg *m);
void op_forward_answer(struct node_core *core, node_id from, const struct msg *m);

#endif
