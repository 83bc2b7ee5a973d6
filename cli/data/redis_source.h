/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The string keys of a running Redis server as rows for `load`, read with hiredis.
 *
 * Each batch is a SCAN, a pipeline of TYPE, and a pipeline of GET and PTTL whose replies are read one row at a time.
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

struct redis_source {
	/* read-only */
	uint64_t seen, total; /* keys of all types: so far, and at the start (0: not known) */
	json_t *skipped;      /* the name of a type -> the number of its keys */
	bool is_cluster;      /* the server is one node of a Redis Cluster */

	/* private */
	struct redisContext *link;
	struct redisReply *page; /* of the last SCAN; NULL before the first */
	bool *wanted;            /* for each of its keys: GET and PTTL were sent */
	size_t next;
	uint64_t asked_ms; /* wall time before they were sent */
};

/**
 * Connects, logs in and selects the database. Without a password in URL, that in REDISCLI_AUTH is used. KV_IO.
 * SOURCE is to be released in any case.
 */
MUST_USE enum kv_status redis_source_open(struct redis_source *source, const struct redis_url *url,
					  struct error *err);

/** Fits CLEANUP. */
void redis_source_release(struct redis_source *source);

/** The next row, with expires_ms on this machine's clock. KV_NOT_FOUND: there are no more, or Ctrl-C. KV_IO: reading cannot continue. */
MUST_USE enum kv_status redis_source_read(struct redis_source *source, struct row *row, struct error *err);

#endif
