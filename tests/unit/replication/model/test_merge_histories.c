/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The promise of merge.h, for every short history: after the landings, a key's value and TTL are what some order of all sides' commands
 * gives. Only the commands that a loser stands for may be missing from it, and in it no held write erases a later strong one.
 *
 * The real functions (merge_sides.h) are compared with a sequential model (merge_orders.h). Each command goes to the quorum or to one of two
 * holders, which land in either order. The short TTL ends before any command, before the landings, or not at all.
 *
 * KV_MERGE_ALL=1 checks all histories of up to four commands. Without it, that is all of up to three, and a fixed sample of the rest.
 */
#include "tests/support/test.h"

#include "tests/unit/replication/model/merge_orders.h"

enum {
	SHORT_MS = 100,
	AFTER_SHORT_MS = 200,
	STARTS_MAX = 6,
	COMMANDS_MAX = 12,
	FAILURES_SHOWN = 20,
	SAMPLE_ONE_IN = SANITIZED ? 101 : 7,
};

struct family {
	const char *starts[STARTS_MAX];
	const char *commands[COMMANDS_MAX];
};

/** A history after its landings. */
struct outcome {
	const struct history *history;
	struct plain_key theirs;  /* before the landings */
	struct plain_key between; /* the two holders' landings */
	struct plain_key result;
	uint64_t end_ms;
	unsigned verdicts[SIDES];
};

/* ---- Sets of commands, as bits ---- */

static uint32_t all_of(const struct history *h) { return (1u << h->count) - 1; }

static uint32_t sent_to(const struct history *h, enum side side)
{
	uint32_t bits = 0;
	for (uint32_t i = 0; i < h->count; i++)
		bits |= h->sent[i].side == side ? 1u << i : 0;
	return bits;
}

static uint32_t with_sign(const struct history *h, const char *signs)
{
	uint32_t bits = 0;
	for (uint32_t i = 0; i < h->count; i++)
		bits |= strchr(signs, h->sent[i].command->sign) ? 1u << i : 0;
	return bits;
}

static uint32_t on_fields(const struct history *h)
{
	uint32_t bits = 0;
	for (uint32_t i = 0; i < h->count; i++)
		bits |= h->sent[i].command->field ? 1u << i : 0;
	return bits;
}

static uint32_t written(const struct history *h)
{
	uint32_t bits = 0;
	for (uint32_t i = 0; i < h->count; i++)
		bits |= h->sent[i].has_written ? 1u << i : 0;
	return bits;
}

/** The commands whose string or field is the same in A and B. */
static uint32_t on_equal_items(const struct history *h, const struct plain_key *a, const struct plain_key *b)
{
	uint32_t bits = 0;
	for (uint32_t i = 0; i < h->count; i++) {
		int item = plain_item_of(h->sent[i].command->field);
		bits |= a->items[item] == b->items[item] ? 1u << i : 0;
	}
	return bits;
}

/* ---- The promise ---- */

static struct order_query promise_for(const struct outcome *o)
{
	const struct history *h = o->history;
	struct order_query q = {.result = o->result, .end_ms = o->end_ms};

	/* These strong writes have stored something, which has not ended on their own side. */
	q.guarded = sent_to(h, QUORUM) & written(h) & ~with_sign(h, "~-#");
	for (uint32_t i = 0; i < h->count; i++) {
		if (!h->sent[i].quorum_had_value)
			q.guarded &= ~((1u << i) - 1);
	}

	for (enum side holder = HOLDER; holder < SIDES; holder++) {
		if (o->verdicts[holder] & LOST)
			q.optional |= sent_to(h, holder);
		if (o->verdicts[holder] & ENDS_LATER)
			q.optional |= all_of(h) & ~sent_to(h, holder);
		if (o->verdicts[holder] & (ENDS_LATER | MAY_UNDO_LATER))
			q.guarded = 0;
	}

	/* Nothing was erased where the landings have changed nothing, or found nothing. */
	q.guarded &= ~on_equal_items(h, &o->theirs, &o->result);
	q.guarded &= ~on_equal_items(h, &o->theirs, &(struct plain_key){0});

