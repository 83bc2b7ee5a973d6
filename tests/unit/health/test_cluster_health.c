/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "health/cluster_health.h"

#define UP(name_)   {.name = slice_str(name_), .member = true, .answers = true, .ready = true}
#define DOWN(name_) {.name = slice_str(name_), .member = true}

static const struct health_row STAYS = {0};

/** Judges NODES with every partition on the first REPLICAS of them, and checks words and state. */
static void assert_verdict(const struct node_health *nodes, size_t count, uint32_t replicas,
			   enum cluster_state state, const char *words)
{
	static const uint16_t row[] = {0, 1, 2, 3, 4, 5, 6};
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	struct cluster_health h;
	cluster_health_init(&h, nodes, count, replicas);
	for (int i = 0; i < 16; i++)
		cluster_health_add_partition(&h, (struct health_row){row, replicas}, STAYS);
	cluster_health_judge(&h);
	cluster_health_words(&h, &text);
	assert_string_equal(buf_cstr(&text), words);
	assert_int_equal(h.state, state);
}

static void a_zone_with_a_quorum_of_its_own_cannot_be_lost(void **state)
{
	static const uint16_t row[] = {0, 1, 2};
	struct node_health nodes[] = {UP("n1"), UP("n2"), UP("n3")};
	nodes[0].zone = nodes[2].zone = slice_str("a");
	nodes[1].zone = slice_str("b");
	struct cluster_health h;
	struct zone_health zone;
	cluster_health_init(&h, nodes, 3, 3);
	cluster_health_add_partition(&h, (struct health_row){row, 3}, STAYS);
	cluster_health_judge(&h);
	assert_true(cluster_health_zone(&h, 0, &zone) && zone.members == 2 && !zone.losable);
	assert_true(cluster_health_zone(&h, 1, &zone) && zone.members == 1 && zone.losable);
	assert_false(cluster_health_zone(&h, 2, &zone));
}

static void only_the_node_that_still_reads_its_data_may_stop(void **state)
{
	static const uint16_t row[] = {0, 1, 2};
	struct node_health nodes[] = {UP("n1"), UP("n2"), UP("n3")};
	nodes[1].building = true;
	for (size_t i = 0; i < ARRAY_SIZE(nodes); i++) {
		CLEANUP(buf_release) struct buf text = BUF_INIT;
		struct cluster_health h;
		cluster_health_init(&h, nodes, 3, 3);
		h.stopping = &nodes[i];
		cluster_health_add_partition(&h, (struct health_row){row, 3}, STAYS);
		cluster_health_judge(&h);
		cluster_health_stop_words(&h, /* names= */ true, &text);
		assert_int_equal(h.state, CLUSTER_HEALTHY);
		assert_int_equal(h.stop_harms, i != 1);
		assert_int_equal(strstr(buf_cstr(&text), "n2 is still reading its data") != NULL, i != 1);
	}
}

static void a_replica_that_awaits_the_hints_of_a_node_does_not_replace_it(void **state)
{
	static const uint16_t row[] = {0, 1, 2, 3, 4};
	struct node_health nodes[] = {UP("n1"), UP("n2"), UP("n3"), UP("n4"), UP("n5")};
	nodes[2].awaits_hints = true;
	for (uint32_t replicas = 3; replicas <= 5; replicas += 2) {
		CLEANUP(buf_release) struct buf text = BUF_INIT;
		struct cluster_health h;
		cluster_health_init(&h, nodes, replicas, replicas);
		h.stopping = &nodes[1];
		cluster_health_add_partition(&h, (struct health_row){row, replicas}, STAYS);
		cluster_health_judge(&h);
		cluster_health_stop_words(&h, /* names= */ true, &text);
		assert_int_equal(cluster_health_may_stop(&h), replicas == 5);
		assert_int_equal(strstr(buf_cstr(&text), "n3 is still catching up") != NULL, replicas == 3);
	}
}

