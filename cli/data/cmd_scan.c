/* SPDX-License-Identifier: Apache-2.0 */
/* scan: lists or counts the keys of a range. */
#include "base/base64.h"
#include "cli/ctl/output.h"
#include "cli/ctl/write.h"
#include "cli/data/commands.h"
#include "cli/data/scan_options.h"
#include "cli/text/json.h"

enum { TABLE_ROWS = 1000, PAGE_ITEMS_MAX = 1000 };

static json_t *entry_row(const struct ctl *ctl, const struct kv_entry *entry, const struct kv_scan *scan)
{
	enum kv_type type = kv_scan_type(scan);
	json_t *row = json_object();
	json_set_bytes(row, "key", ctl_bytes(entry->key));
	if (!ctl->args.keys_only && !entry->tombstone)
		json_set_value(row, "value", "type", type, ctl_bytes(entry->value));
	else if (!entry->tombstone)
		json_set_text(row, "type", kv_type_name(type));
	if (ctl->args.keys_only && !entry->tombstone && kv_scan_size(scan) != KV_SIZE_UNKNOWN)
		json_set_number(row, "size", kv_scan_size(scan));
	json_set_version(row, "version", entry->version);
	if (entry->expires_ms)
		json_set_number(row, "expires_ms", entry->expires_ms);
	json_set_number(row, "partition", entry->partition);
	if (ctl->args.raw) {
		json_set_version(row, "copy", entry->copy);
		json_set_bool(row, "tombstone", entry->tombstone);
		json_set_bool(row, "weak", entry->weak);
		json_set_bool(row, "strong", entry->strong);
	}
	return row;
}

static void begin_scan_output(const struct ctl *ctl, struct output *out)
{
	static const struct output_column with_values[] = {
		{"KEY", "key", COLUMN_RAW}, {"VERSION", "version", 0}, {"VALUE", "value", COLUMN_RAW}};
	static const struct output_column keys[] = {{"KEY", "key", COLUMN_RAW},
						    {"VERSION", "version", 0},
						    {"TYPE", "type", 0},
						    {"SIZE", "size", COLUMN_RIGHT}};
	static const struct output_column raw[] = {{"KEY", "key", COLUMN_RAW},    {"VERSION", "version", 0},
						   {"COPY", "copy", 0},           {"DELETED", "tombstone", 0},
						   {"WEAK", "weak", 0},           {"STRONG", "strong", 0},
						   {"VALUE", "value", COLUMN_RAW}};
	if (ctl->args.raw)
		output_begin(out, ctl->args.output, raw, ARRAY_SIZE(raw));
	else if (ctl->args.keys_only)
		output_begin(out, ctl->args.output, keys, ARRAY_SIZE(keys));
	else
		output_begin(out, ctl->args.output, with_values, ARRAY_SIZE(with_values));
}

/** KV_OK: it stopped at the limit. */
static enum kv_status list_entries(const struct ctl *ctl, struct kv_scan *scan, struct kv_error *err)
{
	/* A person sees that there is more. A program that reads the table would take a part for the whole. */
	uint64_t limit = ctl->args.output == OUTPUT_TABLE && output_is_terminal() ? TABLE_ROWS : UINT64_MAX;
	enum kv_status status = KV_OK;
	struct output out;
	limit = ctl->args.limit ? ctl->args.limit : limit;
	begin_scan_output(ctl, &out);
	for (uint64_t count = 0; count < limit && !output_has_failed(); count++) {
		struct kv_entry entry;
		status = kv_scan_next(scan, &entry, err);
		if (status != KV_OK)
			break;
		output_add(&out, entry_row(ctl, &entry, scan));
	}
	output_end(&out);
	return status;
}

