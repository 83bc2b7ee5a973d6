/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The bytes of journalled locks. Byte 0 chooses what the rest is: a LOCK, its reply, an APPLY, or the body of a journal's entry, which gets
 * a right checksum.
 */
#include "base/hash.h"
#include "replication/index/lock_row.h"
#include "tests/fuzz/fuzz.h"

enum { FORM_LOCK, FORM_REPLY, FORM_APPLY, FORM_ENTRY, FORM_COUNT };

static void check_key(struct slice key) { KV_ASSERT(key.size > 0 && key.size <= KEY_SIZE_MAX); }

static void check_lock(void *owner, const struct lock_row *lock) { check_key(lock->key); }

static void take_one(unsigned form, struct reader *in)
{
	if (form == FORM_REPLY) {
		struct lock_copy copy = lock_copy_take(in);
		struct lineage entries[LIN_MAX];
		KV_ASSERT(!lock_copy_take_history(&copy, entries) || copy.rec.lin_count <= LIN_MAX);
		KV_ASSERT(in->failed || !copy.rec.has_value || copy.rec.value.size == copy.rec.value_size);
		return;
	}

	const struct slice key = form == FORM_LOCK ? lock_key_take(in).key : apply_entry_take(in).write.key;
	if (!in->failed)
		check_key(key);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size < 1)
		return 0;
	unsigned form = data[0] % FORM_COUNT;
	const struct slice bytes = slice_of(data + 1, size - 1);

	if (form == FORM_ENTRY) {
		CLEANUP(buf_release) struct buf entry = BUF_INIT;
		buf_append_le32(&entry, (uint32_t)bytes.size);
		buf_append_le32(&entry, (uint32_t)hash64_seeded(bytes, 0));
		buf_append_slice(&entry, bytes);
		bool is_whole = lock_journal_replay(/* journal= */ 0, buf_slice(&entry), check_lock, NULL);
		KV_ASSERT(!is_whole || bytes.size >= sizeof(uint32_t));
		return 0;
	}

	struct reader in = reader_of(bytes);
	if (form != FORM_REPLY)
		(void)lock_head_take(&in);
	while (in.rest.size > 0 && !in.failed)
		take_one(form, &in);
	return 0;
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
	const struct lock_head head = {.holder = {.rid = {1, 2}, .t0 = 3, .attempt = {4, 0}}};
	const struct lock_key key = {.key = slice_str("key")};
	const struct record rec = {.ver = {5, 0}, .has_value = true, .value = slice_str("v"), .value_size = 1};
	if (index >= FORM_COUNT)
		return false;

	buf_append_u8(out, (uint8_t)index);
	if (index == FORM_REPLY) {
		lock_copy_append(out, &(struct lock_copy){.rec = rec, .has_history = true});
	} else if (index == FORM_APPLY) {
		lock_head_append(out, &head);
		buf_append_u8(out, APPLY_WRITE);
		txn_write_append(
			out, &(struct txn_write){
				     .key = key.key, .version = rec.ver, .stored = rec.ver, .value = rec.value});
	} else if (index == FORM_LOCK) {
		lock_head_append(out, &head);
		lock_key_append(out, &key);
	} else {
		buf_append_le32(out, 0);
		txn_name_append(out, &head.holder);
		lock_key_append(out, &key);
	}
	return true;
}
