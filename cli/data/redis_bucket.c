/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/redis_bucket.h"

#include <kv/admin.h>
#include <kv/catalog.h>

void redis_bucket_name(struct ctl *ctl, struct buf *ret)
{
	struct kv_settings *all = NULL;
	struct kv_error ignored;
	const char *name = "redis";
	if (kv_settings_get(ctl->client, NULL, ctl_timeout_ms(ctl), &all, &ignored) != KV_OK)
		all = NULL;
	for (size_t i = 0; all && i < all->count; i++) {
		if (strcmp(all->settings[i].name, "redis.bucket") == 0)
			name = all->settings[i].value;
	}
	buf_append_str(ret, name);
	if (all)
		kv_settings_free(all);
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

enum kv_status redis_bucket_choose(struct ctl *ctl, uint32_t database, uint32_t *ret, struct kv_error *err)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	if (database == 0)
		redis_bucket_name(ctl, &name);
	else
		buf_printf(&name, "%u", database);
	enum kv_status status = find_or_create(ctl, buf_cstr(&name), ret, err);
	if (status == KV_OK)
		ctl_say(ctl, "loading into bucket %s, which is database %u of the Redis port", buf_cstr(&name),
			database);
	return status;
}

bool redis_bucket_adopt(struct kv_client *client, uint32_t number, unsigned timeout_ms)
{
	enum { DATABASES_MAX = 15 };
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	struct kv_bucket_policy policy = KV_BUCKET_POLICY_INIT;
	policy.strong_writes = true;
	buf_printf(&name, "redis-db%u", number);
	return number >= 1 && number <= DATABASES_MAX &&
	       kv_bucket_adopt(client, buf_cstr(&name), number, &policy, timeout_ms, NULL) == KV_OK;
}
