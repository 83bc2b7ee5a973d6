/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/sync_mark.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/hash.h"
#include "storage/rocks_dir.h"
#include "storage/wal_check.h"

enum { FORMAT = 1, FIELDS = 7, SUMMED_SIZE = 8 * FIELDS, STORED_SIZE = SUMMED_SIZE + 8 };

_Static_assert(STORED_SIZE <= WAL_SECTOR_SIZE, "the mark is overwritten in place, so it must not be torn");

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

bool sync_mark_read(int directory, struct sync_mark *ret)
{
	uint8_t stored[STORED_SIZE];
	int fd = openat(directory, SYNC_MARK_FILE, O_RDONLY | O_CLOEXEC);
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

bool sync_mark_is_exact(const struct sync_mark *mark)
{
	return mark->closed || (mark->boot != 0 && mark->boot == this_boot());
}

static bool write_mark(const struct sync_marker *m)
{
	const struct sync_mark *mark = &m->mark;
	const uint64_t fields[FIELDS] = {FORMAT,          mark->sequence, mark->manifest, mark->manifest_size,
					 mark->first_log, mark->boot,     mark->closed};
	uint8_t stored[STORED_SIZE];
	for (size_t i = 0; i < FIELDS; i++)
		store_le64(stored + 8 * i, fields[i]);
	store_le64(stored + SUMMED_SIZE, hash64(slice_of(stored, SUMMED_SIZE)));
	ssize_t size = pwrite(m->fd, stored, sizeof stored, 0);
	if (size >= 0 && size != STORED_SIZE)
		errno = ENOSPC;
	return size == STORED_SIZE;
}

/** Takes over the MANIFEST that CURRENT names, if it is a new one. RocksDB may be appending to it, or replacing it, meanwhile. */
static bool follow_manifest(struct sync_marker *m)
{
	char name[ROCKS_NAME_SIZE];
	uint64_t number;
	struct wal_report report;
	if (rocks_dir_manifest(m->directory, &number, name) != KV_OK || number == m->mark.manifest)
		return true;
	int fd = openat(m->directory, name, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return true; /* the mark stays a valid lower bound, and the next look tries again */
	bool was_read = wal_check_file(m->directory, name, NULL, NULL, &report) == KV_OK;
	bool synced = fdatasync(fd) == 0 && fsync(m->directory) == 0;
	int error = errno;
	close(fd);
	errno = error;
	if (was_read && synced) {
		m->mark.manifest = number;
		m->mark.manifest_size = report.intact_size;
	}
	return synced;
}

bool sync_marker_begin(struct sync_marker *m, int directory, uint64_t sequence)
{
	KV_ASSERT(!m->active);
	CLEANUP(rocks_files_release) struct rocks_files logs = {0};
	if (!rocks_dir_list(directory, ".log", &logs))
		return false;
	int fd = openat(directory, SYNC_MARK_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
	if (fd < 0)
		return false;
	*m = (struct sync_marker){.active = true,
				  .directory = directory,
				  .fd = fd,
				  .mark = {.sequence = sequence, .boot = this_boot()}};
	m->mark.first_log = logs.count > 0 ? logs.numbers[logs.count - 1] : 0;
	return follow_manifest(m) && write_mark(m) && fsync(fd) == 0;
}

bool sync_marker_advance(struct sync_marker *m, uint64_t sequence)
{
	KV_ASSERT(m->active);
	KV_ASSERT(sequence >= m->mark.sequence);
	m->mark.sequence = sequence;
	usec_t now_us = clock_mono_us();
	if (now_us < m->writeback_us)
		return write_mark(m);
	m->writeback_us = now_us + SYNC_MARK_WRITEBACK_US;
	if (!follow_manifest(m) || !write_mark(m))
		return false;
	/* Starts the write without waiting for it; the next fsync of the log flushes the disk's cache. A failure only leaves the mark older. */
	(void)sync_file_range(m->fd, 0, 0, SYNC_FILE_RANGE_WRITE);
	return true;
}

void sync_marker_end(struct sync_marker *m, bool clean)
{
	if (!m->active)
		return;
	m->mark.closed = true;
	if (clean && follow_manifest(m) && write_mark(m))
		(void)fdatasync(m->fd);
	close(m->fd);
	m->active = false;
}