static void two_nodes_with_a_bad_link_count_as_one(void **state)
{
	static const uint16_t row[] = {0, 1, 2, 3, 4};
	struct node_health nodes[] = {UP("n1"), UP("n2"), UP("n3"), UP("n4"), UP("n5")};
	nodes[0].has_bad_link = nodes[2].has_bad_link = true;
	for (uint32_t replicas = 3; replicas <= 5; replicas += 2) {
		struct cluster_health h;
		cluster_health_init(&h, nodes, replicas, replicas);
		h.stopping = &nodes[1];
		cluster_health_add_partition(&h, (struct health_row){row, replicas}, STAYS);
		cluster_health_judge(&h);
		assert_int_equal(h.without_quorum, 0);
		assert_int_equal(h.losable, replicas / 2 - 1);
		assert_int_equal(cluster_health_may_stop(&h), replicas == 5);
	}
}

static void a_node_that_only_hears_of_a_bad_link_names_its_ends(void **state)
{
	struct node_health nodes[] = {UP("n1"), UP("n2"), UP("n3")};
	nodes[0].has_bad_link = nodes[2].has_bad_link = true;
	assert_verdict(
		nodes, 3, 3, CLUSTER_HEALTHY,
		"3 of 3 nodes up; n1 and n3 cannot reach some nodes; every key has 3 replicas; no further node can be lost");
}

static void a_healthy_cluster_says_what_it_can_lose(void **state)
{
	(void)state;
	const struct node_health three[] = {UP("n1"), UP("n2"), UP("n3")};
	assert_verdict(three, 3, 3, CLUSTER_HEALTHY,
		       "3 of 3 nodes up; every key has 3 replicas; any 1 node can be lost");
	const struct node_health five[] = {UP("a"), UP("b"), UP("c"), UP("d"), UP("e")};
	assert_verdict(five, 5, 5, CLUSTER_HEALTHY,
		       "5 of 5 nodes up; every key has 5 replicas; any 2 nodes can be lost");
	const struct node_health one[] = {UP("n1")};
	assert_verdict(one, 1, 1, CLUSTER_HEALTHY,
		       "1 of 1 node up; every key has 1 replica; no further node can be lost");
	assert_verdict(
		three, 3, 1, CLUSTER_HEALTHY,
		"3 of 3 nodes up; every key has 1 replica; no further node can be lost; the replication factor "
		"is 1, so a lost disk loses its keys");
}

static void a_wrong_clock_takes_a_node_out_of_strong_requests(void **state)
{
	(void)state;
	struct node_health nodes[] = {UP("n1"), UP("n2"), UP("n3")};
	nodes[1].clock_wrong = true;
	assert_verdict(nodes, 3, 3, CLUSTER_DEGRADED,
		       "3 of 3 nodes up; n2 has a wrong clock and is excluded from quorums; every key has 3 "
		       "replicas; no further node can be lost");
	nodes[2] = (struct node_health)DOWN("n3");
	assert_verdict(nodes, 3, 3, CLUSTER_QUORUM_LOST,
		       "2 of 3 nodes up; n3 is down; n2 has a wrong clock and is excluded from quorums; strong "
		       "requests are refused for keys in 16 of 16 partitions, which have no quorum; every key "
		       "has 2 replicas of 3");
}

static void waiting_for_clocks_refuses_writes_only(void **state)
{
	struct node_health nodes[] = {UP("n1"), UP("n2"), UP("n3")};
	for (size_t i = 0; i < 2; i++) {
		nodes[i].ready = false;
		nodes[i].clock_wait_ms = 5000;
	}
	assert_verdict(nodes, 3, 3, CLUSTER_QUORUM_LOST,
		       "3 of 3 nodes up; n1 and n2 have clocks that went back and serve only reads for 5.0 s (see "
		       "kvctl doctor); writes that need a quorum are refused in 16 of 16 partitions until the "
		       "clocks catch up; every key has 3 replicas");
	nodes[2] = (struct node_health)DOWN("n3");
	assert_verdict(nodes, 3, 3, CLUSTER_QUORUM_LOST,
		       "2 of 3 nodes up; n3 is down; n1 and n2 have clocks that went back and serve only reads for "
		       "5.0 s (see kvctl doctor); writes are refused until the clocks catch up; every key has 2 "
		       "replicas of 3");
}

