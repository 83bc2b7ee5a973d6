/* SPDX-License-Identifier: Apache-2.0 */
/** A saga's key, a newline and its record. Whatever is accepted must encode to the same bytes. */
#include "client/recipes/saga_record.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	CLEANUP(saga_free_ptr) struct kv_saga *saga = NULL;
	CLEANUP(buf_release) struct buf again = BUF_INIT;
	const uint8_t *newline = size > 0 ? memchr(data, '\n', size) : NULL;
	if (!newline || newline == data)
		return 0;
	size_t key_size = (size_t)(newline - data);
	if (saga_decode(kv_slice_of(data, key_size), kv_slice_of(newline + 1, size - key_size - 1), &saga, NULL) !=
	    KV_OK)
		return 0;
	KV_ASSERT(saga_key(&again, saga->type, SAGA_STATE, saga->id, NULL) == KV_OK);
	buf_append_u8(&again, '\n');
	saga_encode(&again, saga, saga_is_barred(saga));
	KV_ASSERT(slice_equal(buf_slice(&again), slice_of(data, size)));
	return 0;
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
	static const char *const names[] = {"flight", "hotel"};
	const struct kv_slice outputs[] = {kv_slice_str("4711"), {NULL, 0}};
	if (index >= KV_SAGA_COMPENSATED)
		return false;
	struct kv_saga saga = {.state = (enum kv_saga_state)(KV_SAGA_RUNNING + index),
			       .step_count = 2,
			       .failed_step = 1,
			       .step_names = names,
			       .outputs = outputs,
			       .input = kv_slice_str("Atlantis"),
			       .failure = "no rooms",
			       .error = ""};
	saga.step = saga_is_finished(&saga) ? 2 : 1;
	buf_append_str(out, SAGA_PREFIX "trip" SAGA_STATE "1\n");
	saga_encode(out, &saga, /* is_barred= */ false);
	return true;
}
