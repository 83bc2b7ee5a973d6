/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/command.h"

#include "collection/call.h"

enum { NAME_SIZE_MAX = sizeof "georadiusbymemberinto" };

#define COLL_COMMAND_ROW(name, arity, keys, flags) {#name, coll_##name, arity, keys, flags},
const struct coll_command coll_commands[] = {COLL_COMMANDS(COLL_COMMAND_ROW)};
static const struct coll_command own_commands[] = {COLL_OWN_COMMANDS(COLL_COMMAND_ROW)};
const size_t coll_command_count = ARRAY_SIZE(coll_commands);

/** Stores the items of the last key in the first. */
static void store_items(struct coll_call *call)
{
	uint32_t source = call->progress->key_count - 1;
	const struct coll_key *key = &call->keys[source];
	struct coll_view *view;
	if (!key->exists || key->type == VALUE_STRING)
		coll_fail_type(call);
	else if (coll_open(call, source, key->type, &view))
		coll_store_span(call, view, coll_view_all(view));
}

const struct coll_command coll_flatten = {"flatten", store_items, 2, COLL_ONE, COLL_WRITES | COLL_STORES};
const struct coll_command coll_duplicate = {"duplicate", store_items, 3, COLL_TWO, COLL_WRITES | COLL_STORES};

static int compare_name(const void *name, const void *command)
{
	const char *a = name, *b = ((const struct coll_command *)command)->name;
	return a[0] != b[0] ? a[0] - b[0] : a[1] != b[1] ? a[1] - b[1] : strcmp(a, b);
}

const struct coll_command *coll_command_find(struct slice name)
{
	char lower[NAME_SIZE_MAX] = {0};
	if (name.size >= sizeof lower)
		return NULL;
	/* Only letters become letters, and no byte becomes NUL. */
	for (size_t i = 0; i < name.size; i++)
		lower[i] = (char)(name.data[i] == '_' ? '_' : name.data[i] | ('a' - 'A'));
	const struct coll_command *found =
		bsearch(lower, coll_commands, coll_command_count, sizeof *coll_commands, compare_name);
	return found ? found
		     : bsearch(lower, own_commands, ARRAY_SIZE(own_commands), sizeof *own_commands, compare_name);
}

const struct coll_command *coll_command_narrow(const struct coll_command *command, uint32_t argc)
{
	if (!(command->flags & COLL_NARROWS) || argc != 2)
		return command;

	char name[NAME_SIZE_MAX];
	snprintf(name, sizeof name, "%sone", command->name);
	const struct coll_command *narrow = coll_command_find(slice_str(name));
	KV_ASSERT(narrow && narrow->keys == COLL_ONE);
	return narrow;
}

uint32_t coll_key_count(const struct coll_command *command, uint32_t argc, const struct slice *argv)
{
	KV_ASSERT(coll_arity_allows(command, argc));
	if (command->keys == COLL_ONE)
		return coll_key_position(command, 0) < argc;
	if (command->keys == COLL_TWO)
		return 2;
	if (command->keys == COLL_ALL)
		return argc - coll_key_position(command, 0);
	uint32_t targets = command->keys == COLL_INTO;
	int64_t count;
	if (!decimal_parse(argv[1 + targets], &count) || count < 1 || count > argc - 2 - targets)
		return 0;
	return (uint32_t)count + targets;
}

uint32_t coll_key_position(const struct coll_command *command, uint32_t index)
{
	bool after_count = command->keys == COLL_COUNTED || (command->keys == COLL_INTO && index > 0);
	return 1 + index + (after_count || (command->flags & COLL_SUBCOMMAND));
}
