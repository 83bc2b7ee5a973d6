/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ctl/write.h"

#include <errno.h>

#include "cli/ctl/receipt.h"
#include "cli/ctl/trace.h"
#include "cli/text/interrupt.h"
#include "cli/text/json.h"

enum { VALUE_SIZE_MAX = 16 << 20 };

/* ---- The value ---- */

/** Reads the file (NULL: standard input) as a whole, up to just above the largest value. */
static bool read_file(struct ctl *ctl, const char *path, struct buf *ret)
{
	FILE *file = path ? fopen(path, "rbe") : stdin;
	if (!file) {
		ctl_say(ctl, "%s: %s", path, strerror(errno));
		return false;
	}
	size_t got;
	do {
		uint8_t *at = buf_extend(ret, 64 << 10);
		got = fread(at, 1, 64 << 10, file);
		ret->size -= (64 << 10) - got;
	} while (got > 0 && ret->size <= VALUE_SIZE_MAX);
	bool good = !ferror(file);
	if (!good)
		ctl_say(ctl, "%s: %s", path ? path : "standard input", strerror(errno));
	if (path)
		fclose(file);
	return good;
}

bool write_value(struct ctl *ctl, int index, struct buf *bytes, struct slice *ret_value, int *ret_exit_code)
{
	bool has_operand = ctl->operand_count > index;
	if (ctl->args.value && (has_operand || ctl->args.file)) {
		*ret_exit_code = ctl_usage(ctl, "the value is given twice; with --value, give no other");
		return false;
	}
	if (ctl->args.value) {
		*ret_value = slice_str(ctl->args.value);
		return true;
	}
	if (has_operand == (ctl->args.file != NULL)) {
		*ret_exit_code = ctl_usage(
			ctl,
			has_operand
				? "the value is given twice, with --file and on the command line; use only one"
				: "missing value; give it as an argument, as - for standard input, or with --file");
		return false;
	}
	const char *text = has_operand ? ctl->operands[index] : NULL;
	bool from_stream = !text || strcmp(text, "-") == 0;
	if (from_stream && !ctl->args.file && !ctl_may_read_stdin(ctl)) {
		*ret_exit_code = 2;
		return false;
	}
	if (from_stream && !read_file(ctl, ctl->args.file, bytes)) {
		*ret_exit_code = 1;
		return false;
	}
	if (bytes->size > VALUE_SIZE_MAX) {
		ctl_say(ctl, "the value is larger than %d bytes, the maximum that any cluster accepts",
			VALUE_SIZE_MAX);
		*ret_exit_code = status_exit_code(KV_TOO_LARGE);
		return false;
	}
	*ret_value = from_stream ? buf_slice(bytes) : slice_str(text);
	return true;
}

/* ---- The result ---- */

const struct output_column write_columns[3] = {
	{"KEY", "key", 0}, {"STATUS", "status", 0}, {"VERSION", "version", COLUMN_RAW}};

void json_set_version(json_t *row, const char *name, struct kv_version version)
{
	char text[KV_VERSION_TEXT_SIZE];
	kv_version_format(version, text);
	json_set_text(row, name, text);
}

void json_set_result(json_t *row, const char *name, int64_t number)
{
	if (strcmp(name, "size") == 0)
		json_set_number(row, name, (uint64_t)number);
	else
		json_set_wide_signed(row, name, number);
}

static bool is_absent(struct kv_version version) { return version.hlc == 0 && version.id == 0; }

static void append_id(struct buf *out, const struct kv_write_id *id, struct slice key)
{
	size_t room = KV_WRITE_TEXT_SIZE(key.size);
	CLEANUP(free_ptr) char *text = xmalloc(room);
	kv_write_id_format(id, ctl_slice(key), text, room);
	buf_append_str(out, text);
}

static void set_id(json_t *row, const struct kv_write_id *id, struct slice key)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	append_id(&text, id, key);
	json_set_text(row, "id", buf_cstr(&text));
}

/** What is there, where a condition does not hold. */
static void set_present(json_t *row, const struct kv_item *item)
{
	if (kv_item_refusal(item) == KV_REFUSAL_UNKNOWN) {
		json_set(row, "present", json_null());
		return;
	}
	json_set_bool(row, "present", !is_absent(item->version));
	if (is_absent(item->version))
		return;
	json_set_version(row, "present_version", item->version);
	if (item->value.data)
		json_set_value(row, "present_value", "present_type", kv_item_type(item), ctl_bytes(item->value));
	else if (kv_item_type(item) != KV_TYPE_STRING)
		json_set_text(row, "present_type", kv_type_name(kv_item_type(item)));
}

