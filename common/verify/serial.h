/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A history of transactions, as their clients saw them: the input of check_serial.
 *
 * Keys below `account_count` are accounts: integers that start absent, which counts as 0. All other keys are lists, which only
 * grow. Each append adds an element that no other append adds, so a list that was read shows the order of its writers.
 * A single-key operation is a transaction of one step. Real time is a count, as in verify/history.h, whose outcomes apply.
 * A transaction that is retried under one request ID is one transaction.
 *
 * Not thread-safe. Adding a transaction or a step may move all of them.
 */
#ifndef KV_VERIFY_SERIAL_H
#define KV_VERIFY_SERIAL_H

#include "verify/history.h"

enum serial_kind {
	SERIAL_READ,   /* sees the earlier steps of its own transaction */
	SERIAL_EXPECT, /* a condition: the key has the version `expected`, or is absent if that is none */
	SERIAL_APPEND, /* the element is the index of the step */
	SERIAL_ADD,
};

struct serial_step {
	enum serial_kind kind;
	uint32_t txn, key;
	int64_t delta;         /* ADD */
	bool as_put;           /* ADD: sent as a put of `new_balance`, which an EXPECT of the transaction guards */
	bool overwrites;       /* with as_put: nothing guards it, and `delta` is 0 */
	int64_t new_balance;   /* with as_put */
	struct stamp expected; /* EXPECT */

	/* From the response. */
	bool seen;            /* it showed the key's content: of a READ, a failed EXPECT, or the result of an ADD */
	struct stamp version; /* seen or written; none if the key was absent or the response did not say */
	int64_t balance;      /* seen in an account */
	uint32_t first, count; /* seen in a list: the position in `elements` */
};

struct serial_txn {
	uint32_t client;
	uint32_t first, count; /* its steps */
	bool single;           /* sent as a single-key operation */
	bool weak;             /* a single read below the strong level */
	bool pipelined;        /* sent without waiting for earlier responses; `client` is its connection */
	bool by_key;           /* pipelined, on one key, and not ordered with others of this kind on other keys */
	enum history_outcome outcome;
	uint64_t invoke, complete;
	uint64_t told_committed, told_never; /* when `outcome` or an earlier response first said so; 0: never */
};

/* Read-only but for the fields of transactions and steps that describe a request. */
struct serial_history {
	uint32_t account_count;
	struct serial_txn *txns; /* in order of invocation */
	struct serial_step *steps;
	uint32_t *elements;
	uint32_t txn_count, step_count, element_count;
	uint32_t txn_capacity, step_capacity, element_capacity;
	uint64_t order;
	struct verdict malformed; /* the first value that no client can have written */
};

void serial_init(struct serial_history *h, uint32_t account_count);
void serial_release(struct serial_history *h);

/** Invokes a transaction without steps and returns its index. */
uint32_t serial_invoke(struct serial_history *h, uint32_t client);

/** Adds a step to the newest transaction. */
struct serial_step *serial_add(struct serial_history *h, enum serial_kind kind, uint32_t key);

/** Appends the bytes that an APPEND, or an ADD with as_put, writes. */
void serial_value(const struct serial_history *h, const struct serial_step *step, struct buf *out);

/** The response shows BYTES under VERSION for STEP. Empty bytes: the key is absent. */
void serial_saw(struct serial_history *h, struct serial_step *step, struct slice bytes, struct stamp version);

/** The last response to TXN. OUTCOME is DONE, DOUBT, REFUSED or FAILED. */
void serial_complete(struct serial_history *h, uint32_t txn, enum history_outcome outcome);

/** The cluster says that TXN is committed, or that it never will be. */
void serial_tell(struct serial_history *h, uint32_t txn, bool committed);

/** True if TXN writes and nothing has said yet whether it took effect. */
bool serial_is_open(const struct serial_history *h, uint32_t txn);

bool serial_writes(const struct serial_history *h, uint32_t txn);

/** Appends TXN as one line of text. */
void serial_print(const struct serial_history *h, uint32_t txn, struct buf *out);

/** Appends the transactions that the message of V names. */
void serial_print_named(const struct serial_history *h, const struct verdict *v, struct buf *out);

static inline bool serial_step_writes(const struct serial_step *s)
{
	return s->kind == SERIAL_APPEND || s->kind == SERIAL_ADD;
}

#endif
