/* SPDX-License-Identifier: Apache-2.0 */
/* Layouts of regions: the first one, the table, the voters, the changes, and the map's image. */
#include "tests/support/test.h"

#include "base/rng.h"
#include "proto/region.h"
#include "replication/model/cluster_map.h"
#include "replication/plan/first_layout.h"
#include "replication/plan/layout.h"
#include "replication/plan/map_image.h"
#include "replication/plan/membership_rules.h"
#include "replication/plan/voters.h"
#include "tests/support/msg_gen.h"

enum { PARTITIONS = 64, NODES = 48, LAYOUTS = 1 << REPLICAS_MAX };

static const char *const region_names[] = {"east", "west", "north", "south", "up", "down", "far"};
static const char *const zone_names[] = {"z0", "z1", "z2", "z3", "z4", "z5", "z6"};

/** A cluster. Its map is a draft once it is formed. */
struct bed {
	struct rng rng;
	struct layout_wish wish;
	struct map_node nodes[NODES];
	uint32_t node_count;
	char names[NODES][12];
	bool live[NODES_MAX];
	struct map_draft d;
	struct error err;
};

static void bed_release(struct bed *b) { map_draft_release(&b->d); }

static struct map_node new_node(struct bed *b, const char *region, const char *zone, uint32_t weight)
{
	uint32_t i = b->node_count++;
	assert_true(i < NODES);
	snprintf(b->names[i], sizeof b->names[i], "n%u", i);
	b->live[i] = true;
	b->nodes[i] = (struct map_node){.index = (node_id)i,
					.uuid = {{(uint8_t)(i + 1)}},
					.state = NODE_NORMAL,
					.name = slice_str(b->names[i]),
					.peer_address = slice_str(b->names[i]),
					.client_address = slice_str(b->names[i]),
					.region = slice_str(region),
					.zone = slice_str(zone),
					.weight = weight,
					.features = (UINT64_C(1) << LEVEL_ADOPTED) - 1};
	return b->nodes[i];
}

/** Each node is a zone of its own. */
static void add_nodes(struct bed *b, const char *region, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		(void)new_node(b, region, zone_names[i], /* weight= */ 100);
}

static void wish(struct bed *b, const char *region, uint32_t replicas)
{
	b->wish.regions[b->wish.region_count++] =
		(struct map_region){.name = slice_str(region), .replicas = replicas};
}

static enum kv_status form(struct bed *b)
{
	node_id rows[PARTITIONS * REPLICAS_MAX];
	uint64_t epochs[PARTITIONS];
	for (uint32_t p = 0; p < PARTITIONS; p++)
		epochs[p] = 1;
	struct map_desc map = {.cluster = {{1}},
			       .epoch = 1,
			       .partitions = PARTITIONS,
			       .node_count = b->node_count,
			       .nodes = b->nodes,
			       .rows = rows,
			       .config_epochs = epochs,
			       .feature_level = LEVEL_ADOPTED};
	enum kv_status status = first_layout_choose(&map, &b->wish, &b->err);
	if (status == KV_OK)
		status = layout_plan(&map, /* rows= */ NULL, rows, &b->err);
	if (status != KV_OK)
		return status;

	map.voter_count = voters_choose(&map, /* fit= */ NULL, map.voters);
	assert_int_equal(cluster_map_check(&map, NULL), KV_OK);
	map_draft_init(&b->d, &map);
	return KV_OK;
}

/** Each region has as many nodes as replicas. The third may have none. */
static void form_three(struct bed *b, uint32_t east, uint32_t west, uint32_t north)
{
	const uint32_t replicas[] = {east, west, north};
	for (size_t i = 0; i < ARRAY_SIZE(replicas) && replicas[i] > 0; i++) {
		add_nodes(b, region_names[i], replicas[i]);
		wish(b, region_names[i], replicas[i]);
	}
	assert_int_equal(form(b), KV_OK);
}

