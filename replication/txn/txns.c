/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/txns.h"

#include "replication/replica/due_walk.h"
#include "replication/txn/batch_serve.h"
#include "replication/txn/commit.h"
#include "replication/txn/deleter.h"
#include "replication/txn/lock_queue.h"
#include "replication/txn/locked_read.h"
#include "replication/txn/locks/locks.h"
#include "replication/txn/pause.h"
#include "replication/txn/private_record.h"
#include "replication/txn/record_lookup.h"
#include "replication/txn/release.h"
#include "replication/txn/stored_reply.h"
#include "replication/txn/txn.h"

void txns_init(struct node_core *core)
{
	ilist_init(&core->txns->running);
	ilist_init(&core->txns->commits);
	ilist_init(&core->txns->releases);
	ilist_init(&core->txns->looks);
	ilist_init(&core->txns->deleters);
	ilist_init(&core->txns->sliced);
	ilist_init(&core->txns->batch_loads);
	ilist_init(&core->txns->pause.waiting);
	ilist_init(&core->txns->replies.transfers);
	ilist_init(&core->txns->replies.bulky);
	ilist_init(&core->txns->records.idle);
	ilist_init(&core->txns->records.busy);
	locks_init(core);
	core->txns->help = xmalloc(sizeof *core->txns->help);
	txn_window_init(core->txns->help);
}

void txns_release(struct node_core *core)
{
	struct txns *all = core->txns;
	commit_free_all(core);
	pause_release(core);
	txn_free_all(core);
	release_free_all(core);
	reused_record_free_all(core);
	locks_release(core);
	locked_read_free_all(core);
	batch_serve_free_all(core);
	deleter_free_all(core);
	lock_queue_free_all(core);
	record_lookup_free_all(core);
	stored_reply_free_all(core);
	txn_window_release(core, all->help);
	free(all->help);
	KV_ASSERT(all->bytes == 0 && all->attempts.count == 0 && all->busy.count == 0);
	hmap_release(&all->attempts);
	hmap_release(&all->busy);
	hmap_release(&all->lock_queues);
	free(all->contended_us);
	buf_release(&all->woken);
	blob_unref(all->search.cursor);
	due_walk_end(core, all->search.walk);
}

void txns_locked(struct node_core *core, struct op *op, const struct record *rec)
{
	if (op->opcode == OP_GET)
		locked_read_start(core, op);
	else
		lock_queue_wait(core, op, rec);
}
