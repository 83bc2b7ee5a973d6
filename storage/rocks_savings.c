/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/rocks_savings.h"

#include <stdatomic.h>

#include "storage/keyspace.h"
#include "storage/packed_row.h"
#include "storage/rocks_inside.h"

enum {
	FIRST_PART_SIZE = 1 << 20, /* of a leaf, which is read in any case */
	ALIKE_PART = 16,           /* sizes that differ by less agree */
};

bool rocks_savings_exist(struct store *s) { return atomic_load(&store_rocks_of(s)->has_packed_rows); }

struct rocks_savings rocks_savings_written(struct store *s)
{
	const struct store_rocks *r = store_rocks_of(s);
	return (struct rocks_savings){.full_size = atomic_load(&r->written_full_size),
				      .saved_size = atomic_load(&r->written_saved_size)};
}

uint64_t rocks_savings_row_overhead(struct store *s)
{
	return DATA_KEY_PREFIX_SIZE + (store_rocks_is_encrypted(s) ? CIPHER_OVERHEAD : 0);
}

enum kv_status rocks_savings_count(struct store *s, struct rocks_savings *ret)
{
	struct rocks_savings sum = {0};
	struct store_scan *scan = NULL;
	struct store_row row;
	enum kv_status status = store_scan_open(s, STORE_DATA, (struct slice){0}, (struct slice){0}, &scan);
	while (status == KV_OK && store_scan_next(s, scan, &row, &status))
		rocks_savings_add(store_rocks_of(s), row, &sum);
	store_scan_close(s, scan);

	if (status == KV_OK)
		*ret = sum;
	return status;
}

/** The first rows of a leaf. */
struct leaf_part {
	uint64_t rows;
	struct rocks_savings sum;
};

static uint64_t stored_size(const struct leaf_part *part) { return part->sum.full_size - part->sum.saved_size; }

/** What LEAF takes if all of it compresses like PART. */
static uint64_t scaled_size(const struct leaf_part *part, const struct rocks_leaf *leaf)
{
	KV_ASSERT(part->sum.full_size > 0);
	return (uint64_t)((double)stored_size(part) / (double)part->sum.full_size * (double)leaf->full_size);
}

static bool are_alike(uint64_t a, uint64_t b) { return MAX(a, b) - MIN(a, b) <= MIN(a, b) / ALIKE_PART; }

/** True if PART can stand for LEAF, whose keys take FILE_SIZE in the table files. */
static bool is_typical(const struct leaf_part *part, const struct rocks_leaf *leaf, uint64_t file_size)
{
	/* The tree is outdated. */
	if (part->rows >= leaf->rows)
		return false;

	/* The files of small rows may have any size, because RocksDB compresses them. But large rows further on would raise the mean. */
	uint64_t mean_size = part->sum.full_size / part->rows;
	if (part->sum.saved_size == 0 && mean_size < PACKED_ROW_VALUE_MIN)
		return are_alike(mean_size, leaf->full_size / leaf->rows);

	return are_alike(scaled_size(part, leaf), file_size);
}

enum kv_status rocks_savings_measure(struct store *s, const struct rocks_leaf *leaf, uint64_t *ret_size)
{
	struct store_rocks *r = store_rocks_of(s);
	CLEANUP(buf_release) struct buf first = BUF_INIT, end = BUF_INIT;
	keyspace_leaf_range(leaf->partition, leaf->leaf, &first, &end);

	struct leaf_part part = {0};
	uint64_t next_size = FIRST_PART_SIZE;
	bool is_enough = false;
	struct store_scan *scan = NULL;
	struct store_row row;
	enum kv_status status = store_scan_open(s, STORE_DATA, buf_slice(&first), buf_slice(&end), &scan);
	while (status == KV_OK && !is_enough && store_scan_next(s, scan, &row, &status)) {
		part.rows++;
		rocks_savings_add(r, row, &part.sum);
		if (atomic_load(&r->is_cancelled))
			status = KV_AGAIN;
		if (stored_size(&part) < next_size)
			continue;

		is_enough = is_typical(&part, leaf, rocks_range_size(r, buf_slice(&first), buf_slice(&end)));
		next_size = 2 * stored_size(&part);
	}
	store_scan_close(s, scan);

	if (status == KV_OK)
		*ret_size = is_enough ? scaled_size(&part, leaf) : stored_size(&part);
	return status;
}
