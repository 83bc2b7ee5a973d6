/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/admin/restore_catalog.h"

#include <errno.h>
#include <kv/catalog.h>
#include <unistd.h>

#include "base/base64.h"
#include "cli/admin/new_bucket.h"
#include "cli/text/interrupt.h"
#include "cli/text/json.h"

static const char *text_of(const json_t *line, const char *field)
{
	const char *text = json_string_value(json_object_get(line, field));
	return text ? text : "";
}

static uint64_t number_of(const json_t *line, const char *field)
{
	return (uint64_t)json_integer_value(json_object_get(line, field));
}

/** A bucket of that name exists. It will do if it holds the restored keys, or is that of kvctl verify, which has none. */
static enum kv_status check_same_bucket(struct kv_client *client, const char *name, uint32_t number,
					struct kv_error *err)
{
	struct kv_catalog *found;
	struct kv_error refusal = *err;
	enum kv_status status = kv_catalog_get(client, KV_CATALOG_BUCKETS, name, 0, &found, err);
	if (status != KV_OK)
		return status;
	bool named = found->bucket_count > 0;
	bool same = named && (found->buckets[0].number == number || strcmp(name, VERIFY_TXN_BUCKET) == 0);
	kv_catalog_free(found);
	*err = refusal;
	if (named && !same)
		snprintf(
			err->message, sizeof err->message,
			"this cluster has another bucket of that name; drop it so that the restored keys, which are in "
			"bucket %u, can get the name",
			number);
	return same ? KV_OK : KV_CONDITION_FAILED;
}

static enum kv_status restore_bucket(struct ctl *ctl, const char *name, const json_t *line, struct kv_error *err)
{
	struct kv_bucket_policy policy = KV_BUCKET_POLICY_INIT;
	uint32_t number = (uint32_t)number_of(line, "number");
	policy.level = (enum kv_level)number_of(line, "level");
	policy.staleness_ms = (uint32_t)number_of(line, "staleness_ms");
	policy.acks = (enum kv_acks)number_of(line, "acks");
	policy.ttl_ms = number_of(line, "ttl_ms");
	policy.quota_bytes = number_of(line, "quota_bytes");
	policy.retention_ms = number_of(line, "retention_ms");
	policy.retention_bytes = number_of(line, "retention_bytes");
	policy.rate = (uint32_t)number_of(line, "rate");
	policy.strong_writes = json_is_true(json_object_get(line, "strong_writes"));
	policy.no_index = json_is_true(json_object_get(line, "no_index"));
	enum kv_status status = kv_bucket_adopt(ctl->client, name, number, &policy, 0, err);
	if (status == KV_OK && policy.strong_writes)
		new_bucket_warn_if_waiting(ctl, number);
	return status == KV_CONDITION_FAILED ? check_same_bucket(ctl->client, name, number, err) : status;
}

static enum kv_status unless_exists(enum kv_status status)
{
	return status == KV_CONDITION_FAILED ? KV_OK : status;
}

static enum kv_status restore_user(struct kv_client *client, const char *name, const json_t *line,
				   struct kv_error *err)
{
	uint32_t rate = (uint32_t)number_of(line, "rate");
	enum kv_status status = unless_exists(kv_user_import(client, name, text_of(line, "hash"), 0, err));
	return status == KV_OK && rate != 0 ? kv_user_set_rate(client, name, rate, 0, err) : status;
}

static bool is_bucket(const json_t *line) { return strcmp(text_of(line, "type"), "bucket") == 0; }

static enum kv_status restore_line(struct ctl *ctl, const json_t *line, struct kv_error *err)
{
	struct kv_client *client = ctl->client;
	CLEANUP(buf_release) struct buf prefix = BUF_INIT;
	const char *type = text_of(line, "type"), *name = text_of(line, "name");
	if (is_bucket(line))
		return restore_bucket(ctl, name, line, err);
	if (strcmp(type, "role") == 0)
		return unless_exists(kv_role_add(client, name, 0, err));
	if (strcmp(type, "role_grant") == 0 && base64_decode(&prefix, slice_str(text_of(line, "prefix_b64"))))
		return kv_role_grant(client, name, (unsigned)number_of(line, "access"), text_of(line, "bucket"),
				     (struct kv_slice){prefix.data, prefix.size}, 0, err);
	if (strcmp(type, "user") == 0)
		return restore_user(client, name, line, err);
	if (strcmp(type, "user_grant") == 0)
		return kv_user_grant(client, name, text_of(line, "role"), 0, err);
	if (strcmp(type, "auth") == 0)
		return kv_auth_set(client, true, 0, err);
	*err = (struct kv_error){.status = KV_UNSUPPORTED};
	snprintf(err->message, sizeof err->message,
		 "kvctl does not know this entry; use the kvctl of the same release as kvd");
	return KV_UNSUPPORTED;
}

int restore_catalog(struct ctl *ctl, int fd)
{
	FILE *in = fdopen(dup(fd), "r");
	if (!in) {
		ctl_say(ctl, "cannot read the catalog: %s", strerror(errno));
		return 1;
	}
	CLEANUP(free_ptr) char *text = NULL;
	size_t capacity = 0, count = 0;
	int code = 0;
	for (bool goes_on = true; goes_on && getline(&text, &capacity, in) > 0; count++) {
		CLEANUP(json_release) json_t *line = json_loads(text, 0, NULL);
		/* A name that is taken stops no other bucket. Grants name their buckets, so they must wait. */
		if (code != 0 && !is_bucket(line))
			break;
		struct kv_error err;
		char what[128];
		snprintf(what, sizeof what, "%s %s", text_of(line, "type"), text_of(line, "name"));
		if (interrupt_pending()) {
			code = INTERRUPT_EXIT_CODE;
			goes_on = false;
		} else if (restore_line(ctl, line, &err) != KV_OK) {
			code = ctl_fail(ctl, what, &err);
			goes_on = err.status == KV_CONDITION_FAILED;
		}
	}
	if (code == 0 && ferror(in))
		code = 1;
	fclose(in);
	if (code == 0 && count > 0)
		ctl_say(ctl, "restored the catalog of buckets, users and roles (entries: %zu)", count);
	return code;
}
