/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Small conversions between text and values: durations, counts, sizes, and the nearest word to a mistyped one.
 */
#ifndef KV_CLI_TEXT_H
#define KV_CLI_TEXT_H

#include "base/buf.h"

/** Reads "250ms", "1s", "5m", "12h", "30d" as milliseconds. False for anything else, also if it overflows. */
MUST_USE bool text_duration_ms(const char *text, uint64_t *ret_ms);

/** Reads decimal digits. False for anything else, also outside [min, max]. */
MUST_USE bool text_count(const char *text, uint64_t min, uint64_t max, uint64_t *ret);

/** Reads a decimal number that may have a sign. False for anything else, also outside 64 bits. */
MUST_USE bool text_int64(const char *text, int64_t *ret);

/** Reads a size in bytes: "100", "4KiB", "1MiB". False for anything else, also outside [min, max]. */
MUST_USE bool text_size(const char *text, uint64_t min, uint64_t max, uint64_t *ret);

/** Appends a duration for people: "850 us", "12.3 ms", "4.2 s", "3m07s". */
void text_append_us(struct buf *out, uint64_t us);
void text_append_ms(struct buf *out, uint64_t ms);

/** Appends a number of bytes for people: "812 B", "3.4 MiB". */
void text_append_size(struct buf *out, uint64_t size);

/** The ending of a regular English noun after COUNT: "" for 1, otherwise "s". */
static inline const char *text_plural(uint64_t count) { return count == 1 ? "" : "s"; }

/** Appends BYTES for people: as text_escape, and \xNN for every byte that is no printable character of ASCII. */
void text_escape_all(struct buf *out, struct slice bytes);

/** Appends BYTES on one line: \t \n \r \\ for those four, every other byte as it is. */
void text_escape(struct buf *out, struct slice bytes);

/** The reverse. False, and OUT as before, if a backslash is followed by anything but t, n, r, another one or, WITH_QUOTES, a quote. */
MUST_USE bool text_unescape(struct buf *out, struct slice text, bool with_quotes);

/**
 * The one of COUNT words (NULL entries are passed over) that WORD is most likely a misspelling of, or NULL: fewest
 * letters to insert, drop, change or swap, at most a third of the word.
 */
const char *text_nearest(const char *word, const char *const *words, size_t count);

#endif
