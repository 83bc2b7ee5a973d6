/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/replica/replica.h"

#include "base/mutant.h"
#include "collection/page.h"
#include "proto/keyhash.h"
#include "replication/core/actions.h"
#include "replication/core/room.h"
#include "replication/core/setback.h"
#include "replication/index/due.h"
#include "replication/index/index.h"
#include "replication/model/intent.h"
#include "replication/model/splice.h"
#include "replication/peers/detector.h"
#include "replication/peers/map_spread.h"
#include "replication/replica/acceptor.h"
#include "replication/replica/answer.h"
#include "replication/replica/ledger.h"
#include "replication/replica/lock_table.h"
#include "replication/replica/offer.h"
#include "replication/replica/partition.h"
#include "replication/replica/record_cache.h"
#include "replication/replica/replica_inside.h"
#include "replication/replica/rescue.h"
#include "replication/replica/slot.h"
#include "replication/tree/tree.h"
#include "schema/stored.h"

/** Where the key's record is on disk, for an action: the slot may be gone when that is carried out. */
static struct disk_key disk_key_of(struct node_core *core, const struct slot *slot)
{
	return (struct disk_key){.table = DISK_DATA,
				 .partition = slot->partition,
				 .leaf = slot->leaf,
				 .bucket = slot->bucket,
				 .key = actions_copy_slice(core->out, slot_key(slot))};
}

/** The write of the slot's key that was started last. */
static void note_write(struct node_core *core, struct slot *slot, uint64_t token)
{
	slot->write_token = token;
	slot->write_may_wait = false;
	if (ilink_is_linked(&slot->write_link))
		ilist_remove(&slot->write_link);
	ilist_push_back(&core->slots->writing, &slot->write_link);
}

/** Nobody waits for the write that was started last, of the slot's key. */
static void let_write_wait(struct node_core *core, struct slot *slot)
{
	core_write_may_wait(core);
	slot->write_may_wait = true;
}

static bool store_record(struct node_core *core, struct slot *slot, const struct msg *req, bool weak)
{
	const struct record *rec = &req->replica.record;
	bool rescues = rescue_is_needed(core, slot, rec);
	if (rescues && COVER_IF(!rescue_has_room(core, slot), rescues_full))
		return false;
	struct record to_store = *rec;
	to_store.weak = weak;
	to_store.fence = MAX(rec->fence, slot->key_state.rec.fence); /* a fence only rises, whatever is written */
	struct blob *bytes = record_encode_over(&to_store, TAKE_PTR(core->slots->replaced));
	if (!bytes)
		return false;
	struct record stored;
	record_reread(blob_slice(bytes), /* left_out: */ 0, &stored);
	struct record before = slot->key_state.rec;
	actions_hold(core->out, slot->bytes); /* where it is */
	acceptor_store(&slot->key_state, &stored, core->now.mono_us);
	if (BUGGIFY(core, memory_short))
		acceptor_forget(&slot->key_state, (uint32_t)rng_below(&core->rng, 2));
	if (blob_slice(slot->bytes).size <= SLOT_VALUE_KEEP)
		core->slots->replaced = slot->bytes;
	else
		blob_unref(slot->bytes);
	slot->bytes = bytes;
	slot->state = SLOT_READY;
	slot->place->written = true;

	struct disk_put
		puts[1 + TREE_PUTS_MAX + INDEX_PUTS_MAX + DUE_PUTS_MAX + RESCUE_PUTS_MAX + CHANGED_PUTS_MAX];
	puts[0] = (struct disk_put){.key = disk_key_of(core, slot), .value = blob_slice(bytes), .value_in = bytes};
	uint32_t count = 1;
	actions_hold(core->out, bytes);
	tree_put(core, &puts[0].key, &before, &stored, puts, &count);
	index_put(core, &puts[0].key, &before, &stored, puts, &count);
	due_put(core, &puts[0].key, &before, &stored, puts, &count);
	const struct stored_change change = {.key = &puts[0].key,
					     .before = &before,
					     .after = &stored,
					     .transfer = req->opcode == OP_PUSH && req->replica.transfer,
					     .adopts = req->opcode != OP_ACCEPT || req->replica.adopts};
	if (core->hooks.changed)
		count += core->hooks.changed(core, &change, puts + count);
	if (rescues)
		count += rescue_save(core, slot, &before, puts + count);
	/* The weak copy was rescued whatever replaced it; its successor stands for it now. */
	if (before.weak && !before.strong && !stored.weak && !stored.strong)
		rescue_doubt(core, slot->partition, slot->leaf);
	core->hooks.stored(core, &change);
	if (core->hooks.stored_key)
		core->hooks.stored_key(core, slot->bucket, slot_key(slot), &stored);
	bool is_delayed = req->opcode == OP_PUSH && ledger_is_delayed(&req->replica);
	note_write(core, slot, ledger_write_over(core, slot, &before, &stored, is_delayed, puts, count));
	return true;
}

bool replica_store_lazily(struct node_core *core, struct slot *slot, const struct msg *req)
{
	acceptor_age(&slot->key_state, core->now.mono_us);
	bool is_stored = store_record(core, slot, req, /* weak= */ false);
	if (is_stored)
		let_write_wait(core, slot);

	slots_count_memory(core->slots, slot);
	return is_stored;
}

