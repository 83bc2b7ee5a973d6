/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/catalog.h"

#include <stdatomic.h>

_Static_assert(offsetof(struct catalog_bucket, name) == 0 && offsetof(struct catalog_user, name) == 0 &&
		       offsetof(struct catalog_role, name) == 0,
	       "entries begin with their name");

const struct catalog *catalog_empty(void)
{
	static const struct catalog empty;
	return &empty;
}

/** The count is the only part of a snapshot that changes. */
static struct catalog *counted(const struct catalog *c)
{
	return c == catalog_empty() ? NULL : (struct catalog *)(uintptr_t)c;
}

const struct catalog *catalog_ref(const struct catalog *c)
{
	struct catalog *shared = counted(c);
	if (shared)
		atomic_fetch_add(&shared->refs, 1);
	return c;
}

void catalog_unref(const struct catalog *c)
{
	struct catalog *shared = counted(c);
	if (!shared || atomic_fetch_sub(&shared->refs, 1) > 1)
		return;
	arena_release(&shared->memory);
	free(shared);
}

static const struct slice *name_at(const void *entries, size_t size, uint32_t index)
{
	return (const void *)((const char *)entries + index * size);
}

uint32_t catalog_position(const void *entries, uint32_t count, size_t size, struct slice name)
{
	uint32_t low = 0, high = count;
	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		if (slice_compare(*name_at(entries, size, middle), name) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static const void *find(const void *entries, uint32_t count, size_t size, struct slice name)
{
	uint32_t at = catalog_position(entries, count, size, name);
	return at < count && slice_equal(*name_at(entries, size, at), name) ? name_at(entries, size, at) : NULL;
}

const struct catalog_bucket *catalog_bucket_named(const struct catalog *c, struct slice name)
{
	return find(c->buckets, c->bucket_count, sizeof *c->buckets, name);
}

const struct catalog_user *catalog_user_named(const struct catalog *c, struct slice name)
{
	return find(c->users, c->user_count, sizeof *c->users, name);
}

const struct catalog_role *catalog_role_named(const struct catalog *c, struct slice name)
{
	return find(c->roles, c->role_count, sizeof *c->roles, name);
}

const struct catalog_bucket *catalog_bucket_numbered(const struct catalog *c, uint32_t number)
{
	uint32_t low = 0, high = c->bucket_count;
	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		if (c->by_number[middle]->number < number)
			low = middle + 1;
		else
			high = middle;
	}
	return low < c->bucket_count && c->by_number[low]->number == number ? c->by_number[low] : NULL;
}

bool catalog_is_dropped(const struct catalog *c, uint32_t number)
{
	uint32_t low = 0, high = c->dropped_count;
	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		if (c->dropped[middle] < number)
			low = middle + 1;
		else
			high = middle;
	}
	return low < c->dropped_count && c->dropped[low] == number;
}

static bool covers(const struct catalog_grant *grant, uint32_t bucket, struct slice key)
{
	return (grant->all_buckets || grant->bucket == bucket) && key.size >= grant->prefix.size &&
	       slice_equal(slice_of(key.data, grant->prefix.size), grant->prefix);
}

static struct slice database_name(const char *stem, uint32_t number, char text[DATABASE_NAME_SIZE])
{
	if (number < 1 || number > DATABASES_MAX)
		return slice_of(NULL, 0);
	snprintf(text, DATABASE_NAME_SIZE, "%s%u", stem, number);
	return slice_str(text);
}

struct slice catalog_database_name(uint32_t number, char text[DATABASE_NAME_SIZE])
{
	return database_name("redis-db", number, text);
}

struct slice catalog_database_second_name(uint32_t number, char text[DATABASE_NAME_SIZE])
{
	return database_name("redis-database", number, text);
}

uint32_t catalog_database_bucket(const struct catalog *c, uint32_t database)
{
	char text[DATABASE_NAME_SIZE];
	if (!c || database > DATABASES_MAX || !catalog_is_dropped(c, database))
		return database;
	const struct catalog_bucket *successor = catalog_bucket_named(c, catalog_database_name(database, text));
	return successor ? successor->number : database;
}

bool catalog_allows_some(const struct catalog *c, const struct catalog_user *user, uint32_t bucket, uint32_t access)
{
	for (uint32_t i = 0; i < user->role_count; i++) {
		const struct catalog_role *role = &c->roles[user->roles[i]];
		for (const struct catalog_grant *g = role->grants; g != role->grants + role->grant_count; g++) {
			if ((g->all_buckets || g->bucket == bucket) && (g->access & access) == access)
				return true;
		}
	}
	return user->admin;
}

bool catalog_allows(const struct catalog *c, const struct catalog_user *user, uint32_t bucket, struct slice key,
		    uint32_t access)
{
	KV_ASSERT(access != 0 && access <= ACCESS_ALL);
	uint32_t missing = user->admin ? 0 : access & ~(user->backup ? (uint32_t)ACCESS_READ : 0);
	for (uint32_t i = 0; i < user->role_count && missing != 0; i++) {
		const struct catalog_role *role = &c->roles[user->roles[i]];
		for (uint32_t j = 0; j < role->grant_count && missing != 0; j++) {
			if (covers(&role->grants[j], bucket, key))
				missing &= ~role->grants[j].access;
		}
	}
	return missing == 0;
}
