/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The cursor of a watch, and the notes of a FEED reply. Bit 0 of byte 0 says whether the cursor's checksum is made right
 * first; the rest is read as both. What decodes must encode to the same bytes.
 */
#include "replication/feed/cursor.h"
#include "replication/feed/note.h"
#include "tests/fuzz/fuzz.h"

enum { SUM_SIZE = 4 };

static void check_notes(struct slice bytes)
{
	struct reader in = reader_of(bytes);
	for (struct note note; note_take(&in, &note);) {
		uint8_t again[NOTE_HEAD_SIZE + KEY_SIZE_MAX];
		note_put(again, &note);
		KV_ASSERT(memcmp(again, note.key.data - NOTE_HEAD_SIZE, note_size(&note)) == 0);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size < 1)
		return 0;
	CLEANUP(buf_release) struct buf bytes = BUF_INIT, again = BUF_INIT;
	buf_append(&bytes, data + 1, size - 1);
	if (data[0] & 1)
		buf_append_le32(&bytes, (uint32_t)hash64(buf_slice(&bytes)));
	struct cursor c;
	if (cursor_decode(buf_slice(&bytes), &c)) {
		cursor_encode(&c, &again);
		KV_ASSERT(slice_equal(buf_slice(&again), buf_slice(&bytes)));
	}
	check_notes(buf_slice(&bytes));
	return 0;
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
	if (index > 2)
		return false;
	buf_append_u8(out, index != 1);
	if (index == 1) {
		const struct note note = {
			.stamp = 7, .version = {5, 1}, .flags = NOTE_DELETED, .key = slice_str("key")};
		note_put(buf_extend(out, note_size(&note)), &note);
		return true;
	}
	struct cursor c = {.listing = LISTING_BY_KEY,
			   .after = slice_str("key"),
			   .node_count = CURSOR_DONE + 1,
			   .ahead_count = 1,
			   .late = {.floor = index, .node = 1, .from = 2, .until = 3}};
	for (uint32_t i = 0; i < c.node_count; i++)
		c.nodes[i] = (struct cursor_node){.state = (uint8_t)i, .position = i};
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	cursor_encode(&c, &bytes);
	buf_append(out, bytes.data, bytes.size - SUM_SIZE);
	return true;
}
