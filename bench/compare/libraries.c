/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The program that libraries.py runs on each release's library. It uses only what 0.6.0 has, and default settings.
 *
 * usage: libraries ENDPOINTS KIND KEYS BUCKETS DEPTH MILLISECONDS
 *
 * Keeps DEPTH calls of one kind in flight on KEYS new keys in each bucket, reads another key beside them, and prints a JSON object.
 */
#include <kv/catalog.h>
#include <kv/txn.h>
#include <kv/types.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define S kv_slice_str

enum { BUCKETS_MOST = 1000, SETUP_MS = 20000, CALLS_PER_GET = 50, TTL_MS = 600000, SET_MEMBERS = 1000 };

struct call {
	struct kv_options options;
	struct kv_slice key, value;
};

static const char *endpoints;
static struct kv_client *client;
static struct kv_error err, first_failure;
static sem_t room;
static atomic_long succeeded, failed, gets_failed;

static void need(enum kv_status status)
{
	if (status == KV_OK)
		return;
	fprintf(stderr, "libraries: %s\n", err.message);
	exit(1);
}

static double seconds_of(clockid_t clock)
{
	struct timespec now;
	clock_gettime(clock, &now);
	return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void on_done(struct kv_client *c, const struct kv_error *error, const struct kv_item *item, void *arg)
{
	if (error->status == KV_OK || error->status == KV_NOT_FOUND || error->status == KV_CONDITION_FAILED)
		succeeded++;
	else if (failed++ == 0)
		first_failure = *error;
	sem_post(&room);
}

static void on_other_key(struct kv_client *c, const struct kv_error *error, const struct kv_item *item, void *arg)
{
	if (error->status != KV_NOT_FOUND)
		gets_failed++;
}

static struct kv_client *open_client(void)
{
	struct kv_client *opened = NULL;
	struct kv_config *config = kv_config_new();
	need(kv_config_set(config, "endpoints", endpoints, &err));
	need(kv_open(config, &opened, &err));
	kv_config_free(config);
	return opened;
}

/* ---- The kinds. Each returns KV_OK if on_done follows, and otherwise has set `err`. ---- */

static enum kv_status get(struct call *c) { return kv_get_async(client, &c->options, c->key, on_done, NULL, &err); }

static enum kv_status del(struct call *c) { return kv_del_async(client, &c->options, c->key, on_done, NULL, &err); }

static enum kv_status add(struct call *c)
{
	return kv_add_async(client, &c->options, c->key, 1, on_done, NULL, &err);
}

static enum kv_status put(struct call *c)
{
	return kv_put_async(client, &c->options, c->key, c->value, on_done, NULL, &err);
}

static enum kv_status put_ttl(struct call *c)
{
	c->options.ttl_ms = TTL_MS;
	return put(c);
}

static enum kv_status put_any(struct call *c)
{
	c->options.acks = KV_ACKS_ANY;
	return put(c);
}

static enum kv_status put_absent(struct call *c)
{
	c->options.if_absent = true;
	return put(c);
}

static enum kv_status append(struct call *c)
{
	return kv_append_async(client, &c->options, c->key, S("x"), on_done, NULL, &err);
}

static enum kv_status command(const struct call *c, const struct kv_slice *words, size_t count)
{
	return kv_command_async(client, &c->options, words, count, on_done, NULL, &err);
}

static enum kv_status rpush(struct call *c)
{
	return command(c, (struct kv_slice[]){S("RPUSH"), c->key, c->value}, 3);
}

static enum kv_status hset(struct call *c)
{
	return command(c, (struct kv_slice[]){S("HSET"), c->key, c->value, c->value}, 4);
}

static enum kv_status xadd(struct call *c)
{
	return command(c, (struct kv_slice[]){S("XADD"), c->key, S("*"), S("f"), c->value}, 5);
}

/** More and more of these change nothing. */
static enum kv_status sadd(struct call *c)
{
	char member[24];
	snprintf(member, sizeof member, "%ld", random() % SET_MEMBERS);
	return command(c, (struct kv_slice[]){S("SADD"), c->key, S(member)}, 3);
}

static enum kv_status txn(struct call *c)
{
	struct kv_txn *steps = kv_txn_new();
	kv_txn_put(steps, c->options.bucket, c->key, c->value, 0);
	kv_txn_put(steps, c->options.bucket, c->value, c->key, 0);
	enum kv_status status = kv_txn_commit_async(client, NULL, steps, on_done, NULL, &err);
	kv_txn_free(steps);
	return status;
}

/** Asks for a write that was never sent. */
static enum kv_status outcome(struct call *c)
{
	struct kv_write_id id;
	need(kv_write_id_new(client, SETUP_MS, &id, &err));
	return kv_outcome_async(client, &c->options, c->key, &id, on_done, NULL, &err);
}

/** The life of a short program. */
static enum kv_status open_put_close(struct call *c)
{
	struct kv_client *own = open_client();
	(void)kv_put(own, &c->options, c->key, c->value, NULL, &err);
	kv_close(own, 0);
	on_done(client, &err, NULL, NULL);
	return KV_OK;
}

static const struct kind {
	const char *name;
	enum kv_status (*start)(struct call *c);
	enum kv_level level;
	const char *buckets; /* the start of their names */
} kinds[] = {
	{"get", get, KV_LEVEL_STRONG, "plain"},
	{"put", put, KV_LEVEL_STRONG, "plain"},
	{"put_ballot", put, KV_LEVEL_DEFAULT, "strong"},
	{"put_ttl", put_ttl, KV_LEVEL_STRONG, "plain"},
	{"put_eventual", put, KV_LEVEL_EVENTUAL, "plain"},
	{"put_session", put, KV_LEVEL_SESSION, "plain"},
	{"put_any", put_any, KV_LEVEL_EVENTUAL, "plain"},
	{"put_absent", put_absent, KV_LEVEL_STRONG, "plain"},
	{"del", del, KV_LEVEL_STRONG, "plain"},
	{"add", add, KV_LEVEL_STRONG, "plain"},
	{"append", append, KV_LEVEL_STRONG, "plain"},
	{"rpush", rpush, KV_LEVEL_STRONG, "strong"},
	{"hset", hset, KV_LEVEL_STRONG, "strong"},
	{"sadd", sadd, KV_LEVEL_STRONG, "strong"},
	{"xadd", xadd, KV_LEVEL_STRONG, "strong"},
	{"txn", txn, KV_LEVEL_STRONG, "strong"},
	{"outcome", outcome, KV_LEVEL_DEFAULT, "plain"},
	{"open", open_put_close, KV_LEVEL_STRONG, "plain"},
};

/* ---- The run ---- */

static const struct kind *kind_named(const char *name)
{
	for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
		if (strcmp(kinds[i].name, name) == 0)
			return &kinds[i];
	}
	return NULL;
}

