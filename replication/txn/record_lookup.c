/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/record_lookup.h"

#include "base/mutant.h"
#include "replication/txn/release.h"

struct txn_inquiry {
	struct hmap_node node;
	struct txn_name holder;
	bool aborts;
	struct ilist served, waiting; /* of struct lookup_waiter: by the running fetch, and by the next */
	bool fetching;
	struct txn_call call;   /* the fetch; otherwise a timer */
	struct blob *child;     /* the holder's record, while its parent is read */
	struct blob *committed; /* its record, followed, once it is known to have writes */
};

static uint64_t hash_of(const struct txn_name *holder)
{
	return hash_u64(holder->attempt.hlc ^ hash_u64(holder->rid.seq));
}

static void record_lookup_free(struct node_core *core, struct txn_inquiry *q)
{
	KV_ASSERT(ilist_is_empty(&q->served) && ilist_is_empty(&q->waiting));
	txn_call_cancel(core, &q->call);
	hmap_remove(&core->txns->inquiries, &q->node);
	core->txns->bytes -= blob_slice(q->committed).size;
	blob_unref(q->child);
	blob_unref(q->committed);
	free(q);
}

void record_lookup_free_all(struct node_core *core)
{
	struct hmap_node *node;
	while ((node = hmap_first(&core->txns->inquiries)))
		record_lookup_free(core, container_of(node, struct txn_inquiry, node));
	hmap_release(&core->txns->inquiries);
}

static txn_call_fn on_due;

static void serve(struct node_core *core, struct txn_inquiry *q, const struct txn_record *record)
{
	for (struct ilink *link; (link = ilist_pop_front(&q->served));) {
		struct lookup_waiter *lookup_waiter = container_of(link, struct lookup_waiter, link);
		lookup_waiter->done(core, lookup_waiter, record);
	}
	q->fetching = false;
	bool rests = q->committed && ilist_is_empty(&q->waiting);
	txn_call_sleep(core, &q->call, core->now.mono_us + (rests ? TXN_LOOKUP_KEEP_US : 0), on_due);
}

static void keep(struct node_core *core, struct txn_inquiry *q, const struct txn_record *record)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	txn_record_append(
		&bytes, &(struct txn_record){.state = TXN_DECIDED, .name = record->name, .writes = record->writes});
	KV_ASSERT(!q->committed);
	q->committed = blob_new(buf_slice(&bytes));
	core->txns->bytes += blob_slice(q->committed).size;
}

static void on_fetched(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct txn_inquiry *q = container_of(call, struct txn_inquiry, call);
	struct txn_record record = txn_record_decode(result->value);
	if (!q->child && txn_record_links(&record, &q->holder) && !MUTANT(txnshallow)) {
		COVER(look_follows);
		q->child = blob_new(result->value);
		KV_ASSERT(q->child);
		txn_call_get_record(core, call, record.parent.rid, release_deadline_us(core), on_fetched);
		return;
	}
	if (q->child && record.state != TXN_ABSENT) {
		const struct txn_record child = txn_record_decode(blob_slice(q->child)), parent = record;
		record = txn_record_follow(&child, &parent);
	}
	bool large = record.writes.size >= TXN_LOOKUP_KEEP_MIN || BUGGIFY(core, txn_inquiry_kept);
	if (large && record.state == TXN_DECIDED && txn_record_names(&record, &q->holder))
		keep(core, q, &record);
	serve(core, q, txn_call_succeeded(result) ? &record : NULL);
	blob_unref(TAKE_PTR(q->child));
}

static void on_due(struct node_core *core, struct txn_call *call, const struct msg_result *none)
{
	struct txn_inquiry *q = container_of(call, struct txn_inquiry, call);
	const struct rewrite abort = {.kind = MUTANT(txnsteal) ? REWRITE_OPEN : REWRITE_ABORT, .name = q->holder};
	if (ilist_is_empty(&q->waiting)) {
		record_lookup_free(core, q);
		return;
	}
	for (struct ilink *link; (link = ilist_pop_front(&q->waiting));)
		ilist_push_back(&q->served, link);
	q->fetching = true;
	if (COVER_IF(q->committed, txn_inquiry_reused)) {
		const struct txn_record record = txn_record_decode(blob_slice(q->committed));
		serve(core, q, &record);
	} else if (q->aborts) {
		txn_call_record(core, call, &abort, release_deadline_us(core), on_fetched);
	} else {
		txn_call_get_record(core, call, q->holder.rid, release_deadline_us(core), on_fetched);
	}
}

static struct txn_inquiry *record_lookup_for(struct node_core *core, const struct txn_name *holder, bool aborts)
{
	struct hmap_node *node = hmap_first_same(&core->txns->inquiries, hash_of(holder));
	for (; node; node = hmap_next_same(node)) {
		struct txn_inquiry *q = container_of(node, struct txn_inquiry, node);
		if (q->aborts == aborts && txn_name_equal(&q->holder, holder))
			return q;
	}
	struct txn_inquiry *q = xmalloc(sizeof *q);
	*q = (struct txn_inquiry){.holder = *holder, .aborts = aborts};
	ilist_init(&q->served);
	ilist_init(&q->waiting);
	hmap_add(&core->txns->inquiries, &q->node, hash_of(holder));
	return q;
}

void record_lookup_start(struct node_core *core, struct lookup_waiter *lookup_waiter, const struct txn_name *holder,
			 bool aborts, record_lookup_fn *done)
{
	struct txn_inquiry *q = record_lookup_for(core, holder, aborts);
	record_lookup_cancel(lookup_waiter);
	lookup_waiter->done = done;
	ilist_push_back(&q->waiting, &lookup_waiter->link);
	if (!q->fetching)
		txn_call_sleep(core, &q->call, core->now.mono_us, on_due);
}
