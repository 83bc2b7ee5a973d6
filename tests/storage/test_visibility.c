/* SPDX-License-Identifier: Apache-2.0 */
/* RocksDB shows a write only after its fsync. The test takes the place of fdatasync, and scans the store from inside it. */
#include "tests/support/test.h"

#include <ftw.h>
#include <limits.h>
#include <stdatomic.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "storage/store_rocks.h"

static char directory[PATH_MAX];
static struct store *_Atomic watched;
static _Atomic size_t rows_at_last_sync;

static size_t count_rows(struct store *s)
{
	struct store_scan *scan;
	struct store_row row;
	enum kv_status status = store_scan_open(s, STORE_DATA, (struct slice){0}, (struct slice){0}, &scan);
	KV_ASSERT(status == KV_OK);

	size_t count = 0;
	while (store_scan_next(s, scan, &row, &status))
		count++;
	store_scan_close(s, scan);
	return count;
}

static bool is_log(int fd)
{
	char link[PATH_MAX], path[PATH_MAX] = "";
	snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
	return readlink(link, path, sizeof path - 1) > 0 && strstr(strrchr(path, '/'), ".log");
}

__attribute__((visibility("default"))) int fdatasync(int fildes)
{
	struct store *s = watched;
	if (s && is_log(fildes))
		rows_at_last_sync = count_rows(s);
	return (int)syscall(SYS_fdatasync, fildes);
}

static int remove_entry(const char *name, const struct stat *about, int kind, struct FTW *at)
{
	return remove(name);
}

static struct store_op put_of(const char *key)
{
	return (struct store_op){.table = STORE_DATA, .key = slice_str(key), .value = slice_str("v")};
}

static void a_scan_sees_no_write_before_its_sync(void **state)
{
	const char *base = getenv("TMPDIR");
	snprintf(directory, sizeof directory, "%s/kvd-visibility-XXXXXX", base ? base : "/tmp");
	assert_non_null(mkdtemp(directory));
	const struct rocks_config config = {.path = directory, .cache_size = 4 << 20, .create_if_missing = true};
	struct store *s;
	assert_int_equal(store_rocks_open(&config, &s, NULL), KV_OK);

	const struct store_op ops[] = {put_of("a"), put_of("b")};
	assert_int_equal(store_write(s, &ops[0], 1, /* sync= */ true), KV_OK);
	assert_int_equal(count_rows(s), 1);
	watched = s;

	assert_int_equal(store_write(s, &ops[1], 1, /* sync= */ true), KV_OK);
	assert_int_equal(rows_at_last_sync, 1);
	assert_int_equal(count_rows(s), 2);

	watched = NULL;
	store_close(s);
	assert_int_equal(nftw(directory, remove_entry, 4, FTW_DEPTH | FTW_PHYS), 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {cmocka_unit_test(a_scan_sees_no_write_before_its_sync)};
	return test_run("visibility", tests);
}
