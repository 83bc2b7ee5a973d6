/* SPDX-License-Identifier: Apache-2.0 */
/* kvctl txn: runs the transaction in a JSON document. Entry N of the document is step N of the transaction. */
#include <errno.h>
#include <fcntl.h>
#include <kv/catalog.h>
#include <unistd.h>

#include "base/fd.h"
#include "base/utf8.h"
#include "cli/ctl/write.h"
#include "cli/data/commands.h"
#include "cli/data/txn_document.h"
#include "cli/text/json.h"
#include "cli/text/rows_input.h"
#include "cli/text/text.h"

enum { QUOTED_MAX = 200 }; /* bytes of a key or value in a message */

static enum kv_status read_document(struct ctl *ctl, int fd, struct txn_document *document, struct error *err)
{
	CLEANUP(spool_release) struct spool spool;
	CLEANUP(rows_input_release) struct rows_input input = {0};
	spool_init(&spool, fd);
	enum kv_status status = spool_rewind(&spool, err); /* one reading is enough */
	if (status == KV_OK)
		status = rows_input_open(&input, &spool, ctl->args.rows.encoding, err);
	if (status == KV_OK)
		status = rows_input_fill_to(&input, TXN_DOCUMENT_SIZE_MAX + 1, err);
	if (status == KV_OK && !input.at_end)
		return error_set(err, KV_TOO_LARGE, "the document is too large; a transaction holds at most %u MiB",
				 KV_TXN_LARGE_SIZE_MAX >> 20);
	return status == KV_OK ? txn_document_parse(rows_input_text(&input), document, err) : status;
}

/** Gives the exit code. */
static int load_document(struct ctl *ctl, struct txn_document *document)
{
	const char *path = ctl->operands[0];
	bool is_stdin = strcmp(path, "-") == 0;
	struct error err;
	if (is_stdin && !ctl_may_read_stdin(ctl))
		return 2;
	if ((path[0] == '{' || path[0] == '[') && access(path, F_OK) != 0) {
		if (txn_document_parse(slice_str(path), document, &err) == KV_OK)
			return 0;
		ctl_say(ctl, "%s", err.message);
		return status_exit_code(err.status);
	}
	int fd = is_stdin ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0) {
		ctl_say(ctl, "%s: %s", path, strerror(errno));
		return 1;
	}
	enum kv_status status = read_document(ctl, fd, document, &err);
	if (!is_stdin)
		close(fd);
	if (status == KV_OK)
		return 0;
	ctl_say(ctl, "%s: %s", is_stdin ? "standard input" : path, err.message);
	return status_exit_code(status == KV_CORRUPT ? KV_INVALID : status);
}

/** KNOWN maps the names that were found before to their numbers. Gives the exit code. */
static int find_bucket(struct ctl *ctl, struct txn_entry *e, json_t *known, uint32_t *ret_bucket)
{
	uint64_t number = ctl->args.bucket;
	struct kv_error err;
	if (e->bucket.size == 0 && number == 0)
		return ctl_usage(ctl,
				 "%s has no bucket; name one that has --strong-writes, with \"bucket\" or --bucket",
				 e->place);
	if (e->bucket.size == 0 || text_count(buf_cstr(&e->bucket), 0, UINT32_MAX, &number)) {
		*ret_bucket = (uint32_t)number;
		return 0;
	}
	const json_t *found = json_object_get(known, buf_cstr(&e->bucket));
	if (found) {
		*ret_bucket = (uint32_t)json_integer_value(found);
		return 0;
	}
	enum kv_status status =
		kv_bucket_find(ctl->client, buf_cstr(&e->bucket), ctl_timeout_ms(ctl), ret_bucket, &err);
	if (status == KV_OK)
		json_object_set_new(known, buf_cstr(&e->bucket), json_integer(*ret_bucket));
	if (status != KV_NOT_FOUND)
		return status == KV_OK ? 0 : ctl_fail(ctl, e->place, &err);
	ctl_say(ctl, "%s: there is no bucket \"%.64s\"; kvctl bucket ls lists them", e->place,
		buf_cstr(&e->bucket));
	return status_exit_code(KV_INVALID);
}

static size_t add_step(struct kv_txn *txn, uint32_t bucket, const struct txn_entry *e)
{
	struct kv_slice key = ctl_slice(buf_slice(&e->key)), value = ctl_slice(buf_slice(&e->value));
	switch (e->verb) {
	case TXN_GET:
		return kv_txn_get(txn, bucket, key);
	case TXN_PUT:
		return kv_txn_put(txn, bucket, key, value, e->ttl_ms);
	case TXN_DEL:
		return kv_txn_del(txn, bucket, key);
	case TXN_INCR:
		return kv_txn_add(txn, bucket, key, e->by);
	case TXN_APPEND:
		return kv_txn_append(txn, bucket, key, value);
	case TXN_IF_VERSION:
		return kv_txn_if_version(txn, bucket, key, e->version);
	case TXN_IF_VALUE:
		return kv_txn_if_value(txn, bucket, key, value);
	case TXN_IF_PRESENT:
		return kv_txn_if_present(txn, bucket, key);
	case TXN_IF_ABSENT:
		return kv_txn_if_absent(txn, bucket, key);
	}
	KV_UNREACHABLE("enum txn_verb");
}

