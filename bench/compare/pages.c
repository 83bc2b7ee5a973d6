/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reads pages of a strong ordered scan from random places among the keys of kvctl bench, one at a time. It prints what
 * kvctl bench -o jsonl --interval prints.
 *
 * usage: pages ADDRESSES KEYS PAGE_KEYS SECONDS INTERVAL_MS
 */
#include <stdio.h>

#include <kv/client.h>

#include "base/clock.h"
#include "base/hist.h"
#include "base/rng.h"

enum { ARG_ADDRESSES = 1, ARG_KEYS, ARG_PAGE_KEYS, ARG_SECONDS, ARG_INTERVAL_MS, ARG_COUNT };

static bool read_page(struct kv_client *client, uint64_t first, uint32_t keys)
{
	char from[32];
	snprintf(from, sizeof from, "bench/%010llu", (unsigned long long)first);
	struct kv_scan_options options = KV_SCAN_OPTIONS_INIT;
	options.level = KV_LEVEL_STRONG;
	options.order = KV_SCAN_ASCENDING;
	options.from = kv_slice_str(from);
	options.page_items = keys;
	options.timeout_ms = 10000;
	struct kv_scan *scan = NULL;
	struct kv_entry entry;
	struct kv_error err;
	enum kv_status status = kv_scan_open(client, &options, &scan, &err);
	for (uint32_t i = 0; i < keys && status == KV_OK; i++)
		status = kv_scan_next(scan, &entry, &err);
	const char *failure = status == KV_OK ? kv_scan_no_index(scan) : err.message;
	if (failure)
		fprintf(stderr, "pages: %s\n", failure);
	kv_scan_close(scan);
	return !failure;
}

/** Leaves the line's object open. */
static void print_figures(const struct hist *h, usec_t took_us)
{
	const char *separator = "";
	printf("{\"seconds\":%.6f,\"statuses\":{\"OK\":%llu},\"operations\":[{\"count\":%llu,\"max_us\":%llu,"
	       "\"histogram\":[",
	       (double)took_us / USEC_PER_SEC, (unsigned long long)h->count, (unsigned long long)h->count,
	       (unsigned long long)h->max);
	for (size_t i = 0; i < HIST_BUCKETS; i++) {
		if (h->buckets[i] == 0)
			continue;
		printf("%s[%llu,%llu]", separator, (unsigned long long)hist_bucket_first(i),
		       (unsigned long long)h->buckets[i]);
		separator = ",";
	}
	printf("]}]");
}

static int run(struct kv_client *client, const uint64_t numbers[ARG_COUNT])
{
	static struct hist recent, all;
	struct rng rng;
	rng_init(&rng, rng_entropy());
	hist_init(&all);
	usec_t start_us = clock_mono_us(), now_us = start_us;
	for (unsigned interval = 0; now_us < start_us + numbers[ARG_SECONDS] * USEC_PER_SEC; interval++) {
		usec_t began_us = now_us;
		hist_init(&recent);
		while (now_us < began_us + numbers[ARG_INTERVAL_MS] * USEC_PER_MSEC) {
			usec_t sent_us = now_us;
			uint64_t first = rng_below(&rng, numbers[ARG_KEYS] - numbers[ARG_PAGE_KEYS] + 1);
			if (!read_page(client, first, (uint32_t)numbers[ARG_PAGE_KEYS]))
				return 1;
			now_us = clock_mono_us();
			hist_add(&recent, now_us - sent_us);
		}
		print_figures(&recent, now_us - began_us);
		printf(",\"interval\":%u}\n", interval);
		fflush(stdout);
		hist_merge(&all, &recent);
	}
	print_figures(&all, now_us - start_us);
	printf("}\n");
	return 0;
}

int main(int argc, char **argv)
{
	uint64_t numbers[ARG_COUNT] = {0};
	for (int i = ARG_KEYS; i < argc && i < ARG_COUNT; i++)
		numbers[i] = strtoull(argv[i], NULL, 10);
	if (argc != ARG_COUNT || numbers[ARG_PAGE_KEYS] == 0 || numbers[ARG_PAGE_KEYS] > numbers[ARG_KEYS] ||
	    numbers[ARG_INTERVAL_MS] == 0) {
		fputs("usage: pages ADDRESSES KEYS PAGE_KEYS SECONDS INTERVAL_MS\n", stderr);
		return 2;
	}
	struct kv_error err;
	struct kv_client *client = NULL;
	struct kv_config *config = kv_config_new();
	int code = 1;
	if (kv_config_set(config, "endpoints", argv[ARG_ADDRESSES], &err) == KV_OK &&
	    kv_open(config, &client, &err) == KV_OK)
		code = run(client, numbers);
	else
		fprintf(stderr, "pages: %s\n", err.message);
	kv_close(client, 0);
	kv_config_free(config);
	return code;
}
