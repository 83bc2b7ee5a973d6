/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/rocks_convert.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "storage/rocks_inside.h"
#include "storage/rocks_space.h"

#define WORK_SUFFIX ".converting"

enum {
	BATCH_ROWS_MAX = 256,
	BATCH_SIZE_MAX = 512 << 10, /* bytes; the last row may exceed it */
	ROW_INDEX_SIZE = 16,        /* bytes that a table file needs for a row beside key and value, roughly */
	SPARE_SIZE = 16 << 20,      /* for logs and the MANIFEST */
	REMOVE_DESCRIPTORS = 4,
};

struct conversion {
	const char *path;
	const char *work;
	struct store *from, *to;
	int locks[2]; /* keep both directories locked after the stores are closed; -1: none */
	uint64_t rows;
	bool unpacks; /* the size of a packed row would show how well its value compresses */
};

static bool sync_parent(const char *path)
{
	CLEANUP(buf_release) struct buf parent = BUF_INIT;
	buf_printf(&parent, "%s/..", path);
	int fd = open(buf_cstr(&parent), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return false;
	bool synced = fsync(fd) == 0;
	int failed = errno;
	close(fd);
	errno = failed;
	return synced;
}

static int remove_entry(const char *path, const struct stat *about, int kind, struct FTW *at)
{
	return remove(path);
}

enum kv_status rocks_convert_clean(const char *path, struct error *err)
{
	CLEANUP(buf_release) struct buf work = BUF_INIT;
	struct stat about;
	buf_printf(&work, "%s" WORK_SUFFIX, path);
	if (lstat(buf_cstr(&work), &about) != 0 && errno == ENOENT)
		return KV_OK;
	/* The exchange must be durable before any file of the old store goes. */
	if (sync_parent(path) &&
	    nftw(buf_cstr(&work), remove_entry, REMOVE_DESCRIPTORS, FTW_DEPTH | FTW_PHYS) == 0 && sync_parent(path))
		return KV_OK;
	return error_set(err, KV_IO, "cannot delete %.120s, which may hold unencrypted values: %s", buf_cstr(&work),
			 strerror(errno));
}

/** Exchanging a symbolic link would leave the old files in place, and a mount point cannot be exchanged. */
static enum kv_status check_movable(const char *path, struct error *err)
{
	CLEANUP(buf_release) struct buf parent = BUF_INIT;
	struct stat own, above;
	buf_printf(&parent, "%s/..", path);
	if (lstat(path, &own) != 0 || stat(buf_cstr(&parent), &above) != 0)
		return error_set(err, KV_IO, "cannot read %.150s: %s", path, strerror(errno));
	if (S_ISDIR(own.st_mode) && own.st_dev == above.st_dev)
		return KV_OK;
	return error_set(err, KV_REFUSED,
			 "%.100s is a symbolic link or a mount point and cannot be converted; make it a plain "
			 "directory, or see 'kvctl help node replace'",
			 path);
}

/** The estimate includes obsolete versions and assumes that RocksDB compresses nothing. */
static enum kv_status check_space(const struct conversion *c, bool encrypt, struct error *err)
{
	struct rocks_savings savings = {0};
	enum kv_status status = c->unpacks ? rocks_savings_count(c->from, &savings) : KV_OK;
	if (status != KV_OK)
		return error_set(err, status, "cannot read %.80s, which was left as it is: %.110s", c->path,
				 store_rocks_of(c->from)->failure.message);

	uint64_t needed = SPARE_SIZE + savings.saved_size;
	for (size_t table = 0; table < STORE_TABLE_COUNT; table++) {
		struct rocks_space space;
		rocks_space_measure(c->from, (enum store_table)table, &space);
		needed += space.stored_size + space.entries * (ROW_INDEX_SIZE + (encrypt ? CIPHER_OVERHEAD : 0));
	}
	struct statvfs disk;
	if (statvfs(c->path, &disk) != 0)
		return error_set(err, KV_IO, "cannot read %.150s: %s", c->path, strerror(errno));
	uint64_t available = (uint64_t)disk.f_bavail * disk.f_frsize;
	if (needed <= available)
		return KV_OK;
	return error_set(err, KV_REFUSED,
			 "converting %.80s needs %" PRIu64 " MiB of free disk space and there are %" PRIu64
			 " MiB; free some, or see 'kvctl help node replace'",
			 c->path, (needed >> 20) + 1, available >> 20);
}

/** Writes COUNT OPS, whose keys and values have only their sizes yet and follow each other in BYTES. */
static enum kv_status write_batch(struct conversion *c, struct store_op *ops, size_t count, const struct buf *bytes)
{
	const uint8_t *at = bytes->data;
	for (size_t i = 0; i < count; i++) {
		ops[i].key.data = at;
		ops[i].value.data = at + ops[i].key.size;
		at += ops[i].key.size + ops[i].value.size;
	}
	c->rows += count;
	return store_write(c->to, ops, count, /* sync= */ false);
}

static enum kv_status copy_table(struct conversion *c, enum store_table table)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	struct store_op ops[BATCH_ROWS_MAX];
	struct store_scan *scan = NULL;
	struct store_row row;
	size_t count = 0;
	enum kv_status status = store_scan_open(c->from, table, (struct slice){0}, (struct slice){0}, &scan);
	while (status == KV_OK && store_scan_next(c->from, scan, &row, &status)) {
		buf_append_slice(&bytes, row.key);
		size_t start = bytes.size;
		if (c->unpacks && table == STORE_DATA)
			packed_row_append_record(row.value, &bytes);
		else
			buf_append_slice(&bytes, row.value);
		ops[count++] = (struct store_op){
			.table = table, .key.size = row.key.size, .value.size = bytes.size - start};

		if (count < BATCH_ROWS_MAX && bytes.size < BATCH_SIZE_MAX)
			continue;
		status = write_batch(c, ops, count, &bytes);
		count = 0;
		buf_clear(&bytes);
	}
	store_scan_close(c->from, scan);
	return status == KV_OK ? write_batch(c, ops, count, &bytes) : status;
}

