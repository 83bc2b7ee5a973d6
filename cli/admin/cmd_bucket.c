/* SPDX-License-Identifier: Apache-2.0 */
/* bucket create, set, ls, drop. */
#include <kv/catalog.h>
#include <unistd.h>

#include "cli/admin/commands.h"
#include "cli/admin/listing.h"
#include "cli/ctl/output.h"
#include "cli/ctl/policy.h"
#include "cli/ctl/receipt.h"
#include "cli/data/new_bucket.h"
#include "cli/text/json.h"
#include "cli/text/text.h"

static void warn_of_unused_acks(struct ctl *ctl, const struct kv_bucket_policy *policy)
{
	if (policy->acks == KV_ACKS_DEFAULT || !policy_writes_are_strong(policy))
		return;

	if (policy->acks != KV_ACKS_ANY && policy->strong_writes)
		ctl_say(ctl, "warning: --acks has no effect, because this bucket has only strong writes");
	else
		ctl_say(ctl, "warning: --acks applies only to writes that ask for less than strong; %s",
			policy->strong_writes ? "-c available makes that the default"
					      : "-c eventual makes that the default");
}

static void warn_of_unused_replies(struct ctl *ctl, const struct kv_bucket *bucket)
{
	enum kv_level level = kv_bucket_is_available(bucket) ? KV_LEVEL_AVAILABLE : bucket->policy->level;
	if (kv_bucket_replies(bucket) == KV_REPLIES_DEFAULT || level == KV_LEVEL_DEFAULT ||
	    level == KV_LEVEL_EVENTUAL)
		return;

	ctl_say(ctl,
		"warning: --replies has no effect on gets at level %s; it applies only to reads that ask for eventual",
		level_name(level));
}

/** Says what the policy of bucket NAME now means, and what --acks and --replies do not. It never fails the command. */
static void explain_policy(struct ctl *ctl, const char *name)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	struct kv_catalog *catalog;
	if (kv_catalog_get(ctl->client, KV_CATALOG_BUCKETS | KV_CATALOG_LOCAL, name, ctl_timeout_ms(ctl), &catalog,
			   NULL) != KV_OK)
		return;
	for (const struct kv_bucket *b = catalog->buckets; b != catalog->buckets + catalog->bucket_count; b++) {
		policy_describe(b, &text);
		ctl_say(ctl, "in %s, without options, %s", name, buf_cstr(&text));
		warn_of_unused_acks(ctl, b->policy);
		warn_of_unused_replies(ctl, b);
	}
	kv_catalog_free(catalog);
}

int cmd_bucket_create(struct ctl *ctl)
{
	const struct args *args = &ctl->args;
	const char *name = ctl->operands[0];
	struct kv_error err;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	unsigned timeout_ms = ctl_timeout_ms(ctl);
	uint32_t number = args->number;
	struct kv_bucket_policy policy = args->policy;
	policy.strong_writes = args->strong_writes;
	policy.no_index = args->no_index;
	enum kv_status status = args_given(args, FLAG_NUMBER)
					? kv_bucket_adopt(ctl->client, name, number, &policy, timeout_ms, &err)
					: kv_bucket_create(ctl->client, name, &policy, timeout_ms, &number, &err);
	if (status != KV_OK)
		return ctl_fail_with_cure(
			ctl, NULL, &err,
			"a new bucket needs a quorum; start the nodes that kvctl status shows as down, or use a bucket that exists");
	explain_policy(ctl, name);
	if (policy.strong_writes || policy.level == KV_LEVEL_AVAILABLE)
		new_bucket_warn_if_waiting(ctl, number);
	return 0;
}

