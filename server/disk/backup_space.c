/* SPDX-License-Identifier: Apache-2.0 */
#include "server/disk/backup_space.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <sys/stat.h>

#include "base/clock.h"

enum { FILE_TIME_STEP_US = 20000 };

struct linked_file {
	uint64_t inode, size;
};

/** Appends a struct linked_file to OUT for each regular file in PATH that has at least LINKS_MIN links. False if PATH cannot be opened. */
static bool list_files(const char *path, nlink_t links_min, struct buf *out)
{
	DIR *directory = opendir(path);
	if (!directory)
		return false;

	for (const struct dirent *entry; (entry = readdir(directory));) {
		struct stat about;
		if (fstatat(dirfd(directory), entry->d_name, &about, AT_SYMLINK_NOFOLLOW) != 0)
			continue;
		const struct linked_file file = {.inode = about.st_ino, .size = (uint64_t)about.st_size};
		if (S_ISREG(about.st_mode) && about.st_nlink >= links_min)
			buf_append(out, &file, sizeof file);
	}
	closedir(directory);
	return true;
}

static int by_inode(const void *left, const void *right)
{
	const struct linked_file *a = left, *b = right;
	if (a->inode == b->inode)
		return 0;
	return a->inode < b->inode ? -1 : 1;
}

/** The size of the files in LIST, each counted once. Sorts LIST. */
static uint64_t distinct_size(struct buf *list)
{
	KV_ASSERT(list->size % sizeof(struct linked_file) == 0);
	struct linked_file *files = (void *)list->data;
	size_t count = list->size / sizeof *files;
	if (count == 0)
		return 0;

	qsort(files, count, sizeof *files, by_inode);
	uint64_t size = files[0].size;
	for (size_t i = 1; i < count; i++) {
		if (files[i].inode != files[i - 1].inode)
			size += files[i].size;
	}
	return size;
}

static void measure_store(struct backup_space *b)
{
	CLEANUP(buf_release) struct buf list = BUF_INIT;
	if (!list_files(buf_cstr(&b->store_path), /* links_min= */ 2, &list))
		return; /* a size of 0 would not be measured again */

	uint64_t shared_size = distinct_size(&list);
	atomic_store(&b->shared_size, shared_size);
	atomic_store(&b->own_size, b->total_size - MIN(b->total_size, shared_size));
}

static void measure_backups(struct backup_space *b)
{
	CLEANUP(buf_release) struct buf list = BUF_INIT, path = BUF_INIT;
	uint64_t count = 0;
	DIR *directory = opendir(buf_cstr(&b->backups_path));
	for (const struct dirent *entry; directory && (entry = readdir(directory));) {
		/* A name with a dot is no backup yet, or no more. */
		if (entry->d_name[0] == '.' || entry->d_type == DT_REG)
			continue;
		count++;

		/* A symbolic link may lead to another disk. */
		if (entry->d_type == DT_LNK)
			continue;
		buf_clear(&path);
		buf_printf(&path, "%s/%s", buf_cstr(&b->backups_path), entry->d_name);
		list_files(buf_cstr(&path), /* links_min= */ 1, &list);
	}
	if (directory)
		closedir(directory);

	b->total_size = distinct_size(&list);
	atomic_store(&b->count, count);
}

void backup_space_init(struct backup_space *b, const char *data_dir)
{
	*b = (struct backup_space){.listed.tv_nsec = -1}; /* unlike any time */
	buf_printf(&b->store_path, "%s/store", data_dir);
	buf_printf(&b->backups_path, "%s/backups", data_dir);
	backup_space_follow_backups(b);
}

void backup_space_release(struct backup_space *b)
{
	buf_release(&b->store_path);
	buf_release(&b->backups_path);
}

void backup_space_follow_backups(struct backup_space *b)
{
	struct stat about;
	struct timespec changed = {0};
	if (stat(buf_cstr(&b->backups_path), &about) == 0)
		changed = about.st_mtim;
	if (changed.tv_sec == b->listed.tv_sec && changed.tv_nsec == b->listed.tv_nsec)
		return;

	/* File times are coarse, so a second change soon after this one could get the same. */
	int64_t age_us =
		(int64_t)clock_wall_us() - (changed.tv_sec * (int64_t)USEC_PER_SEC + changed.tv_nsec / 1000);
	if (llabs(age_us) > FILE_TIME_STEP_US)
		b->listed = changed;

	measure_backups(b);
	measure_store(b);
}

void backup_space_follow_store(struct backup_space *b)
{
	if (atomic_load(&b->shared_size) > 0)
		measure_store(b);
}
