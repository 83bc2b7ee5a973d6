/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/version.h"
#include "server/access/check.h"
#include "server/redis/session/resp_gate.h"
#include "server/redis/session/resp_multi.h"
#include "server/redis/session/tracking_inside.h"

static const struct slice whole_bucket = {0};

static struct budget *budget_of(const struct resp_tracking *t) { return &t->session->shard->server->budget; }

static struct resp_stats *stats_of(const struct resp_tracking *t) { return &t->session->shared->stats; }

void tracking_forget_all(struct resp_tracking *t)
{
	tracking_table_clear(t);
	tracking_send_flush(t);
}

void tracking_lose(struct resp_tracking *t)
{
	if (t->is_lost)
		return;
	t->is_lost = true;
	tracking_send_flush(t);
	loop_timer_set(&t->timer, 0);
}

static struct msg request_for(uint32_t bucket, struct slice prefix, bool one_key)
{
	if (one_key)
		return (struct msg){.opcode = OP_GET, .id = 1, .request = {.bucket = bucket, .key = prefix}};

	const struct resp_scope scope = {.bucket = bucket, .prefix = prefix};
	return (struct msg){
		.opcode = OP_WATCH, .id = 1, .request = resp_watch_request(&scope, /* id= */ 1, slice_of(NULL, 0))};
}

bool tracking_is_granted(struct resp_tracking *t, uint32_t bucket, struct slice prefix, bool one_key)
{
	struct resp_session *s = t->session;
	const struct msg m = request_for(bucket, prefix, one_key);
	struct error err;
	return access_check(&s->caller, node_core_catalog(s->shard->node.core), &m, &err) == KV_OK;
}

/* ---- On and off ---- */

static void on_timer(void *data)
{
	struct resp_tracking *t = data;
	struct resp_session *s = t->session;
	tracking_send_now(t, /* held= */ NULL);
	if (!t->is_lost || !resp_session_is_open(s))
		return;

	s->closing = true;
	resp_session_settle(s);
}

static struct tracking_shard *shard_of(struct resp_shard *shared)
{
	if (shared->tracking)
		return shared->tracking;

	struct tracking_shard *shard = shared->tracking = xcalloc(1, sizeof *shard);
	shard->shared = shared;
	shard->seed = rng_next(&shared->engine.rng);
	ilist_init(&shard->by_age);
	return shard;
}

static struct resp_tracking *tracking_of(struct resp_session *s)
{
	if (s->tracking)
		return s->tracking;

	struct resp_tracking *t = s->tracking = xcalloc(1, sizeof *t);
	t->session = s;
	t->shard = shard_of(s->shared);
	ilist_init(&t->members);
	ilist_init(&t->entries);
	loop_timer_init(&t->timer, &s->shard->loop, on_timer, t);
	budget_charge(budget_of(t), BUDGET_KEPT, sizeof *t);
	return t;
}

/** A watch of the whole bucket is the node's own, unless BCAST shows its events. */
static bool is_admitted(struct resp_call *call, const struct slice *prefixes, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		const struct msg m = request_for(call->session->bucket.number, prefixes[i], /* one_key= */ false);
		if (!resp_gate_admit(call, &m))
			return false;
	}
	return resp_gate_admit_user(call);
}

static bool has_target(struct resp_call *call, struct resp_tracking *t, uint64_t target)
{
	if (target == 0)
		return true;
	if (t->probe == PROBE_NONE || t->probed != target)
		tracking_send_probe(t, target);
	if (t->probe == PROBE_MISSING)
		resp_call_fail(call, "ERR The client ID you want redirect to does not exist; "
				     "it must be connected to this node, as the same user");
	return t->probe == PROBE_FOUND;
}

static bool has_scopes(struct resp_call *call, struct resp_tracking *t, const struct slice *prefixes,
		       uint32_t count)
{
	bool is_ready = true;
	for (uint32_t i = 0; i < count && !call->failed; i++) {
		enum scope_state state = tracking_scope_want(t->shard, call->session->bucket.number, prefixes[i]);
		if (state == SCOPE_NO_ROOM)
			resp_call_fail(call,
				       "TRYAGAIN the node has no room for more tracked prefixes; use fewer, or "
				       "another node");
		is_ready &= state == SCOPE_READY;
	}
	return is_ready;
}

bool resp_tracking_prepare(struct resp_call *call, const struct tracking_mode *mode, const struct slice *prefixes,
			   uint32_t count)
{
	KV_ASSERT(call->session->bucket.resolved);
	KV_ASSERT(mode->bcast || count == 0);
	bool is_first_attempt = !call->begun;
	if (is_first_attempt && !is_admitted(call, prefixes, count))
		return false;

	struct resp_tracking *t = tracking_of(call->session);
	if (is_first_attempt)
		t->probe = PROBE_NONE;

	bool is_watched =
		mode->bcast ? has_scopes(call, t, prefixes, count) : has_scopes(call, t, &whole_bucket, 1);
	return has_target(call, t, mode->redirect) && is_watched;
}

