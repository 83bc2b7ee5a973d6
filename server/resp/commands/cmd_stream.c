/* SPDX-License-Identifier: Apache-2.0 */
/* XREAD. The first attempt that finds nothing fixes what "$" means for the later ones. cmd_collection.c has the other commands. */
#include "collection/stream.h"
#include "server/resp/commands/resp_commands.h"
#include "server/resp/engine/resp_collection.h"
#include "server/resp/session/resp_block.h"

struct xread {
	struct stream_read read;
	struct buf ids; /* as that attempt has replied with them */
};

static void release(void *work)
{
	struct xread *x = work;
	free(x->read.argv);
	buf_release(&x->ids);
	free(x);
}

static enum resp_progress attempt(struct resp_call *call, struct resp_view *view)
{
	struct xread *x = call->work;
	const struct coll_call pure = {.command = coll_command_find(x->read.argv[0]),
				       .argc = x->read.argc,
				       .argv = x->read.argv,
				       .resp3 = call->session->resp3};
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
	struct xread *x = call->work = xcalloc(1, sizeof *x);
	call->plan = &plan;
	const char *error = stream_read_parse(call->argc, call->argv, &x->read);
	if (error || x->read.block_ms > INT64_MAX - (int64_t)resp_session_now_ms(call->session)) {
		resp_call_fail(call, "%s", error ? error : "ERR timeout is out of range");
		return;
	}
	for (uint32_t i = 0; i < x->read.key_count && !call->failed; i++)
		resp_steps_add(call, x->read.argv[2 + i], (struct txn_step){.kind = STEP_READ});
	resp_steps_end(call, &plan);
	if (x->read.block_ms < 0)
		return;
	x->read.argv[x->read.argc - 1] = slice_str(XREAD_FIRST);
	resp_block_start(call, x->read.key_count, VALUE_STREAM, (uint64_t)x->read.block_ms);
}