/** Layout NUMBER, 1 to LAYOUTS - 1, has a replica for each binary digit, and each 1 begins a region. The nodes are random. */
static void form_layout(struct bed *b, uint32_t number, uint64_t seed)
{
	rng_init(&b->rng, seed * LAYOUTS + number);
	for (int digit = 31 - __builtin_clz(number); digit >= 0; digit--) {
		if (number >> digit & 1)
			wish(b, region_names[b->wish.region_count], 0);
		b->wish.regions[b->wish.region_count - 1].replicas++;
	}

	for (uint32_t r = 0; r < b->wish.region_count; r++) {
		uint64_t nodes = b->wish.regions[r].replicas + rng_below(&b->rng, 5);
		uint64_t zones = rng_between(&b->rng, 1, 4);
		for (uint64_t i = 0; i < nodes; i++)
			(void)new_node(b, region_names[r], zone_names[i % zones],
				       (uint32_t)rng_between(&b->rng, 1, 3) * 100);
	}
	assert_int_equal(form(b), KV_OK);
}

/** As a node does it: a refused change leaves no trace, and any other gives a valid map. */
static enum change_effect change(struct bed *b, struct change_order order)
{
	struct map_draft next;
	map_draft_init(&next, &b->d.desc);
	order.live = b->live;
	enum change_effect effect = change_apply(&next, &order, &b->err);
	if (effect != CHANGE_DRAFTED) {
		map_draft_release(&next);
		return effect;
	}

	assert_int_equal(cluster_map_check(&next.desc, NULL), KV_OK);
	map_draft_release(&b->d);
	b->d = next;
	return effect;
}

static struct change_order of_region(enum change_kind kind, const char *region, uint32_t replicas)
{
	return (struct change_order){
		.kind = kind, .node = NODE_NONE, .region = slice_str(region), .replicas = replicas};
}

static struct change_order joining(struct bed *b, const char *region)
{
	return (struct change_order){.kind = NODE_ADD, .node = NODE_NONE, .self = new_node(b, region, "new", 100)};
}

static void must(struct bed *b, struct change_order order) { assert_int_equal(change(b, order), CHANGE_DRAFTED); }

static void commit(struct bed *b) { must(b, (struct change_order){.kind = CHANGE_COMMIT}); }

static void assert_says(const struct bed *b, const char *part)
{
	if (!strstr(b->err.message, part))
		fail_msg("\"%s\" lacks \"%s\"", b->err.message, part);
}

static void assert_refused(struct bed *b, struct change_order order, const char *part)
{
	assert_int_equal(change(b, order), CHANGE_REFUSED);
	assert_says(b, part);
}

/** The nodes of REGION among the SIZE of ROW, a bit each. */
static uint64_t members_in(const struct map_desc *map, const node_id *row, uint32_t size, struct slice region)
{
	uint64_t members = 0;
	for (uint32_t i = 0; i < size; i++)
		members |= slice_equal(map->nodes[row[i]].region, region) ? UINT64_C(1) << row[i] : 0;
	return members;
}

/** Plans anew. Each region gets its number, and none but CHANGED gets other nodes. */
static void assert_moves_only_in(const struct map_desc *map, struct slice changed)
{
	node_id plan[PARTITIONS * REPLICAS_MAX];
	assert_int_equal(layout_plan(map, map->rows, plan, NULL), KV_OK);
	for (const struct map_region *region = map->regions; region < map->regions + map->region_count; region++) {
		for (uint32_t p = 0; p < PARTITIONS; p++) {
			uint64_t planned =
				members_in(map, plan + (size_t)p * map->replicas, map->replicas, region->name);
			assert_int_equal(__builtin_popcountll(planned), region->replicas);
			if (!slice_equal(region->name, changed))
				assert_int_equal(planned, members_in(map, map_row(map, p), map_row_size(map, p),
								     region->name));
		}
	}
}

/* ---- the table ---- */

static int zones_of(const struct map_desc *map, uint64_t members)
{
	uint32_t zones = 0;
	for (uint32_t i = 0; i < map->node_count; i++)
		zones |= members >> i & 1 ? 1u << (map->nodes[i].zone.data[1] - '0') : 0;
	return __builtin_popcount(zones);
}

static uint64_t nodes_in(const struct map_desc *map, struct slice region)
{
	uint64_t members = 0;
	for (uint32_t i = 0; i < map->node_count; i++)
		members |= slice_equal(map->nodes[i].region, region) ? UINT64_C(1) << i : 0;
	return members;
}

