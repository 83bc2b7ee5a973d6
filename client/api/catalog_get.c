/* SPDX-License-Identifier: Apache-2.0 */
/* Listing the catalog: collects the pages of CATALOG_LIST into a struct kv_catalog. */
#include <kv/catalog.h>

#include "client/api/admin.h"
#include "client/api/catalog.h"

enum { LISTING_BYTES_MAX = 256 << 20, NUMBER_TEXT_SIZE = 11 };

struct catalog_get_listing {
	struct kv_catalog catalog; /* first: the caller's pointer is the listing's */
	struct buf buckets, users, roles;
	struct arena memory; /* all that the entries point to */
	bool short_of_memory;
	bool quick; /* the default timeout is the client's, not CHANGE_DEADLINE_MS */
};

/** What struct kv_bucket, which cannot grow, points to. */
struct bucket_details {
	struct kv_bucket_policy policy; /* first */
	bool unconfirmed, available;
};

bool kv_bucket_is_unconfirmed(const struct kv_bucket *bucket)
{
	return ((const struct bucket_details *)(const void *)bucket->policy)->unconfirmed;
}

enum kv_replies kv_bucket_replies(const struct kv_bucket *bucket) { return bucket->policy->replies; }

bool kv_bucket_is_available(const struct kv_bucket *bucket)
{
	return ((const struct bucket_details *)(const void *)bucket->policy)->available;
}

void kv_catalog_free(struct kv_catalog *catalog)
{
	if (!catalog)
		return;
	struct catalog_get_listing *l = container_of(catalog, struct catalog_get_listing, catalog);
	buf_release(&l->buckets);
	buf_release(&l->users);
	buf_release(&l->roles);
	arena_release(&l->memory);
	free(l);
}

static void *allocate(struct catalog_get_listing *l, size_t size)
{
	void *at = arena_alloc(&l->memory, size + 1);
	l->short_of_memory |= !at;
	return at;
}

static void append(struct catalog_get_listing *l, struct buf *list, const void *entry, size_t size)
{
	if (buf_try_reserve(list, size))
		buf_append(list, entry, size);
	else
		l->short_of_memory = true;
}

static const char *keep_text(struct catalog_get_listing *l, struct slice text)
{
	char *copy = allocate(l, text.size);
	if (copy)
		call_copy_text(copy, text.size + 1, text);
	return copy;
}

static void add_bucket(struct catalog_get_listing *l, const struct catalog_change *item)
{
	struct bucket_details *details = allocate(l, sizeof *details);
	if (!details)
		return;
	struct kv_bucket_policy *policy = &details->policy;
	details->unconfirmed = item->unconfirmed;
	details->available = item->policy.available;
	*policy = (struct kv_bucket_policy){.size = POLICY_SHORT_SIZE,
					    .level = (enum kv_level)item->policy.level,
					    .staleness_ms = item->policy.staleness_ms,
					    .acks = (enum kv_acks)item->policy.acks,
					    .ttl_ms = item->policy.ttl_ms,
					    .quota_bytes = item->policy.quota_bytes,
					    .retention_ms = item->policy.retention_ms,
					    .retention_bytes = item->policy.retention_bytes,
					    .rate = item->policy.rate,
					    .strong_writes = item->policy.strong_writes,
					    .no_index = item->policy.no_index,
					    .replies = (enum kv_replies)item->policy.replies};
	struct kv_bucket bucket = {.name = keep_text(l, item->name), .number = item->number, .policy = policy};
	append(l, &l->buckets, &bucket, sizeof bucket);
}

/** ITEM adds the user, and the COUNT items after it grant its roles. */
static void add_user(struct catalog_get_listing *l, const struct catalog_change *item, uint32_t count)
{
	const char **roles = allocate(l, count * sizeof *roles);
	for (uint32_t i = 0; roles && i < count; i++)
		roles[i] = keep_text(l, item[1 + i].role);
	struct kv_user user = {.name = keep_text(l, item->name),
			       .has_password = item->has_password,
			       .rate = item->rate,
			       .role_count = count,
			       .roles = roles};
	append(l, &l->users, &user, sizeof user);
}

