/* SPDX-License-Identifier: Apache-2.0 */
/* PUBLISH, LISTEN and TOPICS. */
#include "proto/codec_internal.h"
#include "proto/msg_rules.h"

#define CHANNEL_FIELDS(F)                                                                                          \
	CODEC_COMMON(F)                                                                                            \
	F(U32, 4, c->kind)                                                                                         \
	F(BYTES, 5, c->name)                                                                                       \
	F(FIXED64, 6, c->run)                                                                                      \
	F(U64, 7, c->sequence)                                                                                     \
	F(U64, 8, c->count)                                                                                        \
	F(BOOL, 9, c->truncated)

enum kv_status codec_write_channel(struct codec_out *out, const struct msg *m)
{
	const struct msg_channel *c = &m->channel;
	uint8_t *w = codec_open(out, 0 CHANNEL_FIELDS(WIRE_SIZE), c->value.size);
	CHANNEL_FIELDS(WIRE_PUT)
	return codec_close(out, w, c->value);
}

enum kv_status codec_read_channel(struct codec_in *codec, struct slice meta)
{
	struct msg *m = codec->msg;
	struct msg_channel *c = &m->channel;
	struct wire whole = wire_of(meta, codec->arena), *in = &whole;
	c->value = codec->value;
	WIRE_READ(CHANNEL_FIELDS)
	return codec_read_status(in);
}

enum kv_status body_check_channel(const struct msg *m)
{
	const struct msg_channel *c = &m->channel;
	CHECK(valid(c->kind < TOPIC_KINDS));
	CHECK(at_most(c->name.size, KEY_SIZE_MAX));
	return at_most(c->value.size, VALUE_SIZE_MAX);
}
