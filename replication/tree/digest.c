/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/tree/digest.h"

#include "base/bytes.h"
#include "base/mutant.h"
#include "replication/tree/tree_inside.h"

#define DIGEST_EMPTY 1u /* of a leaf without records, since 0 means none */

enum { RECENT_COUNT = 4096, RECENT_KEY_SIZE_MAX = 64 };

/** What the hash covers of a record. Zeroed, there is none. */
struct covered {
	struct version ver;
	uint64_t value_hash,
		expires_ms; /* a client that fixes its versions can send different writes under one of them */
	uint64_t fence;     /* this and `weak` depend on what a replica has seen */
	uint32_t size;
	uint8_t weak, tombstone, strong, type;
};

_Static_assert(sizeof(struct covered) == 6 * sizeof(uint64_t), "it is hashed as words, so it has no padding");

/**
 * The record that was written last in a leaf. It is left out of tree.digests and hashed on demand, so overwriting a hot key
 * needs no hash at all. Leaves share these entries.
 */
struct digest_recent {
	uint64_t *digest; /* that lacks it; NULL: the entry is free */
	struct covered record;
	uint32_t bucket, key_size;
	uint8_t key[RECENT_KEY_SIZE_MAX];
};

/* ---- the hash ---- */

/** SIZE is 0 if REC is absent. */
static struct covered covered_of(const struct record *rec, uint64_t size)
{
	if (size == 0)
		return (struct covered){0};

	return (struct covered){.ver = rec->ver,
				.value_hash = rec->value_hash,
				.expires_ms = rec->expires_ms,
				.fence = MUTANT(digestfence) ? 0 : rec->fence,
				.size = (uint32_t)size,
				.weak = rec->weak && !MUTANT(digestweak),
				.tombstone = rec->tombstone,
				.strong = rec->strong,
				.type = (uint8_t)rec->type};
}

static uint64_t hash_of(const struct trees *trees, uint32_t bucket, struct slice key, const struct covered *record)
{
	if (record->size == 0)
		return 0;

	struct siphash s = siphash_begin(MUTANT(digestunkeyed) ? (struct siphash_key){0} : trees->digest_key);
	for (size_t i = 0; i < sizeof *record; i += sizeof(uint64_t))
		siphash_add(&s, load_le64((const uint8_t *)record + i));

	siphash_add(&s, (uint64_t)bucket << 32 | key.size);
	size_t at = 0;
	for (; at + sizeof(uint64_t) < key.size; at += sizeof(uint64_t))
		siphash_add(&s, load_le64(key.data + at));

	uint8_t rest[sizeof(uint64_t)] = {0};
	memcpy(rest, key.data + at, key.size - at);
	siphash_add(&s, load_le64(rest));
	return siphash_end(s);
}

uint64_t digest_of_record(const struct node_core *core, const struct disk_key *key, const struct record *rec,
			  uint64_t size)
{
	const struct covered record = covered_of(rec, size);
	return hash_of(core->trees, key->bucket, key->key, &record);
}

uint64_t digest_fingerprint(const struct record *rec)
{
	const struct covered record = covered_of(rec, version_is_none(rec->ver) ? 0 : record_size(rec));
	return hash64(slice_of(&record, sizeof record)) | 1;
}

/* ---- leaves ---- */

static struct digest_recent *recent_at(const struct trees *trees, uint16_t partition, uint16_t leaf)
{
	/* The factor is odd, because a shard's partitions may all be multiples of a power of two. */
	return &trees->recent[(partition * (LEAVES_PER_PARTITION + 1) + leaf) % RECENT_COUNT];
}

static uint64_t hash_of_recent(const struct trees *trees, const struct digest_recent *recent)
{
	return hash_of(trees, recent->bucket, slice_of(recent->key, recent->key_size), &recent->record);
}

uint64_t digest_of_leaf(const struct node_core *core, uint16_t partition, uint16_t leaf)
{
	KV_ASSERT(leaf < LEAVES_PER_PARTITION);
	const struct tree *t = tree_at(core, partition);
	if (!t || !t->digests)
		return 0;

	if (MUTANT(digeststored))
		return DIGEST_EMPTY ^ t->leaves[leaf].hash;

	uint64_t digest = DIGEST_EMPTY ^ t->digests[leaf];
	const struct digest_recent *recent = recent_at(core->trees, partition, leaf);
	if (recent->digest == &t->digests[leaf])
		digest ^= hash_of_recent(core->trees, recent);
	return digest;
}

