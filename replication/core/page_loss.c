/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/page_loss.h"

enum { KEY_QUOTED_MAX = 40 };

bool page_loss_note(const struct node_core *core, struct coll_root root, uint64_t misses_before)
{
	struct page_misses *all = &core->page_cache->misses;
	struct page_miss *miss = &all->by_tree[root.tree % PAGE_MISSES_KEPT];
	KV_ASSERT(misses_before <= all->count);
	if (root.stamp == 0 || !page_loss_is_provable(core))
		return false;
	if (miss->stamp != root.stamp)
		*miss = (struct page_miss){root.stamp, ++all->count};
	return miss->number <= misses_before;
}

void page_loss_name(struct buf *out, enum value_type type, struct slice key)
{
	buf_printf(out, "the %s \"", value_type_name(type));
	for (size_t i = 0; i < MIN(key.size, (size_t)KEY_QUOTED_MAX); i++)
		buf_append_u8(out, key.data[i] >= ' ' && key.data[i] <= '~' ? key.data[i] : '?');
	buf_append_u8(out, '"');
}

struct error page_loss_error(enum value_type type, struct slice key)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	struct error err;
	page_loss_name(&name, type, key);
	(void)error_set(&err, KV_CHECK_FAILED, "%s " PAGE_LOST_TEXT, buf_cstr(&name));
	return err;
}
