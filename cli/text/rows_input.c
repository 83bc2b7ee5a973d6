/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/rows_input.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>
#include <zlib.h>

#include "base/clock.h"

enum { READ_SIZE = 64 << 10, GZIP_ONLY = 16, UNITS_EXAMINED = 4096 };

static bool begins_with(struct slice text, const char *bytes, size_t size)
{
	return text.size >= size && memcmp(text.data, bytes, size) == 0;
}

static bool contains(struct slice text, uint8_t byte)
{
	return text.size > 0 && memchr(text.data, byte, text.size);
}

struct slice rows_without_bom(struct slice text)
{
	return begins_with(text, "\xEF\xBB\xBF", 3) ? slice_of(text.data + 3, text.size - 3) : text;
}

void rows_notice(struct rows_input *input, enum rows_notice kind, const char *format, ...)
{
	if (!input->on_notice || (input->notices_given & 1u << kind))
		return;
	input->notices_given |= 1u << kind;
	char message[320];
	va_list arguments;
	va_start(arguments, format);
	vsnprintf(message, sizeof message, format, arguments);
	va_end(arguments);
	input->on_notice(input->notice_arg, message);
}

/* ---- From the file to bytes --------------------------------------------------------------------------------------- */

static enum kv_status read_file(struct rows_input *input, struct buf *out, struct error *err)
{
	buf_reserve(out, READ_SIZE);
	ssize_t got = read(input->fd, out->data + out->size, READ_SIZE);
	if (got < 0)
		return error_set(err, KV_IO, "cannot read: %s", strerror(errno));
	out->size += (size_t)got;
	input->size += (size_t)got;
	input->file_ended = got == 0;
	return KV_OK;
}

/** A gzip file is a series of members, possibly followed by zero padding. */
static enum kv_status inflate_some(struct rows_input *input, struct buf *out, struct error *err)
{
	z_stream *z = input->gzip;
	for (; input->member_ended && z->avail_in > 0 && *z->next_in == 0; z->avail_in--)
		z->next_in++;
	if (input->member_ended && z->avail_in > 0)
		input->member_ended = inflateReset(z) != Z_OK;
	if (!input->member_ended) {
		buf_reserve(out, READ_SIZE);
		z->next_out = out->data + out->size;
		z->avail_out = READ_SIZE;
		int result = inflate(z, Z_NO_FLUSH);
		out->size += READ_SIZE - z->avail_out;
		input->member_ended = result == Z_STREAM_END;
		if (result == Z_OK || result == Z_STREAM_END)
			return KV_OK;
		if (result != Z_BUF_ERROR)
			return error_set(err, KV_CORRUPT, "the gzip data is damaged (%s); copy the file again",
					 z->msg ? z->msg : zError(result));
	}
	if (input->file_ended) {
		input->bytes_ended = true;
		return input->member_ended
			       ? KV_OK
			       : error_set(err, KV_CORRUPT, "the gzip data is truncated; copy the file again");
	}
	buf_clear(&input->packed);
	enum kv_status status = read_file(input, &input->packed, err);
	z->next_in = input->packed.data;
	z->avail_in = (uInt)input->packed.size;
	return status;
}

static enum kv_status read_bytes(struct rows_input *input, struct buf *out, struct error *err)
{
	if (input->gzip)
		return inflate_some(input, out, err);
	enum kv_status status = read_file(input, out, err);
	input->bytes_ended = input->file_ended;
	return status;
}

/** Reads the first bytes into `encoded`, or hands them to zlib if they begin a gzip header. */
static enum kv_status detect_gzip(struct rows_input *input, struct error *err)
{
	struct buf *first = &input->encoded;
	while (first->size < 4 && !input->bytes_ended && !contains(buf_slice(first), '\n')) {
		enum kv_status status = read_bytes(input, first, err);
		if (status != KV_OK)
			return status;
	}
	if (first->size < 4 || !begins_with(buf_slice(first), "\x1F\x8B\x08", 3) || first->data[3] >= 0x20)
		return KV_OK;
	input->packed = *first;
	*first = BUF_INIT;
	input->gzip = xcalloc(1, sizeof *input->gzip);
	input->gzip->next_in = input->packed.data;
	input->gzip->avail_in = (uInt)input->packed.size;
	if (inflateInit2(input->gzip, GZIP_ONLY + MAX_WBITS) != Z_OK)
		return error_set(err, KV_IO, "cannot decompress: out of memory");
	return KV_OK;
}

