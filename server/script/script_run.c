/* SPDX-License-Identifier: Apache-2.0 */
/* A run from its request to its reply: its states, and the journal for a replay. */
#include <stdarg.h>

#include "base/clock.h"
#include "base/hash.h"
#include "server/script/script_inside.h"

void script_run_move(struct script_run *run, enum run_state state, struct ilist *list)
{
	run->state = state;
	ilist_remove(&run->link);
	ilist_push_back(list, &run->link);
}

bool script_run_is_quick(const struct script_run *run)
{
	return run->replayable && run->answer_count <= SCRIPT_QUICK_COMMANDS &&
	       run->lists.size + run->journal.size <= SCRIPT_QUICK_SIZE_MAX &&
	       !(run->flags & SCRIPT_FLAG_COMPILE_ONLY);
}

bool script_run_has_been_quick(const struct script_run *run)
{
	return memcmp(run->pool->quick_scripts[run->slot].sha, run->sha, SCRIPT_SHA_SIZE) == 0;
}

static bool may_bundle(const struct script_run *run)
{
	usec_t from_us = run->pool->quick_scripts[run->slot].from_us;
	return script_run_is_quick(run) && script_run_has_been_quick(run) &&
	       (from_us == 0 || from_us <= clock_mono_us());
}

/** RUN needs a process. */
static void run_enqueue(struct script_run *run)
{
	script_run_move(run, RUN_QUEUED, may_bundle(run) ? &run->pool->quick : &run->pool->queued);
}

void script_run_free(struct script_run *run)
{
	KV_ASSERT(!run->worker);
	if (run->state == RUN_BUNDLED)
		*run->place = NULL;
	ilist_remove(&run->link);
	buf_release(&run->request);
	buf_release(&run->journal);
	buf_release(&run->expected);
	buf_release(&run->asked);
	buf_release(&run->argv);
	buf_release(&run->error);
	free(run);
}

void script_run_finish(struct script_run *run, enum script_outcome outcome, struct slice reply)
{
	KV_ASSERT(run);
	const struct script_events *events = run->events;
	void *data = run->data;
	script_run_free(run);
	events->done(data, outcome, reply);
}

/** The run has its error. The timer delivers it, though not before a command is answered. */
static void run_defer(struct script_run *run)
{
	KV_ASSERT(!run->worker);
	KV_ASSERT(run->error.size > 0);
	if (run->state == RUN_ASKING)
		return;
	script_run_move(run, RUN_FAILED, &run->pool->failed);
	check_by(run->pool, 0);
}

void script_run_stop(struct script_run *run, const char *format, ...)
{
	char text[sizeof run->pool->refusal.message];
	va_list arguments;
	va_start(arguments, format);
	vsnprintf(text, sizeof text, format, arguments);
	va_end(arguments);
	for (char *at = text; (at = strpbrk(at, "\r\n"));)
		*at = ' ';
	buf_printf(&run->error, "-%s\r\n", text);
	run->outcome = SCRIPT_STOPPED;
	run_defer(run);
}

void script_run_refuse(struct script_run *run)
{
	stats_add(&run->pool->stats->scripts_refused, 1);
	script_run_stop(run, "MISCONF this node cannot run scripts: %s", run->pool->refusal.message);
}

void script_run_diverge(struct script_run *run)
{
	memcpy(run->pool->diverged[run->slot], run->sha, SCRIPT_SHA_SIZE);
	script_run_finish(run, SCRIPT_DIVERGED,
			  slice_str("-TRYAGAIN the script was interrupted; nothing was written\r\n"));
}

void script_run_resume(struct script_run *run)
{
	run->state = RUN_RUNNING;
	run->since_us = clock_mono_us();
	check_by(run->pool, run->since_us + SCRIPT_CHECK_US);
	script_process_flush(&run->worker->process);
}

static size_t list_size(const struct slice *items, uint32_t count)
{
	size_t size = sizeof(uint32_t);
	for (uint32_t i = 0; i < count; i++)
		size += sizeof(uint32_t) + items[i].size;
	return size;
}

static void put_list(struct buf *out, const struct slice *items, uint32_t count)
{
	buf_append_le32(out, count);
	for (uint32_t i = 0; i < count; i++)
		script_put_string(out, items[i]);
}

/** Copies REQUEST into RUN. False, with the run's error, if the request is wrong. */
static bool run_copy(struct script_run *run, const struct script_request *request)
{
	struct script_source source;
	if (!script_source_parse(request->source, &run->error, &source))
		return false;
	if (request->read_only && source.has_shebang && !source.no_writes) {
		buf_append_str(&run->error,
			       "-ERR Can not execute a script with write flag using *_ro command.\r\n");
		return false;
	}
	size_t size = run->lists.size;
	if (size + source.body.size > SCRIPT_MESSAGE_SIZE_MAX) {
		buf_printf(&run->error, "-ERR the script and its arguments exceed %u MiB\r\n",
			   SCRIPT_MESSAGE_SIZE_MAX >> 20);
		return false;
	}
	run->read_only = request->read_only || source.no_writes;
	buf_reserve(&run->request, size + source.body.size + request->user.size);
	put_list(&run->request, request->keys, request->key_count);
	put_list(&run->request, request->args, request->arg_count);
	buf_append_slice(&run->request, source.body);
	buf_append_slice(&run->request, request->user);
	run->lists = slice_of(run->request.data, size);
	run->body = slice_of(run->request.data + size, source.body.size);
	run->user = slice_of(run->body.data + run->body.size, request->user.size);
	return true;
}

