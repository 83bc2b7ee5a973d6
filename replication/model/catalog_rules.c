/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/catalog_rules.h"

#include "replication/model/archive_rules.h"
#include "replication/model/catalog_image.h"

/** For "%.*s". Only valid names are printed, and those are plain text. */
#define NAME(name) (int)(name).size, (const char *)(name).data

static bool is_admin_role(struct slice name) { return slice_equal(name, slice_str(ROLE_ADMIN)); }

static bool is_backup_role(struct slice name) { return slice_equal(name, slice_str(ROLE_BACKUP)); }

/** A catalog from before feature level 4 may have a role backup of its own. */
static bool is_built_in(const struct catalog *c, struct slice name)
{
	return is_admin_role(name) || slice_equal(name, slice_str(ROLE_MONITOR)) ||
	       (is_backup_role(name) && !catalog_role_named(c, name));
}

/* ---- the change by itself ---- */

static const char *grant_fault(const struct catalog_change *ch)
{
	if (ch->access == 0)
		return "a grant needs read access, write access or both";
	if (ch->all_buckets + (ch->bucket.size > 0) + (ch->number != 0) > 1)
		return "a grant is for one bucket name, one bucket number or all buckets";
	return ch->bucket.size > 0 ? catalog_bucket_name_fault(ch->bucket) : NULL;
}

static const char *kind_fault(const struct catalog_change *ch)
{
	if (catalog_kind_is_archival(ch->kind))
		return archive_change_fault(ch);
	switch (ch->kind) {
	case CATALOG_BUCKET_CREATE:
		if (ch->number >= BUCKET_VERIFY_FIRST)
			return "bucket numbers from 4026531840 (0xF0000000) are reserved for kvctl verify";
		if (ch->policy.available && !ch->policy.strong_writes)
			return "an available bucket needs strong writes";
		return catalog_bucket_name_fault(ch->name);
	case CATALOG_BUCKET_SET:
		if (ch->policy.strong_writes)
			return "strong writes can be required only when a bucket is created";
		if (ch->policy.no_index)
			return "a bucket can do without the key index only from its creation";
		if (ch->policy.available && (~ch->fields & (POLICY_LEVEL | POLICY_ACKS)))
			return "available replaces both the level and acks";
		return ch->fields == 0 ? "the change names no part of the policy"
				       : catalog_bucket_name_fault(ch->name);
	case CATALOG_BUCKET_DROP:
		return catalog_bucket_name_fault(ch->name);
	case CATALOG_AUTH_ENABLE:
	case CATALOG_AUTH_DISABLE:
		return NULL;
	default:
		break;
	}
	const char *fault = catalog_name_fault(ch->name);
	if (!fault && (ch->kind == CATALOG_USER_GRANT || ch->kind == CATALOG_USER_REVOKE))
		return catalog_name_fault(ch->role);
	if (!fault && (ch->kind == CATALOG_ROLE_GRANT || ch->kind == CATALOG_ROLE_REVOKE))
		return grant_fault(ch);
	if (!fault && ch->kind == CATALOG_USER_ROTATE && ch->hash.size == 0)
		return "keeping the old password needs a new one";
	if (!fault && ch->kind == CATALOG_USER_ROTATE &&
	    (ch->policy.ttl_ms == 0 || ch->policy.ttl_ms > OLD_PASSWORD_MS_MAX))
		return "an old password can be kept for 1 ms to 30 days";
	if (!fault && ch->kind == CATALOG_USER_REHASH && (ch->hash.size == 0 || ch->prefix.size == 0))
		return "hashing a password again needs the old hash and the new one";
	return fault;
}

