/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/replica/record_cache.h"

#include "base/cover.h"
#include "base/hash.h"
#include "base/mutant.h"
#include "proto/limits.h"
#include "replication/model/record.h"
#include "replication/replica/replica_limits.h"

enum {
	OVERHEAD = 32,   /* the place in the map and a blob's head, beside what an allocator adds: an eighth */
	SHARE = 4,       /* no record takes a larger part of what all may have */
	SMALLEST = 128,  /* bytes that a place takes at least: so many fit at most */
	MANY = 1 << 18,  /* places, from which on the map has room for all that may come */
	CHANCES_MAX = 8, /* entries that stay, because they were used, each time that others have to go */
};

static uint64_t name_hash(uint32_t bucket, struct slice key) { return hash64_seeded(key, bucket); }

size_t cached_bytes(const struct cached *e)
{
	size_t size = sizeof *e + e->key_size + (e->record ? e->record->size : 0);
	return size + size / 8 + OVERHEAD;
}

void record_cache_init(struct record_cache *c, size_t bytes_max)
{
	*c = (struct record_cache){.bytes_max = bytes_max, .overflowed = bytes_max == 0};
	ilist_init(&c->whole);
	ilist_init(&c->heads);
}

static void add(struct record_cache *c, struct cached *e)
{
	bool head = e->left_out > 0;
	c->bytes += cached_bytes(e);
	c->heads_bytes += head ? cached_bytes(e) : 0;
	ilist_push_back(head ? &c->heads : &c->whole, &e->link);
}

static void take_out(struct record_cache *c, struct cached *e)
{
	c->bytes -= cached_bytes(e);
	c->heads_bytes -= e->left_out > 0 ? cached_bytes(e) : 0;
	ilist_remove(&e->link);
}

static void drop(struct record_cache *c, struct cached *e)
{
	take_out(c, e);
	hmap_remove(&c->map, &e->node);
	blob_unref(e->record);
	free(e);
}

void record_cache_release(struct record_cache *c)
{
	struct ilink *link;
	while ((link = ilist_first(&c->whole)) || (link = ilist_first(&c->heads)))
		drop(c, container_of(link, struct cached, link));
	KV_ASSERT(c->bytes == 0 && c->heads_bytes == 0);
	hmap_release(&c->map);
	free(c->lives);
}

void record_cache_set_partitions(struct record_cache *c, uint32_t partitions)
{
	KV_ASSERT(!c->lives && c->map.count == 0);
	c->partitions = partitions;
	c->lives = xcalloc(partitions, sizeof c->lives[0]);
}

/** Leaves the value out, or the entry altogether if there is none or the head is of no use. */
static void shorten(struct record_cache *c, struct cached *e)
{
	uint32_t value_size = e->record ? record_value_size(blob_slice(e->record)) : 0;
	if (value_size == 0 || !cached_holds(c, e) || record_bytes_have_field_expiry(blob_slice(e->record))) {
		drop(c, e);
		return;
	}
	COVER(record_shortened);
	struct blob *head = record_head(e->record, value_size);
	take_out(c, e);
	blob_unref(e->record);
	e->record = head;
	e->left_out = value_size;
	e->written = false;
	add(c, e);
}

/** Who was used stays, but only so many at a time: nobody waits until all have had their chance. */
static void make_room(struct record_cache *c)
{
	uint32_t chances = CHANCES_MAX;
	size_t others = c->lent_bytes + (c->other_bytes ? *c->other_bytes : 0), room = c->bytes_max - others;
	KV_ASSERT(others <= c->bytes_max);
	while (c->bytes > room) {
		c->overflowed = true;
		bool heads = c->heads_bytes > room / 2 || ilist_is_empty(&c->whole);
		struct ilink *oldest = ilist_first(heads ? &c->heads : &c->whole);
		KV_ASSERT(oldest);
		struct cached *e = container_of(oldest, struct cached, link);
		if (e->used && chances > 0) {
			chances--;
			e->used = false;
			take_out(c, e);
			add(c, e);
		} else if (heads) {
			COVER(record_let_go);
			drop(c, e);
		} else {
			shorten(c, e);
		}
	}
}

