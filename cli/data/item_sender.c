/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/item_sender.h"

#include <kv/types.h>

#include "cli/ctl/rate_limit.h"
#include "cli/text/interrupt.h"
#include "collection/stream.h"

/** A score, or the ID of a stream's entry. */
struct number_text {
	char digits[sizeof "18446744073709551615-18446744073709551615"];
};

static const char *const names[VALUE_TYPE_COUNT][ITEM_REMOVE + 1] = {
	[VALUE_HASH] = {"HSET", NULL, "HDEL"},    [VALUE_SET] = {"SADD", NULL, "SREM"},
	[VALUE_ZSET] = {"ZADD", NULL, "ZREM"},    [VALUE_LIST] = {"RPUSH", "LPUSH", NULL},
	[VALUE_STREAM] = {"XLOAD", NULL, "XDEL"},
};

/** Writes one or two WORDS, which may point into TEXT, and returns how many. */
static size_t spell(const struct item_sender *s, enum item_action action, const struct coll_item *item,
		    struct number_text *text, struct kv_slice *words)
{
	enum value_type type = s->type;
	words[0] = ctl_slice(item->member);
	if (action == ITEM_REMOVE && type == VALUE_STREAM && !s->has_state) {
		struct stream_id id = stream_id_of(item->member);
		snprintf(text->digits, sizeof text->digits, "%llu-%llu", (unsigned long long)id.ms,
			 (unsigned long long)id.seq);
		words[0] = kv_slice_str(text->digits);
	} else if (action == ITEM_ADD && type == VALUE_ZSET) {
		snprintf(text->digits, sizeof text->digits, "%.17g", item->score);
		words[1] = words[0];
		words[0] = kv_slice_str(text->digits);
		return 2;
	} else if (action == ITEM_ADD && value_type_has_values(type)) {
		words[1] = ctl_slice(item->value);
		return 2;
	}
	return 1;
}

/** Sends the next items of IN as one command, and returns their number. */
static size_t send_command(struct item_sender *s, enum item_action action, struct reader *in, struct kv_error *err)
{
	CLEANUP(free_ptr)
	struct kv_slice *words = xmalloc((2 + 2 * (size_t)ITEM_SENDER_COMMAND_ITEMS) * sizeof *words);
	CLEANUP(free_ptr) struct number_text *texts = xmalloc(ITEM_SENDER_COMMAND_ITEMS * sizeof *texts);
	size_t count = 0, items = 0, size = in->rest.size;
	size_t size_max = s->refused_size ? s->refused_size / 2 : ITEM_SENDER_COMMAND_SIZE;
	words[count++] = kv_slice_str(action == ITEM_REMOVE && s->has_state ? "XUNLOAD" : names[s->type][action]);
	words[count++] = ctl_slice(s->key);
	for (struct reader next = *in; in->rest.size > 0 && items < ITEM_SENDER_COMMAND_ITEMS;
	     *in = next, items++) {
		const struct coll_item item = coll_read_item(&next, s->type);
		KV_ASSERT(!next.failed);
		if (items > 0 && size - next.rest.size > size_max)
			break;
		count += spell(s, action, &item, &texts[items], words + count);
	}
	s->options.if_present |=
		RATE_LIMIT_RETRY(err, kv_command(s->client, &s->options, words, count, NULL, err)) == KV_OK;
	return items;
}

enum kv_status item_sender_send(struct item_sender *s, enum item_action action, struct slice items,
				struct kv_error *err)
{
	KV_ASSERT(names[s->type][action]);
	*err = (struct kv_error){0};
	while (items.size > 0 && err->status == KV_OK) {
		struct reader in = reader_of(items);
		if (interrupt_pending()) {
			*err = (struct kv_error){.status = KV_CLOSED, .message = "interrupted; run this again"};
		} else if (send_command(s, action, &in, err) > 1 && err->status == KV_TOO_LARGE) {
			s->refused_size = items.size - in.rest.size;
			err->status = KV_OK;
		} else {
			items = in.rest;
		}
	}
	return err->status;
}
