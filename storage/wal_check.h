/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A reader for RocksDB's log format, which both the write-ahead log and the MANIFEST use.
 *
 * RocksDB's own reader gets the end of a file wrong in both directions. It takes a length that points past the end, or a header of
 * zeros, for the natural end and silently drops the records behind it. And it refuses a last record that a power cut tore. This reader
 * reports how far a file is intact and what the rest looks like. The caller decides what that means (storage/rocks_verify.h).
 */
#ifndef KV_STORAGE_WAL_CHECK_H
#define KV_STORAGE_WAL_CHECK_H

#include "base/slice.h"
#include "base/status.h"

#define WAL_BLOCK_SIZE  32768u
#define WAL_HEADER_SIZE 7u
#define WAL_SECTOR_SIZE 512u /* the unit that a disk writes completely or not at all */

/** What follows the intact records at the start of a file. */
enum wal_tail {
	WAL_CLEAN,   /* nothing */
	WAL_TORN,    /* a record that is cut short or has a sector of zeros, as an interrupted write leaves it */
	WAL_GARBLED, /* a last record that is wrong in any other way */
	/* A bad record, and behind it the start of a good one. An unfinished record whose value holds a RocksDB log looks the same. */
	WAL_DAMAGED,
};

struct wal_report {
	uint64_t size;        /* of the file */
	uint64_t intact_size; /* the end of the last record before the first bad one */
	enum wal_tail tail;
};

/** Takes one complete record with correct checksums. RECORD is borrowed for the call. */
typedef void wal_record_fn(void *arg, struct slice record);

/** Checks the bytes of a file. VISIT, which may be NULL, gets every good record in order, also those behind damage. */
struct wal_report wal_check(struct slice log, wal_record_fn *visit, void *arg);

/** The same for the file NAME in the open DIRECTORY. KV_NOT_FOUND, or KV_IO with errno set. */
enum kv_status wal_check_file(int directory, const char *name, wal_record_fn *visit, void *arg,
			      struct wal_report *ret);

#endif
