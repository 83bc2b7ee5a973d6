/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The text of a file of rows. Files arrive compressed, in UTF-16 or with a byte order mark; this layer undoes all three (zlib,
 * iconv), so that the parsers above it see UTF-8, or the bytes themselves where nothing was converted. It streams: memory is
 * bounded by the longest row. It also carries the notices with which the parsers report what they had to guess.
 *
 * Errors: KV_IO if the file cannot be read, KV_CORRUPT if it cannot be decoded, KV_TOO_LARGE. Reading ends with each of them.
 */
#ifndef KV_CLI_ROWS_INPUT_H
#define KV_CLI_ROWS_INPUT_H

#include <iconv.h>

#include "cli/text/rows.h"

/** Longest row that is read: a value of 16 MiB, with every byte escaped, fits. */
#define ROWS_LINE_SIZE_MAX (112u << 20)

/** So much of a file's beginning is examined to infer its layout. */
#define ROWS_SAMPLE_SIZE (1u << 20)

/** So many rows decide whether a file is in the wrong format, and how wide a table is. */
#define ROWS_JUDGED 1000

/** How long a pipe is given to fill the sample once its first line has arrived. */
#define ROWS_SAMPLE_WAIT_MS 200

/** Each kind of notice is given once for a file. */
enum rows_notice {
	NOTICE_ENCODING,
	NOTICE_BOM,
	NOTICE_LAYOUT,
	NOTICE_HEADER,
	NOTICE_HEADER_AGAIN,
	NOTICE_SECOND_HEADER,
	NOTICE_TITLE,
	NOTICE_COLUMNS,
	NOTICE_DELIMITER,
	NOTICE_QUOTES,
	NOTICE_ESCAPES,
	NOTICE_TTL,
	NOTICE_TYPE,
	NOTICE_GUARD,
	NOTICE_DROPPED,
	NOTICE_INCOMPLETE,
	NOTICE_NUMBER,
	NOTICE_COMMENT,
	NOTICE_WIDTH,
	NOTICE_WIDTHS,
};

/** MESSAGE is borrowed for the call. */
typedef void rows_notice_fn(void *arg, const char *message);

struct rows_input {
	rows_notice_fn *on_notice; /* public; NULL: notices are dropped */
	void *notice_arg;          /* public */
	bool skip_comments;        /* public; see struct rows_options */
	bool reports_damage;       /* public; see struct rows_options */

	/* Read-only. */
	uint64_t size;           /* bytes taken from the file */
	uint64_t line;           /* in which the text that is not yet taken begins, from 1 */
	uint64_t row_line;       /* set by the parsers: in which the latest row begins */
	bool ends_early;         /* set by the parsers: the text ended inside a row or document */
	bool lacks_newline;      /* the latest line ended with the file */
	uint8_t newline;         /* '\n', or '\r' if the file has no other line ending */
	bool at_end;             /* the file has no more text than rows_input_text shows */
	bool has_bom;            /* it began with a byte order mark */
	bool converts;           /* from another encoding */
	bool is_binary;          /* the user said that the bytes are not text */
	struct z_stream_s *gzip; /* NULL: not compressed */

	/* Private. */
	int fd;
	struct buf packed, encoded, text; /* bytes before inflating, before converting, and after both */
	size_t taken;                     /* of text */
	iconv_t converter;
	char encoding[32];
	bool file_ended, member_ended, bytes_ended;
	uint32_t notices_given;
};

/**
 * Reads the sample from FD, which is borrowed. ENCODING is as in struct rows_options. INPUT is zeroed but for its public fields,
 * and is to be released after an error too. KV_INVALID: there is no such encoding, or the bytes are a Redis dump.
 */
enum kv_status rows_input_open(struct rows_input *input, int fd, const char *encoding, struct error *err);

enum { ROWS_DUMP_MAGIC_SIZE = sizeof "REDIS0011" };

/** True if BYTES begin like a dump of Redis or Valkey, which has no rows. */
bool rows_is_redis_dump(struct slice bytes);

/** An input over a copy of the whole lines that FROM has read so far, for looking ahead. It gives no notices. */
void rows_input_sample(const struct rows_input *from, struct rows_input *ret);

/** Leaves a zeroed struct. Fits CLEANUP. */
void rows_input_release(struct rows_input *input);

/** What has been read and not yet taken, borrowed until more is read. */
struct slice rows_input_text(const struct rows_input *input);

/** Reads more text, which may be none. Not to be called at the end. */
enum kv_status rows_input_fill(struct rows_input *input, struct error *err);

/** Takes the first SIZE bytes of the text. They stay readable until more is read. */
void rows_input_take(struct rows_input *input, size_t size);

/** Takes the next line. It is borrowed until more is read, and lacks its newline but not a CR before that. KV_NOT_FOUND at the end. */
enum kv_status rows_input_line(struct rows_input *input, struct slice *ret_line, struct error *err);

/** TEXT without a leading UTF-8 byte order mark. */
struct slice rows_without_bom(struct slice text);

void rows_notice(struct rows_input *input, enum rows_notice kind, const char *format, ...) PRINTF_LIKE(3, 4);

#endif
