/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/json_text.h"

static bool is_space(uint8_t c) { return c == ' ' || c == '\t' || c == '\n' || c == '\r'; }

static struct slice after(struct slice text, size_t size)
{
	return size < text.size ? slice_of(text.data + size, text.size - size) : (struct slice){0};
}

struct slice json_text_trim(struct slice text)
{
	size_t at = 0;
	while (at < text.size && is_space(text.data[at]))
		at++;
	return after(text, at);
}

/** From AT in a string to its next quote, or else its last byte; or to the backslash that escapes that one. */
static size_t skip_plain(struct slice text, size_t at)
{
	const uint8_t *quote = memchr(text.data + at, '"', text.size - at);
	size_t end = quote ? (size_t)(quote - text.data) : text.size - 1, backslashes = 0;
	while (end - backslashes > at && text.data[end - backslashes - 1] == '\\')
		backslashes++;
	return end - backslashes % 2;
}

bool json_text_scan(struct json_text_scan *scan, struct slice text)
{
	while (scan->size < text.size) {
		if (scan->in_string && !scan->escaped)
			scan->size = skip_plain(text, scan->size);
		uint8_t c = text.data[scan->size];
		bool closes = c == '}' || c == ']';
		if (!scan->in_string && scan->depth == 0 && (closes || c == ',' || is_space(c)))
			return true;
		scan->size++;
		if (scan->in_string) {
			closes = c == '"' && !scan->escaped;
			scan->escaped = c == '\\' && !scan->escaped;
			scan->in_string = !closes;
		} else {
			scan->in_string = c == '"';
			scan->depth += c == '{' || c == '[';
			scan->depth -= closes;
		}
		if (closes && scan->depth == 0)
			return true;
	}
	return false;
}

/** The value with which TEXT begins, or as much of it as there is. */
static struct slice first_value(struct slice text)
{
	struct json_text_scan scan = {0};
	json_text_scan(&scan, text);
	return slice_of(text.data, scan.size);
}

bool json_text_next_member(struct slice *rest, struct slice *ret_name, struct slice *ret_value)
{
	struct slice text = json_text_trim(*rest);
	if (text.size == 0 || (text.data[0] != '{' && text.data[0] != ','))
		return false;
	text = json_text_trim(after(text, 1));
	struct slice name = first_value(text);
	text = json_text_trim(after(text, name.size));
	if (name.size < 2 || name.data[0] != '"' || text.size == 0 || text.data[0] != ':')
		return false;
	text = json_text_trim(after(text, 1));
	*ret_name = slice_of(name.data + 1, name.size - 2);
	*ret_value = first_value(text);
	*rest = after(text, ret_value->size);
	return true;
}

size_t json_text_count(struct slice text)
{
	size_t count = 1;
	while (text.size > 0) {
		uint8_t c = text.data[0];
		count += c == '{' || c == '[' || c == ',';
		text = after(text, c == '"' ? first_value(text).size : 1);
	}
	return count;
}

void json_text_compact(struct slice value, struct buf *out)
{
	while ((value = json_text_trim(value)).size > 0) {
		size_t size = value.data[0] == '"' ? first_value(value).size : 1;
		buf_append(out, value.data, size);
		value = after(value, size);
	}
}
