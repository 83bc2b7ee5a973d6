/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/setup/folder.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/fd.h"
#include "cli/text/user_dir.h"

enum { FILE_SIZE_MAX = 64 << 10, WALK_DESCRIPTORS = 8 };

static enum kv_status io_error(struct error *err, const char *what, const char *path)
{
	return error_set(err, KV_IO, "cannot %s %.150s: %s", what, path, strerror(errno));
}

/** Closes FD, which may be -1. False with errno. */
static bool fill(int fd, struct slice text)
{
	bool written = fd >= 0 && fd_write_all(fd, text) && fsync(fd) == 0;
	int reason = errno;
	if (fd >= 0)
		close(fd);
	errno = reason;
	return written;
}

void folder_begin(struct folder *f, const char *path)
{
	*f = (struct folder){0};
	buf_append_str(&f->path, path);
	while (f->path.size > 1 && f->path.data[f->path.size - 1] == '/')
		f->path.size--;
	buf_printf(&f->temporary, "%s~XXXXXX", buf_cstr(&f->path));
	(void)buf_cstr(&f->temporary);
	if (mkdtemp((char *)f->temporary.data))
		return;
	(void)io_error(&f->err, "create", path);
	buf_clear(&f->temporary);
}

void folder_put(struct folder *f, const char *place, const char *name, struct slice text, mode_t mode)
{
	KV_ASSERT((mode & (S_IRWXG | S_IRWXO)) == 0);
	if (!folder_is_good(f))
		return;
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	buf_printf(&path, "%s/%s", buf_cstr(&f->temporary), place);
	if (user_dir_make(buf_cstr(&path), &f->err) != KV_OK)
		return;
	buf_printf(&path, "/%s", name);
	if (!fill(open(buf_cstr(&path), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode), text))
		(void)io_error(&f->err, "write", buf_cstr(&path));
}

static int sync_directory(const char *path, const struct stat *about, int kind, struct FTW *at)
{
	return kind != FTW_D || fill(open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), slice_of(NULL, 0)) ? 0 : -1;
}

enum kv_status folder_commit(struct folder *f, struct error *err)
{
	if (!folder_is_good(f))
		return error_set(err, f->err.status, "%s", f->err.message);
	const char *path = buf_cstr(&f->path), *temporary = buf_cstr(&f->temporary);
	if (nftw(temporary, sync_directory, WALK_DESCRIPTORS, FTW_PHYS) != 0)
		return io_error(err, "write", path);
	if (rename(temporary, path) == 0) {
		buf_clear(&f->temporary);
		return KV_OK;
	}
	if (errno == ENOTEMPTY || errno == EEXIST || errno == ENOTDIR || errno == EBUSY)
		return error_set(err, KV_REFUSED,
				 "%.120s already exists, and nothing was changed; name a new directory", path);
	return io_error(err, "create", path);
}

static int remove_entry(const char *path, const struct stat *about, int kind, struct FTW *at)
{
	return remove(path);
}

void folder_release(struct folder *f)
{
	if (f->temporary.size > 0)
		nftw(buf_cstr(&f->temporary), remove_entry, WALK_DESCRIPTORS, FTW_DEPTH | FTW_PHYS);
	buf_release(&f->temporary);
	buf_release(&f->path);
}

enum kv_status folder_read(const char *directory, const char *name, struct buf *out, struct error *err)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	buf_printf(&path, "%s/%s", directory, name);
	int fd = open(buf_cstr(&path), O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return io_error(err, "read", buf_cstr(&path));
	buf_reserve(out, FILE_SIZE_MAX + 1);
	ssize_t size = read(fd, out->data + out->size, FILE_SIZE_MAX + 1);
	enum kv_status status = size < 0 ? io_error(err, "read", buf_cstr(&path)) : KV_OK;
	close(fd);
	if (size == 0 || size > FILE_SIZE_MAX)
		return error_set(err, KV_IO, "%.150s is empty or too large; restore it from a copy",
				 buf_cstr(&path));
	out->size += status == KV_OK ? (size_t)size : 0;
	return status;
}

enum kv_status folder_replace(const char *directory, const char *name, struct slice text, struct error *err)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT, beside = BUF_INIT;
	buf_printf(&path, "%s/%s", directory, name);
	buf_printf(&beside, "%s~XXXXXX", buf_cstr(&path));
	(void)buf_cstr(&beside);
	if (fill(mkostemp((char *)beside.data, O_CLOEXEC), text) && rename(buf_cstr(&beside), buf_cstr(&path)) == 0)
		return KV_OK;
	enum kv_status status = io_error(err, "write", buf_cstr(&path));
	unlink(buf_cstr(&beside));
	return status;
}
