/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/rows_input.h"

#include <errno.h>
#include <strings.h>
#include <zlib.h>

enum { READ_SIZE = 64 << 10, GZIP_ONLY = 16, TAR_MAGIC_AT = 257 };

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

/* ---- From the file to bytes --------------------------------------------------------------------------------------- */

static enum kv_status read_file(struct rows_input *input, struct buf *out, struct error *err)
{
	size_t before = out->size;
	enum kv_status status = spool_read(input->spool, READ_SIZE, out, err);
	input->size += out->size - before;
	input->file_ended = out->size == before;
	return status;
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

/** Reads enough into `encoded` for the marks with which files begin. */
static enum kv_status read_first_bytes(struct rows_input *input, struct error *err)
{
	struct buf *first = &input->encoded;
	enum kv_status status = KV_OK;
	while (status == KV_OK && first->size < ROWS_DUMP_MAGIC_SIZE && !input->bytes_ended &&
	       !contains(buf_slice(first), '\n'))
		status = read_bytes(input, first, err);
	if (status != KV_OK || input->gzip || first->size < 4 ||
	    !begins_with(buf_slice(first), "\x1F\x8B\x08", 3) || first->data[3] >= 0x20)
		return status;

	input->packed = *first;
	*first = BUF_INIT;
	input->bytes_ended = false;
	input->gzip = xcalloc(1, sizeof *input->gzip);
	input->gzip->next_in = input->packed.data;
	input->gzip->avail_in = (uInt)input->packed.size;
	if (inflateInit2(input->gzip, GZIP_ONLY + MAX_WBITS) != Z_OK)
		return error_set(err, KV_IO, "cannot decompress: out of memory");
	return KV_OK;
}

bool rows_is_redis_dump(struct slice bytes)
{
	/* An opcode follows the version, and no text has such a byte. */
	return bytes.size >= ROWS_DUMP_MAGIC_SIZE && bytes.data[ROWS_DUMP_MAGIC_SIZE - 1] >= 0xf5 &&
	       (begins_with(bytes, "REDIS0", 6) || begins_with(bytes, "VALKEY", 6));
}

static const char *advice_for(struct slice bytes)
{
	static const struct {
		const char *magic, *advice;
	} kinds[] = {
		{"PK\x03\x04", "a ZIP archive or a workbook; unpack it, or save the sheet as CSV"},
		{"\xD0\xCF\x11\xE0", "an Excel workbook; save the sheet as CSV"},
		{"\x28\xB5\x2F\xFD", "compressed with zstd; pipe it through zstdcat into kvctl load -"},
		{"\3757zXZ", "compressed with xz; pipe it through xzcat into kvctl load -"},
		{"BZh9", "compressed with bzip2; pipe it through bzcat into kvctl load -"},
		{"\x1F\x8B\x08", "compressed twice; pipe it through zcat into kvctl load -"},
		{"%PDF-", "a PDF document; load takes JSON, TSV and CSV"},
		{"PAR1", "a Parquet file; convert it to CSV or JSON"},
		{"SQLite format 3", "an SQLite database; export its rows as CSV or JSON"},
		{"<?xml", "XML; load takes JSON, TSV and CSV"},
	};
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
		if (begins_with(bytes, kinds[i].magic, strlen(kinds[i].magic)))
			return kinds[i].advice;
	}
	if (bytes.size > TAR_MAGIC_AT + 5 && memcmp(bytes.data + TAR_MAGIC_AT, "ustar", 5) == 0)
		return "a tar archive; unpack it first";
	return NULL;
}

/* ---- From bytes to text ------------------------------------------------------------------------------------------- */

/** The encoding that a byte order mark at the start of BYTES names, or else OTHERWISE. */
static const char *marked_encoding(struct slice bytes, const char *otherwise)
{
	static const struct {
		const char *mark, *encoding;
		size_t size;
	} marks[] = {{"\xEF\xBB\xBF", "UTF-8", 3},
		     {"\xFF\xFE\0\0", "UTF-32LE", 4},
		     {"\0\0\xFE\xFF", "UTF-32BE", 4},
		     {"\xFF\xFE", "UTF-16LE", 2},
		     {"\xFE\xFF", "UTF-16BE", 2}};
	for (size_t i = 0; i < ARRAY_SIZE(marks); i++) {
		if (begins_with(bytes, marks[i].mark, marks[i].size))
			return marks[i].encoding;
	}
	return otherwise;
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
	size_t left = input->encoded.size, before = input->text.size;
	int failure = 0;
	while (left > 0 && (failure == 0 || failure == E2BIG))
		failure = convert_some(input, &from, &left);
	buf_consume(&input->encoded, input->encoded.size - left);
	/* Some converters hold a character back, because a combining mark may follow it. */
	if (left == 0)
		failure = input->bytes_ended ? convert_some(input, NULL, NULL) : 0;

	/* ASCII in UTF-16 is valid UTF-8 as well. */
	const uint8_t *zero = NULL;
	if (!input->encoding && input->text.size > before)
		zero = memchr(input->text.data + before, 0, input->text.size - before);
	if (zero)
		input->text.size = (size_t)(zero - input->text.data);
	else if (failure == 0 || (failure == EINVAL && !input->bytes_ended))
		return KV_OK;

	input->row_line = input->line + count_newlines(input, rows_input_text(input));
	if (input->encoding)
		return error_set(err, KV_CORRUPT,
				 "the text is not valid %.40s; name the file's encoding with --encoding",
				 input->encoding);
	return error_set(
		err, KV_CORRUPT,
		"the file %s; name its encoding, like --encoding %s, or keep the bytes as they are with --encoding binary",
		zero ? "has zero bytes" : "is not UTF-8", zero ? "utf-16le" : "windows-1252");
}

