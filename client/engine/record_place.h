/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Chooses the request ID of a transaction, and with it the replicas of its record.
 *
 * The problem: the record is a key whose name is the ID. With two of five nodes down, three random IDs in ten name a record without a
 * quorum, and the transaction fails although all its keys have theirs.
 *
 * So the ID is drawn until its record has the replicas of one of the transaction's keys: the first that seems to have a quorum. A draw is
 * one hash of 24 bytes, and it takes about as many draws as the map has replica sets: one for three nodes, and ten for five. Without a map,
 * the record must share the key's partition in a cluster of any size, which takes PARTITIONS_MAX draws on average.
 *
 * No guarantee of safety depends on the choice. I/O thread only.
 */
#ifndef KV_CLIENT_ENGINE_RECORD_PLACE_H
#define KV_CLIENT_ENGINE_RECORD_PLACE_H

#include "client/engine/request.h"

/**
 * Gives the transaction R an ID that belongs to OWNER. R holds a lane, and none of its tries can have had an effect. It keeps the ID of
 * its last try if that still fits.
 */
void record_place_transaction(struct request *r, uint64_t owner);

/**
 * Gives R, whose target is TARGET_CLOCK, an ID for a later write. The client has a map. With a `key_hash`, the record lies in that
 * partition, so it follows the key through moves. Without one, the record only avoids the nodes that seem to be down now.
 */
void record_place_saved(struct request *r);

#endif
