/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/splice.h"

#include "base/hash.h"
#include "replication/model/intent.h"

struct msg_splice splice_find(const struct record *base, const struct record *next, uint32_t size_min)
{
	KV_ASSERT(size_min > 0);
	uint32_t size = record_committed_size(base, base->value_size);
	bool same = base->has_value && next->has_value && size >= size_min &&
		    size == record_committed_size(next, next->value_size) &&
		    memcmp(base->value.data, next->value.data, size) == 0;
	return same ? (struct msg_splice){.base = base->ver, .kept = size} : (struct msg_splice){0};
}

enum { COMPARED_SIZE = 256 }; /* bytes at a time */

/** How many of the first MOST bytes of A and B are equal, counting from their ends with BACKWARDS. */
static uint32_t equal_size(struct slice a, struct slice b, size_t most, bool backwards)
{
	size_t at = 0;
	for (size_t step = COMPARED_SIZE; step > 0; step /= COMPARED_SIZE) {
		while (at + step <= most && memcmp(a.data + (backwards ? a.size - at - step : at),
						   b.data + (backwards ? b.size - at - step : at), step) == 0)
			at += step;
	}
	return (uint32_t)at;
}

struct msg_splice splice_find_ends(const struct record *base, const struct record *next, uint32_t size_min)
{
	KV_ASSERT(size_min > 0);
	size_t most = MIN(base->value.size, next->value.size);
	if (!base->has_value || !next->has_value || most < size_min)
		return (struct msg_splice){0};
	struct msg_splice splice = {.base = base->ver};
	splice.kept = equal_size(base->value, next->value, most, /* backwards= */ false);
	splice.kept_end = equal_size(base->value, next->value, most - splice.kept, /* backwards= */ true);
	return msg_splice_size(splice) >= size_min ? splice : (struct msg_splice){0};
}

void splice_cut(struct msg_replica *r, struct msg_splice splice)
{
	struct record *rec = &r->record;
	size_t size = msg_splice_size(splice);
	KV_ASSERT(msg_splice_size(r->splice) == 0 && size > 0 && size <= rec->value.size);
	r->splice = splice;
	rec->value_size -= (uint32_t)size;
	rec->value = slice_of(rec->value.data + splice.kept, rec->value_size);
}

struct blob *splice_join(struct msg_replica *r, const struct record *here)
{
	struct record *rec = &r->record;
	size_t size = msg_splice_size(r->splice), kept = r->splice.kept, kept_end = r->splice.kept_end;
	KV_ASSERT(size > 0 && rec->has_value);
	if (!version_equal(here->ver, r->splice.base) || !here->has_value || here->value.size < size)
		return NULL;
	struct blob *value = blob_new_uninit(size + rec->value.size);
	if (!value)
		return NULL;
	memcpy(value->data, here->value.data, kept);
	if (rec->value.size > 0)
		memcpy(value->data + kept, rec->value.data, rec->value.size);
	memcpy(value->data + value->size - kept_end, here->value.data + here->value.size - kept_end, kept_end);
	if (hash64(blob_slice(value)) != rec->value_hash) {
		blob_unref(value);
		return NULL;
	}
	r->splice = (struct msg_splice){0};
	rec->value = blob_slice(value);
	rec->value_size = (uint32_t)value->size;
	return value;
}
