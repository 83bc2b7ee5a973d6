/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Runs one recipe for recipes.py, and sends itself a signal at a chosen step.
 *
 *     recipes_driver RECIPE KEY LOG BUCKET TTL_MS SIGNAL STEP
 *
 * A step is each request of the main thread, and the moment before each effect. The build compiles the recipes into this
 * program with their requests renamed to the stepped_ functions, and takes everything else from the shared library.
 * Effects are lines appended to LOG. DRIVER_ATTEMPTS in the environment sets retry_attempts.
 */
#include <inttypes.h>
#include <poll.h>
#include <semaphore.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <kv/recipes.h>
#include <kv/txn.h>

#include "base/base.h"
#include "base/hlc.h"

enum { TIMEOUT_MS = 20000, RESUME_MS = 200, RATE_LIMIT = 5 };

static struct kv_client *client;
static struct kv_error err;
static const char *recipe, *name;
static struct kv_slice key;
static FILE *effects;
static uint32_t bucket;
static uint64_t ttl_ms;
static int stop_signal;
static long stop_step;
static _Thread_local bool is_main;
static long steps;
static void (*before_step)(void);
static _Thread_local bool doubt_next_put;

static void step(void)
{
	if (is_main && before_step)
		before_step();
	if (is_main && ++steps == stop_step)
		raise(stop_signal);
}

#define STEPPED(call, parameters, ...)                                                                             \
	__typeof__(call) stepped_##call;                                                                           \
	enum kv_status stepped_##call parameters                                                                   \
	{                                                                                                          \
		step();                                                                                            \
		return call(__VA_ARGS__);                                                                          \
	}
#define ON_KEY struct kv_client *c, const struct kv_options *o, struct kv_slice k
#define RESULT struct kv_item *i, struct kv_error *e

/* clang-format off */
STEPPED(kv_get, (ON_KEY, RESULT), c, o, k, i, e)
STEPPED(kv_del, (ON_KEY, RESULT), c, o, k, i, e)
STEPPED(kv_cas, (ON_KEY, const struct kv_version *x, struct kv_slice v, RESULT), c, o, k, x, v, i, e)
STEPPED(kv_update, (ON_KEY, const struct kv_update *u, RESULT), c, o, k, u, i, e)
STEPPED(kv_get_newer_async, (ON_KEY, struct kv_version v, uint32_t ms, kv_callback f, void *a, struct kv_error *e),
	c, o, k, v, ms, f, a, e)
STEPPED(kv_txn_commit, (struct kv_client *c, const struct kv_options *o, const struct kv_txn *t, RESULT), c, o, t, i, e)
/* clang-format on */

__typeof__(kv_put) stepped_kv_put;
enum kv_status stepped_kv_put(ON_KEY, struct kv_slice v, RESULT)
{
	step();
	enum kv_status status = kv_put(c, o, k, v, i, e);
	if (status != KV_OK || !doubt_next_put)
		return status;
	KV_ASSERT(i && e);
	doubt_next_put = false;
	*e = (struct kv_error){
		.status = KV_IN_DOUBT, .in_doubt = true, .write = i->write, .message = "no response"};
	kv_item_release(i);
	return KV_IN_DOUBT;
}

/* ---- Locks and elections ---- */

static sem_t lost;

static void on_lost(UNUSED const struct kv_error *why, UNUSED void *arg) { sem_post(&lost); }

static struct kv_lock_options lock_options(void)
{
	struct kv_lock_options options = KV_LOCK_OPTIONS_INIT;
	options.bucket = bucket;
	options.ttl_ms = ttl_ms;
	options.on_lost = on_lost;
	return options;
}

