/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/encoding.h"

#include "collection/stream.h"

enum { LENGTH_BITS = 7, LENGTH_MORE = 0x80, LENGTH_SIZE_MAX = 9 };

uint64_t coll_read_long_number(struct reader *in)
{
	uint64_t number = 0;
	for (unsigned i = 0; i < LENGTH_SIZE_MAX; i++) {
		uint8_t byte = reader_u8(in);
		number |= (uint64_t)(byte & (LENGTH_MORE - 1)) << LENGTH_BITS * i;
		if (byte & LENGTH_MORE)
			continue;
		if (byte == 0 && i > 0)
			break;
		return number;
	}
	in->failed = true;
	return 0;
}

struct coll_iter coll_iter_of(enum value_type type, struct slice value)
{
	KV_ASSERT(type != VALUE_STRING);
	struct coll_iter it = {.type = type, .in = reader_of(value)};
	if (!coll_format_is_plain(type, reader_u8(&it.in)))
		it.in.failed = true;
	it.left = reader_le32(&it.in);
	/* Callers allocate by the count, and an item takes at least one byte. */
	if (it.left > it.in.rest.size) {
		it.in.failed = true;
		it.left = 0;
	}
	return it;
}

bool coll_iter_next(struct coll_iter *it, struct coll_item *ret)
{
	if (it->left == 0)
		return false;
	struct coll_item item = coll_read_item(&it->in, it->type);
	if (it->in.failed)
		return false;
	it->left--;
	*ret = item;
	return true;
}

int coll_compare(enum value_type type, const struct coll_item *a, const struct coll_item *b)
{
	if (type == VALUE_ZSET && a->score < b->score)
		return -1;
	if (type == VALUE_ZSET && a->score > b->score)
		return 1;
	return slice_compare(a->member, b->member);
}

static int compare_slices(const void *a, const void *b)
{
	return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

/** In a sorted set, equal members need not be neighbours. */
static bool repeats_a_member(struct slice zset)
{
	struct coll_iter it = coll_iter_of(VALUE_ZSET, zset);
	CLEANUP(free_ptr) struct slice *members = xmalloc(it.left * sizeof *members);
	size_t count = 0;
	for (struct coll_item item; coll_iter_next(&it, &item);)
		members[count++] = item.member;
	qsort(members, count, sizeof *members, compare_slices);
	for (size_t i = 1; i < count; i++)
		if (slice_equal(members[i - 1], members[i]))
			return true;
	return false;
}

const char *coll_flaw(enum value_type type, struct slice value)
{
	struct coll_iter it = coll_iter_of(type, value);
	struct coll_item item, previous = {0};
	bool has_expiry = false;
	if (it.in.failed)
		return "the collection has an unknown format or a wrong count";
	if (it.left == 0)
		return "the collection is empty";
	for (bool first = true; coll_iter_next(&it, &item); first = false) {
		if (__builtin_isnan(item.score))
			return "a score is not a number";
		if (!first && type != VALUE_LIST && coll_compare(type, &previous, &item) >= 0)
			return "the items of the collection are repeated or out of order";
		const char *flaw = type == VALUE_STREAM ? stream_item_flaw(&item, first ? NULL : &previous) : NULL;
		if (flaw)
			return flaw;
		has_expiry |= item.expires_ms != 0;
		previous = item;
	}
	if (it.in.failed || it.in.rest.size > 0)
		return "the items of the collection do not match its size";
	if (has_expiry != (value.data[0] == COLL_FORMAT_EXPIRING))
		return "the format of the hash does not say whether a field expires";
	return type == VALUE_ZSET && repeats_a_member(value) ? "the sorted set has a member twice" : NULL;
}

static size_t number_size(uint64_t number)
{
	size_t size = 1;
	for (; number >= LENGTH_MORE; number >>= LENGTH_BITS)
		size++;
	return size;
}

static size_t sized_size(struct slice s) { return number_size(s.size) + s.size; }

size_t coll_item_size(enum value_type type, const struct coll_item *item)
{
	size_t size = sized_size(item->member);
	if (type == VALUE_HASH && item->expires_ms != 0)
		size += COLL_EXPIRY_MARK_SIZE + number_size(item->expires_ms);
	if (value_type_has_values(type))
		return size + sized_size(item->value);
	return type == VALUE_ZSET ? size + sizeof item->score : size;
}

void coll_append_number(struct buf *out, uint64_t number)
{
	uint8_t *at = buf_extend(out, LENGTH_SIZE_MAX + 1);
	for (; number >= LENGTH_MORE; number >>= LENGTH_BITS)
		*at++ = (uint8_t)(number | LENGTH_MORE);
	*at++ = (uint8_t)number;
	out->size = (size_t)(at - out->data);
}

static void append_sized(struct buf *out, struct slice s)
{
	KV_ASSERT(s.size <= UINT32_MAX);
	coll_append_number(out, s.size);
	buf_append_slice(out, s);
}

void coll_append_header(struct buf *out, uint32_t count)
{
	buf_append_u8(out, COLL_FORMAT);
	buf_append_le32(out, count);
}

void coll_append_item(struct buf *out, enum value_type type, const struct coll_item *item)
{
	if (type == VALUE_HASH && item->expires_ms != 0) {
		KV_ASSERT(item->expires_ms <= INT64_MAX);
		store_le16(buf_extend(out, COLL_EXPIRY_MARK_SIZE), COLL_EXPIRY_MARK);
		coll_append_number(out, item->expires_ms);
	}
	append_sized(out, item->member);
	if (value_type_has_values(type))
		append_sized(out, item->value);
	else if (type == VALUE_ZSET)
		buf_append(out, &item->score, sizeof item->score);
}

void coll_append_to_value(struct buf *out, size_t start, enum value_type type, const struct coll_item *item)
{
	KV_ASSERT(start + COLL_HEADER_SIZE <= out->size);
	coll_append_item(out, type, item);
	if (type == VALUE_HASH && item->expires_ms != 0)
		out->data[start] = COLL_FORMAT_EXPIRING;
}
