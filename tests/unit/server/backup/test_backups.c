/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <dirent.h>
#include <ftw.h>
#include <pthread.h>
#include <sched.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/backup_dir.h"
#include "proto/codec.h"
#include "schema/stored.h"
#include "server/backup/backup_hold.h"
#include "server/backup/backups.h"
#include "storage/keyspace.h"
#include "storage/store_rocks.h"

struct fixture {
	char dir[64];
	struct store *store;
	struct commit_stats room;
	struct backups *backups;
	struct arena arena;
};

static pthread_t asker;
static _Atomic bool
	disk_hangs; /* for whoever removes a file, but for the one who asks, who would never come to end it */
static _Atomic unsigned removed_by_asker;

int __real_unlinkat(int directory, const char *name, int flags);
int __wrap_unlinkat(int directory, const char *name, int flags);

int __wrap_unlinkat(int directory, const char *name, int flags)
{
	if (pthread_equal(pthread_self(), asker))
		removed_by_asker++;
	else
		while (disk_hangs)
			sched_yield();
	return __real_unlinkat(directory, name, flags);
}

static void open_backups(struct fixture *f)
{
	f->backups = backups_new(&(struct backups_config){.data_dir = f->dir,
							  .node_name = "n1",
							  .version = "test",
							  .node = {.bytes = {1}},
							  .store = f->store,
							  .room = &f->room});
}

/** The smallest map there is: one node that has all. */
static void put_map(struct fixture *f)
{
	enum { PARTITIONS = 16 };
	static const node_id rows[PARTITIONS];
	uint64_t epochs[PARTITIONS];
	CLEANUP(buf_release) struct buf stored = BUF_INIT;
	const struct map_node node = {.uuid = {.bytes = {1}},
				      .state = NODE_NORMAL,
				      .name = slice_str("n1"),
				      .peer_address = slice_str("h:1"),
				      .client_address = slice_str("h:2")};
	for (size_t i = 0; i < PARTITIONS; i++)
		epochs[i] = 1;
	const struct map_desc map = {.cluster = {.bytes = {2}},
				     .epoch = 3,
				     .partitions = PARTITIONS,
				     .replicas = 1,
				     .node_count = 1,
				     .nodes = &node,
				     .rows = rows,
				     .config_epochs = epochs,
				     .voter_count = 1};
	assert_int_equal(codec_map_encode(&map, &stored), KV_OK);
	const struct store_op op = {.table = STORE_META, .key = slice_str(META_MAP), .value = buf_slice(&stored)};
	assert_int_equal(store_write(f->store, &op, 1, /* sync= */ true), KV_OK);
}

static int set_up(void **state)
{
	struct fixture *f = xcalloc(1, sizeof *f);
	struct error err;
	char path[80];
	*state = f;
	f->arena = ARENA_INIT(16 * BACKUPS_ARENA_MAX);
	snprintf(f->dir, sizeof f->dir, "/tmp/kvd-backups-XXXXXX");
	assert_non_null(mkdtemp(f->dir));
	snprintf(path, sizeof path, "%s/store", f->dir);
	const struct rocks_config config = {.path = path, .create_if_missing = true};
	assert_int_equal(store_rocks_open(&config, &f->store, &err), KV_OK);
	put_map(f);
	open_backups(f);
	return 0;
}

static int remove_entry(const char *path, const struct stat *about, int kind, struct FTW *at)
{
	return remove(path);
}