/** Adds one to KEY.count by a read and a fenced write. */
static enum kv_status count_under(struct kv_lock *lock)
{
	struct kv_options options = KV_OPTIONS_INIT;
	struct kv_item item;
	char counter[128], marks[16];
	snprintf(counter, sizeof counter, "%s.count", name);
	options.bucket = bucket;
	options.level = KV_LEVEL_STRONG;
	enum kv_status status = stepped_kv_get(client, &options, kv_slice_str(counter), &item, &err);
	KV_ASSERT(status == KV_OK || status == KV_NOT_FOUND);
	snprintf(marks, sizeof marks, "%.*s", (int)item.value.size + 1, "++++++++");
	kv_item_release(&item);
	options.fence = kv_lock_fence(lock);
	status = stepped_kv_put(client, &options, kv_slice_str(counter), kv_slice_str(marks), NULL, &err);
	bool held = kv_lock_remaining_ms(lock) > 0;
	fprintf(effects, "%s %s %" PRIu64 "\n", status == KV_OK ? "counted" : "refused", held ? "held" : "lost",
		options.fence);
	if (!held)
		sem_wait(&lost);
	return kv_lock_release(lock, &err);
}

static struct kv_lock *first;

/** By its third call the waiter has joined the queue and begun to watch. */
static bool release_first(UNUSED struct kv_slice holder, UNUSED void *arg)
{
	static int calls;
	if (++calls == 3)
		(void)kv_lock_release(TAKE_PTR(first), NULL);
	return true;
}

/** Waits behind itself, and so takes the steps of a holder and of a waiter. */
static enum kv_status run_lock(void)
{
	struct kv_lock_options options = lock_options();
	struct kv_lock *lock;
	options.on_lost = NULL;
	enum kv_status status = kv_lock_acquire(client, &options, key, KV_WAIT_FOREVER, &first, &err);
	options.on_lost = on_lost;
	options.on_wait = release_first;
	if (status == KV_OK)
		status = kv_lock_acquire(client, &options, key, KV_WAIT_FOREVER, &lock, &err);
	(void)kv_lock_release(TAKE_PTR(first), NULL);
	return status == KV_OK ? count_under(lock) : status;
}

static enum kv_status run_elect(void)
{
	struct kv_lock_options options = lock_options();
	struct kv_lock *leadership;
	enum kv_status status =
		kv_elect_campaign(client, &options, key, kv_slice_str("me"), KV_WAIT_FOREVER, &leadership, &err);
	return status == KV_OK ? count_under(leadership) : status;
}

/** A child has no share in its parent's lock, and does not release it. */
static enum kv_status run_fork(void)
{
	struct kv_lock_options options = lock_options();
	struct kv_lock *second;
	int ended;
	KV_ASSERT(kv_lock_acquire(client, &options, key, 0, &first, &err) == KV_OK);
	pid_t child = fork();
	if (child == 0) {
		alarm(TIMEOUT_MS / 1000);
		bool lost_here = kv_lock_remaining_ms(first) == 0;
		_exit(kv_lock_release(first, NULL) == KV_OK && lost_here ? 0 : 1);
	}
	KV_ASSERT(waitpid(child, &ended, 0) == child);
	KV_ASSERT(kv_lock_acquire(client, &options, key, 0, &second, &err) == KV_CONDITION_FAILED);
	KV_ASSERT(ended == 0 && kv_lock_remaining_ms(first) > 0);
	return kv_lock_release(first, &err);
}

/** Takes the lock from the holder "slow", and stalls its call past the renewal that notices. */
static void take_and_stall(void)
{
	struct kv_options strong = KV_OPTIONS_INIT;
	struct kv_item item;
	strong.level = KV_LEVEL_STRONG;
	if (kv_get(client, &strong, key, &item, NULL) == KV_OK && item.value.size == strlen("slow")) {
		KV_ASSERT(kv_del(client, &strong, key, NULL, NULL) == KV_OK);
		poll(NULL, 0, KV_LEASE_TTL_MS_MIN / 2);
	}
	kv_item_release(&item);
}

static void release_when_lost(const struct kv_error *why, void *arg)
{
	struct kv_lock **lock = arg;
	KV_ASSERT(why->status == KV_CONDITION_FAILED || why->status == KV_DEADLINE);
	KV_ASSERT(*lock && kv_lock_release(*lock, NULL) == KV_OK);
	sem_post(&lost);
}

