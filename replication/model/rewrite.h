/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The commands of OP_REWRITE: all that a transaction does to a key or to its own record.
 *
 * Each is a function of one register's value, and applying it twice does no harm. So a command needs no request ID and no
 * search for earlier attempts: whoever is in doubt sends it again. tests/model/txn.cc and link.cc have the same rules for locks and records.
 *
 * Pure. A decoded command points into its bytes.
 */
#ifndef KV_REPLICATION_REWRITE_H
#define KV_REPLICATION_REWRITE_H

#include "replication/model/model_limits.h"
#include "replication/model/txn_record.h"

/** Numbers never change. */
enum rewrite_kind {
	/* On a key. */
	REWRITE_LOCK = 1,   /* returns the committed record, and the intent after its value */
	REWRITE_UNLOCK = 2, /* body: the txn_write, if the attempt has committed one */
	/* On a transaction record. These return it, or KV_NOT_FOUND. */
	REWRITE_OPEN = 3,    /* changes nothing, and leaves a ballot promised for DECIDE */
	REWRITE_ABORT = 4,   /* rules out the attempt unless the transaction is decided */
	REWRITE_DECIDE = 5,  /* body: the decision, or a link. Returns an empty value if the record holds that */
	REWRITE_FINISH = 6,  /* drops the writes of an attempt that has committed. Returns an empty value */
	REWRITE_RESOLVE = 7, /* body: what replaces the link of the attempt, if that is still there */
	/* On a key of a deletion list (deletion_list.h). */
	REWRITE_DELETE =
		8, /* deletes a value with a version up to `dead`. The deletion gets the later time `after` */
	/*
	 * On a key: stores what it holds under a new version, so that its copies are equal. It passes the journalled locks of the attempt.
	 * Without an attempt, it waits until the key has no intent.
	 */
	REWRITE_RENEW = 9,
};

struct rewrite {
	enum rewrite_kind kind;
	struct txn_name name;
	struct version dead; /* LOCK, UNLOCK: the transaction's attempts up to this one are aborted */
	hlc_t after;         /* LOCK: its ballot has to be above this */
	uint32_t tries;      /* LOCK: for the intent */
	bool want_value;     /* LOCK */
	/* LOCK, unless 0: a larger value may stay unlocked. The result is then KV_CONDITION_FAILED, with its size as a u32. */
	uint32_t value_max;
	struct slice body;
};

struct blob *rewrite_encode(const struct rewrite *cmd);

/** False if BYTES are malformed. */
MUST_USE bool rewrite_decode(struct slice bytes, struct rewrite *ret);

static inline bool rewrite_is_on_record(const struct rewrite *cmd)
{
	return cmd->kind >= REWRITE_OPEN && cmd->kind <= REWRITE_RESOLVE;
}

/** True if CMD has to wait until HOLDER's lock on its key is gone. */
bool rewrite_waits_for(const struct rewrite *cmd, const struct txn_name *holder);

enum rewrite_verdict { VERDICT_SAME, VERDICT_CHANGES, VERDICT_WAITS, VERDICT_TOO_LARGE };

/** What CMD does to R. R has its value, and is a tombstone if the key is absent or has expired. */
enum rewrite_verdict rewrite_judge(const struct rewrite *cmd, const struct record *r);

/**
 * Applies CMD, whose verdict is SAME or CHANGES, to R, whose version is the ballot. Returns a new blob that R's value lies in,
 * or NULL if R is a tombstone.
 */
struct blob *rewrite_apply(const struct rewrite *cmd, struct record *r);

/** True if CMD, which has made AFTER of BEFORE, was to store the committed write *RET, whose delta did not fit. */
MUST_USE bool rewrite_has_lost(const struct rewrite *cmd, const struct record *before, const struct record *after,
			       struct txn_write *ret);

/** When the record of a transaction that began at T0 expires, and nothing can be decided any more. */
static inline uint64_t txn_end_ms(hlc_t t0) { return hlc_ms(t0) + TXN_KEEP_MS; }

#endif
