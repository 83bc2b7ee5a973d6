/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A sample of the leaves of the Merkle trees, which shows how much space the live records take as rows.
 *
 * Suppose that one hash tag holds 200 MB of photos, and 30 MB of text lie all over the store. A sample by position would find hardly
 * anything but text. So the leaves are lined up by their full sizes, which the trees know exactly, and one is taken at every step.
 * A leaf of a step or more is always taken, and stands for itself. Each of the others stands for one step, which limits the error
 * that it can cause, however the values are spread and however well they compress.
 *
 * For one thread at a time. leaf_sample_finish hands it to the thread that asks leaf_sample_is_finished. Starts zeroed.
 */
#ifndef KV_SERVER_DISK_LEAF_SAMPLE_H
#define KV_SERVER_DISK_LEAF_SAMPLE_H

#include "replication/tree/tree.h"
#include "storage/rocks_savings.h"

/** All private. */
struct leaf_sample {
	uint64_t step_size;
	uint64_t row_overhead; /* what the trees leave out of a row's size */
	uint64_t ahead_size;   /* until the next leaf is taken */
	uint64_t full_size;    /* of all leaves, taken or not */
	struct buf taken;      /* an array of struct rocks_leaf */
	_Atomic bool is_finished;
};

/** Starts again, for a STORE whose live rows take up to STORED_SIZE. */
void leaf_sample_begin(struct leaf_sample *s, struct store *store, uint64_t stored_size);

void leaf_sample_release(struct leaf_sample *s);

/** Offers the LEAVES of a partition. KEYS and BYTES are their sums. */
void leaf_sample_offer(struct leaf_sample *s, uint16_t partition, const struct tree_leaf *leaves, uint64_t keys,
		       uint64_t bytes);

/** All partitions were offered. */
void leaf_sample_finish(struct leaf_sample *s);

bool leaf_sample_is_finished(const struct leaf_sample *s);

/** Reads the leaves that were taken, and estimates all that were offered. Errors are those of rocks_savings_measure. */
enum kv_status leaf_sample_read(const struct leaf_sample *s, struct store *store, struct rocks_savings *ret);

#endif