/** The lock is lost while its new holder is still leaving the queue. */
static enum kv_status run_early_loss(void)
{
	struct kv_lock_options options = lock_options();
	struct kv_lock *lock = NULL;
	KV_ASSERT(kv_elect_campaign(client, &options, key, kv_slice_str("first"), 0, &first, &err) == KV_OK);
	options.ttl_ms = KV_LEASE_TTL_MS_MIN;
	options.on_wait = release_first;
	options.on_lost = release_when_lost;
	options.arg = &lock;
	before_step = take_and_stall;
	enum kv_status status =
		kv_elect_campaign(client, &options, key, kv_slice_str("slow"), KV_WAIT_FOREVER, &lock, &err);
	if (status == KV_OK)
		sem_wait(&lost);
	return status;
}

/** Prints each leader until the one named "last". */
static enum kv_status run_observe(void)
{
	struct kv_lock_options options = lock_options();
	for (char known[32] = ""; strcmp(known, "last") != 0;) {
		struct kv_item leader;
		enum kv_status status = kv_elect_observe(client, &options, key,
							 known[0] ? kv_slice_str(known) : kv_slice_of(NULL, 0),
							 KV_WAIT_FOREVER, &leader, &err);
		if (status != KV_OK && status != KV_NOT_FOUND)
			return status;
		snprintf(known, sizeof known, "%.*s", (int)leader.value.size,
			 status == KV_OK ? (const char *)leader.value.data : "");
		puts(known[0] ? known : "nobody");
		kv_item_release(&leader);
	}
	return KV_OK;
}

/* ---- Rate limits, handlers, sagas ---- */

static enum kv_status run_rate(void)
{
	struct kv_rate_options options = KV_RATE_OPTIONS_INIT(RATE_LIMIT, UINT32_MAX);
	options.bucket = bucket;
	options.slices = strcmp(recipe, "rate-sliding") == 0 ? 2 : 0;
	for (int i = 0; i < RATE_LIMIT; i++) {
		struct kv_rate_decision decision;
		enum kv_status status = kv_rate_take(client, &options, key, 1, &decision, &err);
		if (status != KV_OK)
			return status;
		if (decision.allowed)
			fprintf(effects, "allowed %u\n", decision.remaining);
	}
	return KV_OK;
}

static uint64_t cluster_ms(void)
{
	struct kv_write_id id;
	KV_ASSERT(kv_write_id_new(client, 0, &id, &err) == KV_OK);
	return hlc_ms(id.t0);
}

/** Asks without a pause until it has had the limit twice. Logs the times between which each unit was counted. */
static enum kv_status run_greedy(void)
{
	struct kv_rate_options options = KV_RATE_OPTIONS_INIT(RATE_LIMIT, (uint32_t)ttl_ms);
	options.bucket = bucket;
	options.slices = 4;
	for (int allowed = 0; allowed < 2 * RATE_LIMIT;) {
		struct kv_rate_decision decision;
		uint64_t before_ms = cluster_ms();
		enum kv_status status = kv_rate_take(client, &options, key, 1, &decision, &err);
		if (status != KV_OK)
			return status;
		KV_ASSERT(decision.reset_ms >= 1 && decision.reset_ms <= ttl_ms / options.slices);
		if (decision.allowed)
			fprintf(effects, "%" PRIu64 " %" PRIu64 "\n", before_ms, cluster_ms());
		allowed += decision.allowed;
	}
	return KV_OK;
}

static enum kv_status run_sliding_refusals(void)
{
	struct kv_rate_options options = KV_RATE_OPTIONS_INIT(RATE_LIMIT, UINT32_MAX);
	struct kv_rate_decision d;
	options.slices = KV_RATE_SLICES_MAX + 1;
	KV_ASSERT(kv_rate_take(client, &options, key, 1, &d, &err) == KV_INVALID);
	options.slices = KV_RATE_SLICES_MAX;
	KV_ASSERT(kv_rate_take(client, &options, key, 1, &d, &err) ==
		  KV_REFUSED); /* bucket 0 has no strong writes */
	options.bucket = bucket;
	KV_ASSERT(kv_rate_take(client, &options, key, 3, &d, &err) == KV_OK && d.allowed && d.remaining == 2);
	KV_ASSERT(kv_rate_take(client, &options, key, 3, &d, &err) == KV_OK && !d.allowed && d.remaining == 2);
	KV_ASSERT(err.status == KV_OK);
	KV_ASSERT(kv_rate_take(client, &options, key, 2, &d, &err) == KV_OK && d.allowed && d.remaining == 0);
	KV_ASSERT(kv_rate_wait(client, &options, key, 1, 0, &err) == KV_THROTTLED);
	return KV_OK;
}

