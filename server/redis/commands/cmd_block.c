/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The blocking pops and moves. Each attempt is the command of the same name without the B, on the first key that exists.
 * With one key that is a fixed step, which can take a lock under contention.
 */
#include "collection/operand.h"
#include "server/redis/commands/resp_commands.h"
#include "server/redis/engine/resp_collection.h"
#include "server/redis/session/resp_block.h"

enum { POP_ARGS_MAX = 7 }; /* LMPOP 1 key LEFT COUNT n, and one too many */

struct pop {
	struct coll_call pure;
	struct slice argv[POP_ARGS_MAX];
	enum value_type type;
	uint32_t first, count; /* the arguments that are keys to wait for */
	struct buf reply;      /* of the pure command */
};

static void release_pop(void *work)
{
	buf_release(&((struct pop *)work)->reply);
	free(work);
}

static bool is_move(const struct pop *pop) { return pop->pure.command->keys == COLL_TWO; }

static void reply_nothing(struct resp_call *call)
{
	(is_move(call->work) && call->queued ? resp_reply_null : resp_reply_null_array)(&call->reply,
											call->session->resp3);
}

/** LPOP and ZPOPMIN do not name the key in their REPLY. */
static void reply_found(struct resp_call *call, struct slice key, struct slice reply)
{
	const struct pop *pop = call->work;
	call->tally = 1;
	if (reply.data[0] == '-') {
		resp_call_fail_as(call, reply);
		return;
	}
	if (pop->pure.command->keys == COLL_ONE) {
		size_t head_size = pop->type == VALUE_ZSET ? strlen("*2\r\n") : 0;
		resp_reply_array(&call->reply, pop->type == VALUE_ZSET ? 3 : 2);
		resp_reply_bulk(&call->reply, key);
		reply = slice_of(reply.data + head_size, reply.size - head_size);
	}
	buf_append_slice(&call->reply, reply);
}

static void take_popped(struct resp_call *call, const struct msg_result *result)
{
	struct slice reply = result->value;
	bool is_error = reply.size > 0 && reply.data[0] == '-';
	bool is_other_type = resp_failure_decode(reply, NULL) == FAILURE_WRONG_TYPE;
	if (result->status == KV_OK && reply.size == 0)
		resp_call_fail(
			call,
			"REPLYLOST the command was applied, but the value of its reply was lost in a failover");
	else if (result->status == KV_OK || (is_error && !(is_other_type && resp_block_has_waited(call))))
		reply_found(call, call->argv[1], reply);
	else
		reply_nothing(call);
}

/* The keys after the one that is popped do not matter to the commit. */
static enum resp_progress pop_first(struct resp_call *call, struct resp_view *view)
{
	struct pop *pop = call->work;
	for (struct resp_op *op = &call->op; op->taken < pop->count; op->taken++) {
		struct slice key = call->argv[pop->first + op->taken];
		const struct key_value *found = &resp_view_read(view, call->bucket, key)->now;
		if (!found->exists || (found->type != pop->type && resp_block_has_waited(call)))
			continue;
		pop->argv[coll_key_position(pop->pure.command, 0)] = key;
		enum resp_progress progress =
			resp_collection_run(view, op, &pop->pure, is_move(pop) ? 2 : 1, &pop->reply);
		if (progress == PROGRESS_ENDED)
			reply_found(call, key, buf_slice(&pop->reply));
		buf_release(&pop->reply);
		return progress;
	}
	reply_nothing(call);
	return PROGRESS_ENDED;
}

static const struct resp_plan step_plan = {
	.take = take_popped, .committed = resp_block_attempted, .release = release_pop};
static const struct resp_plan view_plan = {
	.compute = pop_first, .committed = resp_block_attempted, .release = release_pop};

/* ---- Arguments ---- */

