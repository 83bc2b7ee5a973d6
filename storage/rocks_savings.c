/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/rocks_savings.h"

#include <stdatomic.h>

#include "storage/keyspace.h"
#include "storage/packed_row.h"
#include "storage/rocks_inside.h"

enum { SAMPLE_RUNS = 32 }; /* so that the keys of one hash tag cannot fill a sample */

bool rocks_savings_exist(struct store *s) { return atomic_load(&store_rocks_of(s)->has_packed_rows); }

struct rocks_savings rocks_savings_written(struct store *s)
{
	const struct store_rocks *r = store_rocks_of(s);
	return (struct rocks_savings){.full_size = atomic_load(&r->written_full_size),
				      .saved_size = atomic_load(&r->written_saved_size)};
}

/** Adds about SIZE full bytes of rows to SUM. *PARTITION is where they begin, and then where the next run does; above UINT16_MAX at the end. */
static enum kv_status count_run(struct store *s, uint64_t size, uint32_t *partition, struct rocks_savings *sum)
{
	uint8_t first[PARTITION_KEY_SIZE];
	store_be16(first, (uint16_t)*partition);
	*partition = UINT32_MAX;

	uint64_t start = sum->full_size;
	struct store_scan *scan = NULL;
	struct store_row row;
	enum kv_status status =
		store_scan_open(s, STORE_DATA, slice_of(first, sizeof first), (struct slice){0}, &scan);
	while (status == KV_OK && store_scan_next(s, scan, &row, &status)) {
		rocks_savings_add(store_rocks_of(s), row, sum);
		if (sum->full_size - start >= size && row.key.size >= PARTITION_KEY_SIZE) {
			*partition = load_be16(row.key.data) + 1u;
			break;
		}
	}
	store_scan_close(s, scan);
	return status;
}

enum kv_status rocks_savings_sample(struct store *s, uint64_t size, struct rocks_savings *ret)
{
	struct rocks_savings sum = {0};
	for (uint32_t partition = 0; partition <= UINT16_MAX && sum.full_size < size;) {
		enum kv_status status = count_run(s, size / SAMPLE_RUNS, &partition, &sum);
		if (status != KV_OK)
			return status;
	}
	*ret = sum;
	return KV_OK;
}

enum kv_status rocks_savings_count(struct store *s, struct rocks_savings *ret)
{
	return rocks_savings_sample(s, UINT64_MAX, ret);
}
