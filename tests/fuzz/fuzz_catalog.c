/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The catalog's decoders and rules. Byte 0 chooses: even, the rest is an image, which gets its checksum here so that
 * mutations pass it; odd, the rest is a log of changes. Whatever is accepted must encode to the same bytes again.
 */
#include "base/hash.h"
#include "replication/model/catalog_image.h"
#include "replication/model/catalog_rules.h"
#include "tests/fuzz/fuzz.h"

enum { CHECKSUM_SIZE = 8 };

static void append_log(struct buf *out)
{
	const struct slice a = slice_str("a"), b = slice_str("b");
	const struct catalog_change changes[] = {
		{.kind = CATALOG_BUCKET_CREATE, .name = a, .number = 7, .policy = {.level = LEVEL_STRONG}},
		{.kind = CATALOG_BUCKET_CREATE, .name = b, .number = 8},
		{.kind = CATALOG_ROLE_ADD, .name = b},
		{.kind = CATALOG_ROLE_GRANT, .name = b, .access = ACCESS_ALL, .bucket = a, .prefix = b},
		{.kind = CATALOG_ADMIN_RESET, .name = a, .hash = b},
		{.kind = CATALOG_USER_GRANT, .name = a, .role = b},
		{.kind = CATALOG_ROLE_ADD, .name = a},
		{.kind = CATALOG_BUCKET_DROP, .name = b},
		{.kind = CATALOG_AUTH_ENABLE},
	};
	for (size_t i = 0; i < ARRAY_SIZE(changes); i++)
		catalog_change_encode(&changes[i], i + 1, out);
}

static void check_round_trip(const struct catalog *c)
{
	CLEANUP(buf_release) struct buf again = BUF_INIT;
	catalog_encode(c, &again);
	KV_ASSERT(c == catalog_empty() || slice_equal(buf_slice(&again), c->image));
	for (uint32_t i = 0; i < c->bucket_count; i++)
		KV_ASSERT(catalog_bucket_numbered(c, c->buckets[i].number) == &c->buckets[i]);
	for (uint32_t i = 0; i < c->user_count; i++) {
		KV_ASSERT(catalog_user_named(c, c->users[i].name) == &c->users[i]);
		KV_ASSERT(catalog_allows(c, &c->users[i], 7, slice_str("b"), ACCESS_ALL) || !c->users[i].admin);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size < 1)
		return 0;
	struct slice rest = slice_of(data + 1, size - 1);
	CLEANUP(buf_release) struct buf image = BUF_INIT;
	buf_append_slice(&image, rest);
	buf_append_le64(&image, hash64(rest));
	const struct catalog *c =
		data[0] & 1 ? catalog_replay(catalog_empty(), rest) : catalog_decode(buf_slice(&image));
	if (c)
		check_round_trip(c);
	catalog_unref(c);
	return 0;
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
	if (index > 1)
		return false;
	CLEANUP(buf_release) struct buf log = BUF_INIT;
	append_log(&log);
	const struct catalog *c = catalog_replay(catalog_empty(), buf_slice(&log));
	KV_ASSERT(c);
	buf_append_u8(out, (uint8_t)index);
	buf_append_slice(out,
			 index == 1 ? buf_slice(&log) : slice_of(c->image.data, c->image.size - CHECKSUM_SIZE));
	catalog_unref(c);
	return true;
}
