/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The values of LOCK, APPLY and APPLIED, and of their replies (txn/locks/locks.h). Numbers are little-endian.
 *
 *   LOCK      a lock_head, then for each key: u32 bucket, u8 value wanted, u16 size and the key
 *   reply     a lock_copy for each key, in any order. While the request waits: u16 index of a key, u8 another node holds it
 *   APPLY     a lock_head, then for each key: u8 enum apply_kind, and either a key as in LOCK or a txn_write
 *   reply     for each key: u8 its write, or a later one, is here
 *   APPLIED   a lock_head, then the u16 ID of each node that has all writes
 *
 * Pure. What is taken borrows from the bytes, which may be any; a malformed message fails its reader.
 */
#ifndef KV_REPLICATION_MODEL_LOCK_MESSAGE_H
#define KV_REPLICATION_MODEL_LOCK_MESSAGE_H

#include "replication/model/txn_record.h"

/** Numbers never change. */
enum lock_flag {
	LOCK_UPKEEP = 1,   /* LOCK: for a flush or a sweep, which a nearly full disk accepts */
	LOCK_REPEATED = 2, /* LOCK: the transaction has made an attempt before */
	LOCK_ABORTED = 4,  /* APPLY: the attempt never commits, so all its locks end. It has no keys and no reply */
};

struct lock_head {
	struct txn_name holder;
	uint64_t epoch; /* of the newest replica set among its keys */
	uint8_t flags;
	struct version replaces; /* LOCK: an attempt that never commits, whose locks it takes over; may be none */
	uint32_t value_max;      /* LOCK: larger values are left out of the reply */
};

void lock_head_append(struct buf *out, const struct lock_head *head);
struct lock_head lock_head_take(struct reader *in);

struct lock_key {
	uint32_t bucket;
	struct slice key;
	bool wants_value;
	bool wants_history;
};

void lock_key_append(struct buf *out, const struct lock_key *key);
struct lock_key lock_key_take(struct reader *in);

/** What a replica says of one key. Numbers never change. */
enum lock_answer {
	LOCK_GRANTED = 0,
	LOCK_BUSY = 1,    /* it may be granted later, or to another attempt */
	LOCK_NO_ROOM = 2, /* the disk is nearly full */
	LOCK_STUCK = 3,   /* the key has a lock that cannot end */
	LOCK_DROPPED = 4, /* its bucket is */
};

struct lock_copy {
	uint16_t index; /* of the key in the request */
	enum lock_answer answer;

	/* LOCK_GRANTED */
	struct record rec;    /* all of it; but what is taken has its lineage in `history` */
	hlc_t promised;       /* no ballot above this time is promised */
	bool has_history;     /* and with it the hash of the value and the life */
	struct slice history; /* encoded; see lock_copy_take_history */
	uint64_t lapse_ms;    /* of a hash whose fields all expire: when the last does; otherwise 0 */
	struct version floor; /* the drop floor, if there is no record */
};

void lock_copy_append(struct buf *out, const struct lock_copy *copy);
struct lock_copy lock_copy_take(struct reader *in);

/** Gives the record of COPY, which was taken, its request ID, result and lineage. That lies in ENTRIES. False if they are malformed. */
MUST_USE bool lock_copy_take_history(struct lock_copy *copy, struct lineage entries[LIN_MAX]);

/** Numbers never change. */
enum apply_kind {
	APPLY_RELEASE = 0, /* the attempt does not write the key */
	APPLY_WRITE = 1,
	APPLY_WRITE_OWED = 2,  /* and this replica owes the write to the others, until APPLIED */
	APPLY_WRITE_BASED = 3, /* after the lock_copy of its base, without the value, which this replica may lack */
};

struct apply_entry {
	enum apply_kind kind;
	struct txn_write write; /* of APPLY_RELEASE, only the bucket and the key */
	struct slice base;      /* of APPLY_WRITE_BASED, as it is encoded */
};

struct apply_entry apply_entry_take(struct reader *in);

#endif
