/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/restore/restore_buckets.h"

#include <ctype.h>
#include <kv/catalog.h>

#include "base/hash.h"
#include "cli/ctl/rate_limit.h"
#include "cli/data/bucket_list.h"
#include "cli/data/new_bucket.h"
#include "cli/data/redis_bucket.h"
#include "cli/restore/restore_catalog.h"
#include "cli/text/interrupt.h"

/* Derived numbers lie between these two, like those that kv_bucket_create picks. */
#define DERIVED_FIRST 0x40000000u
#define DERIVED_END   0x80000000u

/** The names that the Redis port gives its databases, by number. */
static const char *const database_names[] = {NULL,         "redis-db1",  "redis-db2",  "redis-db3",
					     "redis-db4",  "redis-db5",  "redis-db6",  "redis-db7",
					     "redis-db8",  "redis-db9",  "redis-db10", "redis-db11",
					     "redis-db12", "redis-db13", "redis-db14", "redis-db15"};

/** 0 if NAME, which may be NULL, is none of them. */
static uint32_t database_named(const char *name)
{
	for (uint32_t i = 1; name && i < ARRAY_SIZE(database_names); i++) {
		if (strcmp(name, database_names[i]) == 0)
			return i;
	}
	return 0;
}

/* ---- What is here ---- */

struct target {
	struct ctl *ctl;
	struct kv_catalog *catalog;
	struct kv_error err;
};

static void target_release(struct target *t) { kv_catalog_free(t->catalog); }

static bool target_fetch(struct target *t)
{
	enum kv_status status = kv_catalog_get(t->ctl->client, KV_CATALOG_BUCKETS, /* name= */ NULL,
					       ctl_timeout_ms(t->ctl), &t->catalog, &t->err);
	return status == KV_OK;
}

/** By NAME, or for NULL by NUMBER. */
static const struct kv_bucket *target_find(const struct target *t, const char *name, uint32_t number)
{
	for (size_t i = 0; t->catalog && i < t->catalog->bucket_count; i++) {
		const struct kv_bucket *bucket = &t->catalog->buckets[i];
		if (name ? strcmp(bucket->name, name) == 0 : bucket->number == number)
			return bucket;
	}
	return NULL;
}

/** The catalog does not list dropped numbers, but requests for them are refused. */
static bool is_dropped(const struct target *t, uint32_t number)
{
	struct kv_options options = KV_OPTIONS_INIT;
	options.bucket = number;
	options.level = KV_LEVEL_EVENTUAL;
	options.timeout_ms = ctl_timeout_ms(t->ctl);
	const char *prefix = t->ctl->args.prefix; /* a key that the user may read */
	struct kv_slice key = kv_slice_str(prefix && *prefix ? prefix : "any");
	struct kv_error err;
	return RATE_LIMIT_RETRY(&err, kv_get(t->ctl->client, &options, key, NULL, &err)) == KV_REFUSED;
}

/** True only if a strong scan finds no key in the bucket, and it is not the default one. */
static bool may_drop(const struct target *t, uint32_t number)
{
	return number != 0 && bucket_list_find_key(t->ctl, number, NULL) == KV_NOT_FOUND;
}

/** True only if BUCKET is that of database 0 of the Redis port, and is empty. */
static bool gives_way(const struct target *t, const struct kv_bucket *bucket)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	redis_bucket_name(t->ctl, &name);
	return strcmp(bucket->name, buf_cstr(&name)) == 0 && may_drop(t, bucket->number);
}

static bool is_free(const struct target *t, uint32_t number)
{
	return !target_find(t, NULL, number) && !is_dropped(t, number);
}

/* ---- Planning ---- */

static uint32_t derive_between(const struct restore_bucket *item, uint32_t first, uint32_t end)
{
	uint64_t hash = hash_u64(hash64(slice_str(item->name)) ^ hash_u64(item->from));
	return first + (uint32_t)(hash % (end - first));
}

static uint32_t derived_number(const struct restore_bucket *item)
{
	return derive_between(item, DERIVED_FIRST, DERIVED_END);
}

