/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/locks/look.h"

#include "base/mutant.h"
#include "proto/key_range.h"
#include "replication/core/actions.h"
#include "replication/replica/answer.h"
#include "replication/replica/partition.h"
#include "replication/replica/replica.h"

struct read_look {
	struct ilink link;
	struct lock_look look;
	struct parked *read;
};

struct holder_look {
	struct lock_look look;
	struct scan_look *scan;
};

struct scan_look {
	struct ilink link;
	struct lock_asker asker;
	uint32_t count, pending;
	struct holder_look holders[];
};

/* ---- reads ---- */

static void read_look_free(struct read_look *r)
{
	fate_cancel_look(&r->look);
	ilist_remove(&r->link);
	if (r->read)
		parked_free(r->read);
	free(r);
}

static void on_read_looked(struct node_core *core, struct lock_look *look, enum look_result result)
{
	struct read_look *r = container_of(look, struct read_look, look);

	if (result == LOOK_SEEN || r->read->msg.opcode != OP_READ)
		replica_resume(core, TAKE_PTR(r->read));
	else
		answer_unknown_fate(core, r->read->from, &r->read->msg, result == LOOK_STUCK);
	read_look_free(r);
}

void look_for_read(struct node_core *core, struct key_lock *lock, struct parked *read)
{
	struct read_look *r = xmalloc(sizeof *r);

	*r = (struct read_look){.read = read};
	ilist_push_back(&core->locks->reads, &r->link);
	fate_look(core, hold_of(lock->holder), &r->look, on_read_looked);
}

/* ---- scans ---- */

static void scan_look_free(struct scan_look *scan)
{
	for (uint32_t i = 0; i < scan->count; i++)
		fate_cancel_look(&scan->holders[i].look);
	ilist_remove(&scan->link);
	free(scan);
}

static void reply_when_stored(struct node_core *core, struct lock_asker asker)
{
	uint64_t token = core->locks->stored_token;

	if (token > core->write_done)
		actions_add(core->out, ACT_HURRY);
	locks_reply(core, asker, KV_OK, /* value= */ NULL, token);
}

static void on_holder_looked(struct node_core *core, struct lock_look *look, enum look_result result)
{
	struct scan_look *scan = container_of(look, struct holder_look, look)->scan;

	if (result != LOOK_SEEN)
		locks_reply(core, scan->asker, KV_UNAVAILABLE, /* value= */ NULL, /* token= */ 0);
	else if (--scan->pending == 0)
		reply_when_stored(core, scan->asker);
	else
		return;
	scan_look_free(scan);
}

static bool is_in_scan(const struct hold *hold, const struct msg_request *r, const struct key_range *range)
{
	for (const struct key_lock *lock = NULL; (lock = hold_next_lock(hold, lock));) {
		if (r->raw && lock->key.partition != r->partition)
			continue;

		if ((r->all_buckets || lock->key.bucket == r->bucket) && key_range_has(range, lock->key.key))
			return true;
	}
	return false;
}

void look_asked(struct node_core *core, node_id from, const struct msg *m)
{
	const struct ilist *holders = &core->lock_table->holders;
	const struct lock_asker asker = lock_asker_of(from, m);

	/* The disk may have locks from before the start. */
	if (!partitions_are_loaded(core)) {
		locks_reply(core, asker, KV_NOT_READY, /* value= */ NULL, /* token= */ 0);
		return;
	}

	CLEANUP(key_range_release) struct key_range range = key_range_of(&m->request);
	struct scan_look *scan = xcalloc(1, sizeof *scan + core->locks->holds.count * sizeof scan->holders[0]);
	scan->asker = asker;
	ilist_push_back(&core->locks->scans, &scan->link);

	for (struct ilink *link = ilist_first(holders); link; link = ilist_next(holders, link)) {
		struct hold *hold = container_of(link, struct hold, holder.link);
		if (!COVER_IF(is_in_scan(hold, &m->request, &range), lock_met_by_scan) || MUTANT(lockunscanned))
			continue;

		struct holder_look *one = &scan->holders[scan->count++];
		one->scan = scan;
		fate_look(core, hold, &one->look, on_holder_looked);
	}

	scan->pending = scan->count;
	if (scan->count == 0) {
		reply_when_stored(core, asker);
		scan_look_free(scan);
	}
}

void look_free_all(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->locks->reads));)
		read_look_free(container_of(link, struct read_look, link));

	for (struct ilink *link; (link = ilist_first(&core->locks->scans));)
		scan_look_free(container_of(link, struct scan_look, link));
}