/** Joins the scopes that T needs for BUCKET. */
static void cover(struct resp_tracking *t, uint32_t bucket)
{
	bool has_room = t->mode.bcast || tracking_scope_join(t, bucket, whole_bucket);
	for (uint32_t i = 0; has_room && i < t->prefix_count; i++)
		has_room = tracking_is_granted(t, bucket, t->prefixes[i], /* one_key= */ false) &&
			   tracking_scope_join(t, bucket, t->prefixes[i]);
	if (!has_room)
		tracking_lose(t);
}

static size_t size_of_prefix(struct slice prefix) { return sizeof prefix + prefix.size; }

static void add_prefix(struct resp_tracking *t, struct slice prefix)
{
	uint8_t *bytes = xmalloc(prefix.size + 1);
	if (prefix.size > 0)
		memcpy(bytes, prefix.data, prefix.size);
	t->prefixes = xrealloc(t->prefixes, (t->prefix_count + 1) * sizeof *t->prefixes);
	t->prefixes[t->prefix_count++] = slice_of(bytes, prefix.size);
	budget_charge(budget_of(t), BUDGET_KEPT, size_of_prefix(prefix));
}

void resp_tracking_enable(struct resp_session *s, const struct tracking_mode *mode, const struct slice *prefixes,
			  uint32_t count)
{
	struct resp_tracking *t = s->tracking;
	KV_ASSERT(t && !t->holder);
	tracking_send_now(t, /* held= */ NULL); /* to the earlier target */
	if (!t->is_on)
		resp_stats_add(&stats_of(t)->tracking_clients, 1);
	t->is_on = true;
	t->mode = *mode;
	t->is_redirect_broken = false;

	for (uint32_t i = 0; i < count; i++)
		add_prefix(t, prefixes[i]);

	/* Other databases lack the new prefixes. They are covered again when they are used. */
	if (count > 0 && tracking_scope_leave_others(t, s->bucket.number))
		tracking_forget_all(t);
	cover(t, s->bucket.number);
}

void resp_tracking_release(struct resp_session *s)
{
	struct resp_tracking *t = TAKE_PTR(s->tracking);
	if (!t)
		return;

	if (t->is_on)
		resp_stats_subtract(&stats_of(t)->tracking_clients, 1);
	tracking_table_clear(t);
	tracking_scope_leave_all(t);
	for (uint32_t i = 0; i < t->prefix_count; i++) {
		budget_refund(budget_of(t), BUDGET_KEPT, size_of_prefix(t->prefixes[i]));
		free((void *)(uintptr_t)t->prefixes[i].data);
	}

	budget_refund(budget_of(t), BUDGET_KEPT, sizeof *t);
	loop_timer_release(&t->timer);
	buf_release(&t->outbox.keys);
	free(t->prefixes);
	free(t);
}

void resp_tracking_stop_shard(struct resp_shard *shared)
{
	struct tracking_shard *shard = TAKE_PTR(shared->tracking);
	if (!shard)
		return;

	KV_ASSERT(shard->size == 0);
	tracking_scope_stop_all(shard);
	free(shard);
}

/* ---- Commands ---- */

/** Of the last command that has arrived. */
static uint64_t command_number(const struct resp_session *s) { return s->conn->client->requests; }

void resp_tracking_choose(struct resp_session *s) { s->tracking->choice_for = command_number(s) + 1; }

bool resp_tracking_has_chosen(const struct resp_session *s) { return s->tracking->has_choice; }

static bool is_client_command(const struct resp_call *call) { return strcmp(call->command->name, "client") == 0; }

/** CLIENT CACHING inside a block runs only after the commit, so the whole block is tracked. */
static bool block_may_opt_in(const struct resp_multi *m)
{
	for (const struct resp_call *queued = NULL; m && (queued = resp_multi_next(m, queued));) {
		if (is_client_command(queued))
			return true;
	}
	return false;
}

static bool tracks_reads(const struct resp_tracking *t, const struct resp_call *call)
{
	uint32_t flags = call->command->flags;
	if (!(flags & (RESP_READ | RESP_SCRIPT | RESP_COMMITS)) || (flags & RESP_WATCHES))
		return false;
	if (t->mode.optin)
		return t->has_choice || ((flags & RESP_COMMITS) && block_may_opt_in(t->session->multi));
	return !t->mode.optout || !t->has_choice;
}

