/* SPDX-License-Identifier: Apache-2.0 */
#include "server/api/client_admin.h"

#include "server/access/audit_event.h"
#include "server/shard/client_sweep.h"

struct client_call {
	struct client_sweep sweep;
	uint64_t conn, asker;
	struct audit_line *audit;
	struct buf rows;
	struct msg reply;
};

static bool list_one(struct client_sweep *w, struct client *c, const struct client_row *row)
{
	struct client_call *call = container_of(w, struct client_call, sweep);
	struct msg_clients *page = &call->reply.clients;
	const struct client_row copy = client_row_copy(row, &w->arena);
	buf_append(&call->rows, &copy, sizeof copy);
	page->rows.items = (void *)call->rows.data;
	page->cursor = ++page->rows.count == CLIENT_ROWS_MAX ? c->id : 0;
	return page->cursor == 0;
}

static bool kill_one(struct client_sweep *w, struct client *c, const struct client_row *row)
{
	struct client_call *call = container_of(w, struct client_call, sweep);
	if (c->id != call->asker) {
		conn_close(c->conn);
		call->reply.clients.killed++;
	}
	return true;
}

static void on_done(struct client_sweep *w, bool live)
{
	struct client_call *call = container_of(w, struct client_call, sweep);
	struct conn *c = live ? conn_find(&w->home->conns, call->conn) : NULL;
	audit_kill_ended(call->audit, call->reply.clients.killed);
	if (c)
		conn_send(c, &call->reply);
	if (c && c->state != CONN_DEAD) {
		conn_hold(c, false);
		conn_request_ended(c);
	}
	buf_release(&call->rows);
}

void client_admin_serve(struct shard *shard, struct conn *c, const struct msg *request)
{
	static const char why[] = "say which connections to close: give an ID, an address, a name or a user";
	const struct msg_client_query *q = &request->client_query;
	bool kills = request->opcode == OP_CLIENT_KILL;
	struct audit_line *audit = audit_act(c->caller, request);
	if (kills && q->id == 0 && q->address.size + q->name.size + q->user.size == 0) {
		audit_end(audit, KV_INVALID, slice_str(why));
		conn_send_error(c, request->opcode, request->id, KV_INVALID, "%s", why);
		return;
	}
	struct client_call *call = xcalloc(1, sizeof *call);
	call->sweep.visit = kills ? kill_one : list_one;
	call->sweep.done = on_done;
	call->conn = c->handle;
	call->asker = c->client->id;
	call->audit = audit;
	call->reply.opcode = request->opcode;
	call->reply.reply = true;
	call->reply.id = request->id;
	conn_request_began(c);
	conn_hold(c, true); /* so that a connection has one page in memory at a time */
	client_sweep_start(&call->sweep, shard, q);
}
