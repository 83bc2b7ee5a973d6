/* SPDX-License-Identifier: Apache-2.0 */
/* get, put, del, mget, mput. */
#include <kv/watch.h>

#include "base/clock.h"
#include "cli/ctl/output.h"
#include "cli/ctl/receipt.h"
#include "cli/ctl/trace.h"
#include "cli/ctl/write.h"
#include "cli/data/commands.h"
#include "cli/data/key_batch.h"
#include "cli/data/redis_bucket.h"
#include "cli/text/collection_text.h"
#include "cli/text/interrupt.h"
#include "cli/text/json.h"
#include "cli/text/text.h"

/** What is known of a value read. */
static json_t *item_row(struct ctl *ctl, struct slice key, bool found, const struct kv_item *item)
{
	json_t *row = json_object();
	json_set_bytes(row, "key", key);
	json_set_bool(row, "found", found);
	if (found) {
		json_set_value(row, "value", "type", kv_item_type(item), ctl_bytes(item->value));
		json_set_version(row, "version", item->version);
		if (item->expires_ms)
			json_set_number(row, "expires_ms", item->expires_ms);
	}
	if (ctl->args.level == KV_LEVEL_BOUNDED)
		json_set_number(row, "staleness_ms", item->staleness_ms);
	receipt_set(ctl, row, item->receipt);
	trace_set(ctl, row, kv_item_timeline(item));
	return row;
}

/** Waits a second at a time, because in a shell Ctrl-C only sets a flag. Returns KV_CLOSED for Ctrl-C. */
static enum kv_status get_newer(struct ctl *ctl, const struct kv_options *options, struct kv_item *ret_item,
				struct kv_error *err)
{
	enum { SLICE_MS = 1000 };
	const struct args *args = &ctl->args;
	for (usec_t began_us = clock_mono_us(); !interrupt_pending();) {
		uint64_t spent_ms = (clock_mono_us() - began_us) / USEC_PER_MSEC;
		uint64_t left_ms = args->within_ms ? args->within_ms - MIN(spent_ms, args->within_ms) : UINT64_MAX;
		enum kv_status status =
			kv_get_newer(ctl->client, options, kv_slice_str(ctl->operands[0]), args->newer_than,
				     (uint32_t)MIN(left_ms, (uint64_t)SLICE_MS), ret_item, err);
		if (status == KV_DEADLINE && left_ms <= SLICE_MS)
			snprintf(err->message, sizeof err->message, "no change within %s",
				 args->texts[FLAG_WITHIN]);
		/* An outage is waited out, but not a cluster that was never reached. */
		bool goes_on = status == KV_DEADLINE || (status == KV_UNAVAILABLE && spent_ms >= SLICE_MS);
		if (!goes_on || left_ms <= SLICE_MS)
			return status;
	}
	return KV_CLOSED;
}

/** Returns the exit code for ITEM, which was found. */
static int check_whole(const struct ctl *ctl, const char *key, const struct kv_item *item)
{
	static const struct kv_error err = {
		.status = KV_TOO_LARGE,
		.message =
			"the collection is larger than limits.value_size; read it with kvctl do or kvctl export"};
	return kv_item_type(item) != KV_TYPE_STRING && item->value.size == 0 ? ctl_fail(ctl, key, &err) : 0;
}

static void print_value(const struct kv_item *item)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	bool is_string = kv_item_type(item) == KV_TYPE_STRING;
	if (!is_string)
		collection_text_describe((enum value_type)kv_item_type(item), ctl_bytes(item->value), &text);
	output_bytes(is_string ? ctl_bytes(item->value) : buf_slice(&text));
	if (output_is_terminal() || !is_string)
		putchar('\n');
}

int cmd_get(struct ctl *ctl)
{
	static const struct output_column columns[] = {{"KEY", "key", 0},
						       {"VALUE", "value", 0},
						       {"VERSION", "version", 0},
						       {"EXPIRES_MS", "expires_ms", COLUMN_RIGHT}};
	bool waits = args_given(&ctl->args, FLAG_NEWER_THAN);
	if (!waits && args_given(&ctl->args, FLAG_WITHIN))
		return ctl_usage(ctl, "--within needs --newer-than");
	if (waits && args_typed(&ctl->args, FLAG_CONSISTENCY) && ctl->args.level != KV_LEVEL_STRONG)
		return ctl_usage(ctl, "--newer-than always reads strongly; leave out -c");
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	const char *key = ctl->operands[0];
	struct kv_options options = ctl_options(ctl);
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct kv_error err = {0};
	enum kv_status status = waits ? get_newer(ctl, &options, &item, &err)
				      : kv_get(ctl->client, &options, kv_slice_str(key), &item, &err);
	if (waits && status == KV_CLOSED)
		return INTERRUPT_EXIT_CODE;
	bool document = ctl->args.output == OUTPUT_JSON || ctl->args.output == OUTPUT_JSONL;
	if (status == KV_OK && ctl->args.output == OUTPUT_RAW) {
		print_value(&item);
	} else if (status == KV_OK || (status == KV_NOT_FOUND && document)) {
		output_one(ctl->args.output, columns, ARRAY_SIZE(columns),
			   item_row(ctl, slice_str(key), status == KV_OK, &item));
	}
	if (!document) {
		receipt_say(ctl, item.receipt);
		trace_say(ctl, kv_item_timeline(&item));
	}
	int code = status == KV_OK ? check_whole(ctl, key, &item) : ctl_fail(ctl, key, &err);
	if (status == KV_NOT_FOUND)
		redis_bucket_hint(ctl, key);
	return code;
}

