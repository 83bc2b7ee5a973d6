/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/order.h"

#include "base/hash.h"

enum { MOVES_PER_COST = 8, TUPLES_MIN = 8 };

enum coll_order coll_order_of(enum value_type type, bool paged)
{
	KV_ASSERT(type != VALUE_STRING);
	if (type == VALUE_HASH || type == VALUE_SET)
		return paged ? ORDER_HASH : ORDER_MEMBER;
	return type == VALUE_ZSET ? ORDER_SCORE : type == VALUE_STREAM ? ORDER_MEMBER : ORDER_NONE;
}

struct coll_place coll_place_of(enum coll_order order, const struct coll_item *item)
{
	const uint64_t sign = UINT64_C(1) << 63;
	uint64_t prefix = 0;
	if (order == ORDER_HASH) {
		prefix = hash64(item->member);
	} else if (order == ORDER_SCORE) {
		uint64_t bits = load_le64(&item->score);
		prefix = bits & sign ? -bits : bits | sign; /* the same for both zeros */
	} else if (order == ORDER_EXPIRY) {
		prefix = item->expires_ms;
	} else if (order == ORDER_MEMBER && item->member.size >= sizeof prefix) {
		prefix = __builtin_bswap64(load_le64(item->member.data));
	} else if (order == ORDER_MEMBER) {
		for (size_t i = 0; i < item->member.size; i++)
			prefix |= (uint64_t)item->member.data[i] << (56 - 8 * i);
	}
	return (struct coll_place){prefix, item->member};
}

void coll_sort_release(struct coll_sort *sort)
{
	if (!sort->tuples)
		return;
	free(sort->tuples);
	free(sort->spare);
	*sort = (struct coll_sort){0};
}

struct coll_tuple *coll_sort_add(struct coll_sort *sort, struct coll_item *item)
{
	KV_ASSERT(!sort->spare);
	if (sort->count == sort->capacity) {
		sort->capacity = MAX(2 * sort->capacity, (uint32_t)TUPLES_MIN);
		sort->tuples = xrealloc(sort->tuples, sort->capacity * sizeof *sort->tuples);
	}
	sort->tuples[sort->count] = (struct coll_tuple){.item = item};
	return &sort->tuples[sort->count++];
}

void coll_sort_keep(struct coll_sort *sort, uint32_t count)
{
	KV_ASSERT(count <= sort->count);
	free(sort->spare);
	*sort = (struct coll_sort){.count = count, .tuples = sort->tuples, .capacity = count};
}

static bool tuple_before(const struct coll_tuple *a, const struct coll_tuple *b, struct coll_effort *effort)
{
	if (a->prefix != b->prefix)
		return a->prefix < b->prefix;
	effort->spent += COST_ITEM;
	return slice_compare(a->item->member, b->item->member) < 0;
}

/** Merges the pairs of sorted runs of WIDTH tuples into `spare`. */
static bool merge_pass(struct coll_sort *s, uint32_t width, struct coll_effort *effort)
{
	for (; s->merged < s->count; s->merged++) {
		if (s->merged % MOVES_PER_COST == 0 && !coll_step(effort, COST_ITEM))
			return false;
		uint32_t start = s->merged & ~(2 * width - 1);
		uint32_t middle = MIN(start + width, s->count), end = MIN(middle + width, s->count);
		if (s->merged == start) {
			s->left = start;
			s->right = middle;
		}
		bool right = s->left == middle ||
			     (s->right < end && tuple_before(&s->tuples[s->right], &s->tuples[s->left], effort));
		s->spare[s->merged] = s->tuples[right ? s->right : s->left];
		s->right += right;
		s->left += !right;
	}
	s->merged = 0;
	return true;
}

bool coll_sort_run(struct coll_sort *sort, enum coll_order order, struct coll_effort *effort)
{
	for (; order != ORDER_NONE && sort->placed < sort->count; sort->placed++) {
		struct coll_tuple *tuple = &sort->tuples[sort->placed];
		if (!coll_step(effort, COST_ITEM + tuple->item->member.size / BYTES_PER_COST))
			return false;
		tuple->prefix = coll_place_of(order, tuple->item).prefix;
	}
	for (; 1u << sort->passes < sort->count; sort->passes++) {
		if (!sort->spare)
			sort->spare = xmalloc(sort->count * sizeof *sort->spare);
		if (!merge_pass(sort, 1u << sort->passes, effort))
			return false;
		struct coll_tuple *sorted = sort->spare;
		sort->spare = sort->tuples;
		sort->tuples = sorted;
	}
	return true;
}

