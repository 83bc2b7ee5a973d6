/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/stream.h"

#include <inttypes.h>

#include "base/decimal.h"
#include "base/resp_reply.h"
#include "base/resp_text.h"

static bool parse_part(const uint8_t *at, const uint8_t *end, uint64_t *ret)
{
	*ret = 0;
	at += at < end && *at == '+';
	for (const uint8_t *digit = at; digit < end; digit++) {
		if (*digit < '0' || *digit > '9' || __builtin_mul_overflow(*ret, 10, ret) ||
		    __builtin_add_overflow(*ret, *digit - '0', ret))
			return false;
	}
	return at < end;
}

bool stream_id_parse(struct slice text, uint64_t seq, struct stream_id *ret)
{
	*ret = (struct stream_id){.seq = seq};
	if (text.size == 0)
		return false;
	const uint8_t *dash = memchr(text.data, '-', text.size), *end = text.data + text.size;
	return parse_part(text.data, dash ? dash : end, &ret->ms) &&
	       (!dash || parse_part(dash + 1, end, &ret->seq));
}

struct slice stream_id_format(struct stream_id id, char text[STREAM_ID_TEXT_SIZE])
{
	snprintf(text, STREAM_ID_TEXT_SIZE, "%" PRIu64 "-%" PRIu64, id.ms, id.seq);
	return slice_str(text);
}

struct stream_id stream_id_of(struct slice member)
{
	if (member.size != STREAM_ID_SIZE)
		return (struct stream_id){0};
	return (struct stream_id){__builtin_bswap64(load_le64(member.data)),
				  __builtin_bswap64(load_le64(member.data + sizeof(uint64_t)))};
}

struct slice stream_id_member(struct stream_id id, uint8_t bytes[STREAM_ID_SIZE])
{
	store_le64(bytes, __builtin_bswap64(id.ms));
	store_le64(bytes + sizeof id.ms, __builtin_bswap64(id.seq));
	return slice_of(bytes, STREAM_ID_SIZE);
}

bool stream_item_is_valid(const struct coll_item *item, bool is_last)
{
	if (item->value.size == 0)
		return is_last && item->member.size == STREAM_ID_SIZE;
	struct stream_id id = stream_id_of(item->member);
	struct coll_iter it = coll_iter_of(VALUE_LIST, item->value);
	bool has_pairs = it.left > 0 && it.left % 2 == 0;
	for (struct coll_item word; coll_iter_next(&it, &word);)
		continue;
	return (id.ms != 0 || id.seq != 0) && has_pairs && !it.in.failed && it.in.rest.size == 0;
}

bool stream_reply_entry(struct buf *out, const struct coll_item *item)
{
	char text[STREAM_ID_TEXT_SIZE];
	struct coll_iter it = coll_iter_of(VALUE_LIST, item->value);
	resp_reply_array(out, 2);
	resp_reply_bulk(out, stream_id_format(stream_id_of(item->member), text));
	resp_reply_array(out, it.left);
	for (struct coll_item word; coll_iter_next(&it, &word);)
		resp_reply_bulk(out, word.member);
	return !it.in.failed && item->member.size == STREAM_ID_SIZE;
}

/** WORDS are the option and the LEFT words after it. */
static const char *parse_read_option(const struct slice *words, uint32_t left, struct slice *count,
				     int64_t *block_ms)
{
	int64_t number;
	if (left > 0 && resp_is(words[0], "block")) {
		if (!decimal_parse(words[1], block_ms))
			return "ERR timeout is not an integer or out of range";
		return *block_ms < 0 ? "ERR timeout is negative" : NULL;
	}
	if (left > 0 && resp_is(words[0], "count")) {
		*count = words[1];
		return decimal_parse(*count, &number) ? NULL : RESP_INTEGER_ERROR;
	}
	if (left > 1 && resp_is(words[0], "group"))
		return "ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead.";
	if (resp_is(words[0], "noack"))
		return "ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead.";
	return RESP_SYNTAX_ERROR;
}

const char *stream_read_parse(uint32_t argc, const struct slice *argv, struct stream_read *ret)
{
	enum { OTHER_WORDS = 4, NUMBER_SIZE = sizeof "4294967295" };
	struct slice count = slice_str("0");
	uint32_t at = 1;
	*ret = (struct stream_read){.block_ms = -1};
	for (; at < argc && !resp_is(argv[at], "streams"); at += 2) {
		const char *error = parse_read_option(argv + at, argc - at - 1, &count, &ret->block_ms);
		if (error)
			return error;
	}
	if (++at >= argc)
		return RESP_SYNTAX_ERROR;
	if ((argc - at) % 2 != 0)
		return "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified.";
	ret->key_count = (argc - at) / 2;
	ret->argc = argc - at + OTHER_WORDS;
	ret->argv = xmalloc(ret->argc * sizeof *argv + NUMBER_SIZE);
	char *number = (char *)(ret->argv + ret->argc);
	snprintf(number, NUMBER_SIZE, "%u", ret->key_count);
	ret->argv[0] = slice_str("xfollow");
	ret->argv[1] = slice_str(number);
	memcpy(ret->argv + 2, argv + at, (argc - at) * sizeof *argv);
	ret->argv[ret->argc - 2] = count;
	ret->argv[ret->argc - 1] = slice_str(XREAD_ONCE);
	return NULL;
}
