/* SPDX-License-Identifier: Apache-2.0 */
#include "server/sys/unit_sandbox.h"

#include <errno.h>
#include <glob.h>
#include <libgen.h>
#include <unistd.h>

#include "server/sys/files.h"

static const char *const unit_folders[] = {"/lib/systemd/system", "/usr/lib/systemd/system",
					   "/usr/local/lib/systemd/system", "/run/systemd/system",
					   "/etc/systemd/system"};

static const struct {
	const char *key;
	const char *parent; /* of the directories that systemd creates for it; "": it names existing ones */
} writable_keys[] = {
	{"ReadWritePaths", ""},          {"ReadWriteDirectories", ""},   {"BindPaths", ""},
	{"StateDirectory", "/var/lib/"}, {"LogsDirectory", "/var/log/"}, {"CacheDirectory", "/var/cache/"},
	{"RuntimeDirectory", "/run/"}};

struct unit_search {
	const char *path;
	bool protects;
	bool is_unclear; /* a list has a specifier or an escape */
	bool covers[ARRAY_SIZE(writable_keys)];
};

/** Appends PATH with the links of its existing part resolved, since the sandbox consists of mounts. */
static void append_resolved(const char *path, struct buf *out)
{
	CLEANUP(free_ptr) char *existing = xstrdup(path);
	for (char *end = existing + strlen(existing); end; end = strrchr(existing, '/')) {
		*end = '\0';
		CLEANUP(free_ptr) char *real = realpath(existing, NULL);
		if (real) {
			buf_printf(out, "%s%s", real, path + (end - existing));
			return;
		}
	}
	buf_append_str(out, path);
}

static bool is_within(const char *path, struct slice directory)
{
	while (directory.size > 0 && directory.data[directory.size - 1] == '/')
		directory.size--;
	if (strncmp(path, (const char *)directory.data, directory.size) != 0)
		return false;
	return path[directory.size] == '/' || path[directory.size] == '\0';
}

static void read_list(struct unit_search *u, size_t key, char *list)
{
	static const char separators[] = " \t\r\":";
	const char *parent = writable_keys[key].parent;
	u->is_unclear |= strpbrk(list, "%\\") != NULL;

	/* An empty assignment resets the list. */
	char *rest, *word = strtok_r(list, separators, &rest);
	if (!word)
		u->covers[key] = false;

	for (; word; word = strtok_r(NULL, separators, &rest)) {
		CLEANUP(buf_release) struct buf directory = BUF_INIT, resolved = BUF_INIT;
		buf_printf(&directory, "%s%s", parent, word + strspn(word, "-+"));
		bool will_exist = *parent || access(buf_cstr(&directory), F_OK) == 0;
		append_resolved(buf_cstr(&directory), &resolved);
		u->covers[key] |= will_exist && is_within(u->path, buf_slice(&resolved));
	}
}

static void read_unit_file(struct unit_search *u, const char *file)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	if (files_read("", file, &text, NULL) != KV_OK)
		return;

	CLEANUP(free_ptr) char *lines = xstrdup(buf_cstr(&text));
	for (char *rest = lines, *line; (line = strsep(&rest, "\n"));) {
		char *key = strsep(&line, "=");
		if (!line)
			continue;
		key += strspn(key, " \t");
		key[strcspn(key, " \t")] = '\0';

		u->protects |= strcmp(key, "ProtectSystem") == 0;
		for (size_t i = 0; i < ARRAY_SIZE(writable_keys); i++) {
			if (strcmp(key, writable_keys[i].key) == 0)
				read_list(u, i, line);
		}
	}
}

static void read_unit_files(struct unit_search *u, const char *root, const char *unit, const char *suffix)
{
	for (size_t i = 0; i < ARRAY_SIZE(unit_folders); i++) {
		CLEANUP(buf_release) struct buf pattern = BUF_INIT;
		CLEANUP(globfree) glob_t found = {0};
		buf_printf(&pattern, "%s%s/%s%s", root, unit_folders[i], unit, suffix);
		if (glob(buf_cstr(&pattern), GLOB_NOESCAPE, NULL, &found) != 0)
			continue;
		for (size_t k = 0; k < found.gl_pathc; k++)
			read_unit_file(u, found.gl_pathv[k]);
	}
}

/** A service's control group has its name, as in "0::/system.slice/kvd.service". */
static bool find_unit(const char *root, struct buf *out)
{
	CLEANUP(buf_release) struct buf groups = BUF_INIT;
	if (files_read(root, "proc/self/cgroup", &groups, NULL) != KV_OK)
		return false;

	const char *text = buf_cstr(&groups), *end = strstr(text, ".service\n");
	const char *slash = end ? memrchr(text, '/', (size_t)(end - text)) : NULL;
	if (slash)
		buf_printf(out, "%.*s.service", (int)(end - slash - 1), slash + 1);
	return slash != NULL;
}

enum sandbox_access unit_sandbox_access(const char *root, const char *path)
{
	CLEANUP(buf_release) struct buf unit = BUF_INIT, resolved = BUF_INIT;
	if (!find_unit(root, &unit))
		return SANDBOX_UNKNOWN;

	append_resolved(path, &resolved);
	struct unit_search u = {.path = buf_cstr(&resolved)};
	read_unit_files(&u, root, buf_cstr(&unit), "");
	read_unit_files(&u, root, buf_cstr(&unit), ".d/*.conf");
	for (size_t i = 0; i < ARRAY_SIZE(writable_keys); i++) {
		if (u.covers[i])
			return *writable_keys[i].parent ? SANDBOX_CREATED : SANDBOX_OPENED;
	}
	return u.protects && !u.is_unclear ? SANDBOX_READ_ONLY : SANDBOX_UNKNOWN;
}

/** The errno of writing to DIRECTORY, or to the nearest of its parents that exists. Linux checks permissions before the mount. */
static int probe(const char *directory)
{
	CLEANUP(free_ptr) char *copy = xstrdup(directory);
	for (char *part = copy;; part = dirname(part)) {
		CLEANUP(buf_release) struct buf inside = BUF_INIT;
		buf_printf(&inside, "%s/.", part);
		if (access(buf_cstr(&inside), W_OK | X_OK) == 0)
			return 0;
		if (errno != ENOENT || part[strspn(part, "./")] == '\0')
			return errno;
	}
}

int unit_sandbox_predict(const char *directory)
{
	int failure = probe(directory);
	if (failure == 0)
		return 0;

	bool exists = access(directory, F_OK) == 0;
	enum sandbox_access next = unit_sandbox_access("", directory);

	/* systemd makes the directory, so the permissions of its parent do not matter. */
	if (next == SANDBOX_CREATED && failure == EACCES && !exists)
		return 0;

	if (failure != EROFS || next == SANDBOX_READ_ONLY)
		return failure;
	return next != SANDBOX_UNKNOWN || exists ? 0 : failure;
}