enum kv_status catalog_change_check(const struct catalog_change *ch, struct error *err)
{
	if (ch->kind < CATALOG_BUCKET_CREATE || ch->kind >= CATALOG_KINDS || ch->fields > POLICY_ALL ||
	    ch->access > ACCESS_ALL)
		return error_set(err, KV_INVALID, "this node does not know that change of the catalog; upgrade it");
	const char *fault = kind_fault(ch);
	if (!fault)
		fault = catalog_policy_fault(&ch->policy);
	if (fault)
		return error_set(err, KV_INVALID, "%s", fault);
	if (MAX(ch->name.size, MAX(ch->role.size, ch->bucket.size)) > NAME_SIZE_MAX)
		return error_set(err, KV_INVALID, "a name has at most %u bytes", NAME_SIZE_MAX);
	if (ch->hash.size > PASSWORD_HASH_MAX)
		return error_set(err, KV_INVALID, "a password hash has at most %u bytes", PASSWORD_HASH_MAX);
	if (ch->prefix.size > GRANT_PREFIX_MAX)
		return error_set(err, KV_INVALID, "the prefix of a grant has at most %u bytes", GRANT_PREFIX_MAX);
	return KV_OK;
}

/* ---- the change against a catalog ---- */

static enum kv_status missing(struct error *err, const char *what, struct slice name)
{
	return error_set(err, KV_NOT_FOUND, "there is no %s \"%.*s\"; 'kvctl %s ls' lists them", what, NAME(name),
			 what);
}

static enum kv_status exists(struct error *err, const char *what, struct slice name)
{
	return error_set(err, KV_CONDITION_FAILED, "%s \"%.*s\" already exists", what, NAME(name));
}

static enum kv_status check_room(const struct catalog *c, uint32_t count, uint32_t max, const char *holder,
				 const char *what, struct error *err)
{
	if (count >= max)
		return error_set(err, KV_TOO_LARGE, "%s can have at most %u %s; remove one first", holder, max,
				 what);
	if (c->image.size >= CATALOG_SIZE_MAX)
		return error_set(err, KV_TOO_LARGE, "the catalog has reached %u MiB; remove grants or users first",
				 CATALOG_SIZE_MAX >> 20);
	return KV_OK;
}

static enum kv_status check_create(const struct catalog *c, const struct catalog_change *ch, struct error *err)
{
	const struct catalog_bucket *owner = catalog_bucket_numbered(c, ch->number);
	if (catalog_bucket_named(c, ch->name))
		return exists(err, "bucket", ch->name);
	if (owner)
		return error_set(err, KV_CONDITION_FAILED, "number %u belongs to bucket \"%.*s\"", ch->number,
				 NAME(owner->name));
	if (catalog_is_dropped(c, ch->number))
		return error_set(err, KV_CONDITION_FAILED,
				 "number %u belonged to a bucket that was dropped, and cannot be used again",
				 ch->number);
	if (c->bucket_count + c->dropped_count >= BUCKET_NUMBERS_MAX)
		return error_set(err, KV_TOO_LARGE, "a cluster can create at most %u buckets in its lifetime",
				 BUCKET_NUMBERS_MAX);
	return check_room(c, c->bucket_count, BUCKETS_MAX, "a cluster", "named buckets", err);
}

static enum kv_status check_bucket(const struct catalog *c, const struct catalog_change *ch, struct error *err)
{
	const struct catalog_bucket *bucket = catalog_bucket_named(c, ch->name);
	if (!bucket)
		return missing(err, "bucket", ch->name);
	/* Without strong writes a put goes straight to the data, past the check of what a held write has read. */
	if (ch->kind == CATALOG_BUCKET_SET && ch->policy.available && !bucket->policy.strong_writes)
		return error_set(
			err, KV_REFUSED,
			"available needs a bucket that was created with strong writes; create another with -c available, "
			"or use -c eventual --acks any for plain writes");
	if (ch->kind != CATALOG_BUCKET_DROP)
		return KV_OK;
	if (ch->number != 0 && ch->number != bucket->number)
		return error_set(err, KV_CONDITION_FAILED, "bucket \"%.*s\" has number %u, not %u", NAME(ch->name),
				 bucket->number, ch->number);
	if (bucket->number == 0)
		return error_set(err, KV_REFUSED,
				 "bucket \"%.*s\" is the default bucket 0, which cannot be dropped",
				 NAME(ch->name));
	return KV_OK;
}

static uint32_t admin_count(const struct catalog *c)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < c->user_count; i++)
		count += c->users[i].admin;
	return count;
}

