/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Running sagas (Garcia-Molina and Salem). A worker takes the saga's lease, and writes the record before each action or
 * compensation. The lease only keeps workers apart. What keeps the record right is that each write is a
 * compare-and-swap, and that a worker begins with one: once a successor has written, an earlier worker cannot. So a
 * worker may stop at any error, also at a write in doubt, and the next one goes on from what is stored. The writes carry
 * no fencing token, because a key that has one is never purged.
 */
#include "client/recipes/saga_lease.h"
#include "client/recipes/saga_list.h"

/** One call on one saga. */
struct saga_run {
	struct kv_saga_type type;
	struct site site;
	struct buf key;
	struct saga_lease lease;
	struct kv_saga *saga;      /* as it is stored */
	struct kv_version version; /* of the record */
};

static void run_release(struct saga_run *r)
{
	kv_saga_free(r->saga);
	buf_release(&r->key);
}

static enum kv_status check_type(const struct kv_saga_type *given, struct kv_saga_type *type, struct kv_error *err)
{
	enum kv_status status = recipe_options(given, type, sizeof *type, err);
	if (status != KV_OK)
		return status;
	if (!type->steps || type->step_count == 0 || type->step_count > KV_SAGA_STEPS_MAX)
		return recipe_error(err, KV_INVALID, "a saga must have 1 to %d steps", KV_SAGA_STEPS_MAX);
	for (uint32_t i = 0; i < type->step_count; i++) {
		if (saga_check_name(type->steps[i].name, "step name", err) != KV_OK)
			return KV_INVALID;
		if (!type->steps[i].action)
			return recipe_error(err, KV_INVALID, "step \"%.80s\" has no action", type->steps[i].name);
	}
	status = saga_check_name(type->name, "type", err);
	if (status == KV_OK)
		status = recipe_ttl(&type->ttl_ms, err);
	return status == KV_OK ? recipe_keep(&type->keep_ms, err) : status;
}

static enum kv_status run_init(struct saga_run *r, struct kv_client *client, const struct kv_saga_type *type,
			       const char *id, struct kv_error *err)
{
	enum kv_status status = check_type(type, &r->type, err);
	r->site = (struct site){client, r->type.bucket, r->type.timeout_ms};
	return status == KV_OK ? saga_key(&r->key, r->type.name, SAGA_STATE, id, err) : status;
}

static enum kv_status load(struct saga_run *r, struct kv_error *err)
{
	kv_saga_free(TAKE_PTR(r->saga));
	enum kv_status status = saga_read(&r->site, recipe_slice(&r->key), &r->saga, &r->version, err);
	KV_ASSERT(status != KV_OK || r->saga);
	return status;
}

/** Replaces the record that was read or written last with NEXT, which may point into it. GOES_ON: this worker then runs its step. */
static enum kv_status save(struct saga_run *r, const struct kv_saga *next, bool goes_on, struct kv_error *err)
{
	CLEANUP(buf_release) struct buf record = BUF_INIT;
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct kv_options options = site_options(&r->site);
	options.ttl_ms = saga_is_finished(next) ? r->type.keep_ms : SAGA_TTL_MS;
	options.expected = &r->version;
	saga_encode(&record, next, goes_on && saga_lease_needs_bar(&r->lease));
	enum kv_status status =
		kv_put(r->site.client, &options, recipe_slice(&r->key), recipe_slice(&record), &item, err);
	if (status != KV_OK)
		return status;
	r->version = item.version;
	kv_saga_free(TAKE_PTR(r->saga));
	status = saga_decode(recipe_slice(&r->key), recipe_slice(&record), &r->saga, err);
	if (status == KV_OVERLOADED)
		return status;
	KV_ASSERT(status == KV_OK && r->saga);
	saga_set_worker(r->saga, recipe_slice(&r->lease.near.value));
	return KV_OK;
}

