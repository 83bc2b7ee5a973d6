/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Sorts the rows of a stopped node's store by the table of schema/stored.h.
 *
 * usage: list_kinds DATA_DIR [NAME]                         first stores a row NAME in the meta table
 *        list_kinds DATA_DIR ENDED_MS SHARDS [DROPPED...]   see tests/support/live_rows.h
 *
 * Prints each kind with its number of rows, how many of them a store at rest must not have, and its health counter, separated by tabs.
 * A row of no kind is printed to standard error, and makes the exit code 1.
 */
#include <stdio.h>

#include "storage/store_rocks.h"
#include "tests/support/live_rows.h"

enum { DROPPED_AT = 4, DROPPED_MAX = 16 };

static enum kv_status count_rows(struct store *store, enum store_table table, struct live_rows *counts)
{
	struct store_scan *scan;
	struct store_row row;
	enum kv_status status = store_scan_open(store, table, slice_of(NULL, 0), slice_of(NULL, 0), &scan);
	if (status != KV_OK)
		return status;
	while (store_scan_next(store, scan, &row, &status)) {
		if (live_rows_add(counts, table, row) != STORED_UNKNOWN)
			continue;
		fprintf(stderr, "schema/stored.h lacks this row of table %d: ", (int)table);
		fwrite(row.key.data, 1, row.key.size, stderr);
		fputc('\n', stderr);
	}
	store_scan_close(store, scan);
	return status;
}

int main(int argc, char **argv)
{
	if (argc < 2 || argc > DROPPED_AT + DROPPED_MAX)
		return 2;
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	struct store *store;
	struct error err;
	buf_printf(&path, "%s/store", argv[1]);
	if (store_rocks_open(&(struct rocks_config){.path = buf_cstr(&path)}, &store, &err) != KV_OK) {
		fprintf(stderr, "%s: %s\n", buf_cstr(&path), err.message);
		return 2;
	}
	enum kv_status status = KV_OK;
	if (argc == 3) {
		const struct store_op op = {
			.table = STORE_META, .key = slice_str(argv[2]), .value = slice_str("1")};
		status = store_write(store, &op, 1, /* sync= */ false);
	}

	uint32_t dropped[DROPPED_MAX];
	struct live_rows counts = {.dropped = dropped};
	if (argc >= DROPPED_AT) {
		counts.ended_ms = strtoull(argv[2], NULL, 10);
		counts.shards = (uint32_t)strtoul(argv[3], NULL, 10);
	}
	for (int i = DROPPED_AT; i < argc; i++)
		dropped[counts.dropped_count++] = (uint32_t)strtoul(argv[i], NULL, 10);

	for (enum store_table table = 0; table < STORE_TABLE_COUNT && status == KV_OK; table++)
		status = count_rows(store, table, &counts);
	store_close(store);
	for (enum stored_kind kind = 0; kind < STORED_UNKNOWN; kind++) {
		const struct stored_rules *rules = stored_rules(kind);
		printf("%s\t%zu\t%zu\t%s\n", rules->name, (size_t)counts.rows[kind],
		       (size_t)live_rows_excess(&counts, kind), rules->health ? rules->health : "");
	}
	return status != KV_OK ? 2 : counts.rows[STORED_UNKNOWN] > 0;
}
