/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/feed/cursor.h"

#include "base/bytes.h"
#include "base/hash.h"

enum { FORMAT_FIRST = 1, FORMAT_LATE = 2, FORMAT_MARKED = 3, WITH_TENURE = 128, SUM_SIZE = 4 };

_Static_assert(NODES_MAX <= 256 && SHARDS_MAX <= 256, "each fits a byte");

static bool has_position(uint8_t state) { return state != CURSOR_UNHEARD && state != CURSOR_DONE; }

static void encode_late(const struct cursor_late *late, struct buf *out)
{
	buf_append_le64(out, late->floor);
	buf_append_le64(out, late->others_floor);
	buf_append_u8(out, late->node);
	buf_append_le64(out, late->from);
	buf_append_le64(out, late->until);
}

static void decode_late(struct reader *in, uint32_t node_count, struct cursor_late *ret)
{
	ret->floor = reader_le64(in);
	ret->others_floor = reader_le64(in);
	ret->node = reader_u8(in);
	ret->from = reader_le64(in);
	ret->until = reader_le64(in);
	in->failed |= ret->floor == 0 || ret->node >= node_count;
}

void cursor_encode(const struct cursor *c, struct buf *out)
{
	KV_ASSERT(out->size == 0 && c->node_count <= NODES_MAX && c->after.size <= CURSOR_SIZE_MAX);
	KV_ASSERT(c->marked_epoch == 0 || c->late.floor == 0);
	uint8_t format = c->late.floor != 0 ? FORMAT_LATE : FORMAT_FIRST;
	buf_append_u8(out, (uint8_t)((c->marked_epoch != 0 ? FORMAT_MARKED : format) |
				     (c->tenure != 0 ? WITH_TENURE : 0)));
	buf_append_u8(out, (uint8_t)c->listing);
	buf_append_u8(out, c->unreplicated);
	buf_append_le16(out, (uint16_t)c->node_count);
	buf_append_le32(out, c->cluster);
	buf_append_le32(out, c->scope);
	buf_append_le64(out, c->ticket);
	buf_append_le16(out, c->partition);
	for (uint32_t i = 0; i < c->node_count; i++) {
		buf_append_u8(out, c->nodes[i].state);
		if (has_position(c->nodes[i].state))
			buf_append_le64(out, c->nodes[i].position);
	}
	buf_append_u8(out, (uint8_t)c->ahead_count);
	for (uint32_t i = 0; i < c->ahead_count; i++) {
		buf_append_u8(out, c->ahead[i].node);
		buf_append_u8(out, c->ahead[i].core);
		buf_append_le64(out, c->ahead[i].position);
	}
	if (c->late.floor != 0)
		encode_late(&c->late, out);
	if (c->marked_epoch != 0)
		buf_append_le64(out, c->marked_epoch);
	if (c->tenure != 0)
		buf_append_le32(out, c->tenure);
	buf_append_slice(out, c->after);
	buf_append_le32(out, (uint32_t)hash64(buf_slice(out)));
}

bool cursor_decode(struct slice bytes, struct cursor *ret)
{
	if (bytes.size < SUM_SIZE)
		return false;
	bytes.size -= SUM_SIZE;
	struct reader in = reader_of(bytes);
	uint8_t first = reader_u8(&in), format = first % WITH_TENURE;
	if (load_le32(bytes.data + bytes.size) != (uint32_t)hash64(bytes) || format < FORMAT_FIRST ||
	    format > FORMAT_MARKED)
		return false;
	uint8_t listing = reader_u8(&in), unreplicated = reader_u8(&in);
	ret->node_count = reader_le16(&in);
	ret->cluster = reader_le32(&in);
	ret->scope = reader_le32(&in);
	ret->ticket = reader_le64(&in);
	ret->partition = reader_le16(&in);
	if (listing > LISTING_BY_PARTITION || unreplicated > 1 || ret->node_count > NODES_MAX)
		return false;
	ret->unreplicated = unreplicated != 0;
	ret->listing = (enum cursor_listing)listing;
	for (uint32_t i = 0; i < ret->node_count; i++) {
		uint8_t state = reader_u8(&in);
		if (state > CURSOR_DONE)
			return false;
		ret->nodes[i] = (struct cursor_node){.state = state,
						     .position = has_position(state) ? reader_le64(&in) : 0};
	}
	ret->ahead_count = reader_u8(&in);
	if (ret->ahead_count > CURSOR_AHEAD_MAX)
		return false;
	for (uint32_t i = 0; i < ret->ahead_count; i++) {
		ret->ahead[i].node = reader_u8(&in);
		ret->ahead[i].core = reader_u8(&in);
		ret->ahead[i].position = reader_le64(&in);
		in.failed |= ret->ahead[i].node >= ret->node_count;
	}
	ret->late = (struct cursor_late){0};
	if (format == FORMAT_LATE)
		decode_late(&in, ret->node_count, &ret->late);
	ret->marked_epoch = format == FORMAT_MARKED ? reader_le64(&in) : 0;
	in.failed |= format == FORMAT_MARKED && ret->marked_epoch == 0;
	ret->tenure = first & WITH_TENURE ? reader_le32(&in) : 0;
	in.failed |= first & WITH_TENURE && ret->tenure == 0;
	ret->after = in.rest;
	return !in.failed && in.rest.size <= CURSOR_SIZE_MAX;
}
