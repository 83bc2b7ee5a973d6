/* SPDX-License-Identifier: Apache-2.0 */
#include "verify/check_serial.h"

#include <inttypes.h>

#include "verify/precedence.h"

#define FAIL(c, ...) verdict_fail((c)->v, (c)->name, UINT32_MAX, __VA_ARGS__)
#define NONE         UINT32_MAX

enum fate { FATE_UNKNOWN, FATE_COMMITTED, FATE_ABORTED };

/* A read or a write at its place in the order of a key's states. */
struct check_serial_access {
	struct stamp rank;
	const struct serial_step *step;
};

struct checker {
	const char *name;
	const struct serial_history *h;
	enum fate *fates;  /* by transaction */
	uint64_t *done_by; /* by transaction: the order number by which it had taken effect, or HISTORY_NEVER */
	bool *listed;      /* by step: its element is in the longest read of its list */
	struct check_serial_access *accesses; /* room for those of one key */
	struct precedence graph;
	struct verdict *v;
};

/* The steps of one key. */
struct key_steps {
	const struct serial_step **steps;
	uint32_t count, key;
};

static const struct serial_txn *txn_of(const struct checker *c, const struct serial_step *s)
{
	return &c->h->txns[s->txn];
}

static const struct serial_step *element_of(const struct checker *c, const struct serial_step *read, uint32_t i)
{
	return &c->h->steps[c->h->elements[read->first + i]];
}

/* The number of writes to the key of S among the steps FROM to TO (exclusive). */
static uint32_t writes_between(const struct checker *c, const struct serial_step *s, uint32_t from, uint32_t to)
{
	uint32_t count = 0;
	for (uint32_t i = from; i < to; i++)
		count += c->h->steps[i].key == s->key && serial_step_writes(&c->h->steps[i]);
	return count;
}

static uint32_t own_writes_before(const struct checker *c, const struct serial_step *s)
{
	return writes_between(c, s, txn_of(c, s)->first, (uint32_t)(s - c->h->steps));
}

static uint32_t own_writes_after(const struct checker *c, const struct serial_step *s)
{
	return writes_between(c, s, (uint32_t)(s - c->h->steps) + 1, txn_of(c, s)->first + txn_of(c, s)->count);
}

/* --- outcomes --- */

static bool settle_outcome(struct checker *c, uint32_t index)
{
	const struct serial_txn *t = &c->h->txns[index];
	bool committed = t->outcome == HISTORY_DONE || t->told_committed;
	bool aborted = t->outcome == HISTORY_REFUSED || t->outcome == HISTORY_FAILED || t->told_never;
	if (committed && aborted)
		return FAIL(c, "T%u was reported both as committed and as not applied", index);
	c->fates[index] = committed ? FATE_COMMITTED : aborted ? FATE_ABORTED : FATE_UNKNOWN;
	c->done_by[index] =
		t->outcome == HISTORY_DONE || t->outcome == HISTORY_FAILED ? t->complete : HISTORY_NEVER;
	/* A later attempt may evaluate the reads again, so only a transaction that writes is fixed by being reported. */
	if (t->told_committed && serial_writes(c->h, index))
		c->done_by[index] = MIN(c->done_by[index], t->told_committed);
	for (const struct serial_step *s = &c->h->steps[t->first]; s < &c->h->steps[t->first + t->count]; s++)
		if (s->kind == SERIAL_EXPECT && s->seen && stamp_equal(s->version, s->expected))
			return FAIL(c, "T%u failed although its condition on key %u held", index, s->key);
	return true;
}

/* The length of the part of a list that must be committed: a weak read may end with attempts of single-key writes. */
static uint32_t committed_length(const struct checker *c, const struct serial_step *read)
{
	uint32_t count = read->count;
	while (txn_of(c, read)->weak && count > 0 && txn_of(c, element_of(c, read, count - 1))->single)
		count--;
	return count;
}

/* Whoever wrote an element that READ shows has committed. */
static bool settle_writers(struct checker *c, const struct serial_step *read)
{
	uint32_t count = committed_length(c, read), own = 0;
	for (uint32_t i = 0; i < count; i++) {
		uint32_t writer = element_of(c, read, i)->txn;
		own += writer == read->txn;
		if (writer == read->txn)
			continue;
		if (c->fates[writer] == FATE_ABORTED)
			return FAIL(c, "aborted read: T%u saw an element of T%u in key %u", read->txn, writer,
				    read->key);
		c->fates[writer] = FATE_COMMITTED;
		if (txn_of(c, read)->weak)
			c->done_by[writer] = MIN(c->done_by[writer], txn_of(c, read)->complete);
	}
	if (own != own_writes_before(c, read))
		return FAIL(c, "T%u did not see exactly its own earlier appends to key %u", read->txn, read->key);
	const struct serial_step *last = count ? element_of(c, read, count - 1) : NULL;
	if (last && last->txn != read->txn && own_writes_after(c, last))
		return FAIL(c, "intermediate read: T%u saw key %u between two appends of T%u", read->txn, read->key,
			    last->txn);
	return true;
}

