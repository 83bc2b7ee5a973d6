/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/backup_dir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/fd.h"
#include "base/hash.h"

enum { PIECE_SIZE = 1 << 20, LIST_SIZE_MAX = 8 << 20, BLOCK_SIZE = 4096 /* of disks, for reads past the cache */ };

static enum kv_status io_error(struct error *err, const char *what, const char *path, const char *name)
{
	return error_set(err, KV_IO, "cannot %s %.120s/%.60s: %s", what, path, name, strerror(errno));
}

/* ---- Files -------------------------------------------------------------------------------------------------------- */

/** Reads of FD come from the disk, not from what the kernel remembers of it. False: not on this file system. */
static bool pass_cache(int fd, bool pass)
{
	int flags = fcntl(fd, F_GETFL);
	return fcntl(fd, F_SETFL, pass ? flags | O_DIRECT : flags & ~O_DIRECT) == 0;
}

/** As read does. PIECE is aligned; *PASSES tells if the cache is passed, and ends at the end of the file, which is where no block ends. */
static ssize_t read_piece(int fd, uint8_t *piece, bool *passes)
{
	ssize_t size = read(fd, piece, PIECE_SIZE);
	if (!*passes || (size < 0 && errno != EINVAL) || (size >= 0 && size % BLOCK_SIZE == 0))
		return size;
	*passes = false;
	if (!pass_cache(fd, false))
		return -1;
	return size < 0 ? read(fd, piece, PIECE_SIZE) : size;
}

/** Size and hash of what FD holds from its start on. KV_IO: errno tells why. */
static enum kv_status hash_file(int fd, const struct backup_watch *watch, uint64_t *ret_size, uint64_t *ret_hash)
{
	CLEANUP(free_ptr) uint8_t *piece = aligned_alloc(BLOCK_SIZE, PIECE_SIZE);
	KV_ASSERT(piece);
	bool passes = pass_cache(fd, true);
	struct hash_run *run = hash_run_new();
	enum kv_status status = KV_OK;
	*ret_size = 0;
	for (ssize_t size; status == KV_OK && (size = read_piece(fd, piece, &passes)) != 0;) {
		if (size < 0 && errno == EINTR)
			continue;
		if (size < 0) {
			status = KV_IO;
			break;
		}
		hash_run_add(run, slice_of(piece, (size_t)size));
		*ret_size += (uint64_t)size;
		if (watch && !watch->read(watch->arg, (size_t)size))
			status = KV_CLOSED;
	}
	int failed = errno;
	*ret_hash = hash_run_end(run);
	errno = failed;
	return status;
}

/** Fills in FILE's size and hash. SYNC: what is read is on the disk after that. */
static enum kv_status look_at_file(const char *path, int directory, bool sync, const struct backup_watch *watch,
				   struct backup_file *file, struct error *err)
{
	const char *name = file->name;
	int fd = openat(directory, name, O_RDONLY | O_CLOEXEC);
	if (fd < 0 && errno == ENOENT)
		return error_set(err, KV_CORRUPT, "%.120s/%.60s is missing", path, name);
	if (fd < 0)
		return io_error(err, "open", path, name);
	enum kv_status status = KV_IO;
	if (!sync || fsync(fd) == 0)
		status = hash_file(fd, watch, &file->size, &file->hash);
	if (status == KV_IO)
		status = io_error(err, "read", path, name);
	else if (status == KV_CLOSED)
		(void)error_set(err, KV_CLOSED, "it was stopped");
	close(fd);
	return status;
}

/* ---- The list ----------------------------------------------------------------------------------------------------- */

/** Of the next file; NULL with errno 0 at the end, or with what went wrong. */
static const char *next_name(DIR *directory)
{
	const struct dirent *entry;
	do {
		errno = 0;
		entry = readdir(directory);
	} while (entry && (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0));
	return entry ? entry->d_name : NULL;
}

/** Looks at all files there. *ret_files are the caller's to free, also after an error. */
static enum kv_status look_at_all(const char *path, DIR *directory, struct backup_info *info,
				  const struct backup_watch *watch, struct backup_file **ret_files,
				  struct error *err)
{
	const char *name;
	enum kv_status status = KV_OK;
	while (status == KV_OK && (name = next_name(directory))) {
		if (!backup_name_is_good(slice_str(name)))
			return error_set(err, KV_INTERNAL, "%.120s/%.60s is no file of a store", path, name);
		*ret_files = xrealloc(*ret_files, (info->files + 1) * sizeof **ret_files);
		struct backup_file *file = &(*ret_files)[info->files++];
		*file = (struct backup_file){0};
		memcpy(file->name, name, strlen(name)); /* shorter, as the check above says */
		status = look_at_file(path, dirfd(directory), /* sync= */ true, watch, file, err);
		info->size += file->size;
	}
	return status == KV_OK && errno != 0 ? io_error(err, "read", path, "") : status;
}

static enum kv_status write_list(const char *path, int directory, struct slice text, struct error *err)
{
	int fd = openat(directory, BACKUP_FILE, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0)
		return io_error(err, "create", path, BACKUP_FILE);
	enum kv_status status = KV_OK;
	if (!fd_write_all(fd, text) || fsync(fd) != 0 || fsync(directory) != 0)
		status = io_error(err, "write", path, BACKUP_FILE);
	close(fd);
	return status;
}

