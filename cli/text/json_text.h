/* SPDX-License-Identifier: Apache-2.0 */
/**
 * JSON as it was written. A parser gives numbers back as others write them (0.1 as 0.10000000000000001) and strings with other
 * escapes; whoever stores a document wants the one that he gave.
 *
 * These functions only find where values begin and end. They are safe on any bytes and validate nothing.
 */
#ifndef KV_CLI_JSON_TEXT_H
#define KV_CLI_JSON_TEXT_H

#include "base/buf.h"

/** The search for the end of one value, in a text that may arrive in pieces. Starts zeroed. */
struct json_text_scan {
	size_t size;             /* of the value so far */
	size_t depth;            /* private */
	bool in_string, escaped; /* private */
};

/** Continues the search in TEXT, which begins with the value. False if the value may go on after TEXT. */
bool json_text_scan(struct json_text_scan *scan, struct slice text);

/** TEXT without leading white space. */
struct slice json_text_trim(struct slice text);

/**
 * Cuts the next member off REST, which begins at the opening brace of an object or after a member. RET_NAME is without its
 * quotes. False if there is none.
 */
MUST_USE bool json_text_next_member(struct slice *rest, struct slice *ret_name, struct slice *ret_value);

/** The number of values in TEXT at all depths, itself included. An empty array or object counts twice. */
size_t json_text_count(struct slice text);

/** Appends VALUE without white space between its tokens. */
void json_text_compact(struct slice value, struct buf *out);

#endif
