/* SPDX-License-Identifier: Apache-2.0 */
/* cas, incr, append, ttl, expire, outcome: what reads and writes in one. */
#include <kv/catalog.h>
#include <kv/update.h>

#include "cli/cluster/cluster_time.h"
#include "cli/ctl/output.h"
#include "cli/ctl/trace.h"
#include "cli/ctl/write.h"
#include "cli/data/commands.h"
#include "cli/text/json.h"
#include "cli/text/text.h"

static struct kv_slice first_key(const struct ctl *ctl) { return kv_slice_str(ctl->operands[0]); }

int cmd_cas(struct ctl *ctl)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	struct slice value;
	int code;
	struct kv_options options;
	if (!ctl_has_condition(ctl))
		return ctl_usage(
			ctl,
			"a condition is required: pass --if-version, --if-value, --if-hash, --if-absent or --if-present");
	if (!write_value(ctl, 1, &bytes, &value, &code))
		return code;
	if (ctl->args.keep_ttl)
		return cmd_replace(ctl, &value);
	if (!ctl_write_options(ctl, /* strong_only= */ true, &options))
		return 2;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct kv_error err;
	(void)kv_put(ctl->client, &options, first_key(ctl), ctl_slice(value), &item, &err);
	return write_finish(ctl, ctl->operands[0], NULL, &err, &item);
}

/** True if an update was refused because the key does not exist. */
static bool found_nothing(const struct kv_error *err, const struct kv_item *item)
{
	return err->status == KV_CONDITION_FAILED && !kv_item_existed(item) && !kv_item_is_lost(item);
}

static int fail_not_found(struct ctl *ctl, const struct kv_item *item)
{
	struct kv_error err = {.status = KV_NOT_FOUND};
	snprintf(err.message, sizeof err.message, "%s", kv_status_text(KV_NOT_FOUND));
	return write_finish(ctl, ctl->operands[0], NULL, &err, item);
}

static void show_previous(struct ctl *ctl, const struct kv_error *err, const struct kv_item *item)
{
	static const struct output_column columns[] = {
		{"KEY", "key", 0}, {"STATUS", "status", 0}, {"PREVIOUS", "previous", 0}, {"VERSION", "version", 0}};
	bool existed = kv_item_existed(item);
	if (ctl->args.output != OUTPUT_RAW) {
		json_t *row = write_row(ctl, slice_str(ctl->operands[0]), NULL, err, item);
		json_set_bool(row, "existed", existed);
		if (existed)
			json_set_bytes(row, "previous", ctl_bytes(item->value));
		output_one(ctl->args.output, columns, ARRAY_SIZE(columns), row);
	} else if (existed) {
		output_bytes(ctl_bytes(item->value));
		if (output_is_terminal())
			putchar('\n');
	}
	if (ctl->args.output == OUTPUT_RAW || ctl->args.output == OUTPUT_TABLE) {
		write_say_receipt(ctl, ctl->operands[0], item);
		trace_say(ctl, kv_item_timeline(item));
	}
}

int cmd_replace(struct ctl *ctl, const struct slice *value)
{
	struct kv_options options;
	if (args_typed(&ctl->args, FLAG_CONSISTENCY) && ctl->args.level != KV_LEVEL_STRONG &&
	    ctl->args.level != KV_LEVEL_AVAILABLE)
		return ctl_usage(ctl,
				 "a write with --get or --keep-ttl is always strong; omit -c, or use -c strong");
	if (!ctl_write_options(ctl, /* strong_only= */ true, &options))
		return 2;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	struct kv_update update = KV_UPDATE_INIT(value ? KV_UPDATE_SET : KV_UPDATE_DELETE);
	if (value)
		update.value = ctl_slice(*value);
	update.keep_ttl = ctl->args.keep_ttl;
	update.return_old = ctl->args.get;
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct kv_error err;
	if (kv_update(ctl->client, &options, first_key(ctl), &update, &item, &err) != KV_OK || !ctl->args.get)
		return write_finish(ctl, ctl->operands[0], NULL, &err, &item);
	if (!value && !kv_item_existed(&item))
		return fail_not_found(ctl, &item);
	show_previous(ctl, &err, &item);
	return 0;
}

