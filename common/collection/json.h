/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A collection as JSON, as kvctl shows it and as exports hold it. cli/text/collection_text.h reads it back.
 *
 *   hash        {"field":"value"}, or [["field","value"]] if a field is not text or expires. Its time in ms then follows the value
 *   set, list   ["member"]
 *   sorted set  [["member",1.5]]; an infinite score is "inf" or "-inf"
 *   stream      [["1-0",["field","value"]]]; a last entry without fields keeps the ID of one that was removed.
 *               Each control item of its consumer groups follows as an object, with the fields that stream_control.h names
 *
 * Bytes that are not UTF-8 stand as {"b64":"..."} in place of a string. Nothing is lost: a score has the digits that it needs.
 */
#ifndef KV_COLLECTION_JSON_H
#define KV_COLLECTION_JSON_H

#include "base/jsonw.h"
#include "collection/type.h"

/** Writes VALUE, whose TYPE is not VALUE_STRING. One of an unknown type is written as its bytes. */
void coll_json_write(struct jsonw *w, const char *name, enum value_type type, struct slice value);

/** Writes the trailer of a stream (stream_control.h), if VALUE has one. It stands apart, so that the array holds only entries. */
void coll_json_write_counters(struct jsonw *w, const char *name, enum value_type type, struct slice value);

/** Writes one member or value. */
void coll_json_write_bytes(struct jsonw *w, const char *name, struct slice bytes);

#endif
