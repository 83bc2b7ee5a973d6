/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/rocks_dir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"

#define MANIFEST_PREFIX   "MANIFEST-"
#define UNFINISHED_SUFFIX ".tmp" /* of a checkpoint's directory while RocksDB fills it */

char *rocks_dir_strip(const char *path, char *message)
{
	size_t size = strlen(path);
	for (char *blank = message; (blank = strchr(blank, ' ')); blank++) {
		if (strncmp(blank + 1, path, size) != 0)
			continue;
		const char *rest = blank + 1 + size;
		bool is_unfinished = strncmp(rest, UNFINISHED_SUFFIX, strlen(UNFINISHED_SUFFIX)) == 0;
		if (*rest != '/' && !is_unfinished)
			continue;
		rest += *rest == '/';
		memmove(blank + 1, rest, strlen(rest) + 1);
	}
	return message;
}

/** RocksDB names a table file late in a long message. Returns WHAT, or TEXT with that name first. */
static const char *name_first(const char *what, struct buf *text)
{
	const char *end = strstr(what, ".sst");
	end = end ? end : strstr(what, ".ldb"); /* the name under which it looks last for a missing one */
	const char *name = end;
	while (name && name > what && name[-1] >= '0' && name[-1] <= '9')
		name--;
	if (name == end || name == what)
		return what;
	buf_printf(text, "%.*s.sst", (int)(end - name), name);
	if (strstr(what, "No such file"))
		buf_append_str(text, " is missing");
	else
		buf_printf(text, ": %s", what);
	return buf_cstr(text);
}

enum kv_status rocks_dir_damaged(const char *path, const char *what, struct error *err)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	if (strstr(what,
		   "VersionEdit: new-file4 entry")) /* a record with the right checksum, and an unknown type of key */
		return error_set(
			err, KV_VERSION,
			"the store in %.80s was written with a newer RocksDB, whose MANIFEST this one cannot read; use the package of kvd that wrote it",
			path);
	return error_set(err, KV_CORRUPT,
			 "the store in %.60s is damaged (%.70s): replace this node with an empty one; if a quorum "
			 "is damaged, see kvd --salvage",
			 path, name_first(what, &text));
}

/** Makes the directory, and its name durable in the parent. */
static enum kv_status directory_create(const char *path, struct error *err)
{
	if (mkdir(path, 0700) != 0)
		return error_set(err, KV_IO, "cannot create the data directory %s: %s", path, strerror(errno));
	CLEANUP(buf_release) struct buf parent = BUF_INIT;
	buf_printf(&parent, "%s/..", path);
	int fd = open(buf_cstr(&parent), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0 || fsync(fd) != 0) {
		int error = errno;
		if (fd >= 0)
			close(fd);
		return error_set(err, KV_IO, "cannot fsync the parent directory of %s: %s", path, strerror(error));
	}
	close(fd);
	return KV_OK;
}

/** RocksDB takes its own lock only when it opens, after our checks. An older release holds nothing but that one. */
static bool is_in_use(int directory)
{
	if (flock(directory, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
		return true;
	int fd = openat(directory, "LOCK", O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return false;
	struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
	bool held = fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
	close(fd);
	return held;
}

enum kv_status rocks_dir_open(const char *path, bool create_if_missing, bool lock, int *ret_fd, struct error *err)
{
	struct stat st;
	if (stat(path, &st) != 0 && errno == ENOENT) {
		if (!create_if_missing)
			return error_set(err, KV_NOT_FOUND, "the data directory %s does not exist", path);
		enum kv_status status = directory_create(path, err);
		if (status != KV_OK)
			return status;
	}
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return error_set(err, KV_IO, "cannot read the data directory %s: %s", path, strerror(errno));
	if (lock && is_in_use(fd)) {
		close(fd);
		return error_set(err, KV_REFUSED,
				 "the store in %s is open in another process; stop that process first", path);
	}
	*ret_fd = fd;
	return KV_OK;
}

enum kv_status rocks_dir_find_store(int directory, const char *path, struct error *err)
{
	static const char *const suffixes[] = {".log", ".sst"};
	struct stat st;
	if (fstatat(directory, "CURRENT", &st, 0) == 0)
		return KV_OK;
	for (size_t kind = 0; kind < ARRAY_SIZE(suffixes); kind++) {
		CLEANUP(rocks_files_release) struct rocks_files files = {0};
		if (!rocks_dir_list(directory, suffixes[kind], &files))
			return error_set(err, KV_IO, "cannot read the data directory %s: %s", path,
					 strerror(errno));
		for (size_t i = 0; i < files.count; i++) {
			char name[ROCKS_NAME_SIZE];
			rocks_file_name(files.numbers[i], suffixes[kind], name);
			if (fstatat(directory, name, &st, 0) == 0 && st.st_size > 0)
				return rocks_dir_damaged(path, "the file CURRENT is missing", err);
		}
	}
	return error_set(err, KV_NOT_FOUND, "there is no store in %s", path);
}

/** True if TEXT is a decimal number and SUFFIX. */
static bool parse_number(const char *text, const char *suffix, uint64_t *ret)
{
	size_t digits = strspn(text, "0123456789");
	if (digits == 0 || strcmp(text + digits, suffix) != 0)
		return false;
	*ret = strtoull(text, NULL, 10);
	return true;
}

enum kv_status rocks_dir_manifest(int directory, uint64_t *ret_number, char ret_name[static ROCKS_NAME_SIZE])
{
	char text[ROCKS_NAME_SIZE] = {0};
	int fd = openat(directory, "CURRENT", O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return errno == ENOENT ? KV_NOT_FOUND : KV_IO;
	ssize_t size = read(fd, text, sizeof text - 1);
	close(fd);
	if (size < 0)
		return KV_IO;
	size_t prefix = strlen(MANIFEST_PREFIX);
	if (strncmp(text, MANIFEST_PREFIX, prefix) != 0 || !parse_number(text + prefix, "\n", ret_number))
		return KV_CORRUPT;
	text[strcspn(text, "\n")] = '\0';
	memcpy(ret_name, text, sizeof text);
	return KV_OK;
}

static int compare_numbers(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
	return (x > y) - (x < y);
}

bool rocks_dir_list(int directory, const char *suffix, struct rocks_files *ret)
{
	KV_ASSERT(ret->count == 0);
	struct dirent **entries;
	int count = scandirat(directory, ".", &entries, NULL, NULL);
	if (count < 0)
		return false;
	ret->numbers = xcalloc((size_t)count + 1, sizeof *ret->numbers);
	for (int i = 0; i < count; i++) {
		ret->count += parse_number(entries[i]->d_name, suffix, &ret->numbers[ret->count]);
		free(entries[i]);
	}
	free(entries);
	qsort(ret->numbers, ret->count, sizeof *ret->numbers, compare_numbers);
	return true;
}

void rocks_files_release(struct rocks_files *files)
{
	free(files->numbers);
	*files = (struct rocks_files){0};
}

void rocks_file_name(uint64_t number, const char *suffix, char ret[static ROCKS_NAME_SIZE])
{
	snprintf(ret, ROCKS_NAME_SIZE, "%06llu%s", (unsigned long long)number, suffix);
}