/** The lock that keeps REQ from changing the slot's copy or promise, or NULL. */
static struct key_lock *lock_against(const struct node_core *core, const struct slot *slot, const struct msg *req)
{
	struct key_lock *lock = lock_table_find(core, slot->bucket, slot_key(slot));
	if (!lock || MUTANT(lockyields))
		return NULL;

	/* The key was left free for a ballot, which may yet be refused by another replica. */
	if (!lock->holder) {
		lock->is_wanted |= req->opcode == OP_PREPARE;
		return NULL;
	}

	return version_equal(lock->holder->name.attempt, req->replica.holder) ? NULL : lock;
}

static void answer_locked(struct node_core *core, struct key_lock *lock, node_id from,
			  struct msg_replica_reply *ret)
{
	COVER(lock_refuses_ballot);
	*ret = (struct msg_replica_reply){.partition = ret->partition,
					  .answer = ANSWER_LOCKED,
					  .is_stuck = core->hooks.lock_refused(core, lock, from)};
}

/**
 * Removes the key's record if it is REQ's and below the drop floor, which is durable first: writes are so in order. In a dropped
 * bucket any record goes.
 */
static void purge_record(struct node_core *core, struct slot *slot, const struct msg_replica *req)
{
	struct record before = slot->key_state.rec;
	bool dropped = core_is_dropped(core, slot->bucket);
	if (dropped ? version_is_none(before.ver)
		    : !acceptor_purge(&slot->key_state, slots_floors(core->slots, slot->partition),
				      req->record.ver))
		return;
	if (dropped)
		key_state_release(&slot->key_state);
	COVER(record_purged);
	actions_hold(core->out, slot->bytes);
	blob_unref(slot->bytes);
	slot->bytes = NULL;
	slot->state = SLOT_READY;
	struct disk_put puts[1 + TREE_PUTS_MAX + INDEX_PUTS_MAX + DUE_PUTS_MAX + CHANGED_PUTS_MAX] = {{
		.key = disk_key_of(core, slot),
		.remove = true,
	}};
	uint32_t count = 1;
	tree_put(core, &puts[0].key, &before, NULL, puts, &count);
	index_put(core, &puts[0].key, &before, NULL, puts, &count);
	due_put(core, &puts[0].key, &before, NULL, puts, &count);
	if (core->hooks.changed && !dropped)
		count += core->hooks.changed(core, &(struct stored_change){.key = &puts[0].key, .before = &before},
					     puts + count);
	note_write(core, slot, core_write(core, puts, count));
	core->stats.gc_purged += !dropped;
}

static bool value_is_whole(const struct record *rec)
{
	return rec->tombstone || (rec->has_value && hash64(rec->value) == rec->value_hash);
}

static enum accept_way accept_way(const struct msg *req)
{
	if (req->opcode == OP_COPY)
		return ACCEPT_COPY;
	return req->replica.direct ? ACCEPT_DIRECT : ACCEPT_BALLOT;
}

/** Mutants cas1 and cas1all: a put that says which version it replaces is refused where another one is. */
static bool compares_and_differs(const struct key_state *k, const struct msg_replica *r)
{
	return (MUTANT(cas1) || MUTANT(cas1all)) && r->direct && r->want_value &&
	       !version_equal(k->rec.tombstone ? VERSION_NONE : k->rec.org, r->next);
}

/** True if this replica is to answer for a pushed write: its sender asks for that, or is no replica any more. */
static bool takes_charge(const struct row *row, node_id from, const struct msg_replica *r)
{
	return !r->record.strong && (r->keep || row_position(row, from) < 0);
}

/** True if REC is an eventual write that loses to HERE, the record of a strong operation. */
static bool meets_strong_record(const struct record *here, const struct record *rec)
{
	return !rec->strong && here->strong && version_less(rec->ver, here->ver);
}

/** An eventual write that loses to a strong operation's record is rescued if that holds an older value, or IN_CHARGE. */
static bool rescue_refused(struct node_core *core, struct slot *slot, const struct record *rec, bool in_charge)
{
	const struct record *here = &slot->key_state.rec;
	if (!meets_strong_record(here, rec) || !(in_charge || version_less(here->org, rec->org)))
		return true;
	if (!rescue_has_room(core, slot))
		return false;
	struct disk_put puts[RESCUE_PUTS_MAX + INDEX_PUTS_MAX];
	uint32_t count = rescue_save(core, slot, rec, puts);
	if (count == 0)
		return true;

	/* An ordered scan has to come upon the key, even if its record is a deletion. */
	const struct disk_key key = disk_key_of(core, slot);
	index_put(core, &key, here, rec, puts, &count);
	note_write(core, slot, core_write(core, puts, count));
	return true;
}

static bool serve_push(struct node_core *core, struct slot *slot, node_id from, const struct msg *req,
		       struct msg_replica_reply *ret)
{
	const struct msg_replica *r = &req->replica;
	const struct partition_floors *f = slots_floors(core->slots, slot->partition);
	struct row row = cluster_map_row(core->map, slot->partition);
	struct push_way way = {.read_epoch = r->read_epoch,
			       .config_epoch = row.config_epoch,
			       .transfer = r->transfer,
			       .copied = r->transfer && row.move};
	bool weak = false, in_charge = takes_charge(&row, from, r);
	if (in_charge && from != core->self) /* the own coordinator guards it */
		rescue_doubt(core, slot->partition, slot->leaf);
	if (acceptor_push(&slot->key_state, f, &r->record, &way, ret, &weak) != ACCEPTOR_STORE)
		return rescue_refused(core, slot, &r->record, in_charge);
	if (lock_against(core, slot, req) || !store_record(core, slot, req, weak))
		return false;
	if (r->no_sync)
		let_write_wait(core, slot);
	return true;
}

