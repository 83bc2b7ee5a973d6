/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/rocks_verify.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/bytes.h"
#include "storage/rocks_dir.h"
#include "storage/rocks_view.h"
#include "storage/sync_point.h"
#include "storage/wal_check.h"

#define NO_LOGS "no-logs" /* an empty directory in the store's, for the time of a rocks_view */

struct verify {
	int directory;
	const char *path;
	struct error *err;
	struct sync_point point; /* zeros if there is none */
	bool point_is_current;   /* no start of RocksDB, by this release or an older one, has followed it */
	bool point_is_exact;
	char manifest_name[ROCKS_NAME_SIZE];
	struct wal_report manifest;
	uint64_t flushed;    /* the highest sequence number in table files */
	uint64_t oldest_log; /* logs below this number are obsolete */
	uint64_t next;       /* the sequence number that the next log record must have; 0 before the first */
	bool gap;
};

static enum kv_status damaged(const struct verify *v, const char *name, const char *what)
{
	char text[ROCKS_NAME_SIZE + 64];
	snprintf(text, sizeof text, "%s %s", name, what);
	return rocks_dir_damaged(v->path, text, v->err);
}

/** For a STATUS other than KV_OK of reading or changing the file NAME. */
static enum kv_status file_failed(const struct verify *v, const char *name, enum kv_status status)
{
	if (status == KV_IO)
		return error_set(v->err, KV_IO, "cannot use %.150s/%s: %s", v->path, name, strerror(errno));
	return damaged(v, name, status == KV_NOT_FOUND ? "is missing" : "is unreadable");
}

/** Durably shortens the file to its intact part. The rest is appended to REMOVED, which may be NULL. */
static enum kv_status cut_tail(const struct verify *v, const char *name, const struct wal_report *report,
			       struct buf *removed)
{
	KV_ASSERT(report->intact_size < report->size);
	size_t size = report->size - report->intact_size;
	off_t at = (off_t)report->intact_size;
	int fd = openat(v->directory, name, O_RDWR | O_CLOEXEC);
	bool done = fd >= 0 && (!removed || pread(fd, buf_extend(removed, size), size, at) == (ssize_t)size) &&
		    ftruncate(fd, at) == 0 && fsync(fd) == 0;
	enum kv_status status = done ? KV_OK : file_failed(v, name, KV_IO);
	if (fd >= 0)
		close(fd);
	return status;
}

/* ---- the MANIFEST ---- */

static enum kv_status check_manifest(struct verify *v)
{
	uint64_t number;
	enum kv_status status = rocks_dir_manifest(v->directory, &number, v->manifest_name);
	if (status != KV_OK)
		return file_failed(v, "CURRENT", status);
	if (number < v->point.manifest)
		return damaged(v, "CURRENT", "names an outdated MANIFEST");
	v->point_is_current = number == v->point.manifest;
	v->point_is_exact = v->point_is_current && sync_point_is_exact(&v->point);
	status = wal_check_file(v->directory, v->manifest_name, NULL, NULL, &v->manifest);
	if (status != KV_OK)
		return file_failed(v, v->manifest_name, status);
	if (v->manifest.tail != WAL_CLEAN && v->manifest.tail != WAL_TORN)
		return damaged(v, v->manifest_name, "has a bad record");
	if (v->point_is_current && v->manifest.intact_size < v->point.manifest_size)
		return damaged(v, v->manifest_name, "is truncated");
	return KV_OK;
}

/** Has RocksDB read the MANIFEST and look for the table files, without changing anything. */
static enum kv_status check_tables(struct verify *v)
{
	CLEANUP(buf_release) struct buf no_logs = BUF_INIT;
	struct rocks_view view;
	struct error why;
	if (mkdirat(v->directory, NO_LOGS, 0700) != 0 && errno != EEXIST)
		return file_failed(v, NO_LOGS, KV_IO);
	buf_printf(&no_logs, "%s/" NO_LOGS, v->path);
	enum kv_status status = rocks_view_open(&view, v->path, buf_cstr(&no_logs), &why);
	if (status == KV_OK) {
		v->flushed = rocksdb_get_latest_sequence_number(view.db);
		int failed = rocksdb_property_int(view.db, "rocksdb.min-log-number-to-keep", &v->oldest_log);
		KV_ASSERT(failed == 0);
		rocks_view_close(&view);
	}
	(void)unlinkat(v->directory, NO_LOGS, AT_REMOVEDIR);
	if (status == KV_CORRUPT)
		return rocks_dir_damaged(v->path, why.message, v->err);
	if (status != KV_OK)
		return error_set(v->err, status, "cannot open the store in %.80s: %.120s", v->path, why.message);
	return KV_OK;
}

/* ---- the logs ---- */

