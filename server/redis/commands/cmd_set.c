/* SPDX-License-Identifier: Apache-2.0 */
/* SET, its older forms, and MSETEX and GETEX, which share its options. A write that depends on nothing stored exists at every level. */
#include "server/redis/commands/resp_update.h"

/** Options of one group exclude each other, but each may be repeated. */
enum option_group { GROUP_CONDITION, GROUP_EXPIRY, GROUP_GET, GROUPS };
enum option_kind {
	OPTION_NONE,
	OPTION_NX,
	OPTION_XX,
	OPTION_IFEQ,
	OPTION_GET,
	OPTION_KEEPTTL,
	OPTION_PERSIST,
	OPTION_TIME
};
enum { FOR_SET = 1, FOR_GETEX = 2, FOR_MSETEX = 4, FOR_ALL = FOR_SET | FOR_GETEX | FOR_MSETEX };

struct option {
	const char *name;
	enum option_kind kind;
	enum option_group group;
	unsigned commands;
	unsigned form; /* of OPTION_TIME */
};

static const struct option known_options[] = {
	{"ex", OPTION_TIME, GROUP_EXPIRY, FOR_ALL, TIME_SECONDS},
	{"px", OPTION_TIME, GROUP_EXPIRY, FOR_ALL, TIME_MS},
	{"exat", OPTION_TIME, GROUP_EXPIRY, FOR_ALL, TIME_ABSOLUTE | TIME_SECONDS},
	{"pxat", OPTION_TIME, GROUP_EXPIRY, FOR_ALL, TIME_ABSOLUTE | TIME_MS},
	{"keepttl", OPTION_KEEPTTL, GROUP_EXPIRY, FOR_SET | FOR_MSETEX, 0},
	{"persist", OPTION_PERSIST, GROUP_EXPIRY, FOR_GETEX, 0},
	{"nx", OPTION_NX, GROUP_CONDITION, FOR_SET | FOR_MSETEX, 0},
	{"xx", OPTION_XX, GROUP_CONDITION, FOR_SET | FOR_MSETEX, 0},
	{"ifeq", OPTION_IFEQ, GROUP_CONDITION, FOR_SET, 0},
	{"get", OPTION_GET, GROUP_GET, FOR_SET, 0},
};

/** The option given for each group, and its argument. */
struct set_options {
	const struct option *given[GROUPS];
	struct slice argument[GROUPS];
};

static enum option_kind kind_in(const struct set_options *o, enum option_group group)
{
	return o->given[group] ? o->given[group]->kind : OPTION_NONE;
}

static const struct option *find_option(struct slice name, unsigned command)
{
	for (size_t i = 0; i < ARRAY_SIZE(known_options); i++) {
		if ((known_options[i].commands & command) && resp_is(name, known_options[i].name))
			return &known_options[i];
	}
	return NULL;
}

static bool parse_options(struct resp_call *call, uint32_t first, unsigned command, struct set_options *o)
{
	for (uint32_t i = first; i < call->argc; i++) {
		const struct option *option = find_option(call->argv[i], command);
		bool has_argument = option && (option->kind == OPTION_TIME || option->kind == OPTION_IFEQ);
		if (!option || (o->given[option->group] && o->given[option->group] != option) ||
		    (has_argument && ++i == call->argc)) {
			resp_call_fail(call, RESP_SYNTAX_ERROR);
			return false;
		}
		o->given[option->group] = option;
		o->argument[option->group] = call->argv[i];
	}
	return true;
}

static bool take_time(struct resp_call *call, struct slice text, unsigned form)
{
	int64_t time;
	if (!decimal_parse(text, &time))
		resp_call_fail(call, RESP_INTEGER_ERROR);
	else if (time <= 0 || !resp_update_expiry(call, time, form))
		resp_call_fail(call, RESP_EXPIRY_ERROR, call->command->name);
	return !call->failed;
}

static bool take_time_option(struct resp_call *call, const struct set_options *o)
{
	return kind_in(o, GROUP_EXPIRY) != OPTION_TIME ||
	       take_time(call, o->argument[GROUP_EXPIRY], o->given[GROUP_EXPIRY]->form);
}

static void note_refusal(struct resp_call *call, const struct msg_result *result)
{
	call->tally |= result->status != KV_OK;
}

static void reply_ok_or_null(struct resp_call *call)
{
	if (call->tally)
		resp_reply_null(resp_out(call), call->session->resp3);
	else
		resp_reply_status(resp_out(call), "OK");
}

static const struct resp_plan plan_ok = {.take = note_refusal, .finish = reply_ok_or_null};

static void put(struct resp_call *call)
{
	call->step.update.action = UPDATE_SET;
	resp_steps_for_keys(call, STEP_UPDATE, &plan_ok);
}

