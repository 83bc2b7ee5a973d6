/* SPDX-License-Identifier: Apache-2.0 */
/* CLIENT. Only a shard's thread may read its sessions, so LIST sends one item around all shards of the node. */
#include <inttypes.h>

#include "base/clock.h"
#include "server/resp/commands/resp_commands.h"

static void describe(struct resp_session *s, struct buf *text)
{
	const struct resp_call *first = resp_call_at(ilist_first(&s->calls));
	const char *flags = s->notify.active > 0 ? "P" : s->in_multi ? "x" : first && first->block ? "b" : "N";
	/* The name in a certificate may be any text, so only that of a user is shown. */
	bool is_user = caller_user(&s->caller, node_core_catalog(s->shard->node.core)) != NULL;
	buf_printf(text, "id=%" PRIu64 " addr=%s name=%s age=%" PRIu64 " flags=%s db=%u user=%s resp=%d\n", s->id,
		   s->caller.address, buf_cstr(&s->name),
		   (uint64_t)((clock_mono_us() - s->opened_us) / USEC_PER_SEC), flags, s->bucket.database,
		   is_user ? s->caller.name : "default", s->resp3 ? 3 : 2);
}

static void reply_client_info(struct resp_call *call)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	describe(call->session, &text);
	resp_reply_verbatim(resp_out(call), call->session->resp3, buf_slice(&text));
}

/** The loop that it is posted to owns it. It visits the asker's shard last, and finds the asker by its ID. */
struct listing {
	struct loop_item item;
	struct resp_port *port;
	uint32_t shard, last_shard;
	uint64_t asker;
	bool of_all_users, normal, subscribers;
	char user[NAME_SIZE_MAX + 1];
	struct buf text;
	uint32_t id_count; /* 0: any ID */
	int64_t ids[];     /* sorted */
};

static int compare_ids(const void *a, const void *b)
{
	const int64_t *x = a, *y = b;
	return (*x > *y) - (*x < *y);
}

/* A connection that has sent nothing has no caller yet. */
static bool is_listed(const struct listing *l, const struct resp_session *s)
{
	int64_t id = (int64_t)s->id;
	return resp_session_is_open(s) && s->caller.access &&
	       (l->of_all_users || strcmp(l->user, s->caller.name) == 0) &&
	       (s->notify.active > 0 ? l->subscribers : l->normal) &&
	       (l->id_count == 0 || bsearch(&id, l->ids, l->id_count, sizeof id, compare_ids));
}

static void pass_on(struct listing *l)
{
	l->shard = (l->shard + 1) % l->port->shard_count;
	loop_post(&l->port->shards[l->shard].shard->loop, &l->item);
}

static void visit_shard(struct loop_item *item, bool live)
{
	struct listing *l = container_of(item, struct listing, item);
	struct ilist *sessions = &l->port->shards[l->shard].sessions;
	struct resp_call *call = NULL;
	for (struct ilink *link = live ? ilist_first(sessions) : NULL; link; link = ilist_next(sessions, link)) {
		struct resp_session *s = container_of(link, struct resp_session, link);
		if (is_listed(l, s))
			describe(s, &l->text);
		if (s->id == l->asker && resp_session_is_open(s))
			call = s->barrier;
	}
	if (live && l->shard != l->last_shard) {
		KV_ASSERT(!call);
		pass_on(l);
		return;
	}
	if (call) {
		resp_reply_verbatim(resp_out(call), call->session->resp3, buf_slice(&l->text));
		resp_call_resume(call);
	}
	buf_release(&l->text);
	free(l);
}

