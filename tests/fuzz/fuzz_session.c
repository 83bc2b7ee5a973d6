/* SPDX-License-Identifier: Apache-2.0 */
/** A session token, as a request, a response and an exported session. What was imported must export as a token again. */
#include "proto/session_memory.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct slice token = slice_of(data, size);
	struct session_memory memory;
	session_memory_init(&memory, SESSION_MEMORY_KEYS, /* reserve_max= */ 0);
	if (!session_memory_import(&memory, token))
		return 0;

	struct session_past past;
	if (session_ask_decode(token, &past).has_past)
		KV_ASSERT(past.count <= SESSION_NODES_MAX);
	bool is_token = session_memory_absorb(&memory, token, SESSION_SINCE_EVER);
	KV_ASSERT(is_token);

	uint8_t again[SESSION_TOKEN_SIZE_MAX];
	KV_ASSERT(!session_flaw(slice_of(again, session_memory_ask_all(&memory, again))));
	size_t again_size = session_memory_export(&memory, again);
	KV_ASSERT(!session_flaw(slice_of(again, again_size)));
	return 0;
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
	if (index > 2)
		return false;

	struct session_memory memory;
	uint8_t token[SESSION_TOKEN_SIZE_MAX];
	size_t size = 0;
	session_memory_init(&memory, 2, /* reserve_max= */ 0);
	for (node_id i = 1; i <= 3; i++) {
		const struct session_source source = {.spread = SPREAD_ALONE, .node = i, .position = i, .epoch = 1};
		size = session_source_append(source, token,
					     session_encode(i, (struct session){.seen = {i, 1}}, token));
		bool is_token = session_memory_absorb(&memory, slice_of(token, size), SESSION_SINCE_EVER);
		KV_ASSERT(is_token);
	}

	if (index == 1)
		size = session_memory_ask_all(&memory, token);
	if (index == 2)
		size = session_memory_export(&memory, token);
	buf_append(out, token, size);
	return true;
}
