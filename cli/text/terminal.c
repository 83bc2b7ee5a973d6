/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/terminal.h"

#include <unistd.h>

#include "base/utf8.h"
#include "cli/text/text.h"

enum { DELETE = 0x7F, UTF8_SIZE_MAX = 4 };

/** One replaced stream. The lock of `filtered` protects it. */
struct guard {
	FILE *filtered, *terminal; /* NULL: not replaced */
	struct buf pending;        /* what the filter has not taken yet */
};

static struct guard guards[2];

/** True if TEXT could become a character, or CR LF, with more bytes. */
static bool is_unfinished(struct slice text)
{
	if (text.data[0] == '\r')
		return text.size == 1;
	bool unfinished = text.data[0] >= 0xC2 && text.size < UTF8_SIZE_MAX && utf8_size(text) == 0;
	for (size_t i = 1; unfinished && i < text.size; i++)
		unfinished = (text.data[i] & 0xC0) == 0x80;
	return unfinished;
}

/** The size of the first character of TEXT if a terminal only displays it, otherwise 0. */
static size_t harmless_size(struct slice text)
{
	uint8_t first = text.data[0];
	if (first == '\r')
		return text.size > 1 && text.data[1] == '\n';
	if (first < ' ' || first == DELETE)
		return first == '\t' || first == '\n';
	size_t size = utf8_size(text);
	bool is_c1 = size == 2 && first == 0xC2 && text.data[1] < 0xA0; /* U+009B works like ESC [ */
	return is_c1 ? 0 : size;
}

size_t terminal_filter(struct slice text, struct buf *out)
{
	size_t at = 0;
	while (at < text.size) {
		struct slice rest = slice_of(text.data + at, text.size - at);
		size_t size = harmless_size(rest);
		if (size > 0)
			buf_append(out, rest.data, size);
		else if (is_unfinished(rest))
			break;
		else
			buf_printf(out, "\\x%02x", rest.data[0]);
		at += MAX(size, (size_t)1);
	}
	KV_ASSERT(text.size - at < UTF8_SIZE_MAX);
	return at;
}

static ssize_t write_filtered(void *cookie, const char *bytes, size_t size)
{
	struct guard *guard = cookie;
	CLEANUP(buf_release) struct buf shown = BUF_INIT;
	buf_append(&guard->pending, bytes, size);
	buf_consume(&guard->pending, terminal_filter(buf_slice(&guard->pending), &shown));
	if (shown.size > 0 && fwrite(shown.data, 1, shown.size, guard->terminal) < shown.size)
		return 0;
	return fflush(guard->terminal) == 0 ? (ssize_t)size : 0;
}

static FILE *guarded(struct guard *guard, FILE *stream, int buffering)
{
	KV_ASSERT(!guard->filtered);
	if (!isatty(fileno(stream)))
		return stream;
	guard->terminal = stream;
	guard->filtered = fopencookie(guard, "w", (cookie_io_functions_t){.write = write_filtered});
	KV_ASSERT(guard->filtered); /* NULL only without memory */
	setvbuf(guard->filtered, NULL, buffering, 0);
	return guard->filtered;
}

void terminal_guard(void)
{
	/* glibc documents both as ordinary variables. */
	stdout = guarded(&guards[0], stdout, _IOLBF);
	stderr = guarded(&guards[1], stderr, _IONBF);
}

FILE *terminal_unguarded(FILE *stream)
{
	for (size_t i = 0; i < ARRAY_SIZE(guards); i++) {
		if (guards[i].filtered == stream)
			return guards[i].terminal;
	}
	return stream;
}

void terminal_control(FILE *stream, const char *sequence)
{
	FILE *terminal = terminal_unguarded(stream);
	flockfile(stream);
	fflush(stream);
	fputs(sequence, terminal);
	fflush(terminal);
	funlockfile(stream);
}