	/* What the first holder removes is judged in the history without the second. */
	if (sent_to(h, SECOND_HOLDER))
		q.guarded &= ~on_equal_items(h, &o->between, &(struct plain_key){0});
	return q;
}

/* ---- Its exceptions. Each has a sentence in docs/guide/availability.md, and applies together with those before it ---- */

/*
 * A command acts on what its own side has. One that changes nothing stores nothing, and the record of a SET XX is that of a SET. A held
 * removal is stored, but once it has landed on nothing, a later landing cannot know of it: that would take a tombstone for each field.
 */
static void allow_own_view(const struct outcome *o, struct order_query *q)
{
	const struct history *h = o->history;
	q->optional |= all_of(h) & ~written(h);
	q->unconditional = with_sign(h, "^") & sent_to(h, QUORUM) & written(h);

	if (sent_to(h, SECOND_HOLDER)) {
		const struct plain_key none = {0};
		uint32_t stayed_absent =
			on_equal_items(h, &o->theirs, &none) & on_equal_items(h, &o->between, &none);
		q->optional |= sent_to(h, HOLDER) & on_fields(h) & stayed_absent;
	}
}

/* A field has no time of its own. So one that the others have written with its old content counts as unchanged. The result still has an order. */
static void allow_same_content(const struct outcome *o, struct order_query *q)
{
	q->guarded &= ~on_equal_items(o->history, &o->theirs, &o->history->start);
}

/* No value is kept beyond its TTL, not even as a loser. */
static void allow_expired_loser(const struct outcome *o, struct order_query *q)
{
	for (enum side holder = HOLDER; holder < SIDES; holder++) {
		if (o->verdicts[holder] & LOST_AND_EXPIRED)
			q->optional |= sent_to(o->history, holder);
	}
}

/*
 * Each side expires a key by the TTL that it knows. What has expired is gone, and a side that has kept its value has not stored when each
 * part was written. So the moment of expiry may fall anywhere in the order.
 */
static void allow_own_expiry(const struct outcome *o, struct order_query *q) { q->expires_anywhere = true; }

/*
 * The value may be that of one order, with a TTL that one side had. Where two sides choose a TTL, the record does not say whether theirs came
 * before or after their other writes. And a side that removes all items also removes the TTL, which the other side's items may rely on.
 */
static void allow_separate_ttl(const struct outcome *o, struct order_query *q)
{
	const struct history *h = o->history;
	uint32_t choices = with_sign(h, "=?^~") & written(h);
	bool was_chosen = o->result.expires_ms == h->start.expires_ms;
	bool is_contested = false;

	for (uint32_t i = 0; i < h->count; i++) {
		if (choices >> i & 1) {
			was_chosen |= h->sent[i].command->expires_ms == o->result.expires_ms;
			is_contested |= (choices & ~sent_to(h, h->sent[i].side)) != 0;
		}
	}

	bool removes_items = on_fields(h) && with_sign(h, "-#");
	q->any_ttl = was_chosen && (is_contested || removes_items);
}

static const struct {
	const char *name;
	void (*allow)(const struct outcome *o, struct order_query *q);
} exceptions[] = {
	{"own view", allow_own_view},           {"same content", allow_same_content},
	{"expired loser", allow_expired_loser}, {"own expiry", allow_own_expiry},
	{"separate TTL", allow_separate_ttl},
};

/* ---- The rows of the guide's table ---- */

static uint64_t furthest_expiry(const struct history *h)
{
	uint64_t last_ms[SIDES] = {0};
	for (uint32_t i = 0; i < h->count; i++) {
		uint64_t expires_ms = h->sent[i].command->expires_ms;
		if (h->sent[i].has_written)
			last_ms[h->sent[i].side] = expires_ms ? expires_ms : UINT64_MAX;
	}

	uint64_t furthest_ms = MAX(last_ms[QUORUM], MAX(last_ms[HOLDER], last_ms[SECOND_HOLDER]));
	return furthest_ms == UINT64_MAX ? 0 : furthest_ms;
}

