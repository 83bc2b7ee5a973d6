/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/setup/regions.h"

#include "base/region_list.h"

/** How many hosts each region has. */
static enum kv_status count_hosts(const struct host_list *hosts, struct region_list *ret, struct error *err)
{
	for (const struct host *host = hosts->items; host < hosts->items + hosts->count; host++) {
		bool has_region = host->region[0] != '\0';
		if (has_region != (hosts->items[0].region[0] != '\0'))
			return error_set(
				err, KV_INVALID,
				"%.100s has no region, but other hosts have; give all hosts like east=db1,db2,db3",
				has_region ? hosts->items[0].address : host->address);

		if (has_region && !region_list_count(ret, host->region))
			return error_set(err, KV_INVALID, "at most %u regions can have replicas",
					 REGION_REPLICAS_MAX);
	}
	return KV_OK;
}

static enum kv_status check_default(const struct site_plan *plan, const struct region_list *hosts,
				    struct error *err)
{
	if (plan->replicas != 0 && hosts->count > 1)
		return error_set(
			err, KV_INVALID,
			"the hosts are in several regions; give the replicas of each, like --regions east=3,west=3");

	uint32_t total = 0;
	for (uint32_t i = 0; i < hosts->count; i++)
		total += region_default_replicas(hosts->entries[i].number);
	if (total > REGION_REPLICAS_MAX)
		return error_set(
			err, KV_INVALID,
			"the regions would have %u replicas in all, but the limit is %u; give the replicas of each, like --regions east=3,west=3,north=1",
			total, REGION_REPLICAS_MAX);
	return KV_OK;
}

static enum kv_status check_wish(const struct site_plan *plan, const struct region_list *hosts, struct error *err)
{
	struct region_list wish;
	struct error why;
	if (plan->replicas != 0)
		return error_set(err, KV_INVALID, "--regions sets the replicas of each region; omit --replicas");
	if (region_list_parse(plan->regions, REGION_REPLICAS_MAX, "replicas", &wish, &why) != KV_OK)
		return error_set(err, KV_INVALID, "--regions: %.200s", why.message);

	for (const struct region_entry *region = wish.entries; region < wish.entries + wish.count; region++) {
		uint32_t count = region_list_number(hosts, region->name);
		if (count < region->number)
			return error_set(
				err, KV_INVALID,
				"region %s needs a host for each of its replicas (%u), but has %u; give it %u more, like REGION=HOST,HOST, or fewer replicas",
				region->name, region->number, count, region->number - count);
	}

	for (const struct region_entry *region = hosts->entries; region < hosts->entries + hosts->count; region++) {
		if (region_list_number(&wish, region->name) == 0)
			return error_set(
				err, KV_INVALID,
				"region %s has hosts but no replicas; list it in --regions, or add its hosts later",
				region->name);
	}
	return KV_OK;
}

enum kv_status regions_check_plan(const struct site_plan *plan, struct error *err)
{
	KV_ASSERT(plan->hosts->count > 0);
	struct region_list hosts = {0};
	enum kv_status status = count_hosts(plan->hosts, &hosts, err);
	if (status == KV_OK)
		status = region_list_check_names(&hosts, err);
	if (status != KV_OK)
		return status;

	return plan->regions ? check_wish(plan, &hosts, err) : check_default(plan, &hosts, err);
}

void regions_append_layout(const struct site_plan *plan, struct buf *out)
{
	struct region_list hosts = {0}, wish = {0};
	struct error err;
	enum kv_status status = count_hosts(plan->hosts, &hosts, &err);
	if (status == KV_OK && plan->regions)
		status = region_list_parse(plan->regions, REGION_REPLICAS_MAX, "replicas", &wish, &err);
	KV_ASSERT(status == KV_OK);

	for (const struct region_entry *region = hosts.entries; region < hosts.entries + hosts.count; region++) {
		uint32_t replicas = plan->regions ? region_list_number(&wish, region->name) : plan->replicas;
		region_append_layout(out, region->name,
				     replicas ? replicas : region_default_replicas(region->number), region->number);
	}
}
