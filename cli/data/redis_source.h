/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The strings, hashes, sets, sorted sets and lists of a running Redis server as rows for `load`, read with hiredis.
 *
 * Each batch is a SCAN, a pipeline of TYPE, one of STRLEN or MEMORY USAGE, and pipelines of reads and PTTL whose replies
 * are taken one row at a time. One command reads a whole collection, so that it is a state that the key really had. Redis counts replies that wait for a client towards maxmemory and evicts keys to make room for them, so the
 * pipelines of reads are bounded by the size of their values.
 *
 * The server is only read. The result is no snapshot: a key that changes meanwhile may come in any of its states, and
 * SCAN may return a key twice. One thread.
 */
#ifndef KV_CLI_DATA_REDIS_SOURCE_H
#define KV_CLI_DATA_REDIS_SOURCE_H

#include "cli/data/redis_url.h"
#include "cli/text/json.h"
#include "cli/text/rows.h"

#define REDIS_SOURCE_BATCH     256 /* COUNT of each SCAN */
#define REDIS_SOURCE_TIMEOUT_S 30  /* for the connection, and for each read and write */

/** Of the values that one pipeline asks for. A larger value is asked for alone. */
#define REDIS_SOURCE_PIPELINE_SIZE (256u << 10)

/** No cluster stores a larger value, so it is not fetched. */
#define REDIS_SOURCE_VALUE_SIZE_MAX (16u << 20)

/** A collection that takes more memory in Redis is fetched only if its reply fits below maxmemory. */
#define REDIS_SOURCE_MEMORY_MAX (16 * (uint64_t)REDIS_SOURCE_VALUE_SIZE_MAX)

struct redis_source {
	/* read-only */
	uint64_t seen, total; /* keys of all types: so far, and at the start (0: not known) */
	json_t *skipped;      /* the name of a type -> the number of its keys */
	bool is_cluster;      /* the server is one node of a Redis Cluster */
	bool is_stale;        /* the server is a replica without a link to its primary */
	uint64_t evicted;     /* keys that the server evicted during the load; set at its end */

	/* private */
	struct redisContext *link;
	struct redisReply *page; /* of the last SCAN; NULL before the first */
	uint64_t *sizes;         /* of the value of each of its keys */
	enum value_type *types;  /* the same */
	size_t next, asked;      /* a read and PTTL are in flight for the keys from `next` up to `asked` */
	uint64_t asked_ms;       /* wall time before they were sent */
	uint64_t evicted_before;
	uint64_t room;                     /* bytes below maxmemory */
	uint64_t groups;                   /* read-only: consumer groups of the streams, which are left behind */
	uint64_t members_left, expires_ms; /* of the collection that is being returned in parts */
	uint32_t part;
};

/**
 * Connects, logs in and selects the database. Without a password in URL, that in REDISCLI_AUTH is used. KV_IO, also for
 * a replica that has not synced. SOURCE is to be released in any case.
 */
MUST_USE enum kv_status redis_source_open(struct redis_source *source, const struct redis_url *url,
					  struct error *err);

/** Fits CLEANUP. */
void redis_source_release(struct redis_source *source);

/**
 * The next row, with expires_ms on this machine's clock. KV_NOT_FOUND: there are no more, or Ctrl-C. KV_INVALID: this value is
 * too large, and the next call continues after it. KV_IO: reading cannot continue.
 */
MUST_USE enum kv_status redis_source_read(struct redis_source *source, struct row *row, struct error *err);

#endif
