/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The sync point: the end of what the store has made durable, kept outside RocksDB's files in the file SYNCED.
 *
 * A log cannot show by itself whether its end was never written or was lost later. The sync point can. It is rewritten after each fsync of
 * the log and before the write is acknowledged, so it is never ahead of what is durable. It gets no fsync of its own, which would
 * double the latency of a commit. It is therefore exact after a clean stop or a crash of the process, and after a power cut it is a
 * lower bound, about SYNC_POINT_WRITEBACK_US old. The layout is in docs/internals/storage-format.md.
 *
 * One thread at a time: the one that writes to the store.
 */
#ifndef KV_STORAGE_SYNC_POINT_H
#define KV_STORAGE_SYNC_POINT_H

#include "base/status.h"
#include "base/types.h"

#define SYNC_POINT_FILE         "SYNCED"
#define SYNC_POINT_WRITEBACK_US (1 * USEC_PER_SEC)

struct sync_point {
	uint64_t sequence;      /* RocksDB's sequence number of the last durable change */
	uint64_t manifest;      /* number of the MANIFEST in use; every start of RocksDB makes a new one */
	uint64_t manifest_size; /* it holds at least so many bytes of intact records */
	uint64_t first_log;     /* number of the log that this start of the store began with */
	uint64_t boot;          /* hash of the kernel's boot ID; 0: not known */
	bool closed;            /* the store was closed, and the sync point had an fsync */
};

/** Reads the sync point in the open DIRECTORY. False if it is missing or damaged, which loses no data. */
MUST_USE bool sync_point_read(int directory, struct sync_point *ret);

/** True if no later update of POINT can have been lost with the page cache. */
bool sync_point_is_exact(const struct sync_point *point);

/** Keeps the sync point of an open store. All members are private. Zero-initialised is inactive: sync_file_end does nothing. */
struct sync_file {
	bool active;
	int directory; /* borrowed */
	int fd;
	struct sync_point point;
	usec_t writeback_us; /* when the next one is due */
};

/*
 * These return false, with errno set, if the sync point cannot be written. SEQUENCE is durable.
 */

/** RocksDB has just opened the store in DIRECTORY, which stays open until sync_file_end. Writes the sync point durably. */
MUST_USE bool sync_file_begin(struct sync_file *file, int directory, uint64_t sequence);

MUST_USE bool sync_file_advance(struct sync_file *file, uint64_t sequence);

/** Closes the file. CLEAN: no write failed, so the sync point is made durable as exact. */
void sync_file_end(struct sync_file *file, bool clean);

#endif
