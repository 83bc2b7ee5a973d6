/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The recipes, each on a thread of its own. A call names one key, and the recipe's helper keys must need no other replicas. A lock has one
 * holder at a time, and one that nobody else wants must be acquired.
 */
#include <kv/recipes.h>
#include <unistd.h>

#include "tests/progress/caller/load.h"

#define SAGA_TYPE   "t"
#define SAGA_PREFIX "kv-saga/" SAGA_TYPE "/state/"

enum {
	WAIT_MS = 1000,
	HOLD_US = 20000,
	RATE_LIMIT = 5,
	RATE_WINDOW_MS = 400,
	RATE_SLICES = 4,
};

/** Only one thread runs at a time. */
struct lock_use {
	uint32_t begun, ended, holders;
};

static struct lock_use *lock_uses; /* by key */
static struct verdict verdict;

static struct kv_slice key_of(const struct call *call) { return kv_slice_str(call->key_text); }

static enum kv_status hold(struct kv_lock *lock, const struct call *call, struct kv_error *error)
{
	struct lock_use *use = &lock_uses[call->key];
	if (++use->holders > 1)
		verdict_fail(&verdict, "lock", call->key, "it has two holders");

	usleep(HOLD_US);
	use->holders--;
	return kv_lock_release(lock, error);
}

static enum kv_status run_lock(struct kv_client *client, void *arg, struct kv_error *error)
{
	const struct call *call = arg;
	const struct kv_lock_options options = {sizeof options, .bucket = load.plain.bucket};
	struct lock_use *use = &lock_uses[call->key];
	const struct lock_use before = *use;
	use->begun++;

	struct kv_lock *lock;
	enum kv_status status = kv_lock_acquire(client, &options, key_of(call), WAIT_MS, &lock, error);
	bool is_alone = before.begun == before.ended && use->begun == before.begun + 1;
	if (status == KV_CONDITION_FAILED && is_alone)
		status = error->status = KV_DEADLINE;
	if (status == KV_OK)
		status = hold(lock, call, error);

	use->ended++;
	return status;
}

static enum kv_status take(struct kv_client *client, const struct call *call, uint32_t slices,
			   struct kv_error *error)
{
	const struct kv_rate_options options = {sizeof options, load.locking.bucket, RATE_LIMIT, RATE_WINDOW_MS,
						.slices = slices};
	return kv_rate_take(client, &options, key_of(call), /* cost= */ 1, &(struct kv_rate_decision){0}, error);
}

static enum kv_status run_rate(struct kv_client *client, void *call, struct kv_error *error)
{
	return take(client, call, /* slices= */ 0, error);
}

static enum kv_status run_sliding(struct kv_client *client, void *call, struct kv_error *error)
{
	return take(client, call, RATE_SLICES, error);
}

static enum kv_status handle(struct kv_attempt *attempt, void *arg) { return KV_OK; }

static enum kv_status run_once(struct kv_client *client, void *call, struct kv_error *error)
{
	CLEANUP(kv_item_release) struct kv_item result = {0};
	const struct kv_once_options options = {sizeof options, .bucket = load.plain.bucket};
	return kv_once(client, &options, key_of(call), 2 * WAIT_MS, handle, NULL, &result, error);
}

static enum kv_step_result act(struct kv_attempt *attempt, const struct kv_saga *saga, void *arg)
{
	return KV_STEP_DONE;
}

static enum kv_status run_saga(struct kv_client *client, void *arg, struct kv_error *error)
{
	static const struct kv_saga_step steps[] = {{"only", .action = act}};
	const struct kv_saga_type type = {sizeof type, load.plain.bucket, SAGA_TYPE, steps,
					  .step_count = ARRAY_SIZE(steps)};
	const struct call *call = arg;
	const char *id = call->key_text + strlen(SAGA_PREFIX);

	enum kv_saga_state state;
	enum kv_status status = kv_saga_start(client, &type, id, kv_slice_str("input"), error);
	return status == KV_OK ? kv_saga_run(client, &type, id, &state, error) : status;
}

static enum kv_status start(struct call *call, struct kv_client *client, const char *prefix, kv_work_fn function)
{
	call_key(call, prefix);
	return kv_work_async(client, function, call_ended, call, &call->error);
}

static enum kv_status lock(struct call *call, struct kv_client *client)
{
	return start(call, client, "lock", run_lock);
}

static enum kv_status rate(struct call *call, struct kv_client *client)
{
	return start(call, client, "rate", run_rate);
}

static enum kv_status sliding(struct call *call, struct kv_client *client)
{
	return start(call, client, "sliding", run_sliding);
}

static enum kv_status once(struct call *call, struct kv_client *client)
{
	return start(call, client, "once", run_once);
}

static enum kv_status saga(struct call *call, struct kv_client *client)
{
	return start(call, client, SAGA_PREFIX, run_saga);
}

static void ended(struct call *call, const struct kv_item *item) {}

static void prepare(void)
{
	lock_uses = xcalloc(load.key_count, sizeof *lock_uses);
	load_await_transactions();
}

static bool judge(struct verdict *v)
{
	*v = verdict;
	return !v->violated;
}

static const struct kind kinds[] = {
	{"lock", &recipes, lock}, {"rate", &recipes, rate}, {"sliding", &recipes, sliding},
	{"once", &recipes, once}, {"saga", &recipes, saga}, {NULL},
};

const struct family recipes = {kinds, prepare, ended, NULL, judge};
