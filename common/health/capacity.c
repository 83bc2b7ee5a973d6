/* SPDX-License-Identifier: Apache-2.0 */
#include "health/capacity.h"

#define NAMED(text) .name = text, .used_counter = "capacity_" text "_used", .max_counter = "capacity_" text "_max"

static const struct capacity_about abouts[CAPACITY_COUNT] = {
	[CAPACITY_MEMORY] = {NAMED("memory_bytes"), .noun = "of memory",
			     .advice = "give it more memory, or lower storage.memory and limits.memory",
			     .in_bytes = true},
	[CAPACITY_BUFFERS] =
		{NAMED("buffer_bytes"), .noun = "for buffers",
		 .advice =
			 "find clients with large requests or unread replies (kvctl client ls), or raise limits.memory",
		 .in_bytes = true},
	[CAPACITY_OPEN_FILES] =
		{NAMED("open_files"), .noun = "open files",
		 .advice = "raise the open file limit (ulimit -n, LimitNOFILE=) and restart the node"},
	[CAPACITY_INODES] = {NAMED("inodes"), .noun = "inodes of its disk",
			     .advice = "remove other files from that disk (df -i), or grow it"},
	[CAPACITY_BACKUPS] = {NAMED("backups"), .noun = "local backups",
			      .advice = "remove old ones (kvctl backup ls, kvctl backup rm NAME)"},
	[CAPACITY_NODES] = {NAMED("nodes"), .noun = "nodes", .advice = "grow by larger nodes instead of more",
			    .of_cluster = true},
	[CAPACITY_BUCKETS] = {NAMED("buckets"), .noun = "named buckets",
			      .advice = "drop unused ones (kvctl bucket ls), or share a bucket by key prefixes",
			      .of_cluster = true},
	[CAPACITY_BUCKET_NUMBERS] = {NAMED("bucket_numbers"), .noun = "named buckets of its lifetime",
				     .advice = "empty and reuse buckets instead of dropping them",
				     .of_cluster = true},
	[CAPACITY_USERS] = {NAMED("users"), .noun = "users", .advice = "remove unused ones (kvctl user ls)",
			    .of_cluster = true},
	[CAPACITY_ROLES] = {NAMED("roles"), .noun = "roles", .advice = "remove unused ones (kvctl role ls)",
			    .of_cluster = true},
	[CAPACITY_GRANTS] = {NAMED("grants"), .noun = "grants in its largest role",
			     .advice = "split that role (kvctl role ls), or grant shorter prefixes",
			     .of_cluster = true},
	[CAPACITY_CATALOG] = {NAMED("catalog_bytes"), .noun = "for buckets, users and roles",
			      .advice = "remove unused users, roles and grants", .in_bytes = true,
			      .of_cluster = true},
};

const struct capacity_about *capacity_about(enum capacity_kind kind)
{
	KV_ASSERT(kind < CAPACITY_COUNT);
	return &abouts[kind];
}

bool capacity_is_near_limit(struct capacity c) { return c.max > 0 && c.used >= c.max - c.max / 10; }
