/* SPDX-License-Identifier: Apache-2.0 */
#include "health/first_start.h"

#include "base/base.h"

const struct first_start_about *first_start_about(enum first_start_key key)
{
	static const struct first_start_about all[FIRST_START_COUNT] = {
		[FIRST_START_ZONE] = {"node.zone",
				      "run kvctl node zone and kvctl cluster commit, or correct the file"},
		[FIRST_START_WEIGHT] = {"node.weight",
					"run kvctl node weight and kvctl cluster commit, or correct the file"},
		[FIRST_START_NAME] = {"node.name",
				      "a member cannot be renamed; correct the file, or replace the node"},
		[FIRST_START_CLUSTER_NAME] = {"join.cluster_name", "a cluster cannot be renamed; correct the file"},
		[FIRST_START_PARTITIONS] = {"join.initial_partitions",
					    "correct the file, or restore a backup into a new cluster"},
		[FIRST_START_REPLICAS] =
			{"join.initial_replicas",
			 "run kvctl cluster replicas and kvctl cluster commit, or correct the file"},
		[FIRST_START_PASSWORD] =
			{"auth.initial_password_file",
			 "users are disabled; add an admin and run kvctl auth enable, or remove the key"},
		[FIRST_START_REGION] =
			{"node.region",
			 "a node keeps the region with which it was added; correct the file, or remove the node and add it with an empty data directory. If the cluster has no region, run kvctl region name"},
		[FIRST_START_REGIONS] = {"join.initial_regions",
					 "run kvctl region replicas and kvctl cluster commit, or correct the file"},
	};
	KV_ASSERT(key < FIRST_START_COUNT);
	return &all[key];
}
