/* SPDX-License-Identifier: Apache-2.0 */
/* AUTH and HELLO. */
#include "server/resp/resp_commands.h"

/** The arguments of HELLO, or of AUTH. */
struct greeting {
	bool resp3;
	const struct slice *user, *password, *name; /* NULL: not given */
};

static bool parse_hello(struct resp_call *call, struct greeting *g)
{
	int64_t version = call->session->resp3 ? 3 : 2;
	if (call->argc > 1 && !decimal_parse(call->argv[1], &version))
		resp_call_fail(call, "ERR Protocol version is not an integer or out of range");
	if (version != 2 && version != 3)
		resp_call_fail(call, "NOPROTO unsupported protocol version");
	g->resp3 = version == 3;
	for (uint32_t i = 2; i < call->argc && !call->failed; i++) {
		if (resp_is(call->argv[i], "auth") && i + 2 < call->argc) {
			g->user = &call->argv[++i];
			g->password = &call->argv[++i];
		} else if (resp_is(call->argv[i], "setname") && i + 1 < call->argc) {
			g->name = &call->argv[++i];
		} else {
			resp_call_fail(call, "ERR Syntax error in HELLO option '%.*s'", RESP_QUOTE(call->argv[i]));
		}
	}
	return !call->failed;
}

static void finish_hello(struct resp_call *call, const struct greeting *g)
{
	struct resp_session *s = call->session;
	if (g->name)
		resp_command_set_name(call, *g->name);
	if (call->failed)
		return;
	s->resp3 = g->resp3;
	struct buf *out = resp_out(call);
	resp_reply_map(out, s->resp3, 7);
	resp_reply_text(out, "server");
	resp_reply_text(out, "redis");
	resp_reply_text(out, "version");
	resp_reply_text(out, RESP_REDIS_VERSION);
	resp_reply_text(out, "proto");
	resp_reply_integer(out, s->resp3 ? 3 : 2);
	resp_reply_text(out, "id");
	resp_reply_integer(out, (int64_t)s->id);
	resp_reply_text(out, "mode");
	resp_reply_text(out, "standalone");
	resp_reply_text(out, "role");
	resp_reply_text(out, "master");
	resp_reply_text(out, "modules");
	resp_reply_array(out, 0);
}

static bool log_in(struct resp_call *call, struct slice user)
{
	if (!slice_equal(user, slice_str("default")))
		resp_call_fail(call, "WRONGPASS invalid username-password pair or user is disabled.");
	return !call->failed;
}

void cmd_hello(struct resp_call *call)
{
	struct greeting g = {0};
	if (parse_hello(call, &g) && (!g.user || log_in(call, *g.user)))
		finish_hello(call, &g);
}

void cmd_auth(struct resp_call *call)
{
	if (call->argc > 3)
		resp_call_fail(call, RESP_SYNTAX_ERROR);
	else if (call->argc == 2)
		resp_call_fail(call,
			       "ERR AUTH <password> called without any password configured for the default user. "
			       "Are you sure your configuration is correct?");
	else if (log_in(call, call->argv[1]))
		resp_reply_status(resp_out(call), "OK");
}
