/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/pages/run.h"

#include <inttypes.h>

#include "collection/flush.h"
#include "collection/walk.h"
#include "replication/core/core.h"
#include "replication/model/page_limits.h"
#include "replication/model/page_set.h"
#include "replication/model/record.h"
#include "storage/keyspace.h"
#include "storage/store_mem.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/pages/clients.h"
#include "tests/sim/txn/request.h"
#include "tests/sim/txn/run.h"

#define CLEAN_MAX_US    (180 * USEC_PER_SEC)
#define REPORTED_MAX_US (30 * USEC_PER_SEC)

#define VIOLATED(disks, ...) verdict_fail(&(disks)->verdict, "pages", UINT32_MAX, __VA_ARGS__)

void sim_options_make_pages(struct sim_options *o)
{
	sim_options_make_txn(o);
	o->mix.page_size = 64u << hash_u64(o->seed) % 3;
	if (o->mix.page_size == SIM_FLOOD_ITEM_SIZE && o->ops_max == 0 && o->seed % 4 == 2) /* they are costly */
		o->mix.flood_size = SIM_FLOOD_SIZE;
	o->ops_max = o->ops_max ? MAX(o->ops_max, 32u) : 0; /* a flush locks dozens of keys */
}

/** The newest copy of a key on any disk. */
struct stored {
	struct blob *key, *bytes;
	struct record rec;
	bool named;
};

struct disks {
	struct stored *keys;
	uint32_t count;
	struct verdict verdict;
};

static struct stored *find(const struct disks *d, struct slice key)
{
	for (uint32_t i = 0; i < d->count; i++)
		if (slice_equal(blob_slice(d->keys[i].key), key))
			return &d->keys[i];
	return NULL;
}

static bool take_row(void *arg, struct slice name, struct slice value)
{
	struct disks *d = arg;
	struct keyspace_key at;
	struct record rec;
	if (!keyspace_data_parse(name, &at) || at.bucket != SIM_TXN_BUCKET)
		return true;
	struct blob *bytes = blob_new(value);
	enum kv_status status = record_decode(blob_slice(bytes), &rec);
	KV_ASSERT(status == KV_OK);
	struct stored *s = find(d, at.key);
	if (!s) {
		d->keys = xrealloc(d->keys, ++d->count * sizeof *d->keys);
		s = &d->keys[d->count - 1];
		*s = (struct stored){.key = blob_new(at.key)};
	}
	if (version_less(s->rec.ver, rec.ver)) {
		blob_unref(s->bytes);
		s->bytes = blob_ref(bytes);
		s->rec = rec;
	}
	blob_unref(bytes);
	return true;
}

static struct slice get_page(void *disks, const struct coll_ref *ref)
{
	uint8_t key[PAGE_KEY_SIZE];
	struct stored *s = find(disks, page_key_make(ref->tree, ref->number, key));
	if (!s || (ref->number != PAGE_ANCHOR && coll_page_stamp(s->rec.value) != ref->stamp))
		return slice_of(NULL, 0);
	s->named = true;
	return s->rec.value;
}

static void check_tree(struct disks *d, const struct stored *root, uint64_t tree)
{
	CLEANUP(buf_release) struct buf refs = BUF_INIT;
	struct coll_ref ref = {.tree = tree, .number = PAGE_ANCHOR};
	bool whole = slice_equal(get_page(d, &ref), blob_slice(root->key)) &&
		     coll_children(root->rec.value, tree, &refs);
	for (size_t at = 0; whole && at < refs.size; at += sizeof ref) {
		memcpy(&ref, refs.data + at, sizeof ref);
		whole = coll_children(get_page(d, &ref), tree, &refs);
	}
	if (!whole)
		VIOLATED(d, "page %" PRIu64 " of %.*s is missing", ref.number, (int)root->key->size,
			 (const char *)root->key->data);
}

static uint32_t number_of(struct slice digits)
{
	uint32_t number = 0;
	for (size_t i = 0; i < digits.size; i++)
		number = 10 * number + digits.data[i] - '0';
	return number;
}

static bool count_item(void *context, const struct coll_item *item)
{
	uint32_t *counts = context;
	if (item->member.data[0] == '0')
		counts[number_of(item->member) % SIM_PAGES_ITEMS] += item->value.size ? number_of(item->value) : 1;
	return true;
}

static void check_items(struct disks *d, enum value_type type, const struct sim_item *items)
{
	uint32_t counts[SIM_PAGES_ITEMS] = {0}, holders = 0;
	const struct coll_pages pages = {.get = get_page, .context = d};
	for (int side = 0; side < 2; side++) {
		const struct stored *s = find(d, sim_pages_key(type, side));
		if (s && !s->rec.tombstone)
			holders += coll_walk(&(struct coll_walk){.type = type,
								 .value = s->rec.value,
								 .pages = &pages,
								 .visit = count_item,
								 .context = counts}) == COLL_DONE;
	}
	if (holders != 1)
		VIOLATED(d, "%u keys hold the %s", holders, value_type_name(type));
	for (uint32_t i = 0; i < SIM_PAGES_ITEMS; i++)
		if (!items[i].taken && counts[i] != items[i].count)
			VIOLATED(d, "item %u of the %s has the count %u, not %u", i, value_type_name(type),
				 counts[i], items[i].count);
}

