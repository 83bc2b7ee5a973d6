/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The program of the comparison of releases: threads on one client, which make the calls that a seed has drawn.
 *
 * programs.py describes the arguments; those of job 2 begin with "2.". compare.py reads the file `report`, which has a line for each call,
 * separated by tabs:
 *
 *   JOB OPERATION START_US TOOK_US STATUS MESSAGE
 *
 * The keys of job 2 begin with "job2/", by which the network tells whose bytes it carries.
 */
#include <inttypes.h>
#include <kv/catalog.h>
#include <kv/txn.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <unistd.h>

#include "base/base.h"
#include "base/clock.h"
#include "base/rng.h"
#include "tests/progress/setup.h"

enum {
	JOBS_MAX = 8,
	THREADS_MAX = 128,
	MIX_MAX = 16,
	KEY_TEXT_SIZE = 24,
	VALUE_SIZE_MAX = 4000000,
	FILL_KEYS_MAX = 500, /* of one batch of the setup */
	WARM_UP_GETS = 24,
};

enum operation { GET, PUT, DEL, ADD, SCAN, TXN };
enum form { BLOCKING, ASYNC, BATCH };
enum session_use { SESSION_NONE, SESSION_KEPT, SESSION_FRESH, SESSION_TOKEN };

static const char *const operation_names[] = {"get", "put", "del", "add", "scan", "txn", NULL};
static const char *const form_names[] = {"blocking", "async", "batch", NULL};
static const char *const session_names[] = {"none", "kept", "fresh", "token", NULL};

/* In the order of the library's numbers. */
static const char *const level_names[] = {"default", "eventual", "session", "bounded", "strong", "available", NULL};
static const char *const acks_names[] = {"default", "1", "majority", "all", "any", "local", "each", NULL};
static const char *const replies_names[] = {"default", "1", "majority", "all", "local", NULL};

struct job {
	uint32_t number;
	enum operation mix[MIX_MAX];
	uint32_t mix_count;
	enum form form;
	enum session_use session;
	struct kv_options options;
	uint32_t threads, rounds, width, keys, in_order, size, ttl_ms, start_ms, pause_ms;
};

struct worker {
	const struct job *job;
	pthread_t thread;
	struct rng rng;
	uint32_t next_key;
	sem_t ended; /* posted by each asynchronous call */

	struct kv_session *session;
	size_t token_size;
	uint8_t token[KV_SESSION_TOKEN_SIZE_MAX];
};

/** The keys of one round. */
struct keys {
	size_t count;
	char (*texts)[KEY_TEXT_SIZE];
	struct kv_slice *slices;
};

struct call {
	struct worker *worker;
	enum operation operation;
	usec_t start_us;
};

static struct kv_client *client;
static uint8_t *noise; /* the values, which do not compress */
static FILE *report;

/* ---- Arguments ---- */

static const char *job_text(const struct job *job, const char *field)
{
	char name[32];
	snprintf(name, sizeof name, "%u.%s", job->number, field);
	return setup_text(name);
}

static uint32_t job_number(const struct job *job, const char *field)
{
	return (uint32_t)strtoul(job_text(job, field), NULL, 10);
}

/** The place among NAMES of the word that TEXT begins with. */
static uint32_t choice_of(const char *text, const char *const *names)
{
	size_t size = strcspn(text, ",");
	for (uint32_t i = 0; names[i]; i++) {
		if (strlen(names[i]) == size && memcmp(names[i], text, size) == 0)
			return i;
	}
	KV_UNREACHABLE("programs.py draws only known words");
}

static void read_job(struct job *job)
{
	for (const char *at = job_text(job, "mix"); *at; at += strspn(at, ",")) {
		KV_ASSERT(job->mix_count < MIX_MAX);
		job->mix[job->mix_count++] = choice_of(at, operation_names);
		at += strcspn(at, ",");
	}

	job->form = choice_of(job_text(job, "form"), form_names);
	job->session = choice_of(job_text(job, "session"), session_names);
	job->options = (struct kv_options){sizeof job->options,
					   .level = choice_of(job_text(job, "level"), level_names),
					   .acks = choice_of(job_text(job, "acks"), acks_names),
					   .replies = choice_of(job_text(job, "replies"), replies_names),
					   .timeout_ms = job_number(job, "timeout_ms"),
					   .staleness_ms = job_number(job, "staleness_ms")};

	job->threads = job_number(job, "threads");
	job->rounds = job_number(job, "rounds");
	job->width = job_number(job, "width");
	job->keys = job_number(job, "keys");
	job->in_order = job_number(job, "in_order");
	job->size = job_number(job, "size");
	job->ttl_ms = job_number(job, "ttl_ms");
	job->start_ms = job_number(job, "start_ms");
	job->pause_ms = job_number(job, "pause_ms");
	KV_ASSERT(job->size <= VALUE_SIZE_MAX);
}

