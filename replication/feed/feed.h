/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The change feed: watches on prefixes, and reads that wait for a newer version
 * (docs/internals/watches.md).
 *
 *   journal.h        each replica notes "this key changed", in the batch of the record
 *   journal_serve.h  and hands the notes to the nodes that follow it
 *   expiry.h         turns values whose TTL has ended into deletions, which are noted in turn
 *   follow.h         the node of a watch follows the journals of all cores of all nodes
 *   watch.h          and makes events of the notes by strong reads, as the client polls
 *   cursor.h         all that a watch needs to go on at another node
 *   wait.h           WAIT, which needs no journal
 *   recheck.h        notices the writes that the replica of a WAIT has missed
 *
 * This file is what the rest of the core calls. Nothing here costs a write anything while no bucket has a journal and
 * nobody waits: the hook of the replica is then NULL. The core owns all memory.
 */
#ifndef KV_REPLICATION_FEED_FEED_H
#define KV_REPLICATION_FEED_FEED_H

#include "replication/feed/expiry.h"
#include "replication/feed/follow.h"
#include "replication/feed/journal.h"
#include "replication/feed/journal_serve.h"
#include "replication/feed/key_read.h"
#include "replication/feed/recheck.h"
#include "replication/feed/wait.h"
#include "replication/feed/watch.h"

struct feed {
	struct key_reads reads;
	struct journals journals;
	struct journal_askers askers;
	struct expiry_schedule expiry;
	struct follows follows;
	struct watches watches;
	struct waits waits;
	struct rechecks rechecks;
};

void feed_init(struct node_core *core);
void feed_release(struct node_core *core);

void feed_set_map(struct node_core *core);
void feed_set_catalog(struct node_core *core);
void feed_tick(struct node_core *core);

/** The bytes of all watches and waits. */
static inline size_t feed_memory(const struct node_core *core)
{
	return core->feed->watches.bytes + core->feed->watches.dirty_bytes + core->feed->waits.bytes;
}

/** Fills the gauges. */
void feed_stats(const struct node_core *core, struct core_stats *ret);

/** Does what the step has made due. Call it while core->feed_due is set. */
void feed_run(struct node_core *core);

/* For the files of this folder. */

#define FEED_RESERVED_TEXT "the key is reserved for the record of a transaction"

/** Sets the hook of the replica if there is a journal or a wait, and clears it otherwise. */
void feed_update_hook(struct node_core *core);

/** Why a client's WATCH or WAIT cannot be served now, or KV_OK. */
enum kv_status feed_admit(const struct node_core *core, uint32_t bucket, const char **ret_text);

/** When the long poll R is answered at the latest: a little before the client gives up. */
usec_t feed_deadline_us(const struct msg_request *r, usec_t arrived_us);

#endif