/* --- the order of one key --- */

static int by_rank(const void *a, const void *b)
{
	const struct check_serial_access *x = a, *y = b;
	int order = stamp_compare(x->rank, y->rank);
	if (order == 0)
		order = (int)serial_step_writes(y->step) - (int)serial_step_writes(x->step);
	return order ? order : (x->step > y->step) - (x->step < y->step);
}

/* The accesses FROM to TO (exclusive) are of one state, which WRITER made, or somebody unknown. */
struct check_serial_state {
	uint32_t from, to, writer;
};

static void precede(struct checker *c, const struct check_serial_state *s, uint32_t later, uint32_t key)
{
	precedence_add(&c->graph, s->writer, later, PRECEDENCE_WW, key);
	for (uint32_t i = s->from; i < s->to; i++)
		if (!serial_step_writes(c->accesses[i].step))
			precedence_add(&c->graph, c->accesses[i].step->txn, later, PRECEDENCE_RW, key);
}

/* Sorts COUNT accesses by rank, and adds the edges of that order. Returns the last state. */
static struct check_serial_state add_order(struct checker *c, uint32_t count, uint32_t key)
{
	struct check_serial_state last = {.writer = precedence_add_nodes(&c->graph, 1)};
	qsort(c->accesses, count, sizeof(c->accesses[0]), by_rank);
	while (last.to < count) {
		const struct check_serial_access *first = &c->accesses[last.to];
		struct check_serial_state s = {.from = last.to, .to = last.to};
		s.writer = serial_step_writes(first->step) ? first->step->txn : precedence_add_nodes(&c->graph, 1);
		for (; s.to < count && stamp_equal(c->accesses[s.to].rank, first->rank); s.to++) {
			const struct serial_step *step = c->accesses[s.to].step;
			if (serial_step_writes(step) && step->txn != s.writer)
				FAIL(c, "T%u and T%u wrote the same version of key %u", s.writer, step->txn, key);
			precedence_add(&c->graph, s.writer, step->txn, PRECEDENCE_WR, key);
		}
		precede(c, &last, s.writer, key);
		last = s;
	}
	return last;
}

static void add_version_order(struct checker *c, const struct key_steps *k)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < k->count; i++) {
		const struct serial_step *s = k->steps[i];
		bool committed = c->fates[s->txn] == FATE_COMMITTED;
		if (serial_step_writes(s) ? committed && !stamp_is_none(s->version)
					  : s->seen && !txn_of(c, s)->weak && !own_writes_before(c, s))
			c->accesses[count++] = (struct check_serial_access){s->version, s};
		else if (s->kind == SERIAL_EXPECT && committed)
			c->accesses[count++] = (struct check_serial_access){s->expected, s};
	}
	add_order(c, count, k->key);
}

/* --- lists --- */

static const struct serial_step *longest_read(const struct checker *c, const struct key_steps *k)
{
	const struct serial_step *longest = NULL;
	for (uint32_t i = 0; i < k->count; i++)
		if (k->steps[i]->seen &&
		    (!longest || committed_length(c, k->steps[i]) > committed_length(c, longest)))
			longest = k->steps[i];
	return longest;
}

/* Adds the writes in LONGEST to the accesses. Returns how many. */
static uint32_t list_writes(struct checker *c, const struct serial_step *longest)
{
	uint32_t count = committed_length(c, longest);
	for (uint32_t i = 0; i < count; i++) {
		const struct serial_step *write = element_of(c, longest, i);
		const struct serial_step *before = i ? element_of(c, longest, i - 1) : NULL;
		if (c->listed[write - c->h->steps]) {
			FAIL(c, "duplicate: T%u saw an element of T%u twice in key %u", longest->txn, write->txn,
			     write->key);
			return 0;
		}
		bool follows = before && before->txn == write->txn;
		if (own_writes_before(c, write) != (follows ? own_writes_before(c, before) + 1 : 0))
			FAIL(c, "T%u saw the appends of T%u to key %u apart or out of order", longest->txn,
			     write->txn, write->key);
		c->listed[write - c->h->steps] = true;
		c->accesses[i] = (struct check_serial_access){{.hi = i + 1}, write};
	}
	return count;
}

