/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Reads a node's files as its next start would, whenever one has changed: the configuration, TLS files, encryption key and peer secret.
 * It does not read pipes, try the ports or verify the store.
 *
 * A mount that hangs blocks start_files_judge for as long. So the struct has copies of what it needs, and may outlive its server.
 * One thread at a time. No call fails.
 */
#ifndef KV_SERVER_SHARD_START_FILES_H
#define KV_SERVER_SHARD_START_FILES_H

#include "health/restart.h"
#include "server/config/config.h"
#include "server/sys/file_watch.h"

struct server;

/** Private, and must not move. */
struct start_files {
	struct config config; /* of the last start */
	char *config_file;    /* NULL: none */
	const char *const *environment;
	char *encrypted_store; /* its directory; NULL: the store is not encrypted */

	const char *paths[6];
	struct file_watch watch;
	usec_t good_until_us; /* unless a watched file changes */
};

/** Touches no file. The environment of S's settings must last as long as the process. */
void start_files_init(struct start_files *f, const struct server *s);
void start_files_release(struct start_files *f);

/** ERR explains an obstacle. HAS_EXPIRED: the certificate in use has, so even unchanged files are read. */
enum restart_obstacle start_files_judge(struct start_files *f, bool has_expired, struct error *err);

/** For kvd --check-config: false if the peer secret or a directory of C would make a start fail. */
MUST_USE bool start_files_check_paths(const struct config *c, struct error *err);

#endif
