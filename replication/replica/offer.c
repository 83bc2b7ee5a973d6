/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/replica/offer.h"

#include "base/mutant.h"
#include "replication/tree/digest.h"

/* ---- the coordinator ---- */

/** What memory has of a key. */
struct known {
	struct blob *bytes; /* NULL: the key is absent */
	uint32_t left_out;
};

static bool find_known(const struct node_core *core, const struct msg_replica *r, struct known *ret)
{
	const struct record_cache *cache = &core->slots->cache;
	const struct cached *place = record_cache_find(cache, r->bucket, r->key);
	if (!place)
		return false;

	const struct slot *slot = place->slot;
	if (!slot) {
		*ret = (struct known){.bytes = place->record, .left_out = place->left_out};
		return cached_holds(cache, place);
	}

	*ret = (struct known){.bytes = slot->bytes,
			      .left_out = slot->state == SLOT_HEAD ? slot->key_state.rec.value_size : 0};
	return slot->state == SLOT_HEAD || slot->state == SLOT_READY;
}

bool offer_is_needless(const struct node_core *core, const struct msg *m)
{
	const struct cached *place = record_cache_find(&core->slots->cache, m->replica.bucket, m->replica.key);
	if (!place)
		return false;

	/* The other replicas stored it at the same time, and caches keep a head longer than a value. */
	if (place->written)
		return true;

	/* Those that are asked for a key again and again have it in their caches. */
	return m->opcode == OP_READ && !place->slot && place->used && place->left_out == 0;
}

enum offer_outcome offer_make(struct node_core *core, uint16_t leaf, struct msg_replica *r)
{
	struct known known;
	bool in_memory = find_known(core, r, &known);
	uint64_t digest = digest_of_leaf(core, r->partition, leaf);
	if (!in_memory) {
		digests_note_read(core, r->partition);
		return digest != 0 ? OFFER_NEEDS_READ : OFFER_NONE;
	}
	if (digest == 0)
		return OFFER_NONE;

	struct slice head = blob_slice(known.bytes);
	uint32_t value_size = known.bytes ? record_value_size(head) : 0;
	if (value_size > 0 && record_bytes_have_field_expiry(head))
		return OFFER_NONE;
	head.size -= value_size;
	if (head.size > OFFER_HEAD_SIZE_MAX)
		return OFFER_NONE;

	actions_hold(core->out, known.bytes);
	r->offer = (struct msg_offer){.digest = digest, .head = head, .value_size = known.left_out + value_size};
	return OFFER_MADE;
}

/* ---- the replica ---- */

bool offer_matches(const struct node_core *core, uint16_t partition, uint16_t leaf, const struct msg_offer *offer)
{
	if (offer->digest == 0 || !core->one_read->on)
		return false;

	return offer->digest == digest_of_leaf(core, partition, leaf) || MUTANT(offerblind);
}

/** False, and SLOT stays cold, if the head is malformed. */
static bool take_head(struct slot *slot, const struct msg_offer *offer)
{
	if (offer->head.size == 0) {
		slot->state = SLOT_READY;
		return true;
	}

	struct blob *head = blob_new(offer->head);
	if (!head || !record_is_head(blob_slice(head), offer->value_size)) {
		blob_unref(head);
		if (MUTANT(offerraw))
			slot->state = SLOT_READY;
		return false;
	}

	slot->bytes = head;
	slot->state = offer->value_size > 0 ? SLOT_HEAD : SLOT_READY;
	record_reread(blob_slice(head), offer->value_size, &slot->key_state.rec);
	return true;
}

static bool is_sampled(struct node_core *core)
{
	if (MUTANT(offerunchecked))
		return false;
	return rng_below(&core->rng, OFFER_CHECK_ONE_IN) == 0 || BUGGIFY(core, offer_sampled);
}

bool offer_take(struct node_core *core, struct slot *slot, const struct msg_offer *offer)
{
	KV_ASSERT(slot->state == SLOT_COLD && !slot->bytes);
	KV_ASSERT(slot->write_token <= core->write_done);
	KV_ASSERT(slot->offered == 0);

	if (!offer_matches(core, slot->partition, slot->leaf, offer)) {
		if (offers_are_useful(core) || offer->digest != 0)
			digests_note_read(core, slot->partition);
		return false;
	}

	if (!take_head(slot, offer))
		return false;

	if (COVER_IF(is_sampled(core), offer_checked)) {
		uint64_t fingerprint = digest_fingerprint(&slot->key_state.rec);
		slot_forget_record(slot);
		slot->offered = fingerprint;
		return false;
	}

	COVER(offer_taken);
	return true;
}

void offer_check(struct node_core *core, struct slot *slot)
{
	KV_ASSERT(slot->state == SLOT_READY);
	if (slot->offered != 0 && slot->offered != digest_fingerprint(&slot->key_state.rec)) {
		core->stats.offers_wrong++;
		one_read_distrust(core);
	}
	slot->offered = 0;
}

void offers_tick(struct node_core *core)
{
	bool was_suspended = core->one_read->suspended;
	one_read_tick(core);
	digests_set_key(core, one_read_key(core));

	/* Wrong offers that no sample has met may still be in memory. */
	if (core->one_read->suspended && !was_suspended)
		slots_forget_records(core->slots);
}
