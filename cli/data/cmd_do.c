/* SPDX-License-Identifier: Apache-2.0 */
/* do: any command on a collection. */
#include "base/clock.h"
#include "base/jsonw.h"
#include "cli/ctl/receipt.h"
#include "cli/ctl/trace.h"
#include "cli/ctl/write.h"
#include "cli/data/commands.h"
#include "cli/text/interrupt.h"
#include "cli/text/json.h"
#include "cli/text/text.h"
#include "collection/blocking.h"
#include "collection/json.h"

enum { DEPTH_MAX = 8 };

/** Writes the element at *POSITION, with all that it contains. */
static void write_element(struct jsonw *w, struct kv_slice reply, size_t *position, unsigned depth)
{
	struct kv_reply element = {0};
	if (depth == DEPTH_MAX || !kv_reply_next(reply, position, &element))
		*position = reply.size;
	if (element.kind == KV_REPLY_NULL) {
		jsonw_null(w, NULL);
	} else if (element.kind == KV_REPLY_INTEGER) {
		jsonw_i64(w, NULL, element.number);
	} else if (element.kind == KV_REPLY_STRING) {
		coll_json_write_bytes(w, NULL, ctl_bytes(element.bytes));
	} else {
		jsonw_array(w, NULL);
		for (int64_t i = 0; i < element.number && *position < reply.size; i++)
			write_element(w, reply, position, depth + 1);
		jsonw_array_end(w);
	}
}

static json_t *reply_json(struct kv_slice reply)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	size_t position = 0;
	write_element(&JSONW_INIT(&text), reply, &position, /* depth= */ 0);
	return json_loadb((const char *)text.data, text.size, JSON_ALLOW_NUL | JSON_DECODE_ANY, NULL);
}

/** A copy of REPLY in which each integer is a string. */
static json_t *with_digits(json_t *reply)
{
	if (json_is_integer(reply))
		return json_sprintf("%lld", (long long)json_integer_value(reply));
	if (!json_is_array(reply))
		return json_incref(reply);

	json_t *copy = json_array();
	for (size_t i = 0; i < json_array_size(reply); i++)
		json_array_append_new(copy, with_digits(json_array_get(reply, i)));
	return copy;
}

/** An integer, such as that of HINCRBY, has 64 bits. */
static void set_reply(json_t *row, struct kv_slice bytes)
{
	json_t *reply = reply_json(bytes);
	json_set(row, "reply", reply);

	CLEANUP(json_release) json_t *exact = with_digits(reply);
	if (!json_equal(reply, exact))
		json_set(row, "reply" JSONW_DIGITS_SUFFIX, json_incref(exact));
}

/** A string alone is printed as `get` prints it. */
static void print_reply(struct kv_slice reply, const struct kv_reply *first)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	struct kv_reply element;
	if (first->kind == KV_REPLY_STRING) {
		output_bytes(ctl_bytes(first->bytes));
		if (output_is_terminal())
			putchar('\n');
		return;
	}
	for (size_t position = 0; kv_reply_next(reply, &position, &element);) {
		if (element.kind == KV_REPLY_INTEGER)
			buf_printf(&text, "%lld", (long long)element.number);
		text_escape(&text, ctl_bytes(element.bytes));
		if (element.kind != KV_REPLY_ARRAY)
			buf_append_u8(&text, '\n');
	}
	if (text.size > 0)
		output_bytes(buf_slice(&text));
}

