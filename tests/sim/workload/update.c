/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/workload/update.h"

#include <inttypes.h>

#include "base/hash.h"
#include "collection/operand.h"
#include "tests/sim/sim.h"
#include "tests/sim/workload/value.h"

/* Replaces a condition on the hash by one on the bytes, where they are those of a put. */
static void compare_exactly(const struct sim *sim, const struct history_op *op, struct buf *value,
			    struct msg_request *r)
{
	uint64_t content = op->when.value;
	if (!op->when.has_value || content >= CONTENT_PUT_MAX)
		return;
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	value_write(content, op->key, value_size(content, sim->options.value_size_max), &bytes);
	if (hash64(buf_slice(&bytes)) != r->expected_hash)
		return;
	buf_append(value, bytes.data, bytes.size);
	r->has_expected_hash = false;
	r->update.if_match = true;
	r->update.match_size = (uint32_t)bytes.size;
}

static enum update_action action_of(const struct history_op *op)
{
	switch (op->kind) {
	case HISTORY_PUT:
		return UPDATE_SET;
	case HISTORY_DELETE:
		return op->when.present && op->form == HISTORY_UPDATE_OTHER ? UPDATE_KEEP : UPDATE_DELETE;
	case HISTORY_ADD:
		return op->form == HISTORY_UPDATE_OTHER ? UPDATE_INCR_FLOAT : UPDATE_INCR;
	case HISTORY_APPEND:
		return UPDATE_APPEND;
	case HISTORY_EXPIRE:
		return UPDATE_KEEP;
	case HISTORY_GET:
	case HISTORY_ASK:
		break;
	}
	KV_UNREACHABLE("only writes are updates");
}

static bool is_on_hash(const struct sim *sim, const struct history_op *op)
{
	return op->kind == HISTORY_ADD && sim_mix_counts_in_hash(&sim->options.mix, op->key);
}

bool update_is_used(const struct sim *sim, const struct history_op *op)
{
	return op->form != HISTORY_PLAIN || is_on_hash(sim, op);
}

/* A record keeps the reply to HINCRBY for a retry, and a long one to HINCRBYFLOAT is stored apart. */
static void encode_addition(const struct history_op *op, struct buf *operand)
{
	char delta[sizeof "-9223372036854775808"];
	snprintf(delta, sizeof delta, "%" PRId64, op->delta);
	const struct slice argv[] = {slice_str(op->form == HISTORY_UPDATE_OTHER ? "hincrbyfloat" : "hincrby"),
				     slice_str("key"), slice_str(VALUE_COUNTER_FIELD), slice_str(delta)};
	const struct coll_call call = {
		.command = coll_command_find(argv[0]), .argc = ARRAY_SIZE(argv), .argv = argv};
	coll_operand_encode(&call, operand);
}

/* The digits of ":N\r\n" or "$SIZE\r\nN\r\n". */
static struct slice digits_of(struct slice reply)
{
	size_t end = reply.size - MIN(reply.size, (size_t)2), start = end;
	while (start > 0 && reply.data[start - 1] != '\n' && reply.data[start - 1] != ':')
		start--;
	return start == end ? slice_of(NULL, 0) : slice_of(reply.data + start, end - start);
}

void update_request(struct sim *sim, const struct history_op *op, struct buf *value, struct msg *m)
{
	struct msg_request *r = &m->request;
	struct msg_update *u = &r->update;
	m->opcode = OP_UPDATE;
	r->ttl_ms = op->ttl_ms;
	u->action = is_on_hash(sim, op) ? UPDATE_COLLECTION : action_of(op);
	u->want_old = update_can_return_old(u->action);
	u->keep_ttl = history_keeps_ttl(op);
	u->if_ttl = (op->when.no_ttl ? IF_TTL_NONE : 0) | (op->when.ttl ? IF_TTL_SOME : 0);
	if (op->kind == HISTORY_DELETE && u->action == UPDATE_KEEP)
		u->expires_ms = 1;
	if (u->action == UPDATE_INCR_FLOAT) {
		buf_printf(value, "%" PRId64 ".0", op->delta);
		r->delta = 0;
	}
	if (u->action == UPDATE_COLLECTION) {
		encode_addition(op, value);
		r->delta = 0;
	}
	compare_exactly(sim, op, value, r);
	r->value = buf_slice(value);
	r->value_hash = hash64(r->value);
}

void update_done(struct sim *sim, struct history_op *op, const struct msg_result *r)
{
	bool on_hash = is_on_hash(sim, op);
	sim->cover.updates_done++;
	sim->cover.updates_on_hashes += on_hash;
	if (r->update.lost) {
		verdict_fail(&sim->verdict, "value", op->key, "#%u has lost its reply", op->index);
	} else if (update_can_return_old(action_of(op))) {
		op->has_found = true;
		op->found =
			r->update.existed ? value_content(&sim->history, r->type, r->value, op->key) : CONTENT_NONE;
	} else if (!(op->has_result = value_number(on_hash ? digits_of(r->value) : r->value, &op->result))) {
		verdict_fail(&sim->verdict, "value", op->key, "#%u did not return a number", op->index);
	}
}
