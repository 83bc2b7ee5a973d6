/* SPDX-License-Identifier: Apache-2.0 */
/*
 * RocksDB in this process, with the options kvd sets: what the engine alone does. Puts keys at random in batches, each of which is
 * synced, and tells what that took:
 *
 *     rocks_alone DIRECTORY KEYS VALUE_SIZE BATCH TIMES OPTIONS
 *
 * OPTIONS are RocksDB's, in its own words, in place of those of kvd; they may be none: "". The work is the same each time, however
 * long it takes: all keys are put once, then TIMES as many at random, and then some are read.
 * bench/engine.py compares.
 */
#include <stdio.h>
#include <sys/resource.h>

#include "base/clock.h"
#include "base/hist.h"
#include "base/sample_value.h"
#include "storage/store_rocks.h"

enum { KEY_SIZE = 16, BATCH_MAX = 1024, READS = 200000 };

struct load {
	struct store *store;
	struct rng rng;
	uint64_t keys;
	size_t value_size, batch;
	uint8_t *values;  /* of one batch */
	struct hist hist; /* of batches */
};

static void die(const char *what)
{
	fprintf(stderr, "rocks_alone: %s\n", what);
	exit(1);
}

/** WHO: RUSAGE_SELF, or RUSAGE_THREAD without flushes and compactions. */
static uint64_t cpu_us(int who)
{
	struct rusage usage;
	getrusage(who, &usage);
	return (uint64_t)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) * USEC_PER_SEC +
	       (uint64_t)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec);
}

/** Key NUMBER; TO has room for the zero behind it. */
static struct slice key_of(char *to, uint64_t number)
{
	snprintf(to, KEY_SIZE + 8, "bench/%010llu", (unsigned long long)number);
	return slice_of(to, KEY_SIZE);
}

/** Puts keys at random, or, with FROM, those from there on. */
static void put_batch(struct load *load, const uint64_t *from)
{
	struct store_op ops[BATCH_MAX];
	char keys[BATCH_MAX][KEY_SIZE + 8];
	for (size_t i = 0; i < load->batch; i++) {
		uint64_t number = from ? (*from + i) % load->keys : rng_below(&load->rng, load->keys);
		uint8_t *value = load->values + i * load->value_size;
		sample_value(&load->rng, load->value_size, value);
		ops[i] = (struct store_op){.table = STORE_DATA,
					   .key = key_of(keys[i], number),
					   .value = slice_of(value, load->value_size)};
	}
	usec_t start_us = clock_mono_us();
	if (store_write(load->store, ops, load->batch, /* sync= */ true) != KV_OK)
		die("a write failed");
	hist_add(&load->hist, clock_mono_us() - start_us);
}

/** CPU of this thread a read, of keys that are there, or, with SUFFIX, of others between them. */
static double read_cost_us(struct load *load, char suffix)
{
	CLEANUP(buf_release) struct buf value = BUF_INIT;
	char key[KEY_SIZE + 8];
	uint64_t begin_us = cpu_us(RUSAGE_THREAD);
	for (int i = 0; i < READS; i++) {
		struct slice name = key_of(key, rng_below(&load->rng, load->keys));
		key[name.size] = suffix;
		name.size += suffix != '\0';
		buf_clear(&value);
		enum kv_status status = store_get(load->store, STORE_DATA, name, /* cache_only= */ false, &value);
		if (status != (suffix ? KV_NOT_FOUND : KV_OK))
			die("a read answers something else than was put");
	}
	return (double)(cpu_us(RUSAGE_THREAD) - begin_us) / READS;
}

static struct load load_open(char **argv, const char *changes)
{
	struct load load = {.keys = strtoull(argv[2], NULL, 10),
			    .value_size = strtoul(argv[3], NULL, 10),
			    .batch = strtoul(argv[4], NULL, 10)};
	if (load.keys < 1 || load.batch < 1 || load.batch > BATCH_MAX || load.value_size > 1 << 24)
		die("a number is out of range");
	struct rocks_config config = {.path = argv[1],
				      .cache_size = (uint64_t)128 << 20,
				      .write_buffer_size = ROCKS_WRITE_BUFFER_SIZE_DEFAULT,
				      .changes = changes,
				      .create_if_missing = true};
	struct error err;
	if (store_rocks_open(&config, &load.store, &err) != KV_OK)
		die(err.message);
	rng_init(&load.rng, rng_entropy());
	hist_init(&load.hist);
	load.values = xmalloc(load.batch * load.value_size + 1);
	return load;
}

static void put_all(struct load *load, uint64_t times)
{
	for (uint64_t i = 0; i < load->keys; i += load->batch)
		put_batch(load, &i);
	for (uint64_t i = 0; i < load->keys * times; i += load->batch)
		put_batch(load, /* from= */ NULL);
}

int main(int argc, char **argv)
{
	if (argc != 7)
		die("usage: rocks_alone DIRECTORY KEYS VALUE_SIZE BATCH TIMES OPTIONS");
	struct load load = load_open(argv, argv[6]);
	uint64_t amount = strtoull(argv[5], NULL, 10);
	if (amount < 1)
		die("a number is out of range");
	uint64_t begin_us = cpu_us(RUSAGE_SELF);
	usec_t start_us = clock_mono_us();
	put_all(&load, amount);
	double took = (double)(clock_mono_us() - start_us) / 1e6;
	uint64_t puts = load.hist.count * load.batch;
	double put_us = (double)(cpu_us(RUSAGE_SELF) - begin_us) / (double)puts;
	printf("{\"get_us\":%.3f,\"absent_us\":%.3f,", read_cost_us(&load, '\0'), read_cost_us(&load, '+'));
	printf("\"seconds\":%.6f,\"puts\":%llu,\"per_second\":%.1f,\"cpu_us\":%.3f,\"syncs\":%llu,\"p50_us\":%llu,"
	       "\"p99_us\":%llu,\"p999_us\":%llu,\"max_us\":%llu}\n",
	       took, (unsigned long long)puts, (double)puts / took, put_us, (unsigned long long)load.hist.count,
	       (unsigned long long)hist_quantile(&load.hist, 500),
	       (unsigned long long)hist_quantile(&load.hist, 990),
	       (unsigned long long)hist_quantile(&load.hist, 999), (unsigned long long)load.hist.max);
	store_close(load.store);
	free(load.values);
	return 0;
}
