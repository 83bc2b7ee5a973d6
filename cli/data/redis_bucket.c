/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/redis_bucket.h"

#include <kv/catalog.h>
#include <unistd.h>

#include "cli/data/setting.h"
#include "schema/stored.h"

void redis_bucket_name(struct ctl *ctl, struct buf *ret)
{
	struct kv_error ignored;
	if (setting_read(ctl, "redis.bucket", ret, &ignored) != KV_OK)
		buf_append_str(ret, "redis");
}

static const char *name_of(struct ctl *ctl, uint32_t database, struct buf *name)
{
	if (database == 0)
		redis_bucket_name(ctl, name);
	else
		buf_printf(name, "%u", database);
	return buf_cstr(name);
}

enum kv_status redis_bucket_find(struct ctl *ctl, uint32_t database, uint32_t *ret, struct kv_error *err)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	if (!args_given(&ctl->args, FLAG_BUCKET))
		return kv_bucket_find(ctl->client, name_of(ctl, database, &name), ctl->args.timeout_ms, ret, err);
	*ret = ctl->args.bucket;
	return KV_OK;
}

void redis_bucket_hint(struct ctl *ctl, const char *key)
{
	if (!isatty(STDERR_FILENO) || ctl->args.bucket != 0 || args_given(&ctl->args, FLAG_BUCKET))
		return;

	CLEANUP(buf_release) struct buf name = BUF_INIT;
	struct kv_options options = KV_OPTIONS_INIT;
	options.timeout_ms = ctl_timeout_ms(ctl);
	redis_bucket_name(ctl, &name);
	if (kv_bucket_find(ctl->client, buf_cstr(&name), options.timeout_ms, &options.bucket, NULL) == KV_OK &&
	    options.bucket != 0 && kv_get(ctl->client, &options, kv_slice_str(key), NULL, NULL) == KV_OK)
		ctl_say(ctl, "the bucket that Redis clients use has this key; add --bucket %s", buf_cstr(&name));
}

static enum kv_status find_or_create(struct ctl *ctl, const char *name, uint32_t *ret, struct kv_error *err)
{
	struct kv_bucket_policy policy = KV_BUCKET_POLICY_INIT;
	policy.level = KV_LEVEL_STRONG;
	policy.strong_writes = true;
	enum kv_status status = kv_bucket_find(ctl->client, name, ctl->args.timeout_ms, ret, err);
	if (status != KV_NOT_FOUND)
		return status;
	status = kv_bucket_create(ctl->client, name, &policy, ctl->args.timeout_ms, ret, err);
	/* A Redis client may have been quicker. */
	return status == KV_CONDITION_FAILED ? kv_bucket_find(ctl->client, name, ctl->args.timeout_ms, ret, err)
					     : status;
}

enum kv_status redis_bucket_choose(struct ctl *ctl, json_t *chosen, uint32_t database, uint32_t *ret,
				   struct kv_error *err)
{
	CLEANUP(buf_release) struct buf key = BUF_INIT, name = BUF_INIT;
	buf_printf(&key, "%u", database);
	const char *other;
	json_t *bucket = json_object_get(chosen, buf_cstr(&key));
	*ret = bucket ? (uint32_t)json_integer_value(bucket) : ctl->args.bucket;
	if (!bucket && !args_given(&ctl->args, FLAG_BUCKET)) {
		if (find_or_create(ctl, name_of(ctl, database, &name), ret, err) != KV_OK)
			return err->status;
		json_object_foreach(chosen, other, bucket)
		{
			if (json_integer_value(bucket) != *ret)
				continue;
			*err = (struct kv_error){.status = KV_REFUSED};
			snprintf(
				err->message, sizeof err->message,
				"databases %s and %u would share bucket %u; change redis.bucket, or load each with --bucket",
				other, database, *ret);
			return KV_REFUSED;
		}
		ctl_say(ctl, "loading into bucket %s, which is database %u of the Redis port", buf_cstr(&name),
			database);
	}
	json_set_number(chosen, buf_cstr(&key), *ret);
	return KV_OK;
}

void redis_bucket_forget(json_t *chosen, uint32_t database)
{
	CLEANUP(buf_release) struct buf key = BUF_INIT;
	buf_printf(&key, "%u", database);
	json_object_del(chosen, buf_cstr(&key));
}

enum kv_status redis_bucket_scan(struct ctl *ctl, uint32_t bucket, struct kv_scan **ret, struct kv_error *err)
{
	struct kv_scan_options options = KV_SCAN_OPTIONS_INIT;
	options.bucket = bucket;
	options.timeout_ms = ctl_timeout_ms(ctl);
	options.level = KV_LEVEL_STRONG;
	options.keys_only = true;
	return kv_scan_open(ctl->client, &options, ret, err);
}

const char *redis_bucket_key_flaw(struct slice key)
{
	if (key.size == 0 || key.size > REDIS_BUCKET_KEY_SIZE_MAX)
		return "a key must have 1 to 4096 bytes";
	return stored_kind_of_key(/* bucket= */ 0, key) != STORED_KEY ? "kvd reserves this key" : NULL;
}

/* The second is for a database whose first name belongs to another bucket. */
static const char *const database_stems[] = {"redis-db", "redis-database"};

enum { DATABASE_NAME_SIZE = sizeof "redis-database4294967295" };

bool redis_bucket_is_database(const char *name, uint32_t number)
{
	for (size_t i = 0; i < ARRAY_SIZE(database_stems); i++) {
		char own[DATABASE_NAME_SIZE];
		snprintf(own, sizeof own, "%s%u", database_stems[i], number);
		if (strcmp(name, own) == 0)
			return true;
	}
	return false;
}

bool redis_bucket_adopt(struct kv_client *client, uint32_t number, unsigned timeout_ms)
{
	struct kv_bucket_policy policy = KV_BUCKET_POLICY_INIT;
	char name[DATABASE_NAME_SIZE];
	uint32_t other;
	policy.strong_writes = true;
	if (number < 1 || number >= REDIS_BUCKET_DATABASES)
		return false;
	snprintf(name, sizeof name, "%s%u", database_stems[0], number);
	if (kv_bucket_find(client, name, timeout_ms, &other, NULL) == KV_OK && other != number)
		snprintf(name, sizeof name, "%s%u", database_stems[1], number);
	return kv_bucket_adopt(client, name, number, &policy, timeout_ms, NULL) == KV_OK;
}
