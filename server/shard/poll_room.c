/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/poll_room.h"

#include "server/sys/server_limits.h"

enum { REPLY_OVERHEAD = 96, ITEM_OVERHEAD = 64 };

_Static_assert(POLL_ROOM_FIRST + POLL_AGE_MAX * POLL_ROOM_STEP + VALUE_SIZE_MAX + 2 * SCAN_SIZE_MAX +
			       CONN_POLLS_MAX * POLL_SMALL_SIZE <
		       CONN_OUTPUT_MAX,
	       "the replies to polls alone never close a connection");

size_t poll_reply_size(const struct msg *reply)
{
	const struct msg_result *r = &reply->result;
	size_t size = REPLY_OVERHEAD + r->value.size + r->cursor.size;
	for (uint32_t i = 0; i < r->item_count; i++)
		size += ITEM_OVERHEAD + r->items[i].key.size + r->items[i].value.size;
	return size;
}

bool poll_room_on(const struct conn *c, size_t size, uint32_t age)
{
	if (size <= POLL_SMALL_SIZE || conn_unsent_size(c) + size <= CONN_OUTPUT_FAIR)
		return true;

	return conn_unsent_size(c) < POLL_ROOM_FIRST + MIN(age, POLL_AGE_MAX) * POLL_ROOM_STEP &&
	       budget_allows(conn_budget(c), BUDGET_REPLIES);
}

struct msg poll_refusal(struct conn *c, uint16_t opcode, uint64_t id, size_t size, uint32_t age, usec_t now_us)
{
	usec_t turn_us = MAX(c->poll_turn_us, now_us) + size * USEC_PER_SEC / POLL_RETRY_RATE;
	c->poll_turn_us = MIN(turn_us, now_us + POLL_RETRY_MAX_US);
	uint32_t turn_ms = (uint32_t)((c->poll_turn_us - now_us) / USEC_PER_MSEC) + 1;
	return (struct msg){
		.opcode = opcode,
		.reply = true,
		.id = id,
		.result = {.status = KV_AGAIN,
			   .retry_after_ms = MAX(turn_ms, 1u << MIN(age, POLL_BACKOFF_MAX)),
			   .message = slice_str("other responses fill the connection; send the request again")},
	};
}
