/* SPDX-License-Identifier: Apache-2.0 */
/* CLIENT INFO, LIST and KILL: the Redis connections among the node's clients (server/shard/clients.h). */
#include <inttypes.h>

#include "base/clock.h"
#include "server/access/audit_event.h"
#include "server/access/check.h"
#include "server/resp/commands/resp_commands.h"
#include "server/resp/session/resp_gate.h"
#include "server/shard/client_sweep.h"

#define TEXT(slice) (int)(slice).size, (const char *)(slice).data

static struct slice user_of(const struct client_row *row)
{
	return row->user.size > 0 ? row->user : slice_str("default");
}

static const char *format_local(const struct conn *c, char text[ADDRESS_TEXT_SIZE])
{
	struct address local = {.size = sizeof local.storage};
	if (getsockname(c->transport.fd, (struct sockaddr *)&local.storage, &local.size) != 0)
		return "unknown";
	address_format(&local, text);
	return text;
}

/** Only fields of Redis 7.0, because some libraries fail on others in CLIENT INFO. */
static void describe(const struct resp_session *s, const struct client_row *row, struct buf *text)
{
	const struct resp_call *first = resp_call_at(ilist_first(&s->calls));
	const char *flags = s->notify.active > 0 ? "P" : s->in_multi ? "x" : first && first->block ? "b" : "N";
	struct slice user = user_of(row), command = row->command.size > 0 ? row->command : slice_str("NULL");
	char local[ADDRESS_TEXT_SIZE];
	buf_printf(text, "id=%" PRIu64 " addr=%.*s laddr=%s name=%.*s", row->id, TEXT(row->address),
		   format_local(s->conn, local), TEXT(row->name));
	buf_printf(text, " age=%" PRIu64 " idle=%" PRIu64, row->age_ms / 1000, row->idle_ms / 1000);
	buf_printf(text, " flags=%s db=%u omem=%zu cmd=%.*s user=%.*s resp=%d", flags, s->bucket.database,
		   conn_unsent_size(s->conn), TEXT(command), TEXT(user), s->resp3 ? 3 : 2);
}

void resp_client_info(struct resp_call *call)
{
	const struct resp_session *s = call->session;
	const struct client_row row = client_describe(s->shard, s->conn->client, clock_mono_us());
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	describe(s, &row, &text);
	buf_append_u8(&text, '\n');
	resp_reply_verbatim(resp_out(call), s->resp3, buf_slice(&text));
}

/* ---- Choosing connections ---- */

enum { TYPE_NORMAL = 1, TYPE_PUBSUB = 2 };

/** It holds nothing of the call, whose connection may close meanwhile. */
struct selection {
	struct client_sweep sweep;
	uint64_t conn, asker;
	struct buf text;
	struct audit_line *audit;
	uint64_t killed;
	bool skips_asker, kills_asker;
	unsigned excluded; /* set of TYPE_x */
	int64_t age_min_s;
	char user[CLIENT_TEXT_SIZE_MAX + 1], local[CLIENT_TEXT_SIZE_MAX + 1]; /* empty: any */
	uint32_t id_count;                                                    /* 0: any ID */
	int64_t ids[];                                                        /* sorted */
};

static int compare_ids(const void *a, const void *b)
{
	const int64_t *x = a, *y = b;
	return (*x > *y) - (*x < *y);
}

static bool is_selected(const struct selection *l, const struct client *c, const struct client_row *row)
{
	const struct resp_session *s = c->conn->session;
	int64_t id = (int64_t)c->id;
	char local[ADDRESS_TEXT_SIZE];
	return c->redis && !(l->excluded & (s->notify.active > 0 ? TYPE_PUBSUB : TYPE_NORMAL)) &&
	       (int64_t)(row->age_ms / 1000) >= l->age_min_s &&
	       (l->user[0] == '\0' || slice_equal(user_of(row), slice_str(l->user))) &&
	       (l->local[0] == '\0' || strcmp(l->local, format_local(c->conn, local)) == 0) &&
	       (l->id_count == 0 || bsearch(&id, l->ids, l->id_count, sizeof id, compare_ids));
}

static void take_type(struct resp_call *call, struct selection *l, struct slice type)
{
	if (resp_is(type, "normal"))
		l->excluded = TYPE_PUBSUB;
	else if (resp_is(type, "pubsub"))
		l->excluded = TYPE_NORMAL;
	else if (resp_is(type, "master") || resp_is(type, "replica") || resp_is(type, "slave"))
		l->excluded = TYPE_NORMAL | TYPE_PUBSUB;
	else
		resp_call_fail(call, "ERR Unknown client type; expected normal, pubsub, master or replica");
}

static void start(struct resp_call *call, struct selection *l, const struct msg_client_query *query)
{
	static const struct resp_plan plan = {0};
	struct resp_session *s = call->session;
	KV_ASSERT(call == s->barrier);
	l->conn = s->conn->handle;
	l->asker = s->id;
	call->plan = &plan;
	resp_call_suspend(call);
	client_sweep_start(&l->sweep, s->shard, query);
}

/** NULL if its connection has closed. */
static struct resp_call *call_of(const struct selection *l, bool live)
{
	struct conn *c = live ? conn_find(&l->sweep.home->conns, l->conn) : NULL;
	return c ? ((struct resp_session *)c->session)->barrier : NULL;
}

/* ---- LIST ---- */

static bool list_one(struct client_sweep *w, struct client *c, const struct client_row *row)
{
	struct selection *l = container_of(w, struct selection, sweep);
	if (is_selected(l, c, row)) {
		describe(c->conn->session, row, &l->text);
		buf_printf(&l->text, " tot-cmds=%" PRIu64 "\n", row->requests);
	}
	return true;
}

