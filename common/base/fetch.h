/* SPDX-License-Identifier: Apache-2.0 */
/** Memory asked for before it is needed, so that nobody waits for it. */
#ifndef KV_BASE_FETCH_H
#define KV_BASE_FETCH_H

#include "base/base.h"

/** Begins to fetch SIZE bytes from PTR on into the processor's caches. Nothing changes, and any address will do. */
static inline void fetch(const void *ptr, size_t size)
{
	enum { CACHE_LINE = 64 };
	if (!ptr)
		return; /* a page that is not there is looked for anew each time */
	for (size_t at = 0; at < size; at += CACHE_LINE)
		__builtin_prefetch((const void *)((uintptr_t)ptr + at));
	if (size > 1) /* they need not begin where a line does */
		__builtin_prefetch((const void *)((uintptr_t)ptr + size - 1));
}

#endif