/* ---- Calls ---- */

static struct kv_slice key_of(const struct job *job, const char *kind, uint32_t number, char text[KEY_TEXT_SIZE])
{
	snprintf(text, KEY_TEXT_SIZE, "job%u/%s%u", job->number, kind, number);
	return kv_slice_str(text);
}

static struct kv_slice value_of(const struct job *job) { return kv_slice_of(noise, job->size); }

static struct keys draw_keys(struct worker *w, enum operation operation)
{
	const struct job *job = w->job;
	struct keys keys = {job->width, xcalloc(job->width, KEY_TEXT_SIZE),
			    xcalloc(job->width, sizeof *keys.slices)};
	if (!job->in_order)
		w->next_key = (uint32_t)rng_below(&w->rng, job->keys);

	for (size_t i = 0; i < keys.count; i++)
		keys.slices[i] =
			key_of(job, operation == ADD ? "n" : "v", w->next_key++ % job->keys, keys.texts[i]);
	return keys;
}

static void call_report(const struct call *call, const struct kv_error *error)
{
	fprintf(report, "%u\t%s\t%" PRIu64 "\t%" PRIu64 "\t%s\t%s\n", call->worker->job->number,
		operation_names[call->operation], call->start_us - setup_ended_us(),
		clock_mono_us() - call->start_us, kv_status_name(error->status),
		error->status == KV_NOT_FOUND ? "" : error->message);
}

static void scan_from(const struct job *job, const struct kv_options *o, struct kv_slice from,
		      struct kv_error *error)
{
	char text[KEY_TEXT_SIZE];
	struct kv_scan_options options = KV_SCAN_OPTIONS_INIT;
	options.prefix = kv_slice_of(text, (size_t)snprintf(text, sizeof text, "job%u/", job->number));
	options.from = from;
	options.order = KV_SCAN_ASCENDING;
	options.page_items = job->width;
	options.bucket = o->bucket;
	options.level = o->level;
	options.timeout_ms = o->timeout_ms;
	options.session = o->session;

	struct kv_scan *scan;
	if (kv_scan_open(client, &options, &scan, error) != KV_OK)
		return;

	struct kv_entry entry;
	for (uint32_t i = 0; i < job->width && kv_scan_next(scan, &entry, error) == KV_OK; i++)
		continue;
	kv_scan_close(scan);
}

/** Reads every second key, and writes the others. */
static void commit(const struct job *job, const struct kv_options *o, const struct keys *keys,
		   struct kv_error *error)
{
	struct kv_txn *txn = kv_txn_new();
	for (size_t i = 0; i < keys->count; i++) {
		if (i % 2 == 0)
			kv_txn_put(txn, o->bucket, keys->slices[i], value_of(job), o->ttl_ms);
		else
			kv_txn_get(txn, o->bucket, keys->slices[i]);
	}

	(void)kv_txn_commit(client, &(struct kv_options){sizeof *o, .timeout_ms = o->timeout_ms}, txn, NULL, error);
	kv_txn_free(txn);
}

static void call_blocking(const struct call *call, const struct kv_options *o, const struct keys *keys,
			  struct kv_error *error)
{
	const struct job *job = call->worker->job;
	struct kv_slice key = keys->slices[0];
	switch (call->operation) {
	case GET:
		(void)kv_get(client, o, key, NULL, error);
		break;
	case PUT:
		(void)kv_put(client, o, key, value_of(job), NULL, error);
		break;
	case DEL:
		(void)kv_del(client, o, key, NULL, error);
		break;
	case ADD:
		(void)kv_add(client, o, key, 1, NULL, NULL, error);
		break;
	case SCAN:
		scan_from(job, o, key, error);
		break;
	case TXN:
		commit(job, o, keys, error);
		break;
	}
}

