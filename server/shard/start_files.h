/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Reads a node's files as its next start would, whenever one has changed: the configuration, TLS files, encryption key and peer secret.
 * It judges the certificate as peers and clients would, and tries the addresses if they have changed. It does not read pipes or verify the store.
 *
 * A mount or a name server that hangs blocks start_files_judge for as long. So the struct has copies of what it needs, and may outlive its server.
 * One thread at a time. No call fails.
 */
#ifndef KV_SERVER_SHARD_START_FILES_H
#define KV_SERVER_SHARD_START_FILES_H

#include "health/restart.h"
#include "server/config/config.h"
#include "server/disk/identity.h"
#include "server/shard/door_ports.h"
#include "server/sys/file_watch.h"

struct server;
struct tls;

/** Private, and must not move. */
struct start_files {
	struct config config; /* of the last start */
	char *config_file;    /* NULL: none */
	const char *const *environment;
	char *encrypted_store; /* its directory; NULL: the store is not encrypted */
	struct identity identity;
	struct door_ports held; /* their addresses only */
	bool has_new_addresses; /* its file did, at the last reading */
	struct buf map;         /* as it is stored; empty: the node is in no cluster */
	struct tls *tls;        /* what the node uses now; NULL: nothing */

	const char *paths[6];
	struct file_watch watch;
	usec_t good_until_us; /* unless a watched file changes */
};

/** Touches no file. The environment of S's settings must last as long as the process. */
void start_files_init(struct start_files *f, const struct server *s);
void start_files_release(struct start_files *f);

/** Call it before start_files_judge, while S is open. Touches no file. */
void start_files_follow(struct start_files *f, const struct server *s);

/** ERR explains an obstacle. HAS_EXPIRED: the certificate in use has, so even unchanged files are read. */
enum restart_obstacle start_files_judge(struct start_files *f, bool has_expired, struct error *err);

/** For kvd --check-config: false if the peer secret or a directory of C would make a start fail. */
MUST_USE bool start_files_check_paths(const struct config *c, struct error *err);

/** For kvd --check-config: false if a start could not listen on the addresses of C, even with all ports free. */
MUST_USE bool start_files_check_addresses(const struct config *c, struct error *err);

#endif
