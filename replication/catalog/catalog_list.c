/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/catalog/catalog_list.h"

#include "replication/core/actions.h"
#include "replication/model/catalog_entry.h"

struct catalog_list_page {
	struct actions *out;
	struct catalog_change *items;
	uint32_t count;
};

static void add_item(void *data, const struct catalog_change *change)
{
	struct catalog_list_page *page = data;
	KV_ASSERT(page->count < CATALOG_ITEMS_MAX);
	struct catalog_change *item = &page->items[page->count++];
	*item = *change;
	item->has_password = change->hash.size > 0;
	item->hash = slice_of(NULL, 0);
	item->name = actions_copy_slice(page->out, change->name);
	item->role = actions_copy_slice(page->out, change->role);
	item->bucket = actions_copy_slice(page->out, change->bucket);
	item->prefix = actions_copy_slice(page->out, change->prefix);
}

void catalog_list(const struct catalog *c, const struct msg_catalog_list *asked, struct actions *out,
		  struct msg_catalog_list *ret)
{
	bool single = asked->name.size > 0;
	uint32_t end = catalog_entry_count(c, asked->section);
	struct slice from = single ? asked->name : asked->after;
	uint32_t at = catalog_entry_position(c, asked->section, from);
	bool exact = at < end && slice_equal(catalog_entry_name(c, asked->section, at), from);
	if (single)
		end = at + exact;
	else
		at += exact;
	struct catalog_list_page page = {.out = out,
					 .items = actions_alloc(out, CATALOG_ITEMS_MAX * sizeof *page.items)};
	for (; at < end && page.count < CATALOG_PAGE_ITEMS; at++)
		catalog_entry_changes(c, asked->section, at, add_item, &page);
	*ret = (struct msg_catalog_list){.section = asked->section,
					 .version = c->version,
					 .auth_enabled = c->auth_enabled,
					 .more = at < end,
					 .count = page.count,
					 .items = page.items};
}
