/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What a new cluster map means for hinted handoff.
 *
 * Each node of the map becomes a target. A new member of a row copies from one old member, which may be the one
 * that missed a write, so it is owed the whole partition by every replica that still owes another member anything.
 * The table itself is replication/op/hints.h.
 */
#ifndef KV_REPLICATION_HANDOFF_HINT_MAP_H
#define KV_REPLICATION_HANDOFF_HINT_MAP_H

#include "replication/op/hints.h"

/** Takes the nodes of the map as targets and looks for what is left on disk from before. Known targets stay. */
void hints_set_map(struct node_core *core);

/** Operations of the map BEFORE have ended (NULL: there was none): new members of rows are owed what others are. */
void hints_map_changed(struct node_core *core, const struct cluster_map *before);

/** Frees the table and all deliveries under way. */
void hints_release(struct node_core *core);

#endif