static void add_role(struct catalog_get_listing *l, const struct catalog_change *item, uint32_t count)
{
	struct kv_grant *grants = allocate(l, count * sizeof *grants);
	for (uint32_t i = 0; grants && i < count; i++) {
		const struct catalog_change *g = &item[1 + i];
		char number[NUMBER_TEXT_SIZE];
		snprintf(number, sizeof number, "%u", g->number);
		struct slice bucket = g->bucket.size > 0 ? g->bucket : slice_str(g->all_buckets ? "*" : number);
		char *prefix = allocate(l, g->prefix.size);
		if (prefix && g->prefix.size > 0)
			memcpy(prefix, g->prefix.data, g->prefix.size);
		grants[i] = (struct kv_grant){
			.access = g->access, .bucket = keep_text(l, bucket), .prefix = {prefix, g->prefix.size}};
	}
	struct kv_role role = {.name = keep_text(l, item->name), .grant_count = count, .grants = grants};
	append(l, &l->roles, &role, sizeof role);
}

static void add_page(struct catalog_get_listing *l, const struct msg_catalog_list *page)
{
	l->catalog.version = page->version;
	l->catalog.auth_enabled = page->auth_enabled;
	for (uint32_t at = 0, end; at < page->count; at = end) {
		const struct catalog_change *item = &page->items[at];
		for (end = at + 1; end < page->count && slice_equal(page->items[end].name, item->name);)
			end++;
		if (item->kind == CATALOG_BUCKET_CREATE)
			add_bucket(l, item);
		else if (item->kind == CATALOG_USER_ADD)
			add_user(l, item, end - at - 1);
		else if (item->kind == CATALOG_ROLE_ADD)
			add_role(l, item, end - at - 1);
	}
}

static enum kv_status list_section(struct kv_client *client, struct catalog_get_listing *l,
				   struct msg_catalog_list asked, unsigned timeout_ms, struct kv_error *err)
{
	for (bool more = true; more;) {
		struct call call;
		enum kv_status status =
			admin_slow_call_init(client, &call, OP_CATALOG_LIST, RETRY_READ, timeout_ms, err);
		if (status != KV_OK)
			return status;
		if (l->quick)
			call.request.timeout_ms = timeout_ms;
		call.request.msg.catalog_list = asked;
		status = call_run(client, &call, err);
		if (status != KV_OK)
			return status;
		const struct msg_catalog_list *page = &call.request.reply->msg.catalog_list;
		add_page(l, page);
		more = page->more && page->count > 0;
		const char *last = more ? keep_text(l, page->items[page->count - 1].name) : "";
		reply_unref(call.request.reply);
		if (!last || l->short_of_memory)
			return client_no_memory(err);
		asked.after = slice_str(last);
		if (l->memory.used > LISTING_BYTES_MAX)
			return client_error(err, KV_TOO_LARGE, "the node lists more than a catalog can hold");
	}
	return KV_OK;
}

static enum kv_status get_catalog(struct kv_client *client, unsigned flags, const char *name, unsigned timeout_ms,
				  bool quick, struct kv_catalog **ret_catalog, struct kv_error *err)
{
	static const unsigned flag_of[] = {[CATALOG_BUCKETS] = KV_CATALOG_BUCKETS,
					   [CATALOG_USERS] = KV_CATALOG_USERS,
					   [CATALOG_ROLES] = KV_CATALOG_ROLES};
	if (!(flags & (KV_CATALOG_BUCKETS | KV_CATALOG_USERS | KV_CATALOG_ROLES)))
		return client_error(err, KV_INVALID, "the flags name no section of the catalog");
	if (name && (name[0] == '\0' || strlen(name) > NAME_SIZE_MAX))
		return client_error(err, KV_INVALID, "a name has 1 to %u bytes", NAME_SIZE_MAX);
	struct catalog_get_listing *l = xcalloc(1, sizeof *l);
	l->quick = quick;
	l->memory = ARENA_INIT(SIZE_MAX / 2);
	struct msg_catalog_list asked = {.name = name ? slice_str(name) : slice_of(NULL, 0),
					 .latest = !(flags & KV_CATALOG_LOCAL)};
	enum kv_status status = KV_OK;
	for (asked.section = CATALOG_BUCKETS; asked.section <= CATALOG_ROLES && status == KV_OK; asked.section++) {
		if (flags & flag_of[asked.section])
			status = list_section(client, l, asked, timeout_ms, err);
	}
	struct kv_catalog *c = &l->catalog;
	if (status != KV_OK) {
		kv_catalog_free(c);
		return status;
	}
	c->buckets = (const void *)l->buckets.data;
	c->bucket_count = l->buckets.size / sizeof *c->buckets;
	c->users = (const void *)l->users.data;
	c->user_count = l->users.size / sizeof *c->users;
	c->roles = (const void *)l->roles.data;
	c->role_count = l->roles.size / sizeof *c->roles;
	*ret_catalog = c;
	return KV_OK;
}