static enum kv_status start_converting(struct rows_input *input, const char *encoding, struct error *err)
{
	input->encoding = marked_encoding(buf_slice(&input->encoded), encoding);
	iconv_t converter = iconv_open("UTF-8", input->encoding ? input->encoding : "UTF-8");
	if ((intptr_t)converter == -1)
		return error_set(
			err, KV_INVALID,
			"--encoding names no encoding; write a name that iconv -l lists, like windows-1252, or binary");
	input->converter = converter;
	return convert(input, err);
}

/** True if TEXT has a whole line with something in it. */
static bool has_line(struct slice text)
{
	size_t at = 0;
	while (at < text.size && text.data[at] <= ' ')
		at++;
	return at < text.size && memchr(text.data + at, '\n', text.size - at);
}

enum kv_status rows_input_open(struct rows_input *input, struct spool *spool, const char *encoding,
			       struct error *err)
{
	*input = (struct rows_input){.spool = spool, .line = 1, .newline = '\n'};
	enum kv_status status = read_first_bytes(input, err);
	if (status == KV_OK && input->gzip)
		status = read_first_bytes(input, err);
	if (status != KV_OK)
		return status;

	struct slice bytes = buf_slice(&input->encoded);
	if (rows_is_redis_dump(bytes))
		return error_set(err, KV_INVALID,
				 "this is a Redis dump, which can be read only from a plain file; %s it first",
				 input->gzip ? "unpack" : "save");
	input->advice = advice_for(bytes);
	input->may_be_export = contains(bytes, '\t') && !contains(bytes, '\r');
	if (encoding && strcasecmp(encoding, "binary") == 0) {
		input->text = input->encoded;
		input->encoded = BUF_INIT;
	} else {
		status = start_converting(input, encoding, err);
	}

	input->at_end = input->bytes_ended;
	while (status == KV_OK && !input->at_end && input->text.size < ROWS_SAMPLE_SIZE &&
	       !has_line(rows_input_text(input)))
		status = rows_input_fill(input, err);
	struct slice text = rows_input_text(input);
	input->taken = input->converter ? text.size - rows_without_bom(text).size : 0;
	input->has_bom = input->taken > 0;
	if (contains(text, '\r') && !contains(text, '\n'))
		input->newline = '\r';
	return status;
}

void rows_input_release(struct rows_input *input)
{
	if (input->gzip)
		inflateEnd(input->gzip);
	free(input->gzip);
	if (input->converter)
		iconv_close(input->converter);
	buf_release(&input->packed);
	buf_release(&input->encoded);
	buf_release(&input->text);
	*input = (struct rows_input){0};
}

/* ---- Taking text -------------------------------------------------------------------------------------------------- */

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
	enum kv_status status = read_bytes(input, input->converter ? &input->encoded : &input->text, err);
	if (status == KV_OK && input->converter)
		status = convert(input, err);
	input->at_end = input->bytes_ended;
	return status;
}

enum kv_status rows_input_fill_to(struct rows_input *input, size_t size, struct error *err)
{
	enum kv_status status = KV_OK;
	while (status == KV_OK && !input->at_end && rows_input_text(input).size < size)
		status = rows_input_fill(input, err);
	return status;
}

struct rows_input rows_input_sample(const struct rows_input *input)
{
	struct rows_input sample = *input;
	struct slice text = rows_input_text(input);
	if (!input->at_end && text.size > 0) {
		const uint8_t *last = memrchr(text.data, input->newline, text.size);
		sample.text.size = input->taken + (last ? (size_t)(last - text.data) + 1 : 0);
	}
	sample.at_end = true;
	return sample;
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
