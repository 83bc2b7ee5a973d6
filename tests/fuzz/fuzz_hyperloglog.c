/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The string of a HyperLogLog. One without a flaw has a count, and keeps its registers when it is encoded and decoded again, also
 * after an element has been added. Adding never lowers the count.
 */
#include "collection/hyperloglog.h"
#include "tests/fuzz/fuzz.h"

static void check_round_trip(const struct hyperloglog *h)
{
	CLEANUP(buf_release) struct buf string = BUF_INIT;
	struct hyperloglog again = {0};
	hyperloglog_encode(h, &string);
	KV_ASSERT(hyperloglog_merge(&again, buf_slice(&string)) == HYPERLOGLOG_SOUND);
	KV_ASSERT(memcmp(again.ranks, h->ranks, sizeof h->ranks) == 0);
	KV_ASSERT(again.is_dense || (!h->is_dense && string.size <= HYPERLOGLOG_SPARSE_SIZE_MAX));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct hyperloglog h = {0};
	if (hyperloglog_merge(&h, slice_of(data, size)) != HYPERLOGLOG_SOUND)
		return 0;

	int64_t count = hyperloglog_count(&h);
	KV_ASSERT(count >= 0);
	hyperloglog_add(&h, slice_of(data, size));
	KV_ASSERT(!hyperloglog_add(&h, slice_of(data, size)));
	KV_ASSERT(hyperloglog_count(&h) >= count);
	check_round_trip(&h);
	return 0;
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
	static const uint32_t element_counts[] = {0, 3, 300, 3000};
	if (index > ARRAY_SIZE(element_counts))
		return false;

	CLEANUP(buf_release) struct buf string = BUF_INIT;
	struct hyperloglog h = {0};
	if (index == ARRAY_SIZE(element_counts))
		memset(h.ranks, HYPERLOGLOG_RANK_MAX, sizeof h.ranks);
	for (uint32_t i = 0; index < ARRAY_SIZE(element_counts) && i < element_counts[index]; i++)
		hyperloglog_add(&h, slice_of(&i, sizeof i));
	hyperloglog_encode(&h, &string);
	buf_append_slice(out, buf_slice(&string));
	return true;
}
