/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/backup_parts.h"

#include <dirent.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/backup_dir.h"

enum { DEPTH_MAX = 2 }; /* FOLDER/NODE/NAME, as copying each part into a directory of its node leaves it */

static void truncate_to(struct backup_parts *parts, size_t count)
{
	while (parts->count > count)
		free(parts->paths[--parts->count]);
}

static bool is_part(const char *path)
{
	CLEANUP(buf_release) struct buf list = BUF_INIT;
	buf_printf(&list, "%s/" BACKUP_FILE, path);
	return access(buf_cstr(&list), F_OK) == 0;
}

static int is_candidate(const struct dirent *entry)
{
	return entry->d_name[0] != '.' && strcmp(entry->d_name, "lost+found") != 0;
}

/** True if PATH is a part or holds one. */
static bool add(struct backup_parts *parts, const char *path,
		int depth) /* NOLINT(misc-no-recursion): to DEPTH_MAX */
{
	struct dirent **entries = NULL;
	size_t before = parts->count;
	bool own = is_part(path), below = false;
	int count = own || depth == DEPTH_MAX ? 0 : scandir(path, &entries, is_candidate, alphasort);
	for (int i = 0; i < count; i++) {
		CLEANUP(buf_release) struct buf child = BUF_INIT;
		struct stat about;
		buf_printf(&child, "%s%s%s", path, path[strlen(path) - 1] == '/' ? "" : "/", entries[i]->d_name);
		if (stat(buf_cstr(&child), &about) == 0 && S_ISDIR(about.st_mode))
			below |= add(parts, buf_cstr(&child), depth + 1);
		free(entries[i]);
	}
	free(entries);
	if (below)
		return true;
	truncate_to(parts, before);
	parts->paths = xrealloc(parts->paths, (parts->count + 1) * sizeof *parts->paths);
	parts->paths[parts->count++] = xstrdup(path);
	return own;
}

void backup_parts_add(struct backup_parts *parts, const char *path)
{
	size_t before = parts->count;
	add(parts, path, /* depth= */ 0);
	KV_ASSERT(parts->count > before);
}

enum kv_status backup_parts_match(char *const *paths, const struct backup_info *infos, size_t count,
				  struct error *err)
{
	for (size_t i = 1; i < count; i++) {
		if (!uuid_equal(&infos[i].cluster, &infos[0].cluster))
			return error_set(err, KV_REFUSED, "%.90s and %.90s belong to different clusters", paths[0],
					 paths[i]);

		if (strcmp(infos[i].name, infos[0].name) != 0 || infos[i].began_ms != infos[0].began_ms)
			return error_set(err, KV_REFUSED, "%.90s and %.90s belong to different backups", paths[0],
					 paths[i]);

		for (size_t k = 0; k < i; k++) {
			if (uuid_equal(&infos[i].node, &infos[k].node))
				return error_set(err, KV_REFUSED, "%.90s and %.90s come from the same node",
						 paths[k], paths[i]);
		}
	}
	return KV_OK;
}

void backup_parts_release(struct backup_parts *parts)
{
	truncate_to(parts, 0);
	free(parts->paths);
	parts->paths = NULL;
}
