/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/zones.h"

#include "cli/ctl/output.h"
#include "cli/text/text.h"

#define DISTANT_US 10000 /* as in the nodes' routing */

static bool share_zone(const struct cluster_health *h, size_t a, size_t b)
{
	return h->nodes[b].member && slice_equal(h->nodes[a].zone, h->nodes[b].zone);
}

/** The shortest round trip between the zones of the nodes A and B, since load only adds to it. 0 if none is known. */
static uint64_t round_trip_us(const struct survey *s, const struct cluster_health *h, size_t a, size_t b)
{
	uint64_t least_us = 0;
	for (size_t from = 0; from < s->node_count; from++) {
		for (size_t i = 0; s->answers[from] && i < s->answers[from]->peer_count; i++) {
			const struct kv_peer_status *peer = &s->answers[from]->peers[i];
			size_t to = survey_position(s, peer->node);
			if (to == s->node_count || peer->state != KV_PEER_UP || peer->round_trip_us == 0)
				continue;
			bool between = (share_zone(h, a, from) && share_zone(h, b, to)) ||
				       (share_zone(h, b, from) && share_zone(h, a, to));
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
		json_set_number(row, "nodes_up", zone.members_up);
		json_set_number(row, "nodes_total", zone.members);
		json_set_number(row, "voters", zone.voters);
		json_set_bool(row, "losable", zone.losable);
		for (size_t other = 0; other < h->node_count; other++) {
			uint64_t us = other != i && cluster_health_zone(h, other, &zone)
					      ? round_trip_us(s, h, i, other)
					      : 0;
			if (us > 0)
				json_set_number(trips, s->nodes[other].zone, us);
		}
		json_set(row, "round_trips_us", trips);
		json_array_append_new(zones, row);
	}
	return zones;
}

static json_int_t number_of(const json_t *object, const char *name)
{
	return json_integer_value(json_object_get(object, name));
}

static bool is_worth_a_table(json_t *zones)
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
	return worth && json_array_size(zones) > 1;
}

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
	json_set_text(row, "up", buf_cstr(&up));
	json_set_text(row, "losable", json_is_true(json_object_get(zone, "losable")) ? "yes" : "no");
	json_set_text(row, "trips", buf_cstr(&trips));
	return row;
}

void zones_print(json_t *zones)
{
	static const struct output_column columns[] = {{"ZONE", "name", 0},
						       {"NODES_UP", "up", 0},
						       {"CAN_BE_LOST", "losable", 0},
						       {"ROUND_TRIPS", "trips", 0}};
	if (!is_worth_a_table(zones))
		return;
	struct output out;
	putchar('\n');
	output_begin(&out, OUTPUT_TABLE, columns, ARRAY_SIZE(columns));
	for (size_t i = 0; i < json_array_size(zones); i++)
		output_add(&out, table_row(json_array_get(zones, i)));
	output_end(&out);
}