static bool serve_accept(struct node_core *core, struct slot *slot, node_id from, const struct msg *req,
			 struct msg_replica_reply *ret)
{
	struct key_state *k = &slot->key_state;
	const struct partition_floors *f = slots_floors(core->slots, slot->partition);
	const struct msg_replica *r = &req->replica;
	struct key_lock *lock = lock_against(core, slot, req);
	enum acceptor_verdict verdict = acceptor_accept(k, f, &r->record, accept_way(req), ret);
	if (verdict == ACCEPTOR_STORE && lock) {
		answer_locked(core, lock, from, ret);
	} else if (verdict == ACCEPTOR_STORE) {
		if (!store_record(core, slot, req, /* weak= */ false))
			return false;
		if (r->no_sync)
			let_write_wait(core, slot);
	} else if (ret->answer == ANSWER_REJECT) {
		memories_add_refused(&k->mem, &r->record);
		slots_count_memory(core->slots, slot);

		/* If the other replicas disagree, its coordinator or a retry is about to ask. */
		if (r->direct)
			core->detector->consulted_us = core->now.mono_us;
	}
	if (ret->answer == ANSWER_ACK && !r->direct && !version_is_none(r->next) && !lock)
		acceptor_promise_ahead(k, f, r->record.ver, r->next, core->clock.limit, ret);
	return true;
}

/** Carries REQ out on a loaded key and fills the answer; false if nothing can be answered but BUSY. */
static bool serve(struct node_core *core, struct slot *slot, node_id from, const struct msg *req,
		  struct carrier *carriers, struct msg_replica_reply *ret)
{
	struct key_state *k = &slot->key_state;
	const struct partition_floors *f = slots_floors(core->slots, slot->partition);
	const struct msg_replica *r = &req->replica;
	acceptor_age(k, core->now.mono_us);
	switch (req->opcode) {
	case OP_READ:
		acceptor_read(k, f, ret);
		break;
	case OP_PREPARE:
		/* A promise lives in memory; after a restart the clock's durable limit stands for it. */
		if (r->ballot.hlc > core->clock.limit)
			return false;
		struct key_lock *lock = lock_against(core, slot, req);
		if (lock) {
			answer_locked(core, lock, from, ret);
			break;
		}
		acceptor_prepare(k, f, r, carriers, ret);
		if (r->search)
			k->consulted_us = core->detector->consulted_us = core->now.mono_us;
		break;
	case OP_ACCEPT:
	case OP_COPY:
		if (compares_and_differs(k, r)) {
			*ret = (struct msg_replica_reply){.partition = r->partition, .answer = ANSWER_REJECT};
			break;
		}
		return serve_accept(core, slot, from, req, ret);
	case OP_PUSH:
		if (!r->purge)
			return serve_push(core, slot, from, req, ret);
		if (lock_against(core, slot, req) && !core_is_dropped(core, slot->bucket))
			return false;
		purge_record(core, slot, r);
		ret->answer = ANSWER_STORED;
		break;
	default:
		KV_UNREACHABLE("replica_request lets only replica opcodes pass");
	}
	return true;
}

static bool wants_value(const struct msg_replica *req, const struct record *rec)
{
	return req->want_value && (req->value_max == 0 || rec->value_size <= req->value_max);
}

/** A record goes out whole only where its value is wanted, or shows that it has expired. */
static void trim_value(const struct node_core *core, const struct msg_replica *req, struct msg_replica_reply *ret)
{
	if (wants_value(req, &ret->record) || core_may_have_lapsed(core, &ret->record))
		return;

	bool is_too_long = req->lineage_max != 0 && ret->record.lin_count > req->lineage_max;
	if (COVER_IF(is_too_long && ret->answer == ANSWER_RECORD, read_omits_lineage)) {
		record_lineage_shorten(&ret->record, /* kept= */ 0);
		ret->record.lacks_lineage = true;
	}

	ret->record.has_value = false;
	ret->record.value = slice_of(NULL, 0);
}

/** A value of this size, such as that of a lock or a counter, takes about as much space as a tombstone. */
enum { SLIGHT_VALUE_SIZE = 128 };

static bool takes_space(const struct node_core *core, const struct record *here, const struct record *next)
{
	if (next->value_size > here->value_size)
		return true;

	/* A compaction will give back the space of the old value. */
	if (!core->disk.state.frozen)
		return false;

	/* A strong read may have to store the same write under a new ballot. */
	if (version_equal(next->org, here->org) && !core->disk.state.exhausted)
		return false;

	return next->value_size > SLIGHT_VALUE_SIZE;
}

/**
 * On a disk that is nearly full nothing may grow. What a read writes back is stored all the same, deletions are, and whatever takes no
 * more than what it replaces.
 *
 * A purge is the exception. It frees expired values only once all replicas hold the same, so the records that it transfers may use
 * half of the reserve. A move also transfers records, but it frees nothing here. So may what ends a transaction, whose
 * locks would otherwise keep its keys from being deleted. So may large collections, which shrink only by way of a larger root, a flush
 * or a sweep. Coordinators refuse the commands that add to them.
 */
