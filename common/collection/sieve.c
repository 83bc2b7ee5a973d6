/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/sieve.h"

#include "base/hash.h"
#include "collection/rope.h"

struct leaf {
	struct hmap_node node;
	struct coll_ref ref;
	enum coll_sifted sifted;
};

enum coll_sifted coll_sieve_find(const struct coll_sieve *sieve, const struct coll_ref *leaf)
{
	for (struct hmap_node *node = hmap_first_same(&sieve->leaves, hash_u64(leaf->number)); node;
	     node = hmap_next_same(node)) {
		const struct leaf *known = container_of(node, struct leaf, node);
		if (known->ref.tree == leaf->tree && known->ref.number == leaf->number &&
		    known->ref.stamp == leaf->stamp)
			return known->sifted;
	}
	return SIFTED_UNKNOWN;
}

void coll_sieve_add(struct coll_sieve *sieve, const struct coll_ref *leaf, enum coll_sifted sifted)
{
	KV_ASSERT(sifted != SIFTED_UNKNOWN);
	sieve->arena.limit = SIZE_MAX;
	struct leaf *known = coll_alloc(&sieve->arena, sizeof *known);
	*known = (struct leaf){.ref = *leaf, .sifted = sifted};
	hmap_add(&sieve->leaves, &known->node, hash_u64(leaf->number));
}

void coll_sieve_release(struct coll_sieve *sieve)
{
	hmap_release(&sieve->leaves);
	arena_release(&sieve->arena);
}
