/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/commit_queue.h"

#include "base/mutant.h"
#include "replication/txn/commit.h"
#include "replication/txn/pause.h"

struct busy_key {
	struct hmap_node node;
	struct commit_queue *line;
};

static void on_deadline(struct node_core *core, struct core_timer *timer)
{
	struct txn *txn = container_of(timer, struct txn, deadline);
	ilist_remove(&txn->queue_link);
	txn_give_up(core, txn, KV_CONFLICT, slice_str(TXN_PREEMPTED_TEXT));
}

static struct commit_queue *line_for(const struct node_core *core, const struct txn *txn)
{
	/* In a group, the members after a flush would need pages that are not stored yet. */
	if (txn->steps.upkeep || txn->steps.key_count > TXN_RECORD_KEYS_MAX || txn->size > TXN_RECORD_SIZE ||
	    core->txns->busy.count == 0)
		return NULL;
	for (uint32_t i = 0; i < txn->steps.key_count; i++) {
		struct hmap_node *node = hmap_first_same(&core->txns->busy, txn->steps.keys[i].hash);
		if (node)
			return container_of(node, struct busy_key, node)->line;
	}
	return NULL;
}

static bool goes_before(const struct txn *txn, const struct txn *waiting)
{
	/* The order of a chain is that of its client's calls, whatever their times. */
	if (chain_has(&txn->chain) && txn->chain.place.id == waiting->chain.place.id)
		return txn->chain.place.index < waiting->chain.place.index;

	return txn->name.t0 < waiting->name.t0;
}

static void insert_by_age(struct commit_queue *line, struct txn *txn)
{
	struct ilink *before = ilist_last(&line->waiting);
	while (before && goes_before(txn, txn_of_queue(before)))
		before = ilist_prev(&line->waiting, before);

	if (before)
		ilist_insert_after(before, &txn->queue_link);
	else
		ilist_push_front(&line->waiting, &txn->queue_link);
}

void commit_queue_enter(struct node_core *core, struct txn *txn)
{
	KV_ASSERT(!txn->commit && !txn->unconfirmed);
	if (pause_holds(core, txn))
		return;
	struct commit_queue *line = MUTANT(txnhasty) ? NULL : line_for(core, txn);
	if (!line) {
		commit_start_alone(core, txn);
		return;
	}
	COVER(txn_in_line);
	insert_by_age(line, txn);
	timer_set(core, &txn->deadline, txn->deadline_us, on_deadline);
}

void commit_queue_open(struct node_core *core, struct commit_queue *line, const struct steps *keys,
		       struct ilist *waiting)
{
	*line = (struct commit_queue){0};
	ilist_init(&line->waiting);
	for (struct ilink *link; waiting && (link = ilist_pop_front(waiting));)
		ilist_push_back(&line->waiting, link);
	if (keys->key_count > TXN_RECORD_KEYS_MAX)
		return;
	line->key_count = keys->key_count;
	line->keys = xcalloc(line->key_count, sizeof *line->keys);
	for (uint32_t i = 0; i < line->key_count; i++) {
		line->keys[i].line = line;
		hmap_add(&core->txns->busy, &line->keys[i].node, keys->keys[i].hash);
	}
}

void commit_queue_close(struct node_core *core, struct commit_queue *line, bool proceeds)
{
	for (uint32_t i = 0; i < line->key_count; i++)
		hmap_remove(&core->txns->busy, &line->keys[i].node);
	free(TAKE_PTR(line->keys));
	line->key_count = 0;
	if (proceeds && !ilist_is_empty(&line->waiting))
		commit_start_group(core, &line->waiting);
	while (ilist_pop_front(&line->waiting))
		KV_ASSERT(!proceeds);
}
