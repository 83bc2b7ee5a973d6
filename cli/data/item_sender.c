/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/item_sender.h"

#include <kv/types.h>

#include "base/clock.h"
#include "cli/ctl/rate_limit.h"
#include "cli/text/interrupt.h"
#include "collection/stream.h"

enum { ITEM_WORDS_MAX = 3 };

/** A score, a time, or the ID of a stream's entry. */
struct number_text {
	char digits[sizeof "18446744073709551615-18446744073709551615"];
};

static const char *const names[VALUE_TYPE_COUNT][ITEM_REMOVE + 1] = {
	[VALUE_HASH] = {"HSET", NULL, "HDEL"},    [VALUE_SET] = {"SADD", NULL, "SREM"},
	[VALUE_ZSET] = {"ZADD", NULL, "ZREM"},    [VALUE_LIST] = {"RPUSH", "LPUSH", NULL},
	[VALUE_STREAM] = {"XLOAD", NULL, "XDEL"},
};

bool item_sender_may_have_lapsed(const struct item_sender *s)
{
	return s->lasts_ms != 0 && s->lasts_ms <= clock_wall_us() / USEC_PER_MSEC + ITEM_SENDER_CLOCK_MS;
}

/** True if the next command would add a field that expires. Only then does it need HLOAD, which earlier releases lack. */
static bool adds_times(const struct item_sender *s, enum item_action action, struct reader in)
{
	for (size_t i = 0; s->type == VALUE_HASH && action == ITEM_ADD && i < ITEM_SENDER_COMMAND_ITEMS; i++) {
		if (in.rest.size > 0 && coll_read_item(&in, s->type).expires_ms != 0)
			return true;
	}
	return false;
}

/** Writes the WORDS of ITEM, which may point into TEXT, and returns how many. */
static size_t spell(const struct item_sender *s, enum item_action action, bool with_time,
		    const struct coll_item *item, struct number_text *text, struct kv_slice *words)
{
	enum value_type type = s->type;
	words[0] = ctl_slice(item->member);
	if (with_time) {
		snprintf(text->digits, sizeof text->digits, "%llu", (unsigned long long)item->expires_ms);
		words[1] = ctl_slice(item->value);
		words[2] = kv_slice_str(text->digits);
		return 3;
	}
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
	struct kv_slice *words = xmalloc((2 + ITEM_WORDS_MAX * (size_t)ITEM_SENDER_COMMAND_ITEMS) * sizeof *words);
	CLEANUP(free_ptr) struct number_text *texts = xmalloc(ITEM_SENDER_COMMAND_ITEMS * sizeof *texts);
	size_t count = 0, items = 0, size = in->rest.size;
	size_t size_max = s->refused_size ? s->refused_size / 2 : ITEM_SENDER_COMMAND_SIZE;
	const char *name = action == ITEM_REMOVE && s->has_state ? "XUNLOAD" : names[s->type][action];
	bool with_times = adds_times(s, action, *in);
	if (item_sender_may_have_lapsed(s))
		s->options.if_present = false;
	words[count++] = kv_slice_str(with_times ? "HLOAD" : name);
	words[count++] = ctl_slice(s->key);
	for (struct reader next = *in; in->rest.size > 0 && items < ITEM_SENDER_COMMAND_ITEMS;
	     *in = next, items++) {
		const struct coll_item item = coll_read_item(&next, s->type);
		KV_ASSERT(!next.failed);
		if (items > 0 && size - next.rest.size > size_max)
			break;
		count += spell(s, action, with_times, &item, &texts[items], words + count);
		if (action == ITEM_ADD)
			s->lasts_ms = MAX(s->lasts_ms, item.expires_ms != 0 ? item.expires_ms : UINT64_MAX);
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
