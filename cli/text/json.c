/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/json.h"

#include "base/base64.h"
#include "base/buf.h"
#include "base/jsonw.h"
#include "base/utf8.h"
#include "cli/text/collection_text.h"
#include "cli/text/json_text.h"
#include "cli/text/text.h"

void json_release(json_t **json) { json_decref(*json); }

enum kv_status json_parse(struct slice text, json_t **ret, json_error_t *ret_why)
{
	if (text.size >= JSON_VALUES_MAX && json_text_count(text) > JSON_VALUES_MAX)
		return KV_TOO_LARGE;
	size_t flags = JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL | JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL;
	*ret = json_loadb(text.size > 0 ? (const char *)text.data : "", text.size, flags, ret_why);
	return *ret ? KV_OK : KV_INVALID;
}

void json_set(json_t *object, const char *name, json_t *value)
{
	KV_ASSERT(value != NULL);
	int failed = json_object_set_new(object, name, value);
	KV_ASSERT(failed == 0);
}

void json_set_bytes(json_t *object, const char *name, struct slice bytes)
{
	if (utf8_is_valid(bytes)) {
		json_set(object, name,
			 json_stringn_nocheck(bytes.data ? (const char *)bytes.data : "", bytes.size));
		return;
	}
	CLEANUP(buf_release) struct buf text = BUF_INIT, field = BUF_INIT;
	buf_printf(&field, "%s_b64", name);
	base64_encode(&text, bytes);
	json_set(object, buf_cstr(&field), json_stringn_nocheck((const char *)text.data, text.size));
}

void json_set_value(json_t *object, const char *name, const char *type_name, enum kv_type type, struct slice value)
{
	if (type == KV_TYPE_STRING) {
		json_set_bytes(object, name, value);
		return;
	}
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	json_set_text(object, type_name, kv_type_name(type));
	if (value.size == 0) {
		json_set_bool(object, "too_large", true);
		return;
	}
	collection_text_write((enum value_type)type, value, &text);
	json_set(object, name,
		 json_loadb((const char *)text.data, text.size, JSON_ALLOW_NUL | JSON_DECODE_ANY, NULL));
}

void json_set_text(json_t *object, const char *name, const char *text)
{
	json_set_bytes(object, name, slice_str(text));
}

/** Takes DIGITS over. */
static void set_digits(json_t *object, const char *name, json_t *digits)
{
	CLEANUP(buf_release) struct buf field = BUF_INIT;
	buf_printf(&field, "%s" JSONW_DIGITS_SUFFIX, name);
	json_set(object, buf_cstr(&field), digits);
}

void json_set_number(json_t *object, const char *name, uint64_t number)
{
	if (number > JSONW_EXACT_MAX)
		json_set_wide(object, name, number);
	else
		json_set(object, name, json_integer((json_int_t)number));
}

void json_set_wide(json_t *object, const char *name, uint64_t number)
{
	/* JSON numbers of 64 bits without sign are not portable. */
	json_set(object, name, json_integer((json_int_t)MIN(number, (uint64_t)INT64_MAX)));
	set_digits(object, name, json_sprintf("%llu", (unsigned long long)number));
}

void json_set_wide_signed(json_t *object, const char *name, int64_t number)
{
	json_set(object, name, json_integer(number));
	set_digits(object, name, json_sprintf("%lld", (long long)number));
}

void json_set_bool(json_t *object, const char *name, bool value) { json_set(object, name, json_boolean(value)); }
