/* SPDX-License-Identifier: Apache-2.0 */
/* FEED. */
#include "proto/codec_internal.h"
#include "proto/msg_rules.h"

#define FEED_FIELDS(F)                                                                                             \
	CODEC_COMMON(F)                                                                                            \
	F(U64, 4, f->bucket)                                                                                       \
	F(U32, 5, f->core)                                                                                         \
	F(FIXED64, 6, f->after)                                                                                    \
	F(BOOL, 7, f->from_now)                                                                                    \
	F(BOOL, 8, f->waits)                                                                                       \
	F(BYTES, 9, f->prefix)                                                                                     \
	F(U32, 10, f->cores)                                                                                       \
	F(FIXED64, 11, f->floor)                                                                                   \
	F(FIXED64, 12, f->upto)                                                                                    \
	F(BOOL, 13, f->drained)                                                                                    \
	F(BYTES, 14, f->notes)

enum kv_status codec_write_feed(struct codec_out *out, const struct msg *m)
{
	const struct msg_feed *f = &m->feed;
	uint8_t *w = codec_open(out, 0 FEED_FIELDS(WIRE_SIZE), 0);
	FEED_FIELDS(WIRE_PUT)
	return codec_close(out, w, slice_of(NULL, 0));
}

enum kv_status codec_read_feed(struct codec_in *codec, struct slice meta)
{
	struct msg *m = codec->msg;
	struct msg_feed *f = &m->feed;
	struct wire whole = wire_of(meta, codec->arena), *in = &whole;
	if (codec->value.size > 0)
		return KV_INVALID;
	WIRE_READ(FEED_FIELDS)
	return codec_read_status(in);
}

enum kv_status body_check_feed(const struct msg *m)
{
	const struct msg_feed *f = &m->feed;
	CHECK(valid(f->bucket <= FEED_ALL_BUCKETS && f->core < SHARDS_MAX && f->cores <= SHARDS_MAX));
	CHECK(at_most(f->prefix.size, KEY_SIZE_MAX));
	return at_most(f->notes.size, FEED_NOTES_SIZE_MAX);
}