static void start(const struct kind *kind, uint32_t bucket, long key_number, long number)
{
	char key[48], value[48];
	snprintf(key, sizeof key, "%d/%ld", getpid(), key_number);
	snprintf(value, sizeof value, "%08lx-%d-%ld", random(), getpid(), number);

	struct call call = {.options = KV_OPTIONS_INIT, .key = S(key), .value = S(value)};
	call.options.level = kind->level;
	call.options.bucket = bucket;
	if (kind->start(&call) != KV_OK)
		on_done(client, &err, NULL, NULL);

	if (number % CALLS_PER_GET == 0 &&
	    kv_get_async(client, NULL, S("other"), on_other_key, NULL, NULL) != KV_OK)
		gets_failed++;
}

int main(int argc, char **argv)
{
	const struct kind *kind = argc == 7 ? kind_named(argv[2]) : NULL;
	long keys = kind ? strtol(argv[3], NULL, 10) : 0;
	long bucket_count = kind ? strtol(argv[4], NULL, 10) : 0;
	if (keys < 1 || bucket_count < 1 || bucket_count > BUCKETS_MOST) {
		fputs("usage: libraries ENDPOINTS KIND KEYS BUCKETS DEPTH MILLISECONDS\n", stderr);
		return 2;
	}
	unsigned depth = (unsigned)strtoul(argv[5], NULL, 10);
	double seconds = strtod(argv[6], NULL) / 1000;

	endpoints = argv[1];
	client = open_client();
	static uint32_t buckets[BUCKETS_MOST];
	for (long i = 0; i < bucket_count; i++) {
		char name[32];
		snprintf(name, sizeof name, "%s%ld", kind->buckets, i);
		need(kv_bucket_find(client, name, SETUP_MS, &buckets[i], &err));
	}

	sem_init(&room, 0, depth);
	double began = seconds_of(CLOCK_MONOTONIC), cpu_before = seconds_of(CLOCK_PROCESS_CPUTIME_ID);
	for (long number = 0; seconds_of(CLOCK_MONOTONIC) < began + seconds; number++) {
		sem_wait(&room);
		start(kind, buckets[number % bucket_count], number / bucket_count % keys, number);
	}
	for (unsigned i = 0; i < depth; i++)
		sem_wait(&room);
	kv_close(client, SETUP_MS);

	printf("{\"succeeded\": %ld, \"failed\": %ld, \"gets_failed\": %ld, \"seconds\": %f, \"cpu_seconds\": %f}\n",
	       (long)succeeded, (long)failed, (long)gets_failed, seconds_of(CLOCK_MONOTONIC) - began,
	       seconds_of(CLOCK_PROCESS_CPUTIME_ID) - cpu_before);
	fputs(first_failure.message, stderr);
	return 0;
}
