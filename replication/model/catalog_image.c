/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/catalog_image.h"

#include "base/hash.h"

enum {
	IMAGE_FORMAT = 1,
	IMAGE_FORMAT_SPARE = 2,
	IMAGE_FORMAT_ARCHIVE = 3,
	IMAGE_FORMAT_ROTATE = 4,
	CHECKSUM_SIZE = 8
};
enum { STANDBY_EXCLUSIVE = 2 };
enum { USER_ADMIN = 1, USER_MONITOR = 2, USER_BACKUP = 4 };

/* ---- valid fields ---- */

static bool is_letter(uint8_t c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }

const char *catalog_bucket_name_fault(struct slice name)
{
	bool valid = name.size > 0 && name.size <= NAME_SIZE_MAX && is_letter(name.data[0]);
	for (size_t i = 1; valid && i < name.size; i++) {
		uint8_t c = name.data[i];
		valid = is_letter(c) || (c >= '0' && c <= '9') || c == '-' || c == '_' || c == '.';
	}
	return valid ? NULL
		     : "a bucket name has 1 to 64 letters, digits, '-', '_' or '.', and begins with a letter";
}

const char *catalog_name_fault(struct slice name)
{
	bool valid = name.size > 0 && name.size <= NAME_SIZE_MAX;
	for (size_t i = 0; valid && i < name.size; i++)
		valid = name.data[i] > ' ' && name.data[i] <= '~';
	return valid ? NULL : "a user or role name has 1 to 64 printable ASCII characters and no spaces";
}

const char *catalog_policy_fault(const struct bucket_policy *policy)
{
	if ((uint32_t)policy->level > LEVEL_STRONG || (uint32_t)policy->acks > ACKS_LAST)
		return "the policy has an unknown level or acks value";
	if ((uint32_t)policy->replies > REPLIES_LAST)
		return "the policy has an unknown replies value";
	if ((policy->level == LEVEL_BOUNDED) != (policy->staleness_ms != 0))
		return "the level bounded needs a staleness bound, and no other level takes one";
	if (policy->available && (policy->level != LEVEL_EVENTUAL || policy->acks != ACKS_ANY))
		return "available needs the level eventual and acks=any";
	if (policy->retention_ms > TTL_MS_MAX || policy->retention_bytes > INT64_MAX)
		return "the retention is too long or too large";
	return policy->ttl_ms > TTL_MS_MAX ? "the default TTL is too long" : NULL;
}

/* ---- parts that images and changes share ---- */

static void put_text(struct buf *out, struct slice text)
{
	KV_ASSERT(text.size <= UINT16_MAX);
	buf_append_le16(out, (uint16_t)text.size);
	buf_append_slice(out, text);
}

static struct slice get_text(struct reader *r)
{
	size_t size = reader_le16(r);
	const uint8_t *data = reader_take(r, size);
	return r->failed || size == 0 ? slice_of(NULL, 0) : slice_of(data, size);
}

static bool get_bool(struct reader *r)
{
	uint8_t value = reader_u8(r);
	r->failed |= value > 1;
	return value == 1;
}

enum { BIT_STRONG_WRITES = 1, BIT_NO_INDEX = 2, BIT_AVAILABLE = 4, BITS_REPLIES_AT = 3, BITS_ALL = 63 };

_Static_assert(REPLIES_LAST << BITS_REPLIES_AT <= BITS_ALL, "replies fit their bits");

static void put_policy(struct buf *out, const struct bucket_policy *p)
{
	buf_append_u8(out, (uint8_t)p->level);
	buf_append_le32(out, p->staleness_ms);
	buf_append_u8(out, (uint8_t)p->acks);
	buf_append_le64(out, p->ttl_ms);
	buf_append_le64(out, p->quota_bytes);
	buf_append_le32(out, p->rate);
	buf_append_u8(out, (uint8_t)((p->strong_writes ? BIT_STRONG_WRITES : 0) | (p->no_index ? BIT_NO_INDEX : 0) |
				     (p->available ? BIT_AVAILABLE : 0) | p->replies << BITS_REPLIES_AT));
	buf_append_le64(out, p->retention_ms);
	buf_append_le64(out, p->retention_bytes);
}

