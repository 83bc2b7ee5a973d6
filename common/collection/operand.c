/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/operand.h"

#include "collection/stream_control.h"
#include "resp/resp_text.h"

enum { FLAG_RESP3 = 1, FLAG_COUNTS = 2 };

struct parsed {
	uint8_t flags;
	uint64_t seed;
	const struct coll_command *command; /* NULL: unknown */
	struct coll_iter args;              /* after the key */
};

/** The first that the operand holds. */
static uint32_t first_argument(const struct coll_command *command)
{
	return command->keys == COLL_ONE && !(command->flags & COLL_NAMES_KEY) ? 2 : 1;
}

void coll_operand_encode(const struct coll_call *call, struct buf *out)
{
	buf_append_u8(out, (uint8_t)((call->resp3 ? FLAG_RESP3 : 0) | (call->counts_removals ? FLAG_COUNTS : 0)));
	buf_append_le64(out, call->seed);
	coll_append_header(out, call->argc + 1 - first_argument(call->command));
	coll_append_item(out, VALUE_LIST, &(struct coll_item){.member = slice_str(call->command->name)});
	for (uint32_t i = first_argument(call->command); i < call->argc; i++)
		coll_append_item(out, VALUE_LIST, &(struct coll_item){.member = call->argv[i]});
}

static struct parsed parse(struct slice operand)
{
	struct reader in = reader_of(operand);
	struct parsed p = {.flags = reader_u8(&in)};
	struct coll_item name;
	p.seed = reader_le64(&in);
	p.args = coll_iter_of(VALUE_LIST, in.rest);
	if (!in.failed && coll_iter_next(&p.args, &name))
		p.command = coll_command_find(name.member);
	return p;
}

static const char *arguments_flaw(struct parsed p)
{
	if (p.flags & ~(FLAG_RESP3 | FLAG_COUNTS))
		return "the command on the collection has a flag that this version does not know";
	if (p.args.left > COLL_ARGS_MAX - 2 ||
	    !coll_arity_allows(p.command, first_argument(p.command) + p.args.left))
		return "the command on the collection has a wrong number of arguments";
	for (struct coll_item arg; coll_iter_next(&p.args, &arg);)
		continue;
	return p.args.in.failed || p.args.in.rest.size > 0 ? "the arguments of the command are malformed" : NULL;
}

const char *coll_operand_flaw(struct slice operand)
{
	struct parsed p = parse(operand);
	bool fits = p.command && p.command->keys == COLL_ONE && (p.command->flags & COLL_WRITES);
	return fits ? arguments_flaw(p)
		    : "the operand is not a command of this version that changes one collection";
}

const char *coll_operand_read_flaw(struct slice operand)
{
	struct parsed p = parse(operand);
	bool fits = p.command && p.command->keys == COLL_ONE && !(p.command->flags & COLL_WRITES);
	return fits ? arguments_flaw(p) : "the operand is not a command of this version that reads one collection";
}

const char *coll_operand_several_flaw(struct slice operand)
{
	struct parsed p = parse(operand);
	bool fits = p.command && p.command->keys != COLL_ONE;
	return fits ? arguments_flaw(p) : "the operand is not a command of this version that takes several keys";
}

uint32_t coll_operand_flags(struct slice operand)
{
	struct parsed p = parse(operand);
	KV_ASSERT(p.command);
	uint32_t flags = p.command->flags;
	/* ZADD with INCR replies with a score. Taking a member of that name for the option is harmless. */
	bool is_zadd = strcmp(p.command->name, "zadd") == 0;
	for (struct coll_item arg; is_zadd && coll_iter_next(&p.args, &arg);)
		flags |= resp_is(arg.member, "incr") ? COLL_RETURNS : 0;
	return flags;
}

struct slice *coll_operand_decode(struct slice operand, struct coll_call *call)
{
	struct parsed p = parse(operand);
	KV_ASSERT(p.command);
	struct slice *argv = xmalloc((2 + (size_t)p.args.left) * sizeof *argv);
	call->command = p.command;
	call->argv = argv;
	call->argc = 0;
	call->resp3 = p.flags & FLAG_RESP3;
	call->counts_removals = p.flags & FLAG_COUNTS;
	call->seed = p.seed;
	argv[call->argc++] = slice_str(p.command->name);
	if (first_argument(p.command) > 1)
		argv[call->argc++] = slice_str(""); /* the key, whose name this command never looks at */
	for (struct coll_item arg; coll_iter_next(&p.args, &arg);)
		argv[call->argc++] = arg.member;
	return argv;
}
