/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Who decides on the next map: 1, 3 or 5 nodes, as many as there are nodes for, spread evenly over the zones. Pure.
 *
 * With zones of 3, 1 and 1 nodes, five voters would lose their quorum with the large zone, and three do not. Such a cluster gets three,
 * unless its replication factor is higher: its keys then tolerate two failures, but not the loss of that zone.
 *
 * Regions get voters in proportion to their replicas, so that the map survives the loss of a region if the data does.
 */
#ifndef KV_REPLICATION_VOTERS_H
#define KV_REPLICATION_VOTERS_H

#include "proto/msg.h"

/**
 * Fills RET with the voters wanted, by index, and returns how many. Only JOINING and NORMAL nodes vote. Nodes that are FIT (by
 * index; NULL: all are) come first, then regions and zones with few voters, then the present voters, then low indices. Called
 * with its own result it gives the same again.
 */
uint32_t voters_choose(const struct map_desc *map, const bool *fit, node_id ret[VOTERS_MAX]);

/** The zone that has a majority of VOTERS, so that the map cannot change without it, or NULL. It points into MAP. */
const struct slice *voters_dominant_zone(const struct map_desc *map, const node_id *voters, uint32_t count);

#endif
