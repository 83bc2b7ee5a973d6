/* SPDX-License-Identifier: Apache-2.0 */
/* XREAD and XREADGROUP, which can block. cmd_collection.c has the other commands on streams. */
#include "collection/operand.h"
#include "collection/stream.h"
#include "server/resp/commands/resp_commands.h"
#include "server/resp/engine/resp_collection.h"
#include "server/resp/session/resp_block.h"

struct xread {
	struct stream_read read;
	struct buf ids; /* what "$" means, from the reply of the first attempt that found nothing */
};

static void release(void *work)
{
	struct xread *x = work;
	free(x->read.argv);
	buf_release(&x->ids);
	free(x);
}

/** NULL if the call has failed. */
static struct stream_read *parse(struct resp_call *call, const struct resp_plan *plan)
{
	struct xread *x = call->work = xcalloc(1, sizeof *x);
	call->plan = plan;
	const char *error = stream_read_parse(call->argc, call->argv, &x->read);
	if (error || x->read.block_ms > INT64_MAX - (int64_t)resp_session_now_ms(call->session))
		resp_call_fail(call, "ERR %s", error ? error : "timeout is out of range");
	return call->failed ? NULL : &x->read;
}

static struct coll_call pure_call(const struct resp_call *call)
{
	const struct xread *x = call->work;
	return (struct coll_call){.command = coll_command_find(x->read.argv[0]),
				  .argc = x->read.argc,
				  .argv = x->read.argv,
				  .resp3 = call->session->resp3};
}

/* ---- XREAD ---- */

static enum resp_progress attempt(struct resp_call *call, struct resp_view *view)
{
	struct xread *x = call->work;
	const struct coll_call pure = pure_call(call);
	enum resp_progress progress = resp_collection_run(view, &call->op, &pure, x->read.key_count, &call->reply);
	if (progress != PROGRESS_ENDED)
		return progress;
	call->failed = call->reply.data[0] == '-';
	call->tally = call->reply.data[0] != '+';
	if (call->tally != 0)
		return progress;
	if (!resp_block_has_waited(call)) {
		buf_clear(&x->ids);
		buf_append_slice(&x->ids, buf_slice(&call->reply));
	}
	buf_clear(&call->reply);
	resp_reply_null_array(&call->reply, call->session->resp3);
	return progress;
}

static void attempted(struct resp_call *call, bool changed)
{
	struct xread *x = call->work;
	if (call->block && call->tally == 0) {
		const char *at = buf_cstr(&x->ids) + 1;
		struct slice *ids = x->read.argv + 2 + x->read.key_count;
		for (uint32_t i = 0; i < x->read.key_count; at += ids[i++].size + 1)
			ids[i] = slice_of(at, strcspn(at, " "));
		x->read.argv[x->read.argc - 1] = slice_str(XREAD_AGAIN);
	}
	resp_block_attempted(call, changed);
}

void cmd_xread(struct resp_call *call)
{
	static const struct resp_plan plan = {.compute = attempt, .committed = attempted, .release = release};
	struct stream_read *read = parse(call, &plan);
	if (!read)
		return;
	for (uint32_t i = 0; i < read->key_count && !call->failed; i++)
		resp_steps_add(call, read->argv[2 + i], (struct txn_step){.kind = STEP_READ});
	resp_steps_end(call, &plan);
	if (read->block_ms < 0)
		return;
	read->argv[read->argc - 1] = slice_str(XREAD_FIRST);
	resp_block_start(call, read->key_count, VALUE_STREAM, /* group= */ 0, (uint64_t)read->block_ms);
}

/* ---- XREADGROUP ---- */

static void note_delivery(struct resp_call *call)
{
	call->failed = call->reply.data[0] == '-';
	call->tally = !slice_equal(buf_slice(&call->reply), slice_str(call->session->resp3 ? "_\r\n" : "*-1\r\n"));
}

static void take_delivery(struct resp_call *call, const struct msg_result *result)
{
	resp_command_take_reply(call, result);
	note_delivery(call);
}

static enum resp_progress deliver(struct resp_call *call, struct resp_view *view)
{
	const struct coll_call pure = pure_call(call);
	enum resp_progress progress =
		resp_collection_run(view, &call->op, &pure, call->op.step_count, &call->reply);
	if (progress == PROGRESS_ENDED)
		note_delivery(call);
	return progress;
}

/* With one key it is a fixed step, which can take a lock under contention. Only a read of new entries can block. */
void cmd_xreadgroup(struct resp_call *call)
{
	static const struct resp_plan step_plan = {
		.take = take_delivery, .committed = resp_block_attempted, .release = release};
	static const struct resp_plan view_plan = {
		.compute = deliver, .committed = resp_block_attempted, .release = release};
	struct txn_step step = {STEP_UPDATE, .update.action = UPDATE_DELETE, .if_present = true};
	const struct stream_read *read = parse(call, &view_plan);
	if (!read || !resp_command_check_level(call, COLL_GROUPS))
		return;
	if (read->key_count == 1) {
		const struct coll_call pure = pure_call(call);
		buf_clear(&call->operand);
		coll_operand_encode(&pure, &call->operand);
		step = (struct txn_step){STEP_UPDATE, .value = buf_slice(&call->operand),
					 .update = {.action = UPDATE_COLLECTION, .keep_ttl = true},
					 .optional = true};
		call->op.prefers_view = read->count <= 0 || read->count > RESP_CORE_ARGS;
	}
	bool blocks = read->block_ms >= 0;
	for (uint32_t i = 0; i < read->key_count && !call->failed; i++) {
		resp_steps_add(call, read->argv[2 + i], step);
		blocks &= slice_equal(read->argv[2 + read->key_count + i], slice_str(">"));
	}
	resp_steps_end(call, read->key_count == 1 ? &step_plan : &view_plan);
	if (blocks)
		resp_block_start(call, read->key_count, VALUE_STREAM, hash64(*read->group) | 1,
				 (uint64_t)read->block_ms);
}
