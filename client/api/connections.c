/* SPDX-License-Identifier: Apache-2.0 */
/* Listing and closing the connections of a node's clients. */
#include <kv/admin.h>

#include "client/api/admin.h"
#include "client/model/options.h"

struct connections_listing {
	struct kv_connections out;
	struct buf pointers;
	struct arena arena; /* holds what they point to */
};

static struct slice text_in(const char *text) { return slice_str(text ? text : ""); }

static enum kv_status make_query(const char *target, const struct kv_connection_filter *given,
				 struct msg_client_query *ret, struct kv_error *err)
{
	struct kv_connection_filter f = {0};
	enum kv_status status = given ? options_copy(given, &f, sizeof f, err) : KV_OK;
	if (status != KV_OK)
		return status;
	if (!target)
		return client_error(err, KV_INVALID, "each node has its own connections; name one as the target");
	*ret = (struct msg_client_query){
		.id = f.id, .address = text_in(f.address), .name = text_in(f.name), .user = text_in(f.user)};
	if (MAX(ret->address.size, ret->user.size) > CLIENT_TEXT_SIZE_MAX || ret->name.size > CLIENT_NAME_SIZE_MAX)
		return client_error(err, KV_INVALID, "an address or a user has at most %u bytes, and a name %u",
				    CLIENT_TEXT_SIZE_MAX, CLIENT_NAME_SIZE_MAX);
	return KV_OK;
}

static const char *text_out(struct connections_listing *l, struct slice text)
{
	char *copy = arena_alloc(&l->arena, text.size + 1);
	if (copy)
		call_copy_text(copy, text.size + 1, text);
	return copy;
}

/** False: out of memory. */
static bool add_row(struct connections_listing *l, const struct client_row *row)
{
	struct kv_connection *c = arena_alloc(&l->arena, sizeof *c);
	if (!c || !buf_try_reserve(&l->pointers, sizeof(struct kv_connection *)))
		return false;
	*c = (struct kv_connection){.id = row->id,
				    .port = row->redis ? "redis" : "native",
				    .address = text_out(l, row->address),
				    .name = text_out(l, row->name),
				    .user = text_out(l, row->user),
				    .command = text_out(l, row->command),
				    .age_ms = row->age_ms,
				    .idle_ms = row->idle_ms,
				    .requests = row->requests,
				    .rate = row->rate};
	buf_append(&l->pointers, &c, sizeof(struct kv_connection *));
	l->out.connections = (void *)l->pointers.data;
	l->out.count++;
	return c->address && c->name && c->user && c->command;
}

static enum kv_status ask(struct kv_client *client, struct call *call, uint16_t opcode, const char *target,
			  const struct msg_client_query *query, unsigned timeout_ms, struct kv_error *err)
{
	enum retry_safety safety = opcode == OP_CLIENT_KILL ? RETRY_ONCE : RETRY_READ;
	enum kv_status status = admin_call_init(client, call, opcode, safety, target, timeout_ms, err);
	if (status != KV_OK)
		return status;
	call->request.msg.client_query = *query;
	return call_run(client, call, err);
}

enum kv_status kv_connections_get(struct kv_client *client, const char *target,
				  const struct kv_connection_filter *filter, unsigned timeout_ms,
				  struct kv_connections **ret_connections, struct kv_error *err)
{
	struct msg_client_query query = {0};
	enum kv_status status = make_query(target, filter, &query, err);
	if (status != KV_OK)
		return status;
	struct connections_listing *l = xcalloc(1, sizeof *l);
	l->arena = ARENA_INIT(SIZE_MAX / 4);
	do {
		struct call call;
		status = ask(client, &call, OP_CLIENT_LIST, target, &query, timeout_ms, err);
		if (status != KV_OK)
			break;
		const struct msg_clients *page = &call.request.reply->msg.clients;
		for (uint32_t i = 0; status == KV_OK && i < page->rows.count; i++)
			status = add_row(l, &page->rows.items[i]) ? KV_OK : client_no_memory(err);
		query.cursor = page->cursor;
		reply_unref(call.request.reply);
	} while (status == KV_OK && query.cursor != 0);
	if (status == KV_OK)
		*ret_connections = &l->out;
	else
		kv_connections_free(&l->out);
	return status;
}

void kv_connections_free(struct kv_connections *connections)
{
	struct connections_listing *l = (struct connections_listing *)connections;
	if (!l)
		return;
	buf_release(&l->pointers);
	arena_release(&l->arena);
	free(l);
}

enum kv_status kv_connections_kill(struct kv_client *client, const char *target,
				   const struct kv_connection_filter *filter, unsigned timeout_ms,
				   uint64_t *ret_count, struct kv_error *err)
{
	struct msg_client_query query = {0};
	struct call call;
	enum kv_status status = make_query(target, filter, &query, err);
	if (status == KV_OK)
		status = ask(client, &call, OP_CLIENT_KILL, target, &query, timeout_ms, err);
	if (status != KV_OK)
		return status;
	*ret_count = call.request.reply->msg.clients.killed;
	reply_unref(call.request.reply);
	return KV_OK;
}
