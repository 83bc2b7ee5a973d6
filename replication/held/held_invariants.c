/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/held/held_invariants.h"

#include "replication/held/held_store.h"

static const char *broken_in_key(const struct held_store *store, const struct held_key *k)
{
	const struct held_sum *sum = &store->sums[k->partition];
	if (k->users == 0 || k->landings > k->users)
		return "a held key is in memory while it is in use, and only then";
	if (k->loaded && !ilist_is_empty(&k->loading))
		return "users wait only for a held row that is being read";
	if (!k->bytes)
		return NULL;
	const struct held_entry *e = &k->entry;
	const struct record *rec = &held_store_write(k)->rec;
	if (e->count > 1 && e->writes[0].merges && (!e->frozen || !version_less(e->writes[0].rec.ver, rec->ver)))
		return "a second held write follows only a frozen one, and has a later landing mark";
	if (rec->strong || rec->intent || !version_is_of_request(rec->org))
		return "a held write is an eventual one, with the origin of a request";
	if (sum->count == 0 || sum->bytes < k->key->size + k->bytes->size)
		return "the summary of a partition counts each held write";
	return sum->oldest > e->writes[0].rec.ver.hlc
		       ? "no held write is older than its summary says, on which purges rely"
		       : NULL;
}

static const char *broken_in_sums(const struct node_core *core)
{
	const struct held_store *store = core->held_store;
	uint64_t count = 0;
	for (uint32_t p = core->config.shard; p < core->map->desc.partitions; p += core->config.shard_count) {
		if ((store->sums[p].count == 0) != (store->sums[p].bytes == 0))
			return "a summary has bytes exactly if it has held writes";
		count += store->sums[p].count;
	}
	return count != store->count ? "the summaries add up to the count of held writes" : NULL;
}

const char *held_broken_invariant(const struct node_core *core)
{
	const struct held_store *store = core->held_store;
	if (store->count == 0 && store->keys.count == 0)
		return NULL;
	struct ilink *first = ilist_first(&store->syncing);
	if (first && container_of(first, struct held_use, link)->token <= core->write_done)
		return "nothing waits for a held write that is durable";
	if (!store->scanning && !ilist_is_empty(&store->pinned))
		return "only a running scan pins held keys";
	const char *broken = broken_in_sums(core);
	for (struct hmap_node *n = hmap_first(&store->keys); n && !broken; n = hmap_next(&store->keys, n))
		broken = broken_in_key(store, container_of(n, struct held_key, node));
	return broken;
}
