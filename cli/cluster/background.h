/* SPDX-License-Identifier: Apache-2.0 */
/** The long background tasks of a node and their progress, from its status, for `status` and `doctor`. In a node's first seconds none is shown. */
#ifndef KV_CLI_CLUSTER_BACKGROUND_H
#define KV_CLI_CLUSTER_BACKGROUND_H

#include <jansson.h>

#include "cli/cluster/survey.h"

/** Background scans that wait so long for their turn are falling behind: peers give up after twice that. */
#define BACKGROUND_BEHIND_MS 5000u

/** True if the node is building its Merkle trees or its key index, without which it can neither be repaired nor list keys in order. */
bool background_is_building(const struct kv_node_status *answer);

/** Gives ROW the array "background" if tasks are running, and "background_wait_ms" if scans are falling behind. */
void background_describe(const struct kv_node_status *answer, json_t *row);

/**
 * Appends the running tasks, like "building Merkle trees (3 partitions left)".
 * With BEFORE, an earlier answer, only those that were running then too.
 */
void background_words(const struct kv_node_status *answer, const struct kv_node_status *before, struct buf *out);

/** How long the node's oldest background scan has waited. */
uint64_t background_wait_ms(const struct kv_node_status *answer);

#endif
