/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/syntax/resp_parse.h"

#include "resp/resp_text.h"
#include "server/redis/syntax/resp_limits.h"

enum { LENGTH_LINE_MAX = 24 }; /* a type byte, a 64-bit integer and CRLF */

static enum resp_verdict refuse(struct resp_parser *p, const char *why)
{
	snprintf(p->why, sizeof p->why, "%s", why);
	return RESP_MALFORMED;
}

static enum resp_verdict refuse_beyond(struct resp_parser *p, const char *why, unsigned limit, const char *unit)
{
	snprintf(p->why, sizeof p->why, "%s; the limit is %u %s", why, limit, unit);
	return RESP_MALFORMED;
}

/** Reads a line like "$12\r\n" at *AT, whatever its first byte, and steps over it. */
static enum resp_verdict take_length(struct slice input, size_t *at, int64_t *ret)
{
	size_t end = *at + 1, end_max = *at + LENGTH_LINE_MAX;
	while (end < input.size && end < end_max && input.data[end] != '\r' && input.data[end] != '\n')
		end++;
	if (end == end_max || (end < input.size && input.data[end] == '\n'))
		return RESP_MALFORMED;
	if (end + 1 >= input.size)
		return RESP_INCOMPLETE;
	if (input.data[end + 1] != '\n' || !decimal_parse(slice_of(input.data + *at + 1, end - *at - 1), ret))
		return RESP_MALFORMED;
	*at = end + 2;
	return RESP_PARSED;
}

static enum resp_verdict parse_count(struct resp_parser *p, struct slice input, bool guest)
{
	int64_t count = 0;
	enum resp_verdict verdict = take_length(input, &p->size, &count);
	if (verdict == RESP_MALFORMED)
		return refuse(p, "invalid multibulk length");
	if (count > RESP_ARGS_MAX)
		return refuse_beyond(p, "invalid multibulk length", RESP_ARGS_MAX, "arguments");
	if (guest && count > RESP_GUEST_ARGS_MAX)
		return refuse(p, "unauthenticated multibulk length");
	p->count = (uint32_t)MAX(count, 0);
	return verdict;
}

static enum resp_verdict parse_bulk(struct resp_parser *p, struct slice input, bool guest)
{
	size_t at = p->size;
	if (at == input.size)
		return RESP_INCOMPLETE;
	if (input.data[at] != '$') {
		snprintf(p->why, sizeof p->why, "expected '$', got '%c'", input.data[at] ? input.data[at] : ' ');
		return RESP_MALFORMED;
	}
	int64_t length = 0;
	enum resp_verdict verdict = take_length(input, &at, &length);
	if (verdict == RESP_INCOMPLETE)
		return verdict;
	if (verdict == RESP_MALFORMED || length < 0)
		return refuse(p, "invalid bulk length");
	if (length > RESP_ARG_SIZE_MAX)
		return refuse_beyond(p, "invalid bulk length", RESP_ARG_SIZE_MAX >> 20, "MiB");
	if (guest && length > RESP_GUEST_ARG_SIZE_MAX)
		return refuse(p, "unauthenticated bulk length");
	size_t end = at + (size_t)length + 2;
	if (end > RESP_COMMAND_SIZE_MAX)
		return refuse_beyond(p, "too big request", RESP_COMMAND_SIZE_MAX >> 20, "MiB");
	p->expected_size = end;
	if (end > input.size)
		return RESP_INCOMPLETE;
	if (input.data[end - 2] != '\r' || input.data[end - 1] != '\n')
		return refuse(p, "expected CRLF after a bulk string");
	p->size = end;
	p->seen++;
	return RESP_PARSED;
}

static enum resp_verdict parse_array(struct resp_parser *p, struct slice input, bool guest)
{
	enum resp_verdict verdict = p->size == 0 ? parse_count(p, input, guest) : RESP_PARSED;
	while (verdict == RESP_PARSED && p->seen < p->count)
		verdict = parse_bulk(p, input, guest);
	return verdict;
}

static bool is_space(uint8_t byte) { return byte == ' ' || (byte >= '\t' && byte <= '\r'); }

