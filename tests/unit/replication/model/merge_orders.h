/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The specification of a merge: one key on one server, and a search for an order of all sides' commands that gives a result.
 *
 * An order keeps the commands of each side in sequence. Its clock never runs backwards, so a command that is placed after a later one
 * runs at that one's time. Nothing here uses the code under test.
 */
#ifndef KV_TESTS_MERGE_ORDERS_H
#define KV_TESTS_MERGE_ORDERS_H

#include "tests/unit/replication/model/merge_sides.h"

enum { PLAIN_ITEMS = 3, HISTORY_MAX = 4 };

/** All values are positive numbers, and 0 is none. A string is the first item, the fields are "a" and "b", and a member is 1. */
struct plain_key {
	int64_t items[PLAIN_ITEMS];
	uint64_t expires_ms;
};

static inline int plain_item_of(int field) { return field ? field - 'a' + 1 : 0; }

struct sent {
	const struct command *command;
	enum side side;
	uint64_t at_ms;
	bool has_written;      /* on its own side */
	bool quorum_had_value; /* just before it */
};

struct history {
	struct plain_key start;
	struct sent sent[HISTORY_MAX];
	uint32_t count;
};

/** The bits are positions in the history. */
struct order_query {
	struct plain_key result;
	uint64_t end_ms;
	uint32_t optional;      /* bits: may be left out */
	uint32_t unconditional; /* bits: a SET NX or SET XX that may act as a SET */
	uint32_t guarded;       /* bits: no earlier held write that would erase it may be placed after it */
	bool expires_anywhere;  /* a TTL that has ended by end_ms may do so at any place of the order */
	bool any_ttl;           /* only the value must be that of the order */
};

/** What the quorum of S shows now. */
struct plain_key plain_key_of(const struct sides *s);

bool plain_key_exists(const struct plain_key *key);
bool plain_key_same_value(const struct plain_key *a, const struct plain_key *b);

/** The key after the commands of H in the order in which they were sent. Nothing expires. */
struct plain_key history_in_sequence(const struct history *h);

bool history_has_order(const struct history *h, const struct order_query *query);

#endif
