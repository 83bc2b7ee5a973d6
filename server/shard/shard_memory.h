/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What a shard with many keys allocates lies on huge pages.
 *
 * The next request's key lies anywhere in the shard's memory. With pages of 4 KiB the processor has to look up nearly each of them
 * first. Other threads, whose memory comes and goes, keep small pages.
 */
#ifndef KV_SERVER_SHARD_MEMORY_H
#define KV_SERVER_SHARD_MEMORY_H

#include <stdbool.h>

/** How many bytes a shard's keys take when it begins: huge pages are not for a node that is to stay small. */
#define SHARD_MEMORY_MANY ((size_t)16 << 20)

/**
 * From here on the calling thread allocates from memory of its own, on huge pages if the kernel has them. Called once a thread.
 * Without jemalloc, or when that has no memory left, the thread allocates as before.
 */
void shard_memory_begin(void);

/** For all threads: whether freed memory is kept for some seconds, as it is at first, or returned to the kernel at once. */
void shard_memory_keep_freed(bool keeps);

#endif
