/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The messages of client tracking.
 *
 * Suppose that GET k has read 1, and its reply waits behind a slower command while another client writes 2. If the invalidation left at once,
 * the client would then cache 1 for ever. So it is kept with the last unanswered call that has keys, and follows that call's reply.
 *
 * With REDIRECT the messages are posted to the shard of the target, which its ID names.
 */
#include "base/hash.h"
#include "server/redis/session/tracking_inside.h"

/** Precedes each key in resp_invalidations.keys. */
struct invalidation {
	uint64_t print;
	size_t size;
};

uint64_t tracking_fingerprint(const struct tracking_shard *shard, uint32_t bucket, struct slice key,
			      struct version version, bool is_deleted)
{
	const uint64_t facts[] = {hash64_seeded(key, shard->seed), bucket, version.hlc, version.id, is_deleted};
	return MAX(hash64(slice_of(facts, sizeof facts)), (uint64_t)1);
}

/* ---- Lists ---- */

static void set_flush(struct resp_invalidations *list)
{
	list->flushes = true;
	buf_release(&list->keys);
}

/** Returns how many bytes the list has grown. */
static size_t add_key(struct resp_invalidations *list, struct slice key, uint64_t print)
{
	const struct invalidation head = {.print = print, .size = key.size};
	if (list->keys.size >= RESP_INVALIDATIONS_SIZE_MAX)
		set_flush(list);
	if (list->flushes)
		return 0;

	buf_append(&list->keys, &head, sizeof head);
	buf_append_slice(&list->keys, key);
	return sizeof head + key.size;
}

/** *AT starts at 0. False at the end. */
static bool next_key(const struct resp_invalidations *list, size_t *at, struct slice *ret_key, uint64_t *ret_print)
{
	struct invalidation head;
	if (*at == list->keys.size)
		return false;

	memcpy(&head, list->keys.data + *at, sizeof head);
	*ret_key = slice_of(list->keys.data + *at + sizeof head, head.size);
	*ret_print = head.print;
	*at += sizeof head + head.size;
	KV_ASSERT(*at <= list->keys.size);
	return true;
}

/** A blocked command may never be answered, so its client gets a message both before and after the reply. */
static bool may_send(const struct resp_tracking *t) { return !t->holder || t->holder->block; }

void tracking_send_key(struct resp_tracking *t, struct slice key, uint64_t print)
{
	if (t->holder)
		resp_call_charge(t->holder, add_key(&t->holder->invalidations, key, print));
	if (may_send(t)) {
		add_key(&t->outbox, key, print);
		loop_timer_set(&t->timer, 0);
	}
}

void tracking_send_flush(struct resp_tracking *t)
{
	if (t->holder)
		set_flush(&t->holder->invalidations);
	if (may_send(t)) {
		set_flush(&t->outbox);
		loop_timer_set(&t->timer, 0);
	}
}

/* ---- Writing ---- */

static void push(struct resp_session *s, const struct buf *messages)
{
	if (s->output) /* it ends with a whole reply */
		buf_append_slice(s->output, buf_slice(messages));
	else if (resp_session_is_open(s) && conn_admit_push(s->conn, messages->size))
		conn_send_bytes(s->conn, buf_slice(messages));
}

static void begin_message(const struct resp_session *s, struct buf *out)
{
	if (s->resp3) {
		resp_notify_begin(out, /* resp3= */ true, 2, "invalidate");
		return;
	}
	resp_notify_begin(out, /* resp3= */ false, 3, "message");
	resp_reply_text(out, RESP_INVALIDATE_CHANNEL);
}

/** As in Redis, a client of RESP2 gets nothing unless it is a subscriber: it would take a message for a reply. */
static void write_list(struct resp_session *s, const struct resp_invalidations *list)
{
	CLEANUP(buf_release) struct buf out = BUF_INIT;
	if (!s->resp3 && !resp_session_is_subscriber(s))
		return;

	if (list->flushes) {
		begin_message(s, &out);
		resp_reply_null(&out, s->resp3);
	}

	struct slice key;
	uint64_t print;
	for (size_t at = 0; next_key(list, &at, &key, &print);) {
		begin_message(s, &out);
		resp_reply_array(&out, 1);
		resp_reply_bulk(&out, key);
	}
	push(s, &out);
}

/* ---- REDIRECT ---- */

/** Goes to the shard of the target, and back if there is something to report. */
struct redirection {
	struct loop_item item;
	struct server *server;
	uint64_t source, target;
	char user[NAME_SIZE_MAX + 1];
	bool is_probe, has_arrived;
	struct resp_invalidations list;
};

