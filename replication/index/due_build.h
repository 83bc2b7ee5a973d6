/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Gives rows in the due index (due.h) to records that lack them: those stored before feature level 8, and those whose index was lost or damaged.
 *
 * Every write maintains the index, so one pass over a partition completes it. A page may show a record that has been replaced since. Its
 * row is then either one too many, or the one that the successor relies on. Each page's rows are written in one batch with the position,
 * which is in the partition's build mark. So a build resumes after a restart, with any number of cores.
 */
#ifndef KV_REPLICATION_INDEX_DUE_BUILD_H
#define KV_REPLICATION_INDEX_DUE_BUILD_H

#include "replication/index/due.h"

/** Reads the build marks of this core's partitions, and then a page of one that is not complete. */
void due_build_tick(struct node_core *core);

/** Partitions whose rows are being built. */
uint32_t due_build_left(const struct node_core *core);

/** Removes the damaged ROW, and builds its partition's rows again. */
void due_build_again(struct node_core *core, const struct disk_key *row);

/** Adds rows for those of COUNT records that should be gone by now, in case that theirs are missing. */
void due_build_overdue(struct node_core *core, const struct disk_row *rows, uint32_t count);

#endif
