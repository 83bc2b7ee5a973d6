/* SPDX-License-Identifier: Apache-2.0 */
/* /cluster.json. A figure that is not known is null. */
#include "base/jsonw.h"
#include "server/status/overview.h"

static void put_figure(struct jsonw *w, const char *name, bool known, uint64_t value)
{
	if (known)
		jsonw_u64(w, name, value);
	else
		jsonw_null(w, name);
}

/** The nodes' SUM covers COPIES of partitions. Like the census, this takes the mean copy for each partition. */
static void put_total(struct jsonw *w, const char *name, uint64_t sum, uint64_t copies, const struct map_desc *map)
{
	put_figure(w, name, copies > 0,
		   copies > 0 ? (uint64_t)((unsigned __int128)sum * map->partitions / copies) : 0);
}

static void put_totals(struct jsonw *w, const struct overview_round *round, const struct map_desc *map)
{
	struct msg_node_report sum = {0};
	uint64_t copies = 0;
	for (uint32_t i = 0; i < map->node_count; i++) {
		const struct msg_node_report *r = round->reports[i];
		if (!r)
			continue;
		sum.rate += r->rate;
		sum.connections += r->connections;
		if (!r->counted)
			continue;
		sum.keys += r->keys;
		sum.data_bytes += r->data_bytes;
		copies += status_partitions_held(map, (node_id)i);
	}
	jsonw_object(w, "totals");
	jsonw_u64(w, "requests_per_sec", sum.rate);
	jsonw_u64(w, "connections", sum.connections);
	put_total(w, "keys", sum.keys, copies, map);
	put_total(w, "data_bytes", sum.data_bytes, copies, map);
	jsonw_object_end(w);
}

static void put_nodes(struct jsonw *w, const struct overview_round *round, const struct map_desc *map)
{
	jsonw_array(w, "nodes");
	for (uint32_t i = 0; i < map->node_count; i++) {
		const struct msg_node_report *r = round->reports[i];
		if (!r)
			continue;
		jsonw_object(w, NULL);
		jsonw_u64(w, "index", i);
		jsonw_text(w, "name", map->nodes[i].name);
		jsonw_text(w, "version", r->version);
		jsonw_u64(w, "cpu_milli", r->cpu_milli);
		jsonw_u64(w, "memory_bytes", r->memory_bytes);
		jsonw_u64(w, "requests_per_sec", r->rate);
		jsonw_u64(w, "connections", r->connections);
		jsonw_u64(w, "connections_max", r->connections_max);
		put_figure(w, "keys", r->counted, r->keys);
		put_figure(w, "data_bytes", r->counted, r->data_bytes);
		jsonw_object_end(w);
	}
	jsonw_array_end(w);
}

static struct usage_row usage_of(const struct overview_round *round, uint32_t bucket)
{
	struct reader in = reader_of(round->usage);
	for (struct usage_row row; usage_row_take(&in, &row);) {
		if (row.bucket == bucket)
			return row;
	}
	return (struct usage_row){0};
}

static void put_buckets(struct jsonw *w, const struct overview_round *round, const struct catalog *catalog)
{
	jsonw_array(w, "buckets");
	for (uint32_t i = 0; catalog && i < catalog->bucket_count; i++) {
		const struct catalog_bucket *b = &catalog->buckets[i];
		const struct usage_row usage = usage_of(round, b->number);
		jsonw_object(w, NULL);
		jsonw_text(w, "name", b->name);
		put_figure(w, "keys", round->has_usage, usage.keys);
		put_figure(w, "bytes", round->has_usage, usage.bytes);
		put_figure(w, "quota_bytes", b->policy.quota_bytes != 0, b->policy.quota_bytes);
		jsonw_object_end(w);
	}
	jsonw_array_end(w);
}

static void put_client(struct jsonw *w, struct slice node, const struct client_row *row)
{
	jsonw_object(w, NULL);
	jsonw_text(w, "node", node);
	jsonw_u64(w, "id", row->id);
	jsonw_str(w, "port", row->redis ? "redis" : "native");
	jsonw_text(w, "address", row->address);
	jsonw_text(w, "name", row->name);
	jsonw_text(w, "user", row->user);
	jsonw_text(w, "command", row->command);
	jsonw_u64(w, "requests_per_sec", row->rate);
	jsonw_u64(w, "requests", row->requests);
	jsonw_object_end(w);
}

/** Merges the nodes' lists, which are sorted. */
static void put_clients(struct jsonw *w, const struct overview_round *round, const struct map_desc *map)
{
	uint8_t taken[NODES_MAX] = {0};
	jsonw_array(w, "clients");
	for (uint32_t count = 0; count < CLIENTS_BUSIEST; count++) {
		const struct client_row *best = NULL;
		uint32_t node = 0;
		for (uint32_t i = 0; i < map->node_count; i++) {
			const struct msg_node_report *r = round->reports[i];
			if (r && taken[i] < r->busiest.count &&
			    (!best || r->busiest.items[taken[i]].rate > best->rate)) {
				best = &r->busiest.items[taken[i]];
				node = i;
			}
		}
		if (!best)
			break;
		taken[node]++;
		put_client(w, map->nodes[node].name, best);
	}
	jsonw_array_end(w);
}

void overview_json(const struct overview_round *round, const struct status *s, const struct catalog *catalog,
		   bool details, struct buf *out)
{
	static const struct map_desc none;
	const struct map_desc *map = s->map ? s->map : &none;
	struct jsonw w = JSONW_INIT(out);
	jsonw_object(&w, NULL);
	jsonw_bool(&w, "needs_upgrade", false);
	put_totals(&w, round, map);
	put_nodes(&w, round, map);
	if (details) {
		put_buckets(&w, round, catalog);
		put_clients(&w, round, map);
	}
	jsonw_object_end(&w);
	buf_append_u8(out, '\n');
}
