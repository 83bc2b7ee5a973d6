/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Losers: acknowledged held writes that could not take effect, and later values that a held delete has ended.
 *
 * The problem: an outage can leave any number of them, and the conflict ledger (ledger.h) keeps only its latest entries, for a day.
 *
 * So a loser is a row of the ledger's table that has no entry in memory. It stays, whole, until an operator dismisses it, its value
 * expires or its bucket is dropped. Memory has one sum for each partition. A paced walk over the partition's rows renews that after a change,
 * removes what has ended, and hands the losers to a replica if this node is none. A loser is on one disk. A damaged row stops the node.
 */
#ifndef KV_REPLICATION_REPLICA_LOSERS_H
#define KV_REPLICATION_REPLICA_LOSERS_H

#include "replication/core/call.h"
#include "replication/core/core.h"

struct loser_sum {
	uint64_t count;
	uint64_t ends_ms; /* when the first of them expires */
	struct tally bytes;
	bool is_stale;
	uint64_t token; /* the next walk waits for this write, */
	usec_t rest_us; /* and for this time */
};

/** Private, except that `count` may be read. */
struct losers {
	uint64_t count;
	struct loser_sum *sums; /* by partition; NULL until there is a loser */
	uint32_t partitions, stale_count;
	struct ilist replies; /* that wait for the disk, by token */
	/* The walk. */
	bool walks;
	struct disk_key at; /* the last row that it has seen, whose key lies in `name` */
	struct buf name;
	struct loser_sum found;
	struct core_call hand_over;
};

void losers_init(struct node_core *core);
void losers_release(struct node_core *core);
void losers_tick(struct node_core *core);

/** More writes are durable. */
void losers_written(struct node_core *core);

/** Keeps REC, which had read the origin READ of KEY and has lost to WINNER. It is durable before any later write of this core. */
void losers_keep(struct node_core *core, const struct disk_key *key, const struct record *rec, struct version read,
		 struct version winner, enum ledger_cause cause);

/** The losers of PARTITION may differ from their sum. */
void losers_recount(struct node_core *core, uint16_t partition);

/** Removes the losers of dropped buckets. */
void losers_end_dropped(struct node_core *core);

/** Also true until the core has looked at its disk. */
bool losers_may_exist(const struct node_core *core);

/** LOSER from another node, and DISMISS from CLIENT. Both may be repeated, and are answered after the fsync. */
void losers_handed(struct node_core *core, node_id from, const struct msg *m);
void losers_dismiss(struct node_core *core, uint64_t client, const struct msg *m);

#endif