enum kv_status backup_dir_seal(const char *path, struct backup_info *info, const struct backup_watch *watch,
			       struct error *err)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	CLEANUP(free_ptr) struct backup_file *files = NULL;
	DIR *directory = opendir(path);
	if (!directory)
		return io_error(err, "read", path, "");
	info->size = 0;
	info->files = 0;
	enum kv_status status = look_at_all(path, directory, info, watch, &files, err);
	if (status == KV_OK) {
		backup_list_write(info, files, &text);
		status = write_list(path, dirfd(directory), buf_slice(&text), err);
	}
	closedir(directory);
	return status;
}

static enum kv_status read_list(const char *path, struct buf *ret, struct error *err)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	buf_printf(&name, "%s/" BACKUP_FILE, path);
	int fd = open(buf_cstr(&name), O_RDONLY | O_CLOEXEC);
	if (fd < 0 && (errno == ENOENT || errno == ENOTDIR))
		return error_set(err, KV_NOT_FOUND,
				 "%.120s is no backup: there is no file " BACKUP_FILE
				 "; pass the directory of a part that was copied from a node",
				 path);
	if (fd < 0)
		return io_error(err, "open", path, BACKUP_FILE);
	ssize_t size;
	do {
		uint8_t *at = buf_extend(ret, PIECE_SIZE);
		size = read(fd, at, PIECE_SIZE);
		ret->size -= PIECE_SIZE - (size_t)MAX(size, (ssize_t)0);
	} while (size > 0 && ret->size <= LIST_SIZE_MAX);
	enum kv_status status = size < 0 ? io_error(err, "read", path, BACKUP_FILE) : KV_OK;
	close(fd);
	return status;
}

static enum kv_status load_list(const char *path, struct backup_info *ret, struct backup_file **ret_files,
				struct error *err)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	enum kv_status status = read_list(path, &text, err);
	if (status != KV_OK)
		return status;
	status = backup_list_read(&text, ret, ret_files);
	if (status == KV_VERSION)
		return error_set(err, status, "%.120s/" BACKUP_FILE " is of a later version of kvd", path);
	return status == KV_OK ? KV_OK : error_set(err, status, "%.120s/" BACKUP_FILE " is damaged", path);
}

enum kv_status backup_dir_read(const char *path, struct backup_info *ret, struct error *err)
{
	CLEANUP(free_ptr) struct backup_file *files = NULL;
	return load_list(path, ret, &files, err);
}

static enum kv_status check_file(const char *path, int directory, const struct backup_file *listed,
				 const struct backup_watch *watch, struct error *err)
{
	struct backup_file found = *listed;
	enum kv_status status = look_at_file(path, directory, /* sync= */ false, watch, &found, err);
	if (status != KV_OK || (found.size == listed->size && found.hash == listed->hash))
		return status;
	if (found.size != listed->size)
		return error_set(err, KV_CORRUPT, "%.120s/%.60s is damaged: it has %" PRIu64 " bytes, not %" PRIu64,
				 path, listed->name, found.size, listed->size);
	return error_set(err, KV_CORRUPT, "%.120s/%.60s is damaged: its bytes do not match their hash", path,
			 listed->name);
}

static bool is_listed(const struct backup_info *info, const struct backup_file *files, const char *name)
{
	for (uint32_t i = 0; i < info->files; i++) {
		if (strcmp(files[i].name, name) == 0)
			return true;
	}
	return strcmp(name, BACKUP_FILE) == 0;
}

/** The engine reads what it finds: a log that was left by another backup would be replayed over this one. */
static enum kv_status refuse_strangers(const char *path, DIR *directory, const struct backup_info *info,
				       const struct backup_file *files, struct error *err)
{
	const char *name;
	while ((name = next_name(directory))) {
		if (!is_listed(info, files, name))
			return error_set(err, KV_CORRUPT,
					 "%.120s/%.60s does not belong there: " BACKUP_FILE
					 " does not list it; remove it",
					 path, name);
	}
	return errno != 0 ? io_error(err, "read", path, "") : KV_OK;
}

enum kv_status backup_dir_check(const char *path, const struct backup_watch *watch, struct error *err)
{
	CLEANUP(free_ptr) struct backup_file *files = NULL;
	struct backup_info info;
	enum kv_status status = load_list(path, &info, &files, err);
	if (status != KV_OK)
		return status;
	DIR *directory = opendir(path);
	if (!directory)
		return io_error(err, "read", path, "");
	status = refuse_strangers(path, directory, &info, files, err);
	for (uint32_t i = 0; i < info.files && status == KV_OK; i++)
		status = check_file(path, dirfd(directory), &files[i], watch, err);
	closedir(directory);
	return status;
}

enum kv_status backup_dir_refuse(const char *path, struct error *err)
{
	static const char *const places[] = {"", "/store"};
	for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
		CLEANUP(buf_release) struct buf file = BUF_INIT;
		buf_printf(&file, "%s%s/" BACKUP_FILE, path, places[i]);
		if (access(buf_cstr(&file), F_OK) == 0)
			return error_set(
				err, KV_IDENTITY,
				"%.80s%s is a backup, and no node runs on one: it has forgotten promises. Use "
				"an empty directory and 'kvctl node replace', or 'kvctl backup restore'",
				path, places[i]);
	}
	return KV_OK;
}
