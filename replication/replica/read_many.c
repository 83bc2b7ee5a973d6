/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/replica/read_many.h"

#include "base/mutant.h"
#include "proto/keyhash.h"
#include "replication/model/intent.h"
#include "replication/replica/replica.h"
#include "replication/replica/slot.h"

void read_many_append_key(struct buf *keys, uint32_t bucket, struct slice key, bool want_value)
{
	KV_ASSERT(key.size <= UINT16_MAX);
	buf_append_le32(keys, bucket);
	buf_append_u8(keys, want_value);
	buf_append_le16(keys, (uint16_t)key.size);
	buf_append_slice(keys, key);
}

bool read_many_take_key(struct reader *in, struct msg_replica *ret)
{
	ret->bucket = reader_le32(in);
	ret->want_value = reader_u8(in) != 0;
	ret->key.size = reader_le16(in);
	ret->key.data = reader_take(in, ret->key.size);
	return !in->failed && ret->key.size > 0;
}

void read_many_append_copy(struct buf *copies, const struct record *rec, struct slice value)
{
	version_append(copies, rec->ver);
	version_append(copies, rec->org);
	buf_append_le64(copies, rec->expires_ms);
	buf_append_u8(copies, (uint8_t)rec->type);
	buf_append_u8(copies, rec->tombstone);
	buf_append_le32(copies, (uint32_t)value.size);
	buf_append_slice(copies, value);
}

struct record read_many_take_copy(struct reader *in)
{
	struct record rec = {.ver = version_take(in)};
	rec.org = version_take(in);
	rec.expires_ms = reader_le64(in);
	rec.type = reader_u8(in);
	in->failed |= !value_type_is_known(rec.type);
	rec.tombstone = reader_u8(in) != 0;
	rec.value.size = reader_le32(in);
	rec.value.data = reader_take(in, rec.value.size);
	return rec;
}

enum kv_status read_many_serve(struct node_core *core, node_id from, const struct msg *m, struct buf *copies)
{
	KV_ASSERT(m->opcode == OP_READ_MANY && !m->reply);
	struct msg read = {.opcode = OP_READ, .hlc = m->hlc, .epoch = m->epoch};
	struct msg_replica *r = &read.replica;
	struct reader in = reader_of(m->request.value);
	for (uint32_t count = 0; in.rest.size > 0; count++) {
		struct record rec;
		if (count == BATCH_READ_KEYS_MAX || !read_many_take_key(&in, r))
			return KV_NOT_READY;
		r->want_value &= !m->request.range.keys_only;
		r->partition = hash_partition(key_hash(r->key), core->map->desc.partitions);
		if (r->partition % core->config.shard_count != core->config.shard)
			return KV_NOT_READY;
		bool is_known = replica_peek(core, from, &read, &rec);
		if (!is_known && MUTANT(batchcold))
			rec = (struct record){0};
		else if (!is_known)
			return slots_find(core->slots, r->bucket, r->key) ? KV_CONFLICT : KV_NOT_READY;
		if (rec.weak && !MUTANT(batchweak))
			return KV_NOT_READY;
		if (rec.intent && !MUTANT(batchlocked))
			return KV_CONFLICT;
		if (MUTANT(batchlocked))
			rec = record_committed(&rec);
		struct slice value = r->want_value ? rec.value : slice_of(NULL, 0);
		if (copies->size + value.size > BATCH_READ_SIZE_MAX)
			return KV_NOT_READY;
		read_many_append_copy(copies, &rec, value);
	}
	return KV_OK;
}
