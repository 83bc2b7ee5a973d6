/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A row of the trees' journal, replayed onto an empty tree with an open mark. Bit 0 of byte 0 says whether a right checksum is appended to
 * the rest. Whatever is saved must end with a closed mark.
 */
#include "replication/tree/tree_inside.h"
#include "replication/tree/tree_journal.h"
#include "tests/fuzz/fuzz.h"

enum { COUNTED = 4, OPEN = 5, NAME_SIZE = 16 };

static uint32_t read_tree(void *owner, uint16_t partition, const struct disk_row **ret_rows)
{
	static const uint8_t mark[] = {OPEN, [1 + NAME_SIZE] = COUNTED};
	static const struct disk_row row = {.key.leaf = TREE_MARK_LEAF, .value = {mark, sizeof mark}};
	*ret_rows = &row;
	return 1;
}

static void write_tree(void *owner, const struct disk_put *puts, uint32_t count)
{
	KV_ASSERT(count > 0 && count <= TREE_ROWS_MAX);
	KV_ASSERT(puts[count - 1].key.leaf == TREE_MARK_LEAF && puts[count - 1].value.data[0] != OPEN);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const uint8_t name[NAME_SIZE];
	if (size < 1)
		return 0;
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	buf_append(&bytes, data + 1, size - 1);
	if (data[0] & 1)
		buf_append_le32(&bytes, (uint32_t)hash64_seeded(buf_slice(&bytes), 0));
	struct tree_replay *r = tree_replay_new((struct tree_replay_disk){read_tree, write_tree, NULL});
	tree_replay_take(r, slice_of(name, sizeof name), buf_slice(&bytes));
	tree_replay_end(r, /* complete= */ true);
	return 0;
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
	static const uint8_t new_key[] = {1, [5] = 0xAB, [17] = 100, 20};
	if (index == 0)
		buf_append(out, new_key, sizeof new_key);
	return index == 0;
}
