/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/zones.h"

#include "cli/ctl/output.h"
#include "cli/text/text.h"

#define DISTANT_US 10000 /* as in the nodes' routing */

/** True if B is a member in the place of A. */
typedef bool share_place(const struct cluster_health *h, size_t a, size_t b);

static bool share_region(const struct cluster_health *h, size_t a, size_t b)
{
	return h->nodes[b].member && slice_equal(h->nodes[a].region, h->nodes[b].region);
}

static bool share_zone(const struct cluster_health *h, size_t a, size_t b)
{
	return share_region(h, a, b) && slice_equal(h->nodes[a].zone, h->nodes[b].zone);
}

/** The shortest round trip between the places of the nodes A and B, since load only adds to it. 0 if none is known. */
static uint64_t round_trip_us(const struct survey *s, const struct cluster_health *h, share_place *share, size_t a,
			      size_t b)
{
	uint64_t least_us = 0;
	for (size_t from = 0; from < s->node_count; from++) {
		for (size_t i = 0; s->answers[from] && i < s->answers[from]->peer_count; i++) {
			const struct kv_peer_status *peer = &s->answers[from]->peers[i];
			size_t to = survey_position(s, peer->node);
			if (to == s->node_count || peer->state != KV_PEER_UP || peer->round_trip_us == 0)
				continue;
			bool between =
				(share(h, a, from) && share(h, b, to)) || (share(h, b, from) && share(h, a, to));
			if (between && (least_us == 0 || peer->round_trip_us < least_us))
				least_us = peer->round_trip_us;
		}
	}
	return least_us;
}

json_t *zones_document(const struct survey *s, const struct cluster_health *h)
{
	KV_ASSERT(h->node_count == s->node_count);
	json_t *zones = json_array();
	for (size_t i = 0; i < h->node_count; i++) {
		struct zone_health zone;
		if (!cluster_health_zone(h, i, &zone))
			continue;
		json_t *row = json_object(), *trips = json_object();
		json_set_text(row, "name", s->nodes[i].zone);
		if (h->nodes[i].region.size > 0)
			json_set_text(row, "region", survey_region(s, i));
		json_set_number(row, "nodes_up", zone.members_up);
		json_set_number(row, "nodes_total", zone.members);
		json_set_number(row, "voters", zone.voters);
		json_set_bool(row, "losable", zone.losable);
		for (size_t other = 0; other < h->node_count; other++) {
			bool is_neighbor =
				other != i && share_region(h, i, other) && cluster_health_zone(h, other, &zone);
			uint64_t us = is_neighbor ? round_trip_us(s, h, share_zone, i, other) : 0;
			if (us > 0)
				json_set_number(trips, s->nodes[other].zone, us);
		}
		json_set(row, "round_trips_us", trips);
		json_array_append_new(zones, row);
	}
	return zones;
}

static json_t *region_object(const struct survey *s, const struct cluster_health *h, size_t position,
			     const struct region_health *region)
{
	json_t *row = json_object(), *stops = json_array(), *trips = json_object();
	json_set_text(row, "name", survey_region(s, position));
	json_set_number(row, "nodes_up", region->members_up);
	json_set_number(row, "nodes_total", region->members);
	json_set_number(row, "replicas", region->replicas);
	json_set_number(row, "voters", region->voters);
	json_set_number(row, "partitions_without_local_quorum", region->without_local_quorum);
	json_set_number(row, "hints_pending", region->hints_pending);
	json_set_bool(row, "losable", region->losable);

	const char *names[REGION_STOPS_MAX];
	size_t count = region_health_stops(region, names);
	for (size_t i = 0; i < count; i++)
		json_array_append_new(stops, json_string(names[i]));
	json_set(row, "loss_stops", stops);

	for (size_t i = 0; i < h->node_count; i++) {
		struct region_health other;
		bool is_other = i != position && cluster_health_region(h, i, &other);
		uint64_t us = is_other ? round_trip_us(s, h, share_region, position, i) : 0;
		if (us > 0)
			json_set_number(trips, survey_region(s, i), us);
	}
	json_set(row, "round_trips_us", trips);
	return row;
}

