/* SPDX-License-Identifier: Apache-2.0 */
/* ledger ls, ledger restore, ledger dismiss. */
#include "cli/cluster/cluster_time.h"
#include "cli/ctl/output.h"
#include "cli/ctl/rate_limit.h"
#include "cli/ctl/write.h"
#include "cli/data/bucket_list.h"
#include "cli/data/commands.h"
#include "cli/text/json.h"
#include "cli/text/text.h"

#define BAD_VERSION_FORMAT "\"%s\" is not a valid version; copy one from kvctl ledger ls"

/** The ledger of all keys or of KEY. NULL after an error, which it has told. */
static struct kv_ledger *open_ledger(struct ctl *ctl, const char *key, bool all_buckets, int *ret_exit_code)
{
	struct kv_ledger_options options = KV_LEDGER_OPTIONS_INIT;
	struct kv_ledger *ledger;
	struct kv_error err;
	*ret_exit_code = 1;
	if (!ctl_open(ctl, NULL))
		return NULL;
	options.bucket = ctl->args.bucket;
	options.all_buckets = all_buckets;
	options.timeout_ms = ctl_timeout_ms(ctl);
	options.prefix = kv_slice_str(ctl->args.prefix);
	if (key)
		options.key = kv_slice_str(key);
	if (kv_ledger_open(ctl->client, &options, &ledger, &err) == KV_OK)
		return ledger;
	*ret_exit_code = ctl_fail(ctl, NULL, &err);
	return NULL;
}

/** The next entry. False at the end; nodes that cannot be asked are told and make CODE worse. */
static bool next_entry(struct ctl *ctl, struct kv_ledger *ledger, struct kv_ledger_entry *entry, int *code)
{
	struct kv_error err;
	enum kv_status status;
	while ((status = kv_ledger_next(ledger, entry, &err)) != KV_OK && status != KV_NOT_FOUND) {
		*code = ctl_worse(*code, ctl_fail(ctl, NULL, &err));
		if (status == KV_DENIED) { /* every node would say so */
			if (ctl->operand_count == 0)
				ctl_say(ctl,
					"if your grant covers only some keys, name them with --bucket and --prefix");
			break;
		}
	}
	return status == KV_OK;
}

static bool is_kept(const struct kv_ledger_entry *entry)
{
	return entry->value.size > 0 || entry->value_hash == 0 || entry->value_hash == kv_hash(entry->value);
}

static json_t *entry_row(const struct kv_ledger_entry *entry, const struct kv_ledger *ledger)
{
	json_t *row = json_object();
	json_set_bytes(row, "key", ctl_bytes(entry->key));
	json_set_number(row, "bucket", kv_ledger_bucket(ledger));
	if (kv_ledger_is_delete(ledger))
		json_set_bool(row, "deleted", true);
	if (is_kept(entry))
		json_set_value(row, "value", "type", kv_ledger_type(ledger), ctl_bytes(entry->value));
	json_set_version(row, "version", entry->version);
	json_set_version(row, "winner", entry->winner);
	json_set_text(row, "cause", kv_ledger_cause_name(entry->cause));
	json_set_number(row, "expires_ms", entry->expires_ms);
	json_set_number(row, "partition", entry->partition);
	struct kv_version read;
	if (kv_ledger_is_loser(ledger, &read)) {
		json_set_bool(row, "loser", true);
		json_set_version(row, "read", read);
	}
	return row;
}

/** False if the user's grants cover only some buckets. */
static bool may_read_all(struct ctl *ctl, const char *key)
{
	struct kv_ledger_options options = KV_LEDGER_OPTIONS_INIT;
	struct kv_ledger *ledger;
	struct kv_ledger_entry entry;
	struct kv_login *login = NULL;
	bool has_users = kv_whoami(ctl->client, ctl_timeout_ms(ctl), &login, NULL) == KV_OK && login->auth_enabled;
	kv_login_free(login);
	options.all_buckets = true;
	options.timeout_ms = ctl_timeout_ms(ctl);
	options.prefix = kv_slice_str(ctl->args.prefix);
	options.key = kv_slice_str(key ? key : "");
	if (!has_users || kv_ledger_open(ctl->client, &options, &ledger, NULL) != KV_OK)
		return true;
	bool may = kv_ledger_next(ledger, &entry, NULL) != KV_DENIED;
	kv_ledger_close(ledger);
	return may;
}

/** In a table, the bucket has its name and a delete is spelled out. */
static void reword(struct ctl *ctl, struct bucket_list *buckets, const struct kv_ledger *ledger, json_t *row)
{
	const struct kv_bucket *named = bucket_list_find(buckets, ctl, kv_ledger_bucket(ledger));
	if (named)
		json_set_text(row, "bucket", named->name);
	if (kv_ledger_is_delete(ledger))
		json_set_text(row, "value", "(deleted)");
}

