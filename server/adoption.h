/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Opening a store whose map is below LEVEL_LOWEST (base/feature.h).
 *
 * The problem: this release cannot work beside the nodes of such a cluster, and they cannot read what it stores. If it simply took the
 * store over, then installing a package on one machine would take that node out of its cluster, with no way back.
 *
 * So the node first greets the other nodes of its map, as a node without a cluster, which leaves no trace in them. Every release
 * describes itself in its reply, even in a refusal. If one is an earlier release, this node does not start. A node that does not
 * respond counts as stopped; should it come back, HELLO keeps it out. Otherwise the node stores its map at LEVEL_ADOPTED, and earlier
 * releases refuse the directory from then on.
 *
 * For the main thread, before the shards exist.
 */
#ifndef KV_SERVER_ADOPTION_H
#define KV_SERVER_ADOPTION_H

#include "proto/msg.h"
#include "server/config/config.h"
#include "storage/store.h"

/**
 * KV_REFUSED if STORE is below LEVEL_LOWEST and a node of its cluster runs an earlier release; another error if the TLS files or the
 * peer secret are unusable. ERR says what to do. Writes nothing, and waits for a silent node as long as a link does. A store that
 * cannot be read passes, since whoever uses it next reports that.
 */
enum kv_status adoption_check(const struct config *config, struct store *store, struct error *err);

/**
 * The same before the store is opened, which would change its files. *RET_CHECKED is false if the store cannot be read like that, as
 * after some crashes: call adoption_check then, before the first write.
 */
enum kv_status adoption_check_closed(const struct config *config, bool *ret_checked, struct error *err);

/** Makes MAP, as loaded from STORE, durable at its raised level. Does nothing if the level was not raised. */
enum kv_status adoption_finish(struct store *store, const struct map_desc *map, struct error *err);

#endif