/** True if an earlier run can have given NUMBER to ITEM. Release 0.11.0 derived its numbers in the next range. */
static bool is_number_of(const struct restore_bucket *item, uint32_t number)
{
	return number == item->from || number == derived_number(item) ||
	       number == derive_between(item, DERIVED_END, RESTORE_VERIFY_FIRST);
}

static struct restore_bucket item_of(const json_t *entry)
{
	struct restore_bucket item = {.from = (uint32_t)restore_entry_number(entry, "number"),
				      .name = restore_entry_text(entry, "name"),
				      .database = (uint32_t)restore_entry_number(entry, "database"),
				      .named_in_source = true,
				      .policy = KV_BUCKET_POLICY_INIT};
	struct kv_bucket_policy *p = &item.policy;
	item.to = item.from;
	p->level = (enum kv_level)restore_entry_number(entry, "level");
	if (json_is_true(json_object_get(entry, "available")))
		p->level = KV_LEVEL_AVAILABLE;
	p->staleness_ms = (uint32_t)restore_entry_number(entry, "staleness_ms");
	p->acks = (enum kv_acks)restore_entry_number(entry, "acks");
	p->replies = (enum kv_replies)restore_entry_number(entry, "replies");
	p->ttl_ms = restore_entry_number(entry, "ttl_ms");
	p->quota_bytes = restore_entry_number(entry, "quota_bytes");
	p->retention_ms = restore_entry_number(entry, "retention_ms");
	p->retention_bytes = restore_entry_number(entry, "retention_bytes");
	p->rate = (uint32_t)restore_entry_number(entry, "rate");
	p->strong_writes = json_is_true(json_object_get(entry, "strong_writes"));
	p->no_index = json_is_true(json_object_get(entry, "no_index"));
	return item;
}

/** With MIRRORS any empty namesake gives way, since nobody else can drop a bucket of a standby. */
static int plan_named(const struct target *t, struct restore_bucket *item, bool mirrors)
{
	const struct kv_bucket *namesake = target_find(t, item->name, 0), *owner = target_find(t, NULL, item->from);
	if (namesake && (is_number_of(item, namesake->number) || strcmp(item->name, VERIFY_TXN_BUCKET) == 0)) {
		item->to = namesake->number;
		return 0;
	}
	if (namesake &&
	    !(mirrors || item->database != 0 ? may_drop(t, namesake->number) : gives_way(t, namesake))) {
		ctl_say(t->ctl,
			"bucket %s: CONDITION_FAILED: this cluster has another bucket of that name; drop it, or restore "
			"the buckets one by one with --bucket and --into",
			item->name);
		return status_exit_code(KV_CONDITION_FAILED);
	}
	if (owner && !gives_way(t, owner)) {
		ctl_say(t->ctl,
			"bucket %s: CONDITION_FAILED: its number %u belongs to bucket %s here; restore into a new "
			"cluster, or the buckets one by one with --bucket and --into",
			item->name, item->from, owner->name);
		return status_exit_code(KV_CONDITION_FAILED);
	}
	item->step = namesake ? RESTORE_BUCKET_REPLACE : RESTORE_BUCKET_ADOPT;
	item->replaced = namesake ? namesake->number : 0;
	if (!namesake && item->database != 0 && is_free(t, item->database) && may_drop(t, item->database)) {
		item->step = RESTORE_BUCKET_SUCCEED;
		item->replaced = item->database;
	}
	if (owner || is_dropped(t, item->from))
		item->to = derived_number(item);
	return 0;
}

static int compare_sources(const void *left, const void *right)
{
	const struct restore_bucket *a = left, *b = right;
	return (a->from > b->from) - (a->from < b->from);
}

int restore_buckets_plan_all(struct restore_buckets *b, struct ctl *ctl, const json_t *entries)
{
	CLEANUP(target_release) struct target t = {.ctl = ctl};
	KV_ASSERT(!b->items);
	if (!target_fetch(&t))
		return ctl_fail(ctl, NULL, &t.err);
	int code = 0;
	b->items = xcalloc(json_array_size(entries) + 1, sizeof *b->items);
	b->defers = true;
	for (size_t i = 0; i < json_array_size(entries); i++) {
		if (!restore_entry_is(json_array_get(entries, i), "bucket"))
			continue;
		b->items[b->count] = item_of(json_array_get(entries, i));
		code = ctl_worse(code, plan_named(&t, &b->items[b->count++], b->mirrors));
	}
	qsort(b->items, b->count, sizeof *b->items, compare_sources);
	return code;
}

