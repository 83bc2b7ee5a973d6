/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Transactions that put two random keys of kvctl bench, one at a time for each client. It prints what
 * kvctl bench -o jsonl --interval prints.
 *
 * usage: txns ADDRESSES BUCKET_NUMBER CLIENTS KEYS SIZE SECONDS INTERVAL_MS
 */
#include <event2/event.h>
#include <stdio.h>

#include <kv/txn.h>

#include "base/clock.h"
#include "base/hist.h"
#include "base/sample_value.h"

enum { ARG_ADDRESSES = 1, ARG_BUCKET, ARG_CLIENTS, ARG_KEYS, ARG_SIZE, ARG_SECONDS, ARG_INTERVAL_MS, ARG_COUNT };
enum { TIMEOUT_MS = 10000 };

struct worker {
	struct kv_client *client;
	usec_t sent_us;
};

static struct {
	uint64_t args[ARG_COUNT];
	struct event_base *base;
	struct kv_txn *txn;
	struct rng rng;
	uint8_t *value;
	usec_t start_us, last_us;
	uint64_t intervals, busy, bad;
	struct hist recent, all;
} load;

/** Leaves the line's object open. */
static void print_figures(const struct hist *h, usec_t took_us)
{
	const char *separator = "";
	printf("{\"seconds\":%.6f,\"statuses\":{\"OK\":%llu,\"BAD\":%llu},\"operations\":[{\"count\":%llu,"
	       "\"max_us\":%llu,\"histogram\":[",
	       (double)took_us / USEC_PER_SEC, (unsigned long long)h->count, (unsigned long long)load.bad,
	       (unsigned long long)h->count, (unsigned long long)(h->count ? h->max : 0));
	for (size_t i = 0; i < HIST_BUCKETS; i++) {
		if (h->buckets[i] == 0)
			continue;
		printf("%s[%llu,%llu]", separator, (unsigned long long)hist_bucket_first(i),
		       (unsigned long long)h->buckets[i]);
		separator = ",";
	}
	printf("]}]");
}

static void end_interval(usec_t now_us)
{
	print_figures(&load.recent, now_us - load.last_us);
	printf(",\"interval\":%llu}\n", (unsigned long long)load.intervals++);
	fflush(stdout);
	hist_merge(&load.all, &load.recent);
	hist_init(&load.recent);
	load.last_us = now_us;
}

static void add_put(uint64_t number)
{
	char key[32];
	uint32_t bucket = (uint32_t)load.args[ARG_BUCKET];
	snprintf(key, sizeof key, "bench/%010llu", (unsigned long long)number);
	sample_value(&load.rng, load.args[ARG_SIZE], load.value);
	kv_txn_put(load.txn, bucket, kv_slice_str(key), kv_slice_of(load.value, load.args[ARG_SIZE]), 0);
}

static void on_done(struct kv_client *client, const struct kv_error *error, const struct kv_item *item, void *arg);

static void send_next(struct worker *w)
{
	uint64_t keys = load.args[ARG_KEYS], from = rng_below(&load.rng, keys);
	struct kv_options options = KV_OPTIONS_INIT;
	options.timeout_ms = TIMEOUT_MS;
	kv_txn_clear(load.txn);
	add_put(from);
	add_put((from + 1 + rng_below(&load.rng, keys - 1)) % keys);
	w->sent_us = clock_mono_us();
	if (kv_txn_commit_async(w->client, &options, load.txn, on_done, w, NULL) == KV_OK)
		load.busy++;
	else
		load.bad++;
}

static void on_done(struct kv_client *client, const struct kv_error *error, const struct kv_item *item, void *arg)
{
	struct worker *w = arg;
	usec_t now_us = clock_mono_us();
	load.busy--;
	if (error->status == KV_OK)
		hist_add(&load.recent, now_us - w->sent_us);
	else if (load.bad++ == 0)
		fprintf(stderr, "txns: %s\n", error->message);
	if (now_us >= load.start_us + load.args[ARG_SECONDS] * USEC_PER_SEC)
		return;
	if (now_us >= load.last_us + load.args[ARG_INTERVAL_MS] * USEC_PER_MSEC)
		end_interval(now_us);
	send_next(w);
}

static void run(struct worker *workers, size_t count)
{
	load.start_us = load.last_us = clock_mono_us();
	for (size_t i = 0; i < count; i++)
		send_next(&workers[i]);
	while (load.busy > 0)
		event_base_loop(load.base, EVLOOP_ONCE);
	hist_merge(&load.all, &load.recent);
	print_figures(&load.all, clock_mono_us() - load.start_us);
	printf("}\n");
}

int main(int argc, char **argv)
{
	for (int i = ARG_BUCKET; i < argc && i < ARG_COUNT; i++)
		load.args[i] = strtoull(argv[i], NULL, 10);
	size_t count = load.args[ARG_CLIENTS];
	if (argc != ARG_COUNT || count == 0 || load.args[ARG_KEYS] < 2) {
		fputs("usage: txns ADDRESSES BUCKET_NUMBER CLIENTS KEYS SIZE SECONDS INTERVAL_MS\n", stderr);
		return 2;
	}
	load.base = event_base_new();
	load.txn = kv_txn_new();
	load.value = xmalloc(load.args[ARG_SIZE] + 1);
	rng_init(&load.rng, rng_entropy());
	hist_init(&load.recent);
	hist_init(&load.all);
	struct kv_error err;
	struct kv_config *config = kv_config_new();
	struct worker *workers = xcalloc(count, sizeof *workers);
	kv_config_set_event_base(config, load.base);
	enum kv_status status = kv_config_set(config, "endpoints", argv[ARG_ADDRESSES], &err);
	for (size_t i = 0; i < count && status == KV_OK; i++)
		status = kv_open(config, &workers[i].client, &err);
	if (status == KV_OK)
		run(workers, count);
	else
		fprintf(stderr, "txns: %s\n", err.message);
	for (size_t i = 0; i < count; i++)
		kv_close(workers[i].client, 0);
	free(workers);
	free(load.value);
	kv_config_free(config);
	kv_txn_free(load.txn);
	event_base_free(load.base);
	return status != KV_OK || load.bad > 0;
}
