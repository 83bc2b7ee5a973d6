/* SPDX-License-Identifier: Apache-2.0 */
#include "base/jsonw.h"

#include "base/base64.h"
#include "base/utf8.h"

static void put_text(struct buf *out, struct slice text)
{
	buf_append_str(out, "\"");
	for (size_t at = 0; at < text.size;) {
		size_t size = utf8_size(slice_of(text.data + at, text.size - at));
		uint8_t c = text.data[at];
		if (size == 0)
			buf_append_str(out, "\xEF\xBF\xBD");
		else if (c == '"' || c == '\\')
			buf_printf(out, "\\%c", c);
		else if (c < 0x20 || c == 0x7F)
			buf_printf(out, "\\u%04x", c);
		else if (c == 0xC2 && text.data[at + 1] < 0xA0) /* C1 controls, which terminals obey */
			buf_printf(out, "\\u%04x", text.data[at + 1]);
		else if (c == 0xE2 && text.data[at + 1] == 0x80 && (text.data[at + 2] & 0xFE) == 0xA8)
			buf_printf(out, "\\u%04x",
				   0x2028 + (text.data[at + 2] & 1)); /* some readers end a line here */
		else
			buf_append(out, text.data + at, size);
		at += MAX(size, (size_t)1);
	}
	buf_append_str(out, "\"");
}

static void begin(struct jsonw *w, const char *name)
{
	if (w->comma)
		buf_append_str(w->out, ",");
	w->comma = true;
	if (!name)
		return;
	put_text(w->out, slice_str(name));
	buf_append_str(w->out, ":");
}

static void open_one(struct jsonw *w, const char *name, const char *bracket)
{
	begin(w, name);
	buf_append_str(w->out, bracket);
	w->comma = false;
	w->depth++;
}

static void close_one(struct jsonw *w, const char *bracket)
{
	KV_ASSERT(w->depth > 0);
	w->depth--;
	buf_append_str(w->out, bracket);
	w->comma = true;
}

void jsonw_object(struct jsonw *w, const char *name) { open_one(w, name, "{"); }
void jsonw_object_end(struct jsonw *w) { close_one(w, "}"); }
void jsonw_array(struct jsonw *w, const char *name) { open_one(w, name, "["); }
void jsonw_array_end(struct jsonw *w) { close_one(w, "]"); }

void jsonw_text(struct jsonw *w, const char *name, struct slice text)
{
	begin(w, name);
	put_text(w->out, text);
}

void jsonw_bytes(struct jsonw *w, const char *name, struct slice bytes)
{
	if (utf8_is_valid(bytes)) {
		jsonw_text(w, name, bytes);
		return;
	}
	CLEANUP(buf_release) struct buf full = BUF_INIT;
	buf_printf(&full, "%s_b64", name);
	jsonw_base64(w, buf_cstr(&full), bytes);
}

void jsonw_base64(struct jsonw *w, const char *name, struct slice bytes)
{
	begin(w, name);
	buf_append_str(w->out, "\"");
	base64_encode(w->out, bytes);
	buf_append_str(w->out, "\"");
}

void jsonw_str(struct jsonw *w, const char *name, const char *text) { jsonw_text(w, name, slice_str(text)); }

void jsonw_u64(struct jsonw *w, const char *name, uint64_t value)
{
	begin(w, name);
	buf_printf(w->out, "%llu", (unsigned long long)value);
	if (!name || value <= JSONW_EXACT_MAX)
		return;

	CLEANUP(buf_release) struct buf twin = BUF_INIT;
	buf_printf(&twin, "%s" JSONW_DIGITS_SUFFIX, name);
	begin(w, buf_cstr(&twin));
	buf_printf(w->out, "\"%llu\"", (unsigned long long)value);
}

void jsonw_i64(struct jsonw *w, const char *name, int64_t value)
{
	begin(w, name);
	buf_printf(w->out, "%lld", (long long)value);
}

void jsonw_double(struct jsonw *w, const char *name, double value)
{
	enum { DIGITS_MIN = 15, DIGITS_MAX = 17 };
	char text[sizeof "-1.2345678901234567e-308"];
	KV_ASSERT(__builtin_isfinite(value));
	for (int digits = DIGITS_MIN; digits <= DIGITS_MAX; digits++) {
		snprintf(text, sizeof text, "%.*g", digits, value);
		if (!__builtin_islessgreater(strtod(text, NULL), value))
			break;
	}
	begin(w, name);
	buf_append_str(w->out, text);
}

void jsonw_bool(struct jsonw *w, const char *name, bool value)
{
	begin(w, name);
	buf_append_str(w->out, value ? "true" : "false");
}

void jsonw_null(struct jsonw *w, const char *name)
{
	begin(w, name);
	buf_append_str(w->out, "null");
}