static void nodes_that_anybody_may_use_are_named(void **state)
{
	(void)state;
	struct node_health nodes[] = {UP("n1"), UP("n2"), UP("n3")};
	nodes[0].insecure = nodes[2].insecure = true;
	assert_verdict(
		nodes, 3, 3, CLUSTER_HEALTHY,
		"3 of 3 nodes up; every key has 3 replicas; any 1 node can be lost; n1 and n3 have insecure: true");
}

static void a_removed_node_counts_for_nothing_and_moves_are_told(void **state)
{
	(void)state;
	static const uint16_t row[] = {0, 1, 3};
	const struct node_health nodes[] = {UP("n1"), UP("n2"), {.name = slice_str("n3")}, UP("n4")};
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	struct cluster_health h;
	cluster_health_init(&h, nodes, 4, 3);
	h.moving = 2;
	cluster_health_add_partition(&h, (struct health_row){row, 3}, STAYS);
	cluster_health_judge(&h);
	cluster_health_words(&h, &text);
	assert_int_equal(h.state, CLUSTER_HEALTHY);
	assert_string_equal(buf_cstr(&text),
			    "3 of 3 nodes up; every key has 3 replicas; 2 partitions are moving to other nodes; "
			    "any 1 node can be lost");
}

/** Partition 1 of 2 moves from n1, n2, n3 to n1, n4, n5. */
static void judge_a_move(const struct node_health nodes[5], struct cluster_health *h)
{
	static const uint16_t row[] = {0, 1, 2}, next[] = {0, 3, 4};
	cluster_health_init(h, nodes, 5, 3);
	h->moving = 1;
	cluster_health_add_partition(h, (struct health_row){row, 3}, STAYS);
	cluster_health_add_partition(h, (struct health_row){row, 3}, (struct health_row){next, 3});
	cluster_health_judge(h);
}

static void a_move_needs_a_majority_of_both_rows(void **state)
{
	(void)state;
	struct node_health nodes[] = {UP("n1"), UP("n2"), UP("n3"), UP("n4"), UP("n5")};
	struct cluster_health h;
	judge_a_move(nodes, &h);
	assert_int_equal(h.state, CLUSTER_HEALTHY);
	assert_int_equal(h.losable, 1);
	nodes[3] = (struct node_health)DOWN("n4");
	judge_a_move(nodes, &h);
	assert_int_equal(h.state, CLUSTER_DEGRADED);
	assert_int_equal(h.losable, 0); /* without n5, the newcomers would have no majority */
	assert_int_equal(h.under_replicated, 0);
	nodes[4] = (struct node_health)DOWN("n5"); /* three of the five are up all the same */
	judge_a_move(nodes, &h);
	assert_int_equal(h.state, CLUSTER_QUORUM_LOST);
	assert_int_equal(h.without_quorum, 1);
	assert_int_equal(h.unreachable, 0);
}

static void moves_that_wait_are_told(void **state)
{
	(void)state;
	struct node_health nodes[] = {UP("n1"), UP("n2"), UP("n3"), UP("n4"), UP("n5")};
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	struct cluster_health h;
	judge_a_move(nodes, &h);
	h.waiting = 3;
	h.paused = true;
	cluster_health_words(&h, &text);
	assert_string_equal(
		buf_cstr(&text),
		"5 of 5 nodes up; every key has 3 replicas; 1 partition is moving to other nodes; "
		"3 partitions are waiting to move; moves are paused until kvctl cluster resume; any 1 node can be "
		"lost");
}

static void a_slow_disk_is_named_and_nothing_is_missing(void **state)
{
	(void)state;
	struct node_health nodes[] = {UP("n1"), UP("n2"), UP("n3")};
	nodes[0].disk_slow = true;
	nodes[1].unreached_by = 1;
	assert_verdict(nodes, 3, 3, CLUSTER_HEALTHY,
		       "3 of 3 nodes up; n2 is unreachable from some nodes; n1 has a slow disk; every key has 3 "
		       "replicas; any 1 node can be lost");
}

