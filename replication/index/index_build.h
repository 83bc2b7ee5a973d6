/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Builds the key index for the records that were stored before feature level 3, or that a salvage has kept.
 *
 * Every write maintains the index (index.h), so one pass over the records completes it. Each core
 * reads its own partitions, a page a tick, and writes the page's rows in one batch with its position. It resumes there
 * after a restart. Positions are stored by the number of cores, so a build starts over if that number changes.
 *
 * Any core may read the whole index. It does so once it has found the positions of all cores at the end, and then
 * records that the index is complete. These rows are in the index's table, and are lost together with it.
 */
#ifndef KV_REPLICATION_INDEX_INDEX_BUILD_H
#define KV_REPLICATION_INDEX_INDEX_BUILD_H

#include "base/blob.h"
#include "replication/core/step.h"

struct node_core;

enum index_stage {
	INDEX_UNKNOWN,  /* whether the index is complete is not read yet */
	INDEX_RESUMING, /* nor is this core's position */
	INDEX_BUILDING,
	INDEX_AWAITING, /* the other cores */
	INDEX_COMPLETE,
};

/** All private. */
struct index_build {
	enum index_stage stage;
	bool reading;
	uint32_t partition;  /* BUILDING: the present one */
	struct blob *cursor; /* in it; NULL: its start */
	uint32_t finished;   /* AWAITING: the cores below this one have finished */
	usec_t page_us;      /* when the last page was asked for */
};

void index_build_release(struct node_core *core);

/** Takes the next step, if one is due. */
void index_build_tick(struct node_core *core);

bool index_is_complete(const struct node_core *core);

/** Partitions that this core has yet to read. */
uint32_t index_build_left(const struct node_core *core);

#endif
