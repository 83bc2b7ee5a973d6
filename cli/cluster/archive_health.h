/* SPDX-License-Identifier: Apache-2.0 */
/** What the nodes of a survey say about the archive and about being a standby, for status and doctor. */
#ifndef KV_CLI_CLUSTER_ARCHIVE_HEALTH_H
#define KV_CLI_CLUSTER_ARCHIVE_HEALTH_H

#include "health/archive_health.h"

struct survey;

/** The nodes with the newest map decide what the cluster is, and the youngest archive mark counts. */
struct archive_health archive_health_of(const struct survey *s);

#endif