static void a_disk_that_is_nearly_full_is_named(void **state)
{
	(void)state;
	struct node_health nodes[] = {UP("n1"), UP("n2"), UP("n3")};
	nodes[2].disk_low = true;
	assert_verdict(nodes, 3, 3, CLUSTER_DEGRADED,
		       "3 of 3 nodes up; n3 has a nearly full disk and refuses writes that need more space; "
		       "every key has 3 replicas; no further node can be lost");
}

static void full_disks_refuse_strong_writes_first_and_eventual_ones_last(void **state)
{
	static const uint16_t row[] = {0, 1, 2};
	struct node_health nodes[] = {UP("n1"), UP("n2"), UP("n3")};
	for (size_t count = 1; count <= 3; count++) {
		struct cluster_health h;
		nodes[count - 1].disk_low = true;
		cluster_health_init(&h, nodes, 3, 3);
		cluster_health_add_partition(&h, (struct health_row){row, 3}, STAYS);
		assert_int_equal(h.without_room, count >= 2);
		assert_int_equal(h.full, count == 3);
	}
}

/** Nobody says in which partition the record is: another node lost, and its key may have no majority. */
static void a_damaged_record_leaves_its_key_one_replica_less(void **state)
{
	(void)state;
	struct node_health nodes[] = {UP("n1"), UP("n2"), UP("n3")};
	nodes[2].damaged = true;
	assert_verdict(nodes, 3, 3, CLUSTER_DEGRADED,
		       "3 of 3 nodes up; n3 has a damaged record and must be replaced; every key has 3 "
		       "replicas; no further node can be lost");
	nodes[1] = (struct node_health)DOWN("n2"); /* the other keys have theirs */
	assert_verdict(nodes, 3, 3, CLUSTER_DEGRADED,
		       "2 of 3 nodes up; n2 is down; n3 has a damaged record and must be replaced; every key "
		       "has 2 replicas of 3; no further node can be lost");
}

static void one_of_three_down_is_degraded(void **state)
{
	(void)state;
	struct node_health nodes[] = {UP("n1"), UP("n2"), DOWN("n3")};
	assert_verdict(nodes, 3, 3, CLUSTER_DEGRADED,
		       "2 of 3 nodes up; n3 is down; every key has 2 replicas of 3; no further node can be lost");
	nodes[2].hints_pending = 7;
	assert_verdict(nodes, 3, 3, CLUSTER_DEGRADED,
		       "2 of 3 nodes up; n3 is down; every key has 2 replicas of 3; 7 pending hints; "
		       "no further node can be lost");
}

static void two_of_three_down_is_a_lost_quorum(void **state)
{
	(void)state;
	const struct node_health nodes[] = {UP("n1"), DOWN("n2"), DOWN("n3")};
	assert_verdict(nodes, 3, 3, CLUSTER_QUORUM_LOST,
		       "1 of 3 nodes up; n2 and n3 are down; strong requests are refused for keys in 16 of 16 "
		       "partitions, which have no quorum; every key has 1 replica of 3");
}

static void all_replicas_down_is_said(void **state)
{
	(void)state;
	const struct node_health nodes[] = {DOWN("n1"), DOWN("n2"), DOWN("n3"), UP("n4")};
	assert_verdict(nodes, 4, 3, CLUSTER_QUORUM_LOST,
		       "1 of 4 nodes up; n1, n2 and n3 are down; strong requests are refused for keys in 16 of "
		       "16 partitions, which have no quorum; keys in 16 partitions are unavailable");
}

static void a_node_that_catches_up_is_named(void **state)
{
	(void)state;
	struct node_health nodes[] = {UP("n1"), UP("n2"), UP("n3")};
	nodes[2].hints_pending = 1;
	assert_verdict(nodes, 3, 3, CLUSTER_DEGRADED,
		       "3 of 3 nodes up; every key has 3 replicas; n3 is catching up; 1 pending hint; any 1 "
		       "node can be lost");
}

