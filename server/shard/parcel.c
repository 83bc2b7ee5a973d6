/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/parcel.h"

#include "proto/opcode.h"

enum kv_status parcel_pack(struct parcel *p, const struct msg *m)
{
	buf_clear(&p->frame);
	enum kv_status status = codec_encode(m, &p->frame);
	if (status != KV_OK)
		return status;
	enum msg_body body = opcode_body(m->opcode, m->reply);
	if (body == BODY_REQUEST)
		p->local = m->request.local;
	else if (body == BODY_RESULT)
		p->local = m->result.local;
	return KV_OK;
}

void parcel_open(const struct parcel *p, struct arena *arena, struct msg *ret)
{
	KV_ASSERT(p->frame.size >= FRAME_HEADER_SIZE);
	struct frame_header header;
	enum frame_error error = frame_header_decode(p->frame.data, &FRAME_LIMITS_OPEN(VALUE_SIZE_MAX), &header);
	KV_ASSERT(error == FRAME_OK); /* this process encoded it */
	struct slice meta = slice_of(p->frame.data + FRAME_HEADER_SIZE, header.meta_size);
	arena->limit = codec_arena_max(meta.size);
	*ret = (struct msg){0};
	enum kv_status status =
		codec_decode(&header, meta, slice_of(meta.data + meta.size, header.value_size), arena, ret);
	KV_ASSERT(status == KV_OK);
	parcel_give_local(ret, &p->local);
}

void parcel_give_local(struct msg *m, const struct msg_local *local)
{
	enum msg_body body = opcode_body(m->opcode, m->reply);
	if (body == BODY_REQUEST)
		m->request.local = *local;
	else if (body == BODY_RESULT)
		m->result.local = *local;
}

void parcel_release(struct parcel *p) { buf_release(&p->frame); }
