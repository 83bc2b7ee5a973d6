/* SPDX-License-Identifier: Apache-2.0 */
/**
 * How much a background flow may have in flight: hints, pages of moves, repaired keys and rescues.
 *
 * The problem: a flow completes one window in each round trip. A window that keeps a nearby node busy leaves a link of 80 ms nearly
 * idle, and one that fills that link would only queue in front of clients on a thin one.
 *
 * The algorithm: the window is twice the bandwidth-delay product, as in BBR. The flow reports what it completes, and may have twice as
 * much in flight as it has lately completed in one round trip. That round trip is the distance (distance.h), which queues do not
 * lengthen. So the window doubles while it is the limit, and stops growing once the link, a disk or the rate (core/pace.h) is.
 * It never falls below the flow's window for a nearby node, and is just that while the shard is busy.
 *
 * A zeroed struct has measured nothing. It owns no memory, and no call fails.
 */
#ifndef KV_REPLICATION_PEERS_WINDOW_H
#define KV_REPLICATION_PEERS_WINDOW_H

#include "base/types.h"

struct node_core;

#define WINDOW_SIZE_MAX  (16u << 20) /* bytes to which one window of a shard may grow */
#define WINDOW_ITEM_SIZE 1024u       /* that an item in flight is taken to cost at least */

struct window_amount {
	uint64_t count, size;
};

/** Private. */
struct window {
	usec_t trip_us;            /* of the last distant item; 0: there was none */
	usec_t began_us;           /* of the present round */
	struct window_amount done; /* in that round */
	struct window_amount peak; /* in one round trip, lately */
};

/** An item of SIZE bytes is complete. It could not have taken less than TRIP_US, the distances of its round trips added up. */
void window_note(const struct node_core *core, struct window *w, usec_t trip_us, uint64_t size);

/** How many items, and how many bytes, may be in flight now. NEARBY is enough without any distance. */
uint64_t window_count(const struct node_core *core, const struct window *w, uint64_t nearby);
uint64_t window_size(const struct node_core *core, const struct window *w, uint64_t nearby);

#endif
