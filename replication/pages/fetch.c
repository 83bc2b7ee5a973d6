/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/pages/fetch.h"

#include "replication/core/page_loss.h"
#include "replication/op/paxos/turn.h"
#include "replication/txn/lock_queue.h"
#include "replication/txn/page_load.h"

struct fetch {
	struct ilink link;
	uint64_t op_id;         /* the operation may end first */
	struct page_set *pages; /* taken from it meanwhile */
	struct page_load load;
	enum value_type type;
	struct blob *root;
	bool current; /* a quorum has shown this root after one of its pages was found missing */
};

void fetches_init(struct node_core *core) { ilist_init(&core->fetches->all); }

static void fetch_free(struct node_core *core, struct fetch *f)
{
	page_load_cancel(core, &f->load);
	page_set_free(f->pages);
	core->op_bytes -= f->root->size;
	blob_unref(f->root);
	ilist_remove(&f->link);
	free(f);
}

void fetches_release(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->fetches->all));)
		fetch_free(core, container_of(link, struct fetch, link));
}

static bool lacks_more(const struct node_core *core, const struct fetch *f, const struct op *op)
{
	page_set_rewind(f->pages);
	return write_lacks_pages(&op->write, f->type, blob_slice(f->root), page_set_source(f->pages, op->bucket),
				 hlc_ms(core_clock(core)));
}

static void on_loaded(struct node_core *core, struct page_load *load, enum kv_status status, const char *text)
{
	struct fetch *f = container_of(load, struct fetch, load);
	struct op *op = op_find(core, f->op_id);
	if (op && status == KV_OK && lacks_more(core, f, op)) {
		page_load_start(core, load, f->pages, op->deadline_us, on_loaded);
		return;
	}
	if (op && (status == KV_OK || (status == KV_NOT_FOUND && !f->current))) {
		if (COVER_IF(status == KV_NOT_FOUND, page_root_outdated))
			op->paxos.outdated_stamp = root_of(f->type, blob_slice(f->root)).stamp;
		op->paxos.pages = TAKE_PTR(f->pages);
		txns_wake(core, op->id);
	} else if (op) {
		const struct error lost = page_loss_error(f->type, blob_slice(op->key));
		op_fail(core, op, status == KV_NOT_FOUND ? lost.status : status,
			/* in_doubt= */ op->retry || op->paxos.attempt_open,
			status == KV_NOT_FOUND ? lost.message : text);
		op_free(core, op);
	}
	fetch_free(core, f);
}

void fetch_start(struct node_core *core, struct op *op, const struct record *root)
{
	KV_ASSERT(op->paxos.pages && page_set_waits(op->paxos.pages));
	if (lock_queue_turns_away(core, op))
		return;
	struct fetch *f = xmalloc(sizeof *f);
	*f = (struct fetch){.pages = TAKE_PTR(op->paxos.pages),
			    .type = root->type,
			    .root = blob_new(root->value),
			    .current = op->phase == PHASE_PREPARING &&
				       op->paxos.outdated_stamp == root_of(root->type, root->value).stamp};
	KV_ASSERT(f->root);
	core->op_bytes += f->root->size;
	ilist_push_back(&core->fetches->all, &f->link);
	turn_leave(core, op);
	op_pause(core, op, PHASE_QUEUED, op->deadline_us);
	f->op_id = op->id;
	page_load_start(core, &f->load, f->pages, op->deadline_us, on_loaded);
}