/** Fills the sample. A slow pipe ends it early, so that its rows are loaded as they come. */
static enum kv_status read_sample(struct rows_input *input, struct error *err)
{
	struct buf *sample = &input->encoded;
	usec_t deadline_us = 0;
	size_t searched = 0;
	bool has_text = false;
	while (sample->size < ROWS_SAMPLE_SIZE && !input->bytes_ended) {
		for (; !deadline_us && searched < sample->size; searched++) {
			if (has_text && sample->data[searched] == '\n')
				deadline_us = clock_mono_us() + ROWS_SAMPLE_WAIT_MS * USEC_PER_MSEC;
			has_text |= sample->data[searched] > ' ';
		}
		if (deadline_us) {
			struct pollfd file = {.fd = input->fd, .events = POLLIN};
			usec_t now_us = clock_mono_us();
			if (poll(&file, 1, (int)((deadline_us - MIN(now_us, deadline_us)) / USEC_PER_MSEC)) <= 0)
				break;
		}
		enum kv_status status = read_bytes(input, sample, err);
		if (status != KV_OK)
			return status;
	}
	return KV_OK;
}

/* ---- From bytes to text ------------------------------------------------------------------------------------------- */

/**
 * True if BYTES are rows in UTF-16 with the low byte of each unit at offset LOW. A TSV export may begin with any bytes, so a
 * byte order mark is not enough: a separator must occur as a whole unit. Without a mark, most units must be ASCII and no tab
 * or newline may occur as half a unit.
 */
static bool is_utf16(struct slice bytes, size_t low, bool marked)
{
	size_t count = MIN(bytes.size / 2, (size_t)UNITS_EXAMINED), narrow = 0;
	bool separated = false, stray = false;
	for (size_t i = 0; i < count; i++) {
		uint8_t small = bytes.data[2 * i + low], large = bytes.data[2 * i + 1 - low];
		if (small == 0 && large == 0)
			return false;
		narrow += large == 0;
		separated |= large == 0 && strchr("\t\n,;{[", small);
		stray |= large == '\t' || large == '\n' || (large != 0 && (small == '\t' || small == '\n'));
	}
	return separated && (marked || (!stray && 2 * narrow > count));
}

/** The encoding that BYTES show; NULL for UTF-8 and for bytes that show none. */
static const char *detect_encoding(struct slice bytes)
{
	if (begins_with(bytes, "\xFF\xFE\0\0", 4) && bytes.size >= 8 && memcmp(bytes.data + 6, "\0\0", 2) == 0)
		return "UTF-32LE";
	if (begins_with(bytes, "\0\0\xFE\xFF\0\0", 6))
		return "UTF-32BE";
	if (is_utf16(bytes, 0, begins_with(bytes, "\xFF\xFE", 2)))
		return "UTF-16LE";
	return is_utf16(bytes, 1, begins_with(bytes, "\xFE\xFF", 2)) ? "UTF-16BE" : NULL;
}

static uint64_t count_newlines(const struct rows_input *input, struct slice text)
{
	uint64_t count = 0;
	for (size_t at = 0; at < text.size; count++) {
		const uint8_t *newline = memchr(text.data + at, input->newline, text.size - at);
		if (!newline)
			break;
		at = (size_t)(newline - text.data) + 1;
	}
	return count;
}

/** One call of iconv that appends to `text`. Without FROM it flushes the converter. Returns 0 or an errno. */
static int convert_some(struct rows_input *input, char **from, size_t *left)
{
	size_t room = READ_SIZE;
	char *to = (char *)buf_extend(&input->text, room);
	int failure = iconv(input->converter, from, left, &to, &room) == (size_t)-1 ? errno : 0;
	input->text.size -= room;
	return failure;
}

/** Moves `encoded` to `text`, except for a character whose last bytes are still to come. */
static enum kv_status convert(struct rows_input *input, struct error *err)
{
	char *from = (char *)input->encoded.data;
	size_t left = input->encoded.size;
	int failure = 0;
	while (left > 0 && (failure == 0 || failure == E2BIG))
		failure = convert_some(input, &from, &left);
	buf_consume(&input->encoded, input->encoded.size - left);
	/* Some converters hold a character back, because a combining mark may follow it. */
	if (left == 0)
		failure = input->bytes_ended ? convert_some(input, NULL, NULL) : 0;
	if (failure == 0 || (failure == EINVAL && !input->bytes_ended))
		return KV_OK;
	input->row_line = input->line + count_newlines(input, rows_input_text(input));
	return error_set(err, KV_CORRUPT, "the text is not valid %s; name the file's encoding with --encoding",
			 input->encoding);
}

static enum kv_status start_converting(struct rows_input *input, const char *encoding, struct error *err)
{
	input->converter = iconv_open("UTF-8", encoding);
	if ((intptr_t)input->converter == -1)
		return error_set(
			err, KV_INVALID,
			"--encoding %.40s is unknown; write a name that iconv -l lists, like windows-1252, or binary",
			encoding);
	input->converts = true;
	snprintf(input->encoding, sizeof input->encoding, "%s", encoding);
	return convert(input, err);
}

