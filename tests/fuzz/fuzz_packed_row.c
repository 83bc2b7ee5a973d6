/* SPDX-License-Identifier: Apache-2.0 */
/** A packed row, whose checksum is made right first. It unpacks to the size that it names or stays as it is, in bounded memory. */
#include "base/hash.h"
#include "base/sample_value.h"
#include "storage/packed_row.h"
#include "tests/fuzz/fuzz.h"

enum { HEAD_SIZE = 48, SEEDS = 2 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	CLEANUP(buf_release) struct buf row = BUF_INIT, record = BUF_INIT;
	buf_append(&row, data, size);
	if (size >= PACKED_ROW_HEADER_SIZE) {
		uint64_t sum = hash64(slice_of(data + PACKED_ROW_HEAD_SIZE_AT, size - PACKED_ROW_HEAD_SIZE_AT));
		store_le32(row.data + sizeof(uint32_t), (uint32_t)sum);
	}

	packed_row_append_record(buf_slice(&row), &record);
	KV_ASSERT(record.capacity <= size + PACKED_ROW_VALUE_MAX);
	KV_ASSERT(record.size == packed_row_full_size(buf_slice(&row)) ||
		  slice_equal(buf_slice(&record), buf_slice(&row)));
	return 0;
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
	if (index >= SEEDS)
		return false;

	uint8_t record[HEAD_SIZE + PACKED_ROW_VALUE_MIN] = {0};
	struct rng rng;
	rng_init(&rng, index);
	sample_value(&rng, index == 0 ? HEAD_SIZE : sizeof record, record);
	return packed_row_pack(slice_of(record, sizeof record), PACKED_ROW_VALUE_MIN, out);
}
