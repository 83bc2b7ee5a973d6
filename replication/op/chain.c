/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/chain.h"

#include "base/mutant.h"
#include "replication/op/op.h"

struct chain {
	struct hmap_node node;
	uint64_t id;
	uint32_t decided;     /* no write up to this index can be evaluated again */
	struct ilist members; /* by index */
	struct ilink idle_link;
};

static struct chain_member *member_at(struct ilink *link)
{
	return link ? container_of(link, struct chain_member, link) : NULL;
}

static struct chain *find(const struct chains *all, uint64_t id)
{
	struct hmap_node *node = hmap_first_same(&all->by_id, hash_u64(id));
	for (; node; node = hmap_next_same(node)) {
		struct chain *chain = container_of(node, struct chain, node);
		if (chain->id == id)
			return chain;
	}
	return NULL;
}

static struct chain *add(struct chains *all, uint64_t id)
{
	struct chain *chain = xcalloc(1, sizeof *chain);
	chain->id = id;
	ilist_init(&chain->members);
	hmap_add(&all->by_id, &chain->node, hash_u64(id));
	return chain;
}

static void forget_longest_idle(struct chains *all)
{
	struct chain *chain = container_of(ilist_pop_front(&all->idle), struct chain, idle_link);
	KV_ASSERT(ilist_is_empty(&chain->members));

	all->idle_count--;
	hmap_remove(&all->by_id, &chain->node);
	free(chain);
}

void chains_init(struct chains *all)
{
	*all = (struct chains){0};
	ilist_init(&all->idle);
}

void chains_release(struct chains *all)
{
	while (all->idle_count > 0)
		forget_longest_idle(all);

	KV_ASSERT(all->by_id.count == 0);
	hmap_release(&all->by_id);
}

/** A write that has left undecided, as one does that lacks memory, may come again once its successors have left too. */
static uint32_t next_index(const struct chain *chain)
{
	const struct chain_member *last = member_at(ilist_last(&chain->members));
	return MAX(chain->decided, last ? last->place.index : 0) + 1;
}

void chain_enter(struct node_core *core, struct chain_member *member)
{
	if (!chain_has(member) || member->chain)
		return;

	struct chains *all = core->chains;
	struct chain *chain = find(all, member->place.id);
	if (!chain && member->place.index == 1)
		chain = add(all, member->place.id);

	/* Its predecessor was refused on the way, was overtaken, or went to another node. */
	if (COVER_IF(!chain || member->place.index != next_index(chain), chain_gap))
		return;

	if (ilink_is_linked(&chain->idle_link)) {
		ilist_remove(&chain->idle_link);
		all->idle_count--;
	}
	member->chain = chain;
	ilist_push_back(&chain->members, &member->link);
}

bool chain_is_due(const struct chain_member *member)
{
	if (!chain_has(member))
		return true;
	if (!member->chain)
		return MUTANT(chaingap);

	return member->place.index <= member->chain->decided + 1 || MUTANT(chainearly);
}

const struct chain_member *chain_predecessor(const struct chain_member *member)
{
	KV_ASSERT(!chain_is_due(member));
	if (!member->chain)
		return NULL;

	const struct chain_member *before = member_at(ilist_prev(&member->chain->members, &member->link));
	return before && before->place.index + 1 == member->place.index ? before : NULL;
}

void chain_wake_successor(struct node_core *core, const struct chain_member *member)
{
	if (!member->chain)
		return;

	struct chain_member *next = member_at(ilist_next(&member->chain->members, &member->link));
	if (!next || !next->sleeps)
		return;

	KV_ASSERT(next->op->phase == PHASE_QUEUED);
	next->sleeps = false;
	op_set_timer(core, next->op, core->now.mono_us);
}

void chain_note_decided(const struct chain_member *member)
{
	if (!member->chain)
		return;

	/* The writes of a ballot are answered in any order. But a transaction that ends out of turn may only have been cancelled. */
	if (member->op || chain_is_due(member))
		member->chain->decided = MAX(member->chain->decided, member->place.index);
}

void chain_leave(struct node_core *core, struct chain_member *member)
{
	struct chains *all = core->chains;
	struct chain *chain = member->chain;
	if (!chain)
		return;

	chain_wake_successor(core, member);
	ilist_remove(&member->link);
	member->chain = NULL;
	if (!ilist_is_empty(&chain->members))
		return;

	ilist_push_back(&all->idle, &chain->idle_link);
	if (++all->idle_count > CHAINS_IDLE_MAX)
		forget_longest_idle(all);
}