enum kv_status kv_saga_start(struct kv_client *client, const struct kv_saga_type *type, const char *id,
			     struct kv_slice input, struct kv_error *err)
{
	CLEANUP(run_release) struct saga_run r = {0};
	const char *names[KV_SAGA_STEPS_MAX];
	const struct kv_slice outputs[KV_SAGA_STEPS_MAX] = {0};
	struct kv_saga saga = {.state = KV_SAGA_RUNNING,
			       .step_names = names,
			       .outputs = outputs,
			       .input = input,
			       .failure = "",
			       .error = ""};
	if (input.size > KV_RESULT_SIZE_MAX)
		return recipe_error(
			err, KV_TOO_LARGE,
			"a saga's input has at most %d bytes; store a larger one under a key of its own",
			KV_RESULT_SIZE_MAX);
	enum kv_status status = run_init(&r, client, type, id, err);
	if (status == KV_OK)
		status = site_now_ms(&r.site, &saga.started_ms, err);
	if (status != KV_OK)
		return status;
	saga.step_ms = saga.started_ms;
	saga.failed_step = r.type.step_count;
	for (; saga.step_count < r.type.step_count; saga.step_count++)
		names[saga.step_count] = r.type.steps[saga.step_count].name;
	status = save(&r, &saga, /* goes_on= */ false, err);
	if (status == KV_CONDITION_FAILED)
		status = load(&r, err);
	if (status == KV_OK && !slice_equal(recipe_bytes(r.saga->input), recipe_bytes(input)))
		return recipe_error(err, KV_REFUSED, "saga \"%.80s\" exists with another input; use a new ID", id);
	return status;
}

/* ---- Steps --------------------------------------------------------------------------------------------------- */

static enum kv_status check_steps(const struct saga_run *r, struct kv_error *err)
{
	bool same = r->saga->step_count == r->type.step_count;
	for (uint32_t i = 0; same && i < r->type.step_count; i++)
		same = strcmp(r->saga->step_names[i], r->type.steps[i].name) == 0;
	return same ? KV_OK
		    : recipe_error(err, KV_REFUSED,
				   "saga \"%.80s\" was started with other steps; finish it with the program that "
				   "started it, and give changed steps a new type",
				   r->saga->id);
}

/** Moves SAGA past an action or compensation that ended with RESULT. */
static void advance(struct kv_saga *saga, enum kv_step_result result)
{
	KV_ASSERT(!saga_is_finished(saga));
	if (result == KV_STEP_FAILED) {
		/* The step itself is compensated too: an earlier attempt may have had an effect before it crashed. */
		saga->state = KV_SAGA_COMPENSATING;
	} else if (saga->state == KV_SAGA_RUNNING) {
		if (++saga->step == saga->step_count)
			saga->state = KV_SAGA_COMPLETED;
	} else if (saga->step-- == 0) {
		saga->state = KV_SAGA_COMPENSATED;
		saga->step = saga->step_count;
	}
	saga->attempts = saga_is_finished(saga) ? 0 : 1;
	saga->error = "";
}

/** Runs the action or compensation that the record names, and saves what follows from it. */
static enum kv_status take_step(struct saga_run *r, struct kv_attempt *attempt, struct kv_error *err)
{
	struct kv_saga next = *r->saga;
	const struct kv_saga_step *step = &r->type.steps[next.step];
	bool forward = next.state == KV_SAGA_RUNNING;
	kv_step_function function = forward ? step->action : step->compensation;
	if (kv_attempt_remaining_ms(attempt) == 0)
		return KV_CONDITION_FAILED;
	enum kv_step_result result = function ? function(attempt, r->saga, r->type.arg) : KV_STEP_DONE;
	const char *reason = attempt->error[0] ? attempt->error : "no reason given";

	if (result != KV_STEP_DONE && !(result == KV_STEP_FAILED && forward)) {
		next.error = reason;
		enum kv_status status = save(r, &next, /* goes_on= */ false, err);
		return status != KV_OK ? status
				       : recipe_error(err, KV_AGAIN, "%s \"%.40s\" asks for a retry: %s",
						      forward ? "step" : "the compensation of", step->name, reason);
	}
	struct kv_slice outputs[KV_SAGA_STEPS_MAX];
	memcpy(outputs, next.outputs, next.step_count * sizeof outputs[0]);
	next.outputs = outputs;
	if (result == KV_STEP_FAILED) {
		next.failed_step = next.step;
		next.failure = reason;
	} else if (forward) {
		outputs[next.step] = recipe_slice(&attempt->result);
	}
	advance(&next, result);
	enum kv_status status = site_now_ms(&r->site, &next.step_ms, err);
	return status == KV_OK ? save(r, &next, !saga_is_finished(&next), err) : status;
}

