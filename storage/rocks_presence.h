/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Notices that the files of an open store were deleted, moved or replaced. RocksDB keeps them open, so its reads, writes and fsyncs
 * go on succeeding, although the next start would find nothing.
 */
#ifndef KV_STORAGE_ROCKS_PRESENCE_H
#define KV_STORAGE_ROCKS_PRESENCE_H

#include <sys/stat.h>

#include "storage/store.h"

/** Zero-initialised is valid. One thread, beside everything but store_close. */
struct rocks_presence {
	struct timespec complete; /* private: when the directory was modified before it was last found complete */
};

/** KV_IO if the path of S, which store_rocks_open has made, lacks one of its files. Cheap while the directory has not changed. */
enum kv_status rocks_presence_check(struct rocks_presence *p, struct store *s, struct error *err);

#endif
