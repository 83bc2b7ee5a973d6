/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/checkers/check_cache.h"

#include "replication/core/core.h"
#include "replication/replica/record_cache.h"
#include "replication/replica/slot.h"
#include "storage/keyspace.h"
#include "storage/store_mem.h"
#include "tests/sim/sim.h"

struct look {
	struct sim *sim;
	const struct sim_node *node;
	size_t found; /* rows whose record is in memory, or its head */
};

static const struct slots *slots_of(const struct look *look, uint16_t partition)
{
	return look->node->cores[partition % look->sim->options.core_count].core->slots;
}

static bool compare_row(void *arg, struct slice name, struct slice value)
{
	struct look *look = arg;
	struct keyspace_key at;
	bool read = keyspace_data_parse(name, &at);
	KV_ASSERT(read);
	const struct cached *e = record_cache_peek(&slots_of(look, at.partition)->cache, at.bucket, at.key);
	if (!e)
		return true;
	look->found++;
	if (!e->record || e->record->size + e->left_out != value.size ||
	    !slice_equal(blob_slice(e->record), slice_of(value.data, e->record->size)))
		verdict_fail(&look->sim->verdict, "cache", UINT32_MAX,
			     "node %u has another record in memory than on its disk, of a key of partition %u",
			     look->node->index, at.partition);
	return true;
}

struct sums {
	size_t count, records, bytes;
};

static void add_list(const struct record_cache *c, const struct ilist *list, struct sums *ret)
{
	for (const struct ilink *l = ilist_first(list); l; l = ilist_next(list, l)) {
		const struct cached *e = container_of(l, struct cached, link);
		ret->count++;
		ret->records += e->record && cached_holds(c, e);
		ret->bytes += cached_bytes(e);
	}
}

/** Returns how many records are there, of ranges that still are. */
static size_t check_sums(const struct look *look, const struct slots *slots)
{
	const struct record_cache *c = &slots->cache;
	struct sums heads = {0}, all;
	add_list(c, &c->heads, &heads);
	all = heads;
	add_list(c, &c->whole, &all);
	if (all.count + slots->count != c->map.count || all.bytes != c->bytes || heads.bytes != c->heads_bytes ||
	    c->bytes > c->bytes_max)
		verdict_fail(
			&look->sim->verdict, "cache", UINT32_MAX,
			"node %u has %zu records of %zu bytes in memory, counts %zu of %zu, and may have %zu bytes",
			look->node->index, all.count, all.bytes, c->map.count - slots->count, c->bytes,
			c->bytes_max);
	return all.records;
}

void check_cache(struct sim *sim, const struct sim_node *n)
{
	struct look look = {.sim = sim, .node = n};
	size_t records = 0;
	if (!n->up || sim->options.record_cache_bytes == 0)
		return;
	for (uint32_t core = 0; core < sim->options.core_count; core++)
		records += check_sums(&look, n->cores[core].core->slots);
	store_mem_foreach(n->store, STORE_DATA, compare_row, &look);
	if (look.found != records)
		verdict_fail(&sim->verdict, "cache", UINT32_MAX,
			     "node %u has %zu records in memory, its disk has %zu of them", n->index, records,
			     look.found);
}
