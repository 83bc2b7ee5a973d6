/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/replica/slot.h"

#include "base/cover.h"
#include "base/fetch.h"
#include "base/mutant.h"

void slots_init(struct slots *s, size_t cache_bytes_max)
{
	*s = (struct slots){.pool = POOL_INIT(sizeof(struct slot), SLOT_SPARES_MAX)};
	record_cache_init(&s->cache, cache_bytes_max);
	ilist_init(&s->by_age);
	ilist_init(&s->writing);
}

void slots_park(struct slots *s, struct slot *slot, struct parked *p)
{
	ilist_push_back(&slot->waiting, &p->link);
	slot->waiting_count++;
	s->parked_bytes += p->size;
}

struct parked *slots_unpark(struct slots *s, struct slot *slot)
{
	struct ilink *link = ilist_pop_front(&slot->waiting);
	if (!link)
		return NULL;
	struct parked *p = container_of(link, struct parked, link);
	KV_ASSERT(slot->waiting_count > 0 && s->parked_bytes >= p->size);
	slot->waiting_count--;
	s->parked_bytes -= p->size;
	return p;
}

static void give_back(struct slots *s, struct slot *slot)
{
	if (slot->borrowed > 0)
		record_cache_borrow(&s->cache, &slot->borrowed, 0);
}

static void slot_free(struct slots *s, struct slot *slot)
{
	struct parked *p;
	while ((p = slots_unpark(s, slot)))
		parked_free(p);
	if (ilink_is_linked(&slot->write_link))
		ilist_remove(&slot->write_link);
	ilist_remove(&slot->age_link);
	ilist_remove(&slot->of_link);
	give_back(s, slot);
	if (slot->place)
		record_cache_forget(&s->cache, slot->place);
	s->count--;
	s->memory_bytes -= slot->memory_bytes;
	key_state_release(&slot->key_state);
	blob_unref(slot->bytes);
	pool_give(&s->pool, slot);
}

void slots_release(struct slots *s)
{
	struct ilink *link;
	while ((link = ilist_first(&s->by_age)))
		slot_free(s, container_of(link, struct slot, age_link));
	pool_release(&s->pool);
	blob_unref(TAKE_PTR(s->replaced));
	record_cache_release(&s->cache);
	free(s->floors);
	free(s->of);
	s->floors = NULL;
	s->of = NULL;
}

void slots_set_partitions(struct slots *s, uint32_t partitions, struct version boot)
{
	KV_ASSERT(!s->floors || s->partitions == partitions);
	if (s->floors)
		return;
	s->partitions = partitions;
	record_cache_set_partitions(&s->cache, partitions);
	s->floors = xcalloc(partitions, sizeof s->floors[0]);
	s->of = xcalloc(partitions, sizeof s->of[0]);
	for (uint32_t i = 0; i < partitions; i++) {
		ilist_init(&s->of[i]);
		s->floors[i].promise = MUTANT(crashprom) ? VERSION_NONE : boot;
		s->floors[i].memory = MUTANT(crashhist) ? VERSION_NONE : boot;
	}
}

struct partition_floors *slots_floors(struct slots *s, uint16_t partition)
{
	KV_ASSERT(partition < s->partitions);
	return &s->floors[partition];
}

struct slot *slots_find(const struct slots *s, uint32_t bucket, struct slice key)
{
	const struct cached *place = record_cache_find(&s->cache, bucket, key);
	return place ? place->slot : NULL;
}

/** What the disk has of the key, if that is known, is the slot's from now on. */
static void borrow_place(struct slots *s, struct slot *slot, struct slice key)
{
	struct loan loan = record_cache_lend(&s->cache, slot->partition, slot->bucket, key, slot);
	slot->place = loan.place;
	if (!loan.known)
		return;
	slot->bytes = loan.record;
	slot->state = loan.left_out > 0 ? SLOT_HEAD : SLOT_READY;
	if (slot->bytes)
		record_reread(blob_slice(slot->bytes), loan.left_out, &slot->key_state.rec);
}

struct slot *slots_add(struct slots *s, uint16_t partition, uint16_t leaf, uint32_t bucket, struct slice key,
		       usec_t now_us)
{
	KV_ASSERT(partition < s->partitions);
	struct slot *slot = pool_take(&s->pool);
	KV_ASSERT(slot);
	*slot = (struct slot){.partition = partition, .leaf = leaf, .bucket = bucket, .used_us = now_us};
	ilist_init(&slot->waiting);
	ilist_init(&slot->inspections);
	ilist_push_back(&s->by_age, &slot->age_link);
	ilist_push_back(&s->of[partition], &slot->of_link);
	s->count++;
	borrow_place(s, slot, key);
	return slot;
}

