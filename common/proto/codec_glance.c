/* SPDX-License-Identifier: Apache-2.0 */
/* Which keys frames ask about, found before anything of them is checked. */
#include "proto/codec.h"
#include "proto/opcode.h"
#include "proto/wire.h"

/* Fields of Request (client.proto) and ReplicaRequest (peer.proto). */
enum { KEY = 4, REQUEST_BUCKET = 13, REPLICA_BUCKET = 7 };

/** Writers put fields in the order of their numbers, so nothing behind the bucket's place is looked at. */
bool codec_glance(const struct frame_header *header, struct slice meta, struct msg_glance *ret)
{
	bool of_replica = opcode_is_replica(header->opcode);
	if (header->flags & FRAME_REPLY || !(of_replica || opcode_has(header->opcode, HAS_KEY)))
		return false;
	uint32_t bucket_field = of_replica ? REPLICA_BUCKET : REQUEST_BUCKET;
	struct msg_glance glance = {.opcode = header->opcode};
	struct wire in = wire_of(meta, /* arena: */ NULL);
	while (wire_more(&in)) {
		uint32_t tag = wire_tag(&in);
		if (tag == WIRE_TAG(bucket_field, WIRE_VARINT))
			glance.bucket = (uint32_t)wire_varint(&in);
		if (tag >> 3 >= bucket_field)
			break;
		if (tag == WIRE_TAG(KEY, WIRE_BYTES))
			glance.key = wire_span(&in);
		else
			wire_skip(&in, tag, /* known= */ 0);
	}
	if (glance.key.size == 0 || glance.key.size > KEY_SIZE_MAX)
		return false;
	*ret = glance;
	return true;
}

size_t codec_glance_frames(struct slice frames, struct msg_glance *ret, size_t count_max, size_t *ret_count)
{
	size_t at = 0, count = 0;
	while (count < count_max && frames.size - at >= FRAME_HEADER_SIZE) {
		struct frame_header header = frame_header_unchecked(frames.data + at);
		if (frame_size(&header) > frames.size - at)
			break;
		struct slice meta = slice_of(frames.data + at + FRAME_HEADER_SIZE, header.meta_size);
		count += codec_glance(&header, meta, &ret[count]);
		at += frame_size(&header);
	}
	*ret_count = count;
	return at;
}