enum kv_status kv_catalog_get(struct kv_client *client, unsigned flags, const char *name, unsigned timeout_ms,
			      struct kv_catalog **ret_catalog, struct kv_error *err)
{
	return get_catalog(client, flags, name, timeout_ms, /* quick= */ false, ret_catalog, err);
}

static enum kv_status read_number(const char *digits, uint32_t *ret_number, struct kv_error *err)
{
	unsigned long long number = strtoull(digits, NULL, 10);
	if (number > UINT32_MAX)
		return client_error(err, KV_INVALID, "a bucket number is at most %u", UINT32_MAX);
	*ret_number = (uint32_t)number;
	return client_ok(err);
}

enum kv_status kv_bucket_find(struct kv_client *client, const char *bucket, unsigned timeout_ms,
			      uint32_t *ret_number, struct kv_error *err)
{
	if (!bucket || bucket[0] == '\0')
		return client_error(err, KV_INVALID, "give the name or the number of a bucket");
	if (bucket[strspn(bucket, "0123456789")] == '\0')
		return read_number(bucket, ret_number, err);
	struct kv_catalog *catalog = NULL;
	enum kv_status status = get_catalog(client, KV_CATALOG_BUCKETS | KV_CATALOG_LOCAL, bucket, timeout_ms,
					    /* quick= */ true, &catalog, err);
	if (catalog && catalog->bucket_count > 0)
		*ret_number = catalog->buckets[0].number;
	else if (catalog)
		status = client_error(err, KV_NOT_FOUND, "there is no bucket \"%s\"; 'kvctl bucket ls' lists them",
				      bucket);
	kv_catalog_free(catalog);
	return status;
}

struct lookup {
	kv_bucket_callback callback;
	void *arg;
	unsigned timeout_ms;
	uint32_t number;
	char bucket[];
};

static enum kv_status look_up(struct kv_client *client, void *arg, struct kv_error *err)
{
	struct lookup *l = arg;
	return kv_bucket_find(client, l->bucket, l->timeout_ms, &l->number, err);
}

static void looked_up(struct kv_client *client, const struct kv_error *error, const struct kv_item *item, void *arg)
{
	CLEANUP(free_ptr) struct lookup *l = arg;
	l->callback(client, error, l->number, l->arg);
}

enum kv_status kv_bucket_find_async(struct kv_client *client, const char *bucket, unsigned timeout_ms,
				    kv_bucket_callback callback, void *arg, struct kv_error *err)
{
	if (!bucket || !callback)
		return client_error(err, KV_INVALID, "kv_bucket_find_async needs a bucket and a callback");
	size_t size = strlen(bucket) + 1;
	struct lookup *l = malloc(sizeof *l + size);
	if (!l)
		return client_no_memory(err);
	*l = (struct lookup){.callback = callback, .arg = arg, .timeout_ms = timeout_ms};
	memcpy(l->bucket, bucket, size);
	enum kv_status status = kv_work_async(client, look_up, looked_up, l, err);
	if (status != KV_OK)
		free(l);
	return status;
}
