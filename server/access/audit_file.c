/* SPDX-License-Identifier: Apache-2.0 */
#include "server/access/audit_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "server/sys/files.h"

static const char *path_of(const struct audit_file *file, uint32_t age, struct buf *out)
{
	buf_clear(out);
	buf_printf(out, "%s/%s", file->directory, file->name);
	if (age > 0)
		buf_printf(out, ".%u", age);
	return buf_cstr(out);
}

static bool rotate(const struct audit_file *file)
{
	CLEANUP(buf_release) struct buf from = BUF_INIT, to = BUF_INIT;
	for (uint32_t age = file->keep; age > 0; age--) {
		if (rename(path_of(file, age - 1, &from), path_of(file, age, &to)) != 0 && errno != ENOENT)
			return false;
	}
	return true;
}

static bool write_all(int fd, struct slice bytes)
{
	while (bytes.size > 0) {
		ssize_t size = write(fd, bytes.data, bytes.size);
		if (size < 0 && errno != EINTR)
			return false;
		if (size > 0)
			bytes = slice_of(bytes.data + size, bytes.size - (size_t)size);
	}
	return true;
}

/** Writes the lines that fit into FD, or rotates the file if none does. False with errno. */
static bool fill(const struct audit_file *file, int fd, struct slice *lines)
{
	struct stat about;
	char last = '\n';
	if (fstat(fd, &about) != 0 || (about.st_size > 0 && pread(fd, &last, 1, about.st_size - 1) < 0))
		return false;
	bool torn = last != '\n'; /* by a crash or a full disk; the next line must not be joined to it */
	uint64_t room = file->size_max - MIN(file->size_max, (uint64_t)about.st_size + torn);
	const uint8_t *end = memrchr(lines->data, '\n', MIN(lines->size, room));
	KV_ASSERT(end || about.st_size > 0);
	if (!end)
		return rotate(file);
	struct slice part = slice_of(lines->data, (size_t)(end + 1 - lines->data));
	if ((torn && !write_all(fd, slice_str("\n"))) || !write_all(fd, part) || (file->sync && fdatasync(fd) != 0))
		return false;
	if (file->sync && about.st_size == 0 && files_sync_directory(file->directory, NULL) != KV_OK)
		return false;
	*lines = slice_of(end + 1, lines->size - part.size);
	return true;
}

enum kv_status audit_file_append(const struct audit_file *file, struct slice *lines, struct error *err)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	KV_ASSERT(file->keep > 0);
	path_of(file, 0, &path);
	while (lines->size > 0) {
		const int flags = O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC;
		int fd = open(buf_cstr(&path), flags, 0600);
		if (fd < 0 && errno == ENOENT && files_make_directory(file->directory, NULL) == KV_OK)
			fd = open(buf_cstr(&path), flags, 0600);
		bool done = fd >= 0 && fill(file, fd, lines);
		int why = errno;
		if (fd >= 0)
			close(fd);
		if (!done)
			return error_set(err, KV_IO, "%.150s: %s", buf_cstr(&path), strerror(why));
	}
	return KV_OK;
}