void slots_touch(struct slots *s, struct slot *slot, usec_t now_us)
{
	slot->used_us = now_us;
	ilist_remove(&slot->age_link);
	ilist_push_back(&s->by_age, &slot->age_link);
}

bool slot_is_idle(const struct slot *slot)
{
	return slot->state != SLOT_LOADING && !ilink_is_linked(&slot->write_link);
}

void slot_forget_record(struct slot *slot)
{
	KV_ASSERT(slot_is_idle(slot));
	slot->key_state.rec = (struct record){0};
	blob_unref(slot->bytes);
	slot->bytes = NULL;
	slot->state = SLOT_COLD;
	slot->place->written = false;
}

void slots_forget_records(struct slots *s)
{
	for (uint32_t p = 0; p < s->partitions; p++)
		record_cache_drop(&s->cache, (uint16_t)p);

	for (struct ilink *l = ilist_first(&s->by_age); l; l = ilist_next(&s->by_age, l)) {
		struct slot *slot = container_of(l, struct slot, age_link);
		if (slot_is_idle(slot))
			slot_forget_record(slot);
	}
}

/** The value is on disk; what it takes is worth more than a read that may never come. */
static void leave_value_out(struct slot *slot)
{
	if (record_has_field_expiry(&slot->key_state.rec)) {
		slot_forget_record(slot);
		return;
	}

	uint32_t value_size = slot->key_state.rec.value_size;
	struct blob *head = record_head(slot->bytes, value_size);
	blob_unref(slot->bytes);
	slot->bytes = head;
	slot->state = SLOT_HEAD;
	record_reread(blob_slice(head), value_size, &slot->key_state.rec);
}

void slots_count_memory(struct slots *s, struct slot *slot)
{
	struct key_state *k = &slot->key_state;
	if (s->memory_bytes - slot->memory_bytes + k->mem.bytes > MEMORY_BYTES_MAX)
		acceptor_forget(k, k->mem.count / 2);
	s->memory_bytes = s->memory_bytes - slot->memory_bytes + k->mem.bytes;
	slot->memory_bytes = k->mem.bytes;
}

static bool nothing_volatile(const struct slots *s, const struct slot *slot)
{
	const struct key_state *k = &slot->key_state;
	const struct partition_floors *f = &s->floors[slot->partition];
	return k->mem.count == 0 && version_at_most(k->promised, f->promise) &&
	       version_at_most(k->mem_floor, f->memory);
}

/** Nothing but the record is left, if that. */
static void leave(struct slots *s, struct slot *slot)
{
	KV_ASSERT(slot_is_idle(slot));
	KV_ASSERT(nothing_volatile(s, slot));
	give_back(s, slot);
	if (slot->state != SLOT_COLD && !slot->copied) {
		uint32_t left_out = slot->state == SLOT_HEAD ? slot->key_state.rec.value_size : 0;
		record_cache_keep(&s->cache, TAKE_PTR(slot->place), TAKE_PTR(slot->bytes), left_out);
	}
	slot_free(s, slot);
}

void slots_settle(struct slots *s, struct slot *slot)
{
	if (!slot_is_idle(slot))
		return;
	if (nothing_volatile(s, slot)) {
		leave(s, slot);
	} else if (slot->state == SLOT_READY && slot->key_state.rec.value_size > SLOT_VALUE_KEEP) {
		record_cache_borrow(&s->cache, &slot->borrowed, slot->bytes->size);
		if (slot->borrowed == 0)
			leave_value_out(slot);
	} else {
		give_back(s, slot);
	}
}

/** Replaces what the slot knows by floors that say "it may have been so": only ever causes rejects and doubt. */
static void evict(struct slots *s, struct slot *slot)
{
	struct key_state *k = &slot->key_state;
	struct partition_floors *f = slots_floors(s, slot->partition);
	KV_ASSERT(slot_is_idle(slot));
	f->promise = version_max(f->promise, k->promised);
	f->memory = version_max(f->memory, k->mem_floor);
	if (k->mem.count > 0)
		f->memory = version_max(f->memory, memories_at(&k->mem, k->mem.count - 1)->ver);
	memories_release(&k->mem);
	k->promised = k->mem_floor = VERSION_NONE;
	slots_count_memory(s, slot);
	leave(s, slot);
}

