/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/backup_dir.h"
#include "base/hash.h"

static char dir[64];
static int reads_left = -1; /* of directories, before the disk fails; -1: it does not */

struct dirent *__real_readdir64(DIR *directory);
struct dirent *__wrap_readdir64(DIR *directory);

struct dirent *__wrap_readdir64(DIR *directory)
{
	if (reads_left != 0) {
		reads_left -= reads_left > 0;
		return __real_readdir64(directory);
	}
	errno = EIO;
	return NULL;
}

static void path_of(char ret[static 128], const char *name) { snprintf(ret, 128, "%s/%s", dir, name); }

static void write_file(const char *name, const char *text)
{
	char path[128];
	path_of(path, name);
	FILE *file = fopen(path, "w");
	assert_non_null(file);
	assert_int_equal(fwrite(text, 1, strlen(text), file), strlen(text));
	assert_int_equal(fclose(file), 0);
}

static int set_up(void **state)
{
	snprintf(dir, sizeof dir, "/tmp/kvd-backup-XXXXXX");
	return mkdtemp(dir) ? 0 : -1;
}

static int remove_entry(const char *path, const struct stat *about, int kind, struct FTW *at)
{
	return remove(path);
}

static int tear_down(void **state) { return nftw(dir, remove_entry, 16, FTW_DEPTH | FTW_PHYS); }

static const struct backup_info some_info = {
	.name = "nightly",
	.began_ms = 1234567890123,
	.cluster = {.bytes = {1, 2, 3}},
	.node = {.bytes = {4, 5, 6}},
	.node_name = "n 1",
	.version = "0.1.0",
	.map_epoch = 77,
};

static struct backup_info seal(void)
{
	struct backup_info info = some_info;
	struct error err = {0};
	write_file("000001.sst", "table");
	write_file("CURRENT", "");
	if (backup_dir_seal(dir, &info, NULL, &err) != KV_OK)
		fail_msg("%s", err.message);
	return info;
}

static void what_was_sealed_is_read_and_checks_out(void **state)
{
	struct backup_info sealed = seal(), read;
	assert_int_equal(sealed.size, 5);
	assert_int_equal(sealed.files, 2);
	assert_int_equal(backup_dir_read(dir, &read, NULL), KV_OK);
	assert_memory_equal(&read, &sealed, sizeof read);
	assert_int_equal(backup_dir_check(dir, NULL, NULL), KV_OK);
}

static void assert_damaged(const char *named)
{
	struct error err = {0};
	assert_int_equal(backup_dir_check(dir, NULL, &err), KV_CORRUPT);
	if (!strstr(err.message, named))
		fail_msg("\"%s\" does not name %s", err.message, named);
}

static void the_damaged_file_is_named(void **state)
{
	char path[128];
	seal();
	write_file("000001.sst", "tabla");
	assert_damaged("000001.sst is damaged: its bytes");
	write_file("000001.sst", "tab");
	assert_damaged("000001.sst is damaged: it has 3 bytes, not 5");
	path_of(path, "000001.sst");
	assert_int_equal(unlink(path), 0);
	assert_damaged("000001.sst is missing");
}

/** How many of the first PAGES pages of FD the kernel has in memory. */
static size_t count_cached(int fd, size_t pages)
{
	unsigned char in_memory[64];
	size_t size = pages * (size_t)sysconf(_SC_PAGESIZE), count = 0;
	void *map = mmap(NULL, size, PROT_READ, MAP_SHARED, fd, 0);
	assert_true(map != MAP_FAILED && pages <= sizeof in_memory);
	assert_int_equal(mincore(map, size, in_memory), 0);
	for (size_t i = 0; i < pages; i++)
		count += in_memory[i] & 1;
	munmap(map, size);
	return count;
}

static void files_are_read_from_the_disk_where_that_can_be(void **state)
{
	enum { PAGES = 64 };
	char path[128];
	struct backup_info info = some_info;
	size_t size = PAGES * (size_t)sysconf(_SC_PAGESIZE) + 5; /* its end is read through the cache */
	char *text = xcalloc(1, size + 1);
	memset(text, 'x', size);
	write_file("000001.sst", text);
	path_of(path, "000001.sst");
	int fd = open(path, O_RDONLY);
	assert_int_equal(fsync(fd), 0);
	assert_int_equal(posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED), 0);
	bool can_be = count_cached(fd, PAGES) == 0 && fcntl(fd, F_SETFL, O_DIRECT) == 0;
	assert_int_equal(backup_dir_seal(dir, &info, NULL, NULL), KV_OK);
	assert_int_equal(info.size, size);
	assert_int_equal(backup_dir_check(dir, NULL, NULL), KV_OK);
	if (can_be)
		assert_int_equal(count_cached(fd, PAGES), 0);
	close(fd);
	text[size - 1] = 'y';
	write_file("000001.sst", text);
	assert_damaged("000001.sst is damaged: its bytes");
	free(text);
}

static void a_file_that_is_not_listed_is_named(void **state)
{
	static const char *const names[] = {"000016.log", ".000001.sst.aX3b"};
	char path[128];
	seal();
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		write_file(names[i], "of another backup");
		assert_damaged(names[i]);
		path_of(path, names[i]);
		assert_int_equal(unlink(path), 0);
	}
	assert_int_equal(backup_dir_check(dir, NULL, NULL), KV_OK);
}

