/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/txn_document.h"

#include <strings.h>

#include "base/base64.h"
#include "cli/text/json.h"
#include "cli/text/json_text.h"
#include "cli/text/text.h"

#define BIT(field) (1u << (field))

enum field {
	FIELD_IF,
	FIELD_THEN,
	FIELD_BUCKET,
	FIELD_OP,
	FIELD_KEY,
	FIELD_KEY_B64,
	FIELD_VALUE,
	FIELD_VALUE_B64,
	FIELD_VERSION,
	FIELD_EXISTS,
	FIELD_BY,
	FIELD_TTL,
	FIELD_TTL_MS,
	FIELDS
};

static const char *const field_names[FIELDS] = {"if",        "then",    "bucket", "op", "key", "key_b64", "value",
						"value_b64", "version", "exists", "by", "ttl", "ttl_ms"};

enum {
	OF_KEY = BIT(FIELD_BUCKET) | BIT(FIELD_KEY) | BIT(FIELD_KEY_B64),
	OF_VALUE = BIT(FIELD_VALUE) | BIT(FIELD_VALUE_B64),
	OF_TEST = OF_VALUE | BIT(FIELD_VERSION) | BIT(FIELD_EXISTS),
	OF_TTL = BIT(FIELD_TTL) | BIT(FIELD_TTL_MS),
};

static const char *const verb_names[] = {"get", "put", "del", "incr", "append"};
static const unsigned verb_fields[ARRAY_SIZE(verb_names)] = {0, OF_VALUE | OF_TTL, 0, BIT(FIELD_BY), OF_VALUE};

const char *txn_verb_name(enum txn_verb verb)
{
	KV_ASSERT(verb < ARRAY_SIZE(verb_names));
	return verb_names[verb];
}

/** A value, and its text. */
struct txn_document_member {
	json_t *json; /* NULL: not given */
	struct slice text;
};

struct object {
	struct txn_document_member fields[FIELDS];
	unsigned given;
};

/** COUNT if NAME is none of NAMES. */
static size_t index_of(const char *name, const char *const *names, size_t count)
{
	size_t index = 0;
	while (index < count && (!names[index] || strcasecmp(name, names[index]) != 0))
		index++;
	return index;
}

static enum kv_status fail_field(const char *name, const char *const *names, struct error *err)
{
	CLEANUP(buf_release) struct buf list = BUF_INIT;
	const char *nearest = text_nearest(name, names, FIELDS);
	if (nearest)
		return error_set(err, KV_INVALID, "unknown field \"%.40s\"; did you mean \"%s\"?", name, nearest);
	for (size_t i = 0; i < FIELDS; i++) {
		if (names[i])
			buf_printf(&list, "%s%s", list.size > 0 ? ", " : "", names[i]);
	}
	return error_set(err, KV_INVALID, "unknown field \"%.40s\"; the fields here are %s", name, buf_cstr(&list));
}

static enum kv_status read_object(struct txn_document_member m, unsigned allowed, struct object *ret,
				  struct error *err)
{
	const char *names[FIELDS];
	*ret = (struct object){0};
	if (!json_is_object(m.json))
		return error_set(err, KV_INVALID, "expected an object in braces");
	for (size_t i = 0; i < FIELDS; i++)
		names[i] = allowed & BIT(i) ? field_names[i] : NULL;
	/* jansson keeps the members in the order of the text. */
	for (void *at = json_object_iter(m.json); at; at = json_object_iter_next(m.json, at)) {
		struct slice name, text;
		size_t field = index_of(json_object_iter_key(at), names, FIELDS);
		if (field == FIELDS)
			return fail_field(json_object_iter_key(at), names, err);
		if (ret->given & BIT(field))
			return error_set(err, KV_INVALID, "\"%s\" is given twice", names[field]);
		if (!json_text_next_member(&m.text, &name, &text))
			return error_set(err, KV_INVALID, "there are stray bytes between the fields");
		ret->fields[field] = (struct txn_document_member){json_object_iter_value(at), text};
		ret->given |= BIT(field);
	}
	return KV_OK;
}