static void every_region_gets_its_number_in_as_many_zones_as_it_has(void **state)
{
	for (uint32_t layout = 1; layout < LAYOUTS; layout++) {
		CLEANUP(bed_release) struct bed b = {0};
		form_layout(&b, layout, /* seed= */ 1);
		const struct map_desc *map = &b.d.desc;
		assert_int_equal(map->region_count, __builtin_popcount(layout));

		for (const struct map_region *r = b.wish.regions; r < b.wish.regions + b.wish.region_count; r++) {
			int zones = MIN(zones_of(map, nodes_in(map, r->name)), (int)r->replicas);
			for (uint32_t p = 0; p < PARTITIONS; p++) {
				uint64_t members = members_in(map, map_row(map, p), map->replicas, r->name);
				assert_int_equal(__builtin_popcountll(members), r->replicas);
				assert_int_equal(zones_of(map, members), zones);
			}
		}
	}
}

static void a_region_shares_by_its_own_weights(void **state)
{
	for (uint32_t replicas = 1; replicas < REPLICAS_MAX; replicas++) {
		CLEANUP(bed_release) struct bed b = {0};
		for (uint32_t i = 0; i < 2 * replicas; i++)
			(void)new_node(&b, "east", zone_names[i / 2], i % 2 ? 300 : 100);
		(void)new_node(&b, "west", "z0", WEIGHT_MAX);
		wish(&b, "east", replicas);
		wish(&b, "west", 1);
		assert_int_equal(form(&b), KV_OK);

		uint32_t load[NODES] = {0};
		for (size_t cell = 0; cell < map_cells(&b.d.desc); cell++)
			load[b.d.rows[cell]]++;
		for (uint32_t i = 0; i < 2 * replicas; i++) {
			uint32_t share = PARTITIONS * b.nodes[i].weight / 400;
			assert_in_range(load[i], share - 1, share + 1);
		}
	}
}

static void a_change_in_one_region_moves_no_copy_in_another(void **state)
{
	for (uint32_t layout = 1; layout < LAYOUTS; layout++) {
		CLEANUP(bed_release) struct bed b = {0};
		form_layout(&b, layout, /* seed= */ 2);
		assert_moves_only_in(&b.d.desc, slice_str("none"));

		const struct map_node node = b.nodes[rng_below(&b.rng, b.node_count)];
		const char *region = (const char *)node.region.data;
		uint32_t replicas = map_region_named(&b.d.desc, node.region)->replicas;
		bool may_grow = b.d.desc.replicas < REPLICAS_MAX;
		const struct change_order orders[] = {
			joining(&b, region),
			{.kind = NODE_WEIGHT, .node = node.index, .weight = 1},
			{.kind = NODE_ZONE, .node = node.index, .zone = slice_str("other")},
			of_region(REGION_REPLICAS, region, may_grow ? replicas + 1 : replicas - 1),
			joining(&b, region),
			{.kind = NODE_LEAVE, .node = node.index},
		};
		for (size_t i = 0; i < ARRAY_SIZE(orders); i++) {
			must(&b, orders[i]);
			commit(&b);
			assert_moves_only_in(&b.d.desc, node.region);
		}
	}
}

static void a_region_comes_or_goes_without_a_move_in_the_others(void **state)
{
	for (uint32_t layout = 1; layout < LAYOUTS; layout++) {
		CLEANUP(bed_release) struct bed b = {0};
		form_layout(&b, layout, /* seed= */ 3);
		if (b.wish.region_count > 1) {
			must(&b, of_region(REGION_LEAVE, "east", 0));
			commit(&b);
			assert_moves_only_in(&b.d.desc, slice_str("east"));
		}
		if (b.d.desc.replicas < REPLICAS_MAX) {
			must(&b, joining(&b, "new"));
			must(&b, of_region(REGION_REPLICAS, "new", 1));
			commit(&b);
			assert_moves_only_in(&b.d.desc, slice_str("new"));
		}
	}
}

