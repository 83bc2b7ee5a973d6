/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/row_read.h"

#include "base/bytes.h"
#include "storage/keyspace.h"
#include "storage/packed_row.h"

struct row_filter row_filter_of(bool all_buckets, uint32_t bucket, struct slice prefix, size_t tail_size)
{
	struct row_filter filter = {.tail_size = tail_size};
	if (!all_buckets)
		buf_append_be32(&filter.bytes, bucket);
	filter.offset = DATA_KEY_PREFIX_SIZE - filter.bytes.size;
	buf_append_slice(&filter.bytes, prefix);
	return filter;
}

/** Less than, equal to or greater than 0 as KEY lies before, in or after the run of the keys that begin as it does. */
static int compare_to_run(const struct row_filter *filter, struct slice key)
{
	if (filter->bytes.size == 0 || key.size < filter->offset)
		return 0; /* a key that is too short is damaged, which the caller finds out */
	struct slice part = slice_of(key.data + filter->offset, MIN(key.size - filter->offset, filter->bytes.size));
	return slice_compare(part, buf_slice(&filter->bytes));
}

/** Sets OUT to the start of the first run after KEY, which is in none. False if there is no such run. */
static bool find_next_run(const struct row_filter *filter, struct slice key, struct buf *out)
{
	int order = compare_to_run(filter, key);
	KV_ASSERT(order != 0);
	buf_clear(out);
	buf_append_slice(out, slice_of(key.data, filter->offset));
	bool carry = order > 0;
	for (size_t i = out->size; carry && i-- > 0;)
		carry = ++out->data[i] == 0;
	buf_append_slice(out, buf_slice(&filter->bytes));
	return !carry;
}

/** True if KEY, which is in a run, does not match all the same. */
static bool is_exception(const struct row_filter *filter, struct slice key)
{
	struct keyspace_key parts;
	if (filter->tail_size > 0 && key.size < filter->offset + filter->bytes.size + filter->tail_size)
		return true;
	return filter->hides && keyspace_data_parse(key, &parts) && filter->hides(parts.bucket, parts.key);
}

enum kv_status row_read(struct store *s, const struct row_read *query, row_fn *take, void *owner, bool *ret_done)
{
	KV_ASSERT(query->rows_max > 0);
	const struct row_filter *filter = query->filter;
	CLEANUP(buf_release) struct buf run = BUF_INIT;
	uint32_t count = 0, steps = 0;
	size_t size = 0, step_size = 0;
	bool done = true;
	struct store_scan *scan = NULL;
	struct store_row row;
	enum kv_status status = store_scan_open(s, query->table, query->first, query->end, &scan);
	while (status == KV_OK && store_scan_next(s, scan, &row, &status)) {
		if (compare_to_run(filter, row.key) != 0) {
			step_size += row.key.size + row.value.size;
			if (++steps < ROW_READ_STEPS_MAX && step_size < ROW_READ_STEP_BYTES_MAX)
				continue;
			if (!find_next_run(filter, row.key, &run))
				break;
			store_scan_close(s, TAKE_PTR(scan));
			status = store_scan_open(s, query->table, buf_slice(&run), query->end, &scan);
			step_size = steps = 0;
			continue;
		}
		if (is_exception(filter, row.key))
			continue;
		done = count < query->rows_max && (count == 0 || size < query->bytes_max);
		if (!done)
			break;
		take(owner, &row);
		count++;
		size += row.key.size +
			(query->table == STORE_DATA ? packed_row_full_size(row.value) : row.value.size);
		step_size = steps = 0;
	}
	store_scan_close(s, scan);
	*ret_done = done;
	return status;
}
