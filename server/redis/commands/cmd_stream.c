/* SPDX-License-Identifier: Apache-2.0 */
/* XREAD and XREADGROUP, which can block. cmd_collection.c has the other commands on streams. */
#include "collection/operand.h"
#include "collection/stream.h"
#include "server/redis/commands/resp_commands.h"
#include "server/redis/engine/resp_collection.h"
#include "server/redis/engine/resp_wait.h"
#include "server/redis/session/resp_block.h"

struct xread {
	struct stream_read read;
	struct buf ids;      /* what "$" and "+" mean, from the reply of the first attempt that found nothing */
	uint64_t *questions; /* of resp_waiter, if it blocks */

	/* The command without the streams that an evaluation skips. */
	struct buf indexes, argv;
	char key_count[sizeof "4294967295"];
};

static void release(void *work)
{
	struct xread *x = work;
	free(x->read.argv);
	buf_release(&x->ids);
	free(x->questions);
	buf_release(&x->indexes);
	buf_release(&x->argv);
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

/* ---- Skipping streams that have not changed ---- */

static struct slice *id_at(const struct xread *x, uint32_t index)
{
	return &x->read.argv[2 + x->read.key_count + index];
}

/** 0 for "$" and "+", which only the stream can resolve. */
static uint64_t question_of(struct slice text)
{
	struct stream_id id;
	uint8_t bytes[STREAM_ID_SIZE];
	return stream_id_parse(text, 0, &id) ? hash64(stream_id_member(id, bytes)) | 1 : 0;
}

static bool is_skipped(const struct resp_call *call, uint32_t index)
{
	return call->op.waiter && resp_wait_skips(call->op.waiter, index);
}

static const uint32_t *indexes_of(const struct xread *x) { return (const uint32_t *)(const void *)x->indexes.data; }

static uint32_t chosen_count(const struct xread *x) { return (uint32_t)(x->indexes.size / sizeof(uint32_t)); }

static void choose_streams(const struct resp_call *call)
{
	struct xread *x = call->work;
	const struct stream_read *read = &x->read;
	uint32_t options = 2 + 2 * read->key_count;
	buf_clear(&x->indexes);
	buf_clear(&x->argv);
	for (uint32_t i = 0; i < read->key_count; i++) {
		if (!is_skipped(call, i))
			buf_append(&x->indexes, &i, sizeof i);
	}
	snprintf(x->key_count, sizeof x->key_count, "%u", chosen_count(x));
	const struct slice head[] = {read->argv[0], slice_str(x->key_count)};
	buf_append(&x->argv, head, sizeof head);
	for (uint32_t i = 0; i < chosen_count(x); i++)
		buf_append(&x->argv, &read->argv[2 + indexes_of(x)[i]], sizeof(struct slice));
	for (uint32_t i = 0; i < chosen_count(x); i++)
		buf_append(&x->argv, id_at(x, indexes_of(x)[i]), sizeof(struct slice));
	buf_append(&x->argv, read->argv + options, (read->argc - options) * sizeof(struct slice));
}

/** Runs the command on the other streams. If there is none, the reply stays empty. */
static enum resp_progress run(struct resp_call *call, struct resp_view *view)
{
	struct xread *x = call->work;
	struct coll_call pure = pure_call(call);
	if (!resp_collection_is_running(view))
		choose_streams(call);
	if (chosen_count(x) == 0)
		return PROGRESS_ENDED;
	pure.argc = (uint32_t)(x->argv.size / sizeof(struct slice));
	pure.argv = (const struct slice *)(const void *)x->argv.data;
	return resp_collection_run_at(view, &call->op, &pure, indexes_of(x), chosen_count(x), &call->reply);
}

static void note_quiet(struct resp_call *call, struct resp_view *view, struct slice key, uint64_t question)
{
	if (call->op.waiter)
		resp_wait_note_quiet(call->op.waiter, resp_view_read(view, call->bucket, key), question);
}

/** For the streams that were evaluated. It has no effect on those that the command has changed. */
static void note_all_quiet(struct resp_call *call, struct resp_view *view)
{
	const struct xread *x = call->work;
	for (uint32_t i = 0; call->op.waiter && i < chosen_count(x); i++)
		note_quiet(call, view, x->read.argv[2 + indexes_of(x)[i]], x->questions[indexes_of(x)[i]]);
}

/* ---- XREAD ---- */

/** Steps over one value of a reply, which has only arrays and strings. Returns it if it is a string. */
static struct slice take_value(const char **at)
{
	struct slice string = {0};
	for (uint64_t left = 1; left > 0; left--) {
		char *end;
		bool is_string = **at == '$';
		uint64_t size = strtoull(*at + 1, &end, 10);
		string = slice_of(end + 2, is_string ? size : 0);
		*at = end + 2 + (is_string ? size + 2 : 0);
		left += is_string ? 0 : size;
	}
	return string;
}

/** The streams that the reply lists are not quiet. */
static void note_listed(struct resp_call *call, struct resp_view *view)
{
	const char *reply = buf_cstr(&call->reply), *at = strchr(reply, '\n') + 1;
	while (at < reply + call->reply.size) {
		at += call->session->resp3 ? 0 : strlen("*2\r\n");
		note_quiet(call, view, take_value(&at), /* question= */ 0);
		take_value(&at);
	}
}

/** Takes the IDs from the reply without entries. */
static void keep_ids(struct resp_call *call, struct resp_view *view)
{
	struct xread *x = call->work;
	const char *at = call->reply.size > 0 ? buf_cstr(&call->reply) + 1 : "";
	bool is_first = !resp_block_has_waited(call);
	if (is_first)
		buf_clear(&x->ids);
	for (uint32_t i = 0; i < x->read.key_count; i++) {
		struct slice id = *id_at(x, i);
		if (!is_skipped(call, i)) {
			id = slice_of(at, strcspn(at, " "));
			at += id.size + 1;
			note_quiet(call, view, x->read.argv[2 + i], question_of(id));
		}
		if (is_first) {
			buf_append_slice(&x->ids, id);
			buf_append_u8(&x->ids, ' ');
		}
	}
}

static enum resp_progress attempt(struct resp_call *call, struct resp_view *view)
{
	enum resp_progress progress = run(call, view);
	if (progress != PROGRESS_ENDED)
		return progress;
	char kind = call->reply.size > 0 ? (char)call->reply.data[0] : '+';
	call->failed = kind == '-';
	call->tally = kind != '+';
	if (call->tally == 0) {
		keep_ids(call, view);
		buf_clear(&call->reply);
		resp_reply_null_array(&call->reply, call->session->resp3);
	} else if (call->op.waiter && !call->failed) {
		note_all_quiet(call, view);
		note_listed(call, view);
	}
	return progress;
}

static void set_questions(struct xread *x)
{
	for (uint32_t i = 0; i < x->read.key_count; i++)
		x->questions[i] = question_of(*id_at(x, i));
}

static void attempted(struct resp_call *call, bool changed)
{
	struct xread *x = call->work;
	if (call->block && call->tally == 0 && !resp_block_has_waited(call)) {
		const char *at = buf_cstr(&x->ids);
		struct slice *ids = x->read.argv + 2 + x->read.key_count;
		for (uint32_t i = 0; i < x->read.key_count; at += ids[i++].size + 1)
			ids[i] = slice_of(at, strcspn(at, " "));
		x->read.argv[x->read.argc - 1] = slice_str(XREAD_AGAIN);
		set_questions(x);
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
	struct xread *x = call->work;
	x->questions = xmalloc(read->key_count * sizeof *x->questions);
	set_questions(x);
	resp_block_start(call, read->key_count, VALUE_STREAM, /* group= */ 0, x->questions,
			 (uint64_t)read->block_ms);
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
	enum resp_progress progress = run(call, view);
	if (progress != PROGRESS_ENDED)
		return progress;
	if (call->reply.size == 0)
		resp_reply_null_array(&call->reply, call->session->resp3);
	note_delivery(call);
	if (!call->failed)
		note_all_quiet(call, view);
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
	if (!read)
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
	if (!blocks)
		return;
	struct xread *x = call->work;
	uint64_t group = hash64(*read->group) | 1;
	x->questions = xmalloc(read->key_count * sizeof *x->questions);
	for (uint32_t i = 0; i < read->key_count; i++)
		x->questions[i] = group;
	resp_block_start(call, read->key_count, VALUE_STREAM, group, x->questions, (uint64_t)read->block_ms);
}