static void get_policy(struct reader *r, struct bucket_policy *ret)
{
	ret->level = (enum msg_level)reader_u8(r);
	ret->staleness_ms = reader_le32(r);
	ret->acks = (enum msg_acks)reader_u8(r);
	ret->ttl_ms = reader_le64(r);
	ret->quota_bytes = reader_le64(r);
	ret->rate = reader_le32(r);
	uint8_t bits = reader_u8(r);
	r->failed |= bits > BITS_ALL;
	ret->strong_writes = bits & BIT_STRONG_WRITES;
	ret->no_index = bits & BIT_NO_INDEX;
	ret->available = bits & BIT_AVAILABLE;
	ret->replies = (enum msg_replies)(bits >> BITS_REPLIES_AT);
	ret->retention_ms = reader_le64(r);
	ret->retention_bytes = reader_le64(r);
}

/* ---- changes ---- */

static bool has_bound(enum catalog_kind kind)
{
	return kind == CATALOG_CONFIRM || kind == CATALOG_SPARE || kind == CATALOG_FIRST_ADMIN ||
	       kind == CATALOG_ARCHIVE_LOCK || kind == CATALOG_USER_ROTATE;
}

void catalog_change_encode(const struct catalog_change *change, uint64_t id, struct buf *out)
{
	buf_append_le64(out, id);
	buf_append_u8(out, (uint8_t)change->kind);
	put_text(out, change->name);
	buf_append_le32(out, change->number);
	buf_append_u8(out, (uint8_t)change->fields);
	put_policy(out, &change->policy);
	put_text(out, change->hash);
	buf_append_le32(out, change->rate);
	put_text(out, change->role);
	buf_append_u8(out, (uint8_t)change->access);
	buf_append_u8(out, change->all_buckets);
	put_text(out, change->bucket);
	put_text(out, change->prefix);
	if (has_bound(change->kind))
		buf_append_le64(out, change->bound);
}

bool catalog_change_decode(struct reader *r, struct catalog_change *ret, uint64_t *ret_id)
{
	*ret_id = reader_le64(r);
	*ret = (struct catalog_change){.kind = (enum catalog_kind)reader_u8(r)};
	ret->name = get_text(r);
	ret->number = reader_le32(r);
	ret->fields = reader_u8(r);
	get_policy(r, &ret->policy);
	ret->hash = get_text(r);
	ret->rate = reader_le32(r);
	ret->role = get_text(r);
	ret->access = reader_u8(r);
	ret->all_buckets = get_bool(r);
	ret->bucket = get_text(r);
	ret->prefix = get_text(r);
	ret->bound = has_bound(ret->kind) ? reader_le64(r) : 0;
	return !r->failed;
}

/* ---- writing an image ---- */

static void put_role(struct buf *out, const struct catalog_role *role)
{
	put_text(out, role->name);
	buf_append_le32(out, role->grant_count);
	for (uint32_t i = 0; i < role->grant_count; i++) {
		const struct catalog_grant *grant = &role->grants[i];
		buf_append_u8(out, grant->all_buckets);
		buf_append_le32(out, grant->bucket);
		buf_append_u8(out, (uint8_t)grant->access);
		put_text(out, grant->prefix);
	}
}

static void put_user(struct buf *out, const struct catalog_user *user, uint8_t format)
{
	put_text(out, user->name);
	put_text(out, user->hash);
	buf_append_le64(out, user->since);
	buf_append_le32(out, user->rate);
	buf_append_u8(out, (uint8_t)((user->admin ? USER_ADMIN : 0) | (user->monitor ? USER_MONITOR : 0) |
				     (user->backup ? USER_BACKUP : 0)));
	buf_append_u8(out, (uint8_t)user->role_count);
	for (uint32_t i = 0; i < user->role_count; i++)
		buf_append_le16(out, user->roles[i]);
	if (format >= IMAGE_FORMAT_ROTATE)
		put_text(out, user->old.hash);
	if (user->old.hash.size > 0) {
		buf_append_le64(out, user->old.since);
		buf_append_le64(out, user->old.until_ms);
	}
}