int cmd_put(struct ctl *ctl)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	struct slice value;
	int code;
	struct kv_options options;
	if (!write_value(ctl, 1, &bytes, &value, &code))
		return code;
	if (ctl->args.get || ctl->args.keep_ttl)
		return cmd_replace(ctl, &value);
	if (!ctl_write_options(ctl, /* strong_only= */ false, &options))
		return 2;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct kv_error err;
	(void)kv_put(ctl->client, &options, kv_slice_str(ctl->operands[0]), ctl_slice(value), &item, &err);
	return write_finish(ctl, ctl->operands[0], NULL, &err, &item);
}

/* ---- Several keys ------------------------------------------------------------------------------------------------- */

/** Runs VERB on the operands, which for a put are keys and values in turn. As key_batch_run. */
static struct kv_outcome *run_batch(const struct ctl *ctl, enum key_batch_verb verb,
				    const struct kv_options *options)
{
	size_t step = verb == KEY_BATCH_PUT ? 2 : 1, count = (size_t)ctl->operand_count / step;
	CLEANUP(free_ptr) struct kv_pair *pairs = xcalloc(count, sizeof *pairs);
	for (size_t i = 0; i < count; i++) {
		pairs[i].key = kv_slice_str(ctl->operands[i * step]);
		if (verb == KEY_BATCH_PUT)
			pairs[i].value = kv_slice_str(ctl->operands[i * step + 1]);
	}
	return key_batch_run(ctl, verb, options, pairs, count);
}

/** Tells the results of COUNT writes; keys are every STEP operands. */
static int finish_writes(struct ctl *ctl, const struct kv_outcome *outcomes, size_t count, size_t step)
{
	struct output out;
	int code = 0;
	uint64_t held = 0;
	output_begin(&out, ctl->args.output, write_columns, ARRAY_SIZE(write_columns));
	for (size_t i = 0; i < count; i++) {
		const char *key = ctl->operands[i * step];
		const struct kv_error *err = &outcomes[i].error;
		if (err->status == KV_OK || ctl->args.output != OUTPUT_RAW)
			output_add(&out, write_row(ctl, slice_str(key), NULL, err, &outcomes[i].item));
		if (err->status != KV_OK)
			code = ctl_worse(code, write_fail(ctl, key, err, &outcomes[i].item));
		held += write_is_held(&outcomes[i].item);
	}
	output_end(&out);
	write_say_held(ctl, held);
	write_warn_of_choices(ctl, &outcomes[0].item);
	return code;
}

int cmd_del(struct ctl *ctl)
{
	struct kv_options options;
	if (args_given(&ctl->args, FLAG_PREFIX))
		return cmd_del_prefix(ctl);
	if (ctl->operand_count == 0)
		return ctl_usage(ctl, "missing argument: give keys, or --prefix");
	if (ctl->args.get)
		return ctl->operand_count == 1 ? cmd_replace(ctl, NULL)
					       : ctl_usage(ctl, "--get takes only one key");
	if (!ctl_write_options(ctl, /* strong_only= */ false, &options))
		return 2;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	size_t count = (size_t)ctl->operand_count;
	struct kv_error err;
	if (count == 1) {
		CLEANUP(kv_item_release) struct kv_item item = {0};
		(void)kv_del(ctl->client, &options, kv_slice_str(ctl->operands[0]), &item, &err);
		return write_finish(ctl, ctl->operands[0], NULL, &err, &item);
	}
	CLEANUP(free_ptr) struct kv_outcome *outcomes = run_batch(ctl, KEY_BATCH_DELETE, &options);
	int code = finish_writes(ctl, outcomes, count, 1);
	kv_outcomes_release(outcomes, count);
	return code;
}

int cmd_mput(struct ctl *ctl)
{
	if (ctl->operand_count % 2 != 0)
		return ctl_usage(ctl, "key \"%s\" has no value", ctl->operands[ctl->operand_count - 1]);
	struct kv_options options;
	if (!ctl_write_options(ctl, /* strong_only= */ false, &options))
		return 2;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	size_t count = (size_t)ctl->operand_count / 2;
	CLEANUP(free_ptr) struct kv_outcome *outcomes = run_batch(ctl, KEY_BATCH_PUT, &options);
	int code = finish_writes(ctl, outcomes, count, 2);
	kv_outcomes_release(outcomes, count);
	return code;
}

static int show_items(struct ctl *ctl, const struct kv_outcome *outcomes)
{
	static const struct output_column columns[] = {{"KEY", "key", COLUMN_RAW},
						       {"STATUS", "status", 0},
						       {"VERSION", "version", 0},
						       {"VALUE", "value", COLUMN_RAW}}; /* last: never padded */
	struct output out;
	int code = 0;
	output_begin(&out, ctl->args.output, columns, ARRAY_SIZE(columns));
	for (int i = 0; i < ctl->operand_count; i++) {
		const struct kv_error *err = &outcomes[i].error;
		if (err->status == KV_OK)
			code = ctl_worse(code, check_whole(ctl, ctl->operands[i], &outcomes[i].item));
		if (err->status == KV_OK || ctl->args.output != OUTPUT_RAW) {
			json_t *row =
				item_row(ctl, slice_str(ctl->operands[i]), err->status == KV_OK, &outcomes[i].item);
			json_set_text(row, "status", kv_status_name(err->status));
			output_add(&out, row);
		}
		if (err->status != KV_OK)
			code = ctl_worse(code, ctl_fail(ctl, ctl->operands[i], err));
	}
	output_end(&out);
	return code;
}

int cmd_mget(struct ctl *ctl)
{
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	struct kv_options options = ctl_options(ctl);
	size_t count = (size_t)ctl->operand_count;
	CLEANUP(free_ptr) struct kv_outcome *outcomes = run_batch(ctl, KEY_BATCH_GET, &options);
	int code = show_items(ctl, outcomes);
	kv_outcomes_release(outcomes, count);
	return code;
}
