/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/txns.h"

#include "replication/txn/call.h"
#include "replication/txn/hold.h"
#include "replication/txn/look.h"
#include "replication/txn/release.h"
#include "replication/txn/txn.h"

void txns_init(struct node_core *core)
{
	ilist_init(&core->txns->running);
	ilist_init(&core->txns->releases);
	ilist_init(&core->txns->looks);
}

void txns_release(struct node_core *core)
{
	struct txns *all = core->txns;
	txn_free_all(core);
	release_free_all(core);
	look_free_all(core);
	hold_free_all(core);
	KV_ASSERT(all->calls.count == 0 && all->timers.count == 0 && all->bytes == 0);
	hmap_release(&all->calls);
	hmap_release(&all->holds);
	iheap_release(&all->timers);
	buf_release(&all->woken);
	blob_unref(all->search.cursor);
}

void txns_run(struct node_core *core)
{
	txn_calls_run_timers(core);
	holds_resume(core);
}

bool txns_answered(struct node_core *core, const struct msg *m)
{
	return core->txns->calls.count > 0 && txn_call_answered(core, m);
}

void txns_locked(struct node_core *core, struct op *op, const struct record *rec)
{
	if (op->opcode == OP_GET)
		look_start(core, op);
	else
		hold_wait(core, op, rec);
}
