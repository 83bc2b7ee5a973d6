/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The text of a file of rows. zlib unpacks it, and iconv turns it into UTF-8, from the encoding that a byte order mark or the user
 * names, and otherwise from UTF-8. It streams: memory is bounded by the longest row.
 *
 * Errors: KV_IO if the file cannot be read, KV_CORRUPT if it cannot be decoded, KV_TOO_LARGE. Reading ends with each of them.
 */
#ifndef KV_CLI_ROWS_INPUT_H
#define KV_CLI_ROWS_INPUT_H

#include <iconv.h>

#include "cli/text/rows.h"
#include "cli/text/spool.h"

/** Longest row that is read: a value of 16 MiB, with every byte escaped, fits. */
#define ROWS_LINE_SIZE_MAX (112u << 20)

/** So much of a file's beginning is examined for its layout. */
#define ROWS_SAMPLE_SIZE (1u << 20)

/** So many rows decide whether a file is in the wrong format, and what its columns hold. */
#define ROWS_JUDGED 1000

struct rows_input {
	/* Read-only. */
	uint64_t size;        /* bytes taken from the file */
	uint64_t line;        /* in which the text that is not yet taken begins, from 1 */
	uint64_t row_line;    /* set by the parsers: in which the latest row begins */
	bool lacks_newline;   /* the latest line ended with the file */
	uint8_t newline;      /* '\n', or '\r' if the file has no other line ending */
	bool at_end;          /* the file has no more text than rows_input_text shows */
	bool has_bom;         /* it began with a byte order mark */
	const char *encoding; /* that the mark or the user names; NULL: none, or binary */
	bool may_be_export;   /* as TSV: its first bytes have a tab, and no CR */
	const char *advice;   /* what to do with it, if it begins like a kind of file that holds no rows; static */

	/* Private. */
	struct spool *spool;
	struct z_stream_s *gzip;          /* NULL: not compressed */
	struct buf packed, encoded, text; /* bytes before inflating, before converting, and after both */
	size_t taken;                     /* of text */
	iconv_t converter;                /* NULL: the bytes are taken as they are */
	bool file_ended, member_ended, bytes_ended;
};

/**
 * Reads at least the first line that is not empty. SPOOL and ENCODING, which is as in struct rows_options, are borrowed. INPUT is to
 * be released after an error too. KV_INVALID: there is no such encoding, or the bytes are a Redis dump.
 */
enum kv_status rows_input_open(struct rows_input *input, struct spool *spool, const char *encoding,
			       struct error *err);

/** Leaves a zeroed struct. Fits CLEANUP. */
void rows_input_release(struct rows_input *input);

enum { ROWS_DUMP_MAGIC_SIZE = sizeof "REDIS0011" };

/** True if BYTES begin like a dump of Redis or Valkey, which has no rows. */
bool rows_is_redis_dump(struct slice bytes);

/** What has been read and not yet taken, borrowed until more is read. */
struct slice rows_input_text(const struct rows_input *input);

/** Reads more text, which may be none. Not to be called at the end. */
enum kv_status rows_input_fill(struct rows_input *input, struct error *err);

/** Reads until the text has SIZE bytes, or the file ends. */
enum kv_status rows_input_fill_to(struct rows_input *input, size_t size, struct error *err);

/** An input over the whole lines of that text, for looking ahead. It borrows them, and is not released. */
struct rows_input rows_input_sample(const struct rows_input *input);

/** Takes the first SIZE bytes of the text. They stay readable until more is read. */
void rows_input_take(struct rows_input *input, size_t size);

/** Takes the next line. It is borrowed until more is read, and lacks its newline but not a CR before that. KV_NOT_FOUND at the end. */
enum kv_status rows_input_line(struct rows_input *input, struct slice *ret_line, struct error *err);

/** TEXT without a leading UTF-8 byte order mark. */
struct slice rows_without_bom(struct slice text);

#endif