/** A cluster without regions, of random nodes. */
static void form_plain(struct bed *b, uint64_t seed)
{
	rng_init(&b->rng, seed);
	b->wish.replicas = 1 + 2 * (uint32_t)rng_below(&b->rng, 4);
	uint64_t nodes = b->wish.replicas + rng_below(&b->rng, 12), zones = rng_between(&b->rng, 1, 5);
	for (uint64_t i = 0; i < nodes; i++) {
		const char *zone = zone_names[rng_below(&b->rng, zones)];
		(void)new_node(b, "", zone, (uint32_t)rng_between(&b->rng, 1, 400));
	}
	assert_int_equal(form(b), KV_OK);
}

static void naming_moves_nothing_and_keeps_the_voters(void **state)
{
	for (uint64_t seed = 0; seed < 200; seed++) {
		CLEANUP(bed_release) struct bed b = {0};
		form_plain(&b, seed);
		must(&b, of_region(REGION_NAME, "east", 0));
		assert_int_equal(b.d.desc.regions[0].replicas, b.wish.replicas);
		assert_moves_only_in(&b.d.desc, slice_str("none"));

		node_id voters[VOTERS_MAX];
		assert_int_equal(voters_choose(&b.d.desc, /* fit= */ NULL, voters), b.d.desc.voter_count);
		assert_memory_equal(voters, b.d.desc.voters, sizeof voters);
	}
}

static uint64_t fold(uint64_t digest, const node_id *nodes, size_t count)
{
	for (size_t i = 0; i < count; i++)
		digest = digest * 1099511628211u + nodes[i];
	return digest;
}

/** Folds how many partitions each node has in ROWS. */
static uint64_t fold_loads(uint64_t digest, const node_id *rows, size_t cells)
{
	node_id loads[NODES_MAX] = {0};
	for (size_t i = 0; i < cells; i++)
		loads[rows[i]]++;
	return fold(digest, loads, NODES_MAX);
}

/** The digest was made with the planner of release 0.9.0. Which partitions a node gets has changed since, for the sake of its shards. */
static void without_regions_loads_and_voters_are_those_of_0_9_0(void **state)
{
	uint64_t digest = 0;
	for (uint64_t seed = 0; seed < 200; seed++) {
		CLEANUP(bed_release) struct bed b = {0};
		form_plain(&b, seed);
		digest = fold_loads(digest, b.d.rows, map_cells(&b.d.desc));
		digest = fold(digest, b.d.desc.voters, b.d.desc.voter_count);

		must(&b, joining(&b, ""));
		must(&b, (struct change_order){.kind = NODE_LEAVE, .node = 0});
		if (seed % 2 == 0 && b.wish.replicas > 1)
			must(&b, (struct change_order){.kind = CHANGE_REPLICAS, .replicas = b.wish.replicas - 2});
		commit(&b);
		node_id voters[VOTERS_MAX];
		digest = fold(digest, voters, voters_choose(&b.d.desc, /* fit= */ NULL, voters));
	}
	assert_int_equal(digest, UINT64_C(0xdf0939669eaed23c));
}

/* ---- the voters ---- */

static void assert_voters_survive_what_the_data_does(const struct map_desc *map)
{
	node_id voters[VOTERS_MAX];
	uint32_t count = voters_choose(map, /* fit= */ NULL, voters);
	for (const struct map_node *node = map->nodes; node < map->nodes + map->node_count; node++) {
		const struct map_region *region = map_region_named(map, node->region);
		uint32_t lost = (uint32_t)__builtin_popcountll(members_in(map, voters, count, node->region));
		if (!region || 2 * region->replicas < map->replicas)
			assert_true(2 * lost < count);
	}
}

static void the_voters_survive_the_loss_of_a_region_whenever_the_data_does(void **state)
{
	for (uint32_t run = LAYOUTS; run < 8 * LAYOUTS; run++) {
		if (run % LAYOUTS == 0)
			continue;
		CLEANUP(bed_release) struct bed b = {0};
		form_layout(&b, run % LAYOUTS, /* seed= */ run / LAYOUTS);
		assert_voters_survive_what_the_data_does(&b.d.desc);

		for (int i = 0; i < 4; i++)
			must(&b, joining(&b, "empty"));
		commit(&b);
		assert_voters_survive_what_the_data_does(&b.d.desc);
	}
}