static void put_archive(struct buf *out, const struct archive_state *a, const struct standby_state *s)
{
	buf_append_le32(out, a->token);
	buf_append_u8(out, a->active);
	buf_append_le32(out, a->interval_ms);
	buf_append_le64(out, a->retention_ms);
	buf_append_le64(out, a->retention_bytes);
	buf_append_le64(out, a->since_ms);
	buf_append_le64(out, a->locked_ms);
	put_text(out, a->name);
	buf_append_le32(out, s->token);
	buf_append_u8(out, s->exclusive ? STANDBY_EXCLUSIVE : s->active);
	buf_append_le32(out, s->first);
	put_text(out, s->source);
}

/** The lowest that can hold C. */
static uint8_t format_of(const struct catalog *c)
{
	for (uint32_t i = 0; i < c->user_count; i++) {
		if (c->users[i].old.hash.size > 0)
			return IMAGE_FORMAT_ROTATE;
	}
	if (c->archive.token != 0 || c->standby.token != 0)
		return IMAGE_FORMAT_ARCHIVE;
	return c->spare.number != 0 ? IMAGE_FORMAT_SPARE : IMAGE_FORMAT;
}

void catalog_encode(const struct catalog *c, struct buf *out)
{
	size_t start = out->size;
	uint8_t format = format_of(c);
	buf_append_u8(out, format);
	buf_append_le64(out, c->version);
	buf_append_u8(out, c->auth_enabled);
	for (uint32_t i = 0; i < CATALOG_RECENT; i++)
		buf_append_le64(out, c->recent[i]);
	buf_append_le32(out, c->dropped_count);
	for (uint32_t i = 0; i < c->dropped_count; i++)
		buf_append_le32(out, c->dropped[i]);
	buf_append_le32(out, c->bucket_count);
	for (uint32_t i = 0; i < c->bucket_count; i++) {
		put_text(out, c->buckets[i].name);
		buf_append_le32(out, c->buckets[i].number);
		put_policy(out, &c->buckets[i].policy);
		if (c->buckets[i].policy.strong_writes)
			buf_append_le64(out, c->buckets[i].bound);
	}
	buf_append_le32(out, c->role_count);
	for (uint32_t i = 0; i < c->role_count; i++)
		put_role(out, &c->roles[i]);
	buf_append_le32(out, c->user_count);
	for (uint32_t i = 0; i < c->user_count; i++)
		put_user(out, &c->users[i], format);
	if (format >= IMAGE_FORMAT_SPARE) {
		buf_append_le32(out, c->spare.number);
		buf_append_le64(out, c->spare.bound);
	}
	if (format >= IMAGE_FORMAT_ARCHIVE)
		put_archive(out, &c->archive, &c->standby);
	buf_append_le64(out, hash64(slice_of(out->data + start, out->size - start)));
}

/* ---- reading an image ---- */

/** Reads a count of at most MAX and allocates that many entries. Each entry takes at least one byte of the image. */
static void *get_array(struct reader *r, struct catalog *c, uint32_t max, size_t size, uint32_t *ret_count)
{
	uint32_t count = reader_le32(r);
	r->failed |= count > max || count > r->rest.size;
	*ret_count = r->failed ? 0 : count;
	void *entries = arena_alloc(&c->memory, MAX(*ret_count, 1u) * size);
	KV_ASSERT(entries);
	return entries;
}

static void get_dropped(struct reader *r, struct catalog *c)
{
	uint32_t *dropped = get_array(r, c, BUCKET_NUMBERS_MAX, sizeof *dropped, &c->dropped_count);
	for (uint32_t i = 0; i < c->dropped_count; i++) {
		dropped[i] = reader_le32(r);
		r->failed |= dropped[i] <= (i > 0 ? dropped[i - 1] : 0);
	}
	c->dropped = dropped;
}

