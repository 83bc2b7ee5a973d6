/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/program/resp_asked.h"

#include "server/redis/session/resp_gate.h"

static bool is_for_scripts(const struct resp_command *row)
{
	return resp_command_has_keys(row) ? !(row->flags & (RESP_WATCHES | RESP_SCRIPT))
					  : row->flags & RESP_IN_SCRIPT;
}

/** Fails COMMAND, with the words of Valkey, unless a script may call it. */
static void check_for_script(struct resp_call *command, bool read_only)
{
	const struct resp_command *row = command->command;
	const char *why = row ? NULL : command->session->shard->server->resp->table.why_missing(command->argv[0]);
	if (why)
		resp_call_fail(command,
			       RESP_UNSUPPORTED " This command is not allowed from script: kvd lacks '%.*s'; %s",
			       RESP_QUOTE(command->argv[0]), why);
	else if (!row)
		resp_call_fail(command, "ERR Unknown command called from script");
	else if (!resp_command_allows(row, command->argc))
		resp_call_fail(command, "ERR Wrong number of args calling command from script");
	else if ((row->flags & RESP_ALL_KEYS) && !is_for_scripts(row))
		resp_call_fail(command,
			       RESP_UNSUPPORTED " kvd cannot run '%s' in a script, because it uses all keys",
			       row->name);
	else if (!is_for_scripts(row))
		resp_call_fail(command, "ERR This Valkey command is not allowed from script");
	else if (read_only && (row->flags & RESP_WRITE))
		resp_call_fail(command, "ERR Write commands are not allowed from read-only scripts.");
}

static void describe(struct resp_call *call)
{
	if ((call->command->flags & (RESP_READ | RESP_WRITE)) && !resp_bucket_resolve(call->session))
		resp_call_fail(call, "TRYAGAIN database 0 does not exist yet; use it once outside a script");
	else
		resp_steps_describe(call);
}

/** redis.acl_check_cmd. The functions that it calls only describe or rehearse. */
static void answer_check(struct resp_call *call)
{
	const struct resp_command *row = call->command;
	if (!row) {
		resp_call_fail(call, "ERR Invalid command passed to server.acl_check_cmd()");
		return;
	}
	call->bucket = call->session->bucket.number;
	if (resp_command_allows(row, call->argc) && is_for_scripts(row) && (row->flags & (RESP_READ | RESP_WRITE)))
		describe(call);
	if (!call->failed)
		resp_gate_permits(call);
	bool is_denied = resp_call_is_denied(call);
	call->op.events = NULL;
	buf_clear(&call->parts);
	call->rehearsal = false;
	buf_clear(&call->reply);
	resp_reply_integer(&call->reply, !is_denied);
}

struct resp_call *resp_asked_call(struct resp_session *s, const struct script_command *asked, struct ilist *list)
{
	struct resp_call *call = resp_call_of(s, asked->argv, asked->argc, list);
	call->begun = true; /* its program pays */
	call->rehearsal = call->command && (call->command->flags & RESP_PUBLISHES);
	if (asked->check_only) {
		answer_check(call);
		return call;
	}
	check_for_script(call, asked->read_only);
	if (!call->failed)
		describe(call);
	return call;
}
