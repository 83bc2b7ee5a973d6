/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The settings that count only when a node joins or a cluster forms. From then on the cluster has its own copy, and a change of the
 * node's file has no effect. A node reports those that its file contradicts, as the bits of the counter settings_ignored. Pure.
 */
#ifndef KV_HEALTH_FIRST_START_H
#define KV_HEALTH_FIRST_START_H

/** The numbers are stable. */
enum first_start_key {
	FIRST_START_ZONE,
	FIRST_START_WEIGHT,
	FIRST_START_NAME,
	FIRST_START_CLUSTER_NAME,
	FIRST_START_PARTITIONS,
	FIRST_START_REPLICAS,
	FIRST_START_PASSWORD, /* kvctl doctor sets this one, if users are disabled */
	FIRST_START_REGION,
	FIRST_START_REGIONS,
	FIRST_START_COUNT,
};

struct first_start_about {
	const char *name;
	const char *action; /* what an operator can do */
};

/** Static storage. */
const struct first_start_about *first_start_about(enum first_start_key key);

#endif
