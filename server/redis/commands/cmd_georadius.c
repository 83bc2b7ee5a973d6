/* SPDX-License-Identifier: Apache-2.0 */
/*
 * GEORADIUS and GEORADIUSBYMEMBER. A command on collections has its keys in fixed places, but these name the key that they store to among
 * their options. So they run as their _RO form, or with that key put first.
 */
#include "server/redis/commands/resp_commands.h"
#include "server/redis/engine/resp_collection.h"

struct radius_search {
	struct coll_call pure;
	struct slice argv[];
};

static enum resp_progress compute(struct resp_call *call, struct resp_view *view)
{
	struct coll_call pure = ((const struct radius_search *)call->work)->pure;
	pure.resp3 = call->session->resp3;
	enum resp_progress progress =
		resp_collection_run(view, &call->op, &pure, call->op.step_count, &call->reply);
	call->failed = progress == PROGRESS_ENDED && call->reply.data[0] == '-';
	return progress;
}

/** The position of the key that the last STORE or STOREDIST names. 0 if there is none. */
static uint32_t find_target(const struct resp_call *call)
{
	uint32_t target = 0, first_option = (uint32_t)-call->command->arity;
	for (uint32_t at = first_option; at + 1 < call->argc; at++) {
		if (resp_is(call->argv[at], "store") || resp_is(call->argv[at], "storedist"))
			target = ++at;
	}
	return target;
}

static void describe(struct resp_call *call, const char *reads, const char *stores)
{
	static const struct resp_plan plan = {.compute = compute, .release = free};
	uint32_t target = find_target(call), argc = 0;
	size_t size = sizeof(struct radius_search) + (call->argc + 1) * sizeof *call->argv;
	struct radius_search *s = call->work = xmalloc(size);
	resp_call_charge(call, size);

	s->argv[argc++] = call->argv[0];
	if (target) {
		s->argv[argc++] = call->argv[target];
		resp_steps_add(call, call->argv[target], resp_step_changes);
	}
	for (uint32_t at = 1; at < call->argc; at++)
		s->argv[argc++] = call->argv[at];
	s->pure = (struct coll_call){
		.command = coll_command_find(slice_str(target ? stores : reads)), .argc = argc, .argv = s->argv};

	resp_steps_add(call, call->argv[1], (struct txn_step){.kind = STEP_READ});
	resp_steps_end(call, &plan);
}

void cmd_georadius(struct resp_call *call) { describe(call, "georadius_ro", "georadiusinto"); }

void cmd_georadiusbymember(struct resp_call *call)
{
	describe(call, "georadiusbymember_ro", "georadiusbymemberinto");
}