bool replica_lacks_room(const struct node_core *core, const struct slot *slot, const struct msg *req)
{
	bool stores = req->opcode == OP_ACCEPT || (req->opcode == OP_PUSH && !req->replica.purge);
	const struct record *next = &req->replica.record, *here = &slot->key_state.rec;
	if (!core->disk.state.low || !stores || !takes_space(core, here, next))
		return false;
	bool for_purge = req->replica.transfer && !cluster_map_row(core->map, slot->partition).move;
	bool for_txn = (here->intent && !next->intent) || txn_record_is(slot->bucket, slot_key(slot));
	bool for_pages =
		next->intent ? next->value.size >= INTENT_SIZE && intent_decode(next->value).tries & INTENT_UPKEEP
			     : coll_is_root(next->type, next->value);
	return !(for_purge || for_txn || for_pages) || core->disk.state.exhausted;
}

static struct msg answer_of(const struct node_core *core, const struct msg *req)
{
	return (struct msg){.opcode = req->opcode,
			    .id = req->id,
			    .reply = true,
			    .shard = req->shard,
			    .epoch = core->map->desc.epoch,
			    .answer.partition = req->replica.partition};
}

static struct served served_now(const struct node_core *core, const struct msg *req, usec_t arrived_us,
				usec_t taken_us)
{
	return (struct served){.arrived_us = MIN(arrived_us, taken_us),
			       .taken_us = taken_us,
			       .ready_us = core->now.mono_us,
			       .trace = req->replica.trace,
			       .awaited = req->replica.deadline_ms != 0};
}

/** A read of a key without a slot, if the record cache has what it asks for. Nothing about such a key is on its way to the disk. */
static bool serve_cached(struct node_core *core, struct cached *place, node_id from, const struct msg *req,
			 usec_t arrived_us)
{
	const struct msg_replica *r = &req->replica;
	const struct cached *cached = record_cache_use_place(&core->slots->cache, place, r->want_value);
	if (!COVER_IF(cached, read_from_cache))
		return false;
	struct key_state k = {0};
	struct msg m = answer_of(core, req);
	if (cached->record)
		record_reread(blob_slice(cached->record), cached->left_out, &k.rec);
	acceptor_read(&k, slots_floors(core->slots, r->partition), &m.answer);
	trim_value(core, r, &m.answer);
	core->stats.record_cache_hits++;
	struct served times = served_now(core, req, arrived_us, core->now.mono_us);
	answer_now(core, from, &times, &m, cached->record);
	return true;
}

bool replica_lacks_value(const struct node_core *core, const struct slot *slot, const struct msg *req)
{
	if (slot->state != SLOT_HEAD)
		return false;
	bool writes = req->opcode == OP_PUSH || req->opcode == OP_ACCEPT || req->opcode == OP_COPY;
	if (!writes)
		return wants_value(&req->replica, &slot->key_state.rec);
	const struct record *next = &req->replica.record;
	if (slot->key_state.rec.type != VALUE_STRING && next->type != slot->key_state.rec.type)
		return true; /* a root names the pages that are to be swept */
	/* A slot that writes is whole, also if it only rescues what it refuses. */
	return msg_splice_size(req->replica.splice) > 0 || meets_strong_record(&slot->key_state.rec, next) ||
	       ledger_judge_overwrite(&slot->key_state.rec, next) != 0 || rescue_is_needed(core, slot, next);
}

/** Answers REQ, a READ, with the key's rescued write if that is later than its record. */
static bool serve_rescued(struct node_core *core, const struct slot *slot, node_id from, const struct msg *req,
			  usec_t arrived_us, usec_t taken_us)
{
	const struct rescue *saved = rescue_find(core, slot->bucket, slot_key(slot));
	if (!saved || version_at_most(saved->rec.org, slot->key_state.rec.org))
		return false;

	struct msg m = answer_of(core, req);
	m.answer.answer = ANSWER_RECORD;
	m.answer.record = saved->rec;
	m.answer.record.weak = true;
	trim_value(core, &req->replica, &m.answer);

	struct served times = served_now(core, req, arrived_us, taken_us);
	answer_now(core, from, &times, &m, saved->bytes);
	return true;
}

static void serve_whole(struct node_core *core, struct slot *slot, node_id from, const struct msg *req,
			usec_t arrived_us, usec_t taken_us)
{
	KV_ASSERT(slot->state == SLOT_READY || (slot->state == SLOT_HEAD && !replica_lacks_value(core, slot, req)));
	if (req->opcode == OP_UNLIST) {
		struct disk_key key = disk_key_of(core, slot);
		if (!rescue_may_be_hidden(core, slot->bucket, slot_key(slot), /* since_us= */ USEC_NEVER))
			index_unlist(core, &key, &slot->key_state.rec, req->replica.ballot);
		return;
	}
	if (req->replica.keep && req->opcode == OP_READ &&
	    serve_rescued(core, slot, from, req, arrived_us, taken_us))
		return;
	struct carrier carriers[CARRIERS_MAX];
	struct msg m = answer_of(core, req);
	if (COVER_IF(replica_lacks_room(core, slot, req), replica_lacks_room)) {
		answer_no_room(core, from, req);
		return;
	}
	bool served = serve(core, slot, from, req, carriers, &m.answer);
	slots_count_memory(core->slots, slot);
	if (!served) {
		answer_plain(core, from, req, ANSWER_BUSY);
		return;
	}
	if (req->opcode == OP_PUSH && m.answer.answer == ANSWER_OLD)
		ledger_push_refused(core, slot, &req->replica);
	trim_value(core, &req->replica, &m.answer);
	m.answer.offer_missed = req->replica.offer.missed;
	core->stats.replica_rejects += m.answer.answer == ANSWER_REJECT;
	struct served times = served_now(core, req, arrived_us, taken_us);
	answer_durable(core, from, &times, req, &m, slot);
}

