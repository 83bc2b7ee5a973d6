/* SPDX-License-Identifier: Apache-2.0 */
/* The conformance suite on an encrypted store, and what only such a store does. */
#include "tests/support/test.h"

#include <ftw.h>

#include "storage/rocks_convert.h"
#include "storage/rocks_inside.h"
#include "tests/storage/conformance.h"

enum { PATH_SIZE = 256, BATCHES = 300 };

#define SECRET "a secret value"

static const struct master_keys keys = {.count = 1, .keys = {{{1}}}};
static char parent[PATH_SIZE], path[2 * PATH_SIZE];

static struct rocks_config config_with(const struct master_keys *given)
{
	return (struct rocks_config){.path = path, .cache_size = 4 << 20, .create_if_missing = true, .keys = given};
}

static struct store *open_with(const struct master_keys *given)
{
	struct rocks_config config = config_with(given);
	struct store *s = NULL;
	struct error err;
	if (store_rocks_open(&config, &s, &err) != KV_OK)
		fail_msg("%s", err.message);
	return s;
}

static struct store *create_with(const struct master_keys *given)
{
	const char *base = getenv("TMPDIR");
	snprintf(parent, sizeof parent, "%s/kvd-encrypted-XXXXXX", base ? base : "/tmp");
	assert_non_null(mkdtemp(parent));
	snprintf(path, sizeof path, "%s/store", parent);
	return open_with(given);
}

static struct store *open_empty(void) { return create_with(&keys); }

static struct store *reopen(struct store *s)
{
	store_close(s);
	return open_with(&keys);
}

static int remove_entry(const char *name, const struct stat *about, int kind, struct FTW *at)
{
	return remove(name);
}

static void discard(struct store *s)
{
	store_close(s);
	assert_int_equal(nftw(parent, remove_entry, 4, FTW_DEPTH | FTW_PHYS), 0);
}

static int has_secret(const char *name, const struct stat *about, int kind, struct FTW *at)
{
	if (kind != FTW_F)
		return 0;
	CLEANUP(free_ptr) char *bytes = xmalloc((size_t)about->st_size + 1);
	FILE *file = fopen(name, "rb");
	assert_non_null(file);
	size_t size = fread(bytes, 1, (size_t)about->st_size, file);
	fclose(file);
	return memmem(bytes, size, SECRET, strlen(SECRET)) != NULL;
}

static bool secret_is_on_disk(void) { return nftw(parent, has_secret, 4, FTW_PHYS) == 1; }

static void put_secret(struct store *s, enum store_table table)
{
	const struct store_op op = {.table = table, .key = slice_str("k"), .value = slice_str(SECRET)};
	assert_int_equal(store_write(s, &op, 1, /* sync= */ true), KV_OK);
}

static void no_table_shows_a_value_in_its_log_or_its_files(void **state)
{
	for (size_t table = 0; table < STORE_TABLE_COUNT; table++) {
		struct store *s = create_with(NULL);
		put_secret(s, (enum store_table)table);
		store_close(s);
		assert_true(secret_is_on_disk());
		struct rocks_config config = config_with(&keys);
		struct rocks_conversion done;
		assert_int_equal(rocks_convert(&config, /* encrypt= */ true, &done, NULL), KV_OK);
		assert_int_equal(done.rows, 1);
		assert_false(secret_is_on_disk());
		s = open_with(&keys);
		put_secret(s, (enum store_table)table);
		store_close(s);
		assert_false(secret_is_on_disk());
		discard(NULL);
	}
}

static void conversion_keeps_every_row_in_both_directions(void **state)
{
	struct store *s = create_with(NULL);
	for (uint32_t i = 1; i <= BATCHES; i++)
		assert_int_equal(numbered_write(s, i, /* sync= */ false), KV_OK);
	struct rocks_config config = config_with(&keys);
	struct rocks_conversion done;
	assert_int_equal(rocks_convert(&config, /* encrypt= */ true, &done, NULL), KV_REFUSED);
	for (int step = 0; step < 4; step++) {
		bool encrypt = step < 2;
		store_close(s);
		assert_int_equal(rocks_convert(&config, encrypt, &done, NULL), KV_OK);
		assert_int_equal(done.changed, step % 2 == 0);
		s = open_with(encrypt ? &keys : NULL);
		assert_int_equal(numbered_check(s, BATCHES, BATCHES), BATCHES);
	}
	discard(s);
}

/** Copies the stored bytes of the data row "k" to another row, below the encryption. */
static void misplace(struct store *s, enum store_table table, struct slice key)
{
	struct store_rocks *r = store_rocks_of(s);
	struct cipher *cipher = TAKE_PTR(r->cipher);
	CLEANUP(buf_release) struct buf sealed = BUF_INIT;
	assert_int_equal(store_get(s, STORE_DATA, slice_str("k"), /* cache_only= */ false, &sealed), KV_OK);
	const struct store_op op = {.table = table, .key = key, .value = buf_slice(&sealed)};
	assert_int_equal(store_write(s, &op, 1, /* sync= */ true), KV_OK);
	r->cipher = cipher;
}

static void a_value_under_another_key_or_table_is_corrupt(void **state)
{
	CLEANUP(buf_release) struct buf got = BUF_INIT;
	struct store *s = open_empty();
	struct store_scan *scan;
	struct store_row row;
	struct error why;
	enum kv_status status;
	put_secret(s, STORE_DATA);
	misplace(s, STORE_DATA, slice_str("other"));
	misplace(s, STORE_LEDGER, slice_str("k"));
	assert_int_equal(store_look(s, STORE_DATA, slice_str("other"), &got), KV_CORRUPT);
	assert_false(store_rocks_failure(s, &why));
	assert_int_equal(store_get(s, STORE_DATA, slice_str("other"), /* cache_only= */ false, &got), KV_CORRUPT);
	assert_int_equal(got.size, 0);
	assert_true(store_rocks_failure(s, &why));
	assert_non_null(strstr(why.message, "authentication"));
	s = reopen(s);
	assert_int_equal(store_scan_open(s, STORE_LEDGER, (struct slice){0}, (struct slice){0}, &scan), KV_OK);
	assert_false(store_scan_next(s, scan, &row, &status));
	assert_int_equal(status, KV_CORRUPT);
	store_scan_close(s, scan);
	discard(s);
}

int main(void)
{
	static const struct conformance_engine engine = {
		.name = "encrypted", .open_empty = open_empty, .reopen = reopen, .discard = discard};
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_table_shows_a_value_in_its_log_or_its_files),
		cmocka_unit_test(conversion_keeps_every_row_in_both_directions),
		cmocka_unit_test(a_value_under_another_key_or_table_is_corrupt),
	};
	return conformance_run(&engine, tests, ARRAY_SIZE(tests));
}
