/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/locks/visit.h"

#include "replication/replica/committed.h"
#include "replication/txn/locks/locks.h"

static timer_fn on_refill;

static void end_load(struct node_core *core, struct key_visit *visit)
{
	struct lock_visits *all = &core->locks->visits;
	KV_ASSERT(visit->is_loading && all->loading > 0);

	visit->is_loading = false;
	all->loading--;
	if (!ilist_is_empty(&all->waiting))
		timer_set(core, &all->refill, core->now.mono_us, on_refill);
}

static void on_loaded(struct node_core *core, struct inspection *load, const struct disk_key *key,
		      const struct record *rec)
{
	struct lock_visits *all = &core->locks->visits;
	struct key_visit *visit = container_of(load, struct key_visit, load);

	all->limit = rec->value_size < LOCK_LOAD_LARGE_SIZE ? MIN(all->limit + 1, LOCK_LOADS_MAX) : LOCK_LOADS_MIN;
	end_load(core, visit);

	bool is_over = visit->done(core, visit, slots_find(core->slots, key->bucket, key->key));
	KV_ASSERT(is_over);
}

/** False if VISIT needs the disk, and MAY_LOAD is false. */
static bool try_visit(struct node_core *core, struct key_visit *visit, bool may_load)
{
	struct inspection *load = may_load ? &visit->load : NULL;

	for (struct slot *slot; (slot = committed_open(core, &visit->key, visit->wants_value, load));) {
		bool is_over = visit->done(core, visit, slot);
		slots_settle(core->slots, slot);
		if (is_over)
			return true;

		KV_ASSERT(!visit->wants_value);
		visit->wants_value = true;
	}

	if (may_load) {
		visit->is_loading = true;
		core->locks->visits.loading++;
	}
	return may_load;
}

static void on_refill(struct node_core *core, struct core_timer *timer)
{
	struct lock_visits *all = &core->locks->visits;

	for (struct ilink *link; all->loading < all->limit && (link = ilist_pop_front(&all->waiting));)
		(void)try_visit(core, container_of(link, struct key_visit, link), /* may_load= */ true);
}

void visit_start(struct node_core *core, struct key_visit *visit, visit_fn *done)
{
	struct lock_visits *all = &core->locks->visits;
	KV_ASSERT(!visit->is_loading && !ilink_is_linked(&visit->link));

	visit->done = done;
	visit->load.done = on_loaded;
	if (!try_visit(core, visit, all->loading < all->limit && ilist_is_empty(&all->waiting)))
		ilist_push_back(&all->waiting, &visit->link);
}

void visit_cancel(struct node_core *core, struct key_visit *visit)
{
	if (ilink_is_linked(&visit->link))
		ilist_remove(&visit->link);

	if (visit->is_loading) {
		replica_inspect_cancel(&visit->load);
		end_load(core, visit);
	}
}
