/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What the programs share that are compiled against released headers. Each struct that they hand to the library is GUARDED: it
 * ends at an inaccessible page, so a library that reads or writes beyond the released size crashes.
 */
#ifndef KV_TESTS_COMPAT_CALLER_H
#define KV_TESTS_COMPAT_CALLER_H

#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include <kv/client.h>

#define CHECK(condition) check(condition, #condition, __FILE__, __LINE__)
#define GUARDED(type)    ((type *)guarded(sizeof(type)))
#define S                kv_slice_str

static struct kv_client *client;
static struct kv_error *err;
static struct kv_item *item;

static void check(bool holds, const char *condition, const char *file, int line)
{
	if (holds)
		return;
	fprintf(stderr, "%s:%d: %s does not hold; last error: %s\n", file, line, condition,
		err ? err->message : "");
	exit(1);
}

static void *guarded(size_t size)
{
	size_t page = (size_t)sysconf(_SC_PAGESIZE), room = (size + page - 1) / page * page;
	char *memory = mmap(NULL, room + page, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	CHECK(memory != MAP_FAILED && mprotect(memory + room, page, PROT_NONE) == 0);
	return memory + room - size;
}

static bool is(struct kv_slice got, const char *expected)
{
	return got.size == strlen(expected) && memcmp(got.data, expected, got.size) == 0;
}

/** The only argument is the endpoints. */
static void open_client(int argc, char **argv)
{
	CHECK(argc == 2);
	err = GUARDED(struct kv_error);
	item = GUARDED(struct kv_item);
	struct kv_config *config = kv_config_new();
	CHECK(kv_config_set(config, "endpoints", argv[1], err) == KV_OK);
	CHECK(kv_config_set(config, "timeout_ms", "30000", err) == KV_OK);
	CHECK(kv_open(config, &client, err) == KV_OK);
	kv_config_free(config);
}

#endif
