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

void splice_cut(struct msg_replica *r, struct msg_splice splice)
{
	struct record *rec = &r->record;
	KV_ASSERT(r->splice.kept == 0 && splice.kept > 0 && splice.kept <= rec->value.size);
	r->splice = splice;
	rec->value_size -= splice.kept;
	rec->value = slice_of(rec->value.data + splice.kept, rec->value_size);
}

struct blob *splice_join(struct msg_replica *r, const struct record *here)
{
	struct record *rec = &r->record;
	uint32_t kept = r->splice.kept;
	KV_ASSERT(kept > 0 && rec->has_value);
	if (!version_equal(here->ver, r->splice.base) || !here->has_value || here->value.size < kept)
		return NULL;
	struct blob *value = blob_new_uninit(kept + rec->value.size);
	if (!value)
		return NULL;
	memcpy(value->data, here->value.data, kept);
	if (rec->value.size > 0)
		memcpy(value->data + kept, rec->value.data, rec->value.size);
	if (hash64(blob_slice(value)) != rec->value_hash) {
		blob_unref(value);
		return NULL;
	}
	r->splice = (struct msg_splice){0};
	rec->value = blob_slice(value);
	rec->value_size = (uint32_t)value->size;
	return value;
}