static enum kv_status handle(struct kv_attempt *attempt, UNUSED void *arg)
{
	char fence[24];
	step();
	snprintf(fence, sizeof fence, "%" PRIu64, kv_attempt_fence(attempt));
	fprintf(effects, "ran %s\n", fence);
	return kv_attempt_set_result(attempt, kv_slice_str(fence)) ? KV_OK : KV_TOO_LARGE;
}

static enum kv_status run_once(void)
{
	struct kv_once_options options = KV_ONCE_OPTIONS_INIT;
	struct kv_item result;
	options.bucket = bucket;
	options.ttl_ms = ttl_ms;
	enum kv_status status = kv_once(client, &options, key, KV_WAIT_FOREVER, handle, NULL, &result, &err);
	if (status == KV_OK)
		fprintf(effects, "got %.*s\n", (int)result.value.size, (const char *)result.value.data);
	kv_item_release(&result);
	return status;
}

/** An action or compensation. It logs the first step's output, as it finds it. */
static enum kv_step_result act(struct kv_attempt *attempt, const struct kv_saga *saga, UNUSED void *arg)
{
	bool forward = saga->state == KV_SAGA_RUNNING;
	step();
	fprintf(effects, "%s-%s(%.*s) %" PRIu64 "\n", forward ? "do" : "undo", saga->step_names[saga->step],
		(int)saga->outputs[0].size, (const char *)saga->outputs[0].data, kv_attempt_fence(attempt));
	kv_attempt_set_result(attempt, saga->input);
	kv_attempt_set_error(attempt, "out of stock");
	if (strcmp(recipe, "saga-stuck") == 0 && !forward && saga->step == 0)
		return KV_STEP_FAILED;
	return strcmp(recipe, "saga") != 0 && forward && saga->step == 1 ? KV_STEP_FAILED : KV_STEP_DONE;
}

static const struct kv_saga_step saga_steps[] = {{"a", act, act}, {"b", act, act}, {"c", act, NULL}};

/**
 * "saga" completes, "saga-fails" is compensated after step b, and "saga-stuck" cannot compensate step a. "saga-direct" is
 * compensated without a listing, and "saga-start" is not run.
 */
static enum kv_status run_saga(void)
{
	struct kv_saga_type type = KV_SAGA_TYPE_INIT(name, saga_steps, ARRAY_SIZE(saga_steps));
	type.bucket = bucket;
	type.ttl_ms = ttl_ms;
	enum kv_status status = kv_saga_start(client, &type, "id", kv_slice_str("x"), &err);
	if (status == KV_OK && strcmp(recipe, "saga-start") == 0)
		return KV_OK;
	if (status == KV_OK && (strcmp(recipe, "saga-stuck") == 0 || strcmp(recipe, "saga-direct") == 0))
		return kv_saga_run(client, &type, "id", NULL, &err);
	size_t unfinished;
	while (status == KV_OK && (status = kv_saga_resume(client, &type, &unfinished, &err)) == KV_OK &&
	       unfinished)
		poll(NULL, 0, RESUME_MS);
	return status;
}

static enum kv_step_result give_much(struct kv_attempt *attempt, UNUSED const struct kv_saga *saga,
				     UNUSED void *arg)
{
	static char much[KV_RESULT_SIZE_MAX];
	bool taken = kv_attempt_set_result(attempt, kv_slice_of(much, sizeof much));
	fprintf(effects, "%s\n", taken ? "taken" : "refused");
	return taken ? KV_STEP_DONE : KV_STEP_FAILED;
}

