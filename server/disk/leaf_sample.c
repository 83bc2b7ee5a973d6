/* SPDX-License-Identifier: Apache-2.0 */
#include "server/disk/leaf_sample.h"

#include <stdatomic.h>

enum { STEPS = 256 }; /* in the stored size, of which the standard error is then a sixteenth at worst */

void leaf_sample_begin(struct leaf_sample *s, struct store *store, uint64_t stored_size)
{
	s->step_size = stored_size / STEPS + 1;
	s->row_overhead = rocks_savings_row_overhead(store);
	s->ahead_size = s->step_size / 2;
	s->full_size = 0;
	buf_clear(&s->taken);
	atomic_store(&s->is_finished, false);
}

void leaf_sample_release(struct leaf_sample *s) { buf_release(&s->taken); }

/** Moves on by a leaf of SIZE. True if it is taken. */
static bool takes(struct leaf_sample *s, uint64_t size)
{
	if (size >= s->step_size)
		return true;

	bool is_hit = size > s->ahead_size;
	if (is_hit)
		s->ahead_size += s->step_size;
	s->ahead_size -= size;
	KV_ASSERT(s->ahead_size < s->step_size);
	return is_hit;
}

void leaf_sample_offer(struct leaf_sample *s, uint16_t partition, const struct tree_leaf *leaves, uint64_t keys,
		       uint64_t bytes)
{
	KV_ASSERT(s->step_size > 0);
	KV_ASSERT(!leaf_sample_is_finished(s));
	uint64_t size = bytes + keys * s->row_overhead;
	s->full_size += size;

	/* Most partitions of a large map lie between two steps. */
	if (size <= s->ahead_size) {
		s->ahead_size -= size;
		return;
	}

	for (uint16_t i = 0; i < LEAVES_PER_PARTITION; i++) {
		const struct rocks_leaf leaf = {.partition = partition,
						.leaf = i,
						.rows = leaves[i].keys,
						.full_size = leaves[i].bytes + leaves[i].keys * s->row_overhead};
		if (takes(s, leaf.full_size))
			buf_append(&s->taken, &leaf, sizeof leaf);
	}
}

void leaf_sample_finish(struct leaf_sample *s) { atomic_store(&s->is_finished, true); }

bool leaf_sample_is_finished(const struct leaf_sample *s) { return atomic_load(&s->is_finished); }

enum kv_status leaf_sample_read(const struct leaf_sample *s, struct store *store, struct rocks_savings *ret)
{
	KV_ASSERT(leaf_sample_is_finished(s));
	double weights = 0, saved = 0;
	for (size_t at = 0; at < s->taken.size; at += sizeof(struct rocks_leaf)) {
		struct rocks_leaf leaf;
		uint64_t stored_size;
		memcpy(&leaf, s->taken.data + at, sizeof leaf);
		enum kv_status status = rocks_savings_measure(store, &leaf, &stored_size);
		if (status != KV_OK)
			return status;

		double weight = (double)MAX(leaf.full_size, s->step_size);
		weights += weight;
		saved += weight * (1 - (double)stored_size / (double)leaf.full_size);
	}

	double share = saved > 0 ? saved / weights : 0; /* leaves may have grown since they were taken */
	*ret = (struct rocks_savings){.full_size = s->full_size,
				      .saved_size = (uint64_t)(share * (double)s->full_size)};
	return KV_OK;
}
