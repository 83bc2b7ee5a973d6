/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "server/shard/shard_memory.h"

enum { PIECE = 256 << 10, PIECES = 512 }; /* 128 MiB */

#define MIB ((size_t)1 << 20)

/* Of jemalloc; NULL where the test is not linked with it. */
int mallctl(const char *name, void *old, size_t *old_size, void *new, size_t new_size) __attribute__((weak));

struct shard {
	bool of_its_own; /* memory */
	void *pieces[PIECES];
};

static void *allocate(void *data)
{
	struct shard *s = data;
	if (s->of_its_own)
		shard_memory_begin();
	for (size_t i = 0; i < PIECES; i++) {
		s->pieces[i] = xmalloc(PIECE);
		memset(s->pieces[i], 1, PIECE);
	}
	return NULL;
}

static struct shard grow(bool of_its_own)
{
	struct shard s = {.of_its_own = of_its_own};
	pthread_t thread;
	assert_int_equal(pthread_create(&thread, NULL, allocate, &s), 0);
	pthread_join(thread, NULL);
	return s;
}

static void shrink(struct shard *s)
{
	for (size_t i = 0; i < PIECES; i++)
		free(s->pieces[i]);
}

/** Whether the kernel was asked for huge pages where ADDRESS is. */
static bool lies_on_huge_pages(const void *address)
{
	FILE *file = fopen("/proc/self/smaps", "r");
	assert_non_null(file);
	char line[512];
	bool here = false, found = false, huge = false;
	while (!found && fgets(line, sizeof line, file)) {
		uintptr_t from, to;
		if (sscanf(line, "%" SCNxPTR "-%" SCNxPTR " ", &from, &to) == 2)
			here = from <= (uintptr_t)address && (uintptr_t)address < to;
		found = here && strncmp(line, "VmFlags:", 8) == 0;
		huge = found && strstr(line, " hg");
	}
	fclose(file);
	assert_true(found);
	return huge;
}

static size_t count_huge(const struct shard *s)
{
	size_t huge = 0;
	for (size_t i = 0; i < PIECES; i++)
		huge += lies_on_huge_pages(s->pieces[i]);
	return huge;
}

/** Asks the kernel itself, because /sys need not be mounted. */
static bool kernel_has_huge_pages(void)
{
	void *memory = mmap(NULL, 4 * MIB, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	assert_true(memory != MAP_FAILED);
	bool has = madvise(memory, 4 * MIB, MADV_HUGEPAGE) == 0 && lies_on_huge_pages(memory);
	assert_int_equal(munmap(memory, 4 * MIB), 0);
	return has;
}

static void a_shard_gets_huge_pages_and_other_threads_do_not(void **state)
{
	bool possible = mallctl && kernel_has_huge_pages();
	struct shard other = grow(false), shard = grow(true);
	assert_int_equal(count_huge(&other), 0);
	assert_int_equal(count_huge(&shard), possible ? PIECES : 0);
	shrink(&other);
	shrink(&shard);
}

/** Has freed memory given back, as time does. */
static void purge(void)
{
	assert_int_equal(mallctl("arena.4096.purge", NULL, NULL, NULL, 0), 0); /* of all arenas */
}

static size_t resident(void)
{
	FILE *file = fopen("/proc/self/statm", "r");
	assert_non_null(file);
	size_t pages;
	assert_int_equal(fscanf(file, "%*u %zu", &pages), 1);
	fclose(file);
	return pages * (size_t)sysconf(_SC_PAGESIZE);
}

static void what_a_shard_freed_goes_back(void **state)
{
	if (!mallctl)
		return; /* the C library does as it likes */
	purge();
	size_t before = resident();
	struct shard shard = grow(true);
	assert_true(resident() > before + 120 * MIB);
	shrink(&shard);
	purge();
	assert_true(resident() < before + 16 * MIB);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_shard_gets_huge_pages_and_other_threads_do_not),
		cmocka_unit_test(what_a_shard_freed_goes_back),
	};
	return test_run("shard_memory", tests);
}
