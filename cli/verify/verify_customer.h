/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the shop (verify_shop.h) was told about one customer's keys, and what they must hold once all writes have landed.
 *
 *   counter  It has each acknowledged increment once, and each that is in doubt at most once.
 *   cart     It has each acknowledged item that nobody tried to remove, none twice, and none that was refused.
 *   session  It is absent if a logout followed its last birth, and exists if nobody tried to log out. A write-back that finds no value
 *            looks like a login, so it counts as a birth.
 *
 * Pure. Zero is a new customer.
 */
#ifndef KV_CLI_VERIFY_CUSTOMER_H
#define KV_CLI_VERIFY_CUSTOMER_H

#include "base/types.h"

#define CUSTOMER_ITEMS_MAX 32u
#define CUSTOMER_SKEW_US   USEC_PER_SEC /* writes through different nodes are ordered if they lie so far apart */

struct verify_customer {
	uint64_t increments, doubted_increments;
	uint32_t item_count;              /* given out */
	uint32_t added, doubted, removed; /* a bit for each item */
	bool logged_in, tried_logout;
	usec_t born_us;  /* the last reply to a write that may have been a birth; USEC_NEVER if one is in doubt */
	usec_t ended_us; /* when the last acknowledged logout was sent */
};

/** What strong reads have found. */
struct customer_keys {
	uint64_t counter;
	uint32_t items, repeated; /* a bit for each item, and for each whose quantity is not 1 */
	bool has_session;
};

enum customer_key { CUSTOMER_COUNTER, CUSTOMER_CART, CUSTOMER_SESSION, CUSTOMER_KEYS };

struct customer_finding {
	bool has_excess;  /* no landing can put that right */
	uint64_t missing; /* acknowledged writes, which a node may still hold */
	char text[128];   /* continues the key's name; empty if the key is right */
};

/** True if a logout that is sent at AT_US must end the session. */
bool verify_customer_ends_at(const struct verify_customer *c, usec_t at_us);

struct customer_finding verify_customer_judge(const struct verify_customer *c, enum customer_key key,
					      const struct customer_keys *found);

#endif
