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
	if (session_entry_count(r->session) == 0)
		return;

	struct session_past past;
	op->session_ask = session_ask_decode(r->session, &past);
	if (op->session_ask.has_past && r->level == LEVEL_SESSION && level_session_has_forgotten(op)) {
		op->past = xmalloc(sizeof past);
		*op->past = past;
	}
}

void level_release(struct node_core *core, struct op *op)
{
	free(TAKE_PTR(op->past));
	if (op->check)
		watermark_op_ended(core, op);
}

bool level_session_has_forgotten(const struct op *op)
{
	return op->session.overflowed && version_is_none(op->session.seen);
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

static bool is_repeated(const struct op *op, struct version seen)
{
	return op->session_ask.has_source && version_equal(seen, op->session.seen);
}

bool level_lacks_source(const struct node_core *core, const struct op *op)
{
	struct version best = op->best.rec.ver;
	if (!op->session_ask.wants_source || version_at_most(best, op->drop_max) || is_repeated(op, best))
		return false;
	return watermark_lacks_source(core, op, best);
}

static struct session_source source_of(struct node_core *core, struct op *op, const struct msg_result *result,
				       struct version seen)
{
	if (is_repeated(op, seen))
		return (struct session_source){.spread = SPREAD_REPEATED};

	/* The session has seen a newer copy than this operation, which therefore knows nothing about it. */
	if (version_less(op->opcode == OP_GET ? op->best.rec.ver : result->version, seen))
		return (struct session_source){.spread = SPREAD_UNKNOWN};

	return watermark_show(core, op, seen);
}

static struct slice token_of_answer(struct node_core *core, struct op *op, const struct msg_result *result)
{
	struct version seen = seen_now(core, op, result);
	if (!op->session_ask.wants_source || version_is_none(seen))
		return level_token(core, op->bucket, blob_slice(op->key), seen);

	uint8_t *token = actions_alloc(core->out, SESSION_REPLY_SIZE);
	size_t size = session_encode(session_key_hash(op->bucket, blob_slice(op->key)),
				     (struct session){.seen = seen}, token);
	return slice_of(token, session_source_append(source_of(core, op, result, seen), token, size));
}

void level_answer(struct node_core *core, struct op *op, struct msg_result *result)
{
	bool done = result->status == KV_OK || result->status == KV_NOT_FOUND;
	if (!done || op->phase == PHASE_FORWARDING || op->phase == PHASE_SCANNING)
		return; /* the replica it was sent on to has said all */
	if (op->opcode == OP_GET)
		result->staleness_ms = staleness_of_read(core, op);
	if (op->session_wanted)
		result->session = token_of_answer(core, op, result);
}
