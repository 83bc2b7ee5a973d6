/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The replica's rules for one key: what may be stored, promised and told. Pure functions of the key's state; the caller
 * loads and stores records and keeps the order of events (docs/internals/consistency.md has the rules and why).
 *
 * A "strong copy" was stored while no higher ballot was promised; a weak one was not, and does not count for anyone.
 */
#ifndef KV_REPLICATION_ACCEPTOR_H
#define KV_REPLICATION_ACCEPTOR_H

#include "replication/model/record.h"
#include "replication/replica/memory.h"

/** Volatile and durable state of one key. */
struct key_state {
	struct record rec;        /* the stored copy; ver 0: the key is absent */
	struct version promised;  /* the highest ballot promised; cleared once rec.ver reaches it */
	struct version forgotten; /* copies up to this version may have been dropped from `mem` */
	struct version mem_floor; /* the same, or ancestors from the lineages of its copies */
	struct memories mem;      /* recently overwritten strong copies, from which a retry learns its fate */
	usec_t consulted_us;      /* when a PREPARE last asked about earlier attempts; 0: never */
};

/** Floors of the key's partition. */
struct partition_floors {
	struct version promise; /* volatile: counts as a promised ballot on every key */
	struct version fence;   /* likewise, and covers what was promised before this replica joined */
	struct version memory;  /* volatile: overwritten copies up to this version may be forgotten */
	struct version seal;    /* durable: versions up to this one are refused, so that a purge is final */
	struct version drop;    /* durable: all replicas agreed up to this version, so its tombstones may be gone */
};

void key_state_release(struct key_state *k);

/** The ballot below which nothing may be promised or accepted on this key. */
struct version acceptor_promise(const struct key_state *k, const struct partition_floors *f);

/** Versions up to it may have been here without the key's memory telling. */
struct version acceptor_memory_floor(const struct key_state *k, const struct partition_floors *f);

/** READ: the record as it is, or absent with the drop floor. ret->record points into K. */
void acceptor_read(const struct key_state *k, const struct partition_floors *f, struct msg_replica_reply *ret);

/**
 * PREPARE: promises REQ's ballot or rejects it. With a promise come the record, the memory floor and the strong copies
 * that carry one of the attempts or the request id; CARRIERS has room for CARRIERS_MAX. `above` of a promise: a later
 * request of the same lane has been here.
 */
void acceptor_prepare(struct key_state *k, const struct partition_floors *f, const struct msg_replica *req,
		      struct carrier *carriers, struct msg_replica_reply *ret);

enum acceptor_verdict {
	ACCEPTOR_STORE,  /* store the record, weak as REC says, then answer */
	ACCEPTOR_ANSWER, /* nothing to store; answer at once */
};

/** How a record comes to be accepted. */
enum accept_way {
	ACCEPT_BALLOT, /* by a ballot that was prepared, or promised ahead */
	ACCEPT_DIRECT, /* a put under a fresh version, no ballot; refused on a key with a fence */
	ACCEPT_COPY,   /* a reader writes back what it saw */
};

/**
 * ACCEPT or COPY of REC. Fills the answer (ACK or REJECT); ACCEPTOR_STORE means that the ACK holds only once the record,
 * with weak = false, is durable.
 */
enum acceptor_verdict acceptor_accept(const struct key_state *k, const struct partition_floors *f,
				      const struct record *rec, enum accept_way way, struct msg_replica_reply *ret);

/**
 * Promises NEXT, the ballot after VER, if VER is what is stored here, strongly, and nothing forbids it; LIMIT is the clock
 * reading that no promise may pass. Fills ret->promise with what is promised then.
 */
void acceptor_promise_ahead(struct key_state *k, const struct partition_floors *f, struct version ver,
			    struct version next, hlc_t limit, struct msg_replica_reply *ret);

/** How a record comes to be pushed. */
struct push_way {
	uint64_t read_epoch;   /* the epoch of the replica set when the record was read */
	uint64_t config_epoch; /* the epoch of the replica set, as this replica knows it */
	bool transfer;         /* from a move or a purge: it must be above the drop floor, but not above the seal */
	bool copied; /* from a move, which checks it against a quorum later: the fence does not make it weak */
};

/** PUSH of REC. Fills the answer (STORED or OLD; promise: the floor, if that refused it); with ACCEPTOR_STORE *ret_weak says how to store it. */
enum acceptor_verdict acceptor_push(const struct key_state *k, const struct partition_floors *f,
				    const struct record *rec, const struct push_way *way,
				    struct msg_replica_reply *ret, bool *ret_weak);

/**
 * True if a replica that told TOLD stands in nobody's way to drop version VER of the key at FLOOR: it holds VER strongly, as
 * a deletion or a value whose life ended by FLOOR; or something above FLOOR; or it has dropped it before. A fence is kept.
 */
bool acceptor_may_drop(const struct msg_replica_reply *told, struct version ver, struct version floor);

/** PUSH_PURGE of VER: the key is absent from now on if VER is what is here and lies below the drop floor. True if it was. */
bool acceptor_purge(struct key_state *k, const struct partition_floors *f, struct version ver);

/**
 * Makes REC the key's record. The overwritten one, if strong, is remembered from NOW_US on. REC is copied as a struct:
 * its lineage and value must live as long as it is the key's record.
 */
void acceptor_store(struct key_state *k, const struct record *rec, usec_t now_us);

/** Forgets all but the KEPT newest overwritten copies, raising mem_floor. */
void acceptor_forget(struct key_state *k, uint32_t kept);

/** Forgets what is older than MEM_AGE_US, raising mem_floor. While retries keep asking, more of them may wait, so it keeps more. */
void acceptor_age(struct key_state *k, usec_t now_us);

#endif