static uint64_t parse_timeout(struct resp_call *call, struct slice text)
{
	double seconds = 0;
	if (!decimal_parse_double(text, &seconds))
		resp_call_fail(call, "ERR timeout is not a float or out of range");
	else if (seconds < 0)
		resp_call_fail(call, "ERR timeout is negative");
	else if (seconds * 1000 >= (double)(INT64_MAX - resp_session_now_ms(call->session)))
		resp_call_fail(call, "ERR timeout is out of range");
	return call->failed ? 0 : (uint64_t)(seconds * 1000) + (seconds > 0 && seconds < 0.001);
}

/** BLMPOP timeout numkeys key... options */
static void parse_counted(struct resp_call *call, struct pop *pop)
{
	int64_t count;
	if (!decimal_parse(call->argv[2], &count) || count < 1) {
		resp_call_fail(call, "ERR numkeys should be greater than 0");
	} else if (count >= call->argc - 3) {
		resp_call_fail(call, RESP_SYNTAX_ERROR);
	} else {
		pop->first = 3;
		pop->count = (uint32_t)count;
		pop->argv[1] = slice_str("1");
		pop->pure.argc = 3;
		for (uint32_t i = 3 + pop->count; i < call->argc && pop->pure.argc < POP_ARGS_MAX; i++)
			pop->argv[pop->pure.argc++] = call->argv[i];
	}
}

/** The pure command finds the errors in its options without any value. */
static void check_options(struct resp_call *call, struct pop *pop)
{
	struct coll_key absent[2] = {0};
	struct coll_call pure = pop->pure;
	pure.keys = absent;
	pure.out = &pop->reply;
	coll_run(&pure);
	if (pure.failed)
		resp_call_fail_as(call, buf_slice(&pop->reply));
	buf_release(&pop->reply);
}

static void describe(struct resp_call *call, const struct pop *pop)
{
	bool is_fixed = pop->count == 1 && pop->pure.command->keys == COLL_ONE;
	struct txn_step step = {STEP_UPDATE, .update.action = UPDATE_DELETE, .if_present = true};
	if (is_fixed) {
		coll_operand_encode(&pop->pure, &call->operand);
		step = (struct txn_step){STEP_UPDATE, .value = buf_slice(&call->operand),
					 .update = {.action = UPDATE_COLLECTION, .keep_ttl = true},
					 .optional = true};
	}
	for (uint32_t i = 0; i < pop->count + is_move(pop); i++)
		resp_steps_add(call, call->argv[pop->first + i], step);
	resp_steps_end(call, is_fixed ? &step_plan : &view_plan);
}

static void block(struct resp_call *call, enum value_type type)
{
	struct slice name = slice_str(call->command->name + 1);
	struct pop *pop = call->work = xmalloc(sizeof *pop);
	*pop = (struct pop){.pure = {.command = coll_command_find(name),
				     .argc = 2,
				     .argv = pop->argv,
				     .resp3 = call->session->resp3},
			    .argv = {name, call->argv[1]},
			    .type = type,
			    .first = 1,
			    .count = call->argc - 2};
	call->plan = &view_plan;
	bool is_counted = pop->pure.command->keys == COLL_COUNTED;
	if (is_counted) {
		parse_counted(call, pop);
	} else if (is_move(pop)) {
		pop->count = 1;
		for (; pop->pure.argc < call->argc - 1; pop->pure.argc++)
			pop->argv[pop->pure.argc] = call->argv[pop->pure.argc];
	}
	if (!call->failed)
		check_options(call, pop);
	uint64_t timeout_ms = parse_timeout(call, call->argv[is_counted ? 1 : call->argc - 1]);
	if (!call->failed)
		describe(call, pop);
	resp_block_start(call, pop->count, type, /* group= */ 0, /* questions= */ NULL, timeout_ms);
}

void cmd_block_list(struct resp_call *call) { block(call, VALUE_LIST); }

void cmd_block_zset(struct resp_call *call) { block(call, VALUE_ZSET); }
