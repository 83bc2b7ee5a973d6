/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/replica/read_many.h"

#include "base/mutant.h"
#include "proto/keyhash.h"
#include "replication/model/intent.h"
#include "replication/replica/lock_table.h"
#include "replication/replica/offer.h"
#include "replication/replica/replica.h"
#include "replication/replica/slot.h"

enum { KEY_HEAD_SIZE = 7 };
enum copy_state { COPY_VALUE, COPY_TOMBSTONE, COPY_GAP };

/* Read as a key this is empty, and as a version it lies thousands of years ahead. So no list without offers begins with it. */
static const uint8_t offers_mark[] = {0xff, 0xff, 0xff, 0xff, 0xff, 0, 0, 0xff};

/* ---- the format ---- */

void read_many_begin_offers(struct buf *list)
{
	KV_ASSERT(list->size == 0);
	buf_append(list, offers_mark, sizeof offers_mark);
}

struct read_many_list read_many_open(struct slice bytes)
{
	struct read_many_list list = {.in = reader_of(bytes)};

	list.has_offers =
		bytes.size >= sizeof offers_mark && memcmp(bytes.data, offers_mark, sizeof offers_mark) == 0;
	if (list.has_offers)
		reader_take(&list.in, sizeof offers_mark);
	return list;
}

void read_many_append_offer(struct buf *list, const struct msg_offer *offer)
{
	KV_ASSERT(offer->head.size <= OFFER_HEAD_SIZE_MAX);

	buf_append_le64(list, offer->digest);
	if (offer->digest == 0)
		return;

	buf_append_le32(list, offer->value_size);
	buf_append_le16(list, (uint16_t)offer->head.size);
	buf_append_slice(list, offer->head);
}

static struct msg_offer take_offer(struct read_many_list *list)
{
	struct reader *in = &list->in;
	struct msg_offer offer = {.digest = list->has_offers ? reader_le64(in) : 0};
	if (offer.digest == 0)
		return offer;

	offer.value_size = reader_le32(in);
	offer.head.size = reader_le16(in);
	offer.head.data = reader_take(in, offer.head.size);
	in->failed |= offer.head.size > OFFER_HEAD_SIZE_MAX || offer.value_size > VALUE_SIZE_MAX;
	return offer;
}

void read_many_append_key(struct buf *keys, uint32_t bucket, struct slice key, bool want_value)
{
	KV_ASSERT(key.size <= UINT16_MAX);

	uint8_t *at = buf_extend(keys, KEY_HEAD_SIZE + key.size);
	store_le32(at, bucket);
	at[4] = want_value;
	store_le16(at + 5, (uint16_t)key.size);
	if (key.size > 0)
		memcpy(at + KEY_HEAD_SIZE, key.data, key.size);
}

bool read_many_take_key(struct read_many_list *keys, struct msg_replica *ret)
{
	struct reader *in = &keys->in;

	ret->bucket = reader_le32(in);
	ret->want_value = reader_u8(in) != 0;
	ret->key.size = reader_le16(in);
	ret->key.data = reader_take(in, ret->key.size);
	ret->offer = take_offer(keys);
	return !in->failed && ret->key.size > 0;
}

static enum copy_state state_of(const struct record *rec)
{
	if (rec->weak)
		return COPY_GAP;
	return rec->tombstone ? COPY_TOMBSTONE : COPY_VALUE;
}

void read_many_append_copy(struct buf *copies, const struct record *rec, struct slice value)
{
	version_append(copies, rec->ver);
	version_append(copies, rec->org);
	buf_append_le64(copies, rec->expires_ms);
	buf_append_u8(copies, (uint8_t)rec->type);
	buf_append_u8(copies, (uint8_t)state_of(rec));
	buf_append_le32(copies, (uint32_t)value.size);
	buf_append_slice(copies, value);
}

