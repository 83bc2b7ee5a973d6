/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Does this node's region still lack what another region wrote while the two were apart? Its local reads are stale until hinted
 * handoff has delivered that, so load balancers want to know.
 *
 * For example, west is down for an hour, and e1 keeps hints for w1 and w2. When w1 hears east again, it marks every node of east.
 * The mark of e1 ends once e1 reports, in ordinary heartbeats, that w1 lacks no old write and that it has no hints for w2.
 *
 * Only an absence of a whole region sets the marks. So the lag of steady writes, and the restart of one node, do not count.
 * A loaded node may refuse a write now and then, so that its hints never run out. A few hints that no longer get fewer therefore end the mark too.
 * The verdict is a hint for routing, and no guarantee depends on it.
 */
#ifndef KV_REPLICATION_PEERS_CATCH_UP_H
#define KV_REPLICATION_PEERS_CATCH_UP_H

#include "proto/msg.h"

struct node_core;

/** About one peer in another region. It outlasts a restart of that peer, as its hints do. */
struct catch_up {
	usec_t asked_us;      /* when the last heartbeat that it has answered was sent; 0: there is none */
	usec_t marked_us;     /* when its region was heard again; 0: it has delivered everything since */
	uint64_t hints_least; /* of its reports for this region since then, */
	usec_t progress_us;   /* and when it reported that */
	bool has_backlog;     /* as of its last answer */
};

/** The peer FROM has answered the heartbeat of SENT_US. IS_AHEAD: it says that this node lacks an old write (op/staleness.h). */
void catch_up_hear(struct node_core *core, node_id from, usec_t sent_us, bool is_ahead);

/** True if NODE can be reached, and has yet to deliver what this node's region has missed. */
bool catch_up_awaits(const struct node_core *core, node_id node);

#endif
