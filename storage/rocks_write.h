/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The write half of store_rocks: batches, and the threads that write the parts of a large one at the same time.
 *
 * Most of a write's CPU time goes into building the batch and filling the memtable. RocksDB fills it in parallel for the threads
 * that wait together in its write queue: one of them logs all their batches as one record and syncs it, and then each inserts its
 * own. The first thread to arrive would find the queue empty and go alone. So the caller occupies the queue with an empty synced
 * batch, and the parts gather behind it. That costs an fsync. A part that is late costs another, and nothing else.
 *
 * Every part is a synced write. So the log has at most one record that is not durable, which recovery relies on
 * (storage/rocks_verify.h), and no reader sees a change before it is durable.
 *
 * Threads: one caller at a time. Writer threads start at their first use. Errors are those of storage/store.h.
 */
#ifndef KV_STORAGE_ROCKS_WRITE_H
#define KV_STORAGE_ROCKS_WRITE_H

#include "storage/rocks_inside.h"

/** store_write and store_write_parts of a store_rocks. */
enum kv_status rocks_write(struct store *s, const struct store_op *ops, size_t count, bool sync);
enum kv_status rocks_write_parts(struct store *s, const struct store_part *parts, size_t count);

/** Writes BATCH durably. It stays the caller's. */
enum kv_status rocks_write_batch(struct store_rocks *r, rocksdb_writebatch_t *batch);

/** Ends the writer threads and frees their batches. */
void rocks_write_release(struct store_rocks *r);

#endif
