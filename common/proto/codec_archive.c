/* SPDX-License-Identifier: Apache-2.0 */
/* ARCHIVE, ARCHIVE_SYNC, CATALOG_EXPORT and MARK. */
#include "proto/codec_internal.h"
#include "proto/msg_rules.h"

#define ARCHIVE_FIELDS(F)                                                                                          \
	CODEC_COMMON(F)                                                                                            \
	F(U32, 4, a->work)                                                                                         \
	F(U32, 5, a->token)                                                                                        \
	F(U32, 6, a->standby_token)                                                                                \
	F(U64, 7, a->progress.mark_ms)                                                                             \
	F(U64, 8, a->progress.reported_ms)                                                                         \
	F(U32, 9, a->progress.unlocked)                                                                            \
	F(U32, 10, a->progress.standby_first)                                                                      \
	F(U64, 11, a->progress.standby_mark_ms)                                                                    \
	F(U32, 12, a->status)                                                                                      \
	F(BYTES, 13, a->message)                                                                                   \
	F(BOOL, 14, a->archived)                                                                                   \
	F(BOOL, 15, a->locked)                                                                                     \
	F(BOOL, 16, a->standby)                                                                                    \
	F(U32, 17, a->interval_ms)                                                                                 \
	F(U64, 18, a->since_ms)                                                                                    \
	F(U64, 19, a->now_ms)                                                                                      \
	F(BYTES, 20, a->archiver)                                                                                  \
	F(BYTES, 21, a->source)

enum kv_status codec_write_archive(struct codec_out *out, const struct msg *m)
{
	const struct msg_archive *a = &m->archive;
	uint8_t *w = codec_open(out, 0 ARCHIVE_FIELDS(WIRE_SIZE), 0);
	ARCHIVE_FIELDS(WIRE_PUT)
	return codec_close(out, w, slice_of(NULL, 0));
}

enum kv_status codec_read_archive(struct codec_in *codec, struct slice meta)
{
	struct msg *m = codec->msg;
	struct msg_archive *a = &m->archive;
	struct wire whole = wire_of(meta, codec->arena), *in = &whole;
	if (codec->value.size > 0)
		return KV_INVALID;
	WIRE_READ(ARCHIVE_FIELDS)
	return codec_read_status(in);
}

enum kv_status body_check_archive(const struct msg *m)
{
	const struct msg_archive *a = &m->archive;
	CHECK(at_most(MAX(a->archiver.size, a->source.size), ARCHIVE_NAME_MAX));
	return at_most(a->message.size, MESSAGE_SIZE_MAX);
}

#define CATALOG_EXPORT_FIELDS(F)                                                                                   \
	CODEC_COMMON(F)                                                                                            \
	F(U64, 4, e->version)                                                                                      \
	F(U64, 5, e->map_epoch)                                                                                    \
	F(U32, 6, e->offset)                                                                                       \
	F(U32, 7, e->status)                                                                                       \
	F(BYTES, 8, e->message)                                                                                    \
	F(U32, 9, e->size)                                                                                         \
	F(FIXED64, 10, e->hash)                                                                                    \
	F(BYTES, 11, e->text)

enum kv_status codec_write_catalog_export(struct codec_out *out, const struct msg *m)
{
	const struct msg_catalog_export *e = &m->catalog_export;
	uint8_t *w = codec_open(out, 0 CATALOG_EXPORT_FIELDS(WIRE_SIZE), 0);
	CATALOG_EXPORT_FIELDS(WIRE_PUT)
	return codec_close(out, w, slice_of(NULL, 0));
}

enum kv_status codec_read_catalog_export(struct codec_in *codec, struct slice meta)
{
	struct msg *m = codec->msg;
	struct msg_catalog_export *e = &m->catalog_export;
	struct wire whole = wire_of(meta, codec->arena), *in = &whole;
	if (codec->value.size > 0)
		return KV_INVALID;
	WIRE_READ(CATALOG_EXPORT_FIELDS)
	return codec_read_status(in);
}

enum kv_status body_check_catalog_export(const struct msg *m)
{
	const struct msg_catalog_export *e = &m->catalog_export;
	CHECK(at_most(e->text.size, CATALOG_EXPORT_PAGE_SIZE));
	return at_most(e->message.size, MESSAGE_SIZE_MAX);
}

#define MARK_FIELDS(F)                                                                                             \
	CODEC_COMMON(F)                                                                                            \
	F(U32, 4, k->core)                                                                                         \
	F(U32, 5, k->pause_ms)                                                                                     \
	F(BOOL, 6, k->committing)                                                                                  \
	F(BOOL, 7, k->releasing)                                                                                   \
	F(BOOL, 8, k->locked)                                                                                      \
	F(FIXED64, 9, k->locks)                                                                                    \
	F(FIXED64, 10, k->noted)                                                                                   \
	F(FIXED64, 11, k->floor)                                                                                   \
	F(BOOL, 12, k->held)

enum kv_status codec_write_mark(struct codec_out *out, const struct msg *m)
{
	const struct msg_mark *k = &m->mark;
	uint8_t *w = codec_open(out, 0 MARK_FIELDS(WIRE_SIZE), 0);
	MARK_FIELDS(WIRE_PUT)
	return codec_close(out, w, slice_of(NULL, 0));
}

enum kv_status codec_read_mark(struct codec_in *codec, struct slice meta)
{
	struct msg *m = codec->msg;
	struct msg_mark *k = &m->mark;
	struct wire whole = wire_of(meta, codec->arena), *in = &whole;
	if (codec->value.size > 0)
		return KV_INVALID;
	WIRE_READ(MARK_FIELDS)
	return codec_read_status(in);
}

enum kv_status body_check_mark(const struct msg *m)
{
	const struct msg_mark *k = &m->mark;
	return valid(k->core < SHARDS_MAX && k->pause_ms <= MARK_PAUSE_MAX_US / USEC_PER_MSEC);
}