static void take_filter(struct resp_call *call, struct listing *l)
{
	l->normal = l->subscribers = true;
	if (call->argc == 4 && resp_is(call->argv[2], "type")) {
		struct slice type = call->argv[3];
		l->normal = resp_is(type, "normal");
		l->subscribers = resp_is(type, "pubsub");
		if (!l->normal && !l->subscribers && !resp_is(type, "master") && !resp_is(type, "replica") &&
		    !resp_is(type, "slave"))
			resp_call_fail(call, "ERR Unknown client type; expected normal, pubsub, master or replica");
	} else if (call->argc >= 4 && resp_is(call->argv[2], "id")) {
		for (uint32_t i = 3; i < call->argc; i++) {
			if (!decimal_parse(call->argv[i], &l->ids[l->id_count++]))
				resp_call_fail(call, "ERR Invalid client ID");
		}
		qsort(l->ids, l->id_count, sizeof *l->ids, compare_ids);
	} else if (call->argc > 2) {
		resp_call_fail(call, RESP_SYNTAX_ERROR);
	}
}

static void list_clients(struct resp_call *call)
{
	static const struct resp_plan plan = {0};
	struct resp_session *s = call->session;
	CLEANUP(free_ptr) struct listing *l = xcalloc(1, sizeof *l + call->argc * sizeof *l->ids);
	take_filter(call, l);
	if (call->queued)
		resp_call_fail(call, RESP_UNSUPPORTED " kvd cannot run CLIENT LIST in a transaction");
	if (call->failed)
		return;
	const struct catalog *catalog = node_core_catalog(s->shard->node.core);
	const struct catalog_user *user = caller_user(&s->caller, catalog);
	l->of_all_users = (catalog && !catalog->auth_enabled) || (user && (user->admin || user->monitor));
	memcpy(l->user, s->caller.name, sizeof l->user);
	l->item.run = visit_shard;
	l->port = s->shard->server->resp;
	l->shard = l->last_shard = s->shard->index;
	l->asker = s->id;
	KV_ASSERT(call == s->barrier);
	call->plan = &plan;
	resp_call_suspend(call);
	pass_on(TAKE_PTR(l));
}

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

void cmd_client(struct resp_call *call)
{
	static const struct resp_subcommand subcommands[] = {{"setname", 3, 3},
							     {"getname", 2, 2},
							     {"id", 2, 2},
							     {"info", 2, 2},
							     {"setinfo", 4, 4},
							     {"reply", 3, 3},
							     {"list", 2, RESP_KEYLESS_ARGS_MAX},
							     {NULL, 0, 0}};
	struct resp_session *s = call->session;
	if (!resp_command_check_sub(call, subcommands))
		return;
	struct slice sub = call->argv[1];
	if (resp_is(sub, "setname")) {
		resp_command_set_name(call, call->argv[2]);
		if (!call->failed)
			resp_reply_status(resp_out(call), "OK");
	} else if (resp_is(sub, "getname") && s->name.size == 0) {
		resp_reply_null(resp_out(call), s->resp3);
	} else if (resp_is(sub, "getname")) {
		resp_reply_bulk(resp_out(call), buf_slice(&s->name));
	} else if (resp_is(sub, "id")) {
		resp_reply_integer(resp_out(call), (int64_t)s->id);
	} else if (resp_is(sub, "info")) {
		reply_client_info(call);
	} else if (resp_is(sub, "list")) {
		list_clients(call);
	} else if (resp_is(sub, "reply")) {
		set_replies(call, call->argv[2]);
	} else {
		resp_reply_status(resp_out(call), "OK"); /* SETINFO: nothing shows the name of a client's library */
	}
}

void resp_command_set_name(struct resp_call *call, struct slice name)
{
	for (size_t i = 0; i < name.size; i++) {
		if (name.data[i] < '!' || name.data[i] > '~')
			resp_call_fail(call,
				       "ERR Client names cannot contain spaces, newlines or special characters.");
	}
	if (name.size > RESP_NAME_SIZE_MAX)
		resp_call_fail(call, "ERR a client name may have at most %u bytes", RESP_NAME_SIZE_MAX);
	if (call->failed)
		return;
	buf_clear(&call->session->name);
	buf_append_slice(&call->session->name, name);
}