bool coll_sort_encode(struct coll_sort *sort, enum value_type type, enum coll_order order,
		      struct coll_effort *effort, struct buf *out)
{
	if (!coll_sort_run(sort, order, effort))
		return false;
	for (; sort->encoded < sort->count; sort->encoded++) {
		const struct coll_item *item = sort->tuples[sort->encoded].item;
		if (!coll_step(effort, COST_ITEM + coll_item_size(type, item) / BYTES_PER_COST))
			return false;
		if (sort->encoded == 0)
			coll_append_header(out, sort->count);
		coll_append_to_value(out, 0, type, item);
	}
	return true;
}

struct hashed {
	uint64_t hash;
	struct slice bytes; /* of the item */
};

static int by_hash(const void *left, const void *right)
{
	const struct hashed *a = left, *b = right;
	if (a->hash != b->hash)
		return a->hash < b->hash ? -1 : 1;
	struct reader in_a = reader_of(a->bytes), in_b = reader_of(b->bytes);
	return slice_compare(coll_read_sized(&in_a), coll_read_sized(&in_b));
}

static struct hashed read_hashed(struct reader *in, enum value_type type)
{
	struct slice bytes = in->rest;
	uint64_t hash = hash64(coll_read_item(in, type).member);
	KV_ASSERT(!in->failed);
	return (struct hashed){hash, slice_of(bytes.data, bytes.size - in->rest.size)};
}

/** Sorts the ITEMS into TO by comparing them. There are few, unless hashes collide. */
static void sort_bucket(enum value_type type, struct slice items, uint8_t *to, struct buf *scratch)
{
	size_t count = 0;
	buf_clear(scratch);
	for (struct reader in = reader_of(items); in.rest.size > 0; count++)
		*(struct hashed *)(void *)buf_extend(scratch, sizeof(struct hashed)) = read_hashed(&in, type);
	struct hashed *tuples = (void *)scratch->data;
	if (count > 1)
		qsort(tuples, count, sizeof *tuples, by_hash);
	for (size_t i = 0; i < count; to += tuples[i++].bytes.size)
		memcpy(to, tuples[i].bytes.data, tuples[i].bytes.size);
}

void coll_hash_sort_release(struct coll_hash_sort *sort)
{
	buf_release(&sort->sorted);
	free(sort->offsets);
	*sort = (struct coll_hash_sort){0};
}

/** Takes the item of IT at the offset *AT. False at the end, or if the run has paused. */
static bool next_hashed(const struct coll_iter *it, size_t *at, struct coll_effort *effort, struct hashed *ret)
{
	struct reader in = reader_of(slice_of(it->in.rest.data + *at, it->in.rest.size - *at));
	if (in.rest.size == 0 || !coll_step(effort, COST_ITEM))
		return false;
	*ret = read_hashed(&in, it->type);
	*at += ret->bytes.size;
	effort->spent += ret->bytes.size / BYTES_PER_COST;
	return true;
}

bool coll_hash_sort_run(struct coll_hash_sort *s, enum value_type type, struct slice value,
			struct coll_effort *effort)
{
	const struct coll_iter it = coll_iter_of(type, value);
	const uint64_t buckets = it.left / 2 + 1;
	KV_ASSERT(it.left > 0);
	if (!s->offsets)
		s->offsets = xcalloc(buckets + 1, sizeof *s->offsets);
	for (struct hashed item; next_hashed(&it, &s->counted_size, effort, &item);)
		s->offsets[((item.hash >> 32) * buckets >> 32) + 1] += (uint32_t)item.bytes.size;
	if (coll_halted(effort))
		return false;
	if (s->sorted.size == 0) {
		for (uint64_t i = 0; i < buckets; i++)
			s->offsets[i + 1] += s->offsets[i];
		coll_append_header(&s->sorted, it.left);
		buf_extend(&s->sorted, it.in.rest.size);
	}
	uint8_t *items = s->sorted.data + COLL_HEADER_SIZE;
	for (struct hashed item; next_hashed(&it, &s->spread_size, effort, &item);) {
		uint32_t *offset = &s->offsets[(item.hash >> 32) * buckets >> 32];
		memcpy(items + *offset, item.bytes.data, item.bytes.size);
		*offset += (uint32_t)item.bytes.size;
	}
	CLEANUP(buf_release) struct buf bucket = BUF_INIT;
	CLEANUP(buf_release) struct buf scratch = BUF_INIT;
	for (; s->finished < buckets && coll_step(effort, COST_ITEM + bucket.size / BYTES_PER_COST);
	     s->finished++) {
		uint32_t start = s->finished > 0 ? s->offsets[s->finished - 1] : 0;
		buf_clear(&bucket);
		buf_append(&bucket, items + start, s->offsets[s->finished] - start);
		sort_bucket(type, buf_slice(&bucket), items + start, &scratch);
	}
	return s->finished == buckets;
}
