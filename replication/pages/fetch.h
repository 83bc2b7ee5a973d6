/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Loads the pages that a write of one key lacks.
 *
 * The write gives up its turn, so that others go on. It is tried on the root that it saw until it has all its pages, which stay pinned,
 * and then queues again. If a flush has replaced some of them by then, it comes back for those.
 */
#ifndef KV_REPLICATION_PAGES_FETCH_H
#define KV_REPLICATION_PAGES_FETCH_H

#include "replication/op/op.h"

struct fetches {
	struct ilist all; /* private */
};

void fetches_init(struct node_core *core);
void fetches_release(struct node_core *core);

/** The hook `lacks_pages` (core/hooks.h). */
void fetch_start(struct node_core *core, struct op *op, const struct record *root);

#endif
