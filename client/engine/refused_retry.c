/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/refused_retry.h"

#include "client/engine/request_inside.h"
#include "proto/opcode.h"

struct refused_retry {
	struct request question;
	struct request *write; /* NULL: it has ended */
};

static bool needs_question(const struct request *r, const struct answer *a)
{
	if (a->status != KV_NO_SPACE && a->status != KV_THROTTLED)
		return false;
	if (!a->in_doubt && !r->maybe_applied)
		return false;

	/* Only a strong write leaves a trace. */
	if (r->safety != RETRY_FOUND || !opcode_has(r->msg.opcode, IS_OPERATION))
		return false;

	/* "Not applied" is final, and the caller may want to use its ID again. */
	if (r->id_given)
		return false;

	return request_has_default_timeout(r) && r->tries_max > 1;
}

static void end_write(struct request *r, const struct request *question)
{
	KV_ASSERT(r->phase == REQUEST_PAUSED && r->question == question);
	r->question = NULL;

	if (question->error.status == KV_OK) {
		r->maybe_applied = question->reply->msg.result.outcome != OUTCOME_NOT_APPLIED;
		order_note_progress(r, clock_mono_us());
	}
	request_finish(r, /* answered_in_doubt= */ false);
}

static void question_done(struct request *question)
{
	struct refused_retry *retry = container_of(question, struct refused_retry, question);
	if (retry->write)
		end_write(retry->write, question);

	reply_unref(question->reply);
	reply_unref(question->timed);
	free(retry);
}

static void init_question(struct request *question, const struct request *r)
{
	const struct msg_request *m = &r->msg.request;
	if (r->msg.opcode == OP_TXN) {
		request_init(question, OP_TXN_OUTCOME, TARGET_ANY, RETRY_READ, question_done);
	} else {
		request_init(question, OP_OUTCOME, TARGET_KEY, RETRY_READ, question_done);
		question->msg.request = (struct msg_request){.bucket = m->bucket, .key = m->key};
		question->key_hash = r->key_hash;
	}

	const struct kv_write_id id = request_write_id(r);
	request_set_id(question, &id);
	question->msg.request.level = LEVEL_STRONG;
	question->msg.request.trace = m->trace;
	question->tries_max = r->tries_max;
	question->prefer = r->served_by;
	question->internal = question->mapless = true;
}

bool refused_retry_start(struct request *r, const struct answer *a)
{
	KV_ASSERT(!r->question && !r->at);
	if (!needs_question(r, a))
		return false;

	struct refused_retry *retry = xmalloc(sizeof *retry);
	retry->write = r;
	init_question(&retry->question, r);

	r->question = &retry->question;
	r->maybe_applied = true;
	r->phase = REQUEST_PAUSED;
	timer_clear(&r->engine->links, &r->timer);
	request_start(r->question, r->engine);
	return true;
}

void refused_retry_cancel(struct request *r)
{
	struct request *question = TAKE_PTR(r->question);
	if (!question)
		return;

	container_of(question, struct refused_retry, question)->write = NULL;
	if (question->phase != REQUEST_DONE)
		request_fail(question, KV_CLOSED, "the write has already ended");
}
