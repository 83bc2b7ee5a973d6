/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/shard_memory.h"

#if __has_include(<jemalloc/jemalloc.h>)
#include <jemalloc/jemalloc.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/mman.h>

#include "base/base.h"

#define HUGE_PAGE ((size_t)2 << 20)

/* How many free bytes in a row are worth a broken huge page. */
#define WORTH_BREAKING (HUGE_PAGE / 4)

/* Only the program kvd is linked with jemalloc; elsewhere this is NULL. */
extern __typeof(mallctl) mallctl __attribute__((weak));

static pthread_once_t once = PTHREAD_ONCE_INIT;
static extent_hooks_t *usual; /* jemalloc's own; NULL: there is none */
static extent_hooks_t hooks;  /* for memory of shards */

static _Atomic bool returns_all; /* freed memory is not kept */

/** Obtains SIZE bytes of address space from the kernel, as jemalloc(3) says of extent_alloc_t. */
static void *obtain(extent_hooks_t *unused, void *address, size_t size, size_t alignment, bool *zero, bool *commit,
		    unsigned arena)
{
	(void)unused;
	if (!address && size >= HUGE_PAGE)
		alignment = MAX(alignment, HUGE_PAGE);
	void *memory = usual->alloc(usual, address, size, alignment, zero, commit, arena);
	if (memory)
		(void)madvise(memory, size, MADV_HUGEPAGE); /* a kernel without them keeps to small ones */
	return memory;
}

/**
 * Gives back LENGTH bytes at OFFSET that were freed, unless they are few: a huge page is broken by that, and what is left of it has small ones.
 * jemalloc offers each piece only once. Without a delay it does so before the piece has merged with its neighbours, so all must go then.
 */
static bool give_back(extent_hooks_t *unused, void *address, size_t size, size_t offset, size_t length,
		      unsigned arena)
{
	(void)unused;
	bool is_kept = length < WORTH_BREAKING && !atomic_load_explicit(&returns_all, memory_order_relaxed);
	return is_kept || usual->purge_forced(usual, address, size, offset, length, arena);
}

static void find_usual(void)
{
	size_t size = sizeof usual;
	if (!mallctl || mallctl("arena.0.extent_hooks", &usual, &size, NULL, 0) != 0)
		return;
	hooks = *usual;
	hooks.alloc = obtain;
	hooks.purge_forced = give_back;
	hooks.purge_lazy = NULL;
	hooks.dalloc = NULL; /* addresses are kept for the next time */
}

void shard_memory_begin(void)
{
	pthread_once(&once, find_usual);
	if (!usual)
		return;
	extent_hooks_t *own = &hooks;
	unsigned arena;
	size_t size = sizeof arena;
	if (mallctl("arenas.create", &arena, &size, &own, sizeof own) != 0)
		return;
	(void)mallctl("thread.arena", NULL, NULL, &arena, sizeof arena);
}

void shard_memory_keep_freed(bool keeps)
{
	unsigned count;
	ssize_t delay_ms = 0;
	size_t count_size = sizeof count, delay_size = sizeof delay_ms;
	if (!mallctl || mallctl("arenas.narenas", &count, &count_size, NULL, 0) != 0)
		return;
	if (keeps && mallctl("opt.dirty_decay_ms", &delay_ms, &delay_size, NULL, 0) != 0)
		return;

	atomic_store_explicit(&returns_all, !keeps, memory_order_relaxed);

	/* That fails for an arena that no thread has used yet, which has nothing to return. */
	for (unsigned arena = 0; arena < count; arena++) {
		char name[48];
		snprintf(name, sizeof name, "arena.%u.dirty_decay_ms", arena);
		(void)mallctl(name, NULL, NULL, &delay_ms, sizeof delay_ms);
	}
}

#else

void shard_memory_begin(void) {}

void shard_memory_keep_freed(bool keeps) { (void)keeps; }

#endif
