/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Regions with a number each, as operators write them: "east=3,west=3". Blanks may surround the signs, or replace a comma. Pure.
 */
#ifndef KV_BASE_REGION_LIST_H
#define KV_BASE_REGION_LIST_H

#include "base/buf.h"
#include "base/slice.h"
#include "base/status.h"

/* For kvctl, which cannot see proto/limits.h. replication/plan/first_layout.c asserts that they agree. */
#define REGION_NAME_SIZE_MAX    64u
#define REGION_REPLICAS_MAX     7u /* of all regions together */
#define REGION_REPLICAS_DEFAULT 3u

/** Every region in it has a replica, so it holds no more regions than a partition has replicas. */
struct region_list {
	uint32_t count;
	struct region_entry {
		char name[REGION_NAME_SIZE_MAX + 1];
		uint32_t number;
	} entries[REGION_REPLICAS_MAX];
};

/** True if NAME has only the characters of node.region and node.zone. */
bool place_name_is_valid(struct slice name);

/** True if the names differ, but only in case. That is a typo, and no command can rename a region. */
bool region_names_clash(struct slice a, struct slice b);

/** Sets ERR to STATUS, which it returns, and to the reason why such names are refused. */
enum kv_status region_refuse_clash(struct slice a, struct slice b, enum kv_status status, struct error *err);

/** KV_INVALID if two names of LIST clash. Only new regions are checked, so region_list_parse accepts them. */
enum kv_status region_list_check_names(const struct region_list *list, struct error *err);

/** Reads TEXT, whose numbers are above 0 and add up to at most TOTAL_MAX of UNIT, such as "replicas". KV_INVALID with the reason in ERR. */
enum kv_status region_list_parse(const char *text, uint32_t total_max, const char *unit, struct region_list *ret,
				 struct error *err);

/** The position of the region NAME; the list's count if it is not listed. */
uint32_t region_list_find(const struct region_list *list, const char *name);

/** The number of the region NAME; 0 if it is not listed. */
uint32_t region_list_number(const struct region_list *list, const char *name);

uint32_t region_list_total(const struct region_list *list);

/** Adds 1 to the number of the region NAME, and lists it if it is new. False if the list has no room for it. */
bool region_list_count(struct region_list *list, const char *name);

/** The replicas of a new cluster or region of NODES nodes, unless the operator chooses: an odd number, up to REGION_REPLICAS_DEFAULT. */
uint32_t region_default_replicas(uint32_t nodes);

/** Appends "east has 3 replicas on 4 nodes", after a comma unless OUT is empty. */
void region_append_layout(struct buf *out, const char *name, uint32_t replicas, uint32_t nodes);

#endif