/* ---- the first layout ---- */

static void each_region_gets_the_default_for_its_nodes(void **state)
{
	CLEANUP(bed_release) struct bed b = {0};
	add_nodes(&b, "east", 4);
	add_nodes(&b, "west", 3);
	add_nodes(&b, "north", 2);
	assert_int_equal(form(&b), KV_OK);
	assert_int_equal(b.d.desc.regions[0].replicas, 3);
	assert_int_equal(b.d.desc.regions[1].replicas, 3);
	assert_int_equal(b.d.desc.regions[2].replicas, 1);
}

static void a_first_layout_that_cannot_be_met_is_refused_with_its_reason(void **state)
{
	static const struct {
		const char *third; /* the region of three more nodes, beside three in east and two in west */
		uint32_t replicas, east, west, north;
		const char *part;
	} cases[] = {
		{"east", 0, 3, 3, 0,
		 "region west needs a node for each of its replicas (3), but would have 2; add 1"},
		{"east", 0, 3, 2, 2,
		 "region north needs a node for each of its replicas (2), but would have 0; add 2"},
		{"east", 0, 3, 0, 0, "region west has nodes but no replicas"},
		{"east", 3, 0, 0, 0, "several regions"},
		{"north", 0, 3, 2, 3, "more than 7 replicas"},
		{"", 0, 0, 0, 0, "n5 has no node.region"},
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		CLEANUP(bed_release) struct bed b = {.wish.replicas = cases[i].replicas};
		add_nodes(&b, "east", 3);
		add_nodes(&b, "west", 2);
		add_nodes(&b, cases[i].third, 3);
		const uint32_t wished[] = {cases[i].east, cases[i].west, cases[i].north};
		for (size_t r = 0; r < ARRAY_SIZE(wished) && wished[r] > 0; r++)
			wish(&b, region_names[r], wished[r]);
		assert_int_equal(form(&b), KV_INVALID);
		assert_says(&b, cases[i].part);
	}
}

/* ---- changes ---- */

static void no_new_region_differs_from_another_only_in_case(void **state)
{
	CLEANUP(bed_release) struct bed typo = {0}, b = {0};
	add_nodes(&typo, "west", 2);
	add_nodes(&typo, "West", 1);
	assert_int_equal(form(&typo), KV_INVALID);
	assert_says(&typo, "the regions west and West differ only in case");

	form_three(&b, 3, 3, 0);
	assert_refused(&b, joining(&b, "West"), "the regions west and West differ only in case");
	must(&b, joining(&b, "north"));
	assert_refused(&b, joining(&b, "North"), "the regions north and North differ only in case");

	/* An earlier release has admitted such a name. */
	b.d.nodes[b.d.desc.node_count - 1].region = slice_str("West");
	must(&b, joining(&b, "West"));
	must(&b, joining(&b, "west"));
	must(&b, of_region(REGION_REPLICAS, "West", 1));
}

static void a_cluster_is_named_once(void **state)
{
	CLEANUP(bed_release) struct bed b = {0};
	add_nodes(&b, "", 3);
	assert_int_equal(form(&b), KV_OK);
	assert_refused(&b, joining(&b, "east"), "kvctl region name");
	assert_refused(&b, of_region(REGION_NAME, "far east", 0), "only letters");

	must(&b, of_region(REGION_NAME, "east", 0));
	assert_int_equal(change(&b, of_region(REGION_NAME, "east", 0)), CHANGE_NOTHING);
	assert_refused(&b, of_region(REGION_NAME, "west", 0), "already has regions");
	assert_refused(&b, joining(&b, ""), "set its node.region");
}