static enum kv_status check_admin_remains(const struct catalog *c, const struct catalog_user *user,
					  struct error *err)
{
	if (!c->auth_enabled || !user->admin || admin_count(c) > 1)
		return KV_OK;
	return error_set(err, KV_REFUSED, "user \"%.*s\" is the last admin; grant admin to another user first",
			 NAME(user->name));
}

static bool has_role(const struct catalog *c, const struct catalog_user *user, struct slice role)
{
	if (is_admin_role(role))
		return user->admin;
	if (is_built_in(c, role))
		return is_backup_role(role) ? user->backup : user->monitor;
	for (uint32_t i = 0; i < user->role_count; i++) {
		if (slice_equal(c->roles[user->roles[i]].name, role))
			return true;
	}
	return false;
}

static enum kv_status check_user(const struct catalog *c, const struct catalog_change *ch, struct error *err)
{
	const struct catalog_user *user = catalog_user_named(c, ch->name);
	if (!user && (ch->kind == CATALOG_USER_ADD || ch->kind == CATALOG_ADMIN_RESET))
		return check_room(c, c->user_count, USERS_MAX, "a cluster", "users", err);
	if (!user)
		return missing(err, "user", ch->name);
	if (ch->kind == CATALOG_USER_ADD)
		return exists(err, "user", ch->name);
	if (ch->kind == CATALOG_USER_REMOVE)
		return check_admin_remains(c, user, err);
	if (ch->kind == CATALOG_USER_ROTATE && user->old.hash.size == 0)
		return check_room(c, 0, 1, "a user", "old password", err);
	if (ch->kind == CATALOG_USER_REHASH && !slice_equal(user->hash, ch->prefix))
		return error_set(err, KV_CONDITION_FAILED,
				 "the password of user \"%.*s\" has been set or hashed again", NAME(ch->name));
	if (ch->kind != CATALOG_USER_GRANT && ch->kind != CATALOG_USER_REVOKE)
		return KV_OK;
	if (!is_built_in(c, ch->role) && !catalog_role_named(c, ch->role))
		return missing(err, "role", ch->role);
	bool has = has_role(c, user, ch->role);
	if (ch->kind == CATALOG_USER_GRANT && !has && !is_built_in(c, ch->role))
		return check_room(c, user->role_count, USER_ROLES_MAX, "a user", "roles", err);
	if (ch->kind == CATALOG_USER_GRANT)
		return KV_OK;
	if (!has)
		return error_set(err, KV_NOT_FOUND, "user \"%.*s\" does not have the role \"%.*s\"", NAME(ch->name),
				 NAME(ch->role));
	return is_admin_role(ch->role) ? check_admin_remains(c, user, err) : KV_OK;
}

/** The grant that CH describes. The bucket it names, if any, exists. */
static struct catalog_grant grant_of(const struct catalog *c, const struct catalog_change *ch)
{
	uint32_t bucket = ch->bucket.size > 0 ? catalog_bucket_named(c, ch->bucket)->number : ch->number;
	return (struct catalog_grant){
		.all_buckets = ch->all_buckets, .bucket = bucket, .access = ch->access, .prefix = ch->prefix};
}

/** Index of the role's grant for the same keys as WANTED, or grant_count. */
static uint32_t find_grant(const struct catalog_role *role, const struct catalog_grant *wanted)
{
	for (uint32_t i = 0; i < role->grant_count; i++) {
		const struct catalog_grant *g = &role->grants[i];
		if (g->all_buckets == wanted->all_buckets && g->bucket == wanted->bucket &&
		    slice_equal(g->prefix, wanted->prefix))
			return i;
	}
	return role->grant_count;
}

/** A role of one's own may replace the built-in role backup only while no user has that. */
static enum kv_status check_new_role(const struct catalog *c, struct slice name, struct error *err)
{
	if (catalog_role_named(c, name) || (is_built_in(c, name) && !is_backup_role(name)))
		return exists(err, "role", name);
	for (uint32_t i = 0; is_backup_role(name) && i < c->user_count; i++) {
		if (c->users[i].backup)
			return error_set(
				err, KV_REFUSED,
				"user \"%.*s\" has the built-in role backup; revoke it, or choose another name",
				NAME(c->users[i].name));
	}
	return check_room(c, c->role_count, ROLES_MAX, "a cluster", "roles", err);
}