int restore_buckets_check_standby(struct ctl *ctl, const json_t *entries)
{
	CLEANUP(restore_buckets_release) struct restore_buckets b = {0};
	CLEANUP(target_release) struct target t = {.ctl = ctl};
	int code = restore_buckets_plan_all(&b, ctl, entries);
	if (code == 0 && !target_fetch(&t))
		return ctl_fail(ctl, NULL, &t.err);
	for (size_t i = 0; t.catalog && i < t.catalog->bucket_count; i++) {
		const struct kv_bucket *here = &t.catalog->buckets[i];
		if (here->number >= DERIVED_FIRST || restore_buckets_find(&b, here->number) || gives_way(&t, here))
			continue;
		ctl_say(ctl,
			"bucket %s has the number %u, which the source may give another name; create the same bucket there, or use a new cluster",
			here->name, here->number);
		code = status_exit_code(KV_CONDITION_FAILED);
	}
	return code;
}

/** TEXT, which is a name or a number. Returns the name, or NULL. */
static const char *split(const char *text, uint32_t *ret_number)
{
	bool is_name = isalpha((unsigned char)text[0]);
	*ret_number = is_name ? 0 : (uint32_t)strtoul(text, NULL, 10);
	return is_name ? text : NULL;
}

/** Finds the bucket of --bucket in the source. */
static int find_source(const struct target *t, const json_t *entries, bool same_cluster, struct restore_bucket *ret)
{
	uint32_t number;
	const char *name = split(t->ctl->args.source_bucket, &number);
	const struct kv_bucket *here = name && same_cluster ? target_find(t, name, 0) : NULL;
	bool number_is_named = false;
	for (size_t i = 0; i < json_array_size(entries); i++) {
		if (!restore_entry_is(json_array_get(entries, i), "bucket"))
			continue;
		*ret = item_of(json_array_get(entries, i));
		if (name ? strcmp(ret->name, name) == 0
			 : ret->from == number || (number != 0 && ret->database == number))
			return 0;
		number_is_named |= database_named(name) != 0 ? ret->from == database_named(name)
							     : here && ret->from == here->number;
	}
	if (database_named(name) != 0 && !number_is_named) { /* the database had no name yet */
		number = database_named(name);
		here = NULL;
	} else if (name && (!here || number_is_named)) {
		if (strcmp(restore_noun(t->ctl), "backup") == 0)
			ctl_say(t->ctl,
				"the backup has no bucket \"%s\"; kvd --read-backup --catalog DIR lists its buckets",
				name);
		else
			ctl_say(t->ctl,
				"this mark has no bucket \"%s\"; if it was dropped, pass an earlier time with --at",
				name);
		return status_exit_code(KV_NOT_FOUND);
	}
	/* A number without a name, which may have got one since. */
	*ret = (struct restore_bucket){.from = here ? here->number : number, .policy = KV_BUCKET_POLICY_INIT};
	ret->to = ret->from;
	return 0;
}

int restore_buckets_plan_one(struct restore_buckets *b, struct ctl *ctl, const json_t *entries, bool same_cluster)
{
	CLEANUP(target_release) struct target t = {.ctl = ctl};
	KV_ASSERT(!b->items);
	if (!target_fetch(&t))
		return ctl_fail(ctl, NULL, &t.err);
	struct restore_bucket *item = b->items = xcalloc(1, sizeof *item);
	b->count = 1;
	int code = find_source(&t, entries, same_cluster, item);
	if (code != 0)
		return code;
	item->renamed = ctl->args.into && !(item->name && strcmp(item->name, ctl->args.into) == 0);
	if (ctl->args.into)
		item->name = split(ctl->args.into, &item->to);
	else if (item->from == 0) /* the default bucket stays that, whatever its name */
		item->name = NULL;
	if (!item->name && item->to < ARRAY_SIZE(database_names) && is_dropped(&t, item->to))
		item->name = database_names[item->to];
	const struct kv_bucket *here = item->name ? target_find(&t, item->name, 0) : NULL;
	uint32_t database = database_named(item->name);
	if (database != 0) { /* it may have clients, and keys */
		item->renamed = false;
		item->policy.strong_writes |= !item->named_in_source;
	}
	if (database != 0 && !here && is_free(&t, database)) {
		item->step = RESTORE_BUCKET_ADOPT;
		item->to = database;
	} else if (item->name) {
		item->step = here ? RESTORE_BUCKET_USE : RESTORE_BUCKET_CREATE;
		item->to = here ? here->number : derived_number(item); /* where a dry run finds no keys */
	} else if (is_dropped(&t, item->to)) {
		ctl_say(ctl, "bucket %u was dropped, and its number cannot be used again; pass --into NAME",
			item->to);
		return status_exit_code(KV_REFUSED);
	}
	return 0;
}