static struct shard *shard_of_client(const struct server *server, uint64_t id)
{
	return server->shards[id % server->shard_count];
}

/** On the shard of that client. NULL if it is not connected to the Redis port. */
static struct resp_session *find_session(const struct server *server, uint64_t id)
{
	const struct client *c = clients_find(shard_of_client(server, id), id);
	struct resp_session *s = c && c->redis && c->conn ? c->conn->session : NULL;
	return s && resp_session_is_open(s) ? s : NULL;
}

static size_t size_of(const struct redirection *r) { return sizeof *r + r->list.keys.size; }

static void redirection_free(struct redirection *r)
{
	budget_refund(&r->server->budget, BUDGET_MESSAGES, size_of(r));
	buf_release(&r->list.keys);
	free(r);
}

static void report_broken(struct resp_tracking *t)
{
	CLEANUP(buf_release) struct buf out = BUF_INIT;
	t->is_redirect_broken = true;
	if (!t->session->resp3)
		return;

	resp_notify_begin(&out, /* resp3= */ true, 2, "tracking-redir-broken");
	resp_reply_integer(&out, (int64_t)t->mode.redirect);
	push(t->session, &out);
}

static void run_at_source(struct loop_item *item, bool live)
{
	struct redirection *r = container_of(item, struct redirection, item);
	const struct resp_session *s = live ? find_session(r->server, r->source) : NULL;
	struct resp_tracking *t = s ? s->tracking : NULL;
	if (t && r->is_probe && t->probed == r->target)
		t->probe = r->has_arrived ? PROBE_FOUND : PROBE_MISSING;
	else if (t && !r->is_probe && t->mode.redirect == r->target)
		report_broken(t);
	redirection_free(r);
}

/** The names of keys are for the user who may read them. */
static bool has_user(const struct resp_session *s, const char *user)
{
	const struct catalog *catalog = node_core_catalog(s->shard->node.core);
	return catalog && (!catalog->auth_enabled || strcmp(s->caller.name, user) == 0);
}

static void run_at_target(struct loop_item *item, bool live)
{
	struct redirection *r = container_of(item, struct redirection, item);
	struct resp_session *s = live ? find_session(r->server, r->target) : NULL;
	r->has_arrived = s && has_user(s, r->user);

	/* A target that has become another user still has a cache. */
	const struct resp_invalidations everything = {.flushes = true};
	if (s && !r->is_probe)
		write_list(s, r->has_arrived ? &r->list : &everything);

	if (!live || (r->has_arrived && !r->is_probe)) {
		redirection_free(r);
		return;
	}
	r->item.run = run_at_source;
	loop_post(&shard_of_client(r->server, r->source)->loop, &r->item);
}

/** Takes the keys of LIST. Without one it is a probe. */
static void redirect(const struct resp_tracking *t, uint64_t target, struct resp_invalidations *list)
{
	const struct resp_session *s = t->session;
	struct redirection *r = xmalloc(sizeof *r);
	*r = (struct redirection){.item.run = run_at_target,
				  .server = s->shard->server,
				  .source = s->id,
				  .target = target,
				  .is_probe = !list};
	snprintf(r->user, sizeof r->user, "%s", s->caller.name);
	if (list) {
		r->list = *list;
		list->keys = BUF_INIT;
	}
	budget_charge(&r->server->budget, BUDGET_MESSAGES, size_of(r));
	loop_post(&shard_of_client(r->server, target)->loop, &r->item);
}

void tracking_send_probe(struct resp_tracking *t, uint64_t target)
{
	t->probe = PROBE_SENT;
	t->probed = target;
	redirect(t, target, /* list= */ NULL);
}

/* ---- Sending ---- */

static void add_foreign(const struct resp_tracking *t, const struct resp_invalidations *from,
			struct resp_invalidations *to)
{
	struct slice key;
	uint64_t print;
	if (from->flushes)
		set_flush(to);
	for (size_t at = 0; next_key(from, &at, &key, &print);) {
		if (!tracking_is_own(t, print))
			add_key(to, key, print);
	}
}

void tracking_send_now(struct resp_tracking *t, const struct resp_invalidations *held)
{
	struct resp_invalidations list = {0};
	add_foreign(t, &t->outbox, &list);
	if (held)
		add_foreign(t, held, &list);
	buf_release(&t->outbox.keys);
	t->outbox.flushes = false;
	if (!list.flushes && list.keys.size == 0)
		return;

	if (t->mode.redirect != 0)
		redirect(t, t->mode.redirect, &list);
	else
		write_list(t->session, &list);
	buf_release(&list.keys);
}
