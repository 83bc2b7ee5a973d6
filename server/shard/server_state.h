/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the shards of a node share: immutable after the start, atomic, or behind its own lock. server/server.h fills
 * it in and owns everything it points to.
 */
#ifndef KV_SERVER_SHARD_SERVER_STATE_H
#define KV_SERVER_SHARD_SERVER_STATE_H

#include "base/arena.h"
#include "server/config/config.h"
#include "server/config/join.h"
#include "server/config/settings.h"
#include "server/disk/commit.h"
#include "server/disk/identity.h"
#include "server/disk/lives.h"
#include "server/link/pages.h"
#include "server/meter/map_log.h"
#include "server/meter/process.h"
#include "server/shard/admin_reset.h"
#include "server/shard/doors.h"
#include "server/shard/memory_bound.h"
#include "server/shard/reserve.h"
#include "server/shard/shared_watermark.h"
#include "server/shard/upkeep.h"
#include "server/sys/budget.h"
#include "server/sys/chores.h"
#include "server/sys/file_watch.h"
#include "server/sys/notify.h"
#include "server/sys/reader.h"
#include "server/sys/stats.h"

struct access;
struct audit;
struct backups;
struct exporter;
struct insight;
struct overview;
struct peer_gate;
struct node_progress;
struct resp_port;
struct shard;
struct throttle;
struct watchdog;

struct server {
	const struct config *config; /* as it started: read-only after server_open, and down to shards */
	struct identity identity;
	struct store *store;
	struct commit *commit;
	struct watchdog *watchdog;
	struct reader *reader;
	struct reader *packers; /* the threads that compress large values; NULL: this store compresses none */
	struct chores *chores;
	struct backups *backups;
	struct reader *backup_reader;  /* one thread that answers about them: reads of data wait for none of it */
	_Atomic uint32_t backup_calls; /* it has to answer */
	struct tls *tls;               /* of both doors and of links; NULL: nothing is encrypted */
	struct access *access;
	struct peer_gate *peer_gate;
	struct audit *audit; /* NULL: there is no audit log */
	struct throttle *throttle;
	struct node_progress *progress;
	struct exporter *exporter; /* of traces; NULL: nobody takes them */
	bool in_cluster; /* when it started; then map is what was stored, which the cores read as they start */
	struct arena map_arena;
	struct map_desc map;
	struct map_log map_log; /* private to shard 0's thread once it runs */
	struct join join;
	struct admin_reset admin_reset; /* private to shard 0's thread once it is submitted */
	usec_t started_us;
	_Atomic uint64_t connections_wanted; /* by the configuration in force */
	_Atomic uint64_t connections_max; /* of clients; config's, or less if the system gives fewer descriptors */
	_Atomic uint64_t open_files_max;  /* that the system allows */
	uint32_t shard_count;
	struct shard **shards;
	struct server_door client_door, peer_door, http_door; /* http_door.address empty: there is none */
	struct server_door redis_door;                        /* the same */
	struct resp_port *resp;                               /* NULL without that door */
	struct lives lives;                                   /* shared */
	struct pages pages, redis_ports;                      /* shared */
	struct insight *insight;                              /* the HTTP port, or NULL */
	struct settings settings;                             /* shared */
	struct budget budget;                                 /* shared */
	struct memory_bound memory_bound;
	struct server_stats stats;                      /* shared */
	_Atomic uint64_t holders;                       /* shared: node_event.holders */
	struct shared_watermark watermarks[SHARDS_MAX]; /* shared: node_event.tick.siblings */
	uint32_t next_shard;                            /* private to shard 0's thread */
	struct reserve reserve;                         /* the same */
	struct cpu_meter cpu;                           /* shard 0's thread writes it */
	struct overview *overview;                      /* shared */
	_Atomic uint64_t clients_entered;               /* since the start */
	struct notify notify;                           /* private to server_run */
	struct upkeep upkeep;                           /* of server_run */
	const char *tls_paths[3];
	struct file_watch tls_watch;   /* of those; private to server_run */
	usec_t tls_look_us;            /* the same */
	bool tls_is_early;             /* the same: the files were refused only because they are not valid yet */
	int wake_fd;                   /* of server_run: a shard went quiet, or failed */
	_Atomic bool failed, refused;  /* refused: failed because of its identity or version */
	_Atomic bool retired;          /* left the cluster, as it was told to */
	_Atomic bool draining;         /* on its way down */
	_Atomic uint64_t crash_streak; /* see server/sys/crash_streak.h */
	_Atomic bool offer_was_wrong;  /* see replication/peers/one_read.h */
	_Atomic usec_t map_old_us;     /* since when a peer has had a newer map; 0: none has */
	bool running;
};

/** The node has left its cluster as it was told to: server_run drains and returns 0. Any thread. */
void server_retire(struct server *s);

/** The node cannot go on: logged here, server_run returns SERVER_FAILED, or SERVER_REFUSED for its identity or version. Any thread. */
void server_fail(struct server *s, enum kv_status status, struct slice why);

/** What the operator is to do about a node that does not start or go on, with STATUS. Static storage. */
const char *server_advice(enum kv_status status);

/** Node WITNESS has shown that this data directory may not be used: it never starts again, and the node fails. Any thread. */
void server_reject(struct server *s, node_id witness, struct slice witness_name, struct slice why);

#endif
