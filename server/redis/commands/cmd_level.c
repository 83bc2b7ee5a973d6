/* SPDX-License-Identifier: Apache-2.0 */
/* KV.CONSISTENCY chooses the level of a connection, and KV.WITH that of one command. */
#include "base/duration.h"
#include "proto/msg_bucket.h"
#include "server/redis/commands/resp_commands.h"

#define CHOICE_ERROR                                                                                                    \
	"ERR syntax error; expected default, strong, available, or one of session, bounded MILLISECONDS and eventual, " \
	"optionally followed by any, one, local, majority, each or all, and by REPLIES with one, local, majority or all"

static const char *const acks_names[] = {[ACKS_ONE] = "one", [ACKS_MAJORITY] = "majority", [ACKS_ALL] = "all",
					 [ACKS_ANY] = "any", [ACKS_LOCAL] = "local",       [ACKS_EACH] = "each"};

/** TEXT is a number of milliseconds, or a duration such as 2s. */
static bool parse_bound(struct slice text, struct resp_choice *choice)
{
	int64_t number;
	uint64_t bound_ms = 0;
	if (decimal_parse(text, &number))
		bound_ms = (uint64_t)number;
	else if (!duration_parse_ms(text, &bound_ms))
		return false;
	choice->level = LEVEL_BOUNDED;
	choice->staleness_ms = (uint32_t)bound_ms;
	return bound_ms >= 1 && bound_ms <= UINT32_MAX;
}

/** Reads LEVEL at argv[1], also as kvctl spells it. Returns the index of the next argument, or 0 if it is not valid. */
static uint32_t parse_level(const struct resp_call *call, struct resp_choice *choice)
{
	const struct slice word = call->argv[1];
	const size_t at = strlen("bounded=");
	if (word.size >= at && resp_is(slice_of(word.data, at), "bounded="))
		return parse_bound(slice_of(word.data + at, word.size - at), choice) ? 2 : 0;
	if (resp_is(word, "bounded"))
		return call->argc > 2 && parse_bound(call->argv[2], choice) ? 3 : 0;
	choice->level = LEVEL_STRONG;
	if (resp_is(word, "quorum"))
		return 2;
	while (choice->level != LEVEL_DEFAULT && !resp_is(word, level_text(choice->level)))
		choice->level--;
	return choice->level != LEVEL_DEFAULT || resp_is(word, "default") ? 2 : 0;
}

/** ACKS_DEFAULT if WORD names none. */
static enum msg_acks parse_acks(struct slice word)
{
	for (enum msg_acks acks = ACKS_ONE; acks <= ACKS_LAST; acks++) {
		if (resp_is(word, acks_names[acks]))
			return acks;
	}
	return resp_is(word, "1") ? ACKS_ONE : ACKS_DEFAULT;
}

/** Reads LEVEL [ACKS] from argv[1] on. Returns the index of the next argument, or 0 if there is no valid level. */
static uint32_t parse_level_and_acks(const struct resp_call *call, struct resp_choice *ret)
{
	if (resp_is(call->argv[1], "available")) {
		*ret = (struct resp_choice){.level = LEVEL_EVENTUAL, .acks = ACKS_ANY, .available = true};
		return call->argc > 2 && parse_acks(call->argv[2]) != ACKS_DEFAULT ? 0 : 2;
	}
	struct resp_choice choice = {0};
	uint32_t next = parse_level(call, &choice);
	if (next == 0)
		return 0;
	if (next < call->argc)
		choice.acks = parse_acks(call->argv[next]);
	if (choice.acks != ACKS_DEFAULT && (choice.level == LEVEL_DEFAULT || choice.level == LEVEL_STRONG))
		return 0;
	*ret = choice;
	return next + (choice.acks != ACKS_DEFAULT);
}

/** REPLIES_DEFAULT if WORD names none. */
static enum msg_replies parse_replies(struct slice word)
{
	for (enum msg_replies replies = REPLIES_ONE; replies <= REPLIES_LAST; replies++) {
		if (resp_is(word, replies_text(replies)))
			return replies;
	}
	return resp_is(word, "one") ? REPLIES_ONE : REPLIES_DEFAULT;
}

/** Reads LEVEL [ACKS] [REPLIES N] from argv[1] on. Returns the index of the next argument, or 0 if they are not valid. */
static uint32_t parse_choice(const struct resp_call *call, struct resp_choice *ret)
{
	uint32_t next = parse_level_and_acks(call, ret);
	if (next == 0 || next == call->argc || !resp_is(call->argv[next], "replies"))
		return next;

	if (next + 1 < call->argc)
		ret->replies = parse_replies(call->argv[next + 1]);
	return ret->replies != REPLIES_DEFAULT ? next + 2 : 0;
}

/** False, with the call failed, if CHOICE has replies that cannot apply. */
static bool check_replies(struct resp_call *call, const struct resp_choice *choice)
{
	if (replies_are_several(choice->replies) && (choice->level != LEVEL_EVENTUAL || choice->available))
		resp_call_fail(call, RESP_UNSUPPORTED
			       " REPLIES applies only to eventual reads; use the level eventual, or omit it");
	return !call->failed;
}

/* ---- KV.CONSISTENCY ---- */