/** The request carries the bytes to compare behind the value. They are moved there over the options between them. */
static void append_match(struct resp_call *call, struct slice match)
{
	struct txn_step *r = &call->step;
	KV_ASSERT(match.data > r->value.data + r->value.size);
	memmove((uint8_t *)(uintptr_t)r->value.data + r->value.size, match.data, match.size);
	r->value.size += match.size;
	r->update.if_match = true;
	r->update.match_size = (uint32_t)match.size;
}

void cmd_set(struct resp_call *call)
{
	struct txn_step *r = &call->step;
	struct set_options o = {0};
	if (!parse_options(call, 3, FOR_SET, &o) || !take_time_option(call, &o))
		return;
	enum option_kind condition = kind_in(&o, GROUP_CONDITION);
	r->value = call->argv[2];
	r->has_expected = condition == OPTION_NX;
	r->if_present = condition == OPTION_XX;
	r->update.keep_ttl = kind_in(&o, GROUP_EXPIRY) == OPTION_KEEPTTL;
	r->update.want_old = o.given[GROUP_GET] != NULL;
	if (condition == OPTION_IFEQ)
		append_match(call, o.argument[GROUP_CONDITION]);
	if (condition == OPTION_NONE && !r->update.keep_ttl && !r->update.want_old)
		put(call);
	else
		resp_update_ask(call, UPDATE_SET, r->update.want_old ? &resp_plan_previous : &plan_ok);
}

static void set_with_ttl(struct resp_call *call, unsigned form)
{
	call->step.value = call->argv[3];
	if (take_time(call, call->argv[2], form))
		put(call);
}

void cmd_setex(struct resp_call *call) { set_with_ttl(call, TIME_SECONDS); }

void cmd_psetex(struct resp_call *call) { set_with_ttl(call, TIME_MS); }

void cmd_mset(struct resp_call *call)
{
	if (call->argc % 2 == 0)
		resp_call_fail_arity(call);
	else
		put(call);
}

static void reply_whether_set(struct resp_call *call) { resp_reply_integer(resp_out(call), !call->tally); }

/* With a condition it is a chain of steps: a check for each key, and then the writes, which are skipped if one fails. */
void cmd_msetex(struct resp_call *call)
{
	static const struct resp_plan plan = {.take = note_refusal, .finish = reply_whether_set};
	struct set_options o = {0};
	int64_t count = 0;
	if (!decimal_parse(call->argv[1], &count) || count < 1 || count > INT32_MAX)
		resp_call_fail(call, "ERR invalid numkeys value or out of range");
	else if (count > (call->argc - 2) / 2)
		resp_call_fail(call, RESP_SYNTAX_ERROR);
	if (call->failed)
		return;

	uint32_t end = 2 + 2 * (uint32_t)count;
	if (!parse_options(call, end, FOR_MSETEX, &o) || !take_time_option(call, &o) ||
	    !resp_bucket_check_transactions(call, RESP_UNSUPPORTED))
		return;

	enum option_kind condition = kind_in(&o, GROUP_CONDITION);
	struct txn_step check = {STEP_CHECK, .has_expected = condition == OPTION_NX,
				 .if_present = condition == OPTION_XX, .optional = true};
	for (uint32_t at = 2; condition != OPTION_NONE && at < end; at += 2, check.chained = true)
		resp_steps_add(call, call->argv[at], check);

	struct txn_step write = call->step;
	write.kind = STEP_UPDATE;
	write.update.action = UPDATE_SET;
	write.update.keep_ttl = kind_in(&o, GROUP_EXPIRY) == OPTION_KEEPTTL;
	write.chained = condition != OPTION_NONE;
	for (uint32_t at = 2; at < end; at += 2) {
		write.value = call->argv[at + 1];
		resp_steps_add(call, call->argv[at], write);
	}
	resp_steps_end(call, &plan);
}

void cmd_setnx(struct resp_call *call)
{
	call->step.value = call->argv[2];
	call->step.has_expected = true;
	resp_update_ask(call, UPDATE_SET, &resp_plan_count);
}

void cmd_getset(struct resp_call *call)
{
	call->step.value = call->argv[2];
	call->step.update.want_old = true;
	resp_update_ask(call, UPDATE_SET, &resp_plan_previous);
}

void cmd_getex(struct resp_call *call)
{
	struct set_options o = {0};
	if (!parse_options(call, 2, FOR_GETEX, &o) || !take_time_option(call, &o))
		return;
	if (!o.given[GROUP_EXPIRY]) {
		resp_steps_for_keys(call, STEP_READ, &resp_plan_value);
	} else {
		call->step.update.want_old = true;
		call->step.update.if_ttl = kind_in(&o, GROUP_EXPIRY) == OPTION_PERSIST ? IF_TTL_SOME : 0;
		resp_update_ask(call, UPDATE_KEEP, &resp_plan_previous);
	}
}