/** A string's contents, or any other value as it was written, without white space. */
static void append_text(struct buf *out, struct txn_document_member m)
{
	if (json_is_string(m.json))
		buf_append(out, json_string_value(m.json), json_string_length(m.json));
	else
		json_text_compact(m.text, out);
}

/** The same as a C string in TEXT; empty if it has a NUL. */
static const char *word_of(struct txn_document_member m, struct buf *text)
{
	buf_clear(text);
	append_text(text, m);
	return strlen(buf_cstr(text)) == text->size ? buf_cstr(text) : "";
}

/** As word_of, without the ".0" that programs which count in floating point give to whole numbers. */
static const char *integer_of(struct txn_document_member m, struct buf *text)
{
	const char *word = word_of(m, text), *point = strchr(word, '.');
	if (!point || point[1 + strspn(point + 1, "0")] != '\0' || strlen(point) > strlen(".00"))
		return word; /* "1.000" may mean a thousand */
	text->size = (size_t)(point - word);
	return buf_cstr(text);
}

/** Reads FIELD, or its form in base64, which is the field after it. */
static enum kv_status read_bytes(const struct object *o, enum field field, struct buf *out, struct error *err)
{
	const char *name = field_names[field];
	struct txn_document_member plain = o->fields[field], encoded = o->fields[field + 1];
	if (plain.json && encoded.json)
		return error_set(err, KV_INVALID, "\"%s\" and \"%s_b64\" exclude each other", name, name);
	if (!plain.json && !encoded.json)
		return error_set(err, KV_INVALID, "\"%s\" is missing", name);
	if (json_is_null(plain.json))
		return error_set(err, KV_INVALID, "\"%s\" is null; write a string", name);
	if (plain.json)
		append_text(out, plain);
	else if (!json_is_string(encoded.json) ||
		 !base64_decode(out, slice_of(json_string_value(encoded.json), json_string_length(encoded.json))))
		return error_set(err, KV_INVALID, "\"%s_b64\" is not base64", name);
	return KV_OK;
}

static enum kv_status read_bucket(struct txn_document_member m, struct buf *out, struct error *err)
{
	if (m.json && ((!json_is_string(m.json) && !json_is_number(m.json)) || !*word_of(m, out)))
		return error_set(err, KV_INVALID, "\"bucket\" is not a bucket's name or number");
	return KV_OK;
}

static enum kv_status read_key(const struct object *o, struct txn_entry *e, struct error *err)
{
	const json_t *key = o->fields[FIELD_KEY].json;
	if (json_is_object(key) || json_is_array(key))
		return error_set(err, KV_INVALID, "\"key\" is not a string; write one entry for each key");
	enum kv_status status = read_bytes(o, FIELD_KEY, &e->key, err);
	if (status == KV_OK && e->key.size == 0)
		return error_set(err, KV_INVALID, "the key is empty");
	return status == KV_OK ? read_bucket(o->fields[FIELD_BUCKET], &e->bucket, err) : status;
}

static enum kv_status read_condition(struct txn_document_member m, struct txn_entry *e, struct error *err)
{
	CLEANUP(buf_release) struct buf word = BUF_INIT;
	struct object o;
	enum kv_status status = read_object(m, OF_KEY | OF_TEST, &o, err);
	if (status == KV_OK)
		status = read_key(&o, e, err);
	if (status != KV_OK)
		return status;
	if (__builtin_popcount(o.given & OF_TEST) != 1)
		return error_set(err, KV_INVALID,
				 "a condition has exactly one of \"value\", \"version\" and \"exists\"");
	if (o.given & OF_VALUE) {
		e->verb = TXN_IF_VALUE;
		return read_bytes(&o, FIELD_VALUE, &e->value, err);
	}
	if (o.given & BIT(FIELD_VERSION)) {
		e->verb = TXN_IF_VERSION;
		if (!kv_version_parse(word_of(o.fields[FIELD_VERSION], &word), &e->version))
			return error_set(err, KV_INVALID,
					 "\"%.40s\" is not a version as kvctl get -o json prints it",
					 buf_cstr(&word));
		return KV_OK;
	}
	const char *exists = word_of(o.fields[FIELD_EXISTS], &word);
	e->verb = strcasecmp(exists, "true") == 0 ? TXN_IF_PRESENT : TXN_IF_ABSENT;
	if (e->verb == TXN_IF_ABSENT && strcasecmp(exists, "false") != 0)
		return error_set(err, KV_INVALID, "\"exists\" is neither true nor false");
	return KV_OK;
}

