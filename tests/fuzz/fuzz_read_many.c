/* SPDX-License-Identifier: Apache-2.0 */
/* The keys of a READ_MANY, and the copies in its reply. What is read must be written as bytes that read the same. */
#include "replication/replica/read_many.h"
#include "tests/fuzz/fuzz.h"

static bool offers_equal(const struct msg_offer *a, const struct msg_offer *b)
{
	return a->digest == b->digest && a->value_size == b->value_size && slice_equal(a->head, b->head);
}

static void check_keys(struct read_many_list keys)
{
	for (struct msg_replica key, back; read_many_take_key(&keys, &key);) {
		CLEANUP(buf_release) struct buf bytes = BUF_INIT;
		read_many_begin_offers(&bytes);
		read_many_append_key(&bytes, key.bucket, key.key, key.want_value);
		read_many_append_offer(&bytes, &key.offer);

		struct read_many_list again = read_many_open(buf_slice(&bytes));
		bool taken = read_many_take_key(&again, &back);
		KV_ASSERT(taken && again.in.rest.size == 0);
		KV_ASSERT(offers_equal(&back.offer, &key.offer));
		KV_ASSERT(back.bucket == key.bucket && back.want_value == key.want_value &&
			  slice_equal(back.key, key.key));
	}
}

static void check_copies(struct read_many_list copies)
{
	struct msg_offer offer, offer_back;
	for (struct record rec = read_many_take_copy(&copies, &offer); !copies.in.failed;
	     rec = read_many_take_copy(&copies, &offer)) {
		CLEANUP(buf_release) struct buf bytes = BUF_INIT;
		KV_ASSERT(value_type_is_known(rec.type));
		read_many_begin_offers(&bytes);
		read_many_append_copy(&bytes, &rec, rec.value);
		read_many_append_offer(&bytes, &offer);

		struct read_many_list again = read_many_open(buf_slice(&bytes));
		const struct record back = read_many_take_copy(&again, &offer_back);
		KV_ASSERT(!again.in.failed && again.in.rest.size == 0);
		KV_ASSERT(back.weak == rec.weak && offers_equal(&offer_back, &offer));
		KV_ASSERT(version_equal(back.ver, rec.ver) && version_equal(back.org, rec.org));
		KV_ASSERT(back.expires_ms == rec.expires_ms && back.type == rec.type &&
			  back.tombstone == rec.tombstone);
		KV_ASSERT(slice_equal(back.value, rec.value));
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	check_keys(read_many_open(slice_of(data, size)));
	check_copies(read_many_open(slice_of(data, size)));
	return 0;
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
	bool has_offers = index >= 2;
	if (has_offers)
		read_many_begin_offers(out);

	for (uint32_t i = 0; i < 2; i++) {
		if (index % 2 == 0)
			read_many_append_key(out, i, slice_str("key"), /* want_value= */ i == 0);
		else
			read_many_append_copy(out, &(struct record){.ver = {9, 1}, .org = {5, 1}, .expires_ms = i},
					      slice_str("value"));
		if (has_offers)
			read_many_append_offer(out, &(struct msg_offer){.digest = i, .head = slice_str("head")});
	}
	return index < 4;
}
