/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/replica/acceptor_invariants.h"

#include "replication/replica/partition.h"
#include "replication/replica/slot.h"

enum { SLOTS_CHECKED_MAX = 4 };

static bool has_record(const struct slot *slot) { return slot->state == SLOT_HEAD || slot->state == SLOT_READY; }

static const char *broken_in_key(const struct key_state *k)
{
	const struct record *rec = &k->rec;
	if (!version_is_none(k->promised) && version_at_most(k->promised, rec->ver))
		return "a key's promise is above its record";
	if (rec->org.hlc > rec->ver.hlc)
		return "a value's origin is not later than its record";
	if (rec->intent && (!rec->strong || rec->tombstone))
		return "a lock is a value that a ballot has written";
	if (rec->lin_count > 0 && version_less(rec->ver, rec->lin[0].ver))
		return "a record is above its ancestors";
	uint32_t count = k->mem.count;
	if (count > 0 && !version_less(memories_at(&k->mem, count - 1)->ver, rec->ver))
		return "overwritten copies are below the record";
	if (count > 1 && !version_less(memories_at(&k->mem, count - 2)->ver, memories_at(&k->mem, count - 1)->ver))
		return "overwritten copies are in the order of their versions";
	return NULL;
}

/** What a replica has answered binds it, also once the slot has given way to the partition's floors. */
static const char *broken_since(struct node_core *core, const struct slot *slot, struct acceptor_past *past)
{
	const struct key_state *k = &slot->key_state;
	const struct partition_floors *f = slots_floors(core->slots, slot->partition);
	const struct key_seen now = {.hash = hash64_seeded(slot_key(slot), slot->bucket),
				     .row_epoch = core->map->desc.config_epochs[slot->partition],
				     .stored = k->rec.ver,
				     .bar = version_max(version_max(acceptor_promise(k, f), k->rec.ver), f->seal),
				     .fence = k->rec.fence};
	struct key_seen *seen = &past->keys[now.hash % ACCEPTOR_KEYS_SEEN], before = *seen;
	*seen = now;
	if (before.hash != now.hash || before.row_epoch != now.row_epoch)
		return NULL;
	if (version_less(now.bar, before.bar))
		return "a promise is never taken back";
	if (version_less(now.stored, before.stored) && version_less(f->drop, before.stored))
		return "a key's version only rises, unless it is purged";
	return now.fence < before.fence ? "a fencing token only rises" : NULL;
}

static const char *broken_in_slot(struct node_core *core, const struct slot *slot, struct acceptor_past *past)
{
	if (slot->partition % core->config.shard_count != core->config.shard)
		return "a core serves only its own partitions";
	if (slot->waiting_count > 0 && slot->state != SLOT_LOADING)
		return "requests wait only for a record that is being read";
	if (slot->write_token > core->write_done && slot_is_idle(slot))
		return "a key is busy until its write is durable";
	if (!has_record(slot) || core_is_dropped(core, slot->bucket))
		return NULL;
	const char *broken = broken_in_key(&slot->key_state);
	return broken || !partition_serves(core, slot->partition) ? broken : broken_since(core, slot, past);
}

const char *acceptor_broken_invariant(struct node_core *core, struct acceptor_past *past)
{
	const struct ilist *all = &core->slots->by_age;
	struct ilink *link = ilist_last(all);
	for (uint32_t i = 0; link && i < SLOTS_CHECKED_MAX; i++, link = ilist_prev(all, link)) {
		const struct slot *slot = container_of(link, struct slot, age_link);
		if (slot->used_us < core->now.mono_us)
			break;
		const char *broken = broken_in_slot(core, slot, past);
		if (broken)
			return broken;
	}
	return NULL;
}