json_t *write_row(struct ctl *ctl, struct slice key, const char *number, const struct kv_error *err,
		  const struct kv_item *item)
{
	json_t *row = json_object();
	int64_t value;
	json_set_bytes(row, "key", key);
	json_set_text(row, "status", kv_status_name(err->status));
	if (err->status == KV_OK)
		json_set_version(row, "version", item->version);
	if (err->status == KV_OK && number && kv_item_number(item, &value))
		json_set_result(row, number, value);
	if (err->status == KV_CONDITION_FAILED)
		set_present(row, item);
	if (err->in_doubt)
		json_set_bool(row, "in_doubt", true);
	if (write_is_held(item))
		json_set_bool(row, "held", true);
	if (ctl->strong_write && err->write.client)
		set_id(row, &err->write, key);
	else if (ctl->args.receipt && item->write.client)
		set_id(row, &item->write, key);
	receipt_set(ctl, row, item->receipt);
	trace_set(ctl, row, kv_item_timeline(item));
	return row;
}

void write_say_receipt(struct ctl *ctl, const char *key, const struct kv_item *item)
{
	CLEANUP(buf_release) struct buf id = BUF_INIT;
	receipt_say(ctl, item->receipt);
	if (!ctl->args.receipt || !item->write.client)
		return;
	append_id(&id, &item->write, slice_str(key));
	ctl_say(ctl, "request ID %s", buf_cstr(&id));
}

void write_say_held(const struct ctl *ctl, uint64_t count)
{
	if (count > 0)
		ctl_say(ctl, "%llu write%s held on one node's disk, until that node reaches a quorum",
			(unsigned long long)count, count == 1 ? " is" : "s are");
}

void write_warn_of_choices(const struct ctl *ctl, const struct kv_item *item)
{
	const struct args *args = &ctl->args;
	/* ctl_write_options has warned of what is strong in every bucket. */
	if (!item->receipt || item->receipt->achieved != KV_LEVEL_STRONG || ctl->always_strong)
		return;
	static const enum flag choices[] = {FLAG_CONSISTENCY, FLAG_ACKS, FLAG_NO_SYNC};
	for (size_t i = 0; i < ARRAY_SIZE(choices); i++) {
		if (args_typed(args, choices[i]))
			ctl_say(ctl,
				"warning: --%s had no effect: the bucket made this write strong; see kvctl bucket ls",
				flag_info(choices[i])->name);
	}
}

int write_fail(const struct ctl *ctl, const char *key, const struct kv_error *err, const struct kv_item *item)
{
	char version[KV_VERSION_TEXT_SIZE];
	int code = ctl_fail(ctl, *key ? key : NULL, err);
	if (err->status == KV_CONDITION_FAILED && !is_absent(item->version)) {
		kv_version_format(item->version, version);
		ctl_say(ctl, "%s: the current version is %s", key, version);
	} else if (kv_item_refusal(item) == KV_REFUSAL_UNKNOWN && *key) {
		ctl_say(ctl, "%s: the current version is unknown; kvctl get -c strong shows it", key);
	}
	if (ctl->strong_write && err->write.client) {
		CLEANUP(buf_release) struct buf id = BUF_INIT;
		append_id(&id, &err->write, slice_str(key));
		if (ctl->args.bucket)
			buf_printf(&id, " --bucket %u", ctl->args.bucket);
		ctl_say(ctl, "%s%sto find out whether the write was applied, run kvctl outcome %s", key,
			*key ? ": " : "", buf_cstr(&id));
	}
	return code;
}

/** The columns with a number: instead of the version in the raw text. */
static void show_row(const struct ctl *ctl, const char *number, json_t *row)
{
	const struct output_column with_number[] = {
		{"KEY", "key", 0},
		{"STATUS", "status", 0},
		{strcmp(number ? number : "", "size") == 0 ? "SIZE" : "VALUE", number, COLUMN_RAW | COLUMN_RIGHT},
		{"VERSION", "version", 0}};
	if (number)
		output_one(ctl->args.output, with_number, ARRAY_SIZE(with_number), row);
	else
		output_one(ctl->args.output, write_columns, ARRAY_SIZE(write_columns), row);
}

int write_finish(struct ctl *ctl, const char *key, const char *number, const struct kv_error *err,
		 const struct kv_item *item)
{
	bool document = ctl->args.output == OUTPUT_JSON || ctl->args.output == OUTPUT_JSONL;
	if (err->status == KV_OK || document)
		show_row(ctl, number, write_row(ctl, slice_str(key), number, err, item));
	if (!document) {
		write_say_receipt(ctl, key, item);
		trace_say(ctl, kv_item_timeline(item));
	}
	write_say_held(ctl, !document && !ctl->args.receipt && write_is_held(item));
	write_warn_of_choices(ctl, item);
	return err->status == KV_OK ? 0 : write_fail(ctl, key, err, item);
}

void write_begin_once(void) { interrupt_defer(); }

int write_end_once(const struct ctl *ctl, const struct kv_error *err, int code)
{
	bool is_shown = output_is_complete(), is_interrupted = interrupt_pending();
	if (err->status == KV_OK && (is_interrupted || !is_shown))
		ctl_say(ctl, "the write was applied; do not repeat it");
	return is_interrupted ? INTERRUPT_EXIT_CODE : code;
}
