/* SPDX-License-Identifier: Apache-2.0 */
/* The keys of a READ_MANY, and the copies in its reply. What is read must be written as bytes that read the same. */
#include "replication/replica/read_many.h"
#include "tests/fuzz/fuzz.h"

static void check_keys(struct reader in)
{
	for (struct msg_replica key, back; read_many_take_key(&in, &key);) {
		CLEANUP(buf_release) struct buf bytes = BUF_INIT;
		read_many_append_key(&bytes, key.bucket, key.key, key.want_value);
		struct reader again = reader_of(buf_slice(&bytes));
		bool taken = read_many_take_key(&again, &back);
		KV_ASSERT(taken && again.rest.size == 0);
		KV_ASSERT(back.bucket == key.bucket && back.want_value == key.want_value &&
			  slice_equal(back.key, key.key));
	}
}

static void check_copies(struct reader in)
{
	for (struct record rec = read_many_take_copy(&in); !in.failed; rec = read_many_take_copy(&in)) {
		CLEANUP(buf_release) struct buf bytes = BUF_INIT;
		KV_ASSERT(value_type_is_known(rec.type));
		read_many_append_copy(&bytes, &rec, rec.value);
		struct reader again = reader_of(buf_slice(&bytes));
		const struct record back = read_many_take_copy(&again);
		KV_ASSERT(!again.failed && again.rest.size == 0);
		KV_ASSERT(version_equal(back.ver, rec.ver) && version_equal(back.org, rec.org));
		KV_ASSERT(back.expires_ms == rec.expires_ms && back.type == rec.type &&
			  back.tombstone == rec.tombstone);
		KV_ASSERT(slice_equal(back.value, rec.value));
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	check_keys(reader_of(slice_of(data, size)));
	check_copies(reader_of(slice_of(data, size)));
	return 0;
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
	for (uint32_t i = 0; i < 2; i++) {
		if (index == 0)
			read_many_append_key(out, i, slice_str("key"), /* want_value= */ i == 0);
		if (index == 1)
			read_many_append_copy(out, &(struct record){.ver = {9, 1}, .org = {5, 1}, .expires_ms = i},
					      slice_str("value"));
	}
	return index < 2;
}
