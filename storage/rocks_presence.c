/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/rocks_presence.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>

#include "storage/keyring.h"
#include "storage/rocks_inside.h"

/* A look can miss a file that RocksDB is replacing just then, but not the same one time after time. */
enum { LOOKS = 3 };

static bool lacks_file(const struct store_rocks *r, const char *name)
{
	struct stat about;
	return fstatat(r->directory, name, &about, 0) != 0 && errno == ENOENT;
}

/** False also if the directory cannot be read, for lack of a descriptor for example. */
static bool lacks_match(const struct store_rocks *r, const char *pattern)
{
	DIR *directory = opendir(r->path);
	if (!directory)
		return false;
	const struct dirent *entry;
	do {
		errno = 0;
		entry = readdir(directory);
	} while (entry && fnmatch(pattern, entry->d_name, 0) != 0);
	bool lacks = !entry && errno == 0;
	closedir(directory);
	return lacks;
}

/** Appends the name of one missing file, if there is any, to the empty OUT. */
static void find_missing(const struct store_rocks *r, struct buf *out)
{
	static const char *const patterns[] = {"CURRENT", "MANIFEST-*", "*.log"};
	if (r->cipher && lacks_file(r, KEYRING_FILE))
		buf_append_str(out, KEYRING_FILE);
	for (size_t i = 0; i < ARRAY_SIZE(patterns) && out->size == 0; i++) {
		if (lacks_match(r, patterns[i]))
			buf_append_str(out, patterns[i]);
	}
	const rocksdb_livefiles_t *tables = rocksdb_livefiles(r->db);
	for (int i = 0; i < rocksdb_livefiles_count(tables) && out->size == 0; i++) {
		const char *name = rocksdb_livefiles_name(tables, i);
		name += name[0] == '/';
		if (lacks_file(r, name))
			buf_append_str(out, name);
	}
	rocksdb_livefiles_destroy(tables);
}

enum kv_status rocks_presence_check(struct rocks_presence *p, struct store *s, struct error *err)
{
	const struct store_rocks *r = container_of(s, struct store_rocks, store);
	struct stat opened, named;
	KV_ASSERT(r->directory >= 0);
	if (stat(r->path, &named) != 0 || fstat(r->directory, &opened) != 0)
		return errno == ENOENT || errno == ENOTDIR
			       ? error_set(err, KV_IO, "%.150s was deleted, moved or unmounted", r->path)
			       : KV_OK;
	if (named.st_dev != opened.st_dev || named.st_ino != opened.st_ino)
		return error_set(err, KV_IO, "%.150s was replaced by another directory", r->path);
	if (named.st_mtim.tv_sec == p->complete.tv_sec && named.st_mtim.tv_nsec == p->complete.tv_nsec)
		return KV_OK;
	CLEANUP(buf_release) struct buf missing = BUF_INIT;
	find_missing(r, &missing);
	if (missing.size == 0) {
		p->complete = named.st_mtim;
		return KV_OK;
	}
	for (int look = 1; look < LOOKS; look++) {
		CLEANUP(buf_release) struct buf again = BUF_INIT;
		find_missing(r, &again);
		if (!slice_equal(buf_slice(&again), buf_slice(&missing)))
			return KV_OK;
	}
	return error_set(err, KV_IO, "%.150s/%.40s was deleted", r->path, buf_cstr(&missing));
}
