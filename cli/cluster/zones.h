/* SPDX-License-Identifier: Apache-2.0 */
/** The zones in `kvctl status`: the round trips between them, and whether each can be lost. */
#ifndef KV_CLI_CLUSTER_ZONES_H
#define KV_CLI_CLUSTER_ZONES_H

#include "cli/cluster/survey.h"
#include "cli/text/json.h"
#include "health/cluster_health.h"

/** An array with an object for each zone, which the caller owns. H was made from S. */
json_t *zones_document(const struct survey *s, const struct cluster_health *h);

/** Prints ZONES as a table, unless the table of nodes says as much: each zone is one node, and none is distant. */
void zones_print(json_t *zones);

#endif
