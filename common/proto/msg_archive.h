/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Messages for the archive: the state of the archiver and of a standby, the catalog as text, and the rounds of an archive mark.
 * Included by proto/msg.h.
 */
#ifndef KV_PROTO_MSG_ARCHIVE_H
#define KV_PROTO_MSG_ARCHIVE_H

#include "proto/msg_types.h"

/** Numbers never change. */
enum archive_work {
	ARCHIVE_INFO = 1,
	ARCHIVE_REPORT = 2,         /* token, mark_ms */
	ARCHIVE_UNLOCK = 3,         /* token */
	ARCHIVE_STANDBY_REPORT = 4, /* standby_token, standby_mark_ms */
	ARCHIVE_WORKS,
};

/** What changes too often for the catalog. Each field only rises, so nodes merge it by taking the maximum. */
struct archive_progress {
	uint64_t mark_ms;         /* end of the newest stored archive mark */
	uint64_t reported_ms;     /* when an archiver last renewed its lock */
	uint32_t unlocked;        /* the highest token that was given back */
	uint32_t standby_first;   /* standby_state.first of the standby that the next field is about */
	uint64_t standby_mark_ms; /* rises only while standby_first stays */
};

/** OP_ARCHIVE and its reply, and between nodes OP_ARCHIVE_SYNC, which has only `progress`. */
struct msg_archive {
	enum archive_work work;
	uint32_t token, standby_token; /* reply: the last that were given out */
	struct archive_progress progress;
	/* reply */
	enum kv_status status;
	struct slice message;
	bool archived, locked, standby;
	uint32_t interval_ms;
	uint64_t since_ms, now_ms;
	struct slice archiver, source;
};

/** OP_CATALOG_EXPORT and its reply: a page of the settings and the catalog, as lines of JSON. */
struct msg_catalog_export {
	uint64_t version, map_epoch; /* the least that the node must have */
	uint32_t offset;
	/* reply */
	enum kv_status status;
	struct slice message;
	uint32_t size; /* the size of the whole exported text */
	uint64_t hash; /* the hash of the whole exported text */
	struct slice text;
};

/** OP_MARK and its reply, between two cores (replication/feed/archive_mark.c). */
struct msg_mark {
	uint32_t core;     /* the sending shard */
	uint32_t pause_ms; /* start no transaction for so long; 0 ends a pause */
	hlc_t floor;       /* raise the promise floors of all partitions to it first; 0: none */
	/* reply */
	bool committing; /* a transaction of this core is being locked or decided */
	bool releasing;  /* a transaction of this core is being unlocked */
	bool locked;     /* the core may hold a locked key */
	bool held; /* it has held or rescued writes, or hints for a quorum: the watch may have no note of them */
	uint64_t locks; /* changes whenever it stores a lock, or restarts */
	hlc_t noted; /* no note of its journal of all buckets is above this position; 0: it has no such journal */
};

#endif
