/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Offers (replication/replica/offer.h). One that matches a replica's digest must be that replica's record, byte for byte, whether or not
 * the replica needs it. A run has so few keys that they would stay in memory, so this also makes nodes forget their records.
 */
#ifndef KV_TESTS_SIM_CHECKERS_CHECK_OFFERS_H
#define KV_TESTS_SIM_CHECKERS_CHECK_OFFERS_H

#include "tests/sim/node/node.h"

/** Call it before the core INDEX of N gets EVENT. */
void check_offers(struct sim_node *n, uint32_t index, const struct node_event *event);

#endif
