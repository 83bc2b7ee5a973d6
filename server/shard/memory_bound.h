/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The most memory that a node takes, its script processes included, and the backstop that holds it to that.
 *
 * The problem: the account (server/sys/budget.h) knows what the node holds, but not what the allocator keeps of freed memory, or what
 * RocksDB takes beyond its settings. So the resident size is measured too. Freed memory is returned at once when the bound comes near,
 * and if that is not enough, the account shrinks.
 *
 * What the node needs while requests hold nothing, such as the indexes of much data, is its surplus. To slow requests down would not
 * free that, so the account does not shrink for it where the machine has room.
 */
#ifndef KV_SERVER_MEMORY_BOUND_H
#define KV_SERVER_MEMORY_BOUND_H

#include "server/config/config.h"
#include "server/sys/budget.h"

#define BOUND_BASE_SIZE   (32u << 20) /* of an empty node */
#define BOUND_SHARD_SIZE  (4u << 20)
#define BOUND_READER_SIZE (8u << 20) /* one value for each reader thread */

/* For the leader, the reserves, and compactions of large values: this fraction of the machine's memory, up to the maximum. */
#define BOUND_MARGIN_SHARE 4u
#define BOUND_MARGIN_MAX   (256u << 20)
#define BOUND_MERGE_SHARE  2u /* of that margin, for the input of compactions */

/* While requests hold less than this, the size is measured only this often. */
#define BOUND_CALM_SIZE (1u << 20)
#define BOUND_CALM_US   (5 * USEC_PER_SEC)

/* For so long after the bound was near, freed memory is returned at once. */
#define BOUND_TIGHT_US (10 * USEC_PER_SEC)

struct memory_bound {
	uint64_t fixed_size;                /* set once: the caches, the threads and the base */
	uint64_t margin_size, machine_size; /* likewise */

	usec_t due_us;
	usec_t tight_until_us; /* freed memory is not kept; 0: it is */
	uint64_t surplus_size; /* above fixed_size */
};

struct memory_bound memory_bound_of(const struct config *config);

/** The formula of docs/guide/deploying.md, with the present limit of BUDGET. Any thread. */
uint64_t memory_bound_size(const struct memory_bound *b, const struct budget *budget);

/** The backstop. One thread calls this several times a second. */
void memory_bound_enforce(struct memory_bound *b, struct budget *budget, usec_t now_us);

/** Its decision, for a process of RESIDENT_SIZE. It changes only B and BUDGET. */
void memory_bound_judge(struct memory_bound *b, struct budget *budget, uint64_t resident_size, usec_t now_us);

#endif
