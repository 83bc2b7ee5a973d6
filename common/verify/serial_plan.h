/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Draws the transactions of a workload: the simulator and kvctl verify send the same mix.
 *
 * Transfers move an amount between two accounts, either by two increments or by two puts that are guarded by the versions that
 * were last seen. Audits read all accounts. List transactions read and append to several lists, sometimes twice to one, and
 * sometimes only if another list has not changed. Strong single-key operations and weak reads use the same keys.
 * A list is replaced by a fresh one after some appends, so that values stay small.
 *
 * Within a transaction, conditions come first, then reads, then writes. Not thread-safe.
 */
#ifndef KV_VERIFY_SERIAL_PLAN_H
#define KV_VERIFY_SERIAL_PLAN_H

#include "base/rng.h"
#include "verify/serial.h"

#define SERIAL_ACCOUNTS_MAX 8u
#define SERIAL_LISTS_MAX    4u
#define SERIAL_STEPS_MAX    (SERIAL_ACCOUNTS_MAX + SERIAL_LISTS_MAX)
#define SERIAL_KEY_TEXT     24

struct serial_mix {
	uint32_t account_count; /* 2 to SERIAL_ACCOUNTS_MAX */
	uint32_t list_count;    /* in use at a time: 1 to SERIAL_LISTS_MAX */
	uint32_t single_pct;    /* of all: single-key operations */
	uint32_t transfer_pct;  /* of the rest: transfers and audits */
	bool deposits;          /* single-key increments of accounts; the total is then not checked */
	bool overwrites;        /* the deposits are unconditional puts instead */
};

/* An account, or a list that is in use. */
struct serial_slot {
	uint32_t key, appends;
	struct stamp version; /* the newest that a response showed */
	int64_t balance;
};

struct serial_plan {
	struct serial_mix mix;
	uint32_t key_count;                         /* read-only: keys so far */
	struct rng rng;                             /* private */
	struct serial_slot slots[SERIAL_STEPS_MAX]; /* private: accounts, then lists */
};

/** Also initializes H, which the caller releases. */
void serial_plan_init(struct serial_plan *p, struct serial_history *h, uint64_t seed, const struct serial_mix *mix);

/** Each of these invokes one transaction in H and returns its index. */
uint32_t serial_plan_draw(struct serial_plan *p, struct serial_history *h, uint32_t client);

/** A transfer by increments, which only a fault can keep from committing. */
uint32_t serial_plan_transfer(struct serial_plan *p, struct serial_history *h, uint32_t client);

/** Closing read number INDEX, below serial_plan_closing_count. Together, in order, they read every key twice. */
uint32_t serial_plan_closing(const struct serial_plan *p, struct serial_history *h, uint32_t client,
			     uint32_t index);
uint32_t serial_plan_closing_count(const struct serial_plan *p);

/** Notes the versions in the response to TXN, for later conditions. */
void serial_plan_learn(struct serial_plan *p, const struct serial_history *h, uint32_t txn);

/** The key as text, like "account/3" or "list/12". The result points into TEXT. */
struct slice serial_plan_key(const struct serial_plan *p, uint32_t key, char text[SERIAL_KEY_TEXT]);

#endif