int cmd_bucket_set(struct ctl *ctl)
{
	const struct args *args = &ctl->args;
	unsigned fields = (args_given(args, FLAG_POLICY_LEVEL) ? KV_POLICY_LEVEL : 0) |
			  (args_given(args, FLAG_POLICY_ACKS) ? KV_POLICY_ACKS : 0) |
			  (args_given(args, FLAG_POLICY_REPLIES) ? KV_POLICY_REPLIES : 0) |
			  (args_given(args, FLAG_POLICY_TTL) ? KV_POLICY_TTL : 0) |
			  (args_given(args, FLAG_QUOTA) ? KV_POLICY_QUOTA : 0) |
			  (args_given(args, FLAG_POLICY_RATE) ? KV_POLICY_RATE : 0) |
			  (args_given(args, FLAG_RETENTION) ? KV_POLICY_RETENTION : 0) |
			  (args_given(args, FLAG_RETENTION_SIZE) ? KV_POLICY_RETENTION_SIZE : 0);
	struct kv_error err;
	if (fields == 0)
		return ctl_usage(
			ctl,
			"nothing to change: give -c, --acks, --replies, --ttl, --quota, --rate, --retention or --retention-size");
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	enum kv_status status =
		kv_bucket_set(ctl->client, ctl->operands[0], &args->policy, fields, ctl_timeout_ms(ctl), &err);
	if (status == KV_OK && (fields & (KV_POLICY_LEVEL | KV_POLICY_ACKS | KV_POLICY_REPLIES)))
		explain_policy(ctl, ctl->operands[0]);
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
static void set_policy(const struct ctl *ctl, json_t *row, const struct kv_bucket *bucket)
{
	const struct kv_bucket_policy *policy = bucket->policy;
	bool available = kv_bucket_is_available(bucket);
	static const char *const acks[] = {[KV_ACKS_ONE] = "1",       [KV_ACKS_MAJORITY] = "majority",
					   [KV_ACKS_ALL] = "all",     [KV_ACKS_ANY] = "any",
					   [KV_ACKS_LOCAL] = "local", [KV_ACKS_EACH] = "each"};
	CLEANUP(buf_release) struct buf level = BUF_INIT;
	if (policy->level != KV_LEVEL_DEFAULT) {
		/* Scripts know only the levels that "consistency" has always had. */
		bool is_table = ctl->args.output == OUTPUT_TABLE;
		buf_append_str(&level, level_name(available && is_table ? KV_LEVEL_AVAILABLE : policy->level));
		if (policy->level == KV_LEVEL_BOUNDED)
			buf_printf(&level, "=%ums", policy->staleness_ms);
		json_set_text(row, "consistency", buf_cstr(&level));
	}
	if (policy->acks != KV_ACKS_DEFAULT && (size_t)policy->acks < ARRAY_SIZE(acks))
		json_set_text(row, "acks", acks[policy->acks]);
	if (kv_bucket_replies(bucket) != KV_REPLIES_DEFAULT)
		json_set_text(row, "replies", replies_name(kv_bucket_replies(bucket)));
	if (available)
		json_set_bool(row, "available", true);
	if (policy->ttl_ms)
		set_amount(ctl, row, "ttl_ms", policy->ttl_ms, text_append_ms);
	if (policy->quota_bytes)
		set_amount(ctl, row, "quota_bytes", policy->quota_bytes, text_append_size);
	if (policy->rate)
		json_set_number(row, "rate", policy->rate);
	if (policy->retention_ms)
		set_amount(ctl, row, "retention_ms", policy->retention_ms, text_append_ms);
	if (policy->retention_bytes)
		set_amount(ctl, row, "retention_bytes", policy->retention_bytes, text_append_size);
	json_set_bool(row, "strong_writes", policy->strong_writes);
	json_set_bool(row, "index", !policy->no_index);
	if (ctl->args.output != OUTPUT_TABLE)
		return;
	CLEANUP(buf_release) struct buf meaning = BUF_INIT;
	policy_describe(bucket, &meaning);
	json_set_text(row, "meaning", buf_cstr(&meaning));
}

/** NULL if the sizes cannot be had, which it has told. */
static struct kv_usage *get_usage(struct ctl *ctl)
{
	struct kv_usage *usage;
	struct kv_error err;
	if (kv_usage_get(ctl->client, ctl_timeout_ms(ctl), &usage, &err) != KV_OK) {
		ctl_say(ctl, "the number of keys and their size are not available: %s", err.message);
		return NULL;
	}
	if (usage->estimated)
		ctl_say(ctl, "keys and sizes are estimates, because some replicas are down or still counting");
	return usage;
}

static struct kv_bucket_usage usage_of(const struct kv_usage *usage, uint32_t number)
{
	for (size_t i = 0; i < usage->count; i++) {
		if (usage->buckets[i].number == number)
			return usage->buckets[i];
	}
	return (struct kv_bucket_usage){.number = number};
}

int cmd_bucket_ls(struct ctl *ctl)
{
	static const struct output_column columns[] = {{"BUCKET", "name", COLUMN_RAW},
						       {"NUMBER", "number", COLUMN_RIGHT | COLUMN_RAW},
						       {"KEYS", "keys", COLUMN_RIGHT},
						       {"SIZE", "bytes", COLUMN_RIGHT},
						       {"CONSISTENCY", "consistency", 0},
						       {"ACKS", "acks", 0},
						       {"TTL", "ttl_ms", COLUMN_RIGHT},
						       {"QUOTA", "quota_bytes", COLUMN_RIGHT},
						       {"RATE", "rate", COLUMN_RIGHT},
						       {"STRONG-WRITES", "strong_writes", 0},
						       {"INDEX", "index", 0},
						       {"RETENTION", "retention_ms", COLUMN_RIGHT},
						       {"RETENTION-SIZE", "retention_bytes", COLUMN_RIGHT},
						       {"STATE", "state", 0},
						       {"WITHOUT-OPTIONS", "meaning", 0},
						       {"REPLIES", "replies", 0}};
	struct kv_catalog *catalog;
	int code = listing_get(ctl, KV_CATALOG_BUCKETS, &catalog);
	if (code != 0)
		return code;
	struct kv_usage *usage = catalog->bucket_count > 0 ? get_usage(ctl) : NULL;
	struct output out;
	bool unconfirmed = false;
	output_begin(&out, ctl->args.output, columns, ARRAY_SIZE(columns));
	for (size_t i = 0; i < catalog->bucket_count; i++) {
		const struct kv_bucket *bucket = &catalog->buckets[i];
		json_t *row = json_object();
		json_set_text(row, "name", bucket->name);
		json_set_number(row, "number", bucket->number);
		if (usage) {
			struct kv_bucket_usage used = usage_of(usage, bucket->number);
			json_set_number(row, "keys", used.keys);
			set_amount(ctl, row, "bytes", used.bytes, text_append_size);
		}
		set_policy(ctl, row, bucket);
		json_set_text(row, "state", kv_bucket_is_unconfirmed(bucket) ? "unconfirmed" : "ready");
		unconfirmed |= kv_bucket_is_unconfirmed(bucket);
		output_add(&out, row);
	}
	output_end(&out);
	if (unconfirmed)
		ctl_say(ctl,
			"transactions cannot write in an unconfirmed bucket until all nodes are up; see 'kvctl status'");
	kv_usage_free(usage);
	kv_catalog_free(catalog);
	return 0;
}

/** Shows what would be lost and asks. */
static bool is_confirmed(struct ctl *ctl, const char *name, uint32_t number)
{
	CLEANUP(buf_release) struct buf what = BUF_INIT;
	struct kv_usage *usage = get_usage(ctl);
	if (usage) {
		struct kv_bucket_usage used = usage_of(usage, number);
		buf_printf(&what, "its %llu key%s (", (unsigned long long)used.keys, text_plural(used.keys));
		text_append_size(&what, used.bytes);
		buf_append_str(&what, ")");
	}
	ctl_say(ctl, "this permanently deletes bucket \"%s\" and %s", name,
		usage ? buf_cstr(&what) : "all its keys");
	kv_usage_free(usage);
	if (!isatty(STDIN_FILENO)) {
		ctl_say(ctl, "nothing was dropped; pass --yes to drop it");
		return false;
	}
	char typed[256];
	fputs("Type the name of the bucket to drop it: ", stderr);
	ssize_t size = read(STDIN_FILENO, typed, sizeof typed);
	bool same = size == (ssize_t)strlen(name) + 1 && memcmp(typed, name, strlen(name)) == 0 &&
		    (typed[size - 1] == '\n' || typed[size - 1] == '\r');
	if (!same)
		ctl_say(ctl, "nothing was dropped");
	return same;
}

int cmd_bucket_drop(struct ctl *ctl)
{
	const char *name = ctl->operands[0];
	struct kv_error err;
	uint32_t number =
		0; /* of the bucket that the user agreed to, in case the name is given to another meanwhile */
	if (name[strspn(name, "0123456789")] == '\0')
		return ctl_usage(
			ctl,
			"only a named bucket can be dropped; name it with kvctl bucket create NAME --number N");
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	if (!ctl->args.yes) {
		if (kv_bucket_find(ctl->client, name, ctl_timeout_ms(ctl), &number, &err) != KV_OK)
			return ctl_fail(ctl, NULL, &err);
		if (!is_confirmed(ctl, name, number))
			return status_exit_code(KV_REFUSED);
	}
	enum kv_status status = kv_bucket_drop(ctl->client, name, number, ctl_timeout_ms(ctl), &err);
	return status == KV_OK ? 0 : ctl_fail(ctl, NULL, &err);
}
