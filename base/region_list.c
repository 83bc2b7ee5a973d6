/* SPDX-License-Identifier: Apache-2.0 */
#include "base/region_list.h"

#include <stdlib.h>

enum { DIGITS_MAX = 6 }; /* so that no sum overflows */

bool place_name_is_valid(struct slice name)
{
	for (size_t i = 0; i < name.size; i++) {
		uint8_t c = name.data[i];
		bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
		if (!letter && !(c >= '0' && c <= '9') && c != '-' && c != '_' && c != '.')
			return false;
	}
	return true;
}

uint32_t region_list_find(const struct region_list *list, const char *name)
{
	uint32_t at = 0;
	while (at < list->count && strcmp(list->entries[at].name, name) != 0)
		at++;
	return at;
}

uint32_t region_list_number(const struct region_list *list, const char *name)
{
	uint32_t at = region_list_find(list, name);
	return at < list->count ? list->entries[at].number : 0;
}

bool region_list_count(struct region_list *list, const char *name)
{
	KV_ASSERT(strlen(name) <= REGION_NAME_SIZE_MAX);
	uint32_t at = region_list_find(list, name);
	if (at == ARRAY_SIZE(list->entries))
		return false;

	if (at == list->count) {
		list->entries[list->count++] = (struct region_entry){0};
		memcpy(list->entries[at].name, name, strlen(name));
	}
	list->entries[at].number++;
	return true;
}

uint32_t region_default_replicas(uint32_t nodes)
{
	KV_ASSERT(nodes > 0);
	uint32_t most = MIN(REGION_REPLICAS_DEFAULT, nodes);
	return most % 2 == 0 ? most - 1 : most;
}

uint32_t region_list_total(const struct region_list *list)
{
	uint32_t total = 0;
	for (uint32_t i = 0; i < list->count; i++)
		total += list->entries[i].number;
	return total;
}

/** Reads the SIZE bytes at TEXT, which a comma or the end of the text follows. */
static enum kv_status parse_entry(const char *text, size_t size, const char *unit, struct region_entry *ret,
				  struct error *err)
{
	size_t name_size = strcspn(text, "=,");
	size_t digits = name_size < size ? strspn(text + name_size + 1, "0123456789") : 0;
	if (name_size == 0 || digits == 0 || digits > DIGITS_MAX || name_size + 1 + digits != size)
		return error_set(err, KV_INVALID, "expected regions with their %s, such as east=3,west=3", unit);

	if (name_size > REGION_NAME_SIZE_MAX || !place_name_is_valid(slice_of(text, name_size)))
		return error_set(err, KV_INVALID, "a region's name has up to %u letters, digits, '-', '_' or '.'",
				 REGION_NAME_SIZE_MAX);

	*ret = (struct region_entry){.number = (uint32_t)strtoul(text + name_size + 1, NULL, 10)};
	memcpy(ret->name, text, name_size);
	if (ret->number == 0)
		return error_set(err, KV_INVALID, "region %s has no %s; give it some, or leave it out", ret->name,
				 unit);
	return KV_OK;
}

enum kv_status region_list_parse(const char *text, uint32_t total_max, const char *unit, struct region_list *ret,
				 struct error *err)
{
	struct region_list list = {0};
	do {
		struct region_entry entry = {0};
		size_t size = strcspn(text, ",");
		enum kv_status status = parse_entry(text, size, unit, &entry, err);
		if (status != KV_OK)
			return status;

		if (region_list_find(&list, entry.name) < list.count)
			return error_set(err, KV_INVALID, "region %s is listed twice", entry.name);
		if (list.count == ARRAY_SIZE(list.entries))
			return error_set(err, KV_INVALID, "at most %u regions can have replicas",
					 REGION_REPLICAS_MAX);

		list.entries[list.count++] = entry;
		text += size;
	} while (*text++ == ',');

	if (region_list_total(&list) > total_max)
		return error_set(err, KV_INVALID, "the regions have %u %s in all, but the limit is %u",
				 region_list_total(&list), unit, total_max);
	*ret = list;
	return KV_OK;
}
