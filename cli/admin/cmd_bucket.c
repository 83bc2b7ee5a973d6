/* SPDX-License-Identifier: Apache-2.0 */
/* bucket create, set, ls. */
#include <kv/catalog.h>

#include "cli/admin/commands.h"
#include "cli/ctl/output.h"
#include "cli/ctl/receipt.h"
#include "cli/text/json.h"
#include "cli/text/text.h"

int cmd_bucket_create(struct ctl *ctl)
{
	const struct args *args = &ctl->args;
	const char *name = ctl->operands[0];
	struct kv_error err;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	unsigned timeout_ms = ctl_timeout_ms(ctl);
	enum kv_status status =
		args_given(args, FLAG_NUMBER)
			? kv_bucket_adopt(ctl->client, name, args->number, &args->policy, timeout_ms, &err)
			: kv_bucket_create(ctl->client, name, &args->policy, timeout_ms, NULL, &err);
	return status == KV_OK ? 0 : ctl_fail(ctl, NULL, &err);
}

int cmd_bucket_set(struct ctl *ctl)
{
	const struct args *args = &ctl->args;
	unsigned fields = (args_given(args, FLAG_POLICY_LEVEL) ? KV_POLICY_LEVEL : 0) |
			  (args_given(args, FLAG_POLICY_ACKS) ? KV_POLICY_ACKS : 0) |
			  (args_given(args, FLAG_POLICY_TTL) ? KV_POLICY_TTL : 0) |
			  (args_given(args, FLAG_QUOTA) ? KV_POLICY_QUOTA : 0) |
			  (args_given(args, FLAG_POLICY_RATE) ? KV_POLICY_RATE : 0);
	struct kv_error err;
	if (fields == 0)
		return ctl_usage(ctl, "nothing to change: give -c, --acks, --ttl, --quota or --rate");
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	enum kv_status status =
		kv_bucket_set(ctl->client, ctl->operands[0], &args->policy, fields, ctl_timeout_ms(ctl), &err);
	return status == KV_OK ? 0 : ctl_fail(ctl, NULL, &err);
}

/** A number in JSON and raw output; in a table, the text that APPEND makes of it. */
static void set_amount(const struct ctl *ctl, json_t *row, const char *field, uint64_t amount,
		       void (*append)(struct buf *, uint64_t))
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	if (ctl->args.output != OUTPUT_TABLE) {
		json_set_number(row, field, amount);
		return;
	}
	append(&text, amount);
	json_set_text(row, field, buf_cstr(&text));
}

/** Parts of the policy that are not set are left out. */
static void set_policy(const struct ctl *ctl, json_t *row, const struct kv_bucket_policy *policy)
{
	static const char *const acks[] = {
		[KV_ACKS_ONE] = "1", [KV_ACKS_MAJORITY] = "majority", [KV_ACKS_ALL] = "all"};
	CLEANUP(buf_release) struct buf level = BUF_INIT;
	if (policy->level != KV_LEVEL_DEFAULT) {
		buf_append_str(&level, level_name(policy->level));
		if (policy->level == KV_LEVEL_BOUNDED)
			buf_printf(&level, "=%ums", policy->staleness_ms);
		json_set_text(row, "consistency", buf_cstr(&level));
	}
	if (policy->acks != KV_ACKS_DEFAULT && (size_t)policy->acks < ARRAY_SIZE(acks))
		json_set_text(row, "acks", acks[policy->acks]);
	if (policy->ttl_ms)
		set_amount(ctl, row, "ttl_ms", policy->ttl_ms, text_append_ms);
	if (policy->quota_bytes)
		set_amount(ctl, row, "quota_bytes", policy->quota_bytes, text_append_size);
	if (policy->rate)
		json_set_number(row, "rate", policy->rate);
	json_set_bool(row, "strong_writes", policy->strong_writes);
}

int cmd_bucket_ls(struct ctl *ctl)
{
	static const struct output_column columns[] = {
		{"BUCKET", "name", COLUMN_RAW},    {"NUMBER", "number", COLUMN_RIGHT | COLUMN_RAW},
		{"CONSISTENCY", "consistency", 0}, {"ACKS", "acks", 0},
		{"TTL", "ttl_ms", COLUMN_RIGHT},   {"QUOTA", "quota_bytes", COLUMN_RIGHT},
		{"RATE", "rate", COLUMN_RIGHT},    {"STRONG-WRITES", "strong_writes", 0}};
	struct kv_catalog *catalog;
	struct kv_error err;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	if (kv_catalog_get(ctl->client, KV_CATALOG_BUCKETS, NULL, ctl_timeout_ms(ctl), &catalog, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	struct output out;
	output_begin(&out, ctl->args.output, columns, ARRAY_SIZE(columns));
	for (size_t i = 0; i < catalog->bucket_count; i++) {
		const struct kv_bucket *bucket = &catalog->buckets[i];
		json_t *row = json_object();
		json_set_text(row, "name", bucket->name);
		json_set_number(row, "number", bucket->number);
		set_policy(ctl, row, bucket->policy);
		output_add(&out, row);
	}
	output_end(&out);
	kv_catalog_free(catalog);
	return 0;
}
