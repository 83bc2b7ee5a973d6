/* SPDX-License-Identifier: Apache-2.0 */
/** The limits and defaults of kvctl archive. docs/reference/archive.md lists them. */
#ifndef KV_CLI_ARCHIVE_LIMITS_H
#define KV_CLI_ARCHIVE_LIMITS_H

enum {
	ARCHIVE_INTERVAL_MS_DEFAULT = 10000,
	ARCHIVE_INTERVAL_MS_MIN = 100,
	ARCHIVE_INTERVAL_MS_MAX = 24 * 3600 * 1000,
	ARCHIVE_KEEP_MS_DEFAULT = 7 * 24 * 3600 * 1000,

	/* A pause between two archive marks is a gap if it is longer than both of these. */
	ARCHIVE_GAP_INTERVALS = 3,
	ARCHIVE_GAP_MS_MIN = 10000,
	/* Retention runs ten times in --keep, within these bounds. */
	ARCHIVE_RETENTION_MS_MIN = 200,
	ARCHIVE_RETENTION_MS_MAX = 600000,
	/* Every so many of its runs, it checks that the objects of the newest archive mark exist. */
	ARCHIVE_RETENTION_RUNS_PER_CHECK = 6,
	/* --at may be this far ahead, since it may come from the clock of another machine. */
	ARCHIVE_FUTURE_MS_MAX = 1000,
	ARCHIVE_FOLLOW_POLL_MS = 500,
	/* While there are no archive marks, the progress of a base is stored each --interval, and at least this often. */
	ARCHIVE_DRAFT_MS_MAX = 10000,

	/* A segment ends with the row that takes it to this size, before compression. */
	ARCHIVE_SEGMENT_SIZE = 16 << 20,
	/* The content of any object. It leaves room for the largest row in a full segment. */
	ARCHIVE_OBJECT_SIZE_MAX = 64 << 20,
	/* An archive mark names this many segments at most. More go into a list object. */
	ARCHIVE_MARK_SEGMENTS_MAX = 16,
	/* Changes below this size never cause a new base, however small the old one is. */
	ARCHIVE_REBASE_SIZE_MIN = 64 << 20,

	/* The memory in which a restore keeps the changed keys. With more keys it makes several passes. */
	ARCHIVE_REPLAY_MEMORY = 512 << 20,
	ARCHIVE_READ_AHEAD = 4, /* segments */
	ARCHIVE_BASE_LANES = 8, /* segments of a base that are read in turns */

	ARCHIVE_NOT_READY_RETRIES = 7, /* with --once, which retries no other failure */
};

/** The bytes of large collections whose pages a restore collects in one pass. */
#define ARCHIVE_SPOOL_SIZE (4ull << 30)

/** Of each value of a standby's redo log, unless limits.value_size is lower. */
#define ARCHIVE_LOG_CHUNK_SIZE (1u << 20)

#endif