/** True if a side has given a lasting key a TTL and removed it again. A held EXPIRE may then become a loser. */
static bool takes_ttl_back(const struct history *h)
{
	for (const struct sent *s = h->sent; s != h->sent + h->count; s++) {
		if (s->has_written && strcmp(s->command->word, "~") == 0)
			return h->start.expires_ms == 0;
	}
	return false;
}

/** The row that O breaks, or NULL. A row is checked on the histories that have only its commands, and in which nothing expires. */
static const char *broken_row(const struct outcome *o)
{
	const struct history *h = o->history;
	if (o->end_ms > SHORT_MS)
		return NULL;

	const struct plain_key in_sequence = history_in_sequence(h);
	bool has_loser = (o->verdicts[HOLDER] | o->verdicts[SECOND_HOLDER]) & (LOST | ENDS_LATER);
	bool is_as_sent = plain_key_same_value(&o->result, &in_sequence) && (!has_loser || takes_ttl_back(h));

	if (strcmp(h->sent[h->count - 1].command->word, "-") == 0 && plain_key_exists(&o->result))
		return "DEL deletes the value that existed";

	if (with_sign(h, "=~") == all_of(h) && !is_as_sent)
		return "the later SET wins, and makes no loser";

	if (with_sign(h, "+*~") == all_of(h) && !is_as_sent)
		return "increments add up and members merge";

	bool has_only_touches = (with_sign(h, "~") & written(h)) == all_of(h);
	if (has_only_touches && furthest_expiry(h) != h->start.expires_ms &&
	    o->result.expires_ms != furthest_expiry(h))
		return "the furthest expiry wins";

	uint32_t last = 1u << (h->count - 1);
	bool ends_with_only_touch =
		(with_sign(h, "~") & written(h)) == last && (with_sign(h, "+*") | last) == all_of(h);
	if (ends_with_only_touch && o->result.expires_ms != in_sequence.expires_ms)
		return "an expiry that only one side has chosen applies";

	return NULL;
}

/* ---- The enumeration ---- */

struct enumeration {
	const char *start;
	struct command commands[COMMANDS_MAX];
	uint32_t command_count;
	bool samples;

	struct history history;
	uint64_t prefixes; /* that lack only the last command */
	uint64_t checked, listed, failed;
	uint64_t excepted[ARRAY_SIZE(exceptions)];
};

static void show(const struct enumeration *e, const struct outcome *o, const struct sides *landed, const char *why)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	uint64_t before_ms = 0;

	printf("# %s: %s", why, e->start);
	for (const struct sent *s = e->history.sent; s != e->history.sent + e->history.count; s++) {
		if (before_ms < SHORT_MS && s->at_ms > SHORT_MS)
			printf(" @%d", AFTER_SHORT_MS);
		printf(" %.*s%s", (int)s->side, "!!", s->command->word);
		before_ms = s->at_ms;
	}
	printf(" gives \"%s\" at %u, verdicts %u %u\n", sides_text(landed, &text), (unsigned)o->end_ms,
	       o->verdicts[HOLDER], o->verdicts[SECOND_HOLDER]);
}

/** Why O is wrong, or NULL. */
static const char *judge(struct enumeration *e, const struct outcome *o, const struct sides *landed)
{
	struct order_query query = promise_for(o);
	e->checked++;
	if (query.optional != 0)
		e->listed++;
	if (history_has_order(o->history, &query))
		return broken_row(o);

	for (size_t i = 0; i < ARRAY_SIZE(exceptions); i++) {
		exceptions[i].allow(o, &query);
		if (!history_has_order(o->history, &query))
			continue;
		if (e->excepted[i]++ == 0)
			show(e, o, landed, exceptions[i].name);
		return broken_row(o);
	}
	return "no order";
}

/** The first holder lands first. The other order is that of the history in which the two have changed places. */
static void land_and_check(struct enumeration *e, const struct sides *played)
{
	if (!played->stored[HOLDER])
		return;

	CLEANUP(sides_release) struct sides s = sides_clone(played);
	struct outcome o = {.history = &e->history, .theirs = plain_key_of(&s)};
	o.verdicts[HOLDER] = sides_land(&s, HOLDER);
	o.between = plain_key_of(&s);
	o.verdicts[SECOND_HOLDER] = sides_land(&s, SECOND_HOLDER);
	o.result = plain_key_of(&s);
	o.end_ms = s.now_ms;

	const char *why = judge(e, &o, &s);
	if (why && e->failed++ < FAILURES_SHOWN)
		show(e, &o, &s, why);
}

