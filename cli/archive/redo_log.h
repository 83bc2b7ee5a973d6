/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A redo log in numbered keys of a linearizable store: the chunks 1 to N, and an anchor whose write commits them. Whoever takes
 * over applies a committed log again, and drops any other. This is the protocol of tree_log.h without its I/O, so the simulator runs it.
 *
 * A write that failed in doubt may take effect during a later log. So every write has a condition, and the anchor names the version of
 * its last chunk. One that arrives after its chunks were dropped then commits nothing.
 *
 * Nor may it arrive while they are being dropped: a late delete could then take a chunk from a log that is half applied. So the anchor replaces
 * a void one, which names no chunks, and which a drop deletes first. A drop only deletes, so it works on a full disk.
 *
 * Functions return the first error of the store, after which only redo_log_settle may follow. One owner.
 */
#ifndef KV_CLI_ARCHIVE_REDO_LOG_H
#define KV_CLI_ARCHIVE_REDO_LOG_H

#include "base/buf.h"
#include "base/status.h"

enum { REDO_LOG_ANCHOR = 0 };

/** The version of a key. Zero stands for an absent one. */
struct redo_version {
	uint64_t hlc, id;
};

/** The caller embeds it, sets the functions and zeroes the rest. */
struct redo_log {
	/** Replaces VALUE. KV_NOT_FOUND if the key is absent. */
	enum kv_status (*get)(struct redo_log *log, uint64_t number, struct buf *value,
			      struct redo_version *ret_version);
	/** Writes if the key has *VERSION, which becomes the new one. An empty VALUE deletes. */
	enum kv_status (*set)(struct redo_log *log, uint64_t number, struct slice value,
			      struct redo_version *version);
	/** Reads and carries out the chunks 1 to COUNT. It must be idempotent. */
	enum kv_status (*apply)(struct redo_log *log, uint64_t count);

	uint64_t count;           /* private: the chunks that were appended */
	struct redo_version last; /* private: the version of the last one */
};

/** The store has no other log. CHUNK is not empty. */
enum kv_status redo_log_append(struct redo_log *log, struct slice chunk);

/** Commits and settles the log. It does nothing without chunks. */
enum kv_status redo_log_commit(struct redo_log *log);

/** Applies the store's log if it is committed, and then removes it. */
enum kv_status redo_log_settle(struct redo_log *log);

#endif
