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

static bool has_node(const struct kv_location *row, uint16_t node)
{
	for (uint16_t i = 0; i < row->node_count; i++) {
		if (row->nodes[i] == node)
			return true;
	}
	return false;
}

/** No move is under way, and both have the same nodes. */
static bool is_at_rest(const struct kv_location *a, const struct kv_location *b)
{
	if (a->members != a->members_next || b->members != b->members_next || a->node_count != b->node_count)
		return false;
	for (uint16_t i = 0; i < a->node_count; i++) {
		if (!has_node(b, a->nodes[i]))
			return false;
	}
	return true;
}

uint32_t backup_cover_lacks(const struct backup_cover *before, const struct backup_cover *after,
			    bool (*has)(const void *arg, uint16_t node), const void *arg)
{
	uint32_t lacks = 0;
	KV_ASSERT(before->partitions == after->partitions);
	for (uint32_t p = 0; p < after->partitions; p++) {
		const struct kv_location *row = &after->rows[p];
		uint32_t count = 0;
		for (uint16_t i = 0; i < row->node_count; i++)
			count += has(arg, row->nodes[i]);
		lacks += count <= row->node_count / 2u || !is_at_rest(&before->rows[p], row);
	}
	return lacks;
}
