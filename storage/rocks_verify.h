/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Crash recovery check: proves that a store still holds everything it made durable, before RocksDB may change a file.
 *
 * RocksDB opens whatever prefix of the MANIFEST and of the logs it can read, and then deletes the table files that the prefix does not
 * name. A replica that goes on from there has silently forgotten writes it voted for. So the store opens only if
 *
 *   - the MANIFEST is intact up to a torn tail, and at least as long as the sync point says (storage/sync_point.h);
 *   - all table files that it names exist, and so does the oldest log that it needs. A lost MANIFEST record matters only if RocksDB
 *     deleted a file because of it, and that file is then missing;
 *   - the sequence numbers in the logs continue those of the table files without a gap, up to the sync point.
 *
 * What follows is a write that was interrupted. It is cut off, since RocksDB would refuse it.
 */
#ifndef KV_STORAGE_ROCKS_VERIFY_H
#define KV_STORAGE_ROCKS_VERIFY_H

#include "storage/store_rocks.h"

/**
 * Checks the store in DIRECTORY, which is open at PATH and locked. KV_OK: *RET says what was cut off. KV_CORRUPT, KV_IO: ERR says why.
 * A store that is refused as damaged keeps its files as they were.
 */
enum kv_status rocks_verify(int directory, const char *path, struct rocks_torn *ret, struct error *err);

#endif
