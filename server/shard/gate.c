/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/gate.h"

#include "proto/request_facts.h"
#include "server/access/check.h"
#include "server/shard/throttle.h"

/** For the metrics and the hot keys. */
static void count_request(struct shard *s, const struct msg *m)
{
	bool writes = false;
	for (uint32_t i = 0, count = request_key_count(m); i < count; i++) {
		const struct request_key k = request_key_at(m, i);
		writes |= k.access & ACCESS_WRITE;
		if (m->request.attempt == 0)
			hot_keys_note(s->hot, k.bucket, k.key, !(k.access & ACCESS_WRITE));
	}
	stats_add(writes ? &s->server->stats.requests_write : &s->server->stats.requests_read, 1);
}

enum kv_status gate_check(struct shard *s, struct caller *caller, const struct msg *m, bool paid, struct error *err,
			  uint32_t *ret_wait_ms)
{
	KV_ASSERT(!m->reply);
	const struct catalog *catalog = node_core_catalog(s->node.core);
	enum kv_status status = access_check(caller, catalog, m, err);
	if (status == KV_OK && !paid && catalog && catalog->version > 0)
		status = throttle_admit(s, caller, catalog, m, err, ret_wait_ms);
	if (status == KV_OK && opcode_row(m->opcode).traits & (HAS_KEY | HAS_STEPS))
		count_request(s, m);
	return status;
}

struct node_origin gate_enter(struct shard *s, const struct conn *c, const struct msg *m, uint16_t admitted_as,
			      usec_t now_us)
{
	struct node_origin origin = {.shard = s->index, .conn = c->handle, .id = m->id, .opcode = m->opcode};
	if (opcode_has(m->opcode, IS_OPERATION) && opcode_has(admitted_as, IS_OPERATION)) {
		origin.pass = admission_enter(&s->intake.admission, gate_class(admitted_as),
					      request_size(&m->request), now_us);
	} else if (opcode_has(m->opcode, IS_POLL)) {
		origin.catalog_version = shard_catalog_version(s);
		origin.age = m->request.attempt;
	}
	return origin;
}