static int compare_numbers(const void *left, const void *right)
{
	uint32_t a = (*(const struct catalog_bucket *const *)left)->number;
	uint32_t b = (*(const struct catalog_bucket *const *)right)->number;
	return a < b ? -1 : a > b;
}

static void get_buckets(struct reader *r, struct catalog *c)
{
	struct catalog_bucket *buckets = get_array(r, c, BUCKETS_MAX, sizeof *buckets, &c->bucket_count);
	c->buckets = buckets;
	c->by_number = arena_alloc(&c->memory, MAX(c->bucket_count, 1u) * sizeof(void *));
	KV_ASSERT(c->by_number);
	for (uint32_t i = 0; i < c->bucket_count; i++) {
		struct catalog_bucket *b = &buckets[i];
		b->name = get_text(r);
		b->number = reader_le32(r);
		get_policy(r, &b->policy);
		char database[DATABASE_NAME_SIZE];
		b->policy.promotes = b->policy.strong_writes &&
				     (slice_equal(b->name, catalog_database_name(b->number, database)) ||
				      slice_equal(b->name, catalog_database_second_name(b->number, database)));
		b->bound = b->policy.strong_writes ? reader_le64(r) : 0;
		c->unconfirmed_count += catalog_bucket_is_unconfirmed(b);
		r->failed |= catalog_bucket_name_fault(b->name) || catalog_policy_fault(&b->policy) ||
			     (b->policy.available && !b->policy.strong_writes) ||
			     catalog_is_dropped(c, b->number) || (i > 0 && slice_compare(b[-1].name, b->name) >= 0);
		c->by_number[i] = b;
	}
	qsort(c->by_number, c->bucket_count, sizeof(void *), compare_numbers);
	for (uint32_t i = 1; i < c->bucket_count; i++)
		r->failed |= c->by_number[i - 1]->number == c->by_number[i]->number;
	r->failed |= c->bucket_count + c->dropped_count > BUCKET_NUMBERS_MAX;
}

static void get_role(struct reader *r, struct catalog *c, struct catalog_role *ret)
{
	ret->name = get_text(r);
	r->failed |= catalog_name_fault(ret->name) || slice_equal(ret->name, slice_str(ROLE_ADMIN)) ||
		     slice_equal(ret->name, slice_str(ROLE_MONITOR));
	struct catalog_grant *grants = get_array(r, c, ROLE_GRANTS_MAX, sizeof *grants, &ret->grant_count);
	for (uint32_t i = 0; i < ret->grant_count; i++) {
		struct catalog_grant *g = &grants[i];
		g->all_buckets = get_bool(r);
		g->bucket = reader_le32(r);
		g->access = reader_u8(r);
		g->prefix = get_text(r);
		r->failed |= g->access == 0 || g->access > ACCESS_ALL || g->prefix.size > GRANT_PREFIX_MAX ||
			     (g->all_buckets && g->bucket != 0);
	}
	ret->grants = grants;
}

static void get_user(struct reader *r, const struct catalog *c, struct catalog_user *ret)
{
	*ret = (struct catalog_user){.name = get_text(r)};
	ret->hash = get_text(r);
	ret->since = reader_le64(r);
	ret->rate = reader_le32(r);
	uint8_t built_in = reader_u8(r), role_count = reader_u8(r);
	ret->admin = built_in & USER_ADMIN;
	ret->monitor = built_in & USER_MONITOR;
	ret->backup = built_in & USER_BACKUP;
	r->failed = r->failed || (ret->backup && catalog_role_named(c, slice_str(ROLE_BACKUP)));
	r->failed |= catalog_name_fault(ret->name) || ret->hash.size > PASSWORD_HASH_MAX ||
		     built_in > (USER_ADMIN | USER_MONITOR | USER_BACKUP) || role_count > USER_ROLES_MAX;
	ret->role_count = r->failed ? 0 : role_count;
	for (uint32_t i = 0; i < ret->role_count; i++) {
		ret->roles[i] = reader_le16(r);
		r->failed |= ret->roles[i] >= c->role_count || (i > 0 && ret->roles[i] <= ret->roles[i - 1]);
	}
}

