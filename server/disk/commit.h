/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Group commit: one thread a node that makes the writes of all shards durable with as few syncs as possible.
 *
 * The thread takes everything that was queued, writes it as one batch with one sync, and posts each write back to its
 * shard's loop. While it syncs, the next group gathers; one that nobody waits for gathers for UNSYNCED_WAIT_MS. Writes of
 * one shard become durable, and come back, in the order in which the shard queued them. An engine error is fatal: what is
 * on disk is then uncertain, so the process logs it and aborts; the node's quorum repairs what the restart does not bring
 * back.
 *
 * A large group is split by shard, and the engine writes the parts in parallel (server/disk/commit_group.h).
 */
#ifndef KV_SERVER_COMMIT_H
#define KV_SERVER_COMMIT_H

#include <semaphore.h>

#include "base/hist.h"
#include "server/disk/disk_room.h"
#include "server/sys/loop.h"
#include "storage/store.h"

/** Bytes that suffice for the write of a small record, with its operations, their keys and their values. */
enum { COMMIT_SMALL_WRITE_SIZE = 512 };

/** One atomic write. Embedded in the caller's struct, which holds the operations' bytes. */
struct commit_write {
	struct loop_item done; /* public: run is called on OWNER's loop when the write is durable */
	usec_t began_us;       /* read-only in run: the engine got it then, on the monotonic clock */
	bool followed; /* read-only in run: the same function is called for a later write of the same sync */
	struct mpsc_node link;      /* private */
	struct loop *owner;         /* public */
	const struct store_op *ops; /* public; they and their bytes live until done runs */
	size_t count;               /* public: 1 or more */
	sem_t *ready;  /* public: another thread posts it when it has finished OPS; NULL: they are finished */
	bool may_wait; /* public: nobody waits for it */
	uint8_t lane;  /* public: 1 + the number of the only shard that writes these rows; 0: any shard may */
	bool drops; /* public: each operation removes the range from its key up to its value (empty: the table's end) */
};

/** Monotonic, written by the commit thread, readable by any. */
struct commit_stats {
	_Atomic uint64_t groups;       /* batches handed to the engine, each with one sync */
	_Atomic uint64_t data_groups;  /* of them: those that changed a record */
	_Atomic uint64_t split_groups; /* of them: those that were written in parallel */
	_Atomic uint64_t writes;       /* of the shards, in those batches */
	_Atomic uint64_t records;      /* rows changed by them */
	_Atomic uint64_t bytes;        /* of their keys and values */
	_Atomic uint64_t busy_us;      /* time spent in the engine */
	_Atomic uint64_t group_us_max;
	_Atomic usec_t writing_since_us; /* the engine has a batch since then; 0: it has none */
	_Atomic uint32_t free_pct;       /* disk_room_free_pct; 0: not known */
	_Atomic uint64_t free_bytes;     /* of the disk */
	_Atomic uint64_t disk_bytes;     /* size of the disk; 0: not known */
	_Atomic uint64_t reserve;        /* bytes that are to stay free */
	_Atomic uint64_t move_reserve; /* bytes that moves leave free: the reserve, and room for clients' writes */
	_Atomic bool room_tight;       /* less than that is free */
	_Atomic bool room_low;         /* fewer bytes or inodes than are to stay free */
	_Atomic bool room_exhausted;   /* less than half of that, and of the default reserve */
	_Atomic bool room_frozen; /* writes have used their part of the reserve, and must wait until it is freed */
};

struct commit;

/** Starts the thread. STORE outlives the commit. Never NULL. */
struct commit *commit_new(struct store *store);

/** From now on the room in DIRECTORY, which stays there, is looked at now and then. Before the first write. */
void commit_watch_room(struct commit *c, const char *directory);

/**
 * Compactions that are behind are larger than usual, so BACKLOG(store) bytes stay free as well, up to a few times the default reserve.
 * Before the first write.
 */
void commit_watch_backlog(struct commit *c, uint64_t (*backlog)(struct store *store));

/** So many bytes are to stay free there; 0: a twentieth of the disk, at most DISK_RESERVE_MAX. Any thread, any time. */
void commit_keep_free(struct commit *c, uint64_t bytes);

/** The store takes BYTES on the disk. The room that moves leave for clients' writes grows with it. Any thread, any time. */
void commit_note_store_size(struct commit *c, uint64_t bytes);

/** The first BYTES of commit_stats.bytes have left no garbage that waits for a compaction, nor taken any of the reserve. Any thread, any time. */
void commit_note_settled(struct commit *c, uint64_t bytes);

/** Measures the watched disk now. False if there is none, or its size is not known. Any thread. */
MUST_USE bool commit_measure_room(const struct commit *c, struct disk_room *ret);

/** What commit_keep_free with 0 keeps free on the disk of DIRECTORY; 0 if that is not known. */
uint64_t commit_default_reserve(const char *directory);

/** Ends the thread after everything queued is durable and posted back. NULL is allowed. */
void commit_free(struct commit *c);

/** Queues WRITE. Any thread. */
void commit_submit(struct commit *c, struct commit_write *write);

/** The same, but leaves it to the caller when the thread is woken: true if commit_hurry is to follow, once for any number of writes. */
MUST_USE bool commit_queue(struct commit *c, struct commit_write *write);

/** Somebody waits for a write that was queued as one that may wait: it goes now, and all others with it. Any thread. */
void commit_hurry(struct commit *c);

/** Returns when all that was queued before is durable. Not from a loop's thread, which others may wait for. */
void commit_wait(struct commit *c);

/**
 * The same without waiting: BARRIER, which has only `done` and `owner`, comes back when all that was queued before is durable.
 * False if that is so already; BARRIER is then not queued. Any thread.
 */
MUST_USE bool commit_queue_barrier(struct commit *c, struct commit_write *barrier);

/** The engine lets writes wait until compaction has caught up. Any thread; asks the engine, which may hang with its disk. */
bool commit_is_held_back(const struct commit *c);

const struct commit_stats *commit_stats(const struct commit *c);

/** How long batches took, sync included; its writer is the commit thread (hist_merge_live). */
const struct hist *commit_sync_us(const struct commit *c);

#endif