bool rows_is_redis_dump(struct slice bytes)
{
	/* An opcode follows the version, and no text has such a byte. */
	return bytes.size >= ROWS_DUMP_MAGIC_SIZE && bytes.data[ROWS_DUMP_MAGIC_SIZE - 1] >= 0xf5 &&
	       (begins_with(bytes, "REDIS0", 6) || begins_with(bytes, "VALKEY", 6));
}

enum kv_status rows_input_open(struct rows_input *input, int fd, const char *encoding, struct error *err)
{
	KV_ASSERT(input->line == 0);
	input->fd = fd;
	input->line = 1;
	input->newline = '\n';
	input->is_binary = encoding && strcasecmp(encoding, "binary") == 0;
	enum kv_status status = detect_gzip(input, err);
	if (status == KV_OK)
		status = read_sample(input, err);
	if (status != KV_OK)
		return status;
	struct slice bytes = buf_slice(&input->encoded);
	if (rows_is_redis_dump(bytes))
		return error_set(err, KV_INVALID,
				 "this is a Redis dump, which can be read only from a plain file; %s it first",
				 input->gzip ? "unpack" : "save");
	if (input->is_binary || rows_without_bom(bytes).size < bytes.size)
		encoding = NULL;
	else if (!encoding)
		encoding = detect_encoding(bytes);
	if (encoding) {
		status = start_converting(input, encoding, err);
	} else {
		input->text = input->encoded;
		input->encoded = BUF_INIT;
	}
	input->at_end = input->bytes_ended;
	struct slice text = rows_input_text(input);
	if (!input->is_binary)
		input->taken = text.size - rows_without_bom(text).size;
	input->has_bom = input->taken > 0;
	if (contains(text, '\r') && !contains(text, '\n'))
		input->newline = '\r';
	return status;
}

/* ---- Taking text -------------------------------------------------------------------------------------------------- */

void rows_input_sample(const struct rows_input *from, struct rows_input *ret)
{
	*ret = (struct rows_input){.fd = -1,
				   .line = from->line,
				   .newline = from->newline,
				   .at_end = true,
				   .has_bom = from->has_bom,
				   .is_binary = from->is_binary};
	struct slice text = rows_input_text(from);
	const uint8_t *last = from->at_end || text.size == 0 ? NULL : memrchr(text.data, from->newline, text.size);
	if (!from->at_end)
		text.size = last ? (size_t)(last - text.data) + 1 : 0;
	buf_append_slice(&ret->text, text);
}

void rows_input_release(struct rows_input *input)
{
	if (input->gzip)
		inflateEnd(input->gzip);
	free(input->gzip);
	if (input->converts)
		iconv_close(input->converter);
	buf_release(&input->packed);
	buf_release(&input->encoded);
	buf_release(&input->text);
	*input = (struct rows_input){0};
}

struct slice rows_input_text(const struct rows_input *input)
{
	size_t size = input->text.size - input->taken;
	return slice_of(size > 0 ? input->text.data + input->taken : NULL, size);
}

enum kv_status rows_input_fill(struct rows_input *input, struct error *err)
{
	KV_ASSERT(!input->at_end);
	if (input->taken > 0)
		buf_consume(&input->text, input->taken);
	input->taken = 0;
	if (input->text.size > ROWS_LINE_SIZE_MAX)
		return error_set(err, KV_TOO_LARGE, "the row is longer than %u MiB", ROWS_LINE_SIZE_MAX >> 20);
	enum kv_status status = read_bytes(input, input->converts ? &input->encoded : &input->text, err);
	if (status == KV_OK && input->converts)
		status = convert(input, err);
	input->at_end = input->bytes_ended;
	return status;
}

void rows_input_take(struct rows_input *input, size_t size)
{
	struct slice text = rows_input_text(input);
	KV_ASSERT(size <= text.size);
	input->line += count_newlines(input, slice_of(text.data, size));
	input->taken += size;
}

enum kv_status rows_input_line(struct rows_input *input, struct slice *ret_line, struct error *err)
{
	for (size_t searched = 0;;) {
		struct slice text = rows_input_text(input);
		const uint8_t *newline = NULL;
		if (text.data && text.size > searched)
			newline = memchr(text.data + searched, input->newline, text.size - searched);
		if (newline || (input->at_end && text.size > 0)) {
			*ret_line = slice_of(text.data, newline ? (size_t)(newline - text.data) : text.size);
			input->taken += ret_line->size + (newline != NULL);
			input->lacks_newline = !newline;
			input->line++;
			return KV_OK;
		}
		if (input->at_end)
			return KV_NOT_FOUND;
		searched = text.size;
		enum kv_status status = rows_input_fill(input, err);
		if (status != KV_OK)
			return status;
	}
}
