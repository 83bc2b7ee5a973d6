/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Rows in JSON: one object a line, an array of objects, one object that maps keys to values, or the output of
 * `etcdctl get -w json`. An object is a row of cli/text/rows.h, an entry of etcd or an entry of Consul; its fields show which. With
 * chosen columns it is a record, of which one field is the key.
 *
 * A document may be larger than memory, so it is cut into rows by matching brackets (cli/text/json_text.h), and jansson parses
 * each row. Numbers and nested documents are stored as they were written.
 */
#ifndef KV_CLI_ROWS_JSON_H
#define KV_CLI_ROWS_JSON_H

#include "cli/text/rows_input.h"

enum rows_json_layout {
	LAYOUT_LINES,  /* a row on each line; reading resumes after a line that is not JSON */
	LAYOUT_VALUES, /* arrays of rows, or rows that span lines */
	LAYOUT_MAP,
	LAYOUT_ETCD,
};

enum rows_json_origin { FROM_KVD, FROM_ETCD, FROM_CONSUL };

/** Owns nothing. */
struct rows_json {
	enum rows_json_layout layout;       /* read-only */
	enum rows_json_origin origin;       /* read-only: FROM_KVD until a row comes from elsewhere */
	const struct rows_options *options; /* private, and the next */
	bool in_object, in_array, needs_comma, map_ended;
};

/** True if the text of INPUT, of which nothing has been taken, begins like JSON and not like TSV with a bracket in a key. */
bool rows_json_recognize(const struct rows_input *input);

/** True if its first line shows that the layout is LAYOUT_LINES, whatever follows. */
bool rows_json_begins_with_row(const struct rows_input *input);

/** Finds the layout in the sample. FORMAT is ROWS_JSON, ROWS_JSONL (which is never taken for a map) or ROWS_MAP. OPTIONS are borrowed. */
void rows_json_init(struct rows_json *json, const struct rows_input *input, enum rows_format format,
		    const struct rows_options *options);

/** Fills ROW, which is empty. Results as for rows_read. */
enum kv_status rows_json_read(struct rows_json *json, struct rows_input *input, struct row *row, struct error *err);

#endif
