/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/level.h"

#include "proto/keyhash.h"
#include "replication/core/actions.h"
#include "replication/op/staleness.h"

enum kv_status level_check(const struct msg_request *r, uint16_t opcode, const char **ret_text)
{
	bool reads = opcode == OP_GET || opcode == OP_RANGE;
	if (r->level == LEVEL_BOUNDED && !reads) {
		*ret_text = "bounded applies only to reads; write with eventual, session or strong";
		return KV_INVALID;
	}
	if (r->level == LEVEL_BOUNDED && r->staleness_ms == 0) {
		*ret_text = "a bounded read needs a bound of at least 1 ms";
		return KV_INVALID;
	}
	if (r->level == LEVEL_SESSION && !reads && opcode != OP_PUT && opcode != OP_DEL) {
		*ret_text = "session consistency applies only to get, put and delete";
		return KV_INVALID;
	}
	struct session session;
	return session_decode(r->session, session_key_hash(r->bucket, r->key), &session, ret_text);
}

void level_take(struct op *op, const struct msg_request *r)
{
	const char *why;
	op->read.staleness_max_us = r->staleness_ms * USEC_PER_MSEC;
	op->sent_before = request_is_retry(r);
	op->asked_available = r->available && r->level == LEVEL_EVENTUAL;
	op->session_wanted = r->level == LEVEL_SESSION || r->session.size > 0;
	enum kv_status status = session_decode(r->session, session_key_hash(r->bucket, r->key), &op->session, &why);
	KV_ASSERT(status == KV_OK);
}

bool level_session_is_met(const struct op *op)
{
	struct version seen = op->session.seen;
	/* A ballot may have put an older value above an eventual write that it had not seen. */
	struct version here = version_is_of_request(seen) ? op->best.rec.org : op->best.rec.ver;
	return version_at_most(seen, here) || version_at_most(seen, op->drop_max);
}

/** What the session has seen of the key with this answer. */
static struct version seen_now(const struct node_core *core, const struct op *op, const struct msg_result *result)
{
	struct version read = op->best.rec.ver;
	if (op->opcode != OP_GET)
		return version_max(op->session.seen, result->version);
	/* The landing of its write may have reached only this replica, and a higher ballot may renew the older value. */
	if (version_is_of_request(op->session.seen) && version_equal(op->session.seen, op->best.rec.org) &&
	    op_may_meet_locks(core, op))
		return op->session.seen;
	/* Told as it is: one that is older than the session asked for must show. */
	if (op->level == LEVEL_SESSION && version_less(op->drop_max, read))
		return read;
	return version_max(op->session.seen, read);
}

struct slice level_token(struct node_core *core, uint32_t bucket, struct slice key, struct version seen)
{
	uint8_t *token = actions_alloc(core->out, SESSION_KEY_SIZE);
	return slice_of(token,
			session_encode(session_key_hash(bucket, key), (struct session){.seen = seen}, token));
}

void level_answer(struct node_core *core, const struct op *op, struct msg_result *result)
{
	bool done = result->status == KV_OK || result->status == KV_NOT_FOUND;
	if (!done || op->phase == PHASE_FORWARDING || op->phase == PHASE_SCANNING)
		return; /* the replica it was sent on to has said all */
	if (op->opcode == OP_GET)
		result->staleness_ms = staleness_of_read(core, op);
	if (op->session_wanted)
		result->session = level_token(core, op->bucket, blob_slice(op->key), seen_now(core, op, result));
}