/* ---- Results ---- */

static json_t *result_rows(const struct txn_document *document, const struct kv_item *item)
{
	json_t *rows = json_array();
	struct kv_txn_result r;
	for (size_t i = 0; i < document->count && kv_txn_result(item, i, &r); i++) {
		const struct txn_entry *e = &document->entries[i];
		if (e->verb >= TXN_IF_VERSION)
			continue;
		json_t *row = json_object();
		json_set_text(row, "op", txn_verb_name(e->verb));
		json_set_bytes(row, "key", buf_slice(&e->key));
		json_set_text(row, "status", kv_status_name(r.status));
		if (e->verb == TXN_INCR || e->verb == TXN_APPEND)
			json_set_result(row, e->verb == TXN_INCR ? "value" : "size", r.number);
		else if (e->verb == TXN_GET && r.status == KV_OK)
			json_set_value(row, "value", "type", kv_txn_result_type(item, i), ctl_bytes(r.value));
		if (r.status == KV_OK && (r.version.hlc != 0 || r.version.id != 0))
			json_set_version(row, "version", r.version);
		json_array_append_new(rows, row);
	}
	return rows;
}

static void show_table(const json_t *rows)
{
	static const struct output_column columns[] = {{"OP", "op", 0},
						       {"KEY", "key", 0},
						       {"STATUS", "status", 0},
						       {"VERSION", "version", 0},
						       {"SIZE", "size", COLUMN_RIGHT},
						       {"VALUE", "value", 0}};
	struct output out;
	output_begin(&out, OUTPUT_TABLE, columns, ARRAY_SIZE(columns));
	for (size_t i = 0; i < json_array_size(rows); i++)
		output_add(&out, json_incref(json_array_get(rows, i)));
	output_end(&out);
}

/** True if an earlier step of the failed transaction wrote the value, which therefore was never stored. */
static bool is_uncommitted(const struct kv_txn_result *found)
{
	return found->existed && found->version.hlc == 0 && found->version.id == 0;
}

static json_t *failure_row(const struct txn_entry *e, const struct kv_txn_result *found, enum kv_type type)
{
	json_t *row = json_object();
	json_set_text(row, "entry", e->place);
	json_set_bytes(row, "key", buf_slice(&e->key));
	json_set_bool(row, "present", found->existed);
	if (is_uncommitted(found))
		json_set_bool(row, "uncommitted", true);
	else if (found->existed)
		json_set_version(row, "present_version", found->version);
	if (found->existed)
		json_set_value(row, "present_value", "present_type", type, ctl_bytes(found->value));
	return row;
}

static void append_quoted(struct buf *out, struct slice bytes)
{
	buf_append_str(out, "\"");
	struct slice shown = slice_of(bytes.data, MIN(bytes.size, (size_t)QUOTED_MAX));
	bool is_text = utf8_is_valid(shown);
	for (size_t i = 0; i < shown.size; i++) {
		/* U+0080 to U+009F are control characters too. */
		bool is_control = shown.data[i] == 0xC2 && i + 1 < shown.size && shown.data[i + 1] < 0xA0;
		is_text &= shown.data[i] >= ' ' && shown.data[i] != 0x7F && !is_control;
	}
	(is_text ? text_escape : text_escape_all)(out, shown);
	buf_append_str(out, bytes.size > QUOTED_MAX ? "\"..." : "\"");
}

static void append_version(struct buf *out, struct kv_version version)
{
	char text[KV_VERSION_TEXT_SIZE];
	kv_version_format(version, text);
	buf_printf(out, "version %s", text);
}