static void serve_loaded(struct node_core *core, struct slot *slot, node_id from, const struct msg *req,
			 usec_t arrived_us, usec_t taken_us)
{
	if (msg_splice_size(req->replica.splice) == 0) {
		serve_whole(core, slot, from, req, arrived_us, taken_us);
		return;
	}
	struct msg whole = *req;
	whole.value_in = splice_join(&whole.replica, &slot->key_state.rec);
	if (COVER_IF(whole.value_in, splice_joined))
		serve_whole(core, slot, from, &whole, arrived_us, taken_us);
	else
		answer_no_base(core, from, req);
	blob_unref(whole.value_in);
}

static bool is_expired(const struct node_core *core, const struct msg *req, usec_t arrived_us)
{
	return req->replica.deadline_ms != 0 &&
	       core->now.mono_us >= arrived_us + req->replica.deadline_ms * USEC_PER_MSEC;
}

/** Whether this node is a replica of the partition, as the sender believes: 0 if so. */
static enum replica_answer refuse_row(struct node_core *core, node_id from, const struct msg *req)
{
	const struct msg_replica *r = &req->replica;
	if (req->epoch > core->map->desc.epoch) {
		COVER(replica_behind);
		map_spread_pull(core, from);
		return ANSWER_BUSY;
	}
	struct row row = cluster_map_row(core->map, r->partition);
	bool outdated = COVER_IF(req->epoch < row.config_epoch, replica_fences) && !MUTANT(noepoch);
	/* Who has left the row may hold what nobody else has, and what the row has decided against since. */
	bool left = req->opcode == OP_PUSH && r->record.strong && row_position(&row, from) < 0;
	if (outdated || row_position(&row, core->self) < 0 || COVER_IF(left, push_from_outside)) {
		core->stats.replica_epoch_refused++;
		return ANSWER_EPOCH;
	}
	/* What is transferred fills a range that is not served yet. */
	bool serves = partition_serves(core, r->partition) || (r->transfer && from == core->self);
	return COVER_IF(!serves, replica_joining) ? ANSWER_BUSY : 0;
}

/** False if the requests that wait for the disk have too much memory for REQ to join them. */
static bool may_keep(const struct node_core *core, node_id from, const struct msg *req)
{
	if (core->write_bytes + core->slots->parked_bytes <= WRITE_BYTES_MIN)
		return true;

	/* This node's coordinator has asked for the memory of its value. */
	return core_has_room(core, USE_STORE, from == core->self ? 0 : req->replica.record.value_size);
}

enum replica_answer replica_refusal(struct node_core *core, node_id from, const struct msg *req)
{
	const struct msg_replica *r = &req->replica;
	enum replica_answer refusal = refuse_row(core, from, req);
	if (refusal)
		return refusal;
	/* A READ is judged by its sender's clock, which is taken over here: one that cannot be is refused. */
	struct version v = req->opcode == OP_PREPARE ? r->ballot : r->record.ver;
	if (req->opcode == OP_READ)
		v.hlc = req->hlc;
	/* During a setback replies carry the wall clock, which hides earlier readings from a ballot that judges expiry. */
	bool setback = setback_wait_ms(core) > 0;
	bool waits = setback &&
		     (req->opcode == OP_PREPARE || (req->opcode == OP_READ && !detector_confirms_setback(core)));
	if (core_is_ahead(core, v) || waits) {
		core->stats.replica_clock_refused++;
		return ANSWER_CLOCK;
	}
	/* Readings taken over in the life before must be known to whoever reads now, where that is a short wait. */
	if (req->opcode == OP_READ && from != core->self && !setback &&
	    COVER_IF(!core_clock_is_current(core), read_before_clock))
		return ANSWER_BUSY;
	/* A rejection would name the promise floor of the restart, which still lies ahead, and the coordinator would wait for it. */
	bool needs_promise = req->opcode != OP_READ && req->opcode != OP_PUSH;
	if (needs_promise && !setback && !core_clock_is_current(core) &&
	    version_at_most(v, slots_floors(core->slots, r->partition)->promise))
		return ANSWER_BUSY;
	bool stores = req->opcode == OP_ACCEPT || req->opcode == OP_COPY || req->opcode == OP_PUSH;
	/* What is stored may be overwritten and remembered; after a restart the clock's durable limit stands for that memory. */
	if (stores && v.hlc > core->clock.limit)
		return ANSWER_BUSY;
	bool held = core->now.mono_us < core->slots->held_until_us;
	if (stores && held && stored_rules_of_key(r->bucket, r->key)->backup == ON_BACKUP_FREEZE)
		return ANSWER_BUSY;
	if (stores && !tree_takes(core, r->partition))
		return ANSWER_BUSY;
	bool damaged = stores && msg_splice_size(r->splice) == 0 && !value_is_whole(&r->record);
	if (damaged || (stores && !may_keep(core, from, req)))
		return ANSWER_BUSY;
	/* A fence is this node's clock: nothing stored may be above it, whatever reading the message itself carried. */
	if (stores)
		core_observe(core, v.hlc);
	return 0;
}

