/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/engine/resp_collection.h"

#include "collection/operand.h"
#include "replication/core/page_loss.h"
#include "replication/model/page_set.h"
#include "server/redis/engine/resp_request.h"

struct view_command {
	struct coll_call call;
	struct slice *argv; /* owned, if they come from an operand */
	struct buf out;
	struct page_set pages;
	uint32_t asked; /* of the pages that it lacks */
	uint32_t key_count;
	struct view_key *keys[];
};

/* ---- Pages ---- */

bool resp_collection_lacks_pages(const struct resp_view *v)
{
	return v->command && v->command->asked < page_set_missing(&v->command->pages);
}

static struct page_name page_of(const struct resp_request *r)
{
	return page_set_wanted(&((struct resp_view *)r->owner)->command->pages, (uint32_t)(uintptr_t)r->data);
}

static bool build_any(struct resp_request *r, struct msg *m)
{
	const struct page_name name = page_of(r);
	m->request.bucket = name.bucket;
	m->request.key = page_key_make(name.tree, name.number, r->scratch);
	m->request.level = LEVEL_EVENTUAL;
	return true;
}

static bool build_strong(struct resp_request *r, struct msg *m)
{
	build_any(r, m);
	m->request.level = LEVEL_STRONG;
	return true;
}

static bool take_page(struct resp_request *r, const struct msg_result *result)
{
	struct resp_view *v = r->owner;
	const struct page_name name = page_of(r);
	resp_view_end_read(v, result);
	return result->status == KV_OK && page_set_offer(&v->command->pages, &name, result->value);
}

static void on_strong(struct resp_request *r, const struct msg *reply)
{
	struct resp_view *v = r->owner;
	const struct view_command *c = v->command;
	if (take_page(r, &reply->result))
		return;
	for (uint32_t i = 0; i < c->key_count; i++) {
		const struct key_value *now = &c->keys[i]->now;
		struct coll_root root = root_of(now->type, blob_slice(now->value));
		bool is_owner = root.tree == page_of(r).tree;
		if (!v->outdated || is_owner)
			v->outdated = c->keys[i];
		if (is_owner && v->failure.status == KV_OK &&
		    page_loss_note(v->engine->core, root, v->strong ? v->misses_before : 0))
			v->failure = page_loss_error(now->type, c->keys[i]->key);
	}
}

static void on_any(struct resp_request *r, const struct msg *reply)
{
	static const struct resp_request_events events = {.build = build_strong, .done = on_strong};
	if (!take_page(r, &reply->result) && status_class(reply->result.status) == STATUS_DONE)
		resp_view_start_read(r->owner, &events, r->data);
}

void resp_collection_read_page(struct resp_view *v)
{
	static const struct resp_request_events events = {.build = build_any, .done = on_any};
	KV_ASSERT(resp_collection_lacks_pages(v));
	resp_view_start_read(v, &events, (void *)(uintptr_t)v->command->asked++);
}

/* ---- The command ---- */

const struct coll_call *resp_collection_call(const struct resp_view *v)
{
	return v->command ? &v->command->call : NULL;
}

void resp_collection_abandon(struct resp_view *v)
{
	struct view_command *c = TAKE_PTR(v->command);
	if (!c)
		return;
	v->command_memory = 0;
	resp_request_cancel_all(&v->reads); /* no key is read while a command runs */
	v->read_count = 0;
	coll_abandon(&c->call);
	for (uint32_t i = 0; i < c->key_count; i++)
		buf_release(&c->call.keys[i].made);
	page_set_release(&c->pages);
	buf_release(&c->out);
	free(c->call.keys);
	free(c->argv);
	free(c);
}