void resp_tracking_begin(struct resp_call *call)
{
	struct resp_session *s = call->session;
	struct resp_tracking *t = s->tracking;
	if (!t->is_on)
		return;

	if (!s->in_multi)
		t->has_choice = t->choice_for == command_number(s);
	if (t->has_choice && is_client_command(call))
		resp_tracking_choose(s);

	if (!resp_command_has_keys(call->command) && !(call->command->flags & RESP_COMMITS))
		return;

	t->holder = call;
	call->is_tracked = tracks_reads(t, call);
	call->tracked_since = t->shard->events;
	call->op.strong |= call->is_tracked; /* a weak read could be older than the last invalidation */
	if (t->is_lost)
		tracking_send_flush(t);
}

static void note_read(struct resp_tracking *t, const struct resp_call *command, const struct txn_step *step,
		      bool is_late)
{
	if (!tracking_scope_has_bucket(t, step->bucket)) {
		cover(t, step->bucket);
		if (is_late) /* its program may have the value already */
			tracking_send_flush(t);
	}
	if (!t->mode.bcast)
		tracking_table_add(t, step->bucket, step->key, command->tracked_since);
}

static bool has_prefix_of(const struct resp_tracking *t, struct slice key)
{
	for (uint32_t i = 0; i < t->prefix_count; i++) {
		if (slice_equal(slice_of(key.data, MIN(key.size, t->prefixes[i].size)), t->prefixes[i]))
			return true;
	}
	return false;
}

/** The event would come a moment after the reply, and the client would meanwhile not see its own write. */
static void note_write(struct resp_tracking *t, const struct txn_step *step)
{
	if (t->mode.bcast ? has_prefix_of(t, step->key) : tracking_table_remove(t, step->bucket, step->key))
		tracking_send_key(t, step->key, /* print= */ 0);
}

static void note_step(const struct resp_call *command, const struct txn_step *step, bool is_late)
{
	struct resp_tracking *t = command->session->tracking;
	if (!t->holder || t->is_lost)
		return;

	bool reads = command->is_tracked && (command->command->flags & (RESP_READ | RESP_COMMITS));
	if (step->kind != STEP_UPDATE && reads)
		note_read(t, command, step, is_late);
	else if (step->kind == STEP_UPDATE && !t->mode.noloop)
		note_write(t, step);
}

void resp_tracking_note(const struct resp_call *call, struct resp_call *command)
{
	command->is_tracked = call->is_tracked;
	command->tracked_since = call->tracked_since;
	if (call->is_tracked)
		command->op.policy.available = false;

	for (uint32_t i = 0; i < command->op.step_count; i++) {
		const struct txn_step step = command->op.events->step(&command->op, i);
		note_step(command, &step, /* is_late= */ command != call);
	}
}

void resp_tracking_note_found(const struct resp_call *command, const struct txn_step *step)
{
	note_step(command, step, /* is_late= */ true);
}

void resp_tracking_take(struct resp_call *command, uint32_t index, const struct msg_result *result)
{
	struct resp_tracking *t = command->session->tracking;
	struct resp_op *op = &command->op;

	/* A result on a view may yet be void, and a later read need not show a weak write. */
	bool is_final = op->method == METHOD_DIRECT || op->method == METHOD_LOCKING;
	if (!t->is_on || command->queued || !is_final || op->weak || result->status != KV_OK ||
	    version_is_none(result->version))
		return;

	/* One event may stand for several writes. A client that is told nothing must know the whole value. */
	const struct txn_step step = op->events->step(op, index);
	if (step.kind != STEP_UPDATE || (t->mode.noloop && !txn_step_is_blind(&step)))
		return;

	/* An earlier script may have read the key since this command was noted, or may yet name it. */
	if (!t->mode.bcast && !t->mode.noloop) {
		note_write(t, &step);
		tracking_table_stamp(t->shard, step.bucket, step.key);
	}

	uint64_t print = tracking_fingerprint(t->shard, step.bucket, step.key, result->version,
					      step.update.action == UPDATE_DELETE);
	t->own_writes[print % TRACKING_OWN_WRITES] = print;
}

void resp_tracking_answered(struct resp_call *call)
{
	struct resp_session *s = call->session;
	struct resp_tracking *t = s->tracking;
	if (t->holder == call)
		t->holder = NULL;
	tracking_send_now(t, &call->invalidations);

	/* With BCAST, a client need not read anything in the database that it has selected. */
	bool may_have_selected = call == s->barrier && t->is_on && t->mode.bcast && !t->is_lost;
	if (may_have_selected && resp_bucket_resolve(s) && !tracking_scope_has_bucket(t, s->bucket.number))
		cover(t, s->bucket.number);
}