static bool awaits_catalog(const struct node_core *core)
{
	return !core->catalog_stored && core->map->desc.catalog_version > 0 && !core->catalog;
}

/**
 * Answers REQ if its bucket is dropped, or may be for all that this node knows yet. A push is acknowledged and discarded, so that hints,
 * repair and moves come to an end. All else is refused: the key may have been removed here, and a coordinator that has not heard of the drop
 * must not take it for absent.
 */
static bool answer_dropped(struct node_core *core, node_id from, const struct msg *req)
{
	const struct msg_replica *r = &req->replica;
	if (r->bucket == 0 || r->purge || MUTANT(dropstores))
		return false;
	bool unknown = awaits_catalog(core);
	if (!unknown && !core_is_dropped(core, r->bucket))
		return false;
	if (unknown || req->opcode != OP_PUSH) {
		answer_plain(core, from, req, ANSWER_BUSY);
		return true;
	}
	struct msg m = answer_of(core, req);
	m.answer.answer = ANSWER_STORED;
	m.answer.stored = r->record.ver;
	struct served times = served_now(core, req, core->now.mono_us, core->now.mono_us);
	answer_now(core, from, &times, &m, NULL);
	return true;
}

static disk_read_fn replica_loaded;

void replica_load(struct node_core *core, struct slot *slot)
{
	if (slot->state == SLOT_LOADING)
		return;
	slot->state = SLOT_LOADING;
	slot->load_us = core->now.mono_us;
	struct disk_key key = disk_key_of(core, slot);
	core_read(core, &key, replica_loaded, slot);
}

static void park(struct node_core *core, struct slot *slot, node_id from, const struct msg *req, usec_t arrived_us)
{
	bool room = slot->waiting_count < SLOT_QUEUE_MAX && may_keep(core, from, req);
	struct parked *p = room ? parked_new(from, arrived_us, req) : NULL;
	if (!p) {
		slot->offered = 0;
		answer_plain(core, from, req, ANSWER_BUSY);
		return;
	}
	if (p->msg.replica.offer.missed)
		core->stats.offers_missed++;
	p->taken_us = core->now.mono_us;
	slots_park(core->slots, slot, p);
	replica_load(core, slot);
}

bool replica_may_inspect(struct node_core *core, uint16_t partition)
{
	struct row row = cluster_map_row(core->map, partition);
	return partitions_are_loaded(core) && row_position(&row, core->self) >= 0 &&
	       partition_serves(core, partition);
}

static void show(struct node_core *core, struct slot *slot, bool only_early)
{
	for (struct ilink *link; (link = ilist_first(&slot->inspections));) {
		struct inspection *inspection = container_of(link, struct inspection, link);
		if (only_early && !inspection->early)
			return;

		ilist_remove(link);
		const struct disk_key key = disk_key_of(core, slot);
		inspection->done(core, inspection, &key, &slot->key_state.rec);
	}
}

void replica_inspect(struct node_core *core, const struct disk_key *key, struct inspection *inspection)
{
	KV_VERIFY_ASSERT(replica_may_inspect(core, key->partition));
	struct slot *slot = slots_find(core->slots, key->bucket, key->key);
	if (!slot)
		slot = slots_add(core->slots, key->partition, key->leaf, key->bucket, key->key, core->now.mono_us);
	if (slot->state == SLOT_HEAD &&
	    (due_is_unfinished(key, &slot->key_state.rec) || slot->key_state.rec.type != VALUE_STRING))
		slot_forget_record(slot);
	inspection->early = false;
	ilist_push_back(&slot->inspections, &inspection->link);
	if (slot->state == SLOT_COLD || slot->state == SLOT_LOADING) {
		replica_load(core, slot);
		return;
	}
	show(core, slot, /* only_early= */ false);
	slots_settle(core->slots, slot);
}

void replica_inspect_early(struct node_core *core, const struct disk_key *key, struct inspection *inspection)
{
	KV_VERIFY_ASSERT(replica_may_inspect(core, key->partition));
	struct slot *slot = slots_find(core->slots, key->bucket, key->key);
	if (!slot)
		slot = slots_add(core->slots, key->partition, key->leaf, key->bucket, key->key, core->now.mono_us);
	KV_ASSERT(slot->state == SLOT_COLD || slot->state == SLOT_LOADING);

	/* The early ones come first, in the order of their arrival. */
	struct ilink *before = slot->inspections.head.prev;
	while (before != &slot->inspections.head && !container_of(before, struct inspection, link)->early)
		before = before->prev;
	inspection->early = true;
	ilist_insert_after(before, &inspection->link);
	replica_load(core, slot);
}

