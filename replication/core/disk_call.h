/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Reads and scans of the disk, with a callback for the result. Each leaves as an action with a token, and one table by token finds
 * the callback when the event comes back.
 *
 * The callback runs once, in a later step, unless the request is cancelled or the core is freed first. OWNER is passed to it and must
 * live until then. The result is borrowed. A failure of the disk stops the process and never reaches a callback, except in core_look.
 */
#ifndef KV_REPLICATION_CORE_DISK_CALL_H
#define KV_REPLICATION_CORE_DISK_CALL_H

#include "replication/core/step.h"

struct node_core;

typedef void disk_read_fn(struct node_core *core, void *owner, const struct disk_read *read);

/** DONE: there is no row after the last. */
typedef void disk_scan_fn(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count,
			  bool done);

void core_read(struct node_core *core, const struct disk_key *key, disk_read_fn *done, void *owner);

/** As core_read, for diagnosis: a row that cannot be read comes back as `unreadable`. */
void core_look(struct node_core *core, const struct disk_key *key, disk_read_fn *done, void *owner);

/** Returns the scan's token, which is never 0. */
uint64_t core_scan(struct node_core *core, const struct disk_scan *scan, disk_scan_fn *done, void *owner);

/** The callback of the running scan TOKEN will not run. Accepts 0. */
void core_scan_cancel(struct node_core *core, uint64_t token);

/** Hands EV_READ_DONE or EV_SCAN_DONE to its callback. */
void disk_calls_done(struct node_core *core, const struct node_event *ev);

void disk_calls_release(struct node_core *core);

#endif
