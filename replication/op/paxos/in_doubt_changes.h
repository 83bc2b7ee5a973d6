/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What this core's ballots that ended in doubt would have changed.
 *
 * The problem: when a quorum goes, only the coordinator's own replica may have accepted its last ballot. The client sends its SADD again,
 * and the holder finds the member in that copy. So the held write would change nothing, although the others may never get the member.
 *
 * The algorithm: a ballot keeps references to the value before and after it. If it ends in doubt, their difference is stored under its
 * origin. A holder whose copy has that origin takes a repeat of those changes as a change of its own (held_change_repeat).
 *
 * This is in memory, and bounded. A repeat of a field that finds no doubt can become a loser. The core owns all memory here.
 */
#ifndef KV_REPLICATION_OP_PAXOS_IN_DOUBT_CHANGES_H
#define KV_REPLICATION_OP_PAXOS_IN_DOUBT_CHANGES_H

#include "base/blob.h"
#include "base/hmap.h"
#include "base/ilist.h"
#include "replication/model/held_change.h"

struct node_core;
struct op;

/** The last ballot of the write that has a key's turn. Zeroed, there is none that matters. All private. */
struct doubt_draft {
	struct version origin;
	bool adds_ttl;
	struct held_value before, after;
	struct blob *before_in, *after_in;
};

struct doubt {
	struct held_change change; /* of the fields of a hash or set */
	bool adds_ttl;             /* to a value that had none */

	/* Private. */
	struct hmap_node node;
	struct ilink link;
	struct version origin;
	usec_t ends_us;
	struct buf notes;
};

/** All private. */
struct doubts {
	struct hmap by_origin;
	struct ilist by_age;
	size_t bytes;
};

void doubts_init(struct doubts *all);
void doubts_release(struct doubts *all);

/** Forgets the doubts that are too old at NOW_US, or too many. */
void doubts_sweep(struct doubts *all, usec_t now_us);

/** OP, which has its key's turn, is about to propose NEXT in place of BASE. The value of NEXT lies in NEXT_IN. */
void doubt_draft(struct node_core *core, struct op *op, const struct record *base, const struct record *next,
		 struct blob *next_in);
void doubt_draft_release(struct doubt_draft *draft);

/** OP, which may have no turn, ends in doubt. */
void doubt_keep(struct node_core *core, const struct op *op);

/** The doubt about the value with ORIGIN, or NULL. It is valid during this step. */
const struct doubt *doubt_find(const struct node_core *core, struct version origin);

#endif
