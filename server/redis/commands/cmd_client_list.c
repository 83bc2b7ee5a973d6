/* SPDX-License-Identifier: Apache-2.0 */
/*
 * CLIENT INFO, LIST and KILL: the Redis connections among the clients (server/shard/clients.h).
 *
 * An application takes the cluster for one server, and its workers connect to different nodes. So a node first sweeps its own
 * clients, and then has the others run the same words. That holds for LIST, for a KILL of a user, and for one whose ID or address it has
 * not found.
 */
#include <inttypes.h>

#include "base/clock.h"
#include "server/access/audit_event.h"
#include "server/access/check.h"
#include "server/redis/commands/resp_commands.h"
#include "server/redis/session/resp_channel.h"
#include "server/redis/session/resp_gate.h"
#include "server/redis/session/resp_tracking.h"
#include "server/redis/syntax/resp_classes.h"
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

enum { FLAGS_SIZE = 8 };

static void format_flags(const struct resp_session *s, char ret[FLAGS_SIZE])
{
	const struct resp_call *first = resp_call_at(ilist_first(&s->calls));
	const struct resp_tracking *t = resp_tracking_is_on(s) ? s->tracking : NULL;
	size_t count = 0;
	if (s->notify.active > 0)
		ret[count++] = 'P';
	else if (s->in_multi)
		ret[count++] = 'x';
	else if (first && first->block)
		ret[count++] = 'b';

	if (t)
		ret[count++] = 't';
	if (t && t->is_redirect_broken)
		ret[count++] = 'R';
	if (t && t->mode.bcast)
		ret[count++] = 'B';

	if (count == 0)
		ret[count++] = 'N';
	ret[count] = '\0';
}