static enum kv_status check_role(const struct catalog *c, const struct catalog_change *ch, struct error *err)
{
	const struct catalog_role *role = catalog_role_named(c, ch->name);
	if (ch->kind == CATALOG_ROLE_ADD)
		return check_new_role(c, ch->name, err);
	if (is_built_in(c, ch->name))
		return error_set(err, KV_REFUSED, "role \"%.*s\" is built in and cannot be changed",
				 NAME(ch->name));
	if (!role)
		return missing(err, "role", ch->name);
	if (ch->kind == CATALOG_ROLE_REMOVE)
		return KV_OK;
	if (ch->bucket.size > 0 && !catalog_bucket_named(c, ch->bucket))
		return missing(err, "bucket", ch->bucket);
	struct catalog_grant grant = grant_of(c, ch);
	if (catalog_is_dropped(c, grant.bucket))
		return error_set(err, KV_NOT_FOUND, "bucket %u was dropped", grant.bucket);
	uint32_t at = find_grant(role, &grant);
	if (ch->kind == CATALOG_ROLE_GRANT)
		return at < role->grant_count ? KV_OK : check_room(c, at, ROLE_GRANTS_MAX, "a role", "grants", err);
	if (at < role->grant_count && (role->grants[at].access & grant.access))
		return KV_OK;
	return error_set(err, KV_NOT_FOUND,
			 "role \"%.*s\" has no such grant; bucket and prefix must be exactly as in 'kvctl role ls'",
			 NAME(ch->name));
}

static enum kv_status check_spare(const struct catalog *c, uint32_t number, struct error *err)
{
	bool is_free = !catalog_bucket_numbered(c, number) && !catalog_is_dropped(c, number);
	if (number == 0 ? c->spare.number != 0 : c->spare.number == 0 && is_free)
		return KV_OK;
	return error_set(err, KV_CONDITION_FAILED, "the spare bucket cannot get the number %u", number);
}

static struct catalog_change admin_of(const struct catalog_change *first)
{
	return (struct catalog_change){.kind = CATALOG_ADMIN_RESET, .name = first->name, .hash = first->hash};
}

static enum kv_status check_first_admin(const struct catalog *c, const struct catalog_change *ch, struct error *err)
{
	const struct catalog_change admin = admin_of(ch);
	if (c->user_count > 0 || c->spare.number != 0 || (ch->number == 0 && ch->bound != 0))
		return error_set(err, KV_CONDITION_FAILED, "only a new cluster can get a first admin");
	enum kv_status status = catalog_change_check(&admin, err);
	return status == KV_OK && ch->number != 0 ? check_spare(c, ch->number, err) : status;
}

enum kv_status catalog_check(const struct catalog *c, const struct catalog_change *ch, struct error *err)
{
	if (ch->kind == CATALOG_CONFIRM && ch->bound != 0)
		return c->unconfirmed_count > 0 ? KV_OK : error_set(err, KV_NOT_FOUND, "all buckets are confirmed");
	if (ch->kind == CATALOG_SPARE)
		return check_spare(c, ch->number, err);
	if (ch->kind == CATALOG_FIRST_ADMIN)
		return check_first_admin(c, ch, err);
	enum kv_status status = catalog_change_check(ch, err);
	if (status != KV_OK)
		return status;
	if (catalog_kind_is_archival(ch->kind))
		return archive_change_check(c, ch, err);
	switch (ch->kind) {
	case CATALOG_BUCKET_CREATE:
		return check_create(c, ch, err);
	case CATALOG_BUCKET_SET:
	case CATALOG_BUCKET_DROP:
		return check_bucket(c, ch, err);
	case CATALOG_ROLE_ADD:
	case CATALOG_ROLE_REMOVE:
	case CATALOG_ROLE_GRANT:
	case CATALOG_ROLE_REVOKE:
		return check_role(c, ch, err);
	case CATALOG_AUTH_ENABLE:
		if (admin_count(c) > 0)
			return KV_OK;
		return error_set(err, KV_REFUSED, "no user is an admin; run 'kvctl user grant NAME admin' first");
	case CATALOG_AUTH_DISABLE:
		return KV_OK;
	default:
		return check_user(c, ch, err);
	}
}

