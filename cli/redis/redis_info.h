/* SPDX-License-Identifier: Apache-2.0 */
/** What a Redis server says about itself in INFO. */
#ifndef KV_CLI_REDIS_REDIS_INFO_H
#define KV_CLI_REDIS_REDIS_INFO_H

#include "cli/redis/redis_link.h"
#include "cli/text/json.h"

/** Zero-initialised is valid. All is read-only. */
struct redis_info {
	bool known;      /* false: the server refuses INFO, and the rest is empty */
	bool is_cluster; /* the server is one node of a Redis Cluster */
	bool is_stale;   /* it is a replica without a link to its primary */
	bool is_syncing;
	uint64_t major;           /* of its version; 0: not known */
	uint64_t run;             /* changes when the server starts, or takes the data of another primary */
	uint64_t room;            /* bytes below maxmemory */
	uint64_t evicted;         /* keys, since its start */
	uint64_t keys;            /* of all databases */
	uint64_t expiring_hashes; /* of those, with fields that expire */
	json_t *databases;        /* the number of each that has keys -> how many */
	json_t *calls;            /* the name of a command, like "get" or "client|list" -> how often it has run */
};

/** Replaces INFO. No reply is outstanding. KV_IO. */
enum kv_status redis_info_read(struct redis_info *info, struct redis_link *link, struct error *err);

void redis_info_release(struct redis_info *info);

/** The number that a KEY of `databases` stands for. */
static inline uint32_t redis_info_database(const char *key) { return (uint32_t)strtoul(key, NULL, 10); }

#endif
