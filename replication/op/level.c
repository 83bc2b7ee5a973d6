/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/level.h"

#include "proto/keyhash.h"
#include "replication/core/actions.h"
#include "replication/op/staleness.h"

enum { SESSION_RETRY_MS = 50 };

#define QUORUM_WAIT_US (100 * USEC_PER_MSEC) /* at most, and at most a quarter of the request's time */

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
	bool scans_keys = opcode == OP_SCAN && !r->raw;
	if (r->level == LEVEL_SESSION && !reads && !scans_keys && opcode != OP_PUT && opcode != OP_DEL) {
		*ret_text =
			"session consistency applies only to get, put and delete, and to scans that are not raw";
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

usec_t level_quorum_wait_us(const struct node_core *core, const struct op *op)
{
	if (!op->session_ask.prefers_quorum || distance_quorum_us(core, &op->row) >= FAR_US)
		return 0;
	if (!row_majority(&op->row, standing_better(core, &op->row, STANDING_STALLED)))
		return 0;

	usec_t total_us = op->deadline_us - MIN(op->started_us, op->deadline_us);
	return op->started_us + MIN(QUORUM_WAIT_US, total_us / 4);
}

bool level_session_is_met(const struct op *op)
{
	struct version seen = op->session.seen;
	/* A ballot may have put an older value above an eventual write that it had not seen. */
	struct version here = version_is_of_request(seen) ? op->best.rec.org : op->best.rec.ver;
	return version_at_most(seen, here) || version_at_most(seen, op->drop_max);
}

const char *level_lone_copy_text(struct node_core *core, node_id node)
{
	enum { TEXT_SIZE = 150 /* that the library shows */, NAME_SHOWN = 24 };
	const struct slice name = cluster_map_node(core->map, node)->name;
	char *text = actions_alloc(core->out, TEXT_SIZE);
	snprintf(text, TEXT_SIZE,
		 "this session needs node %.*s, which is down and may have the only copy of what it saw; "
		 "writing with --acks majority avoids that",
		 (int)MIN(name.size, (size_t)NAME_SHOWN), (const char *)name.data);
	return text;
}

static const char *session_failure_text(struct node_core *core, const struct op *op)
{
	uint32_t reachable = op_reachable(core, op), missing = op->row.old & ~reachable;
	if (op->past)
		missing &= op->read.forgotten.with_quorum;

	/* A session without a summary needs all replicas, whatever its acks were. */
	bool needs_all = level_session_has_forgotten(op) && !op->past;
	if (missing != 0 && !needs_all && row_majority(&op->row, reachable))
		return level_lone_copy_text(core, op->row.nodes[__builtin_ctz(missing)]);

	return "no replica that responded in time has caught up with this session; try another node, or start a new session if the cluster was restored";
}

bool level_client_can_wait(const struct node_core *core, const struct op *op)
{
	uint32_t reachable = op_reachable(core, op);
	bool awaits_return = (op->row.old & ~reachable) != 0 && (reachable & ~op->quorum.yes) == 0;
	return op->level == LEVEL_SESSION && op->session_ask.wants_source && awaits_return;
}

static uint32_t retry_after_ms(const struct node_core *core, const struct op *op)
{
	/* Like a strong read, it fails at once without a quorum, so that its caller can settle for a weaker one. */
	if (level_session_has_forgotten(op) && !row_old_majority(&op->row, op_reachable(core, op)))
		return 0;

	return level_client_can_wait(core, op) ? SESSION_RETRY_MS : 0;
}

void level_fail_session(struct node_core *core, struct op *op)
{
	struct msg *m = op_result(core, op, KV_UNAVAILABLE);
	m->result.message = slice_str(session_failure_text(core, op));
	m->result.try_other = true;
	m->result.retry_after_ms = retry_after_ms(core, op);
	op_answer(core, op, m);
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
