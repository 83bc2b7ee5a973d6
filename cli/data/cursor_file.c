/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/cursor_file.h"

#include <errno.h>
#include <fcntl.h>
#include <kv/watch.h>
#include <unistd.h>

#include "base/base64.h"

enum kv_status cursor_file_load(const char *path, struct buf *out, struct error *err)
{
	char text[2 * KV_WATCH_CURSOR_SIZE_MAX];
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0 && errno == ENOENT)
		return KV_OK;
	ssize_t size = fd < 0 ? -1 : read(fd, text, sizeof text);
	int failure = errno;
	if (fd >= 0)
		close(fd);
	if (size < 0)
		return error_set(err, KV_IO, "cannot read %s: %s", path, strerror(failure));
	if (size > 0 && text[size - 1] == '\n')
		size--;
	if (size == 0 || !base64_decode(out, slice_of(text, (size_t)size)))
		return error_set(err, KV_INVALID, "%s does not hold a cursor; remove it to start afresh", path);
	return KV_OK;
}

enum kv_status cursor_file_save(const char *path, struct slice cursor, struct error *err)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	CLEANUP(buf_release) struct buf temporary = BUF_INIT;
	base64_encode(&text, cursor);
	buf_append_u8(&text, '\n');
	buf_printf(&temporary, "%s.new", path);
	errno = ENOSPC; /* what a short write means */
	int fd = open(buf_cstr(&temporary), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	bool saved = fd >= 0 && write(fd, text.data, text.size) == (ssize_t)text.size && fsync(fd) == 0 &&
		     rename(buf_cstr(&temporary), path) == 0;
	int failure = errno;
	if (fd >= 0)
		close(fd);
	return saved ? KV_OK : error_set(err, KV_IO, "cannot write %s: %s", path, strerror(failure));
}
