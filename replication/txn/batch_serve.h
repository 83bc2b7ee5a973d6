/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A source's side of a batch read (batch_read.h): answers READ_MANY, if need be after reading keys from the disk.
 *
 * The problem: a reply has to show all its keys at one instant, but disk reads end one after the other, while writes go on.
 * So those reads, or the offers that replace them, only fill the record cache. When the last has ended, the whole request is served from
 * memory again, with all checks (replica/read_many.h). A key that has left the cache by then does not count. Safety therefore depends on
 * nothing here.
 *
 * The keys are read in waves that grow, and no wave follows once the values fill a reply. A request waits only if it has a deadline, and
 * once. The core owns those that wait.
 */
#ifndef KV_REPLICATION_TXN_BATCH_SERVE_H
#define KV_REPLICATION_TXN_BATCH_SERVE_H

#include "replication/core/core.h"

/** Replies to M, which is borrowed, now or by its deadline. */
void batch_serve_asked(struct node_core *core, node_id from, const struct msg *m);

void batch_serve_free_all(struct node_core *core);

#endif
