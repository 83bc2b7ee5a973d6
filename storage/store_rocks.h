/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The storage engine on disk: RocksDB behind the contract of storage/store.h.
 *
 * One database a node, one directory, one process at a time (a lock file sees to it). What is in the directory, which
 * options are set and why is in docs/internals/storage-format.md. RocksDB's build may keep its own assertions, which abort the
 * process on misuse; so every scan is closed before the store is, and that is asserted here first.
 *
 * An encrypted store seals the value of every row in every table (storage/cipher.h) before RocksDB sees it, with the
 * table's number as the domain and the row's key as the name. A value that is not authentic is KV_CORRUPT.
 *
 * Never fork after opening and go on in the child: RocksDB's threads do not exist there. fork and exec is fine.
 *
 * Threads: as in the contract. store_rocks_failure may be called from any.
 */
#ifndef KV_STORAGE_STORE_ROCKS_H
#define KV_STORAGE_STORE_ROCKS_H

#include "storage/keyring.h"
#include "storage/store.h"

#define ROCKS_CACHE_SIZE_DEFAULT        (64u << 20)
#define ROCKS_WRITE_BUFFER_SIZE_DEFAULT (4u << 20)
#define ROCKS_MEMTABLES                 8 /* of that size that memory is for if nobody says how much */

/* Of table files. Either reads what the other has written. */
enum rocks_compression {
	ROCKS_LZ4,
	ROCKS_ZSTD, /* in the last level, where most data are: smaller, and dearer to compact */
};

struct rocks_config {
	const char *path;           /* the directory; borrowed for the call */
	uint64_t memory;            /* bytes of cache and memtables together; 0: the cache's and ROCKS_MEMTABLES */
	uint64_t cache_size;        /* bytes of the block cache, less than memory; 0: the default */
	uint64_t write_buffer_size; /* bytes of one memtable of the data table, up to six exist; 0: the default */
	uint64_t merge_memory;      /* bytes for the input of one compaction, besides `memory`; 0: plenty */
	uint64_t headroom; /* bytes of the disk that stay free: files and compactions are sized to fit; 0: plenty */
	unsigned cores;    /* of the machine, for the number of background threads; 0: few */
	enum rocks_compression compression;
	const char *changes; /* RocksDB's options in its own words, in place of ours: to measure them; NULL: none */
	bool paused;         /* it opens as after rocks_space_pause */
	bool read_only;      /* of a checkpoint: changes nothing there, and nothing can be written */
	bool meta_only;      /* with read_only: opens quickly, and only for store_get in STORE_META */
	bool create_if_missing; /* make the directory (its parent must exist) and an empty store in it */
	/* Borrowed; NULL or empty: no encryption. A new store is encrypted under the first key. */
	const struct master_keys *keys;
	bool accept_unencrypted; /* an existing store without encryption opens although there are keys */
	bool compress_encrypted; /* rocks_convert encrypts packed rows without unpacking them */
};

/**
 * Opens, replays the write-ahead log and tests that reads answered from memory alone can be trusted.
 *
 *   KV_NOT_FOUND  there is no store at the path, and create_if_missing is off
 *   KV_REFUSED    another process has it open, or the keys do not fit it; nothing on disk was changed
 *   KV_CORRUPT    a file is damaged, cut short or missing; nothing on disk was changed. A torn last record is what
 *                 a crash leaves: it is dropped, and store_rocks_torn reports it
 *   KV_VERSION    written by a newer version
 *   KV_INTERNAL   this build of RocksDB failed the test
 *   KV_IO         anything else: rights, full disk, no such parent directory
 *
 * On success *RET is closed with store_close. On failure *RET is untouched and ERR (may be NULL) says what to do.
 */
enum kv_status store_rocks_open(const struct rocks_config *config, struct store **ret, struct error *err);

/** S was made by store_rocks_open. */
bool store_rocks_is_encrypted(struct store *s);

/** What store_rocks_open cut off the ends of the logs and the MANIFEST. */
struct rocks_torn {
	char file[32];       /* the last of them */
	uint64_t size;       /* bytes, of all together */
	bool unacknowledged; /* proven; otherwise it only looks like a write that a power cut interrupted */
};

/** False, and *RET untouched, if nothing was cut off. S was made by store_rocks_open. */
MUST_USE bool store_rocks_torn(struct store *s, struct rocks_torn *ret);

/**
 * Makes the directory PATH, in one that is there, a store of its own that holds what S held at some moment of the call: every write that had
 * returned before. Its table files are links to those of S, so it takes seconds and hardly any room, until S has replaced them; both must be on one
 * file system. Any thread, beside everything but store_close. KV_IO: ERR says why, S goes on, and what there is of PATH or PATH.tmp is
 * the caller's to remove.
 */
enum kv_status store_rocks_checkpoint(struct store *s, const char *path, struct error *err);

/**
 * The first error that made a call answer KV_IO or KV_CORRUPT, with RocksDB's own words, for the one who stops the
 * process. False, and *RET untouched, if there was none. S was made by store_rocks_open.
 */
bool store_rocks_failure(struct store *s, struct error *ret);

#endif