/** KEY is empty for a transaction. Returns the exit code. */
static int report(struct ctl *ctl, const char *key, const struct kv_error *err, const struct kv_item *item)
{
	struct kv_reply first;
	bool found = err->status == KV_OK && kv_reply_next(item->value, &(size_t){0}, &first) &&
		     first.kind != KV_REPLY_NULL;
	if (ctl->args.output != OUTPUT_RAW) {
		json_t *row = write_row(ctl, slice_str(key), NULL, err, item);
		if (!*key)
			json_object_del(row, "key");
		if (item->version.hlc == 0)
			json_object_del(row, "version");
		if (err->status == KV_OK)
			set_reply(row, item->value);
		output_one(ctl->args.output, NULL, 0, row);
	} else {
		if (found)
			print_reply(item->value, &first);
		write_say_receipt(ctl, key, item);
		trace_say(ctl, kv_item_timeline(item));
	}
	if (err->status != KV_OK)
		return write_fail(ctl, key, err, item);
	return found ? 0 : status_exit_code(KV_NOT_FOUND);
}

/** A blocking command waits a second at a time, because Ctrl-C must not cut off the reply with its item. */
static void run(struct ctl *ctl, const struct kv_options *options, const struct coll_blocking *blocking,
		struct kv_slice *words, struct kv_item *item, struct kv_error *err)
{
	CLEANUP(buf_release) struct buf seconds = BUF_INIT;
	size_t count = (size_t)ctl->operand_count, at = blocking && blocking->timeout_first ? 1 : count - 1;
	uint64_t timeout_us = 0;
	bool waits = blocking && coll_blocking_timeout(ctl_bytes(words[at]), &timeout_us);
	usec_t now_us = clock_mono_us(), until_us = now_us + timeout_us;
	struct kv_reply first;
	do {
		buf_clear(&seconds);
		buf_printf(&seconds, "%ue-6", (unsigned)MIN(until_us - now_us + 1, (usec_t)USEC_PER_SEC));
		if (waits)
			words[at] = ctl_slice(buf_slice(&seconds));
		kv_item_release(item);
		(void)kv_command(ctl->client, options, words, count, item, err);
		now_us = clock_mono_us();
	} while (now_us < until_us && !interrupt_pending() && err->status == KV_OK &&
		 kv_reply_next(item->value, &(size_t){0}, &first) && first.kind == KV_REPLY_NULL);
}

int cmd_do(struct ctl *ctl)
{
	const char *name = strcasecmp(ctl->operands[0], "xread") == 0        ? "xfollow"
			   : strcasecmp(ctl->operands[0], "xreadgroup") == 0 ? "xdeliver"
									     : ctl->operands[0];
	const struct coll_blocking *blocking = coll_blocking_find(slice_str(name));
	const struct coll_command *command = coll_command_find(slice_str(blocking ? blocking->attempt : name));
	if (!command)
		return ctl_usage(
			ctl,
			"\"%.40s\" is not a command on a hash, set, sorted set, list, stream or bitmap; for whole keys, use 'kvctl get', 'del' or 'expire'",
			ctl->operands[0]);
	bool writes = command->flags & COLL_WRITES;
	if ((!writes || command->keys != COLL_ONE) &&
	    (args_typed(&ctl->args, FLAG_TTL) || args_typed(&ctl->args, FLAG_FENCE)))
		return ctl_usage(ctl, "--ttl and --fence apply only to commands that write one key");
	struct kv_options options = ctl_options(ctl);
	if (writes && !ctl_write_options(ctl, /* strong_only= */ true, &options))
		return 2;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	CLEANUP(free_ptr) struct kv_slice *words = xcalloc((size_t)ctl->operand_count, sizeof *words);
	for (int i = 0; i < ctl->operand_count; i++)
		words[i] = kv_slice_str(ctl->operands[i]);
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct kv_error err;
	if (writes)
		write_begin_once();
	run(ctl, &options, blocking, words, &item, &err);
	int key = (int)coll_key_position(command, 0);
	int code = report(ctl, command->keys == COLL_ONE && key < ctl->operand_count ? ctl->operands[key] : "",
			  &err, &item);
	if (code == status_exit_code(KV_NOT_FOUND))
		err.status = KV_NOT_FOUND; /* nothing was applied */
	return writes ? write_end_once(ctl, &err, code) : code;
}