bool replica_warm(struct node_core *core, const struct disk_key *key, bool want_value,
		  const struct msg_offer *offer, struct inspection *inspection)
{
	KV_VERIFY_ASSERT(replica_may_inspect(core, key->partition));
	struct cached *place = record_cache_find(&core->slots->cache, key->bucket, key->key);
	if (record_cache_use_place(&core->slots->cache, place, want_value))
		return false;

	struct slot *slot = place ? place->slot : NULL;
	if (!slot)
		slot = slots_add(core->slots, key->partition, key->leaf, key->bucket, key->key, core->now.mono_us);

	if (COVER_IF(slot->state == SLOT_COLD && offer_take(core, slot, offer), batch_offer_taken))
		core->stats.offers_taken++;
	if (slot->state == SLOT_HEAD && want_value && slot->key_state.rec.value_size <= BATCH_READ_SIZE_MAX)
		slot_forget_record(slot);

	if (slot->state == SLOT_READY || slot->state == SLOT_HEAD) {
		slots_settle(core->slots, slot);
		return false;
	}

	inspection->early = false;
	ilist_push_back(&slot->inspections, &inspection->link);
	replica_load(core, slot);
	return true;
}

void replica_inspect_cancel(struct inspection *inspection)
{
	if (ilink_is_linked(&inspection->link))
		ilist_remove(&inspection->link);
}

/** True if the message's key and partition belong together: a peer with another idea of placement is refused. */
static bool is_placed_well(const struct node_core *core, const struct msg_replica *r)
{
	return core->map && r->partition < core->map->desc.partitions &&
	       hash_partition(key_hash(r->key), core->map->desc.partitions) == r->partition;
}

/** A write often arrives just before the APPLY that ends a lock. If it were refused, this replica would need a hint. */
static bool minds_lock(const struct msg *m)
{
	if (m->opcode == OP_READ)
		return m->replica.minds_locks && !MUTANT(lockunseen);
	return (m->opcode == OP_ACCEPT || m->opcode == OP_COPY) && version_is_none(m->replica.holder);
}

/** True if READ, which may also be a write, has met a lock whose holder may have committed, and now waits for its fate. */
static bool awaits_holder(struct node_core *core, node_id from, const struct msg *read, usec_t arrived_us)
{
	const struct msg_replica *r = &read->replica;
	struct key_lock *lock = minds_lock(read) ? lock_table_find(core, r->bucket, r->key) : NULL;
	if (!lock || !lock->holder)
		return false;

	struct parked *parked = parked_new(from, arrived_us, read);
	if (parked)
		core->hooks.lock_met(core, lock, parked);
	else
		answer_plain(core, from, read, ANSWER_BUSY);
	return true;
}

enum request_way {
	WAY_USUAL,
	WAY_ABSENT,  /* the disk has no record of the key */
	WAY_RESUMED, /* it has waited for the fate of a lock's holder */
};

static void take_request(struct node_core *core, node_id from, const struct msg *m, usec_t arrived_us,
			 enum request_way way)
{
	const struct msg_replica *r = &m->replica;
	bool absent = way == WAY_ABSENT;
	KV_ASSERT(opcode_is_replica(m->opcode) && !m->reply);
	core->stats.replica_requests++;
	if (is_expired(core, m, arrived_us)) {
		core->stats.replica_expired++;
		return;
	}
	if (!is_placed_well(core, r) || !partitions_are_loaded(core) || core->feed_loading ||
	    BUGGIFY(core, replica_busy)) {
		answer_plain(core, from, m, ANSWER_BUSY);
		return;
	}
	enum replica_answer refusal = replica_refusal(core, from, m);
	if (refusal) {
		answer_plain(core, from, m, refusal);
		return;
	}
	if (answer_dropped(core, from, m) || (way != WAY_RESUMED && awaits_holder(core, from, m, arrived_us)))
		return;
	struct cached *place = record_cache_find(&core->slots->cache, r->bucket, r->key);
	struct slot *slot = place ? place->slot : NULL;
	bool shows_rescued = r->keep && m->opcode == OP_READ;
	if (shows_rescued && !core->rescues->loaded) {
		answer_plain(core, from, m, ANSWER_BUSY);
		return;
	}
	shows_rescued = shows_rescued && rescue_find(core, r->bucket, r->key);
	if (!slot && m->opcode == OP_READ && !shows_rescued && serve_cached(core, place, from, m, arrived_us))
		return;
	if (!slot) {
		uint16_t leaf = hash_leaf(key_hash(r->key), core->map->desc.partitions);
		slot = slots_add(core->slots, r->partition, leaf, r->bucket, r->key, core->now.mono_us);
		core->stats.record_cache_hits += slot->state != SLOT_COLD && !replica_lacks_value(core, slot, m);
	}
	slots_touch(core->slots, slot, core->now.mono_us);
	slot->copied = absent;
	if (COVER_IF(absent && slot->state == SLOT_COLD, transfer_needs_no_read))
		slot->state = SLOT_READY;
	if (slot->state == SLOT_COLD && from != core->self && offer_take(core, slot, &r->offer) &&
	    !replica_lacks_value(core, slot, m))
		core->stats.offers_taken++;
	if (MUTANT(offerdirty) && offer_matches(core, slot->partition, slot->leaf, &r->offer))
		slot->write_token = 0;
	if (COVER_IF(replica_lacks_value(core, slot, m), head_is_not_enough))
		slot_forget_record(slot);
	if (slot->state == SLOT_COLD || slot->state == SLOT_LOADING) {
		park(core, slot, from, m, arrived_us);
		if (slot->state == SLOT_COLD)
			slots_settle(core->slots, slot);
		return;
	}
	serve_loaded(core, slot, from, m, arrived_us, core->now.mono_us);
	slots_settle(core->slots, slot);
}

