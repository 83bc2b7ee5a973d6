/* SPDX-License-Identifier: Apache-2.0 */
/* AUTH and HELLO. */
#include "server/access/login.h"
#include "server/redis/commands/resp_commands.h"
#include "server/redis/session/resp_gate.h"

#define DEFAULT_USER "default" /* of AUTH with a password alone */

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
	resp_reply_text(out, resp_command_version(s));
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

static void on_login(void *owner, uint64_t handle, const struct login_result *result)
{
	struct shard *shard = owner;
	struct conn *c = conn_find(&shard->conns, handle);
	if (!c)
		return;
	struct resp_session *s = c->session;
	struct resp_call *call = s->barrier;
	KV_ASSERT(call && call->pending == 1);
	enum kv_status status = login_finish(&s->caller, result, NULL);
	if (status == KV_OK)
		s->setting_denied = false;
	if (status == KV_DENIED && s->caller.is_private)
		resp_call_fail(call, "WRONGPASS invalid username-password pair or user is disabled.");
	else if (status == KV_DENIED || status == KV_REFUSED)
		resp_call_fail(call, "ERR %s", result->message);
	else if (status != KV_OK)
		resp_call_fail(call, "%s %s", status == KV_NOT_READY ? "LOADING" : "TRYAGAIN", result->message);
	resp_call_resume(call);
}

/** PLAN->finish writes the reply once the login has succeeded. */
static void log_in(struct resp_call *call, struct slice user, struct slice password, const struct resp_plan *plan)
{
	struct resp_session *s = call->session;
	KV_ASSERT(call == s->barrier);
	call->plan = plan;
	resp_call_suspend(call);
	const struct login_reply_to to = {
		.loop = &s->shard->loop, .done = on_login, .owner = s->shard, .handle = s->conn->handle};
	login_start(&s->caller, node_core_catalog(s->shard->node.core), user, password, &to);
}

/** True if USER is what Redis has out of the box: a default user that needs no password. */
static bool is_open_default(const struct resp_call *call, struct slice user)
{
	const struct catalog *catalog = node_core_catalog(call->session->shard->node.core);
	return slice_equal(user, slice_str(DEFAULT_USER)) && catalog && !catalog->auth_enabled &&
	       !catalog_user_named(catalog, user);
}

static void hello_after_login(struct resp_call *call)
{
	struct greeting g = {0};
	if (parse_hello(call, &g))
		finish_hello(call, &g);
}

void cmd_hello(struct resp_call *call)
{
	static const struct resp_plan plan = {.finish = hello_after_login};
	struct greeting g = {0};
	if (!parse_hello(call, &g))
		return;
	if (g.user && !is_open_default(call, *g.user))
		log_in(call, *g.user, *g.password, &plan);
	else if (resp_gate_require(call, PERMIT_USER))
		finish_hello(call, &g);
}

static void reply_ok(struct resp_call *call) { resp_reply_status(resp_out(call), "OK"); }

void cmd_auth(struct resp_call *call)
{
	static const struct resp_plan plan = {.finish = reply_ok};
	struct slice user = call->argc == 2 ? slice_str(DEFAULT_USER) : call->argv[1];
	if (call->argc > 3)
		resp_call_fail(call, RESP_SYNTAX_ERROR);
	else if (!is_open_default(call, user))
		log_in(call, user, call->argv[call->argc - 1], &plan);
	else if (call->argc == 2)
		resp_call_fail(call,
			       "ERR AUTH <password> called without any password configured for the default user. "
			       "Are you sure your configuration is correct?");
	else
		reply_ok(call);
}