static void a_damaged_list_is_noticed_wherever_the_damage_is(void **state)
{
	char path[128], text[1024];
	seal();
	path_of(path, BACKUP_FILE);
	int fd = open(path, O_RDWR);
	ssize_t size = read(fd, text, sizeof text);
	assert_in_range(size, 100, sizeof text - 1);
	for (ssize_t i = 0; i < size; i++) {
		char changed = (char)(text[i] ^ 1);
		assert_int_equal(pwrite(fd, &changed, 1, i), 1);
		assert_damaged(BACKUP_FILE);
		assert_int_equal(pwrite(fd, &text[i], 1, i), 1);
	}
	assert_int_equal(backup_dir_check(dir, NULL, NULL), KV_OK);
	assert_int_equal(ftruncate(fd, size - 1), 0);
	assert_damaged(BACKUP_FILE);
	close(fd);
}

static bool stop(void *arg, size_t size)
{
	*(size_t *)arg += size;
	return false;
}

static void sealing_can_be_stopped_and_leaves_no_list(void **state)
{
	size_t seen = 0;
	struct backup_info info = some_info;
	write_file("000001.sst", "table");
	const struct backup_watch watch = {.read = stop, .arg = &seen};
	assert_int_equal(backup_dir_seal(dir, &info, &watch, NULL), KV_CLOSED);
	assert_int_equal(seen, 5);
	assert_int_equal(backup_dir_read(dir, &info, NULL), KV_NOT_FOUND);
}

static void a_directory_that_cannot_be_read_to_its_end_is_not_sealed(void **state)
{
	struct backup_info info = some_info;
	struct error err = {0};
	write_file("000001.sst", "table");
	for (int reads = 0; reads < 3; reads++) {
		reads_left = reads;
		enum kv_status status = backup_dir_seal(dir, &info, NULL, &err);
		reads_left = -1;
		assert_int_equal(status, KV_IO);
		assert_int_equal(backup_dir_read(dir, &info, NULL), KV_NOT_FOUND);
	}
}

static void no_node_may_run_on_a_backup(void **state)
{
	struct error err;
	char parent[128];
	assert_int_equal(backup_dir_refuse(dir, &err), KV_OK);
	path_of(parent, "store");
	assert_int_equal(mkdir(parent, 0700), 0);
	write_file("store/" BACKUP_FILE, "");
	assert_int_equal(backup_dir_refuse(dir, &err), KV_IDENTITY);
	assert_non_null(strstr(err.message, "kvctl backup restore"));
	write_file(BACKUP_FILE, "");
	assert_int_equal(backup_dir_refuse(dir, &err), KV_IDENTITY);
}

static void names_are_safe_as_names_of_directories(void **state)
{
	static const char *const good[] = {"a", "nightly-2026-01-02", "A_b.c"};
	static const char *const bad[] = {"", ".", "..", ".hidden", "a/b", "a b", "\xC3\xBC", "a\n"};
	char name[BACKUP_TEXT_MAX + 1] = {0};
	for (size_t i = 0; i < ARRAY_SIZE(good); i++)
		assert_true(backup_name_is_good(slice_str(good[i])));
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
		assert_false(backup_name_is_good(slice_str(bad[i])));
	memset(name, 'x', 64);
	assert_true(backup_name_is_good(slice_str(name)));
	name[64] = 'x';
	assert_false(backup_name_is_good(slice_str(name)));
}

static enum kv_status read_format(int format, struct backup_info *ret)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	struct backup_file *files = NULL;
	buf_printf(&text,
		   "kvd-backup %d\nname nightly\nbegan_ms 12\ncluster 01020300-0000-0000-0000-000000000000\n"
		   "node 04050600-0000-0000-0000-000000000000\nnode_name n1\nmap_epoch 77\nkvd 0.1.0\n"
		   "file 000001.sst 5 8f3a0c55d2e1b794\n",
		   format);
	buf_printf(&text, "sum %016llx\n", (unsigned long long)hash64(buf_slice(&text)));
	enum kv_status status = backup_list_read(&text, ret, &files);
	free(files);
	return status;
}

static void the_lists_of_all_releases_are_read_and_a_later_one_is_refused(void **state)
{
	struct backup_info info;
	for (int format = 1; format <= 9; format++) {
		assert_int_equal(read_format(format, &info), KV_OK);
		assert_int_equal(info.has_level_13, format == 9);
		assert_string_equal(info.name, "nightly");
		assert_memory_equal(&info.cluster, &some_info.cluster, sizeof info.cluster);
		assert_true(info.map_epoch == 77 && info.files == 1 && info.size == 5);
	}
	assert_int_equal(read_format(10, &info), KV_VERSION);
}

int main(void)
{
#define IN_DIRECTORY(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
	static const struct CMUnitTest tests[] = {
		IN_DIRECTORY(what_was_sealed_is_read_and_checks_out),
		IN_DIRECTORY(the_damaged_file_is_named),
		IN_DIRECTORY(files_are_read_from_the_disk_where_that_can_be),
		IN_DIRECTORY(a_file_that_is_not_listed_is_named),
		IN_DIRECTORY(a_damaged_list_is_noticed_wherever_the_damage_is),
		IN_DIRECTORY(sealing_can_be_stopped_and_leaves_no_list),
		IN_DIRECTORY(a_directory_that_cannot_be_read_to_its_end_is_not_sealed),
		IN_DIRECTORY(no_node_may_run_on_a_backup),
		cmocka_unit_test(the_lists_of_all_releases_are_read_and_a_later_one_is_refused),
		cmocka_unit_test(names_are_safe_as_names_of_directories),
	};
	return test_run("backup_dir", tests);
}
