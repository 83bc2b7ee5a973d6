/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/catalog_entry.h"

uint32_t catalog_entry_count(const struct catalog *c, enum catalog_section section)
{
	if (section == CATALOG_BUCKETS)
		return c->bucket_count;
	return section == CATALOG_USERS ? c->user_count : c->role_count;
}

struct slice catalog_entry_name(const struct catalog *c, enum catalog_section section, uint32_t index)
{
	KV_ASSERT(index < catalog_entry_count(c, section));
	if (section == CATALOG_BUCKETS)
		return c->buckets[index].name;
	return section == CATALOG_USERS ? c->users[index].name : c->roles[index].name;
}

uint32_t catalog_entry_position(const struct catalog *c, enum catalog_section section, struct slice name)
{
	if (section == CATALOG_BUCKETS)
		return catalog_position(c->buckets, c->bucket_count, sizeof *c->buckets, name);
	if (section == CATALOG_USERS)
		return catalog_position(c->users, c->user_count, sizeof *c->users, name);
	return catalog_position(c->roles, c->role_count, sizeof *c->roles, name);
}

static void user_changes(const struct catalog *c, const struct catalog_user *u, catalog_change_fn *fn, void *data)
{
	fn(data,
	   &(struct catalog_change){.kind = CATALOG_USER_ADD, .name = u->name, .hash = u->hash, .rate = u->rate});
	struct catalog_change grant = {.kind = CATALOG_USER_GRANT, .name = u->name, .role = slice_str(ROLE_ADMIN)};
	if (u->admin)
		fn(data, &grant);
	grant.role = slice_str(ROLE_MONITOR);
	if (u->monitor)
		fn(data, &grant);
	grant.role = slice_str(ROLE_BACKUP);
	if (u->backup)
		fn(data, &grant);
	for (uint32_t i = 0; i < u->role_count; i++) {
		grant.role = c->roles[u->roles[i]].name;
		fn(data, &grant);
	}
}

static void role_changes(const struct catalog *c, const struct catalog_role *role, catalog_change_fn *fn,
			 void *data)
{
	fn(data, &(struct catalog_change){.kind = CATALOG_ROLE_ADD, .name = role->name});
	for (uint32_t i = 0; i < role->grant_count; i++) {
		const struct catalog_grant *g = &role->grants[i];
		const struct catalog_bucket *named = g->all_buckets ? NULL : catalog_bucket_numbered(c, g->bucket);
		fn(data, &(struct catalog_change){.kind = CATALOG_ROLE_GRANT,
						  .name = role->name,
						  .access = g->access,
						  .all_buckets = g->all_buckets,
						  .bucket = named ? named->name : slice_of(NULL, 0),
						  .number = named ? 0 : g->bucket,
						  .prefix = g->prefix});
	}
}

void catalog_entry_changes(const struct catalog *c, enum catalog_section section, uint32_t index,
			   catalog_change_fn *fn, void *data)
{
	KV_ASSERT(index < catalog_entry_count(c, section));
	if (section == CATALOG_USERS) {
		user_changes(c, &c->users[index], fn, data);
	} else if (section == CATALOG_ROLES) {
		role_changes(c, &c->roles[index], fn, data);
	} else {
		const struct catalog_bucket *b = &c->buckets[index];
		fn(data, &(struct catalog_change){.kind = CATALOG_BUCKET_CREATE,
						  .name = b->name,
						  .number = b->number,
						  .policy = b->policy,
						  .unconfirmed = catalog_bucket_is_unconfirmed(b)});
	}
}