static void check_list(struct checker *c, const struct key_steps *k)
{
	const struct serial_step *longest = longest_read(c, k);
	uint32_t count = longest ? list_writes(c, longest) : 0;
	for (uint32_t i = 0; longest && i < k->count; i++) {
		const struct serial_step *s = k->steps[i];
		uint32_t length = s->seen ? committed_length(c, s) : 0;
		if (length && memcmp(&c->h->elements[s->first], &c->h->elements[longest->first],
				     length * sizeof(c->h->elements[0])) != 0)
			FAIL(c, "T%u and T%u saw incompatible orders in key %u", s->txn, longest->txn, k->key);
		if (s->seen && !txn_of(c, s)->weak)
			c->accesses[count++] = (struct check_serial_access){{.hi = length}, s};
	}
	struct check_serial_state last = add_order(c, count, k->key);
	for (uint32_t i = 0; i < k->count; i++) {
		const struct serial_step *s = k->steps[i];
		/* A committed element that nobody saw follows everything that was seen. */
		if (s->kind == SERIAL_APPEND && c->fates[s->txn] == FATE_COMMITTED && !c->listed[s - c->h->steps])
			precede(c, &last, s->txn, k->key);
	}
}

/* --- accounts --- */

/* The additions to one account whose place in the order is not known. */
struct unplaced {
	const struct serial_step **steps;
	uint32_t count;
};

/* PLACED is the sum of the additions with a known version up to the one that READ saw. */
static void check_balance(struct checker *c, const struct serial_step *read, int64_t placed,
			  const struct unplaced *u)
{
	const struct serial_txn *reader = txn_of(c, read);
	int64_t low = placed, high = placed;
	for (uint32_t i = 0; i < u->count && txn_of(c, u->steps[i])->invoke < reader->complete; i++) {
		int64_t delta = u->steps[i]->delta;
		bool is_certain = !reader->weak && c->done_by[u->steps[i]->txn] < reader->invoke;
		low += is_certain || delta < 0 ? delta : 0;
		high += is_certain || delta > 0 ? delta : 0;
	}
	if (read->balance < low || read->balance > high)
		FAIL(c, "T%u saw a balance of %" PRId64 " in key %u, where the additions give %" PRId64 "%s",
		     read->txn, read->balance, read->key, read->balance < low ? low : high,
		     low == high           ? ""
		     : read->balance < low ? " or more"
					   : " or less");
}

static void check_account(struct checker *c, const struct key_steps *k)
{
	struct unplaced u = {.steps = xcalloc(k->count, sizeof(u.steps[0]))};
	bool has_single_writes = false, has_overwrites = false;
	uint32_t count = 0;
	for (uint32_t i = 0; i < k->count; i++) {
		const struct serial_step *s = k->steps[i];
		bool adds = s->kind == SERIAL_ADD && c->fates[s->txn] != FATE_ABORTED;
		has_single_writes |= s->kind == SERIAL_ADD && txn_of(c, s)->single;
		has_overwrites |= adds && s->overwrites;
		if (adds && stamp_is_none(s->version))
			u.steps[u.count++] = s;
		else if (adds || (s->seen && !own_writes_before(c, s)))
			c->accesses[count++] = (struct check_serial_access){s->version, s};
	}
	qsort(c->accesses, count, sizeof(c->accesses[0]), by_rank);
	int64_t placed = 0;
	for (uint32_t i = 0; i < count; i++) {
		const struct serial_step *s = c->accesses[i].step;
		placed = s->overwrites ? s->new_balance : placed + s->delta;
		/* A write of unknown version may lie on either side of an overwrite. */
		bool is_unknown =
			has_overwrites && u.count > 0 && txn_of(c, u.steps[0])->invoke < txn_of(c, s)->complete;
		if (s->seen && !is_unknown && !(txn_of(c, s)->weak && has_single_writes))
			check_balance(c, s, placed, &u);
	}
	free(u.steps);
}

static bool is_balanced(const struct checker *c, const struct serial_txn *t)
{
	int64_t total = 0;
	for (uint32_t i = t->first; i < t->first + t->count; i++)
		total += c->h->steps[i].delta;
	return total == 0 && !c->h->steps[t->first].overwrites;
}

static void check_sums(struct checker *c)
{
	const struct serial_history *h = c->h;
	for (uint32_t i = 0; i < h->txn_count; i++)
		if (!is_balanced(c, &h->txns[i]))
			return;
	for (uint32_t i = 0; i < h->txn_count; i++) {
		const struct serial_txn *t = &h->txns[i];
		uint32_t next = 0;
		int64_t total = 0;
		for (const struct serial_step *s = &h->steps[t->first]; s < &h->steps[t->first + t->count]; s++) {
			if (s->kind == SERIAL_READ && s->seen && s->key == next && !own_writes_before(c, s)) {
				total += s->balance;
				next++;
			}
		}
		if (next >= h->account_count && total != 0)
			FAIL(c, "T%u saw accounts that add up to %" PRId64 " instead of 0", i, total);
	}
}

