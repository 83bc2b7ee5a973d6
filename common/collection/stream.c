/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/stream.h"

#include <inttypes.h>

#include "base/decimal.h"
#include "collection/stream_control.h"
#include "resp/resp_failure.h"
#include "resp/resp_reply.h"
#include "resp/resp_text.h"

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

static bool is_entry(const struct coll_item *item)
{
	if (item->value.size == 0)
		return item->member.size == STREAM_ID_SIZE;
	struct stream_id id = stream_id_of(item->member);
	struct coll_iter it = coll_iter_of(VALUE_LIST, item->value);
	bool has_pairs = it.left > 0 && it.left % 2 == 0;
	for (struct coll_item word; coll_iter_next(&it, &word);)
		continue;
	return (id.ms != 0 || id.seq != 0) && has_pairs && !it.in.failed && it.in.rest.size == 0;
}

const char *stream_item_flaw(const struct coll_item *item, const struct coll_item *previous)
{
	struct stream_control control;
	if (stream_is_control(item->member))
		return stream_control_decode(item, &control) ? NULL : "the state of a consumer group is malformed";
	struct coll_item entry = *item;
	stream_take_trailer(&entry, NULL);
	return is_entry(&entry) && (!previous || stream_has_fields(*previous))
		       ? NULL
		       : "an entry of the stream needs an ID above 0-0, and fields with a value each";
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

#define UNBALANCED_ERROR(name, id)                                                                                 \
	"Unbalanced '" name "' list of streams: for each stream key an ID or '" id "' must be specified."

bool stream_is_read(struct slice name) { return resp_is(name, "xread") || resp_is(name, "xreadgroup"); }

/** Reads the option at the argument *AT, and steps over it. */
static const char *parse_read_option(uint32_t argc, const struct slice *argv, uint32_t *at, struct stream_read *r)
{
	bool takes_group = resp_is(argv[0], "xreadgroup");
	struct slice name = argv[(*at)++];
	if (*at < argc && resp_is(name, "block")) {
		if (!decimal_parse(argv[(*at)++], &r->block_ms))
			return "timeout is not an integer or out of range";
		return r->block_ms < 0 ? "timeout is negative" : NULL;
	}
	if (*at < argc && resp_is(name, "count"))
		return decimal_parse(argv[(*at)++], &r->count) ? NULL : REASON_INTEGER;
	if (*at + 1 < argc && resp_is(name, "group")) {
		r->group = argv + *at;
		*at += 2;
		return takes_group ? NULL
				   : "The GROUP option is only supported by XREADGROUP. You called XREAD instead.";
	}
	if (!resp_is(name, "noack"))
		return REASON_SYNTAX;
	r->noack = true;
	return takes_group ? NULL : "The NOACK option is only supported by XREADGROUP. You called XREAD instead.";
}

const char *stream_read_parse(uint32_t argc, const struct slice *argv, struct stream_read *ret)
{
	enum { OTHER_WORDS = 4, GROUP_WORDS = 2, NUMBER_SIZE = sizeof "-9223372036854775808" };
	uint32_t at = 1;
	*ret = (struct stream_read){.block_ms = -1};
	while (at < argc && !resp_is(argv[at], "streams")) {
		const char *error = parse_read_option(argc, argv, &at, ret);
		if (error)
			return error;
	}
	if (++at >= argc)
		return REASON_SYNTAX;
	if ((argc - at) % 2 != 0)
		return resp_is(argv[0], "xread") ? UNBALANCED_ERROR("xread", "$")
						 : UNBALANCED_ERROR("xreadgroup", ">");
	if (resp_is(argv[0], "xreadgroup") && !ret->group)
		return "Missing GROUP option for XREADGROUP";
	ret->key_count = (argc - at) / 2;
	ret->argc = argc - at + OTHER_WORDS + (ret->group ? GROUP_WORDS : 0);
	ret->argv = xmalloc(ret->argc * sizeof *argv + 2 * (size_t)NUMBER_SIZE);
	char *key_count = (char *)(ret->argv + ret->argc), *count = key_count + NUMBER_SIZE;
	snprintf(key_count, NUMBER_SIZE, "%u", ret->key_count);
	snprintf(count, NUMBER_SIZE, "%" PRId64, ret->count);
	ret->argv[0] = slice_str(!ret->group ? "xfollow" : ret->key_count > 1 ? "xdeliver" : "xdeliverone");
	ret->argv[1] = slice_str(key_count);
	memcpy(ret->argv + 2, argv + at, (argc - at) * sizeof *argv);
	if (ret->group)
		memcpy(ret->argv + 2 + (argc - at), ret->group, GROUP_WORDS * sizeof *argv);
	ret->argv[ret->argc - 2] = slice_str(count);
	ret->argv[ret->argc - 1] = slice_str(!ret->group ? XREAD_ONCE : ret->noack ? "noack" : "ack");
	return NULL;
}
