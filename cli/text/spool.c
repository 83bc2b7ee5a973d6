/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/spool.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

static const char *directory(void)
{
	const char *given = getenv("TMPDIR");
	return given && *given ? given : "/var/tmp";
}

int spool_open_file(void)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	buf_printf(&path, "%s/kvctl-XXXXXX", directory());
	buf_append_u8(&path, 0);
	int fd = mkostemp((char *)path.data, O_CLOEXEC);
	if (fd >= 0)
		unlink((const char *)path.data);
	return fd;
}

enum kv_status spool_fail(const char *what, struct error *err)
{
	return error_set(err, KV_IO,
			 "cannot write a temporary file in %.80s: %s; set TMPDIR to a directory with room for %s",
			 directory(), strerror(errno), what);
}

static enum kv_status unreadable(struct error *err)
{
	return error_set(err, KV_IO, "cannot read: %s", strerror(errno));
}

void spool_init(struct spool *spool, int source)
{
	struct stat info;
	bool is_regular = fstat(source, &info) == 0 && S_ISREG(info.st_mode);
	*spool =
		(struct spool){.source = source, .file = -1, .start = is_regular ? lseek(source, 0, SEEK_CUR) : -1};
}

void spool_release(struct spool *spool)
{
	if (spool->file > 0)
		close(spool->file);
	buf_release(&spool->held);
	*spool = (struct spool){0};
}

static enum kv_status keep(struct spool *spool, struct slice bytes, struct error *err)
{
	buf_append_slice(&spool->held, bytes);
	if (spool->held.size < SPOOL_MEMORY_SIZE)
		return KV_OK;

	if (spool->file < 0)
		spool->file = spool_open_file();
	for (size_t at = 0; at < spool->held.size;) {
		ssize_t written =
			spool->file < 0 ? -1 : write(spool->file, spool->held.data + at, spool->held.size - at);
		if (written < 0)
			return spool_fail("the input, or load a file in place of the pipe", err);
		at += (size_t)written;
	}
	spool->filed += spool->held.size;
	buf_clear(&spool->held);
	return KV_OK;
}

enum kv_status spool_read(struct spool *spool, size_t size, struct buf *out, struct error *err)
{
	KV_ASSERT(size > 0);
	buf_reserve(out, size);
	uint8_t *to = out->data + out->size;
	ssize_t got = 0;
	if (spool->is_rewound && spool->replay < spool->filed) {
		got = pread(spool->file, to, size, (off_t)spool->replay);
	} else if (spool->is_rewound && spool->replay < spool->filed + spool->held.size) {
		size_t at = spool->replay - spool->filed;
		got = (ssize_t)MIN(size, spool->held.size - at);
		memcpy(to, spool->held.data + at, (size_t)got);
	} else if (!spool->has_ended) { /* a terminal would wait for more */
		got = read(spool->source, to, size);
		spool->has_ended = got == 0 && spool->start < 0;
	}
	if (got < 0)
		return unreadable(err);

	out->size += (size_t)got;
	if (spool->is_rewound)
		spool->replay += (size_t)got;
	return spool->is_rewound || spool->start >= 0 ? KV_OK : keep(spool, slice_of(to, (size_t)got), err);
}

enum kv_status spool_rewind(struct spool *spool, struct error *err)
{
	KV_ASSERT(!spool->is_rewound);
	spool->is_rewound = true;
	return spool->start < 0 || lseek(spool->source, spool->start, SEEK_SET) >= 0 ? KV_OK : unreadable(err);
}
