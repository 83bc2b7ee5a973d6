/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/packed_row.h"

#include <pthread.h>
#include <zstd.h>

#include "base/hash.h"

enum {
	SUM_AT = 4,
	LEVEL = 1,
	SAVED_PART_MIN = 8, /* less does not pay for decompressing */
	PROBE_RUNS = 8,
	PROBE_RUN_SIZE = 64,
	PROBE_DISTINCT_MAX = 200, /* 512 random bytes have about 221 different values, give or take 5 */
};

/* Each thread keeps its contexts until it ends, since making one costs more than using it. */
static pthread_once_t keys_once = PTHREAD_ONCE_INIT;
static pthread_key_t compressor_key, decompressor_key;

static void free_compressor(void *context) { ZSTD_freeCCtx(context); }

static void free_decompressor(void *context) { ZSTD_freeDCtx(context); }

static void create_keys(void)
{
	int failed = pthread_key_create(&compressor_key, free_compressor);
	KV_ASSERT(failed == 0);
	failed = pthread_key_create(&decompressor_key, free_decompressor);
	KV_ASSERT(failed == 0);
}

static void *keep_context(pthread_key_t key, void *context)
{
	KV_ASSERT(context);
	int failed = pthread_setspecific(key, context);
	KV_ASSERT(failed == 0);
	return context;
}

static ZSTD_CCtx *compressor(void)
{
	pthread_once(&keys_once, create_keys);
	void *context = pthread_getspecific(compressor_key);
	return context ? context : keep_context(compressor_key, ZSTD_createCCtx());
}

static ZSTD_DCtx *decompressor(void)
{
	pthread_once(&keys_once, create_keys);
	void *context = pthread_getspecific(decompressor_key);
	return context ? context : keep_context(decompressor_key, ZSTD_createDCtx());
}

static uint32_t sum_of(const uint8_t *row, size_t size)
{
	return (uint32_t)hash64(slice_of(row + PACKED_ROW_HEAD_SIZE_AT, size - PACKED_ROW_HEAD_SIZE_AT));
}

bool packed_row_is_promising(struct slice value)
{
	if (value.size < PACKED_ROW_VALUE_MIN || value.size > PACKED_ROW_VALUE_MAX)
		return false;

	uint8_t seen[UINT8_MAX + 1] = {0};
	for (size_t run = 0; run < PROBE_RUNS; run++) {
		/* The ends of the pieces, because a compressed file begins with a header that is not random. */
		const uint8_t *at = value.data + (run + 1) * (value.size / PROBE_RUNS) - PROBE_RUN_SIZE;
		for (size_t i = 0; i < PROBE_RUN_SIZE; i++)
			seen[at[i]] = 1;
	}

	unsigned distinct = 0;
	for (size_t i = 0; i < sizeof seen; i++)
		distinct += seen[i];
	return distinct <= PROBE_DISTINCT_MAX;
}

bool packed_row_pack(struct slice record, size_t value_size, struct buf *out)
{
	KV_ASSERT(value_size >= PACKED_ROW_VALUE_MIN && value_size <= PACKED_ROW_VALUE_MAX);
	KV_ASSERT(value_size <= record.size);
	size_t head_size = record.size - value_size, frame_at = PACKED_ROW_HEADER_SIZE + head_size;
	size_t room = value_size - value_size / SAVED_PART_MIN, start = out->size;

	uint8_t *row = buf_extend(out, frame_at + room);
	size_t frame_size =
		ZSTD_compressCCtx(compressor(), row + frame_at, room, record.data + head_size, value_size, LEVEL);
	if (ZSTD_isError(frame_size)) {
		out->size = start;
		return false;
	}

	store_le32(row, PACKED_ROW_MAGIC);
	store_le32(row + PACKED_ROW_HEAD_SIZE_AT, (uint32_t)head_size);
	store_le32(row + PACKED_ROW_VALUE_SIZE_AT, (uint32_t)value_size);
	memcpy(row + PACKED_ROW_HEADER_SIZE, record.data, head_size);
	store_le32(row + SUM_AT, sum_of(row, frame_at + frame_size));
	out->size = start + frame_at + frame_size;
	return true;
}

bool packed_row_head(struct slice stored, struct slice *ret)
{
	if (!packed_row_is(stored) || load_le32(stored.data + SUM_AT) != sum_of(stored.data, stored.size))
		return false;

	*ret = slice_of(stored.data + PACKED_ROW_HEADER_SIZE, load_le32(stored.data + PACKED_ROW_HEAD_SIZE_AT));
	return true;
}

/** Decompressing in one call needs no memory beside the output, whatever the frame says. */
static bool append_unpacked(struct slice stored, struct buf *out)
{
	struct slice head;
	if (!packed_row_head(stored, &head))
		return false;

	size_t size = packed_row_full_size(stored), frame_at = PACKED_ROW_HEADER_SIZE + head.size;
	uint8_t *record = memcpy(buf_extend(out, size), head.data, head.size);
	size_t value_size = ZSTD_decompressDCtx(decompressor(), record + head.size, size - head.size,
						stored.data + frame_at, stored.size - frame_at);
	if (value_size == size - head.size)
		return true;

	out->size -= size;
	return false;
}

void packed_row_append_record(struct slice stored, struct buf *out)
{
	if (!append_unpacked(stored, out))
		buf_append_slice(out, stored);
}

void packed_row_unpack(struct buf *row)
{
	if (!packed_row_is(buf_slice(row)))
		return;

	CLEANUP(buf_release) struct buf packed = *row;
	*row = BUF_INIT;
	packed_row_append_record(buf_slice(&packed), row);
}