static bool count_flood(void *counts, const struct coll_item *item)
{
	((uint32_t *)counts)[item->member.data[0] % SIM_FLOODS]++;
	return true;
}

static void check_floods(struct disks *d, const struct sim_item *floods)
{
	uint32_t counts[SIM_FLOODS] = {0};
	const struct coll_pages pages = {.get = get_page, .context = d};
	for (uint32_t i = 0; i < SIM_FLOOD_KEYS; i++) {
		const struct stored *s = find(d, sim_pages_flood_key(i));
		if (!s || s->rec.tombstone)
			continue;
		struct coll_walk walk = {.type = s->rec.type,
					 .value = s->rec.value,
					 .pages = &pages,
					 .visit = count_flood,
					 .context = counts};
		if (coll_walk(&walk) != COLL_DONE)
			VIOLATED(d, "flooded key %u is unreadable", i);
	}
	for (uint32_t i = 0; i < SIM_FLOODS; i++)
		if (counts[i] != floods[i].count && !(floods[i].taken && counts[i] == 0))
			VIOLATED(d, "flood %u has left %u items, not %u", i, counts[i], floods[i].count);
}

static struct verdict check_disks(const struct sim_pages_clients *all)
{
	struct sim *sim = all->sim;
	struct disks d = {0};
	for (struct sim_node *n = sim->nodes; n < sim->nodes + sim->options.node_count; n++)
		if (sim_node_is_member(n))
			store_mem_foreach(n->store, STORE_DATA, take_row, &d);
	for (uint32_t i = 0; i < d.count; i++) {
		const struct stored *s = &d.keys[i];
		uint64_t tree = root_of(s->rec.type, s->rec.value).tree;
		if (s->rec.intent || (tree && (s->rec.expires_ms || coll_flush_is_due(s->rec.type, s->rec.value,
										      sim->options.mix.page_size))))
			VIOLATED(&d, "%.*s stays locked, expired or unflushed", (int)s->key->size,
				 (const char *)s->key->data);
		else if (tree)
			check_tree(&d, s, tree);
	}
	for (enum value_type type = VALUE_HASH; type <= VALUE_LIST && !d.verdict.violated; type++)
		check_items(&d, type, all->items[type]);
	if (!d.verdict.violated)
		check_floods(&d, all->floods);
	for (uint32_t i = 0; i < d.count; i++) {
		const struct stored *s = &d.keys[i];
		uint64_t tree, number;
		if (!s->named && !s->rec.tombstone && page_key_parse(blob_slice(s->key), &tree, &number))
			VIOLATED(&d, "no root names page %" PRIu64 " of tree %" PRIx64, number, tree);
		blob_unref(s->key);
		blob_unref(s->bytes);
	}
	free(d.keys);
	return d.verdict;
}

static void await_clean_disks(const struct sim_pages_clients *all, usec_t most_us)
{
	struct sim *sim = all->sim;
	for (usec_t us = 0; !sim->verdict.violated; us += USEC_PER_SEC) {
		struct verdict verdict = check_disks(all);
		if (!verdict.violated || us >= most_us) {
			sim->verdict = verdict;
			return;
		}
		sim_until(sim, NULL, USEC_PER_SEC);
	}
}

/** Beside many live trees, the patrol would take long to come by. Without faults, the reports alone must do. */
static void sweep_without_patrol(struct sim_pages_clients *all)
{
	struct sim *sim = all->sim;
	for (struct sim_node *n = sim->nodes; n < sim->nodes + sim->options.node_count; n++) {
		struct node_core *core = n->cores[0].core;
		if (core)
			core->config.sweep_round_us = CLEAN_MAX_US;
	}
	sim_until(sim, NULL, SWEEPER_ROUND_US);
	if (sim_pages_keep_versions(all))
		await_clean_disks(all, REPORTED_MAX_US);
}

bool sim_pages_run(struct sim *sim)
{
	struct sim_pages_clients all = {.sim = sim};
	if (sim_start(sim) && sim_catalog_create_strong(sim, SIM_TXN_BUCKET) && sim_pages_create(&all)) {
		faults_start(sim);
		if (sim_pages_work(&all) && sim_finish(sim) && sim_pages_keep_versions(&all))
			await_clean_disks(&all, CLEAN_MAX_US);
		if (!sim->verdict.violated)
			sweep_without_patrol(&all);
	} else {
		verdict_fail(&sim->verdict, "liveness", UINT32_MAX, "the cluster does not come up");
	}
	sim_pages_clients_release(&all);
	sim->cover.runs++;
	sim->cover.events += sim->handled;
	sim->cover.virtual_seconds += sim->now_us / USEC_PER_SEC;
	return !sim->verdict.violated;
}
