/* SPDX-License-Identifier: Apache-2.0 */
/** The document of kvctl txn. What it accepts has keys, and its conditions come first. */
#include "cli/data/txn_document.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	CLEANUP(txn_document_release) struct txn_document d = {0};
	struct error err;
	if (txn_document_parse(slice_of(data, size), &d, &err) != KV_OK)
		return 0;
	KV_ASSERT(d.count > 0 && d.count <= KV_TXN_LARGE_STEPS_MAX);
	for (size_t i = 0; i < d.count; i++) {
		KV_ASSERT(d.entries[i].key.size > 0);
		KV_ASSERT(i == 0 || d.entries[i].verb < TXN_IF_VERSION || d.entries[i - 1].verb >= TXN_IF_VERSION);
	}
	return 0;
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
	static const char *const seeds[] = {
		"[{\"op\":\"get\",\"key\":1}, {\"op\":\"incr\",\"key_b64\":\"/w==\",\"by\":-9223372036854775808}]",
		"{\"bucket\":7,\"if\":{\"key\":\"a\",\"version\":\"0000000000000001-0000000000000002\"}}",
		("{\"then\":[{\"op\":\"put\",\"key\":\"a\",\"value\":{\"x\":[0.1,\"]\"]},\"ttl\":\"3s\"}],"
		 "\"if\":[{\"key\":\"a\",\"exists\":false},{\"bucket\":\"b\",\"key\":\"a\",\"value\":\"\\u0000\"}]}"),
	};
	if (index < ARRAY_SIZE(seeds))
		buf_append_str(out, seeds[index]);
	return index < ARRAY_SIZE(seeds);
}