/** The outputs together are larger than a value. */
static enum kv_status run_large_saga(void)
{
	struct kv_saga_step many[17];
	struct kv_saga_type type = KV_SAGA_TYPE_INIT(name, many, ARRAY_SIZE(many));
	type.ttl_ms = ttl_ms;
	for (size_t i = 0; i < ARRAY_SIZE(many); i++)
		many[i] = (struct kv_saga_step){"step", give_much, NULL};
	enum kv_status status = kv_saga_start(client, &type, "id", kv_slice_str("x"), &err);
	return status == KV_OK ? kv_saga_run(client, &type, "id", NULL, &err) : status;
}

/** The response to the write that takes the handler's lease is lost. */
static enum kv_status run_once_in_doubt(void)
{
	doubt_next_put = true;
	return run_once();
}

/* ---- Refusals ---- */

#define EXPECT(call, expected) KV_ASSERT((call) == (expected) && err.status == (expected) && err.message[0])

static enum kv_status fail(struct kv_attempt *attempt, UNUSED void *arg)
{
	static char too_much[KV_RESULT_SIZE_MAX + 1];
	struct kv_item result;
	EXPECT(kv_once(client, NULL, key, 0, handle, NULL, &result, &err), KV_AGAIN);
	KV_ASSERT(!kv_attempt_set_result(attempt, kv_slice_of(too_much, sizeof too_much)));
	kv_attempt_set_error(attempt, "card declined");
	return KV_CONDITION_FAILED;
}

static void once_refuses(void)
{
	struct kv_once_options other = KV_ONCE_OPTIONS_INIT;
	struct kv_item result;
	other.request = kv_slice_str("another");
	EXPECT(kv_once(client, NULL, key, KV_WAIT_FOREVER, fail, NULL, &result, &err), KV_CONDITION_FAILED);
	KV_ASSERT(strstr(err.message, "card declined"));
	KV_ASSERT(run_once() == KV_OK);
	EXPECT(kv_once(client, &other, key, 0, handle, NULL, &result, &err), KV_REFUSED);
	EXPECT(kv_once(client, NULL, key, 0, NULL, NULL, &result, &err), KV_INVALID);
}

static bool give_up(UNUSED struct kv_slice holder, UNUSED void *arg) { return false; }

static void lock_refuses(void)
{
	const struct kv_slice mine = kv_slice_str("refusals/lock");
	struct kv_lock_options options = KV_LOCK_OPTIONS_INIT;
	struct kv_options strong = KV_OPTIONS_INIT;
	struct kv_lock *lock;
	struct kv_item leader;
	options.ttl_ms = KV_LEASE_TTL_MS_MIN - 1;
	EXPECT(kv_lock_acquire(client, &options, mine, 0, &lock, &err), KV_INVALID);
	EXPECT(kv_lock_acquire(client, NULL, kv_slice_str(""), KV_WAIT_FOREVER, &lock, &err), KV_INVALID);
	EXPECT(kv_elect_observe(client, NULL, mine, kv_slice_of(NULL, 0), 1, &leader, &err), KV_AGAIN);
	options.ttl_ms = KV_LEASE_TTL_MS_MIN;
	options.on_wait = give_up;
	EXPECT(kv_lock_acquire(client, NULL, key, 0, &lock, &err), KV_CONDITION_FAILED);
	EXPECT(kv_lock_acquire(client, &options, key, KV_WAIT_FOREVER, &lock, &err), KV_CLOSED);

	options.on_wait = NULL;
	options.on_lost = release_when_lost;
	options.arg = &lock;
	KV_ASSERT(kv_lock_acquire(client, &options, mine, KV_WAIT_FOREVER, &lock, &err) == KV_OK);
	strong.level = KV_LEVEL_STRONG;
	KV_ASSERT(kv_put(client, &strong, mine, kv_slice_str("taken"), NULL, &err) == KV_OK);
	sem_wait(&lost);
}

