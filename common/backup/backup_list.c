/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/backup_list.h"

#include <ctype.h>
#include <inttypes.h>

#include "base/hash.h"

/* The formats have the same fields. The number rises whenever an earlier release would misread the store. */
enum { FORMAT_FIRST = 1, FORMAT_LEVEL_11 = 8, FORMAT = 9 };

enum { FILE_LINE_MIN = sizeof "file a 1 1" };

bool backup_name_is_good(struct slice name)
{
	if (name.size == 0 || name.size >= BACKUP_TEXT_MAX || name.data[0] == '.')
		return false;
	for (size_t i = 0; i < name.size; i++) {
		uint8_t c = name.data[i];
		bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
		if (!letter && !(c >= '0' && c <= '9') && c != '-' && c != '_' && c != '.')
			return false;
	}
	return true;
}

void backup_list_write(const struct backup_info *info, const struct backup_file *files, struct buf *out)
{
	char cluster[UUID_TEXT_SIZE], node[UUID_TEXT_SIZE];
	size_t start = out->size;
	uuid_format(&info->cluster, cluster);
	uuid_format(&info->node, node);
	buf_printf(out, "kvd-backup %d\nname %s\nbegan_ms %" PRIu64 "\n",
		   info->has_level_13 ? FORMAT : FORMAT_LEVEL_11, info->name, info->began_ms);
	buf_printf(out, "cluster %s\nnode %s\nnode_name %s\n", cluster, node, info->node_name);
	buf_printf(out, "map_epoch %" PRIu64 "\nkvd %s\n", info->map_epoch, info->version);
	if (info->held)
		buf_append_str(out, "held 1\n");
	if (info->unrepaired)
		buf_append_str(out, "unrepaired 1\n");
	for (uint32_t i = 0; i < info->files; i++)
		buf_printf(out, "file %s %" PRIu64 " %016" PRIx64 "\n", files[i].name, files[i].size,
			   files[i].hash);
	buf_printf(out, "sum %016" PRIx64 "\n", hash64(slice_of(out->data + start, out->size - start)));
}

/** The last line is the hash of all before it. Cuts it off. */
static bool take_sum(struct buf *text)
{
	enum { SUM_SIZE = sizeof "sum 0123456789abcdef\n" - 1 };
	char expected[SUM_SIZE + 1];
	if (text->size < SUM_SIZE)
		return false;
	text->size -= SUM_SIZE;
	snprintf(expected, sizeof expected, "sum %016" PRIx64 "\n", hash64(buf_slice(text)));
	return memcmp(text->data + text->size, expected, SUM_SIZE) == 0;
}

/** Digits to the end of TEXT, which may be NULL. */
static bool read_number(const char *text, int base, uint64_t *ret)
{
	char *end;
	if (!text || !isxdigit((unsigned char)*text))
		return false;
	*ret = strtoull(text, &end, base);
	return *end == '\0';
}

static bool read_file(char *value, struct backup_file *ret)
{
	const char *name = strsep(&value, " "), *size = strsep(&value, " ");
	snprintf(ret->name, sizeof ret->name, "%s", name);
	return backup_name_is_good(slice_str(name)) && read_number(size, 10, &ret->size) &&
	       read_number(value, 16, &ret->hash);
}

static bool read_field(const char *key, const char *value, struct backup_info *info)
{
	const struct {
		const char *key;
		char *text;
		struct uuid *uuid;
		uint64_t *number;
	} fields[] = {{"name", info->name, NULL, NULL},
		      {"began_ms", NULL, NULL, &info->began_ms},
		      {"cluster", NULL, &info->cluster, NULL},
		      {"node", NULL, &info->node, NULL},
		      {"node_name", info->node_name, NULL, NULL},
		      {"map_epoch", NULL, NULL, &info->map_epoch},
		      {"kvd", info->version, NULL, NULL},
		      {"held", NULL, NULL, &info->held},
		      {"unrepaired", NULL, NULL, &info->unrepaired}};
	for (size_t i = 0; i < ARRAY_SIZE(fields); i++) {
		if (strcmp(key, fields[i].key) != 0)
			continue;
		if (fields[i].text)
			return snprintf(fields[i].text, BACKUP_TEXT_MAX, "%s", value) < BACKUP_TEXT_MAX;
		return fields[i].uuid ? uuid_parse(value, fields[i].uuid)
				      : read_number(value, 10, fields[i].number);
	}
	return true; /* of a later version that this one can do without */
}

/** One line without its newline. FILES has room for one more. */
static bool read_line(char *line, struct backup_info *info, struct backup_file *files)
{
	char *value = strchr(line, ' ');
	if (!value)
		return false;
	*value++ = '\0';
	if (strcmp(line, "file") != 0)
		return read_field(line, value, info);
	if (!read_file(value, &files[info->files]))
		return false;
	info->size += files[info->files++].size;
	return true;
}

enum kv_status backup_list_read(struct buf *text, struct backup_info *ret, struct backup_file **ret_files)
{
	static const char head[] = "kvd-backup ";
	struct backup_info info = {0};
	uint64_t format;
	char *rest = NULL;
	char *line = take_sum(text) ? strtok_r((char *)(uintptr_t)buf_cstr(text), "\n", &rest) : NULL;
	if (!line || strncmp(line, head, sizeof head - 1) != 0 || !read_number(line + sizeof head - 1, 10, &format))
		return KV_CORRUPT;
	if (format < FORMAT_FIRST || format > FORMAT)
		return KV_VERSION;
	info.has_level_13 = format > FORMAT_LEVEL_11;
	struct backup_file *files = xcalloc(text->size / FILE_LINE_MIN + 1, sizeof *files);
	bool good = true;
	while (good && (line = strtok_r(NULL, "\n", &rest)))
		good = read_line(line, &info, files);
	if (!good) {
		free(files);
		return KV_CORRUPT;
	}
	*ret = info;
	*ret_files = files;
	return KV_OK;
}