/* --- connections --- */

/* LATER has committed, and so has everything that it had to wait for. */
static void follow_earlier(struct checker *c, uint32_t later)
{
	const struct serial_history *h = c->h;
	const struct serial_txn *t = &h->txns[later];
	for (uint32_t i = later; i-- > 0;) {
		const struct serial_txn *e = &h->txns[i];
		if (!e->pipelined || e->client != t->client || e->outcome == HISTORY_DOUBT ||
		    c->fates[i] == FATE_ABORTED)
			continue;
		if (e->by_key && t->by_key && h->steps[e->first].key != h->steps[t->first].key)
			continue;
		c->fates[i] = FATE_COMMITTED;
		precedence_add(&c->graph, i, later, PRECEDENCE_SENT, NONE);
		if (!e->by_key || t->by_key)
			return; /* the rest precedes E */
	}
}

/* --- the whole history --- */

static int by_key(const void *a, const void *b)
{
	const struct serial_step *x = *(const struct serial_step *const *)a,
				 *y = *(const struct serial_step *const *)b;
	if (x->key != y->key)
		return x->key < y->key ? -1 : 1;
	return (x > y) - (x < y);
}

static void check_keys(struct checker *c)
{
	const struct serial_history *h = c->h;
	const struct serial_step **steps = xcalloc((size_t)h->step_count + 1, sizeof(steps[0]));
	for (uint32_t i = 0; i < h->step_count; i++)
		steps[i] = &h->steps[i];
	qsort(steps, h->step_count, sizeof(steps[0]), by_key);
	for (uint32_t at = 0; at < h->step_count && !c->v->violated;) {
		struct key_steps k = {.steps = &steps[at], .key = steps[at]->key};
		for (; at < h->step_count && steps[at]->key == k.key; at++)
			k.count++;
		if (k.key < h->account_count)
			check_account(c, &k);
		else
			check_list(c, &k);
		add_version_order(c, &k);
	}
	free(steps);
}

static void check_cycles(struct checker *c)
{
	const struct serial_history *h = c->h;
	uint32_t moments = precedence_add_nodes(&c->graph, (uint32_t)h->order + 1);
	for (uint32_t i = 0; i < h->order; i++)
		precedence_add(&c->graph, moments + i, moments + i + 1, PRECEDENCE_TIME, NONE);
	for (uint32_t i = 0; i < h->txn_count; i++) {
		precedence_add(&c->graph, moments + (uint32_t)h->txns[i].invoke, i, PRECEDENCE_TIME, NONE);
		if (c->done_by[i] != HISTORY_NEVER)
			precedence_add(&c->graph, i, moments + (uint32_t)c->done_by[i], PRECEDENCE_TIME, NONE);
	}
	CLEANUP(buf_release) struct buf cycle = BUF_INIT;
	if (precedence_find_cycle(&c->graph, &cycle))
		FAIL(c, "no serial order exists: %s", buf_cstr(&cycle));
}

static bool check(const struct serial_history *h, bool in_order, struct verdict *v)
{
	struct checker c = {
		.name = in_order ? "order" : "serial",
		.h = h,
		.fates = xcalloc((size_t)h->txn_count + 1, sizeof(c.fates[0])),
		.done_by = xcalloc((size_t)h->txn_count + 1, sizeof(c.done_by[0])),
		.listed = xcalloc((size_t)h->step_count + 1, sizeof(c.listed[0])),
		.accesses = xcalloc((size_t)h->step_count + 1, sizeof(c.accesses[0])),
		.v = v,
	};
	precedence_init(&c.graph, h->txn_count);
	if (h->malformed.violated)
		FAIL(&c, "%s", h->malformed.message);
	for (uint32_t i = 0; i < h->txn_count && !v->violated; i++)
		settle_outcome(&c, i);
	for (uint32_t i = 0; i < h->step_count && !v->violated; i++)
		if (h->steps[i].seen && h->steps[i].key >= h->account_count)
			settle_writers(&c, &h->steps[i]);
	for (uint32_t i = h->txn_count; in_order && i-- > 0;)
		if (h->txns[i].pipelined && c.fates[i] == FATE_COMMITTED)
			follow_earlier(&c, i);
	check_sums(&c);
	check_keys(&c);
	if (!v->violated)
		check_cycles(&c);
	precedence_release(&c.graph);
	free(c.fates);
	free(c.done_by);
	free(c.listed);
	free(c.accesses);
	return !v->violated;
}

bool check_serial(const struct serial_history *h, struct verdict *v) { return check(h, /* in_order= */ false, v); }

bool check_connection_order(const struct serial_history *h, struct verdict *v)
{
	return check(h, /* in_order= */ true, v);
}
