/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An open-loop load on libkvclient with default settings, for bench/disruption.py. Arrivals are a Poisson process, and latency counts
 * from the time that a request was due. Half of the requests of each kind share a few hot keys.
 *
 * usage: open_load ADDRESSES TXN_BUCKET RATE HOT_KEYS KEYS END_US
 * It sends until END_US on the monotonic clock. For each request it prints when it was due, how many microseconds it took, and 1 if it failed.
 */
#include <err.h>
#include <inttypes.h>
#include <math.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include <kv/txn.h>

#include "base/clock.h"
#include "base/rng.h"

enum { CLIENTS = 4, VALUE_SIZE = 100, NAME_SIZE = 64, DRAIN_POLL_US = 10000 };

enum kind { GET_STRONG, PUT_STRONG, GET_EVENTUAL, PUT_EVENTUAL, INCREMENT, TRANSFER, KIND_COUNT };

struct load {
	struct kv_client *clients[CLIENTS];
	struct rng rng;
	uint32_t txn_bucket;
	uint64_t rate, hot_keys, keys;
};

static atomic_long in_flight;

/** Frees ARG, the time at which the request was due. */
static void on_done(struct kv_client *client, const struct kv_error *error, const struct kv_item *item, void *arg)
{
	usec_t *due_us = arg;
	bool failed = error->status != KV_OK && error->status != KV_NOT_FOUND;
	printf("%" PRIu64 " %" PRIu64 " %d\n", *due_us, clock_mono_us() - *due_us, failed);

	free(due_us);
	in_flight--;
}

/** Two different keys. */
static void draw_keys(struct load *load, enum kind kind, char ret[2][NAME_SIZE])
{
	static const char *const families[KIND_COUNT] = {"strong",   "strong",  "eventual",
							 "eventual", "counter", "account"};
	uint64_t count = rng_below(&load->rng, 2) ? load->hot_keys : load->keys;
	uint64_t first = rng_below(&load->rng, count);
	uint64_t second = (first + rng_between(&load->rng, 1, count - 1)) % count;

	snprintf(ret[0], NAME_SIZE, "%s/%" PRIu64, families[kind], first);
	snprintf(ret[1], NAME_SIZE, "%s/%" PRIu64, families[kind], second);
}

static enum kv_status send_request(struct load *load, usec_t *due_us, struct kv_error *error)
{
	struct kv_client *client = load->clients[rng_below(&load->rng, CLIENTS)];
	enum kind kind = (enum kind)rng_below(&load->rng, KIND_COUNT);
	struct kv_options options = KV_OPTIONS_INIT;
	options.level = kind == GET_EVENTUAL || kind == PUT_EVENTUAL ? KV_LEVEL_EVENTUAL : KV_LEVEL_STRONG;

	char names[2][NAME_SIZE], value[VALUE_SIZE + 1];
	draw_keys(load, kind, names);
	snprintf(value, sizeof value, "%0*" PRIu64, VALUE_SIZE, rng_next(&load->rng));
	struct kv_slice key = kv_slice_str(names[0]);

	if (kind == GET_STRONG || kind == GET_EVENTUAL)
		return kv_get_async(client, &options, key, on_done, due_us, error);
	if (kind == PUT_STRONG || kind == PUT_EVENTUAL)
		return kv_put_async(client, &options, key, kv_slice_str(value), on_done, due_us, error);
	if (kind == INCREMENT)
		return kv_add_async(client, &options, key, 1, on_done, due_us, error);

	struct kv_txn *txn = kv_txn_new();
	kv_txn_add(txn, load->txn_bucket, key, -1);
	kv_txn_add(txn, load->txn_bucket, kv_slice_str(names[1]), 1);
	enum kv_status status = kv_txn_commit_async(client, NULL, txn, on_done, due_us, error);
	kv_txn_free(txn);
	return status;
}

static usec_t draw_gap_us(struct load *load)
{
	double uniform = (double)rng_between(&load->rng, 1, UINT32_MAX) / UINT32_MAX;
	return (usec_t)(-log(uniform) * USEC_PER_SEC / (double)load->rate);
}

static void run(struct load *load, usec_t end_us)
{
	for (usec_t next_us = clock_mono_us(); next_us < end_us; next_us += draw_gap_us(load)) {
		for (usec_t now_us; (now_us = clock_mono_us()) < next_us;)
			usleep((useconds_t)(next_us - now_us));

		usec_t *due_us = xmalloc(sizeof *due_us);
		*due_us = next_us;
		in_flight++;

		struct kv_error error;
		if (send_request(load, due_us, &error) != KV_OK)
			on_done(/* client= */ NULL, &error, /* item= */ NULL, due_us);
	}

	while (in_flight > 0)
		usleep(DRAIN_POLL_US);
}

static uint64_t number_of(const char *text, uint64_t least)
{
	char *end;
	uint64_t number = strtoull(text, &end, 10);
	if (*end || number < least)
		errx(EXIT_FAILURE, "'%s' is not a number from %" PRIu64 " on", text, least);
	return number;
}

int main(int argc, char **argv)
{
	if (argc != 7)
		errx(EXIT_FAILURE, "usage: open_load ADDRESSES TXN_BUCKET RATE HOT_KEYS KEYS END_US");

	struct load load = {.txn_bucket = (uint32_t)number_of(argv[2], 1),
			    .rate = number_of(argv[3], 1),
			    .hot_keys = number_of(argv[4], 2),
			    .keys = number_of(argv[5], 2)};
	rng_init(&load.rng, rng_entropy());

	struct kv_config *config = kv_config_new();
	struct kv_error error;
	if (kv_config_set(config, "endpoints", argv[1], &error) != KV_OK)
		errx(EXIT_FAILURE, "%s", error.message);
	for (int i = 0; i < CLIENTS; i++) {
		if (kv_open(config, &load.clients[i], &error) != KV_OK)
			errx(EXIT_FAILURE, "%s", error.message);
	}
	kv_config_free(config);

	run(&load, number_of(argv[6], 1));
	for (int i = 0; i < CLIENTS; i++)
		kv_close(load.clients[i], /* drain_ms= */ 0);
	return EXIT_SUCCESS;
}
