/* SPDX-License-Identifier: Apache-2.0 */
/*
 * COPY and MOVE. A step copies a plain value as it is. No two keys may share pages, and pages stay in their bucket, so a collection
 * that has pages is stored item by item, as by ZRANGESTORE, and then gets the expiry of its source.
 */
#include "server/redis/commands/resp_substeps.h"
#include "server/redis/engine/resp_collection.h"

#define SAME_KEY_ERROR "ERR source and destination objects are the same"

struct copy {
	struct txn_step source, target; /* as declared */
	bool replaces;

	/* Of one evaluation. */
	enum { COPY_DECIDES, COPY_STORES_ITEMS, COPY_RUNS_STEPS } stage;
	uint64_t expires_ms;
	struct resp_substeps sub;
};

static void release(void *work)
{
	resp_substeps_release(&((struct copy *)work)->sub);
	free(work);
}

static void rewind_copy(struct resp_call *call) { ((struct copy *)call->work)->stage = COPY_DECIDES; }

static bool moves(const struct copy *c) { return c->source.kind == STEP_UPDATE; }

static struct txn_step update_of(const struct txn_step *key, enum update_action action)
{
	return (struct txn_step){STEP_UPDATE, key->bucket, key->key, .update.action = action};
}

/** False if there is nothing to do. */
static bool decide(struct resp_call *call, struct copy *c, struct resp_view *view)
{
	const struct key_value *source = &resp_view_read(view, c->source.bucket, c->source.key)->now;
	const struct key_value *target = &resp_view_read(view, c->target.bucket, c->target.key)->now;
	if (!source->exists || (target->exists && !c->replaces))
		return false;

	resp_substeps_begin(&c->sub, call);
	if (coll_is_root(source->type, blob_slice(source->value))) {
		resp_substeps_add(&c->sub, c->target);
		resp_substeps_add(&c->sub, (struct txn_step){STEP_READ, c->source.bucket, .key = c->source.key});
		c->expires_ms = MIN(source->expires_ms, (uint64_t)TTL_MS_MAX);
		c->stage = COPY_STORES_ITEMS;
		return true;
	}

	struct txn_step store = update_of(&c->target, UPDATE_SET);
	store.chained = store.copies = true;
	resp_substeps_add(&c->sub, c->source);
	resp_substeps_add(&c->sub, store);
	c->stage = COPY_RUNS_STEPS;
	return true;
}

static enum resp_progress store_items(struct resp_call *call, struct copy *c, struct resp_view *view)
{
	static const struct slice argv[3] = {0};
	const struct coll_call pure = {.command = &coll_duplicate, .argc = ARRAY_SIZE(argv), .argv = argv};
	enum resp_progress progress = resp_collection_run(view, &c->sub.op, &pure, 2, &call->reply);
	call->failed = progress == PROGRESS_ENDED && call->reply.data[0] == '-';
	if (progress != PROGRESS_ENDED || call->failed)
		return progress;

	struct txn_step expire = update_of(&c->target, UPDATE_KEEP);
	expire.update.expires_ms = c->expires_ms;
	expire.optional = true; /* all fields of a hash may have expired */
	buf_clear(&call->reply);
	resp_substeps_begin(&c->sub, call);
	resp_substeps_add(&c->sub, expire);
	if (moves(c))
		resp_substeps_add(&c->sub, update_of(&c->source, UPDATE_DELETE));
	c->stage = COPY_RUNS_STEPS;
	return PROGRESS_ENDED;
}

static enum resp_progress compute(struct resp_call *call, struct resp_view *view)
{
	struct copy *c = call->work;
	if (c->stage == COPY_DECIDES && !decide(call, c, view)) {
		resp_reply_integer(&call->reply, 0);
		return PROGRESS_ENDED;
	}

	enum resp_progress progress = c->stage == COPY_STORES_ITEMS ? store_items(call, c, view) : PROGRESS_ENDED;
	if (progress != PROGRESS_ENDED || call->failed)
		return progress;

	progress = resp_view_run(view, &c->sub.op);
	if (progress == PROGRESS_ENDED)
		resp_reply_integer(&call->reply, 1);
	return progress;
}

/** Finds the bucket of the database in the argument AT, or fails the call. */
static bool find_database(struct resp_call *call, uint32_t at, uint32_t *ret)
{
	struct resp_session *s = call->session;
	const struct resp_bucket selected = s->bucket;
	int64_t number;
	if (!resp_call_integer(call, at, &number))
		return false;

	resp_bucket_select(call, call->argv[at]);
	if (!call->failed && !resp_bucket_resolve(s))
		resp_call_fail(call, "TRYAGAIN database 0 does not exist yet; use it once while it is selected");
	if (!call->failed)
		*ret = s->bucket.number;
	s->bucket = selected;
	return !call->failed;
}

static void describe(struct resp_call *call, struct copy c)
{
	static const struct resp_plan plan = {.compute = compute, .rewind = rewind_copy, .release = release};
	if (c.source.bucket == c.target.bucket && slice_equal(c.source.key, c.target.key))
		resp_call_fail(call, SAME_KEY_ERROR);
	if (call->failed || !resp_bucket_check_transactions(call, RESP_UNSUPPORTED))
		return;

	call->work = memcpy(xmalloc(sizeof c), &c, sizeof c);
	resp_steps_add_in(call, c.source);
	resp_steps_add_in(call, c.target);
	resp_steps_end(call, &plan);
}

static struct txn_step on_key(const struct resp_call *call, uint32_t at, struct txn_step step)
{
	step.bucket = call->bucket;
	step.key = call->argv[at];
	return step;
}

void cmd_copy(struct resp_call *call)
{
	struct copy c = {.source = on_key(call, 1, (struct txn_step){.kind = STEP_READ}),
			 .target = on_key(call, 2, resp_step_changes)};
	for (uint32_t at = 3; at < call->argc && !call->failed; at++) {
		if (resp_is(call->argv[at], "replace"))
			c.replaces = true;
		else if (!resp_is(call->argv[at], "db") || ++at == call->argc ||
			 !find_database(call, at, &c.target.bucket))
			resp_call_fail(call, RESP_SYNTAX_ERROR);
	}
	describe(call, c);
}

void cmd_move(struct resp_call *call)
{
	struct copy c = {.source = on_key(call, 1, resp_step_changes),
			 .target = on_key(call, 1, resp_step_changes)};
	if (find_database(call, 2, &c.target.bucket))
		describe(call, c);
}