/** A log record is a write batch, which begins with its first sequence number and its number of changes. */
static void follow_batch(void *arg, struct slice record)
{
	struct verify *v = arg;
	struct reader in = reader_of(record);
	uint64_t first = reader_le64(&in);
	uint32_t count = reader_le32(&in);
	v->gap |= in.failed || first > (v->next ? v->next : v->flushed + 1);
	v->next = first + count;
}

/**
 * After a start RocksDB records a bound that need not be the number of any log; the sync point has the real one. Without that the log
 * is demanded only where the MANIFEST visibly ends early.
 */
static enum kv_status check_oldest_log(struct verify *v)
{
	char name[ROCKS_NAME_SIZE];
	if (v->point_is_current)
		v->oldest_log = MAX(v->oldest_log, v->point.first_log);
	else if (v->manifest.tail == WAL_CLEAN)
		return KV_OK;
	rocks_file_name(v->oldest_log, ".log", name);
	if (faccessat(v->directory, name, F_OK, 0) != 0)
		return damaged(v, name, "is missing, or the MANIFEST is truncated");
	return KV_OK;
}

/** Fills REPORTS, one for each of LOGS; those of obsolete logs stay zero. */
static enum kv_status check_logs(struct verify *v, const struct rocks_files *logs, struct wal_report *reports)
{
	char name[ROCKS_NAME_SIZE] = "the log";
	bool after_empty = false;
	for (size_t i = 0; i < logs->count; i++) {
		if (logs->numbers[i] < v->oldest_log)
			continue;
		rocks_file_name(logs->numbers[i], ".log", name);
		enum kv_status status = wal_check_file(v->directory, name, follow_batch, v, &reports[i]);
		if (status != KV_OK)
			return file_failed(v, name, status);
		if (reports[i].tail == WAL_DAMAGED)
			return damaged(v, name, "has a bad record before its end");
		/* Only an exact sync point can show that such a record was never acknowledged. */
		if (reports[i].tail == WAL_GARBLED && !v->point_is_exact)
			return damaged(v, name, "has a bad last record that may have been acknowledged");
		/* RocksDB starts a new log only when the last one holds something. */
		if (v->gap || (v->point_is_current && after_empty && reports[i].intact_size > 0))
			return damaged(v, name, "follows a gap in the log");
		after_empty |= reports[i].intact_size == 0;
	}
	if ((v->next ? v->next - 1 : v->flushed) < v->point.sequence)
		return damaged(v, name, "has lost acknowledged writes");
	return KV_OK;
}

static void note_torn(const char *name, const struct wal_report *report, struct rocks_torn *ret)
{
	snprintf(ret->file, sizeof ret->file, "%s", name);
	ret->size += report->size - report->intact_size;
}

static enum kv_status recover_logs(struct verify *v, struct rocks_torn *ret)
{
	CLEANUP(rocks_files_release) struct rocks_files logs = {0};
	if (!rocks_dir_list(v->directory, ".log", &logs))
		return file_failed(v, "", KV_IO);
	CLEANUP(free_ptr) struct wal_report *reports = xcalloc(logs.count + 1, sizeof *reports);
	enum kv_status status = check_logs(v, &logs, reports);
	for (size_t i = 0; i < logs.count && status == KV_OK; i++) {
		char name[ROCKS_NAME_SIZE];
		if (reports[i].tail == WAL_CLEAN)
			continue;
		rocks_file_name(logs.numbers[i], ".log", name);
		status = cut_tail(v, name, &reports[i], NULL);
		note_torn(name, &reports[i], ret);
	}
	return status;
}

/** Undoes cut_tail of the MANIFEST, as far as the disk allows. */
static void put_back(const struct verify *v, struct slice tail)
{
	int fd = openat(v->directory, v->manifest_name, O_WRONLY | O_CLOEXEC);
	if (fd < 0)
		return;
	(void)!pwrite(fd, tail.data, tail.size, (off_t)v->manifest.intact_size);
	close(fd);
}

enum kv_status rocks_verify(int directory, const char *path, struct rocks_torn *ret, struct error *err)
{
	struct verify v = {.directory = directory, .path = path, .err = err};
	struct rocks_torn torn = {0};
	CLEANUP(buf_release) struct buf manifest_tail = BUF_INIT;
	if (!sync_point_read(directory, &v.point))
		v.point = (struct sync_point){0};
	enum kv_status status = check_manifest(&v);
	if (status == KV_OK && v.manifest.tail == WAL_TORN) {
		status = cut_tail(&v, v.manifest_name, &v.manifest, &manifest_tail); /* RocksDB reads it next */
		note_torn(v.manifest_name, &v.manifest, &torn);
	}
	if (status == KV_OK)
		status = check_tables(&v);
	if (status == KV_OK)
		status = check_oldest_log(&v);
	if (status == KV_OK)
		status = recover_logs(&v, &torn);
	if (status == KV_CORRUPT && manifest_tail.size > 0)
		put_back(&v, buf_slice(&manifest_tail));
	torn.unacknowledged = v.point_is_exact;
	if (status == KV_OK)
		*ret = torn;
	return status;
}
