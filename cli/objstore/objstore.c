/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/objstore/objstore.h"

#define FILE_SCHEME "file://"
#define S3_SCHEME   "s3://"

static bool begins_with(const char *text, const char *start) { return strncmp(text, start, strlen(start)) == 0; }

static bool is_file_name(const char *text)
{
	static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-.";
	return text[0] != '\0' && text[0] != '.' && text[strspn(text, allowed)] == '\0';
}

static bool is_name(const char *text)
{
	const char *slash = strchr(text, '/');
	return strlen(text) < OBJSTORE_NAME_ROOM && text[0] != '.' && is_file_name(slash ? slash + 1 : text);
}

enum kv_status objstore_open(const char *url, unsigned stall_ms, struct objstore **ret, struct error *err)
{
	if (begins_with(url, FILE_SCHEME "/"))
		return objstore_file_open(url + strlen(FILE_SCHEME), ret, err);
	if (begins_with(url, S3_SCHEME))
		return objstore_s3_open(url + strlen(S3_SCHEME), stall_ms, ret, err);
	return error_set(
		err, KV_INVALID,
		"\"%.120s\" is not the URL of an archive; give file:///absolute/path or s3://bucket/prefix", url);
}

void objstore_close(struct objstore *s)
{
	if (s)
		s->close(s);
}

enum kv_status objstore_put(struct objstore *s, const char *name, struct slice bytes, struct error *err)
{
	KV_ASSERT(is_name(name));
	return s->put(s, name, bytes, /* if_absent= */ false, err);
}

enum kv_status objstore_create(struct objstore *s, const char *name, struct slice bytes, struct error *err)
{
	KV_ASSERT(is_name(name));
	return s->put(s, name, bytes, /* if_absent= */ true, err);
}

enum kv_status objstore_get(struct objstore *s, const char *name, size_t size_max, struct buf *out,
			    struct error *err)
{
	KV_ASSERT(is_name(name));
	buf_clear(out);
	enum kv_status status = s->get(s, name, size_max, out, err);
	if (status == KV_NOT_FOUND)
		return error_set(err, status, "object %s is missing", name);
	if (status == KV_TOO_LARGE)
		return error_set(err, KV_CORRUPT, "object %s is larger than any that kvctl writes", name);
	return status;
}

static int compare_names(const void *left, const void *right)
{
	const struct objstore_entry *a = left, *b = right;
	return strcmp(a->name, b->name);
}

enum kv_status objstore_list(struct objstore *s, const struct objstore_range *range, struct objstore_listing *out,
			     struct error *err)
{
	out->count = 0;
	enum kv_status status = s->list(s, range, out, err);
	if (out->count > 1)
		qsort(out->entries, out->count, sizeof *out->entries, compare_names);
	return status;
}

enum kv_status objstore_delete(struct objstore *s, const char *name, struct error *err)
{
	KV_ASSERT(is_name(name));
	return s->remove(s, name, err);
}

void objstore_listing_add(struct objstore_listing *listing, const struct objstore_range *range, const char *name,
			  uint64_t size)
{
	if (!is_name(name) || !begins_with(name, range->folder) ||
	    (range->after && strcmp(name, range->after) <= 0) ||
	    (range->before && strcmp(name, range->before) >= 0))
		return;
	if (listing->count == listing->capacity) {
		listing->capacity = 2 * listing->capacity + 16;
		listing->entries = xrealloc(listing->entries, listing->capacity * sizeof *listing->entries);
	}
	struct objstore_entry *entry = &listing->entries[listing->count++];
	memcpy(entry->name, name, strlen(name) + 1);
	entry->size = size;
}

void objstore_listing_release(struct objstore_listing *listing)
{
	free(listing->entries);
	*listing = (struct objstore_listing){0};
}