static void a_node_that_others_cannot_reach_is_named(void **state)
{
	(void)state;
	struct node_health nodes[] = {UP("n1"), UP("n2"), UP("n3")};
	nodes[1].seen_down_by = 1;
	assert_verdict(nodes, 3, 3, CLUSTER_DEGRADED,
		       "3 of 3 nodes up; n2 is unreachable from some nodes; every key has 3 replicas; any 1 "
		       "node can be lost");
	/* Its port is closed: no answers of the others come through either, and it misses them. */
	nodes[1].seen_down_by = 2;
	nodes[1].cut_off = true;
	nodes[0].seen_down_by = nodes[2].seen_down_by = 1;
	assert_verdict(nodes, 3, 3, CLUSTER_DEGRADED,
		       "3 of 3 nodes up; n2 is unreachable from some nodes; every key has 3 replicas; no "
		       "further node can be lost");
	nodes[0] = (struct node_health)UP("n1");
	nodes[2] = (struct node_health)UP("n3");
	nodes[1] = (struct node_health){.name = slice_str("n2"), .member = true, .answers = true};
	assert_verdict(nodes, 3, 3, CLUSTER_DEGRADED,
		       "2 of 3 nodes up; n2 is not ready yet; every key has 2 replicas of 3; no further node "
		       "can be lost");
}

static void the_weakest_partition_decides(void **state)
{
	(void)state;
	const struct node_health nodes[] = {UP("n1"), UP("n2"), UP("n3"), DOWN("n4")};
	static const uint16_t whole[] = {0, 1, 2}, part[] = {1, 2, 3};
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	struct cluster_health h;
	cluster_health_init(&h, nodes, 4, 3);
	cluster_health_add_partition(&h, (struct health_row){whole, 3}, STAYS);
	cluster_health_add_partition(&h, (struct health_row){part, 3}, STAYS);
	cluster_health_judge(&h);
	cluster_health_words(&h, &text);
	assert_string_equal(buf_cstr(&text), "3 of 4 nodes up; n4 is down; every key has at least 2 replicas of 3; "
					     "no further node can be lost");
}

static void without_a_map_there_is_no_cluster(void **state)
{
	(void)state;
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	struct cluster_health h;
	cluster_health_init(&h, NULL, 0, 0);
	cluster_health_judge(&h);
	cluster_health_words(&h, &text);
	assert_int_equal(h.state, CLUSTER_NONE);
	assert_non_null(strstr(buf_cstr(&text), "kvctl cluster init"));
}

static void a_zone_with_most_voters_cannot_be_lost(void **state)
{
	static const uint16_t row[] = {0, 1, 2};
	static const char *const zones[] = {"a", "b", "big", "big", "big"};
	struct node_health nodes[] = {UP("n1"), UP("n2"), UP("n3"), UP("n4"), UP("n5")};
	for (size_t voters = 3; voters <= 5; voters += 2) {
		for (size_t i = 0; i < 5; i++) {
			nodes[i].zone = slice_str(zones[i]);
			nodes[i].voter = i < voters;
		}
		struct cluster_health h;
		struct zone_health zone;
		cluster_health_init(&h, nodes, 5, 3);
		cluster_health_add_partition(&h, (struct health_row){row, 3}, STAYS);
		cluster_health_judge(&h);
		assert_true(cluster_health_zone(&h, 0, &zone) && zone.losable);
		assert_true(cluster_health_zone(&h, 2, &zone) && zone.losable == (voters == 3));
	}
	nodes[2].answers = nodes[3].answers = nodes[4].answers = false;
	assert_verdict(
		nodes, 5, 3, CLUSTER_DEGRADED,
		"2 of 5 nodes up; n3, n4 and n5 are down; every key has 2 replicas of 3; the map's voters have no "
		"quorum, so nodes, buckets and users cannot be changed; no further node can be lost");
}

