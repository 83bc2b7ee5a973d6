/* SPDX-License-Identifier: Apache-2.0 */
#include "verify/serial_plan.h"

enum { LIST_APPENDS_MAX = 48, AMOUNT_MAX = 1000 };

static uint32_t below(struct serial_plan *p, uint32_t bound) { return (uint32_t)rng_below(&p->rng, bound); }
static bool percent(struct serial_plan *p, uint32_t pct) { return below(p, 100) < pct; }

void serial_plan_init(struct serial_plan *p, struct serial_history *h, uint64_t seed, const struct serial_mix *mix)
{
	KV_ASSERT(mix->account_count >= 2 && mix->account_count <= SERIAL_ACCOUNTS_MAX);
	KV_ASSERT(mix->list_count >= 1 && mix->list_count <= SERIAL_LISTS_MAX);
	*p = (struct serial_plan){.mix = *mix, .key_count = mix->account_count + mix->list_count};
	rng_init(&p->rng, seed);
	for (uint32_t i = 0; i < p->key_count; i++)
		p->slots[i].key = i;
	serial_init(h, mix->account_count);
}

static struct serial_slot *any_list(struct serial_plan *p)
{
	return &p->slots[p->mix.account_count + below(p, p->mix.list_count)];
}

static void add_append(struct serial_history *h, struct serial_slot *list)
{
	list->appends++;
	serial_add(h, SERIAL_APPEND, list->key);
}

static void add_transfer(struct serial_plan *p, struct serial_history *h, bool by_puts)
{
	uint32_t count = p->mix.account_count, from = below(p, count),
		 to = (from + 1 + below(p, count - 1)) % count;
	const struct serial_slot *accounts[] = {&p->slots[from], &p->slots[to]};
	int64_t amount = 1 + below(p, AMOUNT_MAX);
	for (uint32_t i = 0; by_puts && i < ARRAY_SIZE(accounts); i++)
		serial_add(h, SERIAL_EXPECT, accounts[i]->key)->expected = accounts[i]->version;
	for (uint32_t i = 0; i < ARRAY_SIZE(accounts); i++) {
		struct serial_step *s = serial_add(h, SERIAL_ADD, accounts[i]->key);
		s->delta = i == 0 ? -amount : amount;
		s->as_put = by_puts;
		s->new_balance = by_puts ? accounts[i]->balance + s->delta : 0;
	}
}

static void draw_accounts(struct serial_plan *p, struct serial_history *h)
{
	if (percent(p, 25)) {
		for (uint32_t key = 0; key < p->mix.account_count; key++)
			serial_add(h, SERIAL_READ, key);
		return;
	}
	add_transfer(p, h, /* by_puts= */ percent(p, 35));
	if (percent(p, 50))
		add_append(h, any_list(p));
}

static void draw_lists(struct serial_plan *p, struct serial_history *h)
{
	const struct serial_slot *lists = &p->slots[p->mix.account_count];
	uint32_t appends = below(p, 4);
	if (percent(p, 15)) {
		const struct serial_slot *guard = any_list(p);
		serial_add(h, SERIAL_EXPECT, guard->key)->expected = guard->version;
	}
	for (uint32_t i = 0; i < p->mix.list_count; i++)
		if (appends == 0 || percent(p, 40))
			serial_add(h, SERIAL_READ, lists[i].key);
	for (uint32_t i = 0; i < appends; i++)
		add_append(h, any_list(p));
}

static void draw_single(struct serial_plan *p, struct serial_history *h, struct serial_txn *t)
{
	struct serial_slot *slot =
		percent(p, p->mix.transfer_pct) ? &p->slots[below(p, p->mix.account_count)] : any_list(p);
	bool is_account = slot->key < p->mix.account_count;
	t->single = true;
	if (percent(p, 65) || (is_account && !p->mix.deposits)) {
		t->weak = percent(p, 50);
		serial_add(h, SERIAL_READ, slot->key);
	} else if (is_account && p->mix.overwrites) {
		struct serial_step *s = serial_add(h, SERIAL_ADD, slot->key);
		s->as_put = s->overwrites = true;
		s->new_balance = below(p, AMOUNT_MAX);
	} else if (is_account) {
		serial_add(h, SERIAL_ADD, slot->key)->delta = 1 + below(p, AMOUNT_MAX);
	} else {
		add_append(h, slot);
	}
}

uint32_t serial_plan_draw(struct serial_plan *p, struct serial_history *h, uint32_t client)
{
	struct serial_slot *list = any_list(p);
	if (list->appends >= LIST_APPENDS_MAX)
		*list = (struct serial_slot){.key = p->key_count++};
	uint32_t txn = serial_invoke(h, client);
	if (percent(p, p->mix.single_pct))
		draw_single(p, h, &h->txns[txn]);
	else if (percent(p, p->mix.transfer_pct))
		draw_accounts(p, h);
	else
		draw_lists(p, h);
	KV_ASSERT(h->txns[txn].count > 0 && h->txns[txn].count <= SERIAL_STEPS_MAX);
	return txn;
}

uint32_t serial_plan_transfer(struct serial_plan *p, struct serial_history *h, uint32_t client)
{
	uint32_t txn = serial_invoke(h, client);
	add_transfer(p, h, /* by_puts= */ false);
	return txn;
}

static uint32_t reads_for_all_keys(const struct serial_plan *p)
{
	return (p->key_count + SERIAL_STEPS_MAX - 1) / SERIAL_STEPS_MAX;
}

/* A transaction that the first round shows in one key must be whole in the second. */
uint32_t serial_plan_closing_count(const struct serial_plan *p) { return 2 * reads_for_all_keys(p); }

uint32_t serial_plan_closing(const struct serial_plan *p, struct serial_history *h, uint32_t client, uint32_t index)
{
	uint32_t txn = serial_invoke(h, client), first = index % reads_for_all_keys(p) * SERIAL_STEPS_MAX;
	for (uint32_t key = first; key < MIN(first + SERIAL_STEPS_MAX, p->key_count); key++)
		serial_add(h, SERIAL_READ, key);
	return txn;
}

void serial_plan_learn(struct serial_plan *p, const struct serial_history *h, uint32_t txn)
{
	const struct serial_txn *t = &h->txns[txn];
	for (const struct serial_step *s = &h->steps[t->first]; !t->weak && s < &h->steps[t->first + t->count];
	     s++) {
		bool knows_balance = s->seen || s->as_put || s->key >= p->mix.account_count;
		for (uint32_t i = 0; knows_balance && i < p->mix.account_count + p->mix.list_count; i++) {
			struct serial_slot *slot = &p->slots[i];
			if (slot->key == s->key && stamp_less(slot->version, s->version)) {
				slot->version = s->version;
				slot->balance = s->as_put ? s->new_balance : s->balance;
			}
		}
	}
}

struct slice serial_plan_key(const struct serial_plan *p, uint32_t key, char text[SERIAL_KEY_TEXT])
{
	snprintf(text, SERIAL_KEY_TEXT, "%s/%u", key < p->mix.account_count ? "account" : "list", key);
	return slice_str(text);
}
