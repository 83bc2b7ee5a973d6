/* SPDX-License-Identifier: Apache-2.0 */
/** The zones and regions in `kvctl status`: the round trips between them, and whether each can be lost. */
#ifndef KV_CLI_CLUSTER_ZONES_H
#define KV_CLI_CLUSTER_ZONES_H

#include "cli/cluster/survey.h"
#include "cli/text/json.h"
#include "health/cluster_health.h"

/** An array with an object for each zone, which the caller owns. H was made from S. */
json_t *zones_document(const struct survey *s, const struct cluster_health *h);

/** The same for each region. NULL if the cluster has none. */
json_t *regions_document(const struct survey *s, const struct cluster_health *h);

/**
 * Prints ZONES as a table, unless another table says as much: each zone is one node and none is distant, or each is a whole
 * region.
 */
void zones_print(json_t *zones, size_t region_count);

/** Accepts NULL. */
void regions_print(json_t *regions);

#endif
