/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/intent.h"

void version_append(struct buf *out, struct version v)
{
	buf_append_le64(out, v.hlc);
	buf_append_le64(out, v.id);
}

struct version version_take(struct reader *in)
{
	struct version v;
	v.hlc = reader_le64(in);
	v.id = reader_le64(in);
	return v;
}

void txn_name_append(struct buf *out, const struct txn_name *name)
{
	buf_append_le64(out, name->rid.client);
	buf_append_le64(out, name->rid.seq);
	buf_append_le64(out, name->t0);
	version_append(out, name->attempt);
}

struct txn_name txn_name_take(struct reader *in)
{
	struct txn_name name;
	name.rid.client = reader_le64(in);
	name.rid.seq = reader_le64(in);
	name.t0 = reader_le64(in);
	name.attempt = version_take(in);
	return name;
}

void intent_encode(const struct intent *intent, uint8_t bytes[INTENT_SIZE])
{
	const struct txn_name *h = &intent->holder;
	const uint64_t words[] = {
		h->rid.client,       h->rid.seq,         h->t0,         h->attempt.hlc,     h->attempt.id,
		intent->version.hlc, intent->version.id, intent->fence, intent->expires_ms, intent->value_hash};
	_Static_assert(sizeof words + sizeof intent->tries == INTENT_SIZE, "the format is the words and the tries");
	memcpy(bytes, words, sizeof words);
	store_le32(bytes + sizeof words, intent->tries);
}

struct intent intent_decode(struct slice value)
{
	KV_ASSERT(value.size >= INTENT_SIZE);
	struct reader in = reader_of(slice_of(value.data + value.size - INTENT_SIZE, INTENT_SIZE));
	struct intent intent;
	intent.holder = txn_name_take(&in);
	intent.version = version_take(&in);
	intent.fence = reader_le64(&in);
	intent.expires_ms = reader_le64(&in);
	intent.value_hash = reader_le64(&in);
	intent.tries = reader_le32(&in);
	return intent;
}

struct record record_committed(const struct record *rec)
{
	struct record r = *rec;
	if (!rec->intent)
		return r;
	struct intent intent = rec->has_value ? intent_decode(rec->value) : (struct intent){0};
	r.intent = INTENT_NONE;
	r.tombstone = rec->intent == INTENT_ON_ABSENT;
	r.has_value = rec->has_value && !r.tombstone;
	r.value_size = r.tombstone ? 0 : record_committed_size(rec, rec->value_size);
	r.value = r.has_value ? slice_of(rec->value.data, r.value_size) : slice_of(NULL, 0);
	r.expires_ms = intent.expires_ms;
	r.value_hash = intent.value_hash;
	return r;
}

struct slice txn_record_key(struct request_id rid, uint8_t bytes[TXN_RECORD_KEY_SIZE])
{
	return txn_record_key_of(rid.client, rid.seq, bytes);
}