static void a_node_is_slow_only_beside_others_that_are_not(void **state)
{
	static const struct {
		uint32_t starved[3], delays[3];
		bool cpu, link; /* of the last node */
	} cases[] = {
		{{0, 3, 30}, {0, 0, 0}, true, false},    {{0, 0, 10}, {0, 0, 3}, false, false},
		{{25, 28, 32}, {6, 7, 9}, false, false}, {{0, 12, 32}, {0, 0, 0}, false, false},
		{{0, 0, 0}, {0, 1, 8}, false, true},     {{0, 0, 32}, {0, 0, 8}, true, false},
	};
	for (size_t c = 0; c < ARRAY_SIZE(cases); c++) {
		struct node_health three[3];
		for (size_t i = 0; i < 3; i++)
			three[i] = (struct node_health){.member = true,
							.answers = true,
							.starved_intervals = cases[c].starved[i],
							.link_delays = cases[c].delays[i]};
		cluster_health_find_slow(three, 3);
		assert_false(three[0].cpu_slow || three[0].link_slow || three[1].cpu_slow || three[1].link_slow);
		assert_int_equal(three[2].cpu_slow, cases[c].cpu);
		assert_int_equal(three[2].link_slow, cases[c].link);
	}
}

/** One partition on all nodes. */
struct spread {
	struct node_health nodes[7];
	struct cluster_health health;
};

/** LAYOUT has the region of each node as a letter, in capitals if the node is down. The first of each region votes. */
static void judge_spread(struct spread *s, const char *layout, int stopping)
{
	static const uint16_t row[] = {0, 1, 2, 3, 4, 5, 6};
	size_t count = strlen(layout);
	for (size_t i = 0; i < count; i++) {
		char letter = (char)(layout[i] | 0x20);
		s->nodes[i] = (struct node_health)UP("n");
		s->nodes[i].answers = s->nodes[i].ready = layout[i] == letter;
		s->nodes[i].region = slice_of(strchr("abc", letter), 1);
		s->nodes[i].voter = i == 0 || (layout[i - 1] | 0x20) != letter;
	}
	cluster_health_init(&s->health, s->nodes, count, (uint32_t)count);
	s->health.stopping = stopping >= 0 ? &s->nodes[stopping] : NULL;
	cluster_health_add_partition(&s->health, (struct health_row){row, count}, STAYS);
	cluster_health_judge(&s->health);
}

static void a_region_can_be_lost_if_most_replicas_are_up_elsewhere(void **state)
{
	static const struct {
		const char *layout;
		bool losable; /* region a */
		uint32_t without_local_quorum, nodes_losable;
	} cases[] = {{"aaabbb", false, 0, 1}, {"aaabbbc", true, 0, 1}, {"aaabbBc", false, 0, 0},
		     {"aAAbbbc", true, 1, 0}, {"aabbb", false, 0, 0},  {"aabbc", true, 0, 0},
		     {"aaaBBB", false, 0, 0}};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct spread s;
		struct region_health region;
		struct zone_health zone;
		judge_spread(&s, cases[i].layout, -1);
		assert_true(cluster_health_region(&s.health, 0, &region) && region.stops_each);
		assert_int_equal(region.losable, cases[i].losable);
		assert_int_equal(region.without_local_quorum, cases[i].without_local_quorum);
		assert_int_equal(s.health.losable, cases[i].nodes_losable);

		/* All zones have the same name. */
		assert_true(cluster_health_zone(&s.health, 0, &zone) && zone.members == region.members);
	}
}

static void the_summary_names_the_regions_that_cannot_spare_a_node(void **state)
{
	static const char *const cases[][2] = {
		{"aaabbb", "; any 1 node can be lost"},
		{"aaabb",
		 "; strong requests survive the loss of any 2 nodes, but local requests in b have no node to spare"},
		{"aaabbbc", "; any 1 node can be lost, but local requests in c have no node to spare"},
		{"aabbc", "any 2 nodes, but local requests in a and in b and in c have no node to spare"},
		{"aaAbbb", "any 1 node, but local requests in a have no node to spare"},
		{"abC", "; no further node can be lost"},
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		CLEANUP(buf_release) struct buf text = BUF_INIT;
		struct spread s;
		judge_spread(&s, cases[i][0], -1);
		cluster_health_words(&s.health, &text);
		if (!strstr(buf_cstr(&text), cases[i][1]))
			fail_msg("%s: %s", cases[i][0], buf_cstr(&text));
	}
}