static void replicas_stay_within_the_nodes_and_the_limit(void **state)
{
	CLEANUP(bed_release) struct bed b = {0};
	form_three(&b, 3, 3, 1);
	assert_refused(&b, of_region(REGION_REPLICAS, "north", 2), "the limit is 7");
	assert_refused(&b, of_region(REGION_REPLICAS, "north", UINT32_MAX), "the limit is 7");
	assert_refused(&b, (struct change_order){.kind = NODE_LEAVE, .node = 6}, "region north needs a node");

	must(&b, of_region(REGION_REPLICAS, "east", 0));
	assert_refused(&b, of_region(REGION_REPLICAS, "north", 3), "(3), but would have 1; add 2 more");
	must(&b, of_region(REGION_REPLICAS, "west", 0));
	assert_refused(&b, of_region(REGION_LEAVE, "north", 0), "only replicas");
}

static void a_change_that_keeps_the_total_is_staged_until_it_is_taken_back(void **state)
{
	CLEANUP(bed_release) struct bed b = {0};
	form_three(&b, 3, 2, 0);
	must(&b, joining(&b, "west"));
	commit(&b);
	for (int discards = 0; discards <= 1; discards++) {
		must(&b, of_region(REGION_REPLICAS, "east", 2));
		must(&b, of_region(REGION_REPLICAS, "west", 3));
		assert_int_equal(change(&b, of_region(REGION_REPLICAS, "west", 3)), CHANGE_NOTHING);
		assert_true(cluster_map_is_staged(&b.d.desc));

		if (discards) {
			must(&b, (struct change_order){.kind = CHANGE_DISCARD});
		} else {
			must(&b, of_region(REGION_REPLICAS, "east", 3));
			must(&b, of_region(REGION_REPLICAS, "west", 2));
		}
		assert_false(cluster_map_is_staged(&b.d.desc));
	}
}

static void lose(struct bed *b, const char *region)
{
	for (uint32_t i = 0; i < b->node_count; i++)
		b->live[i] &= !slice_equal(b->nodes[i].region, slice_str(region));
}

static void a_region_is_given_up_exactly_if_the_others_are_a_majority(void **state)
{
	for (uint32_t layout = 1; layout < LAYOUTS; layout++) {
		for (int r = 0; r < __builtin_popcount(layout); r++) {
			CLEANUP(bed_release) struct bed b = {0};
			form_layout(&b, layout, /* seed= */ 4);
			const struct change_order order = of_region(REGION_GONE, region_names[r], 0);
			assert_int_equal(change(&b, order), CHANGE_REFUSED);

			lose(&b, region_names[r]);
			bool survives = 2 * b.wish.regions[r].replicas < b.d.desc.replicas;
			assert_int_equal(change(&b, order), survives ? CHANGE_DRAFTED : CHANGE_REFUSED);
			if (!survives)
				continue;

			commit(&b);
			assert_int_equal(change(&b, order), CHANGE_NOTHING);
			assert_moves_only_in(&b.d.desc, order.region);
		}
	}
}

static void a_replacement_stays_in_the_region_even_if_it_was_staged_before(void **state)
{
	CLEANUP(bed_release) struct bed b = {0};
	form_three(&b, 3, 3, 1);
	b.live[0] = false;
	struct change_order added = joining(&b, "west"), replacing = added;
	replacing.node = 0;
	assert_refused(&b, replacing, "is in region east");
	must(&b, added);
	assert_refused(&b, replacing, "is in region east");
}

/* ---- the image ---- */

static void the_image_keeps_regions_and_what_is_staged_for_them(void **state)
{
	CLEANUP(bed_release) struct bed b = {0};
	form_three(&b, 3, 2, 0);
	must(&b, joining(&b, "north"));
	must(&b, of_region(REGION_REPLICAS, "north", 1));
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	map_image_encode(&b.d.desc, &bytes);

	struct map_desc read;
	for (size_t size = 0; size < bytes.size; size++) {
		CLEANUP(arena_release) struct arena arena = ARENA_INIT(1 << 20);
		assert_false(map_image_decode(slice_of(bytes.data, size), &arena, &read));
	}

	CLEANUP(arena_release) struct arena arena = ARENA_INIT(1 << 20);
	assert_true(map_image_decode(buf_slice(&bytes), &arena, &read));
	assert_int_equal(cluster_map_check(&read, NULL), KV_OK);
	assert_null(msg_map_difference(&read, &b.d.desc));
}