/* ---- applying it ---- */

/** The next catalog while it is edited. Its arrays are copies with room for one more entry; texts are borrowed. */
struct catalog_rules_draft {
	struct catalog c;
	struct catalog_bucket *buckets;
	struct catalog_user *users;
	struct catalog_role *roles;
	struct arena memory;
};

static void *copy_array(struct catalog_rules_draft *d, const void *entries, uint32_t count, size_t size)
{
	void *copy = arena_alloc(&d->memory, (count + 1) * size);
	KV_ASSERT(copy);
	if (count > 0)
		memcpy(copy, entries, count * size);
	return copy;
}

static void insert_at(void *entries, uint32_t *count, size_t size, uint32_t at, const void *entry)
{
	char *place = (char *)entries + at * size;
	memmove(place + size, place, (*count - at) * size);
	memcpy(place, entry, size);
	++*count;
}

static void remove_at(void *entries, uint32_t *count, size_t size, uint32_t at)
{
	char *place = (char *)entries + at * size;
	--*count;
	memmove(place, place + size, (*count - at) * size);
}

static void set_policy(struct bucket_policy *p, const struct bucket_policy *from, uint32_t fields)
{
	p->level = fields & POLICY_LEVEL ? from->level : p->level;
	p->staleness_ms = fields & POLICY_LEVEL ? from->staleness_ms : p->staleness_ms;
	p->acks = fields & POLICY_ACKS ? from->acks : p->acks;
	p->replies = fields & POLICY_REPLIES ? from->replies : p->replies;
	p->available = (fields & POLICY_LEVEL ? from->available : p->available) && p->acks == ACKS_ANY;
	p->ttl_ms = fields & POLICY_TTL ? from->ttl_ms : p->ttl_ms;
	p->quota_bytes = fields & POLICY_QUOTA ? from->quota_bytes : p->quota_bytes;
	p->retention_ms = fields & POLICY_RETENTION ? from->retention_ms : p->retention_ms;
	p->retention_bytes = fields & POLICY_RETENTION_SIZE ? from->retention_bytes : p->retention_bytes;
	p->rate = fields & POLICY_RATE ? from->rate : p->rate;
}

/** Marks NUMBER as dropped and removes the grants on it. */
static void retire_number(struct catalog_rules_draft *d, uint32_t number)
{
	uint32_t *dropped = copy_array(d, d->c.dropped, d->c.dropped_count, sizeof *dropped), at = 0;
	while (at < d->c.dropped_count && dropped[at] < number)
		at++;
	insert_at(dropped, &d->c.dropped_count, sizeof *dropped, at, &number);
	d->c.dropped = dropped;
	for (struct catalog_role *role = d->roles; role < d->roles + d->c.role_count; role++) {
		struct catalog_grant *grants = copy_array(d, role->grants, role->grant_count, sizeof *grants);
		for (uint32_t i = role->grant_count; i-- > 0;) {
			if (grants[i].bucket == number)
				remove_at(grants, &role->grant_count, sizeof *grants, i);
		}
		role->grants = grants;
	}
}

static void change_bucket(struct catalog_rules_draft *d, const struct catalog_change *ch)
{
	uint32_t at = catalog_position(d->buckets, d->c.bucket_count, sizeof *d->buckets, ch->name);
	if (ch->kind == CATALOG_BUCKET_CREATE) {
		struct catalog_bucket bucket = {.name = ch->name, .number = ch->number, .policy = ch->policy};
		if (catalog_is_spare(&d->c, ch->number)) {
			bucket.bound = ch->policy.strong_writes ? d->c.spare.bound : 0;
			d->c.spare = (struct spare_bucket){0};
		}
		insert_at(d->buckets, &d->c.bucket_count, sizeof bucket, at, &bucket);
	} else if (ch->kind == CATALOG_BUCKET_SET) {
		set_policy(&d->buckets[at].policy, &ch->policy, ch->fields);
	} else {
		retire_number(d, d->buckets[at].number);
		remove_at(d->buckets, &d->c.bucket_count, sizeof *d->buckets, at);
	}
}

