/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The commands on hashes, sets, sorted sets, lists, streams and bitmaps. collection/command.h computes them; this file brings them their values.
 *
 * A read of one key is OP_GET, and runs here if the collection is small. A write of one key runs at the key's coordinator, as UPDATE_COLLECTION, so that
 * it shares ballots with other writes and is one step of a transaction. A command on several keys computes on a view.
 */
#include "collection/operand.h"
#include "replication/model/write.h"
#include "server/redis/commands/resp_update.h"
#include "server/redis/engine/resp_collection.h"

/* NOLINTBEGIN(misc-redundant-expression): the limits happen to be equal */
_Static_assert(RESP_ARGS_MAX <= COLL_ARGS_MAX, "every command fits into an operand");
_Static_assert(COLL_WRITE_REPLY_MAX <= VALUE_SIZE_MAX, "a reply fits into a response");
/* NOLINTEND(misc-redundant-expression) */

/** The table of the port ends with the commands on collections, in their order. */
static const struct coll_command *command_of(const struct resp_call *call)
{
	size_t index = (size_t)(call->command - resp_commands) - (resp_command_count - coll_command_count);
	KV_ASSERT(index < coll_command_count);
	return coll_command_narrow(&coll_commands[index], call->argc);
}

static struct coll_call pure_call(const struct resp_call *call)
{
	struct resp_session *s = call->session;
	struct coll_call pure = {.command = command_of(call),
				 .argc = call->argc,
				 .argv = call->argv,
				 .resp3 = s->resp3,
				 .seed = rng_next(&s->shared->engine.rng),
				 .size_max = s->conn->set->config.value_size_max};
	if (pure.command->flags & COLL_STREAM) {
		pure.seed = (uint64_t)resp_session_now_ms(s);
		pure.counts_removals = true;
	}
	return pure;
}

static void pass_on(struct resp_call *call, struct slice reply)
{
	enum { FRAMING_SIZE = sizeof "-\r\n" - 1 };
	KV_ASSERT(reply.size >= FRAMING_SIZE);
	if (reply.data[0] == '-')
		resp_call_fail(call, "%.*s", (int)(reply.size - FRAMING_SIZE), (const char *)reply.data + 1);
	else if (!call->failed)
		buf_append_slice(&call->reply, reply);
}

static void run_on_value(struct resp_call *call, const struct msg_result *result)
{
	CLEANUP(buf_release) struct buf reply = BUF_INIT;
	struct coll_key key = {.exists = result->status == KV_OK, .type = result->type, .value = result->value};
	struct coll_call pure = pure_call(call);
	if (coll_has_expiry(key.type, key.value))
		pure.now_ms = (uint64_t)resp_session_now_ms(call->session);
	pure.keys = &key;
	pure.out = &reply;
	coll_run(&pure);
	pass_on(call, buf_slice(&reply));
}

void resp_command_take_reply(struct resp_call *call, const struct msg_result *result)
{
	if (result->value.size >= sizeof "_\r\n" - 1)
		pass_on(call, result->value);
	else if (result->status == KV_OK)
		resp_call_fail(
			call,
			"REPLYLOST the command was applied, but the value of its reply was lost in a failover");
	else
		resp_call_fail_result(call, result);
}

static void take_read(struct resp_call *call, const struct msg_result *result)
{
	(call->op.evaluated ? resp_command_take_reply : run_on_value)(call, result);
}

static bool give_command(struct resp_call *call, struct coll_call *ret)
{
	*ret = pure_call(call);
	return true;
}

/** A view can always pause, and a core only in some cases (replication/model/evaluation.h). */
static bool may_take_long(const struct resp_call *call)
{
	uint32_t flags = command_of(call)->flags;
	return call->argc > RESP_CORE_ARGS || (flags & COLL_SEARCHES);
}

static void write_one(struct resp_call *call)
{
	static const struct resp_plan plan = {.take = resp_command_take_reply};
	struct coll_call pure = pure_call(call);
	if ((pure.command->flags & COLL_FIELD_EXPIRY) &&
	    !core_allows_field_expiry(call->session->shared->engine.core)) {
		resp_call_fail(call, "ERR " FIELD_EXPIRY_LEVEL_TEXT);
		return;
	}

	struct buf *operand = &call->operand;
	buf_clear(operand);
	coll_operand_encode(&pure, operand);
	if (operand->size > pure.size_max) {
		resp_call_fail(call, RESP_TOO_LARGE " the arguments have %zu bytes, but limits.value_size is %u",
			       operand->size, pure.size_max);
		return;
	}
	resp_call_charge(call, operand->size);
	/* A collection gets pages only once its database has a name (resp_bucket.h), so some writes look whether it needs them. */
	call->op.prefers_view =
		!call->session->bucket.policy.strong_writes && pure.seed % RESP_LARGE_SIZE < 4 * operand->size;
	call->op.prefers_view |= may_take_long(call);
	call->step.value = buf_slice(operand);
	call->step.update.keep_ttl = true;
	resp_update_ask(call, UPDATE_COLLECTION, &plan);
}

static enum resp_progress run_on_view(struct resp_call *call, struct resp_view *view)
{
	const struct coll_call pure = pure_call(call);
	enum resp_progress progress =
		resp_collection_run(view, &call->op, &pure, call->op.step_count, &call->reply);
	call->failed = progress == PROGRESS_ENDED && call->reply.data[0] == '-';
	return progress;
}

/** The target of a *STORE command is read too: an empty result must not count as a write to a key that is absent. */
static void use_several(struct resp_call *call)
{
	static const struct resp_plan plan = {.compute = run_on_view};
	static const struct txn_step reads = {.kind = STEP_READ};
	const struct coll_command *command = command_of(call);
	uint32_t count = coll_key_count(command, call->argc, call->argv);
	for (uint32_t i = 0; i < count && !call->failed; i++) {
		bool is_target = (command->flags & COLL_WRITES) && (i == 0 || !(command->flags & COLL_STORES));
		resp_steps_add(call, call->argv[coll_key_position(command, i)],
			       is_target ? resp_step_changes : reads);
	}
	resp_steps_end(call, &plan);
}

void cmd_collection(struct resp_call *call)
{
	static const struct resp_plan read = {.take = take_read, .command = give_command};
	call->op.computes = call->command->flags & RESP_READ;
	if (!core_knows_command(call->session->shared->engine.core, command_of(call)->flags))
		resp_call_fail(call, RESP_UNSUPPORTED " " COMMAND_LEVEL_TEXT);
	else if (coll_key_count(command_of(call), call->argc, call->argv) == 0)
		run_on_value(call, &(struct msg_result){.status = KV_NOT_FOUND}); /* for its error or its help */
	else if (command_of(call)->keys != COLL_ONE)
		use_several(call);
	else if (call->command->flags & RESP_WRITE)
		write_one(call);
	else
		resp_steps_for_keys(call, STEP_READ, &read);
}