static void on_listed(struct client_sweep *w, bool live)
{
	struct selection *l = container_of(w, struct selection, sweep);
	struct resp_call *call = call_of(l, live);
	if (call) {
		resp_reply_verbatim(resp_out(call), call->session->resp3, buf_slice(&l->text));
		resp_call_resume(call);
	}
	buf_release(&l->text);
}

void resp_client_list(struct resp_call *call)
{
	struct resp_session *s = call->session;
	CLEANUP(free_ptr) struct selection *l = xcalloc(1, sizeof *l + call->argc * sizeof *l->ids);
	if (call->argc == 4 && resp_is(call->argv[2], "type")) {
		take_type(call, l, call->argv[3]);
	} else if (call->argc >= 4 && resp_is(call->argv[2], "id")) {
		for (uint32_t i = 3; i < call->argc; i++) {
			if (!decimal_parse(call->argv[i], &l->ids[l->id_count++]))
				resp_call_fail(call, "ERR Invalid client ID");
		}
		qsort(l->ids, l->id_count, sizeof *l->ids, compare_ids);
	} else if (call->argc > 2) {
		resp_call_fail(call, RESP_SYNTAX_ERROR);
	}
	if (call->queued)
		resp_call_fail(call, RESP_UNSUPPORTED " kvd cannot run CLIENT LIST in a transaction");
	if (call->failed)
		return;
	bool sees_all = access_has(&s->caller, node_core_catalog(s->shard->node.core), PERMIT_MONITOR);
	KV_ASSERT(sees_all || s->caller.name[0] != '\0'); /* the command needs a login */
	l->sweep.visit = list_one;
	l->sweep.done = on_listed;
	start(call, TAKE_PTR(l), &(struct msg_client_query){.user = slice_str(sees_all ? "" : s->caller.name)});
}

/* ---- KILL ---- */

static bool kill_one(struct client_sweep *w, struct client *c, const struct client_row *row)
{
	struct selection *l = container_of(w, struct selection, sweep);
	if (!is_selected(l, c, row) || (c->id == l->asker && l->skips_asker))
		return true;
	l->killed++;
	if (c->id == l->asker)
		l->kills_asker = true;
	else
		conn_close(c->conn);
	return true;
}

/** CLIENT KILL host:port has other replies, and does not skip its own connection. */
static bool is_old_form(const struct resp_call *call) { return call->argc == 3; }

static void on_killed(struct client_sweep *w, bool live)
{
	struct selection *l = container_of(w, struct selection, sweep);
	struct resp_call *call = call_of(l, live);
	audit_kill_ended(l->audit, l->killed);
	if (!call)
		return;
	if (!is_old_form(call))
		resp_reply_integer(resp_out(call), (int64_t)l->killed);
	else if (l->killed > 0)
		resp_reply_status(resp_out(call), "OK");
	else
		resp_call_fail(call, "ERR No such client");
	call->session->closing |= l->kills_asker;
	resp_call_resume(call);
}

/** A sweep would take a host alone for all of its connections, which Redis does not. */
static bool has_port(struct slice address)
{
	char host[ADDRESS_SIZE_MAX];
	uint16_t port;
	return address_split(address, host, &port);
}

static void take_filter(struct resp_call *call, struct selection *l, struct msg_client_query *q, struct slice name,
			struct slice value)
{
	int64_t number = 0;
	bool is_positive = decimal_parse(value, &number) && number > 0;
	/* An empty text would match every connection. */
	bool is_text =
		value.size > 0 && value.size <= CLIENT_TEXT_SIZE_MAX && !memchr(value.data, '\0', value.size);
	if (resp_is(name, "id") && is_positive)
		q->id = (uint64_t)number;
	else if (resp_is(name, "id"))
		resp_call_fail(call, "ERR client-id should be greater than 0");
	else if (resp_is(name, "maxage") && is_positive)
		l->age_min_s = number;
	else if (resp_is(name, "type"))
		take_type(call, l, value);
	else if (resp_is(name, "skipme") && (resp_is(value, "yes") || resp_is(value, "no")))
		l->skips_asker = resp_is(value, "yes");
	else if (resp_is(name, "addr") && is_text && has_port(value))
		q->address = value;
	else if (resp_is(name, "laddr") && is_text)
		snprintf(l->local, sizeof l->local, "%.*s", TEXT(value));
	else if (resp_is(name, "user") && is_text)
		snprintf(l->user, sizeof l->user, "%.*s", TEXT(value));
	else
		resp_call_fail(call, RESP_SYNTAX_ERROR);
}

void resp_client_kill(struct resp_call *call)
{
	CLEANUP(free_ptr) struct selection *l = xcalloc(1, sizeof *l);
	struct msg_client_query query = {0};
	l->skips_asker = !is_old_form(call);
	if (is_old_form(call))
		take_filter(call, l, &query, slice_str("addr"), call->argv[2]);
	else if (call->argc % 2 != 0)
		resp_call_fail(call, RESP_SYNTAX_ERROR);
	for (uint32_t i = 2; i + 1 < call->argc; i += 2)
		take_filter(call, l, &query, call->argv[i], call->argv[i + 1]);
	if (call->queued)
		resp_call_fail(call, RESP_UNSUPPORTED " kvd cannot run CLIENT KILL in a transaction");
	if (call->failed || !resp_gate_admit_act(call))
		return;
	struct msg act = {.opcode = OP_CLIENT_KILL, .client_query = query};
	act.client_query.user = slice_str(l->user);
	l->audit = audit_act(&call->session->caller, &act);
	l->sweep.visit = kill_one;
	l->sweep.done = on_killed;
	start(call, TAKE_PTR(l), &query);
}
