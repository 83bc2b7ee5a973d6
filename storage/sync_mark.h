/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The sync mark: a high-water mark of what the store has made durable, kept outside RocksDB's files in the file SYNCED.
 *
 * A log cannot show by itself whether its end was never written or was lost later. The mark can. It is rewritten after each fsync of
 * the log and before the write is acknowledged, so it is never ahead of what is durable. It gets no fsync of its own, which would
 * double the latency of a commit. It is therefore exact after a clean stop or a crash of the process, and after a power cut it is a
 * lower bound, about SYNC_MARK_WRITEBACK_US old. The layout is in docs/internals/storage-format.md.
 *
 * One thread at a time: the one that writes to the store.
 */
#ifndef KV_STORAGE_SYNC_MARK_H
#define KV_STORAGE_SYNC_MARK_H

#include "base/status.h"
#include "base/types.h"

#define SYNC_MARK_FILE         "SYNCED"
#define SYNC_MARK_WRITEBACK_US (1 * USEC_PER_SEC)

struct sync_mark {
	uint64_t sequence;      /* RocksDB's sequence number of the last durable change */
	uint64_t manifest;      /* number of the MANIFEST in use; every start of RocksDB makes a new one */
	uint64_t manifest_size; /* it holds at least so many bytes of intact records */
	uint64_t first_log;     /* number of the log that this start of the store began with */
	uint64_t boot;          /* hash of the kernel's boot ID; 0: not known */
	bool closed;            /* the store was closed, and the mark had an fsync */
};

/** Reads the mark in the open DIRECTORY. False if it is missing or damaged, which loses no data. */
MUST_USE bool sync_mark_read(int directory, struct sync_mark *ret);

/** True if no later update of MARK can have been lost with the page cache. */
bool sync_mark_is_exact(const struct sync_mark *mark);

/** Keeps the mark of an open store. All members are private. Zero-initialised is inactive: sync_marker_end does nothing. */
struct sync_marker {
	bool active;
	int directory; /* borrowed */
	int fd;
	struct sync_mark mark;
	usec_t writeback_us; /* when the next one is due */
};

/*
 * These return false, with errno set, if the mark cannot be written. SEQUENCE is durable.
 */

/** RocksDB has just opened the store in DIRECTORY, which stays open until sync_marker_end. Writes the mark durably. */
MUST_USE bool sync_marker_begin(struct sync_marker *m, int directory, uint64_t sequence);

MUST_USE bool sync_marker_advance(struct sync_marker *m, uint64_t sequence);

/** Closes the file. CLEAN: no write failed, so the mark is made durable as exact. */
void sync_marker_end(struct sync_marker *m, bool clean);

#endif
