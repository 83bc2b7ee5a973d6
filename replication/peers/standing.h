/* SPDX-License-Identifier: Apache-2.0 */
/**
 * How well each peer responds: the one judgement by which requests choose a node, and stop waiting for one.
 *
 * The problem: the failure detector needs seconds to call a node down, and never does if the node is only slow. But a short fixed timeout
 * would take a busy cluster for a dead one.
 *
 * So a near peer is judged against the others, by heartbeats, which are the same work for all. For example, n3 freezes while it owes
 * a response. After 10 ms it gets an early heartbeat, and 10 ms later so does n2, which answers at once. Another 10 ms later n3 has
 * stalled. If n2's heartbeats had lately taken 20 ms, or this core had been that late itself, n3 would get 80 ms more.
 *
 * For a distant peer, requests are the only probes. Writes are refused if their quorum seems cut off, so its distance must be confirmed first.
 *
 * A standing is a hint: no quorum is counted by it. The detector owns the state, and nothing fails.
 */
#ifndef KV_REPLICATION_PEERS_STANDING_H
#define KV_REPLICATION_PEERS_STANDING_H

#include "replication/model/cluster_map.h"

struct node_core;

/** From best to worst. Any response ends the three in the middle. */
enum peer_standing {
	STANDING_PROMPT,
	STANDING_SLOW,    /* it has lately been much slower than another peer: new work avoids it */
	STANDING_STALLED, /* it is silent while another responds: what is cheap to repeat turns to others */
	STANDING_HUNG, /* it has been silent for HUNG_US, whatever the others do: its locks end without a probe */
	STANDING_CUT_OFF, /* it is distant, and has owed a response for two round trips and OVERDUE_US */
	STANDING_DOWN,    /* by the failure detector */
};

/** Of one peer. Private; zeroed, it is prompt. */
struct standing {
	usec_t asked_us;    /* when the last request was sent */
	usec_t answered_us; /* when the last response came that it owed */
	usec_t owed_us;     /* since when a request is known to be unanswered; 0: none is */
	usec_t busy_us;     /* until then large values may be on their way, and hold up all responses */
	usec_t pinged_us;   /* when a near peer got its early heartbeat; 0: it has responded since */
	usec_t delay_us;    /* of recent heartbeats beyond its distance: a maximum that decays */
	usec_t wrote_us;    /* when it last answered a write of this core */
	usec_t slow_until_us;
	enum peer_standing silence; /* PROMPT, STALLED or HUNG */
	bool compared;              /* others have got early heartbeats too */
	bool was_hung;              /* and has answered no heartbeat since */
};

/** Of all peers. Private. */
struct standings {
	usec_t own_delay_us; /* of this core's ticks: a maximum that decays */
	uint32_t troubled;   /* peers that are not prompt */
};

/** NODE was sent a request that it answers at once, with a value of SIZE bytes; or a response of it has come. */
void standing_asked(struct node_core *core, node_id node, size_t size);
void standing_answered(struct node_core *core, node_id node);

/** NODE has answered a heartbeat after TOOK_US. */
void standing_measured(struct node_core *core, node_id node, usec_t took_us);

/** NODE has answered a request that needs its disk. */
void standing_wrote(struct node_core *core, node_id node);

/** Something waits for NODE without asking it anything. A heartbeat will show whether it responds. */
void standing_check(struct node_core *core, node_id node);

/** For each tick, GAP_US after the last. True if a peer has just stalled or hung. */
bool standing_tick(struct node_core *core, usec_t gap_us);

/** How much of a wait for a peer or the disk may be due to this core, whose own ticks have lately been late. */
usec_t standing_own_delay_us(const struct node_core *core);

/** This node is prompt, and an unknown one is down. */
enum peer_standing standing_of(const struct node_core *core, node_id node);

/** The replicas of ROW whose standing is better than BOUND, as bits. */
uint32_t standing_better(const struct node_core *core, const struct row *row, enum peer_standing bound);

/** As of the last tick. */
bool standing_is_prompt_everywhere(const struct node_core *core);

/** True if too few nodes are hung or worse, or have a hung disk, to take the quorum of ROW; or that of any key. */
bool standing_leaves_quorum(const struct node_core *core, const struct row *row);
bool standing_leaves_all_quorums(const struct node_core *core);

#endif
