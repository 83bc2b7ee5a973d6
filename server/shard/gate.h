/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The guards between a client's request and a core, for every port. In order:
 *
 *   1. the access check (server/access/check.h)       gate_check; also a standby's refusal, ahead of the core's
 *   2. the rate limits (throttle.h)                   gate_check; a denied request costs nothing
 *   3. memory (workspace.h), admission (admission.h)  the port waits in its own way, then calls gate_enter
 *   4. the quota (replication/bucket/quota.h)         quota_reserve in the core, which knows what a write adds
 *
 * A port only words the refusal. For the shard's thread; everything is borrowed for the call.
 */
#ifndef KV_SERVER_SHARD_GATE_H
#define KV_SERVER_SHARD_GATE_H

#include "proto/request_facts.h"
#include "server/access/caller.h"
#include "server/shard/shard.h"

/**
 * Whether CALLER may send M now: KV_OK, or KV_DENIED, KV_REFUSED, KV_NOT_READY or KV_THROTTLED with the reason in ERR. The last one
 * also sets *RET_WAIT_MS. With PAID the rate limits are skipped, as for the node's own retry of a request.
 */
enum kv_status gate_check(struct shard *s, struct caller *caller, const struct msg *m, bool paid, struct error *err,
			  uint32_t *ret_wait_ms);

/** For the native port, after gate_check: refuses M if it writes the root of a collection. The Redis port makes its roots itself. */
enum kv_status gate_check_values(struct shard *s, struct caller *caller, const struct msg *m, struct error *err);

/** The window of admission in which an operation on KEY_COUNT keys counts. */
static inline enum admission_class gate_class(uint16_t opcode, uint32_t key_count)
{
	bool writes = opcode_row(opcode).traits & (IS_WRITE | HAS_STEPS);
	if (key_count >= ADMISSION_WIDE_KEYS)
		return writes ? ADMISSION_WIDE_WRITE : ADMISSION_WIDE_READ;
	return writes ? ADMISSION_WRITE : ADMISSION_READ;
}

static inline enum admission_class gate_class_of(const struct msg *m)
{
	return gate_class(m->opcode, request_key_count(m));
}

#define GATE_UNADMITTED ADMISSION_CLASSES /* for a request of the node's own, or an administrative one */

/**
 * The bytes with which M counts in its window. A large transaction runs for seconds, a few keys at a time, and would keep the
 * window closed all the while.
 */
static inline size_t gate_size(const struct msg *m)
{
	size_t size = request_size(&m->request);
	return m->opcode == OP_TXN ? MIN(size, (size_t)ADMISSION_TXN_SIZE_MAX) : size;
}

/**
 * The origin with which M, a request of C that has passed gate_check, goes to its core. An operation takes a place in
 * the window of CLASS, which must have room, until its reply. C is NULL if the reply goes to a waiter.
 */
static inline struct node_origin gate_enter(struct shard *s, const struct conn *c, const struct msg *m,
					    enum admission_class class, usec_t now_us)
{
	struct node_origin origin = {
		.shard = s->index, .conn = c ? c->handle : 0, .id = m->id, .opcode = m->opcode};
	origin.client = c ? c->client->id : 0;
	origin.untyped = opcode_is_client(m->opcode) && m->opcode != OP_MAP && !m->request.typed;
	origin.knows_field_expiry = !c || c->knows_field_expiry;
	if (opcode_has(m->opcode, IS_OPERATION) && class != GATE_UNADMITTED) {
		origin.room = m->request.local.room;
		origin.may_repeat = !request_writes(m);
		origin.pass =
			admission_enter(&s->intake.admission, class, gate_size(m), request_key_count(m), now_us);
	} else if (opcode_has(m->opcode, IS_POLL)) {
		origin.catalog_version = shard_catalog_version(s);
		origin.age = m->request.attempt;
		origin.may_repeat = c != NULL;
	}
	return origin;
}

#endif
