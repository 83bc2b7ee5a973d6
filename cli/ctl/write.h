/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What commands that write have in common: where the value comes from, and how the result is told.
 */
#ifndef KV_CLI_WRITE_H
#define KV_CLI_WRITE_H

#include <jansson.h>

#include "cli/ctl/ctl.h"
#include "cli/ctl/output.h"

/** Sets "NAME" to the version's text. */
void json_set_version(json_t *row, const char *name, struct kv_version version);

/** The NUMBER that a write has returned: the "size" after an append, or the "value" of a counter, which has 64 bits. */
void json_set_result(json_t *row, const char *name, int64_t number);

/**
 * The value of a write: the operand INDEX, or the file of --file, or standard input for "-". BYTES holds what was read. False, with
 * the exit code, after a mistake or error, which it has told.
 */
MUST_USE bool write_value(struct ctl *ctl, int index, struct buf *bytes, struct slice *ret_value,
			  int *ret_exit_code);

/** Columns of write_row; without the number, which is called "value" or "size". */
extern const struct output_column write_columns[3];

/**
 * What became of a write of KEY, as a row: version, or what is there instead, or the id of what is in doubt. NUMBER (NULL: none) is
 * the field for the item's number.
 */
json_t *write_row(struct ctl *ctl, struct slice key, const char *number, const struct kv_error *err,
		  const struct kv_item *item);

/** Tells an error of a write to KEY on standard error, with what can be done about it. Gives the exit code. */
int write_fail(const struct ctl *ctl, const char *key, const struct kv_error *err, const struct kv_item *item);

/** Tells one write's result, and gives the exit code. With NUMBER the raw text is the number alone, not the version. */
int write_finish(struct ctl *ctl, const char *key, const char *number, const struct kv_error *err,
		 const struct kv_item *item);

/**
 * These two surround a write that counts twice if the user repeats it. Between them, the first Ctrl-C waits for the result. The second
 * function gives the exit code in place of CODE, and says that the write was applied if that code will not.
 */
void write_begin_once(void);
int write_end_once(const struct ctl *ctl, const struct kv_error *err, int code);

static inline bool write_is_held(const struct kv_item *item) { return item->receipt && item->receipt->held; }

/** Says that COUNT writes are held, unless that is 0. */
void write_say_held(const struct ctl *ctl, uint64_t count);

/** Warns of flags that the bucket has overruled in the write that returned ITEM. */
void write_warn_of_choices(const struct ctl *ctl, const struct kv_item *item);

/** receipt_say, and the request ID if ITEM is that of a write. KEY is empty for a transaction. */
void write_say_receipt(struct ctl *ctl, const char *key, const struct kv_item *item);

#endif