static void get_old_password(struct reader *r, struct old_password *ret)
{
	ret->hash = get_text(r);
	r->failed |= ret->hash.size > PASSWORD_HASH_MAX;
	if (ret->hash.size == 0)
		return;
	ret->since = reader_le64(r);
	ret->until_ms = reader_le64(r);
}

static void get_roles_and_users(struct reader *r, struct catalog *c, uint8_t format)
{
	struct catalog_role *roles = get_array(r, c, ROLES_MAX, sizeof *roles, &c->role_count);
	for (uint32_t i = 0; i < c->role_count; i++) {
		get_role(r, c, &roles[i]);
		r->failed |= i > 0 && slice_compare(roles[i - 1].name, roles[i].name) >= 0;
	}
	c->roles = roles;
	struct catalog_user *users = get_array(r, c, USERS_MAX, sizeof *users, &c->user_count);
	bool has_admin = false;
	for (uint32_t i = 0; i < c->user_count; i++) {
		get_user(r, c, &users[i]);
		if (format >= IMAGE_FORMAT_ROTATE)
			get_old_password(r, &users[i].old);
		r->failed |= i > 0 && slice_compare(users[i - 1].name, users[i].name) >= 0;
		has_admin |= users[i].admin;
	}
	c->users = users;
	r->failed |= c->auth_enabled && !has_admin;
}

static void get_spare(struct reader *r, struct catalog *c)
{
	c->spare.number = reader_le32(r);
	c->spare.bound = reader_le64(r);
	c->unconfirmed_count += spare_bucket_is_unconfirmed(&c->spare);
	if (c->spare.number == 0)
		r->failed |= c->spare.bound != 0;
	else
		r->failed = r->failed || catalog_bucket_numbered(c, c->spare.number) ||
			    catalog_is_dropped(c, c->spare.number);
}

static void get_archive(struct reader *r, struct archive_state *a, struct standby_state *s)
{
	a->token = reader_le32(r);
	a->active = get_bool(r);
	a->interval_ms = reader_le32(r);
	a->retention_ms = reader_le64(r);
	a->retention_bytes = reader_le64(r);
	a->since_ms = reader_le64(r);
	a->locked_ms = reader_le64(r);
	a->name = get_text(r);
	s->token = reader_le32(r);
	uint8_t mode = reader_u8(r);
	s->active = mode != 0;
	s->exclusive = mode == STANDBY_EXCLUSIVE;
	s->first = reader_le32(r);
	s->source = get_text(r);
	r->failed |= MAX(a->name.size, s->source.size) > ARCHIVE_NAME_MAX || (a->active && a->token == 0) ||
		     (s->active && s->token == 0) || mode > STANDBY_EXCLUSIVE;
}

const struct catalog *catalog_decode(struct slice image)
{
	if (image.size <= CHECKSUM_SIZE || image.size > CATALOG_IMAGE_MAX)
		return NULL;
	size_t size = image.size - CHECKSUM_SIZE;
	if (hash64(slice_of(image.data, size)) != load_le64(image.data + size))
		return NULL;
	struct catalog *c = xcalloc(1, sizeof *c);
	c->refs = 1;
	c->memory = ARENA_INIT(SIZE_MAX / 2); /* the limits on counts bound it */
	c->image = arena_copy(&c->memory, image);
	KV_ASSERT(c->image.data);
	struct reader r = reader_of(slice_of(c->image.data, size));
	uint8_t format = reader_u8(&r);
	c->version = reader_le64(&r);
	c->auth_enabled = get_bool(&r);
	for (uint32_t i = 0; i < CATALOG_RECENT; i++)
		c->recent[i] = reader_le64(&r);
	get_dropped(&r, c);
	get_buckets(&r, c);
	get_roles_and_users(&r, c, format);
	if (format >= IMAGE_FORMAT_SPARE)
		get_spare(&r, c);
	if (format >= IMAGE_FORMAT_ARCHIVE)
		get_archive(&r, &c->archive, &c->standby);
	if (format == format_of(c) && !r.failed && r.rest.size == 0)
		return c;
	catalog_unref(c);
	return NULL;
}