struct record read_many_take_copy(struct read_many_list *copies, struct msg_offer *ret_offer)
{
	struct reader *in = &copies->in;
	struct record rec = {.ver = version_take(in)};

	rec.org = version_take(in);
	rec.expires_ms = reader_le64(in);
	rec.type = reader_u8(in);
	uint8_t state = reader_u8(in);
	in->failed |= !value_type_is_known(rec.type) || state > COPY_GAP;
	rec.tombstone = state == COPY_TOMBSTONE;
	rec.weak = state == COPY_GAP;
	rec.value.size = reader_le32(in);
	rec.value.data = reader_take(in, rec.value.size);

	*ret_offer = take_offer(copies);
	return rec;
}

/* ---- serving ---- */

static bool is_in_use(const struct node_core *core, const struct msg_replica *r)
{
	return slots_find(core->slots, r->bucket, r->key) || lock_table_holder(core, r->bucket, r->key);
}

/** Sets REC to the copy that READ asks for. KV_OK if that counts. */
static enum kv_status find_copy(struct node_core *core, node_id from, const struct msg *read, struct record *rec)
{
	const struct msg_replica *r = &read->replica;

	bool is_known = replica_peek(core, from, read, rec);
	if (!is_known && MUTANT(batchcold))
		*rec = (struct record){0};
	else if (!is_known)
		return is_in_use(core, r) ? KV_CONFLICT : KV_NOT_READY;

	if (MUTANT(batchweak))
		rec->weak = false;
	if (MUTANT(batchlocked))
		*rec = record_committed(rec);

	if (rec->weak || core_may_have_lapsed(core, rec))
		return KV_NOT_READY;
	return rec->intent && !MUTANT(batchlocked) ? KV_CONFLICT : KV_OK;
}

/** Appends one for the key of R, or none. */
static void append_own_offer(struct node_core *core, struct msg_replica *r, bool is_wanted, struct buf *copies)
{
	r->offer = (struct msg_offer){0};
	if (is_wanted && copies->size < BATCH_READ_OFFERS_SIZE)
		(void)offer_make(core, hash_leaf(key_hash(r->key), core->map->desc.partitions), r);
	read_many_append_offer(copies, &r->offer);
}

enum kv_status read_many_serve(struct node_core *core, node_id from, const struct msg *m, unsigned wishes,
			       struct buf *copies)
{
	KV_ASSERT(m->opcode == OP_READ_MANY && !m->reply);
	struct msg read = {.opcode = OP_READ, .hlc = m->hlc, .epoch = m->epoch};
	struct msg_replica *r = &read.replica;
	struct read_many_list keys = read_many_open(m->request.value);
	size_t offers_size = 0;

	if (wishes & READ_MANY_OFFERS)
		read_many_begin_offers(copies);

	for (uint32_t count = 0; keys.in.rest.size > 0; count++) {
		if (count == BATCH_READ_KEYS_MAX || !read_many_take_key(&keys, r))
			return KV_NOT_READY;
		r->want_value &= !m->request.range.keys_only;
		r->partition = hash_partition(key_hash(r->key), core->map->desc.partitions);
		if (r->partition % core->config.shard_count != core->config.shard)
			return KV_NOT_READY;

		struct record rec;
		enum kv_status status = find_copy(core, from, &read, &rec);
		struct slice value = status == KV_OK && r->want_value ? rec.value : slice_of(NULL, 0);
		if (status == KV_OK && copies->size - offers_size + value.size > BATCH_READ_SIZE_MAX)
			status = KV_NOT_READY;

		if (status == KV_OK)
			read_many_append_copy(copies, &rec, value);
		else if (wishes & READ_MANY_GAPS)
			read_many_append_copy(copies, &(struct record){.weak = true}, slice_of(NULL, 0));
		else
			return status;

		size_t end = copies->size;
		if (wishes & READ_MANY_OFFERS)
			append_own_offer(core, r, status == KV_OK, copies);
		offers_size += copies->size - end;
	}
	return KV_OK;
}