/** -1 if BYTE is no hexadecimal digit. */
static int hex_digit(uint8_t byte)
{
	int lower = byte | 0x20;
	if (byte >= '0' && byte <= '9')
		return byte - '0';
	return lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

/** Reads one byte of a quoted word, which may be an escape sequence. LINE ends with a newline, which is not at *AT. */
static uint8_t take_quoted(struct slice line, size_t *at, uint8_t quote)
{
	const uint8_t *p = line.data + (*at)++;
	if (p[0] != '\\' || p[1] == '\n' || (quote == '\'' && p[1] != '\''))
		return p[0];
	if (p[1] == 'x' && hex_digit(p[2]) >= 0 && hex_digit(p[3]) >= 0) {
		*at += 3;
		return (uint8_t)(hex_digit(p[2]) * 16 + hex_digit(p[3]));
	}
	static const char letters[] = "nrtba", bytes[] = "\n\r\t\b\a";
	const char *letter = memchr(letters, p[1], sizeof letters - 1);
	(*at)++;
	return letter ? (uint8_t)bytes[letter - letters] : p[1];
}

/** Reads the word at *AT, and unquotes it into TO unless that is NULL. False if its quotes are unbalanced. */
static bool take_word(struct slice line, size_t *at, uint8_t *to, size_t *ret_size)
{
	size_t size = 0;
	uint8_t quote = 0;
	for (uint8_t byte; (byte = line.data[*at]) != '\n' && (quote || !is_space(byte));) {
		if (!quote && (byte == '"' || byte == '\'')) {
			quote = byte;
			(*at)++;
		} else if (quote && byte == quote) {
			quote = 0;
			if (!is_space(line.data[++*at]))
				return false;
		} else {
			byte = quote ? take_quoted(line, at, quote) : line.data[(*at)++];
			if (to)
				to[size] = byte;
			size++;
		}
	}
	*ret_size = size;
	return !quote;
}

static bool find_word(struct slice line, size_t *at)
{
	while (*at < line.size && is_space(line.data[*at]))
		(*at)++;
	return *at < line.size;
}

static bool starts_with(struct slice text, const char *prefix)
{
	return text.size >= strlen(prefix) && memcmp(text.data, prefix, strlen(prefix)) == 0;
}

/** A web page can make a browser send a request here, whose body would then run as commands. */
static bool is_http(struct slice line)
{
	static const char *const methods[] = {"GET ",     "HEAD ",  "POST ",  "PUT ",     "DELETE ",
					      "OPTIONS ", "PATCH ", "TRACE ", "CONNECT ", "PRI "};
	if (line.size >= 5 && resp_is(slice_of(line.data, 5), "host:"))
		return true;
	for (size_t i = 0; i < ARRAY_SIZE(methods); i++) {
		if (starts_with(line, methods[i])) {
			size_t skip = strlen(methods[i]);
			return memmem(line.data + skip, line.size - skip, " HTTP/", 6) != NULL;
		}
	}
	return false;
}

static enum resp_verdict parse_inline(struct resp_parser *p, struct slice input)
{
	uint8_t first = input.data[0];
	if ((first < ' ' && !is_space(first)) || first > '~')
		return refuse(p, "binary data instead of a command");
	size_t size = MIN(input.size, (size_t)RESP_INLINE_SIZE_MAX);
	const uint8_t *end = memchr(input.data + p->size, '\n', size - p->size);
	p->size = end ? (size_t)(end + 1 - input.data) : size;
	if (!end)
		return size == RESP_INLINE_SIZE_MAX
			       ? refuse_beyond(p, "too big inline request", RESP_INLINE_SIZE_MAX >> 10, "KiB")
			       : RESP_INCOMPLETE;
	struct slice line = slice_of(input.data, p->size);
	if (is_http(line))
		return refuse(p, "this port speaks the Redis protocol, not HTTP");
	for (size_t at = 0, word_size; find_word(line, &at); p->count++) {
		if (!take_word(line, &at, NULL, &word_size))
			return refuse(p, "unbalanced quotes in request");
	}
	return RESP_PARSED;
}

enum resp_verdict resp_parse(struct resp_parser *p, struct slice input, bool guest)
{
	KV_ASSERT(p->size <= input.size);
	if (input.size == 0)
		return RESP_INCOMPLETE;
	return input.data[0] == '*' ? parse_array(p, input, guest) : parse_inline(p, input);
}

static void split_array(const uint8_t *command, size_t size, uint32_t count, struct slice *ret_args)
{
	const uint8_t *at = command;
	while (*at++ != '\n')
		continue;
	for (uint32_t i = 0; i < count; i++) {
		size_t length = 0;
		while (*++at != '\r')
			length = length * 10 + (size_t)(*at - '0');
		ret_args[i] = slice_of(at + 2, length);
		at += length + 4;
	}
	KV_ASSERT(at == command + size);
}

void resp_split(uint8_t *command, size_t size, uint32_t count, struct slice *ret_args)
{
	if (command[0] == '*') {
		split_array(command, size, count, ret_args);
		return;
	}
	struct slice line = slice_of(command, size);
	size_t at = 0;
	for (uint32_t i = 0; i < count; i++) {
		bool found = find_word(line, &at);
		ret_args[i].data = command + at;
		found = found && take_word(line, &at, command + at, &ret_args[i].size);
		KV_ASSERT(found);
	}
}

/** Takes the short line at *AT that begins with MARK and has a number. */
static bool glance_number(struct slice input, size_t *at, uint8_t mark, size_t *ret)
{
	enum { DIGITS_MAX = 4 };
	if (*at >= input.size || input.data[*at] != mark)
		return false;
	++*at;
	size_t end = MIN(input.size, *at + DIGITS_MAX);
	for (*ret = 0; *at < end && input.data[*at] >= '0' && input.data[*at] <= '9'; ++*at)
		*ret = *ret * 10 + (size_t)(input.data[*at] - '0');
	*at += 2;
	return *at <= input.size;
}

static bool glance_argument(struct slice input, size_t *at, struct slice *ret)
{
	size_t size;
	if (!glance_number(input, at, '$', &size) || size > input.size - *at)
		return false;
	*ret = slice_of(input.data + *at, size);
	*at += size + 2;
	return true;
}

bool resp_glance(struct slice input, struct slice *ret_name, struct slice *ret_key)
{
	size_t at = 0, count;
	return glance_number(input, &at, '*', &count) && glance_argument(input, &at, ret_name) &&
	       glance_argument(input, &at, ret_key);
}