/** Only fields of Redis 7.0, because some libraries fail on others in CLIENT INFO. */
static void describe(const struct resp_session *s, const struct client_row *row, struct buf *text)
{
	char flags[FLAGS_SIZE];
	format_flags(s, flags);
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
struct client_list_selection {
	struct client_sweep sweep;
	uint64_t conn, asker; /* if a client of this node asks: its handle and its ID */
	node_id from;         /* if another node does */
	uint64_t message_id;  /* the same */
	struct buf text;
	struct audit_line *audit;
	uint64_t killed;
	bool skips_asker, kills_asker;
	bool names_connections; /* by an ID or an address */
	unsigned excluded;      /* set of TYPE_x */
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

static bool is_selected(const struct client_list_selection *l, const struct client *c, const struct client_row *row)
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

static bool list_one(struct client_sweep *w, struct client *c, const struct client_row *row)
{
	struct client_list_selection *l = container_of(w, struct client_list_selection, sweep);
	if (is_selected(l, c, row)) {
		describe(c->conn->session, row, &l->text);
		buf_printf(&l->text, " tot-cmds=%" PRIu64 "\n", row->requests);
	}
	return true;
}

static bool kill_one(struct client_sweep *w, struct client *c, const struct client_row *row)
{
	struct client_list_selection *l = container_of(w, struct client_list_selection, sweep);
	if (!is_selected(l, c, row) || (c->id == l->asker && l->skips_asker))
		return true;
	l->killed++;
	if (c->id == l->asker)
		l->kills_asker = true;
	else
		conn_close(c->conn);
	return true;
}

/* ---- Arguments. These functions return an error in static storage, or NULL ---- */

/** CLIENT KILL host:port has other replies, and does not skip its own connection. */
enum { OLD_KILL_ARGC = 3 };

static const char *parse_type(struct client_list_selection *l, struct slice type)
{
	if (resp_is(type, "normal"))
		l->excluded = TYPE_PUBSUB;
	else if (resp_is(type, "pubsub"))
		l->excluded = TYPE_NORMAL;
	else if (resp_is(type, "master") || resp_is(type, "replica") || resp_is(type, "slave"))
		l->excluded = TYPE_NORMAL | TYPE_PUBSUB;
	else
		return "ERR Unknown client type; expected normal, pubsub, master or replica";
	return NULL;
}

/** L has room for ARGC IDs. */
static const char *parse_list(struct client_list_selection *l, uint32_t argc, const struct slice *argv)
{
	l->sweep.visit = list_one;
	if (argc == 4 && resp_is(argv[2], "type"))
		return parse_type(l, argv[3]);
	if (argc < 4 || !resp_is(argv[2], "id"))
		return argc == 2 ? NULL : RESP_SYNTAX_ERROR;
	for (uint32_t i = 3; i < argc; i++) {
		if (!decimal_parse(argv[i], &l->ids[l->id_count++]))
			return "ERR Invalid client ID";
	}
	qsort(l->ids, l->id_count, sizeof *l->ids, compare_ids);
	return NULL;
}

/** A sweep would take a host alone for all of its connections, which Redis does not. */
static bool has_port(struct slice address)
{
	char host[ADDRESS_SIZE_MAX];
	uint16_t port;
	return address_split(address, host, &port);
}

static const char *parse_filter(struct client_list_selection *l, struct msg_client_query *q, struct slice name,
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
		return "ERR client-id should be greater than 0";
	else if (resp_is(name, "maxage") && is_positive)
		l->age_min_s = number;
	else if (resp_is(name, "type"))
		return parse_type(l, value);
	else if (resp_is(name, "skipme") && (resp_is(value, "yes") || resp_is(value, "no")))
		l->skips_asker = resp_is(value, "yes");
	else if (resp_is(name, "addr") && is_text && has_port(value))
		q->address = value;
	else if (resp_is(name, "laddr") && is_text)
		snprintf(l->local, sizeof l->local, "%.*s", TEXT(value));
	else if (resp_is(name, "user") && is_text)
		snprintf(l->user, sizeof l->user, "%.*s", TEXT(value));
	else
		return RESP_SYNTAX_ERROR;
	return NULL;
}

static const char *parse_kill(struct client_list_selection *l, struct msg_client_query *q, uint32_t argc,
			      const struct slice *argv)
{
	const char *error = NULL;
	l->sweep.visit = kill_one;
	l->skips_asker = argc != OLD_KILL_ARGC;
	if (argc == OLD_KILL_ARGC)
		error = parse_filter(l, q, slice_str("addr"), argv[2]);
	else if (argc % 2 != 0)
		error = RESP_SYNTAX_ERROR;
	for (uint32_t i = 2; !error && i + 1 < argc; i += 2)
		error = parse_filter(l, q, argv[i], argv[i + 1]);
	l->names_connections = q->id != 0 || q->address.size > 0;
	return error;
}

/* ---- For another node ---- */

/* NOLINTNEXTLINE(misc-redundant-expression): they may be equal */
_Static_assert(RESP_LIST_SIZE_MAX <= VALUE_SIZE_MAX, "a node's lines fit in one message");

static void on_served(struct client_sweep *w, bool live)
{
	struct client_list_selection *l = container_of(w, struct client_list_selection, sweep);
	struct msg reply = {.opcode = OP_REDIS_CLIENTS, .reply = true, .id = l->message_id};
	reply.channel = (struct msg_channel){.count = l->killed, .truncated = l->text.size > RESP_LIST_SIZE_MAX};
	if (!reply.channel.truncated)
		reply.channel.value = buf_slice(&l->text);
	if (live && node_core_has(w->home->node.core, l->from))
		peer_send(&w->home->peers, l->from, &reply);
	buf_release(&l->text);
}

/* The sender has checked the words, so a message with others is dropped. */
void resp_client_serve(struct shard *s, node_id from, const struct msg *m)
{
	CLEANUP(buf_release) struct buf words = BUF_INIT;
	struct reader in = reader_of(m->channel.value);
	uint32_t argc = 0;
	for (struct topic_row row; argc < RESP_KEYLESS_ARGS_MAX && topic_row_take(&in, &row); argc++)
		buf_append(&words, &row.name, sizeof row.name);
	const struct slice *argv = (const void *)words.data;
	if (argc == 4 && resp_is(argv[0], "config")) {
		uint32_t classes;
		if (resp_classes_parse(argv[3], &classes))
			resp_notify_configure(s->server, classes);
		peer_send(&s->peers, from, &(struct msg){.opcode = m->opcode, .reply = true, .id = m->id});
		return;
	}
	CLEANUP(free_ptr) struct client_list_selection *l = xcalloc(1, sizeof *l + argc * sizeof *l->ids);
	struct msg_client_query query = {.user = m->channel.name};
	bool kills = argc >= OLD_KILL_ARGC && resp_is(argv[1], "kill");
	if (kills ? parse_kill(l, &query, argc, argv) : parse_list(l, argc, argv))
		return;
	l->from = from;
	l->message_id = m->id;
	l->sweep.done = on_served;
	client_sweep_start(&TAKE_PTR(l)->sweep, s, &query);
}

/* ---- For a client ---- */

static void start(struct resp_call *call, struct client_list_selection *l, const struct resp_plan *plan,
		  const struct msg_client_query *query)
{
	struct resp_session *s = call->session;
	KV_ASSERT(call == s->barrier);
	l->conn = s->conn->handle;
	l->asker = s->id;
	call->plan = plan;
	resp_call_suspend(call);
	client_sweep_start(&l->sweep, s->shard, query);
}

/** NULL if its connection has closed. */
static struct resp_call *call_of(const struct client_list_selection *l, bool live)
{
	struct conn *c = live ? conn_find(&l->sweep.home->conns, l->conn) : NULL;
	return c ? ((struct resp_session *)c->session)->barrier : NULL;
}

/* The call collects the lines in `operand`, and the closed connections in `tally`. A node that is cut off has only its own. */
static void on_others(struct channel_request *r)
{
	struct resp_call *call = r->asker.owner;
	buf_append_slice(&call->operand, buf_slice(&r->rows));
	call->tally += (int64_t)r->count;
	if (r->truncated)
		resp_call_fail(call,
			       RESP_TOO_LARGE
			       " the list exceeds %u MiB; give a TYPE or IDs, or use 'kvctl client ls'",
			       RESP_LIST_SIZE_MAX >> 20);
	resp_call_resume(call);
}

static void ask_others(struct resp_call *call, struct slice user)
{
	CLEANUP(buf_release) struct buf words = BUF_INIT;
	for (uint32_t i = 0; i < call->argc; i++)
		topic_row_put(&words, call->argv[i], 0);
	resp_channel_ask(call, OP_REDIS_CLIENTS, &(struct msg_channel){.name = user, .value = buf_slice(&words)},
			 on_others);
}

static void on_listed(struct client_sweep *w, bool live)
{
	struct client_list_selection *l = container_of(w, struct client_list_selection, sweep);
	struct resp_call *call = call_of(l, live);
	if (call) {
		buf_append_slice(&call->operand, buf_slice(&l->text));
		ask_others(call, slice_str(l->user));
		resp_call_resume(call);
	}
	buf_release(&l->text);
}

static void reply_list(struct resp_call *call)
{
	resp_reply_verbatim(resp_out(call), call->session->resp3, buf_slice(&call->operand));
	buf_release(&call->operand);
}

void resp_client_list(struct resp_call *call)
{
	static const struct resp_plan plan = {.finish = reply_list};
	struct resp_session *s = call->session;
	CLEANUP(free_ptr) struct client_list_selection *l = xcalloc(1, sizeof *l + call->argc * sizeof *l->ids);
	const char *error = parse_list(l, call->argc, call->argv);
	if (error || call->queued) {
		resp_call_fail(call, "%s",
			       error ? error : RESP_UNSUPPORTED " kvd cannot run CLIENT LIST in a transaction");
		return;
	}
	bool sees_all = access_has(&s->caller, node_core_catalog(s->shard->node.core), PERMIT_MONITOR);
	KV_ASSERT(sees_all || s->caller.name[0] != '\0'); /* the command needs a login */
	snprintf(l->user, sizeof l->user, "%s", sees_all ? "" : s->caller.name);
	const struct msg_client_query query = {.user = slice_str(l->user)};
	l->sweep.done = on_listed;
	start(call, TAKE_PTR(l), &plan, &query);
}

static void on_killed(struct client_sweep *w, bool live)
{
	struct client_list_selection *l = container_of(w, struct client_list_selection, sweep);
	struct resp_call *call = call_of(l, live);
	if (!call) {
		audit_kill_ended(l->audit, l->killed);
		return;
	}
	call->audit = l->audit;
	call->tally = (int64_t)l->killed;
	call->session->closing |= l->kills_asker;
	if (l->names_connections ? l->killed == 0 : l->user[0] != '\0')
		ask_others(call, /* user= */ slice_str(""));
	resp_call_resume(call);
}

static void reply_killed(struct resp_call *call)
{
	audit_kill_ended(TAKE_PTR(call->audit), (uint64_t)call->tally);
	if (call->argc != OLD_KILL_ARGC)
		resp_reply_integer(resp_out(call), call->tally);
	else if (call->tally > 0)
		resp_reply_status(resp_out(call), "OK");
	else
		resp_call_fail(call, "ERR No such client");
}

void resp_client_kill(struct resp_call *call)
{
	static const struct resp_plan plan = {.finish = reply_killed};
	CLEANUP(free_ptr) struct client_list_selection *l = xcalloc(1, sizeof *l);
	struct msg_client_query query = {0};
	const char *error = parse_kill(l, &query, call->argc, call->argv);
	if (error || call->queued)
		resp_call_fail(call, "%s",
			       error ? error : RESP_UNSUPPORTED " kvd cannot run CLIENT KILL in a transaction");
	if (call->failed || !resp_gate_admit_act(call))
		return;
	struct msg act = {.opcode = OP_CLIENT_KILL, .client_query = query};
	act.client_query.user = slice_str(l->user);
	l->audit = audit_act(&call->session->caller, &act);
	l->sweep.done = on_killed;
	start(call, TAKE_PTR(l), &plan, &query);
}