static enum kv_status read_numbers(const struct object *o, struct txn_entry *e, struct error *err)
{
	CLEANUP(buf_release) struct buf word = BUF_INIT;
	struct txn_document_member by = o->fields[FIELD_BY], ttl = o->fields[FIELD_TTL],
				   ttl_ms = o->fields[FIELD_TTL_MS];
	e->by = 1;
	if (by.json && !text_int64(integer_of(by, &word), &e->by))
		return error_set(err, KV_INVALID, "\"by\" is %.40s, which is not a 64-bit integer",
				 buf_cstr(&word));
	if (ttl.json && ttl_ms.json)
		return error_set(err, KV_INVALID, "\"ttl\" and \"ttl_ms\" exclude each other");
	if (ttl.json && !json_is_null(ttl.json) &&
	    (!text_duration_ms(word_of(ttl, &word), &e->ttl_ms) || e->ttl_ms == 0))
		return error_set(err, KV_INVALID,
				 "\"ttl\" is %.40s; write a duration with its unit, like \"30s\" or \"7d\"",
				 buf_cstr(&word));
	if (ttl_ms.json && !json_is_null(ttl_ms.json) &&
	    !text_count(integer_of(ttl_ms, &word), 0, UINT64_MAX, &e->ttl_ms))
		return error_set(err, KV_INVALID,
				 "\"ttl_ms\" is %.40s, which is not a whole number of milliseconds",
				 buf_cstr(&word));
	return KV_OK;
}

static enum kv_status read_operation(struct txn_document_member m, struct txn_entry *e, struct error *err)
{
	CLEANUP(buf_release) struct buf word = BUF_INIT;
	struct object o;
	enum kv_status status = read_object(m, BIT(FIELD_OP) | OF_KEY | OF_VALUE | OF_TTL | BIT(FIELD_BY), &o, err);
	if (status != KV_OK)
		return status;
	if (!o.fields[FIELD_OP].json)
		return error_set(err, KV_INVALID, "\"op\" is missing; it is get, put, del, incr or append");
	size_t verb = index_of(word_of(o.fields[FIELD_OP], &word), verb_names, ARRAY_SIZE(verb_names));
	if (verb == ARRAY_SIZE(verb_names))
		return error_set(err, KV_INVALID, "unknown op \"%.40s\"; it is get, put, del, incr or append",
				 buf_cstr(&word));
	e->verb = (enum txn_verb)verb;
	unsigned stray = o.given & ~(BIT(FIELD_OP) | OF_KEY | verb_fields[verb]);
	if (stray)
		return error_set(err, KV_INVALID, "%s takes no \"%s\"%s", verb_names[verb],
				 field_names[__builtin_ctz(stray)],
				 verb == TXN_INCR ? "; the amount is \"by\"" : "");
	status = read_key(&o, e, err);
	if (status == KV_OK && (verb_fields[verb] & OF_VALUE))
		status = read_bytes(&o, FIELD_VALUE, &e->value, err);
	return status == KV_OK ? read_numbers(&o, e, err) : status;
}

/** Cuts the next element off REST, which begins at the bracket or comma before it. */
static struct slice next_element(struct slice *rest)
{
	struct json_text_scan scan = {0};
	struct slice text = json_text_trim(*rest);
	KV_ASSERT(text.size > 0);
	text = json_text_trim(slice_of(text.data + 1, text.size - 1));
	json_text_scan(&scan, text);
	*rest = slice_of(text.data + scan.size, text.size - scan.size);
	return slice_of(text.data, scan.size);
}

