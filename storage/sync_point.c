/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/sync_point.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/hash.h"
#include "storage/rocks_dir.h"
#include "storage/wal_check.h"

enum { FORMAT = 1, FIELDS = 7, SUMMED_SIZE = 8 * FIELDS, STORED_SIZE = SUMMED_SIZE + 8 };

_Static_assert(STORED_SIZE <= WAL_SECTOR_SIZE, "the sync point is overwritten in place, so it must not be torn");

static uint64_t this_boot(void)
{
	char id[64];
	int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return 0;
	ssize_t size = read(fd, id, sizeof id);
	close(fd);
	return size > 0 ? hash64(slice_of(id, (size_t)size)) : 0;
}

bool sync_point_read(int directory, struct sync_point *ret)
{
	uint8_t stored[STORED_SIZE];
	int fd = openat(directory, SYNC_POINT_FILE, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return false;
	ssize_t size = read(fd, stored, sizeof stored);
	close(fd);
	if (size != STORED_SIZE || hash64(slice_of(stored, SUMMED_SIZE)) != load_le64(stored + SUMMED_SIZE))
		return false;
	struct reader in = reader_of(slice_of(stored, SUMMED_SIZE));
	if (reader_le64(&in) != FORMAT)
		return false;
	ret->sequence = reader_le64(&in);
	ret->manifest = reader_le64(&in);
	ret->manifest_size = reader_le64(&in);
	ret->first_log = reader_le64(&in);
	ret->boot = reader_le64(&in);
	ret->closed = reader_le64(&in) != 0;
	return true;
}

bool sync_point_is_exact(const struct sync_point *point)
{
	return point->closed || (point->boot != 0 && point->boot == this_boot());
}

static bool write_point(const struct sync_file *file)
{
	const struct sync_point *point = &file->point;
	const uint64_t fields[FIELDS] = {FORMAT,           point->sequence, point->manifest, point->manifest_size,
					 point->first_log, point->boot,     point->closed};
	uint8_t stored[STORED_SIZE];
	for (size_t i = 0; i < FIELDS; i++)
		store_le64(stored + 8 * i, fields[i]);
	store_le64(stored + SUMMED_SIZE, hash64(slice_of(stored, SUMMED_SIZE)));
	ssize_t size = pwrite(file->fd, stored, sizeof stored, 0);
	if (size >= 0 && size != STORED_SIZE)
		errno = ENOSPC;
	return size == STORED_SIZE;
}

/** Takes over the MANIFEST that CURRENT names, if it is a new one. RocksDB may be appending to it, or replacing it, meanwhile. */
static bool follow_manifest(struct sync_file *file)
{
	char name[ROCKS_NAME_SIZE];
	uint64_t number;
	struct wal_report report;
	if (rocks_dir_manifest(file->directory, &number, name) != KV_OK || number == file->point.manifest)
		return true;
	int fd = openat(file->directory, name, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return true; /* the sync point stays a valid lower bound, and the next look tries again */
	bool was_read = wal_check_file(file->directory, name, NULL, NULL, &report) == KV_OK;
	bool synced = fdatasync(fd) == 0 && fsync(file->directory) == 0;
	int error = errno;
	close(fd);
	errno = error;
	if (was_read && synced) {
		file->point.manifest = number;
		file->point.manifest_size = report.intact_size;
	}
	return synced;
}

bool sync_file_begin(struct sync_file *file, int directory, uint64_t sequence)
{
	KV_ASSERT(!file->active);
	CLEANUP(rocks_files_release) struct rocks_files logs = {0};
	if (!rocks_dir_list(directory, ".log", &logs))
		return false;
	int fd = openat(directory, SYNC_POINT_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0)
		return false;
	*file = (struct sync_file){.active = true,
				   .directory = directory,
				   .fd = fd,
				   .point = {.sequence = sequence, .boot = this_boot()}};
	file->point.first_log = logs.count > 0 ? logs.numbers[logs.count - 1] : 0;
	return follow_manifest(file) && write_point(file) && fsync(fd) == 0;
}

bool sync_file_advance(struct sync_file *file, uint64_t sequence)
{
	KV_ASSERT(file->active);
	KV_ASSERT(sequence >= file->point.sequence);
	file->point.sequence = sequence;
	usec_t now_us = clock_mono_us();
	if (now_us < file->writeback_us)
		return write_point(file);
	file->writeback_us = now_us + SYNC_POINT_WRITEBACK_US;
	if (!follow_manifest(file) || !write_point(file))
		return false;
	/* Starts the write without waiting for it; the next fsync of the log flushes the disk's cache. A failure only leaves the sync point older. */
	(void)sync_file_range(file->fd, 0, 0, SYNC_FILE_RANGE_WRITE);
	return true;
}

void sync_file_end(struct sync_file *file, bool clean)
{
	if (!file->active)
		return;
	file->point.closed = true;
	if (clean && follow_manifest(file) && write_point(file))
		(void)fdatasync(file->fd);
	close(file->fd);
	file->active = false;
}