static void say_failure(const struct ctl *ctl, const struct txn_entry *e, const struct kv_txn_result *found,
			enum kv_type type)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	append_quoted(&text, buf_slice(&e->key));
	if (e->verb == TXN_IF_VALUE) {
		buf_append_str(&text, " must have the value ");
		append_quoted(&text, buf_slice(&e->value));
	} else if (e->verb == TXN_IF_VERSION) {
		buf_append_str(&text, " must have ");
		append_version(&text, e->version);
	} else if (e->verb == TXN_INCR) {
		buf_printf(&text, " must be a 64-bit integer that can take %+lld", (long long)e->by);
	} else {
		buf_append_str(&text, e->verb == TXN_IF_ABSENT ? " must not exist" : " must exist");
	}
	if (is_uncommitted(found)) {
		buf_append_str(&text, ", but an earlier operation of this transaction left ");
		append_quoted(&text, ctl_bytes(found->value));
	} else if (!found->existed) {
		buf_append_str(&text, ", but it does not exist");
	} else if (type != KV_TYPE_STRING) {
		buf_printf(&text, ", but it is a %s at ", kv_type_name(type));
		append_version(&text, found->version);
	} else {
		buf_append_str(&text, ", but it is ");
		append_quoted(&text, ctl_bytes(found->value));
		buf_append_str(&text, " at ");
		append_version(&text, found->version);
	}
	ctl_say(ctl, "%s failed, and nothing was written: %s", e->place, buf_cstr(&text));
}

/** Reports how the transaction ended, and gives the exit code. */
static int report(struct ctl *ctl, const struct txn_document *document, const struct kv_error *err,
		  const struct kv_item *item)
{
	char id[KV_WRITE_TEXT_SIZE(0)];
	size_t failed = 0;
	struct kv_txn_result found;
	bool has_failed =
		kv_txn_failed(item, &failed) && failed < document->count && kv_txn_result(item, failed, &found);
	const struct kv_write_id *write = err->in_doubt ? &err->write : &item->write;
	CLEANUP(json_release) json_t *row = json_object();
	kv_write_id_format(write, kv_slice_of(NULL, 0), id, sizeof id);
	json_set_text(row, "status", kv_status_name(err->status));
	if (err->in_doubt)
		json_set_bool(row, "in_doubt", true);
	if (write->client)
		json_set_text(row, "id", id);
	if (has_failed)
		json_set(row, "failed",
			 failure_row(&document->entries[failed], &found, kv_txn_result_type(item, failed)));
	bool is_lost = err->status == KV_OK && kv_item_is_lost(item);
	if (err->status == KV_OK)
		json_set(row, "results", is_lost ? json_null() : result_rows(document, item));
	if (ctl->args.output != OUTPUT_TABLE)
		output_one(ctl->args.output, write_columns, ARRAY_SIZE(write_columns), json_incref(row));
	else if (json_array_size(json_object_get(row, "results")) > 0)
		show_table(json_object_get(row, "results"));
	if (is_lost)
		ctl_say(ctl,
			"the transaction was applied, but its results were lost with the response; do not repeat it");
	if (has_failed && err->status == KV_CONDITION_FAILED)
		say_failure(ctl, &document->entries[failed], &found, kv_txn_result_type(item, failed));
	else if (err->status != KV_OK)
		ctl_fail(ctl, NULL, err);
	if (err->in_doubt && write->client)
		ctl_say(ctl, "to find out whether the transaction was applied, run kvctl outcome %s", id);
	return ctl_exit_code(err);
}

/** Without --timeout, the command's default grows as the library's does. */
static uint32_t timeout_ms_for(const struct ctl *ctl, const struct txn_document *document)
{
	size_t size = 0;
	for (size_t i = 0; i < document->count; i++)
		size += document->entries[i].key.size + document->entries[i].value.size;
	size_t seconds = document->count / KV_TXN_STEPS_PER_SEC +
			 MIN(size, (size_t)KV_TXN_LARGE_SIZE_MAX) / KV_TXN_BYTES_PER_SEC;
	return ctl_timeout_ms(ctl) + (ctl->args.timeout_ms ? 0 : (uint32_t)seconds * 1000);
}

int cmd_txn(struct ctl *ctl)
{
	CLEANUP(txn_document_release) struct txn_document document = {0};
	int code = load_document(ctl, &document);
	if (code != 0)
		return code;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	CLEANUP(json_release) json_t *known = json_object();
	CLEANUP(free_ptr) uint32_t *buckets = xcalloc(document.count, sizeof *buckets);
	for (size_t i = 0; i < document.count && code == 0; i++)
		code = find_bucket(ctl, &document.entries[i], known, &buckets[i]);
	if (code != 0)
		return code;
	struct kv_txn *txn = kv_txn_new();
	for (size_t i = 0; i < document.count; i++)
		add_step(txn, buckets[i], &document.entries[i]);
	struct kv_options options = KV_OPTIONS_INIT;
	options.timeout_ms = timeout_ms_for(ctl, &document);
	options.session = ctl->session;
	options.traceparent = ctl->args.traceparent;
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct kv_error err;
	write_begin_once();
	(void)kv_txn_commit(ctl->client, &options, txn, &item, &err);
	kv_txn_free(txn);
	return write_end_once(ctl, &err, report(ctl, &document, &err, &item));
}