int cmd_incr(struct ctl *ctl)
{
	int64_t delta = 1;
	struct kv_options options;
	if (ctl->operand_count > 1 && !text_int64(ctl->operands[1], &delta))
		return ctl_usage(ctl, "\"%s\" is not a 64-bit integer", ctl->operands[1]);
	if (!ctl_write_options(ctl, /* strong_only= */ true, &options))
		return 2;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct kv_error err;
	struct kv_update update = KV_UPDATE_INIT(KV_UPDATE_ADD);
	update.delta = delta;
	update.keep_ttl = ctl->args.keep_ttl;
	write_begin_once();
	if (options.ttl_ms)
		(void)kv_update(ctl->client, &options, first_key(ctl), &update, &item, &err);
	else
		(void)kv_add(ctl->client, &options, first_key(ctl), delta, NULL, &item, &err);
	return write_end_once(ctl, &err, write_finish(ctl, ctl->operands[0], "value", &err, &item));
}

int cmd_append(struct ctl *ctl)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	struct slice value;
	int code;
	struct kv_options options;
	if (!write_value(ctl, 1, &bytes, &value, &code))
		return code;
	if (!ctl_write_options(ctl, /* strong_only= */ true, &options))
		return 2;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct kv_error err;
	write_begin_once();
	(void)kv_append(ctl->client, &options, first_key(ctl), ctl_slice(value), NULL, &item, &err);
	return write_end_once(ctl, &err, write_finish(ctl, ctl->operands[0], "size", &err, &item));
}

/* ---- Time to live ------------------------------------------------------------------------------------------------- */

static int64_t ms_left(struct ctl *ctl, const struct kv_item *item)
{
	if (item->expires_ms == 0)
		return -1;
	struct cluster_time time = {0};
	cluster_time_warn_of_dispute(&time, ctl);
	int64_t now_ms = (int64_t)cluster_time_now_ms(&time, ctl);
	return MAX((int64_t)item->expires_ms - now_ms, INT64_C(0));
}

/** KV_LEVEL_DEFAULT if the bucket has none, or if the buckets cannot be listed. */
static enum kv_level level_of_bucket(struct ctl *ctl)
{
	struct kv_catalog *catalog;

	/* Only a bucket that was given by its name has been looked up. */
	if (ctl->policy.level != KV_LEVEL_DEFAULT)
		return ctl->policy.level;

	if (kv_catalog_get(ctl->client, KV_CATALOG_BUCKETS | KV_CATALOG_LOCAL, /* name= */ NULL,
			   ctl_timeout_ms(ctl), &catalog, NULL) != KV_OK)
		return KV_LEVEL_DEFAULT;

	enum kv_level level = KV_LEVEL_DEFAULT;
	for (const struct kv_bucket *b = catalog->buckets; b != catalog->buckets + catalog->bucket_count; b++) {
		if (b->number == ctl->args.bucket)
			level = b->policy->level;
	}
	kv_catalog_free(catalog);
	return level;
}

/** Unless the user has chosen a level, the read is strong. Only without a quorum, a bucket's weaker level applies. *OPTIONS are the last used. */
static enum kv_status read_for_ttl(struct ctl *ctl, struct kv_options *options, struct kv_item *ret_item,
				   struct kv_error *err)
{
	bool is_chosen =
		args_given(&ctl->args, FLAG_CONSISTENCY) || ctl->session || args_typed(&ctl->args, FLAG_REPLIES);
	if (!is_chosen)
		options->level = ctl->args.may_hold ? KV_LEVEL_AVAILABLE : KV_LEVEL_STRONG;

	enum kv_status status = kv_get(ctl->client, options, first_key(ctl), ret_item, err);
	if (status != KV_UNAVAILABLE || is_chosen || options->level != KV_LEVEL_STRONG)
		return status;

	enum kv_level level = level_of_bucket(ctl);
	if (level == KV_LEVEL_DEFAULT || level == KV_LEVEL_STRONG)
		return status;

	ctl_say(ctl, "warning: a strong read has failed, so this one has the bucket's level and may be stale; "
		     "-c strong prevents that");
	options->level = KV_LEVEL_DEFAULT;
	kv_item_release(ret_item);
	return kv_get(ctl->client, options, first_key(ctl), ret_item, err);
}

