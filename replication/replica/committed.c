/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/replica/committed.h"

#include "base/feature.h"
#include "replication/core/actions.h"
#include "replication/index/index.h"
#include "replication/model/life.h"
#include "replication/peers/map_spread.h"
#include "replication/replica/partition.h"
#include "replication/replica/replica_inside.h"
#include "replication/replica/rescue.h"

/** False until this core knows what is on its disk, and which buckets are dropped. */
static bool has_started(const struct node_core *core)
{
	bool awaits_catalog = !core->catalog_stored && core->map->desc.catalog_version > 0 && !core->catalog;
	return partitions_are_loaded(core) && !core->feed_loading && !awaits_catalog;
}

enum lock_answer committed_admit_lock(struct node_core *core, node_id from, const struct lock_head *head,
				      const struct disk_key *key)
{
	/* Until this node has stored the finalized map, its former release could start on its disk, and would miss the lock. */
	if (core->map->desc.feature_level < FEATURE_LOCK_JOURNAL) {
		map_spread_pull(core, from);
		return LOCK_BUSY;
	}

	if (!has_started(core) || key->partition % core->config.shard_count != core->config.shard)
		return LOCK_BUSY;

	if (core_is_dropped(core, key->bucket))
		return LOCK_DROPPED;

	/* A lock stands for a promise. */
	const struct msg prepare = {.opcode = OP_PREPARE,
				    .epoch = head->epoch,
				    .replica = {.partition = key->partition, .ballot = head->holder.attempt}};
	if (replica_refusal(core, from, &prepare))
		return LOCK_BUSY;

	/* Its write could lie below the seal. */
	if (head->holder.attempt.hlc <= slots_floors(core->slots, key->partition)->seal.hlc)
		return LOCK_BUSY;

	bool is_upkeep = head->flags & LOCK_UPKEEP;
	if (core->disk.state.low && (!is_upkeep || core->disk.state.exhausted))
		return LOCK_NO_ROOM;

	return LOCK_GRANTED;
}

struct slot *committed_open(struct node_core *core, const struct disk_key *key, bool wants_value,
			    struct inspection *load)
{
	struct slot *slot = slots_find(core->slots, key->bucket, key->key);
	if (slot)
		slots_touch(core->slots, slot, core->now.mono_us);
	else
		slot = slots_add(core->slots, key->partition, key->leaf, key->bucket, key->key, core->now.mono_us);
	slot->copied = false;

	if (slot->state == SLOT_READY || (slot->state == SLOT_HEAD && !wants_value))
		return slot;

	if (!load) {
		slots_settle(core->slots, slot);
		return NULL;
	}

	if (slot->state == SLOT_HEAD)
		slot_forget_record(slot);
	load->early = false;
	ilist_push_back(&slot->inspections, &load->link);
	replica_load(core, slot);
	return NULL;
}

struct lock_copy committed_copy(struct node_core *core, const struct slot *slot, uint32_t value_max)
{
	KV_ASSERT(slot->state == SLOT_READY || slot->state == SLOT_HEAD);
	const struct partition_floors *floors = slots_floors(core->slots, slot->partition);
	struct lock_copy copy = {.answer = LOCK_GRANTED,
				 .rec = slot->key_state.rec,
				 .promised = acceptor_promise(&slot->key_state, floors).hlc,
				 .floor = floors->drop};

	if (record_has_field_expiry(&copy.rec))
		copy.lapse_ms = coll_lapse_ms(copy.rec.type, copy.rec.value, UINT64_MAX);
	copy.rec.has_value &= copy.rec.value_size <= value_max;
	return copy;
}

/** No scan can miss a committed deletion, so its key need not stay in the index until a quorum has it. */
static void unlist(struct node_core *core, const struct slot *slot)
{
	if (!index_covers_key(core, slot->bucket, slot_key(slot)))
		return;

	const struct disk_key key = {.table = DISK_DATA,
				     .partition = slot->partition,
				     .leaf = slot->leaf,
				     .bucket = slot->bucket,
				     .key = actions_copy_slice(core->out, slot_key(slot))};
	index_unlist(core, &key, &slot->key_state.rec, slot->key_state.rec.org);
}

static enum committed_result store(struct node_core *core, struct slot *slot, const struct record *rec,
				   bool has_lock)
{
	const struct msg accept = {.opcode = OP_ACCEPT, .replica.record = *rec};
	bool was_listed = record_may_exist(&slot->key_state.rec);

	if (replica_lacks_value(core, slot, &accept))
		return COMMITTED_NEEDS_VALUE;

	if (replica_lacks_room(core, slot, &accept) && (!has_lock || core->disk.state.exhausted))
		return COMMITTED_LATER;

	if (!replica_store_lazily(core, slot, &accept))
		return COMMITTED_LATER;

	if (rec->tombstone && was_listed && !rescue_may_be_hidden(core, slot->bucket, slot_key(slot), USEC_NEVER))
		unlist(core, slot);
	return COMMITTED_HERE;
}

/** False unless BASE has all that is needed to make the same record of WRITE as the other replicas. */
static bool take_base(const struct txn_write *write, struct slice base, struct lock_copy *ret,
		      struct lineage entries[LIN_MAX])
{
	if (write->is_delta || base.size == 0)
		return false;

	struct reader in = reader_of(base);
	*ret = lock_copy_take(&in);
	return !in.failed && ret->lapse_ms == 0 && version_less(ret->rec.org, write->version) &&
	       lock_copy_take_history(ret, entries);
}

enum committed_result committed_store(struct node_core *core, struct slot *slot, const struct txn_write *write,
				      struct slice base, bool has_lock)
{
	const struct record *here = &slot->key_state.rec;
	if (!has_started(core))
		return COMMITTED_LATER;

	/* A push is refused only for what this replica cannot do, and for no promise. The write needs no particular epoch. */
	const struct msg push = {.opcode = OP_PUSH,
				 .epoch = core_epoch(core),
				 .replica = {.partition = slot->partition,
					     .bucket = slot->bucket,
					     .key = write->key,
					     .record = {.ver = write->stored, .tombstone = true}}};
	if (replica_refusal(core, core->self, &push))
		return COMMITTED_LATER;

	const struct partition_floors *floors = slots_floors(core->slots, slot->partition);
	if (version_at_most(write->stored, version_max(here->ver, floors->drop)) ||
	    core_is_dropped(core, slot->bucket))
		return COMMITTED_HERE;

	struct lock_copy told;
	struct lineage told_lineage[LIN_MAX];
	if (!txn_write_fits(write, here) &&
	    COVER_IF(take_base(write, base, &told, told_lineage), apply_is_told_base))
		here = &told.rec;

	/* A replica of the lock's quorum seals nothing that high. */
	if (!txn_write_fits(write, here) || version_at_most(write->stored, floors->seal))
		return COMMITTED_NO_BASE;

	if (write->is_delta && slot->state == SLOT_HEAD)
		return COMMITTED_NEEDS_VALUE;

	/* Nothing of it lapses here: the drop floors differ, and the copies of one version must not. */
	const struct record *before = write->is_first ? &(struct record){0} : here;
	const struct record_life life = life_of(before);
	bool has_life = write->keeps_life || before->life.born != 0;

	struct txn_made made;
	struct record rec;
	made.value = BUF_INIT;
	bool is_made = txn_write_make(write, here, has_life ? &life : NULL, &made, &rec);
	enum committed_result result = is_made ? store(core, slot, &rec, has_lock) : COMMITTED_LATER;
	buf_release(&made.value);
	return result;
}
