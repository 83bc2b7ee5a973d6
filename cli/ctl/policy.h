/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What a bucket's policy makes of a read and a write that name no level and no acks, by the rules of the nodes
 * (replication/bucket/policy.h), and how kvctl words that.
 */
#ifndef KV_CLI_CTL_POLICY_H
#define KV_CLI_CTL_POLICY_H

#include <kv/catalog.h>

#include "base/buf.h"

/** True if POLICY makes a write strong that has chosen something other than its level. */
bool policy_writes_are_strong(const struct kv_bucket_policy *policy);

/** Appends a clause such as "reads are eventual and may be stale; writes are strong and need a quorum". */
void policy_describe(const struct kv_bucket *bucket, struct buf *out);

#endif
