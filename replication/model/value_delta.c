/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/value_delta.h"

#include "base/bytes.h"
#include "base/hash.h"

enum {
	DELTA_HEADER_SIZE = 20,
	DELTA_VALUE_MAX = 128 << 10, /* bounds the time of a search */
	SAMPLE_SIZE_MAX = 256,       /* long enough to tell similar items apart */
	COMPARED_SIZE = 32,          /* bytes at a time */
};

/** Bytes that both values have. */
struct value_delta_stretch {
	size_t in_base, in_value, size;
};

/** Extends S in both directions, by STEP bytes at a time. */
static inline void extend(struct value_delta_stretch *s, struct slice base, struct slice value, size_t step)
{
	while (MIN(s->in_base, s->in_value) >= step &&
	       memcmp(base.data + s->in_base - step, value.data + s->in_value - step, step) == 0)
		*s = (struct value_delta_stretch){s->in_base - step, s->in_value - step, s->size + step};
	size_t most = MIN(base.size - s->in_base, value.size - s->in_value);
	while (s->size + step <= most &&
	       memcmp(base.data + s->in_base + s->size, value.data + s->in_value + s->size, step) == 0)
		s->size += step;
}

/** Searches VALUE for a sample of BASE from AT on. */
static struct value_delta_stretch find_stretch(struct slice base, struct slice value, size_t at)
{
	struct value_delta_stretch s = {.in_base = at, .size = MIN(base.size / 4, (size_t)SAMPLE_SIZE_MAX)};
	KV_ASSERT(s.size > 0 && at + s.size <= base.size);
	const uint8_t *found = memmem(value.data, value.size, base.data + at, s.size);
	if (!found)
		return (struct value_delta_stretch){0};
	s.in_value = (size_t)(found - value.data);
	extend(&s, base, value, COMPARED_SIZE);
	extend(&s, base, value, 1);
	return s;
}

bool value_delta_make(struct slice base, struct slice value, struct buf *out)
{
	if (MIN(base.size, value.size) <= DELTA_HEADER_SIZE || value.size > DELTA_VALUE_MAX)
		return false;
	struct value_delta_stretch s = find_stretch(base, value, base.size / 8);
	if (s.size < base.size / 2) {
		struct value_delta_stretch later = find_stretch(base, value, base.size / 8 * 5);
		s = later.size > s.size ? later : s;
	}
	if (s.size <= DELTA_HEADER_SIZE)
		return false;
	buf_append_le64(out, hash64(value));
	buf_append_le32(out, (uint32_t)s.in_base);
	buf_append_le32(out, (uint32_t)s.size);
	buf_append_le32(out, (uint32_t)s.in_value);
	buf_append(out, value.data, s.in_value);
	buf_append(out, value.data + s.in_value + s.size, value.size - s.in_value - s.size);
	return true;
}

bool value_delta_apply(struct slice base, struct slice delta, struct buf *out)
{
	struct reader in = reader_of(delta);
	uint64_t hash = reader_le64(&in);
	size_t offset = reader_le32(&in);
	size_t kept = reader_le32(&in);
	size_t head_size = reader_le32(&in);
	const uint8_t *head = reader_take(&in, head_size);
	if (in.failed || kept == 0 || offset > base.size || kept > base.size - offset)
		return false;
	size_t start = out->size;
	buf_append(out, head, head_size);
	buf_append(out, base.data + offset, kept);
	buf_append_slice(out, in.rest);
	bool fits = hash64(slice_of(out->data + start, out->size - start)) == hash;
	if (!fits)
		out->size = start;
	return fits;
}