/** Stages a new node, and returns the replication factor that is staged afterwards. */
static uint32_t stage_node(struct bed *b, const char *region, struct change_order order)
{
	order.kind = NODE_ADD;
	order.node = NODE_NONE;
	order.self = new_node(b, region, "", /* weight= */ 100);
	order.self.features = (UINT64_C(1) << b->d.desc.feature_level) - 1;
	assert_int_equal(change(b, order), CHANGE_DRAFTED);
	return b->d.desc.replicas_staged;
}

static void the_third_node_brings_three_replicas_unless_one_was_chosen(void **state)
{
	static const struct change_order plain = {0};
	static const char *const places[] = {"", "east"};
	for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
		CLEANUP(bed_release) struct bed grown = {0}, automatic = {0}, configured = {0}, wide = {0};
		add_nodes(&grown, places[i], 1);
		assert_int_equal(form(&grown), KV_OK);
		assert_int_equal(stage_node(&grown, places[i], plain), 0);
		assert_int_equal(stage_node(&grown, places[i], plain), 3);
		must(&grown, (struct change_order){.kind = NODE_LEAVE, .node = 0});
		assert_int_equal(grown.d.desc.replicas_staged, 0);
		must(&grown, (struct change_order){.kind = NODE_KEEP, .node = 0});
		assert_int_equal(grown.d.desc.replicas_staged, 3);
		map_draft_unstage_replicas(&grown.d);
		assert_int_equal(stage_node(&grown, places[i], plain), 0);

		add_nodes(&automatic, places[i], 2);
		assert_int_equal(form(&automatic), KV_OK);
		assert_int_equal(stage_node(&automatic, places[i], (struct change_order){.automatic = true}), 0);
		assert_int_equal(automatic.d.desc.replicas, 3);

		add_nodes(&configured, places[i], 2);
		assert_int_equal(form(&configured), KV_OK);
		assert_int_equal(
			stage_node(&configured, places[i], (struct change_order){.keeps_one_replica = true}), 0);

		add_nodes(&wide, places[i], 3);
		wide.wish.replicas = 1;
		assert_int_equal(form(&wide), KV_OK);
		wide.d.nodes[0].leave_staged = true;
		assert_int_equal(stage_node(&wide, places[i], plain), 0);
	}
}

static void a_region_that_breaks_ties_keeps_its_one_replica(void **state)
{
	CLEANUP(bed_release) struct bed b = {0};
	add_nodes(&b, "east", 3);
	add_nodes(&b, "north", 2);
	assert_int_equal(form(&b), KV_OK);
	assert_int_equal(stage_node(&b, "north", (struct change_order){0}), 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_region_gets_its_number_in_as_many_zones_as_it_has),
		cmocka_unit_test(a_region_shares_by_its_own_weights),
		cmocka_unit_test(a_change_in_one_region_moves_no_copy_in_another),
		cmocka_unit_test(a_region_comes_or_goes_without_a_move_in_the_others),
		cmocka_unit_test(naming_moves_nothing_and_keeps_the_voters),
		cmocka_unit_test(without_regions_loads_and_voters_are_those_of_0_9_0),
		cmocka_unit_test(the_voters_survive_the_loss_of_a_region_whenever_the_data_does),
		cmocka_unit_test(each_region_gets_the_default_for_its_nodes),
		cmocka_unit_test(the_third_node_brings_three_replicas_unless_one_was_chosen),
		cmocka_unit_test(a_region_that_breaks_ties_keeps_its_one_replica),
		cmocka_unit_test(a_first_layout_that_cannot_be_met_is_refused_with_its_reason),
		cmocka_unit_test(no_new_region_differs_from_another_only_in_case),
		cmocka_unit_test(a_cluster_is_named_once),
		cmocka_unit_test(replicas_stay_within_the_nodes_and_the_limit),
		cmocka_unit_test(a_change_that_keeps_the_total_is_staged_until_it_is_taken_back),
		cmocka_unit_test(a_region_is_given_up_exactly_if_the_others_are_a_majority),
		cmocka_unit_test(a_replacement_stays_in_the_region_even_if_it_was_staged_before),
		cmocka_unit_test(the_image_keeps_regions_and_what_is_staged_for_them),
	};
	return test_run("plan_regions", tests);
}
