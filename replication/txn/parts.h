/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Splits the keys of a transaction among the records that hold its writes.
 *
 * Whoever meets a lock reads the record that it names, so one record for 10,000 keys would make recovery quadratic. A transaction
 * beyond TXN_RECORD_KEYS_MAX or TXN_RECORD_SIZE gets parts: consecutive keys with a linked record each (model/txn_record.h). The split
 * depends only on the request, because the locks are taken before the new values are known.
 */
#ifndef KV_REPLICATION_TXN_PARTS_H
#define KV_REPLICATION_TXN_PARTS_H

#include "replication/txn/steps.h"

/** Sets the part of each key. The count is 0 if one record takes them all. */
struct txn_parts parts_split(struct node_core *core, struct steps *steps);

/** The name under which KEY is locked in the attempt PARENT. */
static inline struct txn_name parts_holder(struct txn_parts parts, const struct txn_name *parent,
					   const struct step_key *key)
{
	return parts.count > 0 ? txn_part_name(parent, parts, key->part) : *parent;
}

/** Appends the writes of the keys from *AT on that share its part, and moves *AT past them. */
void parts_append_writes(struct buf *out, const struct steps *steps, uint32_t *at);

#endif
