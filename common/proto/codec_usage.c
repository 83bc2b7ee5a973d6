/* SPDX-License-Identifier: Apache-2.0 */
/* BUCKET_USAGE and CENSUS. */
#include "proto/codec_internal.h"
#include "proto/msg_rules.h"

#define USAGE_FIELDS(F)                                                                                            \
	CODEC_COMMON(F)                                                                                            \
	F(BOOL, 4, u->total)                                                                                       \
	F(BOOL, 5, u->quotas_only)                                                                                 \
	F(U32, 6, u->core)                                                                                         \
	F(U32, 7, u->status)                                                                                       \
	F(BYTES, 8, u->message)                                                                                    \
	F(U32, 9, u->partitions)                                                                                   \
	F(BOOL, 10, u->estimated)                                                                                  \
	F(BYTES, 11, u->rows)                                                                                      \
	F(BYTES, 12, u->unlanded)

enum kv_status codec_write_usage(struct codec_out *out, const struct msg *m)
{
	const struct msg_usage *u = &m->usage;
	uint8_t *w = codec_open(out, 0 USAGE_FIELDS(WIRE_SIZE), 0);
	USAGE_FIELDS(WIRE_PUT)
	return codec_close(out, w, slice_of(NULL, 0));
}

enum kv_status codec_read_usage(struct codec_in *codec, struct slice meta)
{
	struct msg *m = codec->msg;
	struct msg_usage *u = &m->usage;
	struct wire whole = wire_of(meta, codec->arena), *in = &whole;
	if (codec->value.size > 0)
		return KV_INVALID;
	WIRE_READ(USAGE_FIELDS)
	return codec_read_status(in);
}

enum kv_status body_check_usage(const struct msg *m)
{
	const struct msg_usage *u = &m->usage;
	CHECK(valid(u->core < SHARDS_MAX && u->partitions <= PARTITIONS_MAX && u->rows.size % USAGE_ROW_SIZE == 0));
	CHECK(at_most(u->message.size, MESSAGE_SIZE_MAX));
	CHECK(valid(u->unlanded.size % USAGE_ROW_SIZE == 0));
	CHECK(at_most(u->unlanded.size / USAGE_ROW_SIZE, BUCKETS_MAX));
	return at_most(u->rows.size / USAGE_ROW_SIZE, BUCKETS_MAX);
}
