/* SPDX-License-Identifier: Apache-2.0 */
#include "resp/resp_failure.h"

#include "resp/resp_reply.h"

static const char *const codes[] = {
	[FAILURE_INVALID] = "ERR",
	[FAILURE_WRONG_TYPE] = "WRONGTYPE",
	[FAILURE_TOO_LARGE] = "TOOLARGE",
	[FAILURE_CORRUPT] = "CORRUPT",
	[FAILURE_NO_GROUP] = "NOGROUP",
	[FAILURE_GROUP_EXISTS] = "BUSYGROUP",
	[FAILURE_DAMAGED_STRING] = "INVALIDOBJ",
	[FAILURE_UNSUPPORTED] = "UNSUPPORTED",
};

void resp_failure_encode(struct buf *out, enum failure_kind kind, const char *reason)
{
	KV_ASSERT(kind != FAILURE_NONE && kind < ARRAY_SIZE(codes));
	resp_reply_error(out, "%s %s", codes[kind], reason);
}

enum failure_kind resp_failure_decode(struct slice reply, struct slice *ret_reason)
{
	if (reply.size < strlen("-\r\n") || reply.data[0] != '-')
		return FAILURE_NONE;
	const uint8_t *code = reply.data + 1, *end = reply.data + reply.size - strlen("\r\n");
	const uint8_t *blank = memchr(code, ' ', (size_t)(end - code)), *reason = blank ? blank + 1 : code;
	if (ret_reason)
		*ret_reason = slice_of(reason, (size_t)(end - reason));
	for (enum failure_kind kind = FAILURE_INVALID; blank && kind < ARRAY_SIZE(codes); kind++) {
		if (slice_equal(slice_of(code, (size_t)(blank - code)), slice_str(codes[kind])))
			return kind;
	}
	return FAILURE_INVALID;
}
