/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Keeps a spare bucket: a random number that all nodes have confirmed (catalog_confirm.h) before it has a name. Runs on shard 0.
 *
 * The Redis port creates its bucket at the first command, when a node may be down. A bucket that is created with the spare number
 * takes over its bound, so a quorum is enough for it to have transactions. Until then the name stays free, and no listing shows the
 * number.
 *
 * The first map of a cluster brings a spare bucket that is confirmed already (cluster/form.c). Whenever there is none, a node with
 * core_config.keeps_spare proposes one as soon as it reaches all nodes.
 *
 * Like a bucket with strong writes, the spare one admits no write without a ballot. But clients may write to any number, so the
 * cluster gives up a spare bucket that is written to, and the writer tries again. It has no transactions, and so no locks.
 */
#ifndef KV_REPLICATION_CATALOG_SPARE_H
#define KV_REPLICATION_CATALOG_SPARE_H

#include "proto/msg.h"

struct node_core;

struct catalog_spare {
	uint32_t written; /* a number that a client wrote to while it was spare */
	usec_t due_us;    /* when this node proposes one; 0: none is missing */
};

/** A core of this node has seen a write to the spare bucket NUMBER. */
void catalog_spare_written(struct node_core *core, uint32_t number);

void catalog_spare_tick(struct node_core *core);

#endif
