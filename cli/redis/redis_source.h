/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The strings and collections of a running Redis server as rows for `load`.
 *
 * Each batch is a SCAN or some given keys, a pipeline of TYPE, one of STRLEN or MEMORY USAGE, and pipelines of reads and PTTL whose replies
 * are taken one row at a time. One command reads a whole collection, so that it is a state that the key really had. Redis counts replies that wait for a client towards maxmemory and evicts keys to make room for them, so the
 * pipelines of reads are bounded by the size of their values.
 *
 * The server is only read. The result is no snapshot: a key that changes meanwhile may come in any of its states, and
 * SCAN may return a key twice. One thread.
 */
#ifndef KV_CLI_REDIS_REDIS_SOURCE_H
#define KV_CLI_REDIS_REDIS_SOURCE_H

#include "cli/ctl/ctl.h"
#include "cli/redis/redis_fields.h"
#include "cli/redis/redis_groups.h"
#include "cli/redis/redis_info.h"
#include "cli/text/rows.h"

#define REDIS_SOURCE_BATCH 256 /* COUNT of each SCAN */

/** Of the values that one pipeline asks for. A larger value is asked for alone. */
#define REDIS_SOURCE_PIPELINE_SIZE (256u << 10)

/** No cluster stores a larger value, so it is not fetched. */
#define REDIS_SOURCE_VALUE_SIZE_MAX (16u << 20)

/** A collection that takes more memory in Redis is fetched only if its reply fits below maxmemory. */
#define REDIS_SOURCE_MEMORY_MAX (16 * (uint64_t)REDIS_SOURCE_VALUE_SIZE_MAX)

struct redis_source {
	struct redis_link link; /* read-only, and the next three */
	struct redis_info info;
	uint64_t seen, total;          /* keys of all types in this pass: so far, and at the start (0: not known) */
	json_t *skipped;               /* public: the name of a type -> the number of its keys */
	uint64_t groups;               /* public: consumer groups of the streams, which are left behind */
	struct redis_streams *streams; /* public, optional: gets the name of each stream that is read */
	bool only_absent; /* public, for one pass over given keys: it returns nothing but the tombstones */

	/* private */
	uint32_t database;
	json_t *given;
	void *given_at;
	redisReply *scan;   /* the last reply; NULL before the first */
	struct slice *keys; /* of the batch */
	size_t count;
	uint64_t *sizes;        /* of the value of each of its keys */
	enum value_type *types; /* the same */
	size_t next, asked;     /* a read and PTTL are in flight for the keys from `next` up to `asked` */
	uint64_t asked_ms;      /* wall time before they were sent */
	uint64_t evicted_before;
	struct redis_fields fields;
	uint64_t members_left, expires_ms; /* of the collection that is being returned in parts */
	uint32_t part;
	bool reads_groups; /* it is a stream whose groups follow its entries */
	struct redis_groups tail;
};

/** KV_IO, also for a replica that has not synced. SOURCE borrows URL, and is to be released in any case. */
enum kv_status redis_source_open(struct redis_source *source, const struct redis_url *url, struct error *err);

/** Fits CLEANUP. */
void redis_source_release(struct redis_source *source);

/** Reads `info` again, between two passes. KV_IO. */
enum kv_status redis_source_refresh(struct redis_source *source, struct error *err);

/**
 * Begins a pass over DATABASE, once the last one has ended. KEYS is NULL for all, or a borrowed object whose keys are to be read. Each
 * of those that is absent, or has a type that kvd lacks, gives a tombstone. KV_IO.
 */
enum kv_status redis_source_begin(struct redis_source *source, uint32_t database, json_t *keys, struct error *err);

/**
 * The next row, with expires_ms on this machine's clock. KV_NOT_FOUND: there are no more, or Ctrl-C. KV_INVALID: this value is
 * too large, and the next call continues after it. KV_IO: reading cannot continue.
 */
enum kv_status redis_source_read(struct redis_source *source, struct row *row, struct error *err);

/** KV_INVALID, with the start of KEY before WHY. */
enum kv_status redis_source_blame(struct slice key, const char *why, struct error *err);

/** KV_REFUSED if INFO shows that a copy of DATABASES, an object by their numbers, would lack something that URL stands for. */
enum kv_status redis_source_foresee_loss(const struct redis_source *source, const struct redis_url *url,
					 const json_t *databases, struct error *err);

/** True if the server has refused to say when the fields of a hash expire, and some may. */
bool redis_source_lacks_field_times(const struct redis_source *source);

/** True if a copy lacks something of the keys that were read, or may lack their expiry. */
bool redis_source_is_lossy(const struct redis_source *source);

/** Says what a copy of DATABASES, an object by their numbers, lacks or may lack. Returns a new object with fields for its summary. */
json_t *redis_source_say_left(const struct redis_source *source, const struct ctl *ctl, const json_t *databases);

#endif