int cmd_ttl(struct ctl *ctl)
{
	static const struct output_column columns[] = {
		{"KEY", "key", 0}, {"TTL_MS", "ttl_ms", COLUMN_RAW | COLUMN_RIGHT}, {"VERSION", "version", 0}};
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	struct kv_options options = ctl_options(ctl);
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct kv_error err;
	if (read_for_ttl(ctl, &options, &item, &err) != KV_OK)
		return ctl_fail_with_cure(ctl, ctl->operands[0], &err,
					  options.level == KV_LEVEL_STRONG || options.level == KV_LEVEL_DEFAULT
						  ? "to read one replica without a quorum, pass --may-hold"
						  : NULL);
	json_t *row = json_object();
	json_set_bytes(row, "key", slice_str(ctl->operands[0]));
	json_set(row, "ttl_ms", json_integer(ms_left(ctl, &item)));
	json_set_version(row, "version", item.version);
	output_one(ctl->args.output, columns, ARRAY_SIZE(columns), row);
	return 0;
}

int cmd_expire(struct ctl *ctl)
{
	uint64_t ttl_ms = 0;
	const char *time = ctl->operands[1];
	struct kv_options options;
	if (strcmp(time, "never") != 0 && (!text_duration_ms(time, &ttl_ms) || ttl_ms < 1))
		return ctl_usage(ctl, "expected a duration with its unit, like 500ms, 30s or 7d, or never");
	if (!ctl_write_options(ctl, /* strong_only= */ true, &options))
		return 2;
	options.ttl_ms = ttl_ms;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct kv_error err;
	const struct kv_update update = KV_UPDATE_INIT(KV_UPDATE_KEEP);
	(void)kv_update(ctl->client, &options, first_key(ctl), &update, &item, &err); /* the status is in err */

	bool may_be_fenced_off = options.fence && kv_item_refusal(&item) != KV_REFUSAL_CONDITION;
	if (found_nothing(&err, &item) && !may_be_fenced_off)
		return fail_not_found(ctl, &item);
	return write_finish(ctl, ctl->operands[0], NULL, &err, &item);
}

/* ---- What became of a write --------------------------------------------------------------------------------------- */

static int outcome_exit_code(enum kv_write_outcome outcome)
{
	switch (outcome) {
	case KV_WRITE_COMMITTED:
		return 0;
	case KV_WRITE_NOT_APPLIED:
		return status_exit_code(KV_NOT_FOUND);
	case KV_WRITE_EXPIRED:
		break;
	}
	return status_exit_code(KV_IN_DOUBT);
}

int cmd_outcome(struct ctl *ctl)
{
	static const struct output_column columns[] = {{"KEY", "key", 0},
						       {"OUTCOME", "outcome", COLUMN_RAW},
						       {"VERSION", "version", 0},
						       {"NUMBER", "number", COLUMN_RIGHT}};
	const char *text = ctl->operands[0];
	CLEANUP(free_ptr) uint8_t *key = xmalloc(strlen(text) + 1);
	size_t key_size;
	struct kv_write_id id;
	if (!kv_write_id_parse(text, &id, key, &key_size))
		return ctl_usage(
			ctl, "\"%.100s\" is not a request ID; use the ID printed by the write that was in doubt",
			text);
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	struct kv_options options = KV_OPTIONS_INIT;
	options.bucket = ctl->args.bucket;
	options.timeout_ms = ctl_timeout_ms(ctl);
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct kv_error err;
	enum kv_write_outcome outcome;
	if (kv_outcome_text(ctl->client, &options, text, &outcome, &item, &err) != KV_OK)
		return ctl_fail(ctl, text, &err);
	json_t *row = json_object();
	int64_t number;
	json_set_text(row, "id", text);
	if (key_size > 0) /* a transaction has no one key or version */
		json_set_bytes(row, "key", slice_of(key, key_size));
	json_set_text(row, "outcome", kv_write_outcome_name(outcome));
	if (outcome == KV_WRITE_COMMITTED && item.version.hlc != 0)
		json_set_version(row, "version", item.version);
	if (outcome == KV_WRITE_COMMITTED && kv_item_number(&item, &number))
		json_set_wide_signed(row, "number", number);
	output_one(ctl->args.output, columns, ARRAY_SIZE(columns), row);
	return outcome_exit_code(outcome);
}