struct script_run *script_start(struct script_pool *pool, const struct script_request *request,
				const struct script_events *events, void *data)
{
	KV_ASSERT(request->sha);
	KV_ASSERT(request->sha[0] != '\0');
	struct script_run *run = xcalloc(1, sizeof *run);
	run->pool = pool;
	run->events = events;
	run->time_max_us = pool->time_max_us;
	run->data = data;
	memcpy(run->sha, request->sha, SCRIPT_SHA_SIZE);
	run->slot = (uint32_t)(hash64(slice_of(run->sha, SCRIPT_SHA_SIZE)) % SCRIPT_SLOTS);
	run->seed = rng_next(&pool->rng);
	run->flags = (uint8_t)((request->resp3 ? SCRIPT_FLAG_RESP3 : 0) |
			       (request->compile_only ? SCRIPT_FLAG_COMPILE_ONLY : 0));
	run->replayable = memcmp(pool->diverged[run->slot], run->sha, SCRIPT_SHA_SIZE) != 0;
	ilist_push_back(&pool->queued, &run->link);
	run->speculative = request->speculative;
	run->lists.size =
		list_size(request->keys, request->key_count) + list_size(request->args, request->arg_count);
	if (run->speculative && !may_bundle(run)) {
		script_run_free(run);
		return NULL;
	}
	stats_add(&pool->stats->script_runs, 1);
	if (!run_copy(run, request)) {
		run_defer(run);
		return run;
	}
	run_enqueue(run);
	script_pool_dispatch(pool);
	return run;
}

void script_expect(struct script_run *run, const struct slice *argv, uint32_t argc, struct slice reply)
{
	enum { KIND_AND_FLAGS_SIZE = 2 };
	KV_ASSERT(run->state == RUN_ASKING);
	buf_append_le32(&run->expected, (uint32_t)(KIND_AND_FLAGS_SIZE + list_size(argv, argc)));
	buf_append(&run->expected, run->asked.data, KIND_AND_FLAGS_SIZE);
	put_list(&run->expected, argv, argc);
	script_put_string(&run->expected, reply);
}

static void put_answer(struct buf *out, struct slice reply, const bool *ahead, uint32_t count,
		       struct slice expected)
{
	KV_ASSERT(count == 0 || expected.size == 0);
	size_t offset = script_message_begin(out, expected.size > 0 ? SCRIPT_MSG_ANSWERS : SCRIPT_MSG_ANSWER,
					     (uint8_t)count);
	(expected.size > 0 ? script_put_string : buf_append_slice)(out, reply);
	buf_append_slice(out, expected);
	for (uint32_t i = 0; i < count; i++)
		buf_append_u8(out, ahead[i]);
	script_message_end(out, offset);
}

void script_answer(struct script_run *run, struct slice reply) { script_answer_ahead(run, reply, NULL, 0); }

void script_answer_ahead(struct script_run *run, struct slice reply, const bool *ahead, uint32_t count)
{
	KV_ASSERT(count <= SCRIPT_SERIES_MAX);
	KV_ASSERT(run->state == RUN_ASKING);
	if (reply.size > SCRIPT_MESSAGE_SIZE_MAX)
		reply = slice_str("-ERR the command's reply is too large for a script\r\n");
	/* A parked run needs this answer for its replay, whatever its size. */
	bool fits = run->journal.size + run->asked.size + reply.size <= SCRIPT_REPLAY_SIZE_MAX;
	CLEANUP(buf_release) struct buf expected = run->expected;
	run->expected = BUF_INIT;
	run->replayable = run->replayable && fits && count == 0 && (expected.size == 0 || !run->worker);
	run->answer_count++;
	if (run->replayable || !run->worker) {
		script_put_string(&run->journal, buf_slice(&run->asked));
		script_put_string(&run->journal, reply);
	}
	if (run->worker) {
		put_answer(&run->worker->process.out, reply, ahead, count, buf_slice(&expected));
		script_run_resume(run);
		return;
	}
	run_enqueue(run);
	if (run->error.size > 0)
		run_defer(run);
	else
		script_pool_dispatch(run->pool);
}

usec_t script_delay_us(const struct script_run *run) { return run->delay_us; }

void script_extend(struct script_run *run, usec_t more_us) { run->time_max_us += more_us; }

void script_cancel(struct script_run *run)
{
	struct script_pool *pool = run->pool;
	struct worker *w = run->worker;
	if (w && run->state == RUN_ASKING && !w->slow)
		script_worker_detach(w);
	else if (w)
		script_worker_kill(w);
	script_run_free(run);
	/* Not here: a caller that cancels many runs would start a process for each. */
	if (!ilist_is_empty(&pool->queued))
		check_by(pool, 0);
}