static void confirm_buckets(struct catalog_rules_draft *d, hlc_t bound)
{
	for (struct catalog_bucket *b = d->buckets; b < d->buckets + d->c.bucket_count; b++) {
		if (catalog_bucket_is_unconfirmed(b))
			b->bound = bound;
	}
	if (spare_bucket_is_unconfirmed(&d->c.spare))
		d->c.spare.bound = bound;
}

static void set_user_role(struct catalog_user *user, uint16_t role, bool has)
{
	uint32_t count = user->role_count, at = 0;
	while (at < count && user->roles[at] < role)
		at++;
	bool had = at < count && user->roles[at] == role;
	if (has && !had)
		insert_at(user->roles, &count, sizeof role, at, &role);
	else if (had && !has)
		remove_at(user->roles, &count, sizeof role, at);
	KV_ASSERT(count <= USER_ROLES_MAX);
	user->role_count = (uint16_t)count;
}

static void change_user(struct catalog_rules_draft *d, const struct catalog_change *ch)
{
	uint32_t at = catalog_position(d->users, d->c.user_count, sizeof *d->users, ch->name);
	struct catalog_user *user = &d->users[at];
	if (!catalog_user_named(&d->c, ch->name))
		insert_at(d->users, &d->c.user_count, sizeof *user, at,
			  &(struct catalog_user){.name = ch->name, .rate = ch->rate});
	bool grants = ch->kind == CATALOG_USER_GRANT;
	if (ch->kind == CATALOG_USER_REMOVE) {
		remove_at(d->users, &d->c.user_count, sizeof *user, at);
	} else if (ch->kind == CATALOG_USER_RATE) {
		user->rate = ch->rate;
	} else if (ch->kind == CATALOG_USER_REHASH) {
		user->hash = ch->hash;
	} else if (!grants && ch->kind != CATALOG_USER_REVOKE) {
		user->old = (struct old_password){0};
		if (ch->kind == CATALOG_USER_ROTATE && user->hash.size > 0)
			user->old = (struct old_password){.hash = user->hash,
							  .since = user->since,
							  .until_ms = hlc_ms(ch->bound) + ch->policy.ttl_ms};
		user->hash = ch->hash;
		user->since = d->c.version;
		user->admin |= ch->kind == CATALOG_ADMIN_RESET;
	} else if (is_admin_role(ch->role)) {
		user->admin = grants;
	} else if (is_built_in(&d->c, ch->role)) {
		*(is_backup_role(ch->role) ? &user->backup : &user->monitor) = grants;
	} else {
		set_user_role(user, (uint16_t)(catalog_role_named(&d->c, ch->role) - d->roles), grants);
	}
}

static void add_first_admin(struct catalog_rules_draft *d, const struct catalog_change *ch)
{
	const struct catalog_change admin = admin_of(ch);
	change_user(d, &admin);
	d->c.auth_enabled = true;
	d->c.spare = (struct spare_bucket){.number = ch->number, .bound = ch->bound};
}

/** Users refer to roles by index, and a role was inserted or removed at AT. */
static void renumber_roles(struct catalog_rules_draft *d, uint32_t at, bool inserted)
{
	for (struct catalog_user *user = d->users; user < d->users + d->c.user_count; user++) {
		if (!inserted)
			set_user_role(user, (uint16_t)at, false);
		for (uint32_t i = 0; i < user->role_count; i++) {
			if (user->roles[i] >= at)
				user->roles[i] = (uint16_t)(user->roles[i] + (inserted ? 1 : -1));
		}
	}
}

static void change_grants(struct catalog_rules_draft *d, struct catalog_role *role, const struct catalog_change *ch)
{
	struct catalog_grant grant = grant_of(&d->c, ch);
	struct catalog_grant *grants = copy_array(d, role->grants, role->grant_count, sizeof *grants);
	uint32_t at = find_grant(role, &grant);
	role->grants = grants;
	if (at == role->grant_count)
		grants[role->grant_count++] = grant;
	else if (ch->kind == CATALOG_ROLE_GRANT)
		grants[at].access |= grant.access;
	else
		grants[at].access &= ~grant.access;
	if (grants[at].access == 0)
		remove_at(grants, &role->grant_count, sizeof *grants, at);
}

