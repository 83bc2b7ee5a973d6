/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Rescue of acknowledged eventual writes that the record of a strong operation is about to replace.
 *
 * The problem: such a record wins by its version, but it may change nothing. A read or a failed condition writes an old value
 * under a new version, and an attempt of a strong write may later be cancelled. An eventual write that a quorum does not hold yet
 * would then be lost.
 *
 * The algorithm: a replica that cannot rule this out saves the eventual write, in the same batch as the record that replaces it.
 * A per-key Paxos round then finishes it (op_finish_eventual): if the key's value has an older origin, the write is accepted under
 * the ballot with its own origin. Origins only rise, so it takes effect at most once. tests/model/rescue.cc has the same rules.
 *
 * A replica cannot rule it out while it coordinates a write of the key with acks=1, and from the moment such a write ends without a
 * quorum, or the node starts, until anti-entropy finds the partition equal at a quorum. This knowledge is kept for cells, to which
 * leaves are hashed; a collision only causes a needless rescue. In a cluster with regions it can never rule it out (op/local.h).
 *
 * A saved write is a META row: "rescue/", origin (16 bytes), bucket (4), key; its value is the record. Rows
 * outlive the removal of the partition. The core owns all memory here. A damaged row stops the node.
 */
#ifndef KV_REPLICATION_RESCUE_H
#define KV_REPLICATION_RESCUE_H

#include "base/hmap.h"
#include "base/ilist.h"
#include "replication/core/step.h"
#include "replication/model/record.h"
#include "replication/peers/window.h"

struct node_core;
struct slot;

/** False if NAME is not that of a saved write's row. *RET_KEY points into NAME. */
MUST_USE bool rescue_row_parse(struct slice name, uint32_t *ret_bucket, struct slice *ret_key);

enum { RESCUE_PUTS_MAX = 2 /* the new row, and the removal of the key's row before */ };

/** A saved write. Read-only outside rescue.c. */
struct rescue {
	struct hmap_node node;
	struct ilink link; /* in waiting, unless an operation works on it */
	uint16_t partition;
	uint32_t bucket;
	struct blob *key;
	struct blob *bytes;
	struct record rec;      /* points into bytes */
	struct version started; /* the write that the running operation finishes */
	struct version oldest;  /* it may stand for the unfinished writes from this origin on */
	usec_t due_us;
};

struct rescues {
	struct hmap entries;  /* private: one a key */
	struct ilist waiting; /* private: the entries that no operation works on, oldest first */
	uint32_t running;
	struct window window; /* of those; for op/op_rescue.c */
	uint64_t bytes;
	bool loaded;
	uint32_t *guards;     /* of each cell: writes with acks=1 in flight */
	usec_t *doubt_us;     /* of each cell: when it last may have got a write that no quorum has */
	usec_t *ended_us;     /* private: of each group of keys, when a saved write was last finished */
	usec_t last_ended_us; /* private: the latest of those */
	usec_t *common_us;    /* of each partition: a quorum had all that was here then; 0: not in this life */
};

void rescues_init(struct node_core *core);
void rescues_release(struct node_core *core);

/** A map came into force. The first one starts the loading of saved writes. */
void rescues_set_map(struct node_core *core);

/** This node coordinates a write with acks=1, until rescue_unguard. SETTLED: a quorum holds it, or a later write, strongly. */
void rescue_guard(struct node_core *core, uint16_t partition, uint16_t leaf);
void rescue_unguard(struct node_core *core, uint16_t partition, uint16_t leaf, bool settled);

/** The leaf may hold an acknowledged write that no quorum has. */
void rescue_doubt(struct node_core *core, uint16_t partition, uint16_t leaf);

/** A quorum was found to have what PARTITION held here at AT_US. */
void rescue_note_common(struct node_core *core, uint16_t partition, usec_t at_us);

/** True if the slot's record has to be saved before NEXT replaces it. */
bool rescue_is_needed(const struct node_core *core, const struct slot *slot, const struct record *next);

/** False if RESCUE_ENTRIES_MAX or the memory leave no room for a write of the slot's key. */
bool rescue_has_room(const struct node_core *core, const struct slot *slot);

/**
 * Saves REC, an eventual write of the slot's key with its value, unless a later one is saved already. Returns how many entries of
 * RET_PUTS the caller has to write.
 */
MUST_USE uint32_t rescue_save(struct node_core *core, const struct slot *slot, const struct record *rec,
			      struct disk_put ret_puts[RESCUE_PUTS_MAX]);

/** The saved write of the key, or NULL. It stays valid until the core next saves or finishes a write. */
const struct rescue *rescue_find(const struct node_core *core, uint32_t bucket, struct slice key);

/** True if the key's record, as the disk has had it at some time since SINCE_US, may hide a saved write. */
bool rescue_may_be_hidden(const struct node_core *core, uint32_t bucket, struct slice key, usec_t since_us);

/** True while a write of PARTITION at or below FLOOR is not finished, even if a later one is saved in its place. */
bool rescue_blocks_move(const struct node_core *core, uint16_t partition, struct version floor);

/** The saved write to finish next; NULL if none is due. */
struct rescue *rescue_next(struct node_core *core);

/** An operation works on R from now on. R stays valid until rescue_ended. */
void rescue_begun(struct node_core *core, struct rescue *r);

/** That operation has ended. True if R is finished and freed; otherwise rescue_next offers it again. */
MUST_USE bool rescue_ended(struct node_core *core, struct rescue *r, bool complete);

/** True while a write of PARTITION at or below FLOOR is not finished: no tombstone up to FLOOR may be purged. */
bool rescue_blocks_purge(const struct node_core *core, uint16_t partition, struct version floor);

/** True if no saved write is left: the node may leave the cluster. */
bool rescues_are_done(const struct node_core *core);

#endif
