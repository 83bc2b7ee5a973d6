/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/command.h"

#include "collection/call.h"

enum { NAME_SIZE_MAX = sizeof "zremrangebyscore" };

#define COLL_COMMAND_ROW(name, arity, keys, flags) {#name, coll_##name, arity, keys, flags},
const struct coll_command coll_commands[] = {COLL_COMMANDS(COLL_COMMAND_ROW)};
const size_t coll_command_count = ARRAY_SIZE(coll_commands);

static int compare_name(const void *name, const void *command)
{
	return strcmp(name, ((const struct coll_command *)command)->name);
}

const struct coll_command *coll_command_find(struct slice name)
{
	char lower[NAME_SIZE_MAX] = {0};
	if (name.size >= sizeof lower)
		return NULL;
	/* Only letters become letters, and no byte becomes NUL. */
	for (size_t i = 0; i < name.size; i++)
		lower[i] = (char)(name.data[i] | ('a' - 'A'));
	return bsearch(lower, coll_commands, coll_command_count, sizeof *coll_commands, compare_name);
}

uint32_t coll_key_count(const struct coll_command *command, uint32_t argc, const struct slice *argv)
{
	KV_ASSERT(coll_arity_allows(command, argc));
	if (command->keys == COLL_ONE)
		return 1;
	if (command->keys == COLL_TWO)
		return 2;
	if (command->keys == COLL_ALL)
		return argc - 1;
	uint32_t targets = command->keys == COLL_INTO;
	int64_t count;
	if (!decimal_parse(argv[1 + targets], &count) || count < 1 || count > argc - 2 - targets)
		return 0;
	return (uint32_t)count + targets;
}

uint32_t coll_key_position(const struct coll_command *command, uint32_t index)
{
	bool after_count = command->keys == COLL_COUNTED || (command->keys == COLL_INTO && index > 0);
	return 1 + index + after_count;
}

/** A collection that is over a limit which was lowered may still shrink. */
static void finish_value(struct coll_call *call, struct coll_key *key)
{
	if (key->made_count == 0) {
		buf_clear(&key->made);
		if (!key->exists)
			key->change = COLL_UNCHANGED;
		return;
	}
	store_le32(key->made.data + 1, key->made_count);
	if (key->made.size > MAX((size_t)call->size_max, key->value.size))
		coll_fail(call, COLL_SIZE_ERROR);
}

void coll_run(struct coll_call *call)
{
	uint32_t count = coll_key_count(call->command, call->argc, call->argv);
	call->failed = false;
	call->start = call->out->size;
	call->command->run(call);
	coll_may_reply(call);
	KV_ASSERT(call->out->size > call->start);
	for (uint32_t i = 0; i < count; i++) {
		if (call->keys[i].change == COLL_UNCHANGED)
			continue;
		KV_ASSERT(call->command->flags & COLL_WRITES);
		finish_value(call, &call->keys[i]);
	}
	for (uint32_t i = 0; i < count && call->failed; i++)
		call->keys[i].change = COLL_UNCHANGED;
}