void digests_put(struct node_core *core, struct tree *t, const struct disk_key *key, const struct record *before,
		 const struct record *after, uint64_t after_size)
{
	uint64_t *digest = &t->digests[key->leaf];
	struct digest_recent *recent = recent_at(core->trees, key->partition, key->leaf);

	/* BEFORE was never added, so it need not be taken out. */
	if (recent->digest == digest && recent->bucket == key->bucket &&
	    slice_equal(slice_of(recent->key, recent->key_size), key->key)) {
		recent->record = covered_of(after, after_size);
		return;
	}

	if (before && !version_is_none(before->ver))
		*digest ^= digest_of_record(core, key, before, key->key.size + record_size(before));

	if (key->key.size > RECENT_KEY_SIZE_MAX) {
		*digest ^= digest_of_record(core, key, after, after_size);
		return;
	}

	if (recent->digest)
		*recent->digest ^= hash_of_recent(core->trees, recent);
	*recent = (struct digest_recent){.digest = digest,
					 .record = covered_of(after, after_size),
					 .bucket = key->bucket,
					 .key_size = (uint32_t)key->key.size};
	memcpy(recent->key, key->key.data, key->key.size);
}

/* ---- building ---- */

void digests_note_read(struct node_core *core, uint16_t partition)
{
	struct trees *trees = core->trees;
	struct tree *t = tree_at(core, partition);
	if (!t || t->state != TREE_READY || t->digests || siphash_key_is_zero(trees->digest_key))
		return;

	if (t->digester || ilink_is_linked(&t->digest_link))
		return;

	t->quorum_reads++;
	uint64_t cost_in_reads = t->keys / DIGEST_KEYS_PER_READ + t->bytes / DIGEST_BYTES_PER_READ;
	if (t->quorum_reads <= cost_in_reads)
		return;

	ilist_push_back(&trees->digests_due, &t->digest_link);
	digests_advance(core);
}

static void begin_build(struct node_core *core, struct tree *t)
{
	KV_ASSERT(t->state == TREE_READY && !t->digests && !t->digester);
	struct tree *digester = xcalloc(1, sizeof *digester);
	digester->partition = t->partition;
	digester->uncounted = true;
	digester->digests = xcalloc(LEAVES_PER_PARTITION, sizeof digester->digests[0]);
	tree_build_begin(core, digester);
	core->trees->digester = t->digester = digester;
}

void digests_advance(struct node_core *core)
{
	struct trees *trees = core->trees;
	if (trees->digester && trees->digester->state == TREE_AWAY && !trees->digester->scanning)
		tree_free(TAKE_PTR(trees->digester));

	if (!trees->digester && !ilist_is_empty(&trees->digests_due))
		begin_build(core, container_of(ilist_pop_front(&trees->digests_due), struct tree, digest_link));

	if (trees->digester && tree_may_build(core, trees->digester) && !core_yields(core))
		tree_build_page(core, trees->digester, DIGEST_BUILD_ROWS);
}

static void end_build(struct tree *t)
{
	t->digester->state = TREE_AWAY; /* it is freed once no scan points to it */
	t->digester = NULL;
}

void digests_built(struct node_core *core)
{
	struct tree *digester = core->trees->digester, *t = tree_at(core, digester->partition);
	KV_ASSERT(t && t->state == TREE_READY && t->digester == digester);
	KV_ASSERT(!t->digests && digester->build->touched.count == 0);

	if (!core->trees->recent)
		core->trees->recent = xcalloc(RECENT_COUNT, sizeof core->trees->recent[0]);
	t->digests = TAKE_PTR(digester->digests);
	core->stats.digests_ready++;
	end_build(t);
}

/* ---- forgetting ---- */

void digests_forget(struct node_core *core, struct tree *t)
{
	if (ilink_is_linked(&t->digest_link))
		ilist_remove(&t->digest_link);
	if (t->digester)
		end_build(t);

	t->quorum_reads = 0;
	if (!t->digests)
		return;

	for (uint16_t leaf = 0; leaf < LEAVES_PER_PARTITION; leaf++) {
		struct digest_recent *recent = recent_at(core->trees, t->partition, leaf);
		if (recent->digest == &t->digests[leaf])
			recent->digest = NULL;
	}
	free(TAKE_PTR(t->digests));
	core->stats.digests_ready--;
}

void digests_set_key(struct node_core *core, struct siphash_key key)
{
	struct trees *trees = core->trees;
	if (siphash_key_equal(trees->digest_key, key))
		return;

	trees->digest_key = key;
	for (uint32_t p = 0; p < trees->count; p++) {
		if (trees->of[p])
			digests_forget(core, trees->of[p]);
	}
	KV_ASSERT(core->stats.digests_ready == 0);
}
