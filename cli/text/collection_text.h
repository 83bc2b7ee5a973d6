/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Collections as JSON text (collection/json.h), in both directions.
 *
 * A collection may have millions of members, so reading builds no tree: it walks the text, and jansson parses one string at a time.
 * It takes more than is written: a hash or a sorted set as an object or as pairs, a number or a boolean for its text, and a score
 * in quotes.
 */
#ifndef KV_CLI_COLLECTION_TEXT_H
#define KV_CLI_COLLECTION_TEXT_H

#include "base/status.h"
#include "collection/builder.h"

/** No cluster stores a larger value. */
#define COLLECTION_SIZE_MAX (16u << 20)

/** Appends VALUE, whose TYPE is not VALUE_STRING. */
void collection_text_write(enum value_type type, struct slice value, struct buf *out);

/** Appends {"type":...,"value":...}, for where there is no other place for the type. */
void collection_text_describe(enum value_type type, struct slice value, struct buf *out);

/** Appends the value that TEXT stands for. KV_INVALID: it is malformed, empty or too large. */
enum kv_status collection_text_read(enum value_type type, struct slice text, struct buf *out, struct error *err);

/** Adds TEXT, as coll_json_write_counters wrote it, to the STREAM that was just read. KV_INVALID. */
enum kv_status collection_text_read_counters(struct slice text, struct buf *stream, struct error *err);

#endif
