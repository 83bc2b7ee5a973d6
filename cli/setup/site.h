/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The directory that kvctl setup writes; docs/reference/setup.md lists its files. Each sub-folder holds what one machine or client
 * needs, and the script deploy installs it. No function here replaces a key.
 *
 * Errors: KV_IO; KV_INVALID for a damaged file; KV_REFUSED if what is to be created exists.
 */
#ifndef KV_CLI_SETUP_SITE_H
#define KV_CLI_SETUP_SITE_H

#include "cli/setup/host_list.h"

#define SITE_ADMIN "admin"

/** A new cluster. */
struct site_plan {
	const char *name;
	const struct host_list *hosts;
	uint32_t partitions, replicas; /* 0: the default */
	const char *regions;           /* the replicas of each, as for join.initial_regions; NULL: the default */
	bool redis;                    /* the Redis port is open, also to clients without a certificate */
	const char *shared_names;      /* in every node's certificate, separated by commas; may be empty */
};

enum kv_status site_create(const char *dir, const struct site_plan *plan, struct error *err);

/** Fills RET, which is empty, with the hosts that have a folder in DIR, in order of their names. */
enum kv_status site_hosts(const char *dir, struct host_list *ret, struct error *err);

/**
 * Writes the folder of HOST, one of ALL, whose node then waits to be added. It is configured like the first OLD_COUNT of them;
 * see node_config_like for UNDECIDED.
 */
enum kv_status site_add_node(const char *dir, const struct host *host, const struct host_list *all,
			     size_t old_count, struct buf *undecided, struct error *err);

/** Replaces the names that all nodes' certificates get from now on. KV_INVALID: one is no host. */
enum kv_status site_share_names(const char *dir, const char *names, struct error *err);

/** True if the user NAME is safe in a path and in a certificate. */
bool site_name_is_good(const char *name);

/** Writes the folder of the client that logs in as USER, which is such a name. */
enum kv_status site_add_client(const char *dir, const char *user, struct error *err);

/** Replace a certificate with a new one for the same key. */
enum kv_status site_renew_node(const char *dir, const struct host *host, const struct host_list *all,
			       struct error *err);
enum kv_status site_renew_client(const char *dir, const char *user, struct error *err);

/** Gives DIR this release's deploy script. One that differs is kept as deploy.old. */
enum kv_status site_renew_script(const char *dir, bool *ret_replaced, struct error *err);

/** Renews the certificates of all clients. */
enum kv_status site_renew_clients(const char *dir, struct error *err);

#endif