static void rate_refuses(void)
{
	const struct kv_rate_options two = KV_RATE_OPTIONS_INIT(2, UINT32_MAX), brief = KV_RATE_OPTIONS_INIT(1, 50);
	struct kv_rate_decision decision;
	EXPECT(kv_rate_take(client, NULL, key, 1, &decision, &err), KV_INVALID);
	EXPECT(kv_rate_take(client, &two, key, 3, &decision, &err), KV_INVALID);
	KV_ASSERT(kv_rate_wait(client, &two, key, 2, 0, &err) == KV_OK);
	EXPECT(kv_rate_wait(client, &two, key, 1, 1000, &err), KV_THROTTLED);
	for (int i = 0; i < 3; i++)
		KV_ASSERT(kv_rate_wait(client, &brief, key, 1, KV_WAIT_FOREVER, &err) == KV_OK);
}

static void saga_refuses(void)
{
	struct kv_saga_type type = KV_SAGA_TYPE_INIT("a/b", saga_steps, ARRAY_SIZE(saga_steps));
	EXPECT(kv_saga_start(client, &type, "id", key, &err), KV_INVALID);
	type.name = name;
	EXPECT(kv_saga_start(client, &type, "", key, &err), KV_INVALID);
	EXPECT(kv_saga_run(client, &type, "id", NULL, &err), KV_NOT_FOUND);
	KV_ASSERT(kv_saga_start(client, &type, "id", key, &err) == KV_OK);
	EXPECT(kv_saga_start(client, &type, "id", kv_slice_str("another"), &err), KV_REFUSED);
	type.step_count--;
	EXPECT(kv_saga_resume(client, &type, NULL, &err), KV_REFUSED);
}

static enum kv_status run_refusals(void)
{
	once_refuses();
	lock_refuses();
	rate_refuses();
	saga_refuses();
	return KV_OK;
}

int main(int argc, char **argv)
{
	static const struct {
		const char *prefix;
		enum kv_status (*run)(void);
	} recipes[] = {{"lock", run_lock},
		       {"elect", run_elect},
		       {"observe", run_observe},
		       {"rate", run_rate},
		       {"once", run_once},
		       {"saga", run_saga},
		       {"refusals", run_refusals},
		       {"fork", run_fork},
		       {"early-loss", run_early_loss},
		       {"large", run_large_saga},
		       {"doubt", run_once_in_doubt},
		       {"greedy", run_greedy},
		       {"sliding", run_sliding_refusals}};
	KV_ASSERT(argc == 8);
	recipe = argv[1];
	name = argv[2];
	key = kv_slice_str(name);
	effects = fopen(argv[3], "ae");
	KV_ASSERT(effects);
	setlinebuf(effects);
	setlinebuf(stdout);
	bucket = (uint32_t)strtoul(argv[4], NULL, 10);
	ttl_ms = strtoull(argv[5], NULL, 10);
	stop_signal = (int)strtol(argv[6], NULL, 10);
	stop_step = strtol(argv[7], NULL, 10);
	is_main = true;
	sem_init(&lost, 0, 0);

	char timeout[16];
	snprintf(timeout, sizeof timeout, "%d", TIMEOUT_MS);
	struct kv_config *config = kv_config_new();
	KV_ASSERT(kv_config_set(config, "endpoints", getenv("KVCTL_ENDPOINTS"), &err) == KV_OK);
	KV_ASSERT(kv_config_set(config, "timeout_ms", timeout, &err) == KV_OK);
	const char *attempts = getenv("DRIVER_ATTEMPTS");
	KV_ASSERT(kv_config_set(config, "retry_attempts", attempts ? attempts : "16", &err) == KV_OK);
	KV_ASSERT(kv_open(config, &client, &err) == KV_OK);
	kv_config_free(config);
	enum kv_status status = KV_UNSUPPORTED;
	for (size_t i = 0; i < ARRAY_SIZE(recipes); i++) {
		if (strncmp(recipe, recipes[i].prefix, strlen(recipes[i].prefix)) == 0)
			status = recipes[i].run();
	}
	printf("%s %ld %s\n", kv_status_name(status), steps, status == KV_OK ? "" : err.message);
	kv_close(client, 0);
	fclose(effects);
	return 0;
}
