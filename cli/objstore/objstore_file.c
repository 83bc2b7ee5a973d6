/* SPDX-License-Identifier: Apache-2.0 */
/* Objects as files. A put writes a temporary file beside its target, fsyncs it, renames it and fsyncs the folder. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/fd.h"
#include "cli/objstore/objstore.h"

#define TEMPORARY ".tmp-"

enum { ABANDONED_AFTER_S = 3600 };

struct file_store {
	struct objstore base;
	char *directory;
};

static const char *path_of(struct objstore *s, const char *name, struct buf *out)
{
	buf_printf(out, "%s/%s", container_of(s, struct file_store, base)->directory, name);
	return buf_cstr(out);
}

/** Of a PATH that is absolute. */
static const char *parent_of(const char *path, struct buf *out)
{
	buf_append(out, path, MAX((size_t)(strrchr(path, '/') - path), (size_t)1));
	return buf_cstr(out);
}

static enum kv_status fail(struct error *err, const char *action, const char *path)
{
	enum kv_status status = errno == ENOSPC || errno == EDQUOT ? KV_NO_SPACE : KV_IO;
	return error_set(err, errno == EACCES ? KV_DENIED : status, "cannot %s %.160s: %s", action, path,
			 strerror(errno));
}

static bool sync_folder(const char *path)
{
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return false;
	int failure = fsync(fd) == 0 ? 0 : errno;
	close(fd);
	errno = failure;
	return failure == 0;
}

static bool make_folder(const char *path)
{
	CLEANUP(buf_release) struct buf parent = BUF_INIT;
	return mkdir(path, 0700) == 0 ? sync_folder(parent_of(path, &parent)) : errno == EEXIST;
}

/** A link fails if its name exists, also on NFS. Some file systems have no links. */
static bool publish(const char *temporary, const char *path, bool if_absent)
{
	if (if_absent && (link(temporary, path) == 0 || errno == EEXIST || access(path, F_OK) == 0))
		return unlink(temporary) == 0;
	return rename(temporary, path) == 0;
}

static enum kv_status file_put(struct objstore *s, const char *name, struct slice bytes, bool if_absent,
			       struct error *err)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT, folder = BUF_INIT, temporary = BUF_INIT;
	parent_of(path_of(s, name, &path), &folder);
	/* Only the last component is created, so a volume that is not mounted is an error. */
	if (!make_folder(buf_cstr(&folder)))
		return fail(err, "create", buf_cstr(&folder));
	buf_printf(&temporary, "%s/" TEMPORARY "XXXXXX", buf_cstr(&folder));
	buf_cstr(&temporary);
	int fd = mkostemp((char *)temporary.data, O_CLOEXEC);
	if (fd < 0)
		return fail(err, "create a file in", buf_cstr(&folder));
	enum kv_status status =
		fd_write_all(fd, bytes) && fsync(fd) == 0 ? KV_OK : fail(err, "write", buf_cstr(&path));
	close(fd);
	if (status == KV_OK &&
	    (!publish(buf_cstr(&temporary), buf_cstr(&path), if_absent) || !sync_folder(buf_cstr(&folder))))
		status = fail(err, "store", buf_cstr(&path));
	if (status != KV_OK)
		unlink(buf_cstr(&temporary));
	return status;
}

static enum kv_status read_all(int fd, const char *path, size_t size_max, struct buf *out, struct error *err)
{
	struct stat about;
	if (fstat(fd, &about) != 0)
		return fail(err, "read", path);
	if ((uint64_t)about.st_size > size_max)
		return KV_TOO_LARGE;
	size_t size = (size_t)about.st_size;
	buf_reserve(out, size);
	while (out->size < size) {
		ssize_t got = read(fd, out->data + out->size, size - out->size);
		if (got == 0)
			break;
		if (got < 0 && errno != EINTR)
			return fail(err, "read", path);
		out->size += (size_t)MAX(got, (ssize_t)0);
	}
	return KV_OK;
}

static enum kv_status file_get(struct objstore *s, const char *name, size_t size_max, struct buf *out,
			       struct error *err)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	int fd = open(path_of(s, name, &path), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	if (fd < 0)
		return errno == ENOENT ? KV_NOT_FOUND : fail(err, "open", buf_cstr(&path));
	enum kv_status status = read_all(fd, buf_cstr(&path), size_max, out, err);
	close(fd);
	return status;
}

/** Removes the temporary file of a put that a crash interrupted. */
static void remove_if_abandoned(DIR *folder, const char *file)
{
	struct stat about;
	if (fstatat(dirfd(folder), file, &about, AT_SYMLINK_NOFOLLOW) == 0 &&
	    about.st_mtime + ABANDONED_AFTER_S < (time_t)(clock_wall_us() / USEC_PER_SEC))
		unlinkat(dirfd(folder), file, 0);
}

static void list_file(DIR *folder, const char *file, const struct objstore_range *range,
		      struct objstore_listing *out)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	struct stat about;
	size_t count = out->count;
	buf_printf(&name, "%s%s", range->folder, file);
	objstore_listing_add(out, range, buf_cstr(&name), 0);
	if (out->count > count && fstatat(dirfd(folder), file, &about, 0) == 0)
		out->entries[count].size = (uint64_t)about.st_size;
}

static enum kv_status file_list(struct objstore *s, const struct objstore_range *range,
				struct objstore_listing *out, struct error *err)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	DIR *folder = opendir(path_of(s, range->folder, &path));
	if (!folder)
		return errno == ENOENT ? KV_OK : fail(err, "list", buf_cstr(&path));
	const struct dirent *entry;
	for (errno = 0; (entry = readdir(folder)); errno = 0) {
		if (strncmp(entry->d_name, TEMPORARY, strlen(TEMPORARY)) == 0)
			remove_if_abandoned(folder, entry->d_name);
		else
			list_file(folder, entry->d_name, range, out);
	}
	enum kv_status status = errno == 0 ? KV_OK : fail(err, "list", buf_cstr(&path));
	closedir(folder);
	return status;
}

static enum kv_status file_remove(struct objstore *s, const char *name, struct error *err)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	return unlink(path_of(s, name, &path)) == 0 || errno == ENOENT ? KV_OK
								       : fail(err, "delete", buf_cstr(&path));
}

static void file_close(struct objstore *s)
{
	struct file_store *f = container_of(s, struct file_store, base);
	free(f->directory);
	free(f);
}

enum kv_status objstore_file_open(const char *directory, struct objstore **ret, struct error *err)
{
	KV_ASSERT(directory[0] == '/');
	size_t size = strlen(directory);
	while (size > 0 && directory[size - 1] == '/')
		size--;
	if (size == 0)
		return error_set(err, KV_INVALID,
				 "an archive needs a directory of its own, like file:///backup/kvd");
	struct file_store *f = xmalloc(sizeof *f);
	*f = (struct file_store){.base = {.put = file_put,
					  .get = file_get,
					  .list = file_list,
					  .remove = file_remove,
					  .close = file_close},
				 .directory = xstrdup(directory)};
	f->directory[size] = '\0';
	*ret = &f->base;
	return KV_OK;
}