static enum kv_status put_all(struct kv_client *writer, const struct job *job, const struct kv_options *o,
			      const struct keys *keys, struct kv_outcome *outcomes, struct kv_error *error)
{
	CLEANUP(free_ptr) struct kv_pair *pairs = xcalloc(keys->count, sizeof *pairs);
	for (size_t i = 0; i < keys->count; i++)
		pairs[i] = (struct kv_pair){keys->slices[i], value_of(job)};
	return kv_mput(writer, o, pairs, keys->count, outcomes, error);
}

static void call_batch(const struct call *call, const struct kv_options *o, const struct keys *keys,
		       struct kv_error *error)
{
	CLEANUP(free_ptr) struct kv_outcome *outcomes = xcalloc(keys->count, sizeof *outcomes);
	if (call->operation == GET)
		(void)kv_mget(client, o, keys->slices, keys->count, outcomes, error);
	else if (call->operation == PUT)
		(void)put_all(client, call->worker->job, o, keys, outcomes, error);
	else
		(void)kv_mdel(client, o, keys->slices, keys->count, outcomes, error);
	kv_outcomes_release(outcomes, keys->count);
}

static void on_ended(struct kv_client *unused, const struct kv_error *error, const struct kv_item *item, void *arg)
{
	const struct call *call = arg;
	call_report(call, error);
	sem_post(&call->worker->ended);
}

static enum kv_status submit(struct call *call, const struct kv_options *o, struct kv_slice key,
			     struct kv_error *error)
{
	if (call->operation == GET)
		return kv_get_async(client, o, key, on_ended, call, error);
	if (call->operation == PUT)
		return kv_put_async(client, o, key, value_of(call->worker->job), on_ended, call, error);
	if (call->operation == DEL)
		return kv_del_async(client, o, key, on_ended, call, error);
	return kv_add_async(client, o, key, 1, on_ended, call, error);
}

/** Submitting takes no virtual time, so the calls of a burst share their start. */
static void call_async(struct call *call, const struct kv_options *o, const struct keys *keys)
{
	for (size_t i = 0; i < keys->count; i++) {
		struct kv_error error;
		if (submit(call, o, keys->slices[i], &error) != KV_OK)
			on_ended(client, &error, NULL, call);
	}

	for (size_t i = 0; i < keys->count; i++)
		sem_wait(&call->worker->ended);
}

/* ---- Threads ---- */

static struct kv_options options_for(const struct worker *w, enum operation operation)
{
	struct kv_options o = w->job->options;
	o.session = w->session;
	if (operation == GET || operation == SCAN)
		return o;

	if (o.level == KV_LEVEL_BOUNDED)
		o.level = KV_LEVEL_EVENTUAL;
	if (operation == PUT || operation == TXN)
		o.ttl_ms = w->job->ttl_ms;
	return o;
}

/** A web application gets the session as a token with each request, and returns it. */
static void open_session(struct worker *w)
{
	if (w->job->session == SESSION_NONE || w->session)
		return;

	struct kv_error error;
	w->session = kv_session_new();
	if (w->job->session == SESSION_TOKEN)
		setup_need(kv_session_import(w->session, kv_slice_of(w->token, w->token_size), &error), &error);
}

static void close_session(struct worker *w)
{
	if (w->job->session == SESSION_TOKEN)
		w->token_size = kv_session_export(w->session, w->token);
	if (w->job->session != SESSION_KEPT)
		kv_session_free(TAKE_PTR(w->session));
}

static void run_round(struct worker *w)
{
	const struct job *job = w->job;
	struct call call = {w, job->mix[rng_below(&w->rng, job->mix_count)], clock_mono_us()};
	struct keys keys = draw_keys(w, call.operation);
	open_session(w);
	const struct kv_options o = options_for(w, call.operation);

	struct kv_error error = {0};
	if (job->form == ASYNC)
		call_async(&call, &o, &keys);
	else if (job->form == BATCH)
		call_batch(&call, &o, &keys, &error);
	else
		call_blocking(&call, &o, &keys, &error);

	if (job->form != ASYNC)
		call_report(&call, &error);
	close_session(w);
	free(keys.texts);
	free(keys.slices);
}

static void *run_worker(void *arg)
{
	struct worker *w = arg;
	usleep(w->job->start_ms * USEC_PER_MSEC);
	for (uint32_t i = 0; i < w->job->rounds; i++) {
		run_round(w);
		usleep(w->job->pause_ms * USEC_PER_MSEC);
	}
	return NULL;
}

