/* SPDX-License-Identifier: Apache-2.0 */
/**
 * JSON as kvctl writes it: field names are stable, and bytes that are not UTF-8 stand as base64 under NAME_b64.
 * The setters take the object as given and abort if memory ends.
 */
#ifndef KV_CLI_JSON_H
#define KV_CLI_JSON_H

#include <jansson.h>
#include <kv/types.h>

#include "base/slice.h"
#include "base/status.h"

/**
 * The most values that json_parse builds. Each takes up to 300 bytes of memory, for 3 bytes of text that gzip shrinks another
 * thousandfold. Any JSON of 1 MiB has fewer.
 */
#define JSON_VALUES_MAX 1000000u

/** CLEANUP helper. */
void json_release(json_t **json);

/**
 * Parses a user's TEXT. Integers become reals, which do not overflow at 64 bits, so take numbers from the text
 * (cli/text/json_text.h). The caller owns *RET. KV_TOO_LARGE: it has more than JSON_VALUES_MAX values. KV_INVALID: it is not
 * JSON, and *RET_WHY says why.
 */
enum kv_status json_parse(struct slice text, json_t **ret, json_error_t *ret_why);

void json_set_bytes(json_t *object, const char *name, struct slice bytes);
void json_set_text(json_t *object, const char *name, const char *text);
void json_set_bool(json_t *object, const char *name, bool value);

/** A NUMBER that a double would round also stands as a string, under NAME_str. */
void json_set_number(json_t *object, const char *name, uint64_t number);

/** For a field that uses all 64 bits, such as a fencing token: NAME_str is there whatever the NUMBER. */
void json_set_wide(json_t *object, const char *name, uint64_t number);
void json_set_wide_signed(json_t *object, const char *name, int64_t number);

/**
 * A key's value: the bytes of a string, or a collection (collection/json.h) with its type under TYPE_NAME. One whose value was left
 * out has "too_large" in place of NAME.
 */
void json_set_value(json_t *object, const char *name, const char *type_name, enum kv_type type, struct slice value);

/** Takes VALUE over. */
void json_set(json_t *object, const char *name, json_t *value);

#endif