/** A single entry may stand without brackets. */
static enum kv_status read_list(struct txn_document *d, enum field field, struct txn_document_member list,
				struct slice bucket, struct error *err)
{
	bool is_array = json_is_array(list.json);
	size_t count = is_array ? json_array_size(list.json) : list.json != NULL;
	if (d->count + count > KV_TXN_LARGE_STEPS_MAX)
		return error_set(err, KV_TOO_LARGE, "a transaction may have at most %d conditions and operations",
				 KV_TXN_LARGE_STEPS_MAX);
	d->entries = xrealloc(d->entries, (d->count + count + 1) * sizeof *d->entries);
	for (size_t i = 0; i < count; i++) {
		struct txn_document_member m = is_array ? (struct txn_document_member){json_array_get(list.json, i),
										       next_element(&list.text)}
							: list;
		struct txn_entry *e = &d->entries[d->count++];
		struct error why;
		*e = (struct txn_entry){0};
		snprintf(e->place, sizeof e->place, "%.4s[%u]", field_names[field], (unsigned)i);
		enum kv_status status = field == FIELD_IF ? read_condition(m, e, &why) : read_operation(m, e, &why);
		if (status != KV_OK)
			return error_set(err, status, "%s: %.200s", e->place, why.message);
		if (e->bucket.size == 0)
			buf_append_slice(&e->bucket, bucket);
	}
	return KV_OK;
}

static enum kv_status fail_syntax(const json_error_t *why, struct error *err)
{
	const char *advice = "";
	if (json_error_code(why) == json_error_invalid_utf8)
		advice = "; name the file's encoding, like --encoding windows-1252";
	else if (json_error_code(why) == json_error_end_of_input_expected)
		advice = "; a file holds one transaction";
	else if (strstr(why->text, "near ']'") || strstr(why->text, "near '}'"))
		advice = "; JSON allows no comma before a closing bracket";
	else if (strstr(why->text, "near '/'") || strstr(why->text, "near '#'"))
		advice = "; JSON has no comments";
	else if (strstr(why->text, "near '''") || strstr(why->text, "near '\xE2\x80"))
		advice = "; JSON needs straight double quotes";
	return error_set(err, KV_INVALID, "line %d, column %d: not JSON: %.100s%s", why->line, why->column,
			 why->text, advice);
}

enum kv_status txn_document_parse(struct slice text, struct txn_document *document, struct error *err)
{
	CLEANUP(buf_release) struct buf bucket = BUF_INIT;
	json_error_t why;
	KV_ASSERT(document->count == 0);
	if (json_text_trim(text).size == 0)
		return error_set(err, KV_INVALID, "the document is empty");
	CLEANUP(json_release) json_t *root = NULL;
	enum kv_status status = json_parse(text, &root, &why);
	if (status == KV_TOO_LARGE)
		return error_set(
			err, KV_TOO_LARGE,
			"a transaction may have at most %d conditions and operations, and %u JSON values in all; write a large value as a string",
			KV_TXN_LARGE_STEPS_MAX, JSON_VALUES_MAX);
	if (status != KV_OK)
		return fail_syntax(&why, err);
	const struct txn_document_member whole = {root, json_text_trim(text)};
	struct object o = {.fields[FIELD_THEN] = whole};
	if (!json_is_array(root))
		status = read_object(whole, BIT(FIELD_IF) | BIT(FIELD_THEN) | BIT(FIELD_BUCKET), &o, err);
	if (status == KV_OK)
		status = read_bucket(o.fields[FIELD_BUCKET], &bucket, err);
	if (status == KV_OK)
		status = read_list(document, FIELD_IF, o.fields[FIELD_IF], buf_slice(&bucket), err);
	if (status == KV_OK)
		status = read_list(document, FIELD_THEN, o.fields[FIELD_THEN], buf_slice(&bucket), err);
	if (status == KV_OK && document->count == 0)
		return error_set(err, KV_INVALID, "the transaction is empty; give it an \"if\" or a \"then\"");
	return status;
}

void txn_document_release(struct txn_document *document)
{
	for (size_t i = 0; i < document->count; i++) {
		buf_release(&document->entries[i].bucket);
		buf_release(&document->entries[i].key);
		buf_release(&document->entries[i].value);
	}
	free(document->entries);
	*document = (struct txn_document){0};
}
