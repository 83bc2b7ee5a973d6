/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Rows of keys and values as files hold them: what a row is, how `export` writes it, and the options with which `load` reads it.
 * Reading is in cli/text/rows_reader.h.
 *
 * JSON lines:  {"key":"k","value":"v"}
 *   key_b64, value_b64   instead, for bytes that are not UTF-8
 *   type                 "hash", "set", "zset", "list" or "stream": the value is that collection, as in collection/json.h
 *   part, more           a large collection takes consecutive rows, numbered from 1. All but the last have "more": true
 *   ttl_ms               the value expires after so many milliseconds
 *   bucket               name or number of the key's bucket; without it the reader's
 *   fence                the key's fencing token; a string of digits if it is above 2^63 - 1
 *   fence_str            the same as a string, from 2^53 on; it gives `fence` back the digits that a reader has rounded
 *   tombstone: true      instead of a value: the key is deleted
 * TSV:         key TAB value [TAB ttl_ms [TAB type]]
 *   with \t \n \r \\ for tab, newline, carriage return and backslash; every other byte stands for itself.
 * CSV:         RFC 4180 below the header ROWS_CSV_HEADER
 *   The column base64 names the cells ("key", "value" or "key value") that are in base64 because they are not text.
 *   For a collection it has the type in place of "value". A release that knows no types then refuses the row.
 *   Here and in TSV, the type of a part is like "hash/1+", and that of the last like "hash/2".
 *   A cell that a spreadsheet would evaluate as a formula gets a leading apostrophe, which reading removes.
 */
#ifndef KV_CLI_ROWS_H
#define KV_CLI_ROWS_H

#include "base/buf.h"
#include "base/status.h"
#include "collection/type.h"

/** ROWS_JSON (any layout, recognized by its content) and ROWS_MAP (one object of keys and values) can only be read. */
enum rows_format { ROWS_GUESS, ROWS_JSONL, ROWS_TSV, ROWS_CSV, ROWS_JSON, ROWS_MAP };

#define ROWS_CSV_HEADER "key,value,ttl_ms,bucket,fence,base64"

enum { ROW_BUCKET_NAME_ROOM = 65 };

/** One row. Zero-initialised is valid; reused from row to row. */
struct row {
	struct buf key, value; /* a collection is in its stored encoding */
	enum value_type type;
	uint64_t ttl_ms;     /* 0: none */
	uint64_t expires_ms; /* since 1970; 0: not told */
	uint64_t fence;      /* fencing token; 0: none */
	uint32_t bucket;     /* written if it is not 0 */
	uint32_t part;       /* of a collection in several rows, from 1; 0: the value is whole */
	bool more;           /* another part follows */
	bool has_bucket;     /* set by reading: the row names its bucket, which may be 0 */
	bool no_expiry;      /* the row says, with a TTL of 0, that its value never expires */
	bool tombstone;
	bool damage; /* only from the source of a restore: the value is a report on a collection that lacks pages */
	uint32_t piece;                         /* only from there too: see backup/backup_pieces.h */
	char bucket_name[ROW_BUCKET_NAME_ROOM]; /* if not empty, it is read and written instead of `bucket` */
};

/** Fits CLEANUP. */
void row_release(struct row *row);

/** Empties the row and keeps its memory. */
void row_clear(struct row *row);

struct coll_parts;

/** Makes the next of PARTS the value of ROW. False if a page is missing. */
MUST_USE bool row_take_part(struct row *row, struct coll_parts *parts);

/** Sets the part. False unless DIGITS are a number from 1. */
MUST_USE bool row_set_part(struct row *row, struct slice digits);

enum row_number { ROW_TTL_MS, ROW_EXPIRES_MS, ROW_BUCKET, ROW_FENCE, ROW_NUMBER_COUNT };

/** The name of that field in JSON and in a header. Static storage. */
const char *row_number_name(enum row_number field);

/**
 * Sets a numeric field from TEXT (cli/text/numeral.h). For the two times, 0, -1 and null mean no expiry. The bucket may
 * also be a name. KV_INVALID.
 */
enum kv_status row_set_number(struct row *row, enum row_number field, struct slice text, struct error *err);

/** True if CELL needs one more leading apostrophe in CSV: it is a formula, or a formula behind apostrophes. */
bool rows_needs_guard(struct slice cell);

/** Appends what precedes the first row of a file: the header line of CSV, nothing for the other formats. */
void rows_format_header(enum rows_format format, struct buf *out);

/**
 * Appends the row and a newline. Only ROWS_JSONL takes a tombstone, and the counters of a stream without groups. ROWS_TSV drops the
 * bucket and the fencing token.
 */
void rows_format_row(enum rows_format format, const struct row *row, struct buf *out);

enum rows_choice { ROWS_AUTO, ROWS_YES, ROWS_NO };

/** What the user has decided about a file. Where ROWS_AUTO or NULL leaves two readings, the file is refused. */
struct rows_options {
	const char *encoding;                  /* a name that iconv knows, or "binary"; borrowed */
	char delimiter;                        /* of CSV */
	enum rows_choice header;               /* the first line names the columns */
	enum rows_choice quotes;               /* cells may be quoted as in RFC 4180 */
	enum rows_choice escapes;              /* backslash escapes are decoded */
	enum rows_choice ttl_column;           /* the third column is a TTL in milliseconds */
	const char *key_column, *value_column; /* a name, or a number from 1; borrowed; NULL: not chosen */
	bool row_as_json;                      /* the value is an object of all cells */
	bool skip_comments;                    /* lines that begin with # */
	bool lossy;                            /* what kvd cannot store is left out */
	bool is_from_kvd;   /* for a restore: it needs no dry run, and a row may have "damage" and "piece" */
	uint64_t from_line; /* no row that begins above it is returned */
};

/** With these, `load` reads any TSV export as it was meant. */
#define ROWS_TSV_EXPORT_FLAGS                                                                                      \
	"--format tsv --header no --quotes no --escapes yes --ttl-column yes --encoding binary"

/** True if the user says what the columns of a table mean. Names such as "type" and "bucket" then mean nothing. */
static inline bool rows_are_picked(const struct rows_options *o)
{
	return o->key_column || o->value_column || o->row_as_json;
}

#endif
