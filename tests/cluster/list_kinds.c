/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Sorts the rows of a stopped node's store by the table of schema/stored.h.
 *
 * usage: list_kinds DATA_DIR [NAME]      first stores a row NAME in the meta table
 *
 * Prints each kind with its number of rows and its health counter, separated by tabs. A row of no kind is printed to standard error, and
 * makes the exit code 1. So does an ordinary key that begins with the byte ff, as hidden keys do.
 */
#include <stdio.h>

#include "schema/stored.h"
#include "storage/keyspace.h"
#include "storage/store_rocks.h"

static enum stored_kind kind_of_record(struct slice bytes)
{
	struct keyspace_key key;
	if (!keyspace_data_parse(bytes, &key))
		return STORED_UNKNOWN;
	enum stored_kind kind = stored_kind_of_key(key.bucket, key.key);
	return kind == STORED_KEY && (key.bucket == TXN_BUCKET || key.key.data[0] == 0xff) ? STORED_UNKNOWN : kind;
}

static enum stored_kind kind_of(enum store_table table, struct slice bytes)
{
	struct keyspace_key key;
	switch (table) {
	case STORE_DATA:
		return kind_of_record(bytes);
	case STORE_META:
		return stored_kind_of_name(bytes);
	case STORE_TREE:
		if (bytes.size > JOURNAL_KEY_SHARED_SIZE && bytes.data[0] == KEYSPACE_JOURNAL)
			return STORED_TREE_JOURNAL;
		if (bytes.size > DUE_KEY_PREFIX_SIZE && bytes.data[0] == KEYSPACE_DUE)
			return STORED_DUE;
		if (bytes.size > INDEX_KEY_PREFIX_SIZE && bytes.data[0] == 0xff && bytes.data[1] <= 1)
			return STORED_INDEX;
		return keyspace_tree_parse(bytes, &key) ? STORED_TREE : STORED_UNKNOWN;
	case STORE_HINT:
		return keyspace_hint_parse(bytes, &key) ? STORED_HINT : STORED_UNKNOWN;
	case STORE_LEDGER:
		/* Losers have the same names. */
		return keyspace_data_parse(bytes, &key) ? STORED_LEDGER : STORED_UNKNOWN;
	default:
		return STORED_UNKNOWN;
	}
}

static enum kv_status count_rows(struct store *store, enum store_table table, size_t *counts)
{
	struct store_scan *scan;
	struct store_row row;
	enum kv_status status = store_scan_open(store, table, slice_of(NULL, 0), slice_of(NULL, 0), &scan);
	if (status != KV_OK)
		return status;
	while (store_scan_next(store, scan, &row, &status)) {
		enum stored_kind kind = kind_of(table, row.key);
		counts[kind]++;
		if (kind != STORED_UNKNOWN)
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
	if (argc < 2 || argc > 3)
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
	size_t counts[STORED_UNKNOWN + 1] = {0};
	for (enum store_table table = 0; table < STORE_TABLE_COUNT && status == KV_OK; table++)
		status = count_rows(store, table, counts);
	store_close(store);
	for (enum stored_kind kind = 0; kind < STORED_UNKNOWN; kind++) {
		const struct stored_rules *rules = stored_rules(kind);
		printf("%s\t%zu\t%s\n", rules->name, counts[kind], rules->health ? rules->health : "");
	}
	return status != KV_OK ? 2 : counts[STORED_UNKNOWN] > 0;
}