static void reply_choice(struct resp_call *call, struct resp_choice choice)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	buf_append_str(&text, choice.available ? "available" : level_text(choice.level));
	if (choice.level == LEVEL_BOUNDED)
		buf_printf(&text, " %u", choice.staleness_ms);
	if (choice.acks != ACKS_DEFAULT && !choice.available)
		buf_printf(&text, " %s", acks_names[choice.acks]);
	if (choice.replies != REPLIES_DEFAULT)
		buf_printf(&text, " replies %s", replies_text(choice.replies));
	resp_reply_bulk(resp_out(call), buf_slice(&text));
}

static void reply_in_force(struct resp_call *call)
{
	struct resp_session *s = call->session;
	if (!resp_bucket_resolve(s)) /* as database 0 will be created */
		s->bucket.policy = (struct bucket_policy){.strong_writes = true};
	const struct bucket_policy now = resp_call_policy(call);
	const struct resp_choice reads = {
		.level = now.level, .staleness_ms = now.staleness_ms, .replies = now.replies};
	struct resp_choice writes = {.level = resp_level_of_puts(&now), .available = now.available};
	if (writes.level != LEVEL_STRONG)
		writes.acks = now.acks == ACKS_DEFAULT && call->argc > 1 ? ACKS_ONE : now.acks;
	if (call->argc == 1)
		reply_choice(call, (struct resp_choice){reads.level, reads.staleness_ms, writes.acks, reads.replies,
							now.available});
	else if (resp_is(call->argv[1], "reads"))
		reply_choice(call, reads);
	else if (writes.acks == ACKS_ANY && s->bucket.selected && !policy_allows_any(&s->bucket.policy))
		resp_call_fail(
			call, RESP_REFUSED
			" this bucket refuses writes with any; allow them with 'kvctl bucket set NAME --acks any'");
	else
		reply_choice(call, writes);
}

void cmd_consistency(struct resp_call *call)
{
	struct resp_choice choice = {0};
	if (call->argc == 1 ||
	    (call->argc == 2 && (resp_is(call->argv[1], "reads") || resp_is(call->argv[1], "writes")))) {
		reply_in_force(call);
	} else if (parse_choice(call, &choice) != call->argc) {
		resp_call_fail(call, CHOICE_ERROR);
	} else if (check_replies(call, &choice)) {
		call->session->pipeline.level.choice = choice;
		resp_reply_status(resp_out(call), "OK");
	}
}

/* ---- KV.WITH ---- */

static bool is_below_strong(const struct resp_choice *choice)
{
	return choice->level != LEVEL_DEFAULT && choice->level != LEVEL_STRONG;
}

/** A strong command keeps the promises of a session, and the session has to learn what it writes. */
static bool forbids_strong(const struct resp_choice *choice)
{
	return is_below_strong(choice) && !choice->available &&
	       (choice->level != LEVEL_SESSION || choice->acks != ACKS_DEFAULT);
}

/** Why the command of ROW cannot run with CHOICE, whatever its arguments are; or NULL. */
static const char *why_unfit(const struct resp_session *s, const struct resp_command *row,
			     const struct resp_choice *choice)
{
	if (!resp_command_has_keys(row) && !(row->flags & RESP_ALL_KEYS))
		return "it uses no key";
	if (is_below_strong(choice) && (s->in_multi || s->multi))
		return "all commands after MULTI or WATCH are strong";
	bool flushes = (row->flags & RESP_ALL_KEYS) && (row->flags & RESP_WRITE);
	if (choice->available && (row->flags & RESP_WATCHES))
		return "it is always strong";
	return forbids_strong(choice) && (flushes || (row->flags & (RESP_TRANSACTS | RESP_SCRIPT)))
		       ? "it is always strong"
		       : NULL;
}

void cmd_with(struct resp_call *call)
{
	uint32_t at = call->argc > 1 ? parse_choice(call, &call->choice) : 0;
	if (at == 0 || at == call->argc) {
		resp_call_fail(call, CHOICE_ERROR ", and then a command");
		return;
	}
	if (!check_replies(call, &call->choice))
		return;
	const struct resp_command *row = resp_command_find(call->argv[at]);
	const char *why = row ? why_unfit(call->session, row, &call->choice) : NULL;
	if (why) {
		resp_call_fail(call, RESP_UNSUPPORTED " KV.WITH cannot apply to '%s': %s", row->name, why);
		call->session->watch_failed |= (row->flags & RESP_WATCHES) != 0;
		return;
	}
	call->command = row;
	call->argv += at;
	call->argc -= at;
	call->has_choice = true;
}

bool resp_command_check_choice(struct resp_call *call)
{
	if (!forbids_strong(&call->choice))
		return true;
	const struct txn_step step = resp_steps_at(&call->op, 0);
	const struct bucket_policy weakest = {.level = LEVEL_EVENTUAL, .acks = ACKS_ANY};
	const char *why = NULL;
	if (call->op.strong || !resp_step_is_weak(&step, &weakest))
		why = "it depends on the stored value, so it is always strong unless the level is 'available'";
	else if (call->command->key_step == 2 && (call->op.policy.strong_writes || call->choice.acks == ACKS_ANY))
		why = "it takes no 'any', and is strong in a bucket with strong writes; send a SET for each key";
	else if (!resp_step_is_weak(&step, &call->op.policy))
		why = "here it is strong unless the level is followed by 'any'";
	if (why)
		resp_call_fail(call, RESP_UNSUPPORTED " KV.WITH cannot apply to '%s': %s", call->command->name,
			       why);
	return !why;
}
