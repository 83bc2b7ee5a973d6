/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Takes held writes whose TTL has ended out of their bucket's quota (bucket/quota.h).
 *
 * The problem: such a row has to stay until it lands, because it still replaces an older value. So a cache without a quorum would fill
 * with values that have expired. The rows are in the order of their keys, and memory has only sums.
 *
 * So while a quota is more than half used, the core reads the rows of each partition that has no quorum, and adds up the charges of those
 * that have expired by some moment. It subtracts that sum from node_core.unlanded, and keeps it right when such a row changes. A row that
 * changes during the count can leave an error until the next. Counting takes at most half of the time, and one read at a time.
 *
 * Nothing is stored, so a start counts again. The core owns all memory. A damaged row stops the node.
 */
#ifndef KV_REPLICATION_HELD_HELD_EXPIRY_H
#define KV_REPLICATION_HELD_HELD_EXPIRY_H

#include "replication/core/core.h"

struct held_key;

/** The expired rows of one partition. */
struct held_expired {
	uint64_t until_ms; /* rows that expire up to then are in `bytes` */
	uint64_t next_ms;  /* no other row expires earlier */
	struct tally bytes;
};

/** All private. Zeroed, it has counted nothing. */
struct held_expiry {
	struct held_expired *of; /* by partition; NULL before the first count */
	bool is_counting;
	uint32_t partition; /* that is being counted, */
	struct held_expired found;
	usec_t began_us; /* and when the pass over all began */
	usec_t rest_us;  /* no pass begins before */
};

void held_expiry_release(struct node_core *core);

/** Begins a pass if one is due. The store has loaded, and the core has a catalog. */
void held_expiry_tick(struct node_core *core);

/** What is subtracted for the row of K; 0 if it has none. */
int64_t held_expiry_credit(const struct node_core *core, const struct held_key *k);

/** The row of K has been added to the sums of the store if SIGN is 1, or taken out if SIGN is -1. */
void held_expiry_account(struct node_core *core, const struct held_key *k, int64_t sign);

#endif
