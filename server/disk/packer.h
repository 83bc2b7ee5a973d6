/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Chooses the records that a shard stores as packed rows (storage/packed_row.h), and compresses them.
 *
 * The commit thread is serial, so it compresses nothing. The shard compresses a value that takes a fraction of a millisecond, and a pool of
 * threads takes the larger ones. Their writes are queued at once, to keep their order, and the commit thread waits when it reaches one.
 *
 * Compressing pays only if the row reaches a table file. So records that are likely to be replaced in the memtable are left to RocksDB.
 * That is a guess, and a disk that is short of space cannot afford a wrong one: a new TTL could make a row several times as large.
 *
 * On the shard's thread. No call fails: a record that does not shrink is stored as it is.
 */
#ifndef KV_SERVER_DISK_PACKER_H
#define KV_SERVER_DISK_PACKER_H

#include "replication/core/step.h"
#include "server/disk/commit.h"
#include "server/sys/reader.h"

#define PACKER_HOT_US (100 * USEC_PER_MSEC) /* a key that is written again so soon will probably be again */

enum {
	PACKER_LOOP_SIZE_MAX = 128 << 10, /* of a record that an event loop compresses or decompresses itself */
	PACKER_RECENT_KEYS = 256,
};

/** Starts zeroed. */
struct packer {
	struct reader *pool; /* public: NULL while no row may be packed */
	struct packer_recent {
		uint64_t hash;
		usec_t written_us;
	} recent[PACKER_RECENT_KEYS]; /* private: the last large records */
};

/** Holds the bytes of one packed row. */
struct packing;

/** Notes PUT, and returns whether it is worth compressing. DISK_TIGHT is commit_stats.room_tight at this moment. */
bool packer_wants(struct packer *p, const struct disk_put *put, bool disk_tight, usec_t now_us);

/**
 * Replaces the value of OP by its packed row, now or before the commit thread uses it. OP is of a put that packer_wants, and belongs to
 * WRITE, which has its owner and is queued next. Once for each write. Release the result when WRITE is done.
 */
struct packing *packer_pack(const struct packer *p, struct commit_write *write, struct store_op *op);

/** NULL is allowed. */
void packing_unref(struct packing *packing);

#endif
