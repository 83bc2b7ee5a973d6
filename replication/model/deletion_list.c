/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/deletion_list.h"

#include <inttypes.h>

#include "proto/keyhash.h"

_Static_assert(KEY_SIZE_MAX <= UINT16_MAX, "an entry has two bytes for the size of its key");

enum { ID_DIGITS = 16 };

bool deletion_place(uint64_t *id, struct slice key, uint32_t partitions)
{
	static const char alphabet[] = "0123456789abcdef";
	const uint16_t partition = hash_partition(key_hash(key), partitions);
	char tag[ID_DIGITS + 1];

	*id -= *id % DELETION_PLACE_TRIES;
	snprintf(tag, sizeof tag, "%016" PRIx64, *id);
	for (uint32_t low = 0; low < DELETION_PLACE_TRIES; low++) {
		for (uint32_t rest = low, at = ID_DIGITS; rest != 0; rest /= 16)
			tag[--at] = alphabet[rest % 16];
		const uint64_t hash = hash64(slice_of(tag, ID_DIGITS));
		if (hash_leaf(hash, partitions) == DELETION_LEAF && hash_partition(hash, partitions) == partition) {
			*id += low;
			return true;
		}
	}
	*id += DELETION_PLACE_TRIES;
	return false;
}

struct slice deletion_key_make(struct deletion_name name, uint32_t number, uint8_t bytes[DELETION_KEY_SIZE])
{
	char text[DELETION_KEY_SIZE + 1];
	bool has_common_tag = number == DELETION_HEAD && !name.is_placed;
	snprintf(text, sizeof text, "%s{%016" PRIx64 "}" STAGING_KEY_INFIX "%08" PRIx32 "%08" PRIx32,
		 has_common_tag ? DELETION_HEAD_PREFIX : DELETION_CHUNK_PREFIX, name.id, name.bucket,
		 name.is_placed ? number | DELETION_PLACED : number);
	return slice_of(memcpy(bytes, text, DELETION_KEY_SIZE), DELETION_KEY_SIZE);
}

/** Any other character gives some digit, so the caller compares the result. */
static uint64_t take_digits(struct reader *in, uint32_t count)
{
	uint64_t number = 0;
	for (uint32_t i = 0; i < count; i++) {
		uint64_t c = reader_u8(in);
		number = number << 4 | ((c <= '9' ? c : c + 9) & 15);
	}
	return number;
}

bool deletion_key_parse(uint32_t bucket, struct slice key, struct deletion_name *ret_name, uint32_t *ret_number)
{
	uint8_t bytes[DELETION_KEY_SIZE];
	if (stored_kind_of_key(bucket, key) != STORED_DELETION_LIST)
		return false;
	struct reader in = reader_of(key);
	reader_take(&in, DELETION_PREFIX_SIZE + 1);
	struct deletion_name name = {.id = take_digits(&in, ID_DIGITS)};
	reader_take(&in, 1 + STAGING_KEY_INFIX_SIZE);
	name.bucket = (uint32_t)take_digits(&in, 8);
	uint32_t number = (uint32_t)take_digits(&in, 8);
	name.is_placed = number & DELETION_PLACED;
	number &= ~DELETION_PLACED;
	if (bucket != deletion_key_bucket(name, number) ||
	    !slice_equal(key, deletion_key_make(name, number, bytes)))
		return false;
	*ret_name = name;
	*ret_number = number;
	return true;
}

struct slice deletion_head_encode(struct deletion_head head, uint8_t bytes[DELETION_HEAD_SIZE])
{
	store_le64(bytes, head.cutoff);
	store_le32(bytes + sizeof head.cutoff, head.chunk_count);
	return slice_of(bytes, DELETION_HEAD_SIZE);
}

struct deletion_head deletion_head_decode(struct slice value)
{
	if (value.size != DELETION_HEAD_SIZE)
		return (struct deletion_head){0};
	return (struct deletion_head){load_le64(value.data), load_le32(value.data + sizeof(hlc_t))};
}

void deletion_append(struct buf *chunk, const struct deletion *deletion)
{
	KV_ASSERT(deletion->key.size > 0 && deletion->key.size <= KEY_SIZE_MAX);
	buf_append_le32(chunk, deletion->bucket);
	buf_append_le16(chunk, (uint16_t)deletion->key.size);
	buf_append_slice(chunk, deletion->key);
	buf_append_u8(chunk, !version_is_none(deletion->newest));
	if (!version_is_none(deletion->newest))
		version_append(chunk, deletion->newest);
}

bool deletion_take(struct reader *chunk, hlc_t cutoff, struct deletion *ret)
{
	KV_ASSERT(cutoff != 0);
	uint32_t bucket = reader_le32(chunk);
	uint16_t size = reader_le16(chunk);
	const uint8_t *key = reader_take(chunk, size);
	struct version newest = reader_u8(chunk) ? version_take(chunk) : version_floor(cutoff - 1);
	chunk->failed |= size == 0 || size > KEY_SIZE_MAX || newest.hlc >= cutoff;
	if (!chunk->failed)
		*ret = (struct deletion){bucket, slice_of(key, size), newest};
	return !chunk->failed;
}