/* ---- Changing ---- */

static enum kv_status create(struct ctl *ctl, struct restore_bucket *item, bool defers, struct kv_error *err)
{
	struct kv_bucket_policy policy = item->policy;
	if (defers) {
		policy.ttl_ms = policy.quota_bytes = policy.retention_ms = policy.retention_bytes = 0;
		policy.rate = 0;
	}
	enum kv_status status = KV_OK;
	if (item->step == RESTORE_BUCKET_SUCCEED) /* only a named bucket can be dropped */
		status = kv_bucket_adopt(ctl->client, item->name, item->replaced, NULL, 0, err);
	if (status == KV_OK && item->replaced != 0)
		status = kv_bucket_drop(ctl->client, item->name, item->replaced, 0, err);
	if (status == KV_OK && item->step == RESTORE_BUCKET_CREATE)
		status = kv_bucket_create(ctl->client, item->name, &policy, 0, &item->to, err);
	else if (status == KV_OK)
		status = kv_bucket_adopt(ctl->client, item->name, item->to, &policy, 0, err);
	if (status == KV_OK && policy.strong_writes)
		new_bucket_warn_if_waiting(ctl, item->to);
	return status;
}

static void say_created(const struct ctl *ctl, const struct restore_bucket *item)
{
	if (ctl->args.dry_run)
		ctl_say(ctl, "would %s bucket %s",
			item->step == RESTORE_BUCKET_REPLACE ? "replace the empty" : "create", item->name);
	else if (item->to == item->from || ctl->args.into)
		ctl_say(ctl, "created bucket %s", item->name);
	else
		ctl_say(ctl,
			"created bucket %s with number %u; programs that use its old number %u must look it up again",
			item->name, item->to, item->from);
}

static int fail_bucket(const struct ctl *ctl, const struct restore_bucket *item, const struct kv_error *err)
{
	CLEANUP(buf_release) struct buf what = BUF_INIT;
	buf_printf(&what, "bucket %s", item->name);
	return ctl_fail(ctl, buf_cstr(&what), err);
}

int restore_buckets_create(struct restore_buckets *b, struct ctl *ctl)
{
	for (struct restore_bucket *item = b->items; item != b->items + b->count; item++) {
		struct kv_error err;
		if (interrupt_pending())
			return INTERRUPT_EXIT_CODE;
		if (item->step == RESTORE_BUCKET_USE)
			continue;
		if (!ctl->args.dry_run && create(ctl, item, b->defers, &err) != KV_OK)
			return fail_bucket(ctl, item, &err);
		say_created(ctl, item);
		b->created++;
	}
	return 0;
}

/** The parts (KV_POLICY_*) that WANTED sets and PRESENT does not. */
static unsigned missing_fields(const struct kv_bucket_policy *wanted, const struct kv_bucket_policy *present)
{
	return (wanted->level && !present->level ? KV_POLICY_LEVEL : 0u) |
	       (wanted->acks && !present->acks ? KV_POLICY_ACKS : 0u) |
	       (wanted->replies && !present->replies ? KV_POLICY_REPLIES : 0u) |
	       (wanted->ttl_ms && !present->ttl_ms ? KV_POLICY_TTL : 0u) |
	       (wanted->quota_bytes && !present->quota_bytes ? KV_POLICY_QUOTA : 0u) |
	       (wanted->rate && !present->rate ? KV_POLICY_RATE : 0u) |
	       (wanted->retention_ms && !present->retention_ms ? KV_POLICY_RETENTION : 0u) |
	       (wanted->retention_bytes && !present->retention_bytes ? KV_POLICY_RETENTION_SIZE : 0u);
}