static void change_role(struct catalog_rules_draft *d, const struct catalog_change *ch)
{
	uint32_t at = catalog_position(d->roles, d->c.role_count, sizeof *d->roles, ch->name);
	if (ch->kind == CATALOG_ROLE_ADD) {
		insert_at(d->roles, &d->c.role_count, sizeof *d->roles, at,
			  &(struct catalog_role){.name = ch->name});
		renumber_roles(d, at, /* inserted= */ true);
	} else if (ch->kind == CATALOG_ROLE_REMOVE) {
		remove_at(d->roles, &d->c.role_count, sizeof *d->roles, at);
		renumber_roles(d, at, /* inserted= */ false);
	} else {
		change_grants(d, &d->roles[at], ch);
	}
}

static void draft_init(struct catalog_rules_draft *d, const struct catalog *c, uint64_t id)
{
	*d = (struct catalog_rules_draft){.c = {.version = c->version + 1,
						.auth_enabled = c->auth_enabled,
						.bucket_count = c->bucket_count,
						.user_count = c->user_count,
						.role_count = c->role_count,
						.dropped_count = c->dropped_count,
						.dropped = c->dropped,
						.spare = c->spare,
						.archive = c->archive,
						.standby = c->standby},
					  .memory = ARENA_INIT(SIZE_MAX / 2)};
	memcpy(d->c.recent, c->recent, sizeof c->recent);
	d->c.recent[d->c.version % CATALOG_RECENT] = id;
	d->c.buckets = d->buckets = copy_array(d, c->buckets, c->bucket_count, sizeof *c->buckets);
	d->c.users = d->users = copy_array(d, c->users, c->user_count, sizeof *c->users);
	d->c.roles = d->roles = copy_array(d, c->roles, c->role_count, sizeof *c->roles);
}

const struct catalog *catalog_apply(const struct catalog *c, const struct catalog_change *ch, uint64_t id)
{
	if (catalog_check(c, ch, NULL) != KV_OK)
		return NULL;
	struct catalog_rules_draft d;
	draft_init(&d, c, id);
	if (ch->kind <= CATALOG_BUCKET_DROP)
		change_bucket(&d, ch);
	else if (ch->kind == CATALOG_CONFIRM)
		confirm_buckets(&d, ch->bound);
	else if (ch->kind == CATALOG_SPARE)
		d.c.spare = (struct spare_bucket){.number = ch->number, .bound = ch->bound};
	else if (ch->kind == CATALOG_FIRST_ADMIN)
		add_first_admin(&d, ch);
	else if (catalog_kind_is_archival(ch->kind))
		archive_change_apply(&d.c, ch);
	else if (ch->kind >= CATALOG_ROLE_ADD && ch->kind <= CATALOG_ROLE_REVOKE)
		change_role(&d, ch);
	else if (ch->kind == CATALOG_AUTH_ENABLE || ch->kind == CATALOG_AUTH_DISABLE)
		d.c.auth_enabled = ch->kind == CATALOG_AUTH_ENABLE;
	else
		change_user(&d, ch);
	CLEANUP(buf_release) struct buf image = BUF_INIT;
	buf_reserve(&image, c->image.size + CATALOG_CHANGE_MAX);
	catalog_encode(&d.c, &image);
	arena_release(&d.memory);
	const struct catalog *next = catalog_decode(buf_slice(&image));
	KV_ASSERT(next); /* the rules keep every invariant that the decoder checks */
	return next;
}

const struct catalog *catalog_replay(const struct catalog *c, struct slice log)
{
	struct reader r = reader_of(log);
	for (catalog_ref(c); c && r.rest.size > 0;) {
		struct catalog_change change;
		uint64_t id;
		const struct catalog *next =
			catalog_change_decode(&r, &change, &id) ? catalog_apply(c, &change, id) : NULL;
		catalog_unref(c);
		c = next;
	}
	return c;
}
