/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What regions add to operations (docs/decisions/regions.md). No function here owns memory; texts live as long as the actions.
 *
 * A local write is acknowledged by a majority of its region, and each of those replicas keeps it safe from ballots (replica/rescue.h).
 * A write with acks=each has such keepers in every region. tests/model/region.cc has the same rules.
 * The invariant: a majority of the region has that write or a later one, as its record or rescued. A local read asks a majority for both.
 *
 * A stable record does not keep the invariant, since a quorum of all replicas may have few of the region. So the two operations
 * that take a write out of a replica's care are `for_region`: the one that finishes a rescued write, and the check at the end of a move.
 */
#ifndef KV_REPLICATION_OP_LOCAL_H
#define KV_REPLICATION_OP_LOCAL_H

#include "replication/op/op.h"

/**
 * Checks *M, which names ACKS_LOCAL, ACKS_EACH or REPLIES_LOCAL. A local request that names no region gets this node's: *M is then
 * COPY. KV_INVALID with the reason in *RET_TEXT.
 */
enum kv_status local_admit(struct node_core *core, const struct msg **m, struct msg *copy, const char **ret_text);

/** Says that the region with that region_id has no majority of the key's replicas that responds. */
const char *local_shortage_text(struct node_core *core, uint32_t id);

/** Says that the region of OP has none of the key's data. */
const char *local_absence_text(struct node_core *core, const struct op *op);

/** True if OP, which is `for_region`, needs no other replicas to hold its record than HOLDERS. */
bool local_holders_suffice(const struct node_core *core, const struct op *op, uint32_t holders);

/** True if OP, which is `for_region` and has made its record stable, has also kept the invariant. */
bool local_task_is_complete(const struct node_core *core, const struct op *op);

#endif