static bool has_short_ttl(const struct history *h)
{
	for (uint32_t i = 0; i < h->count; i++) {
		if (h->sent[i].command->expires_ms == SHORT_MS)
			return true;
	}
	return h->start.expires_ms == SHORT_MS;
}

/** Checks the history that has led to S, and all that begin with it. */
static void explore(struct enumeration *e, const struct sides *s)
{
	struct history *h = &e->history;
	land_and_check(e, s);

	if (s->now_ms < SHORT_MS && has_short_ttl(h)) {
		struct sides later = *s;
		later.now_ms = AFTER_SHORT_MS;
		explore(e, &later);
	}

	if (h->count == HISTORY_MAX)
		return;
	if (h->count == HISTORY_MAX - 1 && e->samples && e->prefixes++ % SAMPLE_ONE_IN != 0)
		return;

	const struct plain_key theirs = plain_key_of(s);
	for (const struct command *c = e->commands; c != e->commands + e->command_count; c++) {
		if (c->expires_ms == SHORT_MS && s->now_ms > SHORT_MS)
			continue;
		for (enum side side = QUORUM; side < SIDES; side++) {
			CLEANUP(sides_release) struct sides next = sides_clone(s);
			bool has_written = sides_play(&next, side, c);
			h->sent[h->count++] =
				(struct sent){c, side, next.now_ms, has_written, plain_key_exists(&theirs)};
			explore(e, &next);
			h->count--;
		}
	}
}

static void check_family(const struct family *f)
{
	struct enumeration e = {.samples = !getenv("KV_MERGE_ALL")};
	for (; f->commands[e.command_count]; e.command_count++)
		e.commands[e.command_count] = command_parse(f->commands[e.command_count]);

	for (const char *const *start = f->starts; *start; start++) {
		CLEANUP(sides_release) struct sides s = {0};
		sides_play_history(&s, *start);
		e.start = *start;
		e.history.start = plain_key_of(&s);
		explore(&e, &s);
	}

	printf("# %lu histories, %lu with a loser, %lu wrong", (unsigned long)e.checked, (unsigned long)e.listed,
	       (unsigned long)e.failed);
	for (size_t i = 0; i < ARRAY_SIZE(exceptions); i++)
		printf("; %s: %lu", exceptions[i].name, (unsigned long)e.excepted[i]);
	printf("\n");
	assert_true(e.checked > 0);
	assert_int_equal(e.failed, 0);
}

static void strings_keep_the_promise(void **state)
{
	check_family(
		&(struct family){{"|", "=1 |", "=1/100 |", "=1/5000 |"},
				 {"=2", "=3/100", "=4/6000", "?5/8000", "^6", ">7", "-", "~/100", "~/7000", "~"}});
}

static void counters_keep_the_promise(void **state)
{
	check_family(&(struct family){{"|", "+1 |", "+1 ~/100 |", "=1/5000 |"},
				      {"+2", "=4", "=8/100", "-", "~/100", "~/7000", "~"}});
}

static void hashes_keep_the_promise(void **state)
{
	check_family(&(struct family){{"|", "a:1 |", "a:1 ~/100 |", "a:1 b:1 ~/5000 |"},
				      {"a:1", "a+2", "a-", "b:4", "-", "~/100", "~/7000", "~"}});
}

static void sets_keep_the_promise(void **state)
{
	check_family(&(struct family){{"|", "a* |", "a* ~/100 |", "a* b* ~/5000 |"},
				      {"a*", "a#", "b*", "b#", "-", "~/100", "~/7000", "~"}});
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(strings_keep_the_promise),
		cmocka_unit_test(counters_keep_the_promise),
		cmocka_unit_test(hashes_keep_the_promise),
		cmocka_unit_test(sets_keep_the_promise),
	};
	return test_run("merge_histories", tests);
}
