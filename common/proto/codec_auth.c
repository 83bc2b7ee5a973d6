/* SPDX-License-Identifier: Apache-2.0 */
/* AUTH. */
#include "proto/codec_internal.h"
#include "proto/msg_rules.h"

#define AUTH_FIELDS(F)                                                                                             \
	CODEC_COMMON(F)                                                                                            \
	F(BYTES, 4, a->user)                                                                                       \
	F(BYTES, 5, a->password)                                                                                   \
	F(U32, 6, a->status)                                                                                       \
	F(BYTES, 7, a->message)                                                                                    \
	F(U32, 8, a->retry_after_ms)                                                                               \
	F(BOOL, 9, a->enabled)                                                                                     \
	F(BOOL, 10, a->by_certificate)                                                                             \
	F(BYTES, 11, a->roles)

enum kv_status codec_write_auth(struct codec_out *out, const struct msg *m)
{
	const struct msg_auth *a = &m->auth;
	uint8_t *w = codec_open(out, 0 AUTH_FIELDS(WIRE_SIZE), 0);
	AUTH_FIELDS(WIRE_PUT)
	return codec_close(out, w, slice_of(NULL, 0));
}

enum kv_status codec_read_auth(struct codec_in *codec, struct slice meta)
{
	struct msg *m = codec->msg;
	struct msg_auth *a = &m->auth;
	struct wire whole = wire_of(meta, codec->arena), *in = &whole;
	if (codec->value.size > 0)
		return KV_INVALID;
	WIRE_READ(AUTH_FIELDS)
	return codec_read_status(in);
}

enum kv_status body_check_auth(const struct msg *m)
{
	const struct msg_auth *a = &m->auth;
	CHECK(at_most(a->user.size, NAME_SIZE_MAX));
	CHECK(at_most(a->password.size, PASSWORD_SIZE_MAX));
	CHECK(at_most(a->message.size, MESSAGE_SIZE_MAX));
	return at_most(a->roles.size, AUTH_ROLES_SIZE_MAX);
}
