/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/admin/backup_cover.h"

enum kv_status backup_cover_take(struct kv_client *client, struct backup_cover *ret, struct kv_error *err)
{
	struct kv_cluster_info info;
	*ret = (struct backup_cover){0};
	enum kv_status status = kv_cluster_info(client, &info, err);
	if (status != KV_OK)
		return status;
	ret->epoch = info.epoch;
	ret->rows = xcalloc(info.partitions, sizeof *ret->rows);
	for (; status == KV_OK && ret->partitions < info.partitions; ret->partitions++)
		status = kv_locate_partition(client, ret->partitions, &ret->rows[ret->partitions], err);
	return status;
}

void backup_cover_release(struct backup_cover *cover)
{
	free(cover->rows);
	*cover = (struct backup_cover){0};
}

/** NODE has all of the partition: it is no new member that still copies. */
static bool is_member(const struct kv_location *row, uint16_t node)
{
	for (uint16_t i = 0; i < row->node_count; i++) {
		if (row->nodes[i] == node)
			return row->members >> i & 1;
	}
	return false;
}

/** Half of an even number of replicas are enough. */
static bool meets_every_quorum(const struct kv_location *row, int count)
{
	return 2 * count >= __builtin_popcount(row->members);
}

uint32_t backup_cover_lacks(const struct backup_cover *before, const struct backup_cover *after,
			    bool (*has)(const void *arg, uint16_t node), const void *arg)
{
	uint32_t lacks = 0;
	KV_ASSERT(before->partitions == after->partitions);
	for (uint32_t p = 0; p < after->partitions; p++) {
		const struct kv_location *first = &before->rows[p], *last = &after->rows[p];
		int count = 0;
		for (uint16_t i = 0; i < last->node_count; i++)
			count += is_member(first, last->nodes[i]) && is_member(last, last->nodes[i]) &&
				 has(arg, last->nodes[i]);
		lacks += !meets_every_quorum(first, count) || !meets_every_quorum(last, count);
	}
	return lacks;
}
