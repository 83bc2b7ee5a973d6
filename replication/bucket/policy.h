/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Applies the policy of a named bucket to the requests that a core coordinates, whichever port they came through.
 *
 * The node fills in the level, acks, replies and TTL of a request that names none. The client library cannot leave the
 * level to the node, because its session and its retries depend on it. It applies the defaults that it last heard of and
 * sends them along (msg_request.defaults). If they are outdated, the node does nothing and answers KV_STALE with the
 * current ones. So a new policy is in force for every client as soon as it is in force on the node.
 *
 * If neither a request nor its bucket has chosen anything, it is strong (policy_resolve). Any choice, such as `acks`, leaves
 * the level eventual where none is named.
 *
 * There is no state here: everything is read from core->catalog, which must not be NULL unless a function says so.
 */
#ifndef KV_REPLICATION_BUCKET_POLICY_H
#define KV_REPLICATION_BUCKET_POLICY_H

#include "replication/op/op.h"

/**
 * The default level, for any request M of a native client. True if M has chosen nothing, and its bucket nothing but strong: *RET is
 * then M at the level strong, and borrows from it. Call it just before the core gets M, so that both go by one catalog, which may be NULL.
 */
bool policy_resolve(const struct node_core *core, const struct msg *m, struct msg *ret);

/**
 * Checks the operation *M against its bucket. If the policy adds to it, *M is set to COPY, which then holds the
 * completed request. With the reason in *RET_TEXT: KV_STALE, see above; KV_REFUSED, the bucket was dropped or accepts
 * only strong writes; KV_NOT_READY, the client knows of a bucket with strong writes and this node does not, or it writes
 * to the spare bucket (catalog/catalog_spare.h).
 */
enum kv_status policy_admit(struct node_core *core, const struct msg **m, struct msg *copy, const char **ret_text);

/** The packed defaults of BUCKET (proto/msg_bucket.h). */
uint64_t policy_defaults(const struct node_core *core, uint32_t bucket);

/** Gives W, which has not started, the default TTL of BUCKET, or none if it asks for that. */
void policy_give_ttl(const struct node_core *core, uint32_t bucket, struct write *w);

/** True if M is a write that may be held: a put or delete with ACKS_ANY, below level strong. */
bool policy_is_any(const struct msg *m);

#endif