int cmd_ledger_ls(struct ctl *ctl)
{
	static const struct output_column columns[] = {
		{"BUCKET", "bucket", 0},        {"KEY", "key", COLUMN_RAW},
		{"VALUE", "value", COLUMN_RAW}, {"VERSION", "version", COLUMN_RAW},
		{"CAUSE", "cause", 0},          {"WINNER", "winner", 0}};
	const char *key = ctl->operand_count ? ctl->operands[0] : NULL;
	if (!ctl_open(ctl, NULL))
		return 1;
	/* Scripts that name no bucket mean bucket 0. */
	bool is_table = ctl->args.output == OUTPUT_TABLE;
	bool all_buckets = is_table && !args_given(&ctl->args, FLAG_BUCKET) && may_read_all(ctl, key);
	int code;
	struct kv_ledger *ledger = open_ledger(ctl, key, all_buckets, &code);
	if (!ledger)
		return code;
	CLEANUP(bucket_list_release) struct bucket_list buckets = {0};
	uint64_t limit = ctl->args.limit ? ctl->args.limit : UINT64_MAX;
	struct kv_ledger_entry entry;
	struct output out;
	code = 0;
	output_begin(&out, ctl->args.output, columns, ARRAY_SIZE(columns));
	uint64_t count = 0;
	for (; count < limit && !output_has_failed() && next_entry(ctl, ledger, &entry, &code); count++) {
		json_t *row = entry_row(&entry, ledger);
		if (is_table)
			reword(ctl, &buckets, ledger, row);
		output_add(&out, row);
	}
	output_end(&out);
	if (code == status_exit_code(KV_UNAVAILABLE) || code == status_exit_code(KV_DEADLINE))
		ctl_say(ctl,
			"listed the %llu lost value%s found on the nodes that responded; the others may have more",
			(unsigned long long)count, text_plural(count));
	kv_ledger_close(ledger);
	return code;
}

static uint64_t ttl_left_ms(struct ctl *ctl, const struct kv_ledger_entry *entry)
{
	return entry->expires_ms == 0
		       ? KV_TTL_NEVER
		       : cluster_time_left_ms(&(struct cluster_time){0}, ctl, entry->expires_ms, entry->version);
}

int cmd_ledger_dismiss(struct ctl *ctl)
{
	const char *key = ctl->operand_count > 0 ? ctl->operands[0] : NULL;
	struct kv_version version;
	if (ctl->operand_count > 1 && !kv_version_parse(ctl->operands[1], &version))
		return ctl_usage(ctl, BAD_VERSION_FORMAT, ctl->operands[1]);
	if (key ? !*key : !ctl->args.yes)
		return ctl_usage(ctl, "name a key, or pass only --yes to dismiss all entries of the bucket");
	int code;
	struct kv_ledger *ledger = open_ledger(ctl, key, /* all_buckets= */ false, &code);
	if (!ledger)
		return code;
	struct kv_ledger_entry entry;
	struct kv_error err = {0};
	uint64_t count = 0;
	code = 0;
	while (err.status == KV_OK && next_entry(ctl, ledger, &entry, &code)) {
		if (ctl->operand_count < 2 || kv_version_compare(entry.version, version) == 0)
			count += RATE_LIMIT_RETRY(&err, kv_ledger_dismiss(ledger, &err)) == KV_OK;
	}
	kv_ledger_close(ledger);
	printf("%llu\n", (unsigned long long)count);
	if (err.status != KV_OK)
		return ctl_worse(code, ctl_fail(ctl, key, &err));
	if (count > 0 || !key)
		return code;
	ctl_say(ctl, "%s: the conflict ledger has no such entry in this bucket; see kvctl ledger ls", key);
	return ctl_worse(code, status_exit_code(KV_NOT_FOUND));
}

int cmd_ledger_restore(struct ctl *ctl)
{
	const char *key = ctl->operands[0];
	struct kv_version version;
	struct kv_options options;
	if (!kv_version_parse(ctl->operands[1], &version))
		return ctl_usage(ctl, BAD_VERSION_FORMAT, ctl->operands[1]);
	bool strong_only = !args_given(&ctl->args, FLAG_CONSISTENCY) && !ctl->session;
	if (!ctl_write_options(ctl, strong_only, &options))
		return 2;
	int code;
	struct kv_ledger *ledger = open_ledger(ctl, key, /* all_buckets= */ false, &code);
	if (!ledger)
		return code;
	struct kv_ledger_entry entry;
	bool found = false;
	code = 0;
	while (!found && next_entry(ctl, ledger, &entry, &code))
		found = kv_version_compare(entry.version, version) == 0;
	if (found && !is_kept(&entry)) {
		ctl_say(ctl, "%s: the value was too large for the conflict ledger, which kept only its hash", key);
		code = 1;
	} else if (found) {
		CLEANUP(kv_item_release) struct kv_item item = {0};
		struct kv_error err;
		bool is_loser = kv_ledger_is_loser(ledger, NULL);
		if (is_loser && !args_given(&ctl->args, FLAG_TTL))
			options.ttl_ms = ttl_left_ms(ctl, &entry);
		if (kv_ledger_is_delete(ledger))
			(void)kv_del(ctl->client, &options, kv_slice_str(key), &item, &err);
		else
			(void)kv_put_typed(ctl->client, &options, kv_slice_str(key), kv_ledger_type(ledger),
					   entry.value, &item, &err);
		code = write_finish(ctl, key, NULL, &err, &item);
		if (code == 0 && is_loser && RATE_LIMIT_RETRY(&err, kv_ledger_dismiss(ledger, &err)) != KV_OK)
			code = ctl_fail(
				ctl, "the value is restored, but its entry remains for kvctl ledger dismiss", &err);
	} else {
		ctl_say(ctl, "%s: the conflict ledger has no entry with this version; see kvctl ledger ls", key);
		code = ctl_worse(code, status_exit_code(KV_NOT_FOUND));
	}
	kv_ledger_close(ledger);
	return code;
}