/** The same. After an error it prints no number, because a script would take it for the count. */
static enum kv_status count_entries(const struct ctl *ctl, struct kv_scan *scan, struct kv_error *err)
{
	static const struct output_column column = {"COUNT", "count", COLUMN_RAW};
	uint64_t count = 0, limit = ctl->args.limit ? ctl->args.limit : UINT64_MAX;
	enum kv_status status = KV_OK;
	struct kv_entry entry;
	while (count < limit && (status = kv_scan_next(scan, &entry, err)) == KV_OK)
		count++;
	if (status != KV_OK && status != KV_NOT_FOUND)
		return status;
	json_t *row = json_object();
	json_set_number(row, "count", count);
	output_one(ctl->args.output == OUTPUT_TABLE ? OUTPUT_RAW : ctl->args.output, &column, 1, row);
	return status;
}

/** Without an index, order costs a pass over the store before the first key. Only the flags of a range ask for that. */
static enum kv_scan_order order_of(const struct args *args)
{
	if (args->reverse)
		return KV_SCAN_DESCENDING;
	return (args->from || args->to) && !args->count_only ? KV_SCAN_ASCENDING : KV_SCAN_ANY_ORDER;
}

static int run_scan(const struct ctl *ctl, struct kv_scan *scan)
{
	CLEANUP(buf_release) struct buf cursor = BUF_INIT;
	struct kv_error err;
	bool counts = ctl->args.count_only;
	enum kv_status status = counts ? count_entries(ctl, scan, &err) : list_entries(ctl, scan, &err);
	if (status != KV_OK && status != KV_NOT_FOUND)
		return ctl_fail(ctl, NULL, &err);
	if (!output_is_complete()) /* a cursor would skip the rows that were lost */
		return 0;
	if (kv_scan_no_index(scan) && !counts && !ctl->args.cursor && order_of(&ctl->args) == KV_SCAN_ANY_ORDER)
		ctl_say(ctl, "the keys are not sorted (--from '' sorts them): %s", kv_scan_no_index(scan));
	if (status == KV_OK)
		base64_encode(&cursor, ctl_bytes(kv_scan_cursor(scan)));
	if (cursor.size > 0)
		ctl_say(ctl, "there may be more entries; continue with --cursor %s", buf_cstr(&cursor));
	return 0;
}

int cmd_scan(struct ctl *ctl)
{
	const struct args *args = &ctl->args;
	CLEANUP(buf_release) struct buf cursor = BUF_INIT;
	if (args->cursor && !base64_decode(&cursor, slice_str(args->cursor)))
		return ctl_usage(ctl, "--cursor needs a cursor printed by an earlier scan");
	if (ctl->operand_count > 0 && args_given(args, FLAG_PREFIX))
		return ctl_usage(ctl, "the prefix is given twice; use either the argument or --prefix");
	if (args->from && args->to && *args->to && strcmp(args->from, args->to) > 0)
		return ctl_usage(ctl, "--from is above --to; --from is the lower bound, also with --reverse");
	struct kv_scan_options options;
	int code = scan_options_from_flags(ctl, /* prefer_strong= */ args->level == KV_LEVEL_STRONG, &options);
	if (code != 0)
		return code;
	if (options.level == KV_LEVEL_EVENTUAL && !args_given(args, FLAG_CONSISTENCY))
		options.level = KV_LEVEL_DEFAULT; /* the bucket's */
	options.cursor = ctl_slice(buf_slice(&cursor));
	options.prefix = kv_slice_str(ctl->operand_count > 0 ? ctl->operands[0] : args->prefix);
	options.from = kv_slice_str(args->from ? args->from : "");
	options.to = kv_slice_str(args->to ? args->to : "");
	options.order = order_of(args);
	options.keys_only = args->keys_only || args->count_only;
	options.page_items = (uint32_t)MIN(args->limit, (uint64_t)PAGE_ITEMS_MAX);
	struct kv_scan *scan;
	struct kv_error err;
	if (kv_scan_open(ctl->client, &options, &scan, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	code = run_scan(ctl, scan);
	kv_scan_close(scan);
	return code;
}