void replica_request(struct node_core *core, node_id from, const struct msg *m, usec_t arrived_us)
{
	take_request(core, from, m, arrived_us, WAY_USUAL);
}

void replica_resume(struct node_core *core, struct parked *read)
{
	/* A lock that was granted since belongs to an attempt that had not committed when the read began. */
	take_request(core, read->from, &read->msg, read->arrived_us, WAY_RESUMED);
	parked_free(read);
}

bool replica_recall(struct node_core *core, uint32_t bucket, struct slice key, bool want_value, struct record *ret)
{
	const struct cached *cached = record_cache_use(&core->slots->cache, bucket, key, want_value);
	if (cached) {
		*ret = (struct record){0};
		if (cached->record)
			record_reread(blob_slice(cached->record), cached->left_out, ret);
		return true;
	}
	const struct slot *slot = slots_find(core->slots, bucket, key);
	bool loaded = slot && (slot->state == SLOT_READY || (slot->state == SLOT_HEAD && !want_value));
	if (!loaded || (slot->write_token > core->write_done && !MUTANT(batchdirty)))
		return false;
	*ret = slot->key_state.rec;
	return true;
}

bool replica_peek(struct node_core *core, node_id from, const struct msg *m, struct record *ret)
{
	const struct msg_replica *r = &m->replica;
	KV_ASSERT(m->opcode == OP_READ);
	KV_VERIFY_ASSERT(is_placed_well(core, r));
	if (lock_table_holder(core, r->bucket, r->key) && !MUTANT(batchlocked))
		return false;
	if (!partitions_are_loaded(core) || core->feed_loading || replica_refusal(core, from, m) ||
	    awaits_catalog(core) || core_is_dropped(core, r->bucket) ||
	    !replica_recall(core, r->bucket, r->key, r->want_value, ret))
		return false;
	core->stats.replica_requests++;
	core->stats.record_cache_hits++;
	return true;
}

void replica_transfer(struct node_core *core, const struct msg *m, bool absent)
{
	KV_ASSERT(m->opcode == OP_PUSH && m->replica.transfer);
	take_request(core, core->self, m, core->now.mono_us, absent ? WAY_ABSENT : WAY_USUAL);
}

bool replica_raise_floor(struct node_core *core, uint16_t partition, hlc_t hlc)
{
	struct version floor = version_floor(hlc);
	/* The floor lives in memory; after a restart the clock's durable limit stands for it. */
	if (core_is_ahead(core, floor) || hlc > core->clock.limit)
		return false;
	core_observe(core, hlc);
	struct partition_floors *f = slots_floors(core->slots, partition);
	f->promise = version_max(f->promise, floor);
	return true;
}

/** While the record was read the map may have changed, and floors with it. */
static void serve_parked(struct node_core *core, struct slot *slot, const struct parked *p)
{
	if (is_expired(core, &p->msg, p->arrived_us)) {
		core->stats.replica_expired++;
		return;
	}
	enum replica_answer refusal = replica_refusal(core, p->from, &p->msg);
	if (refusal)
		answer_plain(core, p->from, &p->msg, refusal);
	else if (!answer_dropped(core, p->from, &p->msg))
		serve_loaded(core, slot, p->from, &p->msg, p->arrived_us, p->taken_us);
}

static void replica_loaded(struct node_core *core, void *owner, const struct disk_read *read)
{
	struct slot *slot = owner;
	KV_ASSERT(slot->state == SLOT_LOADING);
	KV_ASSERT(!slot->bytes && version_is_none(slot->key_state.rec.ver));
	/* The range was dropped while the disk was asked. */
	bool found = read->found && !slot->dropped;
	slot->dropped = false;
	if (found) {
		slot->bytes = blob_new(read->value);
		KV_ASSERT(slot->bytes);
		if (record_decode(blob_slice(slot->bytes), &slot->key_state.rec) != KV_OK) {
			core->stats.records_corrupt++;
			core_stop(core, KV_CORRUPT,
				  "a stored record does not match its checksum; replace this node");
			return; /* still loading: until the process ends nobody is told that there is nothing */
		}
	}
	slot->state = SLOT_READY;

	usec_t took_us = core->now.mono_us - slot->load_us;
	one_read_note_read(core, took_us, read->took_us ? read->took_us : took_us);
	offer_check(core, slot);
	if (!MUTANT(offerlate))
		show(core, slot, /* only_early= */ true);

	struct parked *p;
	while ((p = slots_unpark(core->slots, slot))) {
		serve_parked(core, slot, p);
		parked_free(p);
	}
	show(core, slot, /* only_early= */ false);
	slots_settle(core->slots, slot);
}

void replica_written(struct node_core *core)
{
	struct ilink *link;
	answers_let_go(core);
	while ((link = ilist_first(&core->slots->writing))) {
		struct slot *slot = container_of(link, struct slot, write_link);
		if (slot->write_token > core->write_done)
			break;
		ilist_remove(link);
		slots_settle(core->slots, slot);
	}
}