static enum kv_status copy_all(struct conversion *c, struct error *err)
{
	enum kv_status status = KV_OK;
	for (size_t table = 0; table < STORE_TABLE_COUNT && status == KV_OK; table++)
		status = copy_table(c, (enum store_table)table);
	if (status == KV_OK)
		status = store_write(c->to, NULL, 0, /* sync= */ true);
	if (status == KV_OK)
		return KV_OK;
	struct error why;
	bool known = store_rocks_failure(c->from, &why) || store_rocks_failure(c->to, &why);
	return error_set(err, status, "cannot copy %.80s, which was left as it is: %.110s", c->path,
			 known ? why.message : status_text(status));
}

static enum kv_status keep_lock(struct store *s, int *ret_fd, struct error *err)
{
	*ret_fd = fcntl(store_rocks_of(s)->directory, F_DUPFD_CLOEXEC, 0);
	return *ret_fd >= 0 ? KV_OK : error_set(err, KV_IO, "cannot keep the store locked: %s", strerror(errno));
}

static enum kv_status convert(struct conversion *c, const struct rocks_config *config, bool encrypt,
			      struct error *err)
{
	struct rocks_config target = *config;
	target.path = c->work;
	target.keys = encrypt ? config->keys : NULL;
	target.create_if_missing = true;
	c->unpacks = encrypt && !config->compress_encrypted && rocks_savings_exist(c->from);
	enum kv_status status = check_movable(c->path, err);
	if (status == KV_OK)
		status = check_space(c, encrypt, err);
	if (status == KV_OK)
		status = keep_lock(c->from, &c->locks[0], err);
	if (status == KV_OK)
		status = store_rocks_open(&target, &c->to, err);
	if (status == KV_OK)
		status = keep_lock(c->to, &c->locks[1], err);
	if (status == KV_OK)
		status = copy_all(c, err);
	store_close(TAKE_PTR(c->to));
	store_close(TAKE_PTR(c->from));
	if (status == KV_OK && renameat2(AT_FDCWD, c->work, AT_FDCWD, c->path, RENAME_EXCHANGE) != 0)
		status = error_set(err, KV_IO,
				   "cannot exchange %.80s with its copy: %s; if the file system lacks "
				   "RENAME_EXCHANGE, see 'kvctl help node replace'",
				   c->path, strerror(errno));
	if (c->locks[0] < 0)
		return status;
	enum kv_status cleaned = rocks_convert_clean(c->path, status == KV_OK ? err : NULL);
	return status == KV_OK ? cleaned : status;
}

enum kv_status rocks_convert(const struct rocks_config *config, bool encrypt, struct rocks_conversion *ret,
			     struct error *err)
{
	KV_ASSERT(config->keys);
	KV_ASSERT(config->keys->count == 1);
	CLEANUP(buf_release) struct buf work = BUF_INIT;
	buf_printf(&work, "%s" WORK_SUFFIX, config->path);
	struct conversion c = {.path = config->path, .work = buf_cstr(&work), .locks = {-1, -1}};
	struct rocks_config source = *config;
	source.create_if_missing = false;
	source.accept_unencrypted = true;
	enum kv_status status = store_rocks_open(&source, &c.from, err);
	if (status == KV_OK)
		status = rocks_convert_clean(c.path, err);
	bool needed = status == KV_OK && store_rocks_is_encrypted(c.from) != encrypt;
	if (needed)
		status = convert(&c, config, encrypt, err);
	store_close(c.from);
	for (size_t i = 0; i < ARRAY_SIZE(c.locks); i++) {
		if (c.locks[i] >= 0)
			close(c.locks[i]);
	}
	if (status == KV_OK)
		*ret = (struct rocks_conversion){.changed = needed, .rows = c.rows};
	return status;
}