static void begin(struct resp_view *v, struct resp_op *op, const struct coll_call *call, const uint32_t *indexes,
		  uint32_t key_count)
{
	KV_ASSERT(!v->command && key_count > 0);
	struct view_command *c = v->command = xcalloc(1, sizeof *c + key_count * sizeof(struct view_key *));
	c->key_count = key_count;
	c->call = *call;
	c->call.size_max = node_core_value_size_max(v->engine->core);
	c->call.effort = COLL_EFFORT;
	c->call.now_ms = hlc_ms(op->now);
	c->call.out = &c->out;
	c->call.keys = xcalloc(key_count, sizeof(struct coll_key));
	page_set_init(&c->pages, node_core_page_cache(v->engine->core));
	for (uint32_t i = 0; i < key_count; i++) {
		const struct txn_step step = op->events->step(op, indexes ? indexes[i] : op->taken + i);
		struct view_key *k = c->keys[i] = resp_view_read(v, step.bucket, step.key);
		if (step.kind == STEP_UPDATE)
			resp_view_will_change(v, k);
		c->call.keys[i] = (struct coll_key){.exists = k->now.exists,
						    .type = k->now.type,
						    .value = blob_slice(k->now.value),
						    .pages = page_set_source(&c->pages, step.bucket),
						    .draft = &k->draft,
						    .room = core_collection_room(v->engine->core, step.bucket)};
	}
}

/** A string, or a key that appears or goes, is written by a step, which knows the rules for its expiry. */
static void store(struct resp_view *v, struct view_key *k, const struct coll_key *made, hlc_t now)
{
	CLEANUP(buf_release) struct buf value = BUF_INIT;
	struct txn_step step = {STEP_UPDATE, k->bucket, k->key, .update.action = UPDATE_DELETE};
	bool is_string = made->made_type == VALUE_STRING;
	step.update.keep_ttl = k->now.exists && made->change == COLL_CHANGED && made->made_count > 0;
	step.update.manner = MANNER_GIVEN | (made->change == COLL_CHANGED ? MANNER_IN_PLACE : 0u);
	v->action = held_action_of(UPDATE_COLLECTION, v->command->call.command->flags);
	if (step.update.keep_ttl && !is_string && !v->merges) {
		k->now.manner = key_value_manner(&k->now, MANNER_IN_PLACE);
		k->is_drafted = k->now.written = true;
		return;
	}
	if (made->made_count > 0) {
		if (!is_string)
			coll_draft_encode(&k->draft, &value);
		step.value = buf_slice(is_string ? &made->made : &value);
		step.type = made->made_type;
		step.update.action = UPDATE_SET;
	}
	k->is_drafted = false;
	resp_view_write(v, &step, now);
}

/**
 * True if the view has to start again or has failed. A command just replies with its limit only if it is all of its operation,
 * and no other has used up its room.
 */
static bool stops_at_limit(struct resp_view *v, const struct resp_op *op)
{
	const struct view_command *c = v->command;
	struct slice text;
	if (resp_failure_decode(buf_slice(&c->out), &text) != FAILURE_TOO_LARGE || c->call.keys->room == 0)
		return false;
	for (uint32_t i = 0; i < c->key_count; i++) {
		if (c->call.keys[i].full && c->keys[i]->awaits_flush) {
			v->outdated = c->keys[i];
			v->retry_us = resp_engine_now_us(v->engine) + RESP_FLUSH_PAUSE_US;
			return true;
		}
	}
	if (op->pipeline && op->step_count == 1 && !op->events->run && !c->keys[0]->now.written)
		return false;
	resp_view_fail(v, KV_TOO_LARGE, text);
	return true;
}

/** The owner of OP charges a finished reply, but that of a script's command is copied once more for the interpreter. */
static bool charge(struct resp_view *v, const struct resp_op *op, bool is_done)
{
	const struct view_command *c = v->command;
	for (uint32_t i = 0; i < c->key_count; i++) {
		size_t size = coll_draft_memory(&c->keys[i]->draft);
		v->draft_memory += size - c->keys[i]->draft_memory;
		c->keys[i]->draft_memory = size;
	}
	v->command_memory = is_done ? (op->pipeline ? 0 : c->out.size)
				    : coll_call_memory(&c->call) + page_set_memory(&c->pages);
	return resp_view_charge(v);
}

