/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What nodes must know of each other so that a quorum request reads one disk (replica/offer.h). Heartbeats carry all of it.
 *
 * The secret. Digests are keyed, and only nodes may know the key. Each node draws one at its start and adopts any older one that it hears
 * of. So the cluster agrees without storing anything, and a restart does not outdate the others' digests. Safety needs no agreement:
 * under different keys only empty leaves have equal digests. A node without a secret gets no offers.
 *
 * Trust. Once a node has found a wrong offer, all nodes do without offers until that one restarts or is removed.
 *
 * The speed of reads. An offer waits for the coordinator's disk, which must not delay replicas whose disks are much faster.
 */
#ifndef KV_REPLICATION_PEERS_ONE_READ_H
#define KV_REPLICATION_PEERS_ONE_READ_H

#include "proto/msg.h"
#include "replication/model/cluster_map.h"

struct node_core;

/** Of one peer. Private; zeroed, it has said nothing. */
struct one_read_peer {
	struct siphash_key key;
	uint32_t disk_read_us;
	bool found_wrong;
};

/** Private but for what is said. */
struct one_read {
	bool on;        /* read-only: offers are made and taken */
	bool suspended; /* read-only: some node had found a wrong offer at the last tick */
	bool found_wrong;
	struct digest_secret secret;

	/* The reads of records: means of the last window that had any, and sums of the present one. */
	usec_t disk_us, total_us; /* in the store; with the wait for a thread */
	usec_t disk_sum_us, total_sum_us;
	uint32_t count;
	usec_t window_end_us;
	bool overdue; /* a read has outlasted one_read_patience_us, and none has ended since */
};

void one_read_init(struct node_core *core);
void one_read_tick(struct node_core *core);

/** Fills this core's part of a heartbeat, and takes that of a peer's. */
void one_read_report(const struct node_core *core, struct msg_heartbeat *h);
void one_read_hear(struct node_core *core, struct one_read_peer *peer, const struct msg_heartbeat *h);

/** The key for digests; zero while offers are off. */
struct siphash_key one_read_key(const struct node_core *core);

/** True if all replicas of ROW in BITS take offers under that key. BITS does not include this node. */
bool one_read_is_shared(const struct node_core *core, const struct row *row, uint32_t bits);

/** This node has found a wrong offer. */
void one_read_distrust(struct node_core *core);

/** A record was read in TOTAL_US, of which the store took DISK_US; or a read is overdue. */
void one_read_note_read(struct node_core *core, usec_t total_us, usec_t disk_us);
void one_read_note_overdue(struct node_core *core);

/** True if a quorum of ROW would respond much sooner without waiting for this node's disk. */
bool one_read_is_slow(const struct node_core *core, const struct row *row);

/** The time within which nearly all of this core's reads end. */
usec_t one_read_patience_us(const struct node_core *core);

#endif