struct version slots_promised(const struct slots *s, uint16_t partition)
{
	struct version most = VERSION_NONE;
	for (struct ilink *l = ilist_first(&s->of[partition]); l; l = ilist_next(&s->of[partition], l))
		most = version_max(most, container_of(l, struct slot, of_link)->key_state.promised);
	return most;
}

/** Asks for what evicting the next slot touches, and for the one behind it: their memory has not been looked at for long. */
static void fetch_next(const struct slots *s, struct ilink *next)
{
	if (!next)
		return;
	const struct slot *slot = container_of(next, struct slot, age_link);
	fetch(slot->place, sizeof *slot->place);
	fetch(slot->bytes, 1);
	fetch(slot->of_link.next, 1);
	fetch(&s->floors[slot->partition], sizeof s->floors[0]);
	struct ilink *behind = ilist_next(&s->by_age, next);
	if (behind)
		fetch(container_of(behind, struct slot, age_link), sizeof *slot);
}

void slots_sweep(struct slots *s, usec_t now_us, size_t count_max)
{
	struct ilink *link = ilist_first(&s->by_age);
	while (link) {
		struct slot *slot = container_of(link, struct slot, age_link);
		bool old = slot->used_us + MEM_AGE_US <= now_us;
		bool crowded = s->count > count_max;
		if (!old && !crowded)
			break;
		link = ilist_next(&s->by_age, link);
		fetch_next(s, link);
		if (!slot_is_idle(slot))
			continue;
		s->evicted += COVER_IF(!old, slot_evicted);
		evict(s, slot);
	}
}

/** Whoever waits for the record is judged again when it is read. What the key was before counts no more than in other slots. */
static void drop_later(struct slots *s, struct slot *slot)
{
	slot->dropped = true;
	slot->offered = 0;
	key_state_release(&slot->key_state);
	s->memory_bytes -= slot->memory_bytes;
	slot->memory_bytes = 0;
}

void slots_drop(struct slots *s, uint16_t partition)
{
	record_cache_drop(&s->cache, partition);
	struct ilink *link = ilist_first(&s->of[partition]);
	while (link) {
		struct slot *slot = container_of(link, struct slot, of_link);
		link = ilist_next(&s->of[partition], link);
		if (slot->state == SLOT_LOADING)
			drop_later(s, slot);
		else
			slot_free(s, slot);
	}
}

struct parked *parked_new(node_id from, usec_t arrived_us, const struct msg *m)
{
	const struct msg_replica *src = &m->replica;
	size_t attempts_size = src->attempt_count * sizeof src->attempts[0];
	size_t lin_size = src->record.lin_count * sizeof src->record.lin[0];
	size_t value_size = src->record.value.size;
	const struct slice marks = src->record.life.marks;
	size_t size = sizeof(struct parked) + attempts_size + lin_size + marks.size + src->key.size + value_size;
	bool shares = blob_has(m->value_in, src->record.value);
	struct parked *p = malloc(size - (shares ? value_size : 0));
	if (!p)
		return NULL;
	*p = (struct parked){.from = from, .arrived_us = arrived_us, .size = size, .msg = *m};
	p->msg.value_in = shares ? blob_ref(m->value_in) : NULL;
	struct msg_replica *dst = &p->msg.replica;
	dst->offer = (struct msg_offer){.missed = src->offer.digest != 0};
	uint8_t *at = (uint8_t *)(p + 1);
	if (attempts_size > 0)
		dst->attempts = memcpy(at, src->attempts, attempts_size);
	at += attempts_size;
	if (lin_size > 0)
		dst->record.lin = memcpy(at, src->record.lin, lin_size);
	at += lin_size;
	if (marks.size > 0)
		dst->record.life.marks.data = memcpy(at, marks.data, marks.size);
	at += marks.size;
	dst->key = slice_of(memcpy(at, src->key.data, src->key.size), src->key.size);
	at += src->key.size;
	if (shares)
		return p;
	if (value_size > 0)
		memcpy(at, src->record.value.data, value_size);
	if (src->record.has_value)
		dst->record.value = slice_of(at, value_size);
	return p;
}

void parked_free(struct parked *p)
{
	blob_unref(p->msg.value_in);
	free(p);
}
