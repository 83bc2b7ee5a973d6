/* SPDX-License-Identifier: Apache-2.0 */
/** What replica.c shares with committed.c. */
#ifndef KV_REPLICATION_REPLICA_REPLICA_INSIDE_H
#define KV_REPLICATION_REPLICA_REPLICA_INSIDE_H

#include "replication/replica/replica.h"

/** What REQ, whose key is placed well, is refused with before its record is known; 0 if nothing. */
enum replica_answer replica_refusal(struct node_core *core, node_id from, const struct msg *req);

/** True if REQ needs the value of a record whose head is here: to tell it, to splice it, or to keep what is lost by a write. */
bool replica_lacks_value(const struct node_core *core, const struct slot *slot, const struct msg *req);

/** True if the disk is too full for the record of REQ. */
bool replica_lacks_room(const struct node_core *core, const struct slot *slot, const struct msg *req);

/** Stores the record of REQ, with a write that nobody waits for. False if there is no memory for that. */
MUST_USE bool replica_store_lazily(struct node_core *core, struct slot *slot, const struct msg *req);

/** Reads the slot's record, unless that is under way. Its inspections are called then. */
void replica_load(struct node_core *core, struct slot *slot);

#endif
