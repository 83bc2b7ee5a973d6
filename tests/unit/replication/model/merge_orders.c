/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/replication/model/merge_orders.h"

#include "base/decimal.h"

static int64_t number_in(struct slice text)
{
	int64_t number = 0;
	bool is_number = decimal_parse(text, &number);
	KV_ASSERT(is_number && number > 0);
	return number;
}

struct plain_key plain_key_of(const struct sides *s)
{
	const struct record rec = sides_record(s);
	if (record_hidden(&rec, hlc_from_ms(s->now_ms)))
		return (struct plain_key){0};

	struct plain_key key = {.expires_ms = rec.expires_ms};
	if (rec.type == VALUE_STRING) {
		key.items[0] = number_in(rec.value);
		return key;
	}

	struct coll_item item;
	for (struct coll_iter it = coll_iter_of(rec.type, rec.value); coll_iter_next(&it, &item);)
		key.items[plain_item_of(*item.member.data)] = rec.type == VALUE_SET ? 1 : number_in(item.value);
	return key;
}

bool plain_key_exists(const struct plain_key *key) { return key->items[0] || key->items[1] || key->items[2]; }

bool plain_key_same_value(const struct plain_key *a, const struct plain_key *b)
{
	return memcmp(a->items, b->items, sizeof a->items) == 0;
}

static struct plain_key key_at(struct plain_key key, uint64_t now_ms)
{
	return key.expires_ms != 0 && key.expires_ms <= now_ms ? (struct plain_key){0} : key;
}

/** Runs C, whose operand is one digit, as if it had SIGN. */
static struct plain_key run(struct plain_key key, const struct command *c, char sign)
{
	int64_t operand = *c->operand - '0';
	int64_t *item = &key.items[plain_item_of(c->field)];
	const struct plain_key put = {{operand}, c->expires_ms};

	switch (sign) {
	case '=':
		return put;
	case '?':
		return plain_key_exists(&key) ? key : put;
	case '^':
		return plain_key_exists(&key) ? put : key;
	case '>':
		*item = *item * 10 + operand;
		break;
	case '+':
		*item += operand;
		break;
	case ':':
		*item = operand;
		break;
	case '*':
		*item = 1;
		break;
	case '~':
		key.expires_ms = c->expires_ms;
		break;
	default:
		if (!c->field)
			return (struct plain_key){0};
		*item = 0;
	}
	return plain_key_exists(&key) ? key : (struct plain_key){0};
}

struct plain_key history_in_sequence(const struct history *h)
{
	struct plain_key key = h->start;
	for (uint32_t i = 0; i < h->count; i++)
		key = run(key, h->sent[i].command, h->sent[i].command->sign);
	return key;
}

/** True if the command at POSITION would erase one of the later commands in the bits AMONG. */
static bool erases_any(const struct history *h, uint32_t position, uint32_t among)
{
	const struct command *c = h->sent[position].command;
	for (uint32_t i = position + 1; i < h->count; i++) {
		bool overlaps = !c->field || c->field == h->sent[i].command->field;
		if ((among >> i & 1) && overlaps && strchr("=^-:*#", c->sign))
			return true;
	}
	return false;
}

/** The beginning of an order. */
struct prefix {
	struct plain_key key;
	uint64_t now_ms;
	uint32_t placed; /* bits */
};

static bool gives_result(const struct order_query *q, struct plain_key key)
{
	if (q->any_ttl && plain_key_same_value(&key, &q->result))
		return true;

	key = key_at(key, q->end_ms);
	return plain_key_same_value(&key, &q->result) && key.expires_ms == q->result.expires_ms;
}

static bool can_finish(const struct history *h, const struct order_query *q, const struct prefix *p);

static bool can_go_on_with(const struct history *h, const struct order_query *q, const struct prefix *p,
			   uint32_t position, char sign)
{
	const struct sent *s = &h->sent[position];
	if (erases_any(h, position, p->placed & q->guarded))
		return false;

	uint64_t now_ms = q->expires_anywhere ? p->now_ms : MAX(p->now_ms, s->at_ms);
	const struct plain_key key = run(key_at(p->key, now_ms), s->command, sign);
	return can_finish(h, q, &(struct prefix){key, now_ms, p->placed | 1u << position});
}

static bool can_finish(const struct history *h, const struct order_query *q, const struct prefix *p)
{
	if (p->placed == (1u << h->count) - 1)
		return gives_result(q, p->key);

	bool may_expire = q->expires_anywhere && p->key.expires_ms != 0 && p->key.expires_ms <= q->end_ms;
	if (may_expire && can_finish(h, q, &(struct prefix){.placed = p->placed}))
		return true;

	bool has_tried[SIDES] = {false};
	for (uint32_t i = 0; i < h->count; i++) {
		const struct sent *s = &h->sent[i];
		if ((p->placed >> i & 1) || has_tried[s->side])
			continue;
		has_tried[s->side] = true;

		if (can_go_on_with(h, q, p, i, s->command->sign))
			return true;
		if ((q->unconditional >> i & 1) && can_go_on_with(h, q, p, i, '='))
			return true;
		if ((q->optional >> i & 1) &&
		    can_finish(h, q, &(struct prefix){p->key, p->now_ms, p->placed | 1u << i}))
			return true;
	}
	return false;
}

bool history_has_order(const struct history *h, const struct order_query *query)
{
	return can_finish(h, query, &(struct prefix){.key = h->start});
}
