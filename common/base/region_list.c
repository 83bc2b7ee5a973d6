/* SPDX-License-Identifier: Apache-2.0 */
#include "base/region_list.h"

#include <stdlib.h>
#include <strings.h>

#define BLANKS " \t\r\n"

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

bool region_names_clash(struct slice a, struct slice b)
{
	return a.size == b.size && !slice_equal(a, b) &&
	       strncasecmp((const char *)a.data, (const char *)b.data, a.size) == 0;
}

enum kv_status region_refuse_clash(struct slice a, struct slice b, enum kv_status status, struct error *err)
{
	return error_set(
		err, status,
		"the regions %.*s and %.*s differ only in case, and a region cannot be renamed; use one spelling",
		(int)a.size, (const char *)a.data, (int)b.size, (const char *)b.data);
}

enum kv_status region_list_check_names(const struct region_list *list, struct error *err)
{
	for (uint32_t i = 0; i < list->count; i++) {
		for (uint32_t k = 0; k < i; k++) {
			struct slice a = slice_str(list->entries[k].name), b = slice_str(list->entries[i].name);
			if (region_names_clash(a, b))
				return region_refuse_clash(a, b, KV_INVALID, err);
		}
	}
	return KV_OK;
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

void region_append_layout(struct buf *out, const char *name, uint32_t replicas, uint32_t nodes)
{
	buf_printf(out, "%s%s has %u replica%s on %u node%s", out->size ? ", " : "", name, replicas,
		   replicas == 1 ? "" : "s", nodes, nodes == 1 ? "" : "s");
}

uint32_t region_list_total(const struct region_list *list)
{
	uint32_t total = 0;
	for (uint32_t i = 0; i < list->count; i++)
		total += list->entries[i].number;
	return total;
}

static const char *skip_blanks(const char *text) { return text + strspn(text, BLANKS); }

/** Reads the entry at *AT, and moves *AT to the next comma or entry, or to the end. */
static enum kv_status parse_entry(const char **at, const char *unit, struct region_entry *ret, struct error *err)
{
	const char *text = skip_blanks(*at);
	size_t name_size = strcspn(text, "=," BLANKS);
	const char *sign = skip_blanks(text + name_size);
	const char *number = *sign == '=' ? skip_blanks(sign + 1) : "";
	size_t digits = strspn(number, "0123456789");
	if (name_size == 0 || digits == 0 || digits > DIGITS_MAX || digits != strcspn(number, "," BLANKS))
		return error_set(err, KV_INVALID, "expected regions with their %s, such as east=3,west=3", unit);

	if (name_size > REGION_NAME_SIZE_MAX || !place_name_is_valid(slice_of(text, name_size)))
		return error_set(err, KV_INVALID, "a region's name has up to %u letters, digits, '-', '_' or '.'",
				 REGION_NAME_SIZE_MAX);

	*at = skip_blanks(number + digits);
	*ret = (struct region_entry){.number = (uint32_t)strtoul(number, NULL, 10)};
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
	for (;;) {
		struct region_entry entry = {0};
		enum kv_status status = parse_entry(&text, unit, &entry, err);
		if (status != KV_OK)
			return status;

		if (region_list_find(&list, entry.name) < list.count)
			return error_set(err, KV_INVALID, "region %s is listed twice", entry.name);
		if (list.count == ARRAY_SIZE(list.entries))
			return error_set(err, KV_INVALID, "at most %u regions can have replicas",
					 REGION_REPLICAS_MAX);

		list.entries[list.count++] = entry;
		if (*text == '\0')
			break;
		if (*text == ',')
			text++;
	}

	if (region_list_total(&list) > total_max)
		return error_set(err, KV_INVALID, "the regions have %u %s in all, but the limit is %u",
				 region_list_total(&list), unit, total_max);
	*ret = list;
	return KV_OK;
}
