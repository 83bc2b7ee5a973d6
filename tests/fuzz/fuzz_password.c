/* SPDX-License-Identifier: Apache-2.0 */
/** The decoder of password hashes, which an admin or a backup may supply. It accepts only what it would write. */
#include "server/access/password.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct password_parts parts;
	if (!password_parse(slice_of(data, size), &parts))
		return 0;
	char again[PASSWORD_HASH_MAX + 1];
	password_format(&parts, again);
	KV_ASSERT(slice_equal(slice_str(again), slice_of(data, size)));
	return 0;
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
	if (index >= PASSWORD_COST_MAX)
		return false;
	char hash[PASSWORD_HASH_MAX + 1];
	password_format(&(struct password_parts){.cost = index + 1,
						 .passes = index % PASSWORD_PASSES_MAX + 1,
						 .salt = {0xAB},
						 .key = {0xCD}},
			hash);
	buf_append_str(out, hash);
	return true;
}
