/* SPDX-License-Identifier: Apache-2.0 */
/**
 * How an empty node gets into a cluster: whom it asks to be admitted, the token it shows, and the cluster that it forms with the other
 * initial nodes. A node that is in a cluster, and reaches none of its nodes, tells the seeds where it is.
 */
#ifndef KV_SERVER_JOIN_H
#define KV_SERVER_JOIN_H

#include "server/config/config.h"

#include "base/region_list.h"
#include "proto/limits.h"
#include "replication/core/core_config.h"

struct join {
	uint32_t seed_count;
	struct slice seeds[JOIN_SEEDS_MAX]; /* point into the configuration */
	char token[TOKEN_SIZE_MAX + 1];     /* empty: none */
	struct initial_cluster initial;     /* points into the configuration, regions and admin_hash */
	struct region_list regions;
	char admin_hash[PASSWORD_HASH_MAX + 1];
};

/** Who is to be asked, and who forms the cluster. The initial nodes are sorted, so their order in a file does not matter. */
void join_take_seeds(const struct config *config, struct join *ret);

/**
 * Reads the token's file, if there is one. KV_REFUSED: others may read it too; KV_IO: it cannot be read; KV_INVALID: it is
 * empty or too long. ERR says which.
 */
enum kv_status join_load_token(const struct config *config, struct join *ret, struct error *err);

/** False if join.initial_permit_file is set and missing. */
bool join_is_permitted(const struct config *config);

/** The node is a member: deletes that file, or logs why it cannot. */
void join_spend_permit(const struct config *config);

#endif