/** The size limit of the next output. A record that cannot be stored would repeat its step for ever. */
static size_t output_size_max(const struct kv_saga *saga)
{
	size_t used = saga->input.size;
	for (uint32_t i = 0; i < saga->step_count; i++)
		used += saga->outputs[i].size;
	size_t room = KV_SAGA_DATA_SIZE_MAX - MIN(used, (size_t)KV_SAGA_DATA_SIZE_MAX);
	return MIN(room, (size_t)KV_RESULT_SIZE_MAX);
}

/** With the lease: takes the record over, and runs it to its end. */
static enum kv_status work(struct saga_run *r, struct kv_error *err)
{
	enum kv_status status = load(r, err);
	if (status != KV_OK || saga_is_finished(r->saga))
		return status;
	status = check_steps(r, err);
	if (status == KV_OK)
		status = saga_lease_may_claim(&r->lease, r->saga, err);
	if (status != KV_OK)
		return status;
	/* After a pause, the record that was read may be a successor's. */
	if (lease_remaining_ms(&r->lease.near) == 0)
		return KV_CONDITION_FAILED;
	struct kv_saga claimed = *r->saga;
	claimed.attempts++;
	status = save(r, &claimed, /* goes_on= */ true, err);
	while (status == KV_OK && !saga_is_finished(r->saga)) {
		struct kv_attempt attempt = saga_lease_attempt(&r->lease, r->saga);
		attempt.result_size_max = output_size_max(r->saga);
		status = take_step(r, &attempt, err);
		buf_release(&attempt.result);
	}
	return status;
}

static enum kv_status work_under_lease(struct saga_run *r, const char *id, struct kv_error *err)
{
	CANCEL_POSTPONED;
	enum kv_status status = saga_lease_try(&r->lease, &r->site, r->saga, r->type.ttl_ms, err);
	if (status == KV_OK)
		status = work(r, err);
	saga_lease_release(&r->lease);
	if (status == KV_CONDITION_FAILED)
		(void)recipe_error(err, status, "another worker has saga \"%.80s\", or this one has lost its lease",
				   id);
	return status;
}

enum kv_status kv_saga_run(struct kv_client *client, const struct kv_saga_type *type, const char *id,
			   enum kv_saga_state *ret_state, struct kv_error *err)
{
	CLEANUP(run_release) struct saga_run r = {0};
	struct kv_error why;
	enum kv_status status = run_init(&r, client, type, id, &why);
	if (status == KV_OK)
		status = load(&r, &why);
	if (status == KV_OK && !saga_is_finished(r.saga))
		status = work_under_lease(&r, id, &why);
	if (status == KV_OK && ret_state)
		*ret_state = r.saga->state;
	return recipe_return(status, &why, err);
}

/* ---- Resuming ------------------------------------------------------------------------------------------------ */

struct saga_resumption {
	struct kv_client *client;
	const struct kv_saga_type *type;
	size_t unfinished;
	struct kv_error first; /* error */
};

static bool resume_one(const struct kv_saga *saga, void *arg)
{
	struct saga_resumption *all = arg;
	struct kv_error why;
	enum kv_status status =
		saga->worker[0] ? KV_CONDITION_FAILED : kv_saga_run(all->client, all->type, saga->id, NULL, &why);
	if (status == KV_OK || status == KV_NOT_FOUND)
		return true;
	all->unfinished++;
	if (status != KV_AGAIN && status != KV_CONDITION_FAILED && all->first.status == KV_OK)
		all->first = why;
	return true;
}

enum kv_status kv_saga_resume(struct kv_client *client, const struct kv_saga_type *type, size_t *ret_unfinished,
			      struct kv_error *err)
{
	struct kv_saga_type t;
	struct saga_resumption all = {.client = client, .type = type};
	enum kv_status status = check_type(type, &t, err);
	if (status == KV_OK) {
		const struct site site = {client, t.bucket, t.timeout_ms};
		struct kv_options options = site_options(&site);
		status = kv_saga_list(client, &options, t.name, /* finished= */ false, resume_one, &all, err);

		/* The sagas that have a quorum must not wait for the others. The error stands, since some may be missed. */
		if (recipe_may_lack_quorum(status)) {
			all.unfinished = 0;
			(void)saga_list_candidates(&site, t.name, resume_one, &all);
		}
	}
	if (ret_unfinished)
		*ret_unfinished = all.unfinished;
	return all.first.status == KV_OK ? status : recipe_return(all.first.status, &all.first, err);
}
