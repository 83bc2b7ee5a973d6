/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Memory of a request's key, asked for while the request is still being looked into.
 *
 * What a replica knows of a key lies anywhere in hundreds of megabytes, and each piece says where the next one is. Fetched one step at a time,
 * a few hundred instructions apart, they are there when they are needed. No step changes anything: one may be left out, or done twice.
 */
#ifndef KV_REPLICATION_AHEAD_H
#define KV_REPLICATION_AHEAD_H

#include "replication/core.h"

/** First step, as soon as M has come: the key's place in the table of keys; for a write its partition's floors and hash tree, too. */
void ahead_message(const struct node_core *core, const struct msg *m);

/** Second step: the key with what is known of it; third: its record, and its slot if it has one. */
void ahead_key(const struct node_core *core, uint32_t bucket, struct slice key);
void ahead_record(const struct node_core *core, uint32_t bucket, struct slice key);

/** Last step, for a slot that was there before: what it points to. */
void ahead_slot(const struct slot *slot);

#endif