static void a_region_serves_only_the_partitions_that_have_arrived(void **state)
{
	struct spread s;
	judge_spread(&s, "aaabbb", -1);
	cluster_health_add_partition(&s.health, (struct health_row){(const uint16_t[]){0, 1, 2}, 3}, STAYS);
	assert_int_equal(cluster_health_unserved_locally(&s.health, 1), 0);
	assert_int_equal(cluster_health_unserved_locally(&s.health, 4), 1);
}

static void a_stop_keeps_the_local_quorum(void **state)
{
	static const struct {
		const char *layout, *words; /* for its first node */
	} cases[] = {
		{"aaabbb", "ok to stop"},
		{"aaabbB", "ok to stop"},
		{"aaAbbb",
		 "not ok to stop: 1 of 1 partitions would have no quorum of healthy replicas in its region"},
		{"aaabBB", "not ok to stop: 1 of 1 partitions would have no quorum of healthy replicas"},
		{"aaaBBB", "ok to stop"},
		{"aaABBB", "not ok to stop: 1 of 1 partitions would have no quorum of healthy replicas"},
		{"aaBBB", "not ok to stop: 1 of 1 partitions would have no quorum of healthy replicas"},
		{"aabbc",
		 "ok to stop; its region has too few replicas to serve local requests or acks=each meanwhile"},
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		CLEANUP(buf_release) struct buf text = BUF_INIT;
		struct spread s;
		judge_spread(&s, cases[i].layout, 0);
		cluster_health_stop_words(&s.health, /* names= */ false, &text);
		assert_string_equal(buf_cstr(&text), cases[i].words);
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_node_is_slow_only_beside_others_that_are_not),
		cmocka_unit_test(a_zone_with_a_quorum_of_its_own_cannot_be_lost),
		cmocka_unit_test(a_healthy_cluster_says_what_it_can_lose),
		cmocka_unit_test(only_the_node_that_still_reads_its_data_may_stop),
		cmocka_unit_test(a_wrong_clock_takes_a_node_out_of_strong_requests),
		cmocka_unit_test(waiting_for_clocks_refuses_writes_only),
		cmocka_unit_test(nodes_that_anybody_may_use_are_named),
		cmocka_unit_test(a_removed_node_counts_for_nothing_and_moves_are_told),
		cmocka_unit_test(a_move_needs_a_majority_of_both_rows),
		cmocka_unit_test(moves_that_wait_are_told),
		cmocka_unit_test(a_slow_disk_is_named_and_nothing_is_missing),
		cmocka_unit_test(a_disk_that_is_nearly_full_is_named),
		cmocka_unit_test(full_disks_refuse_strong_writes_first_and_eventual_ones_last),
		cmocka_unit_test(a_damaged_record_leaves_its_key_one_replica_less),
		cmocka_unit_test(one_of_three_down_is_degraded),
		cmocka_unit_test(two_of_three_down_is_a_lost_quorum),
		cmocka_unit_test(all_replicas_down_is_said),
		cmocka_unit_test(a_node_that_catches_up_is_named),
		cmocka_unit_test(a_node_that_others_cannot_reach_is_named),
		cmocka_unit_test(a_replica_that_awaits_the_hints_of_a_node_does_not_replace_it),
		cmocka_unit_test(two_nodes_with_a_bad_link_count_as_one),
		cmocka_unit_test(a_node_that_only_hears_of_a_bad_link_names_its_ends),
		cmocka_unit_test(the_weakest_partition_decides),
		cmocka_unit_test(without_a_map_there_is_no_cluster),
		cmocka_unit_test(a_region_can_be_lost_if_most_replicas_are_up_elsewhere),
		cmocka_unit_test(the_summary_names_the_regions_that_cannot_spare_a_node),
		cmocka_unit_test(a_region_serves_only_the_partitions_that_have_arrived),
		cmocka_unit_test(a_stop_keeps_the_local_quorum),
		cmocka_unit_test(a_zone_with_most_voters_cannot_be_lost),
	};
	return test_run("cluster_health", tests);
}
