/* SPDX-License-Identifier: Apache-2.0 */
/* The brake recovers from a moment in which no file of the store can be opened, as when descriptors run out. */
#include "tests/support/test.h"

#include <fcntl.h>
#include <ftw.h>
#include <unistd.h>

#include "server/disk/brake.h"
#include "server/sys/server_limits.h"
#include "storage/store_rocks.h"

enum { FLUSHES_MAX = 300 };

static char root[256];
static int root_fd;
static struct store *store;
static struct brake brake;

/** A store that shares a large, sparse file with a backup. */
static int set_up(void **state)
{
	const char *base = getenv("TMPDIR");
	snprintf(root, sizeof root, "%s/kvd-brake-XXXXXX", base ? base : "/tmp");
	assert_non_null(mkdtemp(root));
	root_fd = open(root, O_DIRECTORY | O_CLOEXEC);

	CLEANUP(buf_release) struct buf path = BUF_INIT;
	buf_printf(&path, "%s/store", root);
	const struct rocks_config config = {.path = buf_cstr(&path),
					    .write_buffer_size = 1 << 20,
					    .headroom = 4 << 20,
					    .changes = "fail_if_options_file_error=true", /* as in newer RocksDB */
					    .create_if_missing = true};
	assert_int_equal(store_rocks_open(&config, &store, &(struct error){0}), KV_OK);

	int fd = openat(root_fd, "store/shared", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	assert_int_equal(ftruncate(fd, DISK_RESERVE_MAX), 0);
	close(fd);
	assert_int_equal(linkat(root_fd, "store/shared", root_fd, "link", 0), 0);

	brake = (struct brake){0};
	backup_space_init(&brake.backups, root);
	return 0;
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *ftw) { return remove(path); }

static int tear_down(void **state)
{
	brake_release(&brake);
	store_close(store);
	close(root_fd);
	return nftw(root, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
}

static void move(const char *from, const char *to) { assert_int_equal(renameat(root_fd, from, root_fd, to), 0); }

/** Unless compactions are paused, a full first level is soon compacted. */
static bool compacts_by_itself(void)
{
	const struct store_op op = {.table = STORE_DATA, .key = slice_str("some key"), .value = slice_str("v")};
	for (uint64_t flushes = 1; flushes <= FLUSHES_MAX; flushes++) {
		assert_int_equal(store_write(store, &op, 1, /* sync= */ false), KV_OK);
		assert_true(rocks_space_flush(store));

		struct rocks_space space;
		rocks_space_measure(store, STORE_DATA, &space);
		if (space.first_files < flushes)
			return true;
	}
	return false;
}

static void a_pause_that_could_not_be_stored_ends_too(void **state)
{
	struct reclaim *reclaim = reclaim_new(store, /* fill_sample= */ NULL, /* owner= */ NULL);
	struct commit *commit = commit_new(store);
	commit_watch_room(commit, root);
	commit_keep_free(commit, UINT64_MAX / 2);

	move("store", "away");
	brake_look(&brake, store, commit, reclaim);
	move("away", "store");

	assert_int_equal(unlinkat(root_fd, "link", 0), 0);
	backup_space_follow_store(&brake.backups);
	brake_look(&brake, store, commit, reclaim);

	commit_free(commit);
	bool compacts = compacts_by_itself();
	reclaim_free(reclaim);
	assert_true(compacts);
}

static void a_failed_listing_does_not_hide_shared_files(void **state)
{
	move("store", "away");
	backup_space_follow_store(&brake.backups);
	move("away", "store");

	backup_space_follow_store(&brake.backups);
	assert_int_equal(brake.backups.shared_size, DISK_RESERVE_MAX);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_pause_that_could_not_be_stored_ends_too, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_failed_listing_does_not_hide_shared_files, set_up, tear_down),
	};
	return test_run("brake", tests);
}