json_t *regions_document(const struct survey *s, const struct cluster_health *h)
{
	json_t *regions = NULL;
	for (size_t i = 0; i < h->node_count; i++) {
		struct region_health region;
		if (!cluster_health_region(h, i, &region))
			continue;
		if (!regions)
			regions = json_array();
		json_array_append_new(regions, region_object(s, h, i, &region));
	}
	return regions;
}

static json_int_t number_of(const json_t *object, const char *name)
{
	return json_integer_value(json_object_get(object, name));
}

static bool is_worth_a_table(json_t *zones, size_t region_count)
{
	size_t index;
	json_t *zone, *us;
	const char *name;
	bool worth = false;
	json_array_foreach(zones, index, zone)
	{
		worth |= number_of(zone, "nodes_total") > 1;
		json_object_foreach(json_object_get(zone, "round_trips_us"), name, us) worth |=
			json_integer_value(us) >= DISTANT_US;
	}
	return worth && json_array_size(zones) > MAX(region_count, (size_t)1);
}

/** The cells that a zone and a region have in common. */
static json_t *table_row(json_t *zone)
{
	CLEANUP(buf_release) struct buf up = BUF_INIT;
	CLEANUP(buf_release) struct buf trips = BUF_INIT;
	const char *name;
	json_t *us;
	buf_printf(&up, "%lld of %lld", number_of(zone, "nodes_up"), number_of(zone, "nodes_total"));
	json_object_foreach(json_object_get(zone, "round_trips_us"), name, us)
	{
		buf_printf(&trips, "%s%s ", trips.size > 0 ? ", " : "", *name ? name : "-");
		text_append_us(&trips, (uint64_t)json_integer_value(us));
	}
	json_t *row = json_object();
	json_set(row, "name", json_incref(json_object_get(zone, "name")));
	if (json_object_get(zone, "region"))
		json_set(row, "region", json_incref(json_object_get(zone, "region")));
	json_set_text(row, "up", buf_cstr(&up));
	json_set_text(row, "losable", json_is_true(json_object_get(zone, "losable")) ? "yes" : "no");
	json_set_text(row, "trips", buf_cstr(&trips));
	return row;
}

void zones_print(json_t *zones, size_t region_count)
{
	static const struct output_column columns[] = {{"ZONE", "name", 0},
						       {"NODES_UP", "up", 0},
						       {"CAN_BE_LOST", "losable", 0},
						       {"ROUND_TRIPS", "trips", 0},
						       {"REGION", "region", 0}};
	if (!is_worth_a_table(zones, region_count))
		return;
	struct output out;
	putchar('\n');
	output_begin(&out, OUTPUT_TABLE, columns, region_count > 0 ? ARRAY_SIZE(columns) : ARRAY_SIZE(columns) - 1);
	for (size_t i = 0; i < json_array_size(zones); i++)
		output_add(&out, table_row(json_array_get(zones, i)));
	output_end(&out);
}

static json_t *region_table_row(json_t *region)
{
	CLEANUP(buf_release) struct buf stops = BUF_INIT;
	json_t *names = json_object_get(region, "loss_stops"), *row = table_row(region);
	for (size_t i = 0; i < json_array_size(names); i++)
		buf_printf(&stops, "%s%s", i > 0 ? ", " : "", json_string_value(json_array_get(names, i)));
	json_set_text(row, "stops", buf_cstr(&stops));

	bool has_quorums = number_of(region, "partitions_without_local_quorum") == 0;
	if (number_of(region, "replicas") > 0)
		json_set_text(row, "local", has_quorums ? "yes" : "no");
	json_set(row, "replicas", json_incref(json_object_get(region, "replicas")));
	return row;
}

void regions_print(json_t *regions)
{
	static const struct output_column columns[] = {
		{"REGION", "name", 0},        {"NODES_UP", "up", 0},         {"REPLICAS", "replicas", COLUMN_RIGHT},
		{"LOCAL_QUORUM", "local", 0}, {"CAN_BE_LOST", "losable", 0}, {"LOSS_STOPS", "stops", 0},
		{"ROUND_TRIPS", "trips", 0}};
	if (!regions)
		return;
	struct output out;
	putchar('\n');
	output_begin(&out, OUTPUT_TABLE, columns, ARRAY_SIZE(columns));
	for (size_t i = 0; i < json_array_size(regions); i++)
		output_add(&out, region_table_row(json_array_get(regions, i)));
	output_end(&out);
}