static unsigned differing_fields(const struct kv_bucket_policy *a, const struct kv_bucket_policy *b)
{
	return (a->level != b->level || a->staleness_ms != b->staleness_ms ? KV_POLICY_LEVEL : 0u) |
	       (a->acks != b->acks ? KV_POLICY_ACKS : 0u) | (a->ttl_ms != b->ttl_ms ? KV_POLICY_TTL : 0u) |
	       (a->replies != b->replies ? KV_POLICY_REPLIES : 0u) |
	       (a->quota_bytes != b->quota_bytes ? KV_POLICY_QUOTA : 0u) |
	       (a->rate != b->rate ? KV_POLICY_RATE : 0u) |
	       (a->retention_ms != b->retention_ms ? KV_POLICY_RETENTION : 0u) |
	       (a->retention_bytes != b->retention_bytes ? KV_POLICY_RETENTION_SIZE : 0u);
}

int restore_buckets_finish(const struct restore_buckets *b, struct ctl *ctl)
{
	CLEANUP(target_release) struct target t = {.ctl = ctl};
	KV_ASSERT(b->defers);
	if (ctl->args.dry_run || b->count == 0)
		return 0;
	if (!target_fetch(&t))
		return ctl_fail(ctl, NULL, &t.err);
	for (const struct restore_bucket *item = b->items; item != b->items + b->count; item++) {
		const struct kv_bucket *here = target_find(&t, NULL, item->to);
		if (!here)
			continue;
		struct kv_bucket_policy policy = item->policy, present = *here->policy;
		if (kv_bucket_is_available(here))
			present.level = KV_LEVEL_AVAILABLE;
		/* A bucket that was here before may lack strong writes, or have acks of its own that must stay. */
		bool keeps_acks = !b->mirrors && present.acks && present.acks != KV_ACKS_ANY;
		if (policy.level == KV_LEVEL_AVAILABLE && (!present.strong_writes || keeps_acks))
			policy.level = KV_LEVEL_EVENTUAL;
		unsigned fields = (b->mirrors ? differing_fields : missing_fields)(&policy, &present);
		policy.strong_writes = policy.no_index = 0; /* fixed at creation */
		if (fields != 0 && kv_bucket_set(ctl->client, item->name, &policy, fields, 0, &t.err) != KV_OK)
			return fail_bucket(ctl, item, &t.err);
	}
	return 0;
}

static bool was_made_for(const struct kv_bucket *bucket, const json_t *numbers)
{
	for (size_t i = 0; i < json_array_size(numbers); i++) {
		const struct restore_bucket item = {
			.from = (uint32_t)json_integer_value(json_array_get(numbers, i)), .name = bucket->name};
		if (is_number_of(&item, bucket->number))
			return true;
	}
	return false;
}

int restore_buckets_drop(struct ctl *ctl, const json_t *numbers)
{
	CLEANUP(target_release) struct target t = {.ctl = ctl};
	if (!target_fetch(&t))
		return ctl_fail(ctl, NULL, &t.err);
	for (size_t i = 0; t.catalog && i < t.catalog->bucket_count; i++) {
		const struct kv_bucket *bucket = &t.catalog->buckets[i];
		if (!was_made_for(bucket, numbers))
			continue;
		if (kv_bucket_drop(ctl->client, bucket->name, bucket->number, 0, &t.err) != KV_OK)
			return fail_bucket(ctl, &(struct restore_bucket){.name = bucket->name}, &t.err);
		ctl_say(ctl, "dropped bucket %s", bucket->name);
	}
	return 0;
}

const struct restore_bucket *restore_buckets_find(const struct restore_buckets *b, uint32_t from)
{
	const struct restore_bucket wanted = {.from = from};
	return b->items ? bsearch(&wanted, b->items, b->count, sizeof wanted, compare_sources) : NULL;
}

void restore_buckets_release(struct restore_buckets *b) { free(b->items); }
