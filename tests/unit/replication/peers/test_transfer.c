/* SPDX-License-Identifier: Apache-2.0 */
/* Whole cores, of which node 0 has a slow link to the node SLOW. */
#include "tests/support/test.h"

#include "replication/core/core.h"
#include "replication/peers/detector.h"
#include "tests/unit/replication/core_cluster.h"

enum { SLOW = 2 };

#define LONG_US (5 * PING_DOWN_US)

static void pass_in_transfer(struct cluster *c, usec_t us)
{
	for (usec_t end_us = c->mono_us + us; c->mono_us < end_us; pass(c, 100 * USEC_PER_MSEC)) {
		const usec_t seen_us[NODES_MAX] = {[SLOW] = now_of(c, 0).mono_us};
		step(c, 0, &(struct node_event){.kind = EV_TICK, .tick.transfer_us = seen_us});
	}
}

static void a_silent_peer_is_up_only_while_its_link_makes_progress(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	drop(c, 0, ANY, ANY, FOR_BOTH);
	pass_in_transfer(c, LONG_US);
	assert_int_equal(detector_state(c->nodes[0].core, SLOW), PEER_UP);
	assert_int_equal(detector_state(c->nodes[0].core, 1), PEER_DOWN);

	pass(c, LONG_US);
	assert_int_equal(detector_state(c->nodes[0].core, SLOW), PEER_DOWN);
	cluster_free(c);
}

static void a_hint_is_sent_again_only_after_the_transfer(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	keep(c, 0, SLOW, OP_PUSH, FOR_REQUESTS);
	drop(c, ANY, ANY, OP_TREE_ROOTS, FOR_BOTH);
	assert_int_equal(call(c, 0, OP_PUT, "k", "v", (struct msg_request){.level = LEVEL_EVENTUAL}), KV_OK);
	pass_in_transfer(c, LONG_US);
	assert_int_equal(kept_count(c), 2); /* the write and its hint */

	pass(c, LONG_US);
	assert_true(kept_count(c) > 2);
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_silent_peer_is_up_only_while_its_link_makes_progress),
		cmocka_unit_test(a_hint_is_sent_again_only_after_the_transfer),
	};
	return test_run("transfer", tests);
}