static struct worker *start_worker(const struct job *job, uint32_t number)
{
	struct worker *w = xcalloc(1, sizeof *w);
	w->job = job;
	w->next_key = number * job->keys / job->threads;
	rng_init(&w->rng, job->number * THREADS_MAX + number);
	sem_init(&w->ended, /* pshared= */ 0, 0);

	int error = pthread_create(&w->thread, NULL, run_worker, w);
	KV_ASSERT(error == 0);
	return w;
}

/* ---- The setup ---- */

static uint32_t create_bucket(struct kv_client *admin, const char *name, bool strong_writes)
{
	const struct kv_bucket_policy policy = {offsetof(struct kv_bucket_policy, replies),
						.strong_writes = strong_writes};
	uint32_t bucket;
	struct kv_error error;
	while (setup_repeats(kv_bucket_create(admin, name, &policy, SETUP_MS, &bucket, &error), &error))
		continue;
	return bucket;
}

/** Stores the keys that JOB reads. */
static void fill(struct kv_client *admin, const struct job *job)
{
	const struct kv_options o = {sizeof o, KV_LEVEL_STRONG, .timeout_ms = SETUP_MS,
				     .bucket = job->options.bucket};
	char texts[FILL_KEYS_MAX][KEY_TEXT_SIZE];
	struct kv_slice slices[FILL_KEYS_MAX];
	CLEANUP(free_ptr) struct kv_outcome *outcomes = xcalloc(FILL_KEYS_MAX, sizeof *outcomes);

	uint32_t most = MIN(VALUE_SIZE_MAX / job->size, (uint32_t)FILL_KEYS_MAX), count = job_number(job, "filled");
	for (uint32_t first = 0; first < count; first += most) {
		const struct keys keys = {MIN(most, count - first), texts, slices};
		for (uint32_t i = 0; i < keys.count; i++)
			slices[i] = key_of(job, "v", first + i, texts[i]);

		struct kv_error error;
		while (setup_repeats(put_all(admin, job, &o, &keys, outcomes, &error), &error))
			continue;
	}
}

static void make_noise(void)
{
	struct rng rng;
	rng_init(&rng, 1);
	noise = xmalloc(VALUE_SIZE_MAX);
	for (size_t i = 0; i < VALUE_SIZE_MAX; i += sizeof(uint64_t))
		memcpy(noise + i, &(uint64_t){rng_next(&rng)}, sizeof(uint64_t));
}

static void open_client(void)
{
	client = setup_open(setup_config(setup_number("zoned") ? "z0" : NULL));
	for (uint32_t i = 0; setup_number("warm") && i < WARM_UP_GETS; i++)
		(void)kv_get(client, &(struct kv_options){sizeof(struct kv_options), .level = KV_LEVEL_EVENTUAL},
			     kv_slice_of(&i, sizeof i), NULL, NULL);
}

static void set_up(struct job *jobs, uint32_t count)
{
	make_noise();
	struct kv_client *admin = setup_open(setup_config(NULL));
	setup_form_cluster(admin);
	uint32_t plain = create_bucket(admin, "plain", /* strong_writes= */ false);
	uint32_t locking = create_bucket(admin, "locking", /* strong_writes= */ true);

	for (uint32_t i = 0; i < count; i++) {
		jobs[i].number = i;
		read_job(&jobs[i]);
		jobs[i].options.bucket = job_number(&jobs[i], "strong_writes") ? locking : plain;
		fill(admin, &jobs[i]);
	}

	kv_close(admin, 0);
	usleep(SETTLE_US);
	open_client();
}

int main(int argc, char **argv)
{
	static struct job jobs[JOBS_MAX];
	setup_init(argv);
	report = fopen("report", "we");
	uint32_t job_count = setup_number("jobs");
	KV_ASSERT(report);
	KV_ASSERT(job_count <= JOBS_MAX);

	set_up(jobs, job_count);
	setup_end();
	usleep(1); /* the world sees that when this turn ends */

	struct worker *workers[THREADS_MAX];
	size_t count = 0;
	for (const struct job *job = jobs; job < jobs + job_count; job++) {
		KV_ASSERT(count + job->threads <= THREADS_MAX);
		for (uint32_t i = 0; i < job->threads; i++)
			workers[count++] = start_worker(job, i);
	}

	for (size_t i = 0; i < count; i++)
		pthread_join(workers[i]->thread, NULL);
	_exit(fclose(report) == 0 ? EXIT_SUCCESS : EXIT_FAILURE);
}
