/* SPDX-License-Identifier: Apache-2.0 */
/**
 * An entry of the journal of unfinished keys. Bit 0 of byte 0 says whether a right checksum is appended to the rest. What is taken must
 * encode to the same bytes.
 */
#include "base/hash.h"
#include "replication/index/unfinished_row.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct unfinished_place place = {.number = UINT32_MAX};
	if (size < 1)
		return 0;

	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	buf_append(&bytes, data + 1, size - 1);
	if (data[0] & 1)
		buf_append_le32(&bytes, (uint32_t)hash64_seeded(buf_slice(&bytes), place.number));

	struct reader in = reader_of(buf_slice(&bytes));
	struct unfinished_entry entry;
	if (!unfinished_entry_take(&in, place, &entry))
		return 0;

	struct actions memory;
	actions_init(&memory);
	struct slice again = unfinished_entry_encode(&memory, place, &entry);
	KV_ASSERT(slice_equal(again, slice_of(bytes.data, bytes.size - in.rest.size)));
	actions_release(&memory);
	return 0;
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
	static const uint8_t one_key[] = {1, [13] = 1, [15] = 'k'};
	if (index == 0)
		buf_append(out, one_key, sizeof one_key);
	return index == 0;
}
