/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/index_read.h"

#include "storage/keyspace.h"
#include "storage/packed_row.h"

static bool is_wanted(const struct index_read *query, uint16_t partition)
{
	return partition / 8u < query->partitions.size &&
	       query->partitions.data[partition / 8] >> partition % 8 & 1;
}

static enum kv_status walk(struct store *s, struct store_scan *scan, const struct index_read *query,
			   index_row_fn *take, void *owner, bool *ret_done)
{
	CLEANUP(buf_release) struct buf key = BUF_INIT, record = BUF_INIT;
	uint32_t count = 0, skipped = 0;
	size_t size = 0;
	struct store_row row;
	enum kv_status status;
	while (store_scan_next(s, scan, &row, &status)) {
		if (count == query->rows_max || (count > 0 && size >= query->bytes_max)) {
			*ret_done = false;
			return KV_OK;
		}
		struct keyspace_key parts;
		if (!keyspace_index_parse(row.key, row.value, &parts))
			return KV_CORRUPT;
		bool wanted = is_wanted(query, parts.partition);
		if (!wanted && ++skipped % INDEX_READ_SKIPS_MAX != 0)
			continue;
		buf_clear(&key);
		buf_clear(&record);
		keyspace_data_key(&key, &parts);
		status = wanted && !query->keys_only
				 ? store_get(s, STORE_DATA, buf_slice(&key), /* cache_only= */ false, &record)
				 : KV_OK;
		if (status != KV_OK && status != KV_NOT_FOUND)
			return status;
		take(owner, &(struct store_row){.key = buf_slice(&key), .value = buf_slice(&record)});
		count++;
		size += key.size + packed_row_full_size(buf_slice(&record));
	}
	*ret_done = true;
	return status;
}

enum kv_status index_read(struct store *s, const struct index_read *query, index_row_fn *take, void *owner,
			  bool *ret_done)
{
	KV_ASSERT(query->rows_max > 0 && query->end.size > 0);
	struct store_scan *scan;
	enum kv_status status = store_seek_open(s, STORE_TREE, query->first, query->end, query->reverse, &scan);
	if (status != KV_OK)
		return status;
	status = walk(s, scan, query, take, owner, ret_done);
	store_scan_close(s, scan);
	return status;
}
