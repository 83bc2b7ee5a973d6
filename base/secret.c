/* SPDX-License-Identifier: Apache-2.0 */
#include "base/secret.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define BYTE_ORDER_MARK "\xEF\xBB\xBF"

static enum kv_status unreadable(const char *path, struct error *err)
{
	return error_set(err, KV_IO, "cannot read the password file %.150s: %s", path, strerror(errno));
}

static enum kv_status read_line(int fd, const char *path, char *ret, size_t room, struct error *err)
{
	size_t size = 0;
	for (char byte; size < room;) {
		ssize_t got = read(fd, &byte, 1);
		if (got < 0 && errno != EINTR)
			return unreadable(path, err);
		if (got == 0 || (got == 1 && byte == '\n'))
			break;
		if (got == 1)
			ret[size++] = byte;
		/* Editors on Windows begin a file with a byte order mark. */
		if (size == sizeof BYTE_ORDER_MARK - 1 && memcmp(ret, BYTE_ORDER_MARK, size) == 0)
			size = 0;
	}
	size -= size > 0 && ret[size - 1] == '\r';
	if (size == 0 || size == room || memchr(ret, '\0', size))
		return error_set(err, KV_INVALID, "the first line of %.150s must be a password of 1 to %zu bytes",
				 path, room - 1);
	ret[size] = '\0';
	return KV_OK;
}

enum kv_status secret_read(const char *path, char *ret, size_t room, struct error *err)
{
	KV_ASSERT(room > 1);
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
	enum kv_status status = fd < 0 ? unreadable(path, err) : read_line(fd, path, ret, room, err);
	if (fd >= 0)
		close(fd);
	if (status != KV_OK)
		explicit_bzero(ret, room);
	return status;
}

bool secret_is_rereadable(const char *path)
{
	struct stat about;
	return stat(path, &about) == 0 && S_ISREG(about.st_mode);
}