static int tear_down(void **state)
{
	struct fixture *f = *state;
	disk_hangs = false;
	backups_free(f->backups);
	store_close(f->store);
	arena_release(&f->arena);
	int failed = nftw(f->dir, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
	free(f);
	return failed;
}

static struct msg_backups ask(struct fixture *f, enum backup_work work, const char *name)
{
	struct msg_backups told;
	arena_reset(&f->arena);
	backups_ask(f->backups, &(struct msg_backup){.work = work, .name = slice_str(name), .began_ms = 7},
		    &f->arena, &told);
	return told;
}

static struct msg_backups await_end(struct fixture *f)
{
	struct msg_backups told;
	while ((told = ask(f, BACKUP_LIST, "")).working)
		sched_yield();
	return told;
}

/** Entries of DATA_DIR/backups, those of half-made ones included. */
static unsigned count_directories(struct fixture *f)
{
	char path[80];
	unsigned count = 0;
	snprintf(path, sizeof path, "%s/" BACKUPS_DIRECTORY, f->dir);
	DIR *directory = opendir(path);
	for (struct dirent *entry; directory && (entry = readdir(directory));)
		count += strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
	if (directory)
		closedir(directory);
	return count;
}

static void await_directories(struct fixture *f, unsigned count)
{
	while (count_directories(f) != count)
		sched_yield();
}

static void a_backup_is_made_checked_and_removed(void **state)
{
	struct fixture *f = *state;
	assert_int_equal(ask(f, BACKUP_CREATE, "one").status, KV_OK);
	struct msg_backups told = await_end(f);
	assert_int_equal(told.work_status, KV_OK);
	assert_int_equal(told.work, BACKUP_CREATE);
	assert_int_equal(told.count, 1);
	assert_slice_equal(told.entries[0].name, slice_str("one"));
	assert_int_equal(told.entries[0].began_ms, 7);
	assert_int_equal(told.entries[0].map_epoch, 3);
	assert_true(told.entries[0].size == told.size && told.size == told.size_done);
	assert_int_equal(ask(f, BACKUP_CREATE, "one").status, KV_REFUSED);
	assert_int_equal(ask(f, BACKUP_VERIFY, "one").status, KV_OK);
	assert_int_equal(await_end(f).work_status, KV_OK);
	told = ask(f, BACKUP_REMOVE, "one");
	assert_int_equal(told.status, KV_OK);
	assert_int_equal(told.count, 0);
	await_directories(f, 0);
	assert_int_equal(ask(f, BACKUP_REMOVE, "one").status, KV_NOT_FOUND);
	assert_int_equal(ask(f, BACKUP_VERIFY, "one").status, KV_NOT_FOUND);
}

static void who_removes_a_backup_does_not_wait_for_its_files(void **state)
{
	struct fixture *f = *state;
	assert_int_equal(ask(f, BACKUP_CREATE, "one").status, KV_OK);
	assert_int_equal(await_end(f).work_status, KV_OK);
	asker = pthread_self();
	removed_by_asker = 0;
	disk_hangs = true;
	assert_int_equal(ask(f, BACKUP_REMOVE, "one").status, KV_OK);
	assert_int_equal(removed_by_asker, 0);
	assert_int_equal(ask(f, BACKUP_LIST, "").count, 0);
	assert_int_equal(ask(f, BACKUP_CREATE, "one").status, KV_OK); /* begins once they are gone */
	disk_hangs = false;
	struct msg_backups told = await_end(f);
	assert_int_equal(told.work_status, KV_OK);
	assert_int_equal(told.count, 1);
	assert_int_equal(count_directories(f), 1);
}

static void of_a_backup_that_is_a_link_only_the_link_is_removed(void **state)
{
	struct fixture *f = *state;
	char path[96], target[96], file[128];
	assert_int_equal(ask(f, BACKUP_CREATE, "one").status, KV_OK);
	assert_int_equal(await_end(f).work_status, KV_OK);
	snprintf(path, sizeof path, "%s/" BACKUPS_DIRECTORY "/one", f->dir);
	snprintf(target, sizeof target, "%s/elsewhere", f->dir);
	snprintf(file, sizeof file, "%s/BACKUP", target);
	assert_int_equal(rename(path, target), 0);
	assert_int_equal(symlink(target, path), 0);
	assert_int_equal(ask(f, BACKUP_REMOVE, "one").status, KV_OK);
	await_directories(f, 0);
	assert_int_equal(access(file, F_OK), 0);
}

static void names_that_lead_elsewhere_are_refused(void **state)
{
	struct fixture *f = *state;
	assert_int_equal(ask(f, BACKUP_REMOVE, "../store").status, KV_INVALID);
	assert_int_equal(ask(f, BACKUP_CREATE, "..").status, KV_INVALID);
}

static void none_begins_on_a_disk_that_is_nearly_full(void **state)
{
	struct fixture *f = *state;
	atomic_store(&f->room.room_low, true);
	assert_int_equal(ask(f, BACKUP_CREATE, "one").status, KV_NO_SPACE);
	assert_int_equal(count_directories(f), 0);
}

static void what_a_stopped_node_had_half_made_is_gone_after_the_next_start(void **state)
{
	struct fixture *f = *state;
	for (unsigned round = 0; round < 5; round++) {
		assert_int_equal(ask(f, BACKUP_CREATE, "one").status, KV_OK);
		backups_free(f->backups); /* wherever it is */
		open_backups(f);
		struct msg_backups told = ask(f, BACKUP_LIST, "");
		assert_int_equal(count_directories(f), told.count);
		if (told.count > 0)
			assert_int_equal(ask(f, BACKUP_REMOVE, "one").status, KV_OK);
	}
}

static void take_checkpoint_under_hold(struct fixture *f)
{
	assert_int_equal(ask(f, BACKUP_FLUSH, "one").status, KV_OK);
	assert_int_equal(await_end(f).work_status, KV_OK);
	assert_int_equal(ask(f, BACKUP_HOLD, "one").status, KV_OK);
	assert_int_equal(ask(f, BACKUP_HOLD, "two").status, KV_REFUSED);
	assert_int_equal(ask(f, BACKUP_CHECKPOINT, "two").status, KV_REFUSED);
	assert_int_equal(ask(f, BACKUP_CHECKPOINT, "one").status, KV_OK);
	while (ask(f, BACKUP_LIST, "").size == 0)
		sched_yield();
	assert_int_equal(ask(f, BACKUP_RELEASE, "two").status, KV_REFUSED);
	assert_int_equal(ask(f, BACKUP_ABANDON, "two").status, KV_OK);
	assert_int_not_equal(backups_held_until_us(f->backups), 0);
	assert_int_equal(ask(f, BACKUP_LIST, "").count, 0);
}

static void a_part_under_a_hold_is_kept_only_if_it_is_released(void **state)
{
	struct fixture *f = *state;
	take_checkpoint_under_hold(f);
	assert_int_equal(ask(f, BACKUP_ABANDON, "one").status, KV_OK);
	assert_int_equal(backups_held_until_us(f->backups), 0);
	assert_int_equal(await_end(f).work_status, KV_REFUSED);
	assert_int_equal(count_directories(f), 0);

	take_checkpoint_under_hold(f);
	backups_free(f->backups);
	open_backups(f);
	assert_int_equal(ask(f, BACKUP_RELEASE, "one").status, KV_REFUSED);
	assert_int_equal(count_directories(f), 0);

	take_checkpoint_under_hold(f);
	assert_int_equal(ask(f, BACKUP_RELEASE, "one").status, KV_OK);
	assert_int_equal(backups_held_until_us(f->backups), 0);
	assert_int_equal(await_end(f).work_status, KV_OK);
	char path[96];
	struct backup_info info;
	snprintf(path, sizeof path, "%s/" BACKUPS_DIRECTORY "/one", f->dir);
	assert_int_equal(backup_dir_read(path, &info, NULL), KV_OK);
	assert_true(info.held);
}

static void a_hold_ends_by_itself(void **state)
{
	const struct msg_backup one = {.name = slice_str("one"), .began_ms = 7};
	const struct msg_backup again = {.name = one.name, .began_ms = 8};
	struct backup_hold hold = {0};
	assert_int_equal(backup_hold_take(&hold, &one, 1, NULL), KV_OK);
	assert_int_equal(backup_hold_check(&hold, &one, BACKUP_HOLD_US, NULL), KV_OK);
	assert_int_equal(backup_hold_check(&hold, &one, BACKUP_HOLD_US + 1, NULL), KV_REFUSED);
	assert_int_equal(backup_hold_take(&hold, &again, BACKUP_HOLD_US + 1, NULL), KV_OK);
	assert_int_equal(backup_hold_check(&hold, &one, BACKUP_HOLD_US + 2, NULL), KV_REFUSED);
}

int main(void)
{
#define WITH_STORE(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
	static const struct CMUnitTest tests[] = {
		WITH_STORE(a_backup_is_made_checked_and_removed),
		WITH_STORE(who_removes_a_backup_does_not_wait_for_its_files),
		WITH_STORE(of_a_backup_that_is_a_link_only_the_link_is_removed),
		WITH_STORE(a_part_under_a_hold_is_kept_only_if_it_is_released),
		cmocka_unit_test(a_hold_ends_by_itself),
		WITH_STORE(names_that_lead_elsewhere_are_refused),
		WITH_STORE(none_begins_on_a_disk_that_is_nearly_full),
		WITH_STORE(what_a_stopped_node_had_half_made_is_gone_after_the_next_start),
	};
	return test_run("backups", tests);
}