static enum resp_progress go_on(struct resp_view *v, const struct resp_op *op)
{
	struct view_command *c = v->command;
	if (v->local && (c->call.command->flags & COLL_FIELD_EXPIRY)) {
		resp_view_fail(v, KV_UNAVAILABLE, slice_str(HELD_FIELD_EXPIRY_TEXT));
		return PROGRESS_WAITS;
	}

	page_set_rewind(&c->pages);
	c->asked = 0;
	enum coll_status status = coll_run(&c->call);
	if (!charge(v, op, status == COLL_DONE))
		return PROGRESS_WAITS;
	if (status != COLL_DONE)
		return status == COLL_MISSING ? PROGRESS_WAITS : PROGRESS_YIELDS;
	if (stops_at_limit(v, op))
		return PROGRESS_WAITS;
	for (uint32_t i = 0; i < c->key_count; i++) {
		struct view_key *k = c->keys[i];
		if (c->call.keys[i].change != COLL_UNCHANGED) {
			store(v, k, &c->call.keys[i], op->now);
			v->returns |= (c->call.command->flags & COLL_RETURNS) != 0;
		} else if (!c->call.failed && (i == 0 || c->call.keys->change != COLL_UNCHANGED)) {
			resp_view_rewrite(v, k);
		}
		size_t size = k->is_drafted ? coll_draft_size(&k->draft) : 0;
		resp_view_resize(v, k->draft_size, size);
		k->draft_size = size;
		if (MAX(size, blob_slice(k->now.value).size) > RESP_LARGE_SIZE)
			v->engine->large[k->hash % RESP_CONTENDED_SLOTS] = k->hash;
	}
	return PROGRESS_ENDED;
}

enum resp_progress resp_collection_run(struct resp_view *v, struct resp_op *op, const struct coll_call *call,
				       uint32_t key_count, struct buf *out)
{
	return resp_collection_run_at(v, op, call, /* indexes= */ NULL, key_count, out);
}

enum resp_progress resp_collection_run_at(struct resp_view *v, struct resp_op *op, const struct coll_call *call,
					  const uint32_t *indexes, uint32_t key_count, struct buf *out)
{
	if (!v->command)
		begin(v, op, call, indexes, key_count);
	enum resp_progress progress = go_on(v, op);
	if (progress == PROGRESS_ENDED) {
		buf_append_slice(out, buf_slice(&v->command->out));
		resp_collection_abandon(v);
	}
	return progress;
}

bool resp_collection_step(struct resp_view *v, struct resp_op *op, const struct txn_step *step,
			  enum resp_progress *ret)
{
	struct coll_call call = {0};
	if (!v->command && step->kind == STEP_UPDATE && step->update.action == UPDATE_COLLECTION) {
		struct slice *argv = coll_operand_decode(step->value, &call);
		begin(v, op, &call, /* indexes= */ NULL, 1);
		v->command->argv = argv;
	} else if (!v->command && step->kind == STEP_READ && resp_op_command(op, &call)) {
		begin(v, op, &call, /* indexes= */ NULL, 1);
	}
	if (!v->command)
		return false;
	if ((*ret = go_on(v, op)) != PROGRESS_ENDED)
		return true;
	const struct coll_key *key = v->command->call.keys;
	struct msg_result result = {.value = buf_slice(&v->command->out)};
	if (step->kind == STEP_READ ? !key->exists : key->change == COLL_UNCHANGED)
		result.status = step->kind == STEP_READ ? KV_NOT_FOUND : KV_CONDITION_FAILED;
	op->evaluated = true;
	*ret = op->events->take(op, op->taken++, &result) ? PROGRESS_ENDED : PROGRESS_ABORTED;
	resp_collection_abandon(v);
	return true;
}
