/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/lanes.h"

void lanes_init(struct lanes *l, uint64_t client)
{
	KV_ASSERT(client != 0);
	*l = (struct lanes){.client = client, .next = LANES_KEYED};
}

void lanes_release(struct lanes *l)
{
	free(l->free);
	*l = (struct lanes){0};
}

static uint64_t bit_of(uint64_t index) { return UINT64_C(1) << (index % 64); }

static uint64_t take_lane(struct lanes *l, uint64_t key_hash)
{
	uint64_t index = key_hash % LANES_KEYED;
	if (l->taken[index / 64] & bit_of(index))
		return l->free_count > 0 ? l->free[--l->free_count] : l->next++;
	l->taken[index / 64] |= bit_of(index);
	return l->keyed + index;
}

/* The old lanes of writes that are under way become spare ones when those end. */
static void renew_keyed(struct lanes *l)
{
	l->keyed = l->next;
	l->next += LANES_KEYED;
	l->lost = 0;
	memset(l->taken, 0, sizeof l->taken);
}

struct request_id lanes_take(struct lanes *l, uint64_t key_hash)
{
	uint64_t lane = take_lane(l, key_hash);
	/* A sum that wraps to 0 would mean "no name"; no client lives long enough to meet it twice. */
	uint64_t client = l->client + lane ? l->client + lane : l->client + l->next++;
	return (struct request_id){.client = client, .seq = REQUEST_LANE | REQUEST_LANE_SETTLED | ++l->seq};
}

struct lane lanes_enter(struct lanes *l, uint64_t key_hash, uint64_t secret)
{
	if (secret == 0)
		return (struct lane){.plain = lanes_take(l, key_hash)};
	return (struct lane){{secret, REQUEST_LANE | REQUEST_LANE_SETTLED | ++l->seq}, .secret = true};
}

void lane_name(const struct lane *lane, uint64_t owner, struct msg_request *m)
{
	if (lane_is_held(lane))
		m->rid = request_id_make(lane->plain, owner,
					 m->level == LEVEL_STRONG && m->hold == HOLD_NONE ? REQUEST_STRONG
											  : REQUEST_WEAK);
}

void lanes_leave(struct lanes *l, struct lane *lane, bool in_doubt)
{
	if (lane_is_held(lane) && !lane->secret)
		lanes_end(l, lane->plain, in_doubt);
	*lane = (struct lane){0};
}

void lanes_end(struct lanes *l, struct request_id rid, bool in_doubt)
{
	KV_ASSERT(rid.seq & REQUEST_LANE);
	uint64_t index = rid.client - l->client - l->keyed;
	if (index < LANES_KEYED) {
		KV_ASSERT(l->taken[index / 64] & bit_of(index));
		if (!in_doubt)
			l->taken[index / 64] &= ~bit_of(index);
		else if (++l->lost == LANES_LOST_MAX)
			renew_keyed(l);
		return;
	}
	if (in_doubt)
		return;
	if (l->free_count == l->free_capacity) {
		l->free_capacity = MAX(l->free_capacity * 2, (size_t)16);
		l->free = xrealloc(l->free, l->free_capacity * sizeof l->free[0]);
	}
	l->free[l->free_count++] = rid.client - l->client;
}
