/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Which of a partition's replicas is asked first. Those that cannot be reached are never asked; those in trouble are
 * asked last: first who does not answer requests or says itself that it is overloaded, then whose disk is degraded.
 *
 * For reads, this node's own copy comes first, then the same zone, then the smoothed time of reads. A write goes to the
 * nearest region. Rivals on one key meet at its preferred coordinator, the replica that is nearest to a quorum; all nodes agree on
 * it, because each reports its own figure. Ties go by the order of the row, and in one data centre all replicas tie.
 */
#ifndef KV_REPLICATION_NEAREST_H
#define KV_REPLICATION_NEAREST_H

#include "replication/model/cluster_map.h"

struct node_core;

/** Position of the replica in BITS that is best read from, or -1 if none can be reached. */
int nearest_reader(const struct node_core *core, const struct row *row, uint32_t bits);

/** As nearest_reader, but now and then another one that is not in trouble: how fast it is must be known to be compared. */
int nearest_reader_explored(struct node_core *core, const struct row *row, uint32_t bits);

/** The nearest of BITS that are a majority of both sets; all of BITS if they are none. */
uint32_t nearest_majority(const struct node_core *core, const struct row *row, uint32_t bits);

/**
 * How long to wait for the replicas in ASKED before those in SPARED are asked too: as long as reads from them mostly take at most, the smoothed
 * time and four times what reads differ from it (as TCP waits before it sends again, RFC 6298), or less if a spared one is
 * faster; READ_HEDGE_MIN_US at least.
 */
usec_t nearest_patience_us(const struct node_core *core, const struct row *row, uint32_t asked, uint32_t spared);

/** Position of the preferred coordinator among BITS, or -1. */
int nearest_coordinator(const struct node_core *core, const struct row *row, uint32_t bits);

/** Position of the replica in BITS that coordinates a key which is not known to be contended, or -1. */
int nearest_writer(const struct node_core *core, const struct row *row, uint32_t bits);

/** While this node's disk is stalled, the position of the preferred coordinator among BITS if that is up and not stalled. Otherwise -1. */
int nearest_stand_in(const struct node_core *core, const struct row *row, uint32_t bits);

/**
 * True if this read is to ask more than the nearest majority: one in READ_EXPLORE_ONE_IN, and then none for READ_EXPLORE_PAUSE_US. On a busy
 * node the others share their packets, and this one takes two of its own.
 */
bool nearest_explores(struct node_core *core);

#endif
