/* SPDX-License-Identifier: Apache-2.0 */
/* CLIENT, and the subcommands that change the own connection. */
#include "server/redis/commands/resp_commands.h"

static void set_replies(struct resp_call *call, struct slice mode)
{
	struct resp_session *s = call->session;
	if (call->queued) {
		resp_call_fail(call, RESP_UNSUPPORTED " kvd cannot run CLIENT REPLY in a transaction");
	} else if (resp_is(mode, "on")) {
		s->replies = REPLIES_ON;
		call->muted = false;
		resp_reply_status(resp_out(call), "OK");
	} else if (resp_is(mode, "off")) {
		s->replies = REPLIES_OFF;
	} else if (resp_is(mode, "skip")) {
		s->replies = s->replies == REPLIES_OFF ? REPLIES_OFF : REPLIES_SKIP;
	} else {
		resp_call_fail(call, RESP_SYNTAX_ERROR);
	}
}

/** These switches have no effect: kvd records no reads, and its limits on memory exempt no client. */
static void check_switch(struct resp_call *call)
{
	if (resp_is(call->argv[2], "on") || resp_is(call->argv[2], "off"))
		resp_reply_status(resp_out(call), "OK");
	else
		resp_call_fail(call, RESP_SYNTAX_ERROR);
}

void cmd_client(struct resp_call *call)
{
	static const struct resp_subcommand subcommands[] = {{"setname", 3, 3},
							     {"getname", 2, 2},
							     {"id", 2, 2},
							     {"info", 2, 2},
							     {"setinfo", 4, 4},
							     {"reply", 3, 3},
							     {"no-evict", 3, 3},
							     {"no-touch", 3, 3},
							     {"capa", 3, RESP_KEYLESS_ARGS_MAX},
							     {"tracking", 3, RESP_KEYLESS_ARGS_MAX},
							     {"caching", 3, 3},
							     {"getredir", 2, 2},
							     {"trackinginfo", 2, 2},
							     {"list", 2, RESP_KEYLESS_ARGS_MAX},
							     {"kill", 3, RESP_KEYLESS_ARGS_MAX},
							     {NULL, 0, 0}};
	struct resp_session *s = call->session;
	if (!resp_command_check_sub(call, subcommands))
		return;
	struct slice sub = call->argv[1];
	if (resp_is(sub, "setname")) {
		resp_command_set_name(call, call->argv[2]);
		if (!call->failed)
			resp_reply_status(resp_out(call), "OK");
	} else if (resp_is(sub, "getname") && s->conn->client->name.size == 0) {
		resp_reply_null(resp_out(call), s->resp3);
	} else if (resp_is(sub, "getname")) {
		resp_reply_bulk(resp_out(call), buf_slice(&s->conn->client->name));
	} else if (resp_is(sub, "id")) {
		resp_reply_integer(resp_out(call), (int64_t)s->id);
	} else if (resp_is(sub, "info")) {
		resp_client_info(call);
	} else if (resp_is(sub, "list")) {
		resp_client_list(call);
	} else if (resp_is(sub, "kill")) {
		resp_client_kill(call);
	} else if (resp_is(sub, "tracking")) {
		resp_client_tracking(call);
	} else if (resp_is(sub, "caching")) {
		resp_client_caching(call);
	} else if (resp_is(sub, "getredir")) {
		resp_client_getredir(call);
	} else if (resp_is(sub, "trackinginfo")) {
		resp_client_trackinginfo(call);
	} else if (resp_is(sub, "reply")) {
		set_replies(call, call->argv[2]);
	} else if (resp_is(sub, "no-evict") || resp_is(sub, "no-touch")) {
		check_switch(call);
	} else {
		/* SETINFO and CAPA: nothing shows the name of a client's library, and no client is redirected. */
		resp_reply_status(resp_out(call), "OK");
	}
}

void resp_command_set_name(struct resp_call *call, struct slice name)
{
	for (size_t i = 0; i < name.size; i++) {
		if (name.data[i] < '!' || name.data[i] > '~')
			resp_call_fail(call,
				       "ERR Client names cannot contain spaces, newlines or special characters.");
	}
	if (name.size > CLIENT_NAME_SIZE_MAX)
		resp_call_fail(call, "ERR a client name may have at most %u bytes", CLIENT_NAME_SIZE_MAX);
	if (!call->failed)
		client_set_name(call->session->conn->client, name);
}