struct cached *record_cache_find(const struct record_cache *c, uint32_t bucket, struct slice key)
{
	struct hmap_node *node = hmap_first_same(&c->map, name_hash(bucket, key));
	for (; node; node = hmap_next_same(node)) {
		struct cached *e = container_of(node, struct cached, node);
		if (e->bucket == bucket && slice_equal(slice_of(e->key, e->key_size), key))
			return e;
	}
	return NULL;
}

void record_cache_fetch(const struct record_cache *c, uint32_t bucket, struct slice key)
{
	hmap_fetch(&c->map, name_hash(bucket, key));
}

const struct cached *record_cache_guess(const struct record_cache *c, uint32_t bucket, struct slice key)
{
	struct hmap_node *node = hmap_guess(&c->map, name_hash(bucket, key));
	return node ? container_of(node, struct cached, node) : NULL;
}

static struct cached *new_place(struct record_cache *c, uint16_t partition, uint32_t bucket, struct slice key)
{
	KV_ASSERT(partition < c->partitions && key.size <= UINT16_MAX);
	struct cached *e = xmalloc(sizeof *e + key.size);
	*e = (struct cached){.bucket = bucket, .partition = partition, .key_size = (uint16_t)key.size};
	memcpy(e->key, key.data, key.size);
	/* Else the buckets of millions would be copied in one step. Not sooner: by now new memory has huge pages, if there are any. */
	if (c->map.count == MANY)
		hmap_reserve(&c->map, c->bytes_max / SMALLEST + SLOTS_MAX);
	hmap_add(&c->map, &e->node, name_hash(bucket, key));
	return e;
}

struct loan record_cache_lend(struct record_cache *c, uint16_t partition, uint32_t bucket, struct slice key,
			      struct slot *slot)
{
	struct cached *e = record_cache_find(c, bucket, key);
	if (!e) {
		e = new_place(c, partition, bucket, key);
		e->slot = slot;
		return (struct loan){.place = e};
	}
	KV_ASSERT(!e->slot && slot);
	take_out(c, e);
	e->slot = slot;
	struct loan loan = {.place = e, .record = TAKE_PTR(e->record), .left_out = e->left_out};
	loan.known = !COVER_IF(!cached_holds(c, e), record_of_a_removed_range) || MUTANT(restdrop);
	if (!loan.known) {
		blob_unref(loan.record);
		loan.record = NULL;
		e->written = false;
	}
	return loan;
}

void record_cache_keep(struct record_cache *c, struct cached *place, struct blob *record, uint32_t left_out)
{
	KV_ASSERT(place->slot && !place->record);
	if (c->bytes_max == 0) {
		blob_unref(record);
		record_cache_forget(c, place);
		return;
	}
	place->slot = NULL;
	place->record = record;
	place->left_out = left_out;
	place->life = c->lives[place->partition];
	place->used = false;
	add(c, place);
	if (record && record->size > c->bytes_max / SHARE)
		shorten(c, place);
	make_room(c);
}

void record_cache_borrow(struct record_cache *c, uint32_t *borrowed, size_t bytes)
{
	KV_ASSERT(c->lent_bytes >= *borrowed);
	c->lent_bytes -= *borrowed;
	*borrowed = c->lent_bytes + bytes <= c->bytes_max / SLOT_VALUES_SHARE ? (uint32_t)bytes : 0;
	c->lent_bytes += *borrowed;
	if (*borrowed > 0)
		make_room(c);
}

void record_cache_forget(struct record_cache *c, struct cached *place)
{
	KV_ASSERT(place->slot && !place->record);
	hmap_remove(&c->map, &place->node);
	free(place);
}

const struct cached *record_cache_peek(const struct record_cache *c, uint32_t bucket, struct slice key)
{
	const struct cached *e = record_cache_find(c, bucket, key);
	return e && !e->slot && (cached_holds(c, e) || MUTANT(restdrop)) ? e : NULL;
}

const struct cached *record_cache_use(struct record_cache *c, uint32_t bucket, struct slice key, bool value)
{
	return record_cache_use_place(c, record_cache_find(c, bucket, key), value);
}

const struct cached *record_cache_use_place(const struct record_cache *c, struct cached *e, bool value)
{
	if (!e || e->slot || !(cached_holds(c, e) || MUTANT(restdrop)) || (value && e->left_out > 0))
		return NULL;
	e->used = true;
	return e;
}

void record_cache_drop(struct record_cache *c, uint16_t partition)
{
	KV_ASSERT(partition < c->partitions);
	c->lives[partition]++;
}
