/* SPDX-License-Identifier: Apache-2.0 */
#include "resp/resp_reply.h"

#include <stdarg.h>

#include "base/decimal.h"

enum { HEAD_SIZE_MAX = 24, ERROR_SIZE_MAX = 1280 };

/** A type byte, a number and CRLF. Every reply has one, and printf would be a large part of its cost. */
static void append_head(struct buf *out, char type, int64_t value)
{
	char text[HEAD_SIZE_MAX], *end = text + sizeof text, *at = end;
	*--at = '\n';
	*--at = '\r';
	uint64_t rest = value < 0 ? -(uint64_t)value : (uint64_t)value;
	do {
		*--at = (char)('0' + rest % 10);
		rest /= 10;
	} while (rest > 0);
	if (value < 0)
		*--at = '-';
	*--at = type;
	buf_append(out, at, (size_t)(end - at));
}

static void append_line(struct buf *out, char type, const char *text)
{
	buf_append_u8(out, (uint8_t)type);
	buf_append_str(out, text);
	buf_append(out, "\r\n", 2);
}

void resp_reply_status(struct buf *out, const char *text) { append_line(out, '+', text); }

void resp_reply_integer(struct buf *out, int64_t value) { append_head(out, ':', value); }

void resp_reply_bulk(struct buf *out, struct slice bytes)
{
	buf_reserve(out, HEAD_SIZE_MAX + bytes.size + 2);
	append_head(out, '$', (int64_t)bytes.size);
	buf_append_slice(out, bytes);
	buf_append(out, "\r\n", 2);
}

void resp_reply_text(struct buf *out, const char *text) { resp_reply_bulk(out, slice_str(text)); }

void resp_reply_null(struct buf *out, bool resp3) { buf_append_str(out, resp3 ? "_\r\n" : "$-1\r\n"); }

void resp_reply_null_array(struct buf *out, bool resp3) { buf_append_str(out, resp3 ? "_\r\n" : "*-1\r\n"); }

void resp_reply_double(struct buf *out, bool resp3, double value)
{
	char text[DECIMAL_DOUBLE_SIZE];
	struct slice number = decimal_format_double(value, text);
	if (resp3)
		append_line(out, ',', text);
	else
		resp_reply_bulk(out, number);
}

void resp_reply_verbatim(struct buf *out, bool resp3, struct slice text)
{
	if (!resp3) {
		resp_reply_bulk(out, text);
		return;
	}
	append_head(out, '=', (int64_t)text.size + 4);
	buf_append_str(out, "txt:");
	buf_append_slice(out, text);
	buf_append(out, "\r\n", 2);
}

void resp_reply_error(struct buf *out, const char *format, ...)
{
	char text[ERROR_SIZE_MAX];
	va_list args;
	va_start(args, format);
	vsnprintf(text, sizeof text, format, args);
	va_end(args);
	for (char *at = text; (at = strpbrk(at, "\r\n"));)
		*at = ' ';
	append_line(out, '-', text);
}

void resp_reply_array(struct buf *out, size_t count) { append_head(out, '*', (int64_t)count); }

void resp_reply_set(struct buf *out, bool resp3, size_t count)
{
	append_head(out, resp3 ? '~' : '*', (int64_t)count);
}

void resp_reply_map(struct buf *out, bool resp3, size_t count)
{
	append_head(out, resp3 ? '%' : '*', (int64_t)(resp3 ? count : 2 * count));
}
