/* SPDX-License-Identifier: Apache-2.0 */
/** What the connections of a node, and those of one shard, share. resp_port.c owns it. */
#ifndef KV_SERVER_REDIS_SHARED_H
#define KV_SERVER_REDIS_SHARED_H

#include "proto/scan_pager.h"
#include "replication/model/catalog.h"
#include "server/redis/engine/resp_engine.h"
#include "server/redis/shared/resp_cursors.h"
#include "server/redis/shared/resp_stats.h"
#include "server/shard/shard.h"

struct channel_hub;
struct resp_command;
struct resp_scripts;
struct resp_sentinel;
struct resp_slowlog;
struct script_pool;
struct tracking_shard;

/**
 * One shard's search for a number for database 0. Any number may hold keys that were written without a name, so a
 * strong scan looks for them first. One connection at a time does that, and another continues if it goes away.
 */
struct resp_creation {
	uint32_t used_spare;     /* a spare bucket that turned out to have keys */
	uint32_t rejected;       /* other numbers that turned out to be in use */
	uint32_t number;         /* that is being checked; 0: none */
	struct scan_pager pager; /* it has no keys before this page */
	uint64_t session;        /* the ID of the connection whose turn it is */
	usec_t claimed_until_us;
};

/** One shard's last request to name a database (session/resp_naming.h). */
struct resp_naming {
	char name[DATABASE_NAME_SIZE];
	usec_t next_us; /* it is not repeated earlier */
};

#define RESP_AUDIENCE_ANSWERS 256u

/** The subscriptions that other nodes had for a channel (session/resp_audience.h). */
struct resp_audience_answer {
	uint64_t hash;
	usec_t asked_us;
	uint64_t count;
};

/** For that shard's thread. */
struct resp_shard {
	struct shard *shard;
	struct ilist sessions;
	struct resp_creation creation;
	struct resp_naming namings[DATABASES_MAX + 1];
	struct resp_sentinel *sentinel; /* NULL while nobody listens to it */
	struct resp_stats stats;
	struct resp_figures figures;      /* for INFO */
	usec_t surveyed_us;               /* when its last survey began */
	struct script_pool *interpreters; /* NULL before the first script */
	struct ilist asks;                /* of resp_share.h */
	struct ilist audiences;           /* of resp_audience.h */
	struct hmap watches;              /* of resp_watch.h */
	struct tracking_shard *tracking;  /* of resp_tracking.h; NULL until a client tracks */
	struct resp_audience_answer audience_answers[RESP_AUDIENCE_ANSWERS];
	struct event tick_event; /* these two are for resp_host.c */
	struct loop_timer tick_timer;
	struct resp_engine engine;
};

/** The command table, for the layers below it. */
struct resp_table {
	const struct resp_command *rows;
	const struct resp_command *(*find)(struct slice name); /* NULL if there is no such command */
	const char *(*why_missing)(struct slice name);         /* static storage; NULL if Redis lacks it too */
};

enum { RESP_RUN_ID_DIGITS = 40 };

struct resp_port {
	struct conn_stream stream; /* for the door; the owner of its connections is their shard */
	struct resp_table table;
	char run_id[RESP_RUN_ID_DIGITS + 1];
	pthread_mutex_t sample_mutex;
	struct resp_sample sample;
	_Atomic uint64_t accepted;       /* connections */
	_Atomic uint32_t notify_classes; /* by CONFIG SET, or 0: see resp_notify.h */
	uint32_t shard_count;
	struct resp_shard *shards;
	struct resp_cursors *cursors;
	struct channel_hub *channels;
	struct resp_scripts *scripts;
	struct resp_slowlog *slowlog;
	struct resp_claims *claims;
};

#endif
