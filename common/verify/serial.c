/* SPDX-License-Identifier: Apache-2.0 */
#include "verify/serial.h"

#include <inttypes.h>

enum { DIGITS_MAX = 18, PRINTED_ELEMENTS_MAX = 4 };

void serial_init(struct serial_history *h, uint32_t account_count)
{
	*h = (struct serial_history){.account_count = account_count};
}

void serial_release(struct serial_history *h)
{
	free(h->txns);
	free(h->steps);
	free(h->elements);
	*h = (struct serial_history){0};
}

static void *grow(void *items, size_t item_size, uint32_t count, uint32_t *capacity)
{
	if (count < *capacity)
		return items;
	KV_ASSERT(count < UINT32_MAX / 2);
	*capacity = MAX(count * 2, 64u);
	return xrealloc(items, *capacity * item_size);
}

uint32_t serial_invoke(struct serial_history *h, uint32_t client)
{
	h->txns = grow(h->txns, sizeof(h->txns[0]), h->txn_count, &h->txn_capacity);
	h->txns[h->txn_count] = (struct serial_txn){
		.client = client, .first = h->step_count, .invoke = ++h->order, .complete = HISTORY_NEVER};
	return h->txn_count++;
}

struct serial_step *serial_add(struct serial_history *h, enum serial_kind kind, uint32_t key)
{
	KV_ASSERT(h->txn_count > 0);
	KV_ASSERT(kind != (key < h->account_count ? SERIAL_APPEND : SERIAL_ADD));
	h->steps = grow(h->steps, sizeof(h->steps[0]), h->step_count, &h->step_capacity);
	h->txns[h->txn_count - 1].count++;
	h->steps[h->step_count] = (struct serial_step){.kind = kind, .txn = h->txn_count - 1, .key = key};
	return &h->steps[h->step_count++];
}

void serial_value(const struct serial_history *h, const struct serial_step *step, struct buf *out)
{
	if (step->kind == SERIAL_APPEND)
		buf_printf(out, "%td;", step - h->steps);
	else
		buf_printf(out, "%" PRId64, step->new_balance);
}

/* Takes a decimal integer off the front of BYTES. */
static bool take_number(struct slice *bytes, int64_t *ret)
{
	size_t start = bytes->size > 0 && bytes->data[0] == '-', at = start;
	int64_t number = 0;
	while (at < bytes->size && at < DIGITS_MAX && bytes->data[at] >= '0' && bytes->data[at] <= '9')
		number = number * 10 + (bytes->data[at++] - '0');
	*bytes = slice_of(bytes->data + at, bytes->size - at);
	*ret = start ? -number : number;
	return at > start;
}

static bool take_list(struct serial_history *h, struct serial_step *step, struct slice bytes)
{
	step->first = h->element_count;
	for (step->count = 0; bytes.size > 0; step->count++) {
		int64_t element;
		if (!take_number(&bytes, &element) || bytes.size == 0 || bytes.data[0] != ';' || element < 0 ||
		    element >= h->step_count || h->steps[element].kind != SERIAL_APPEND ||
		    h->steps[element].key != step->key)
			return false;
		bytes = slice_of(bytes.data + 1, bytes.size - 1);
		h->elements = grow(h->elements, sizeof(h->elements[0]), h->element_count, &h->element_capacity);
		h->elements[h->element_count++] = (uint32_t)element;
	}
	return true;
}

void serial_saw(struct serial_history *h, struct serial_step *step, struct slice bytes, struct stamp version)
{
	step->version = bytes.size > 0 ? version : (struct stamp){0, 0};
	step->balance = 0;
	if (step->key >= h->account_count)
		step->seen = take_list(h, step, bytes);
	else
		step->seen = bytes.size == 0 || (take_number(&bytes, &step->balance) && bytes.size == 0);
	if (!step->seen)
		verdict_fail(&h->malformed, "serial", UINT32_MAX,
			     "T%u saw a value in key %u that nobody had written", step->txn, step->key);
}

void serial_complete(struct serial_history *h, uint32_t txn, enum history_outcome outcome)
{
	KV_ASSERT(txn < h->txn_count && h->txns[txn].outcome == HISTORY_PENDING);
	KV_ASSERT(outcome != HISTORY_PENDING && outcome != HISTORY_ABSENT);
	h->txns[txn].outcome = outcome;
	h->txns[txn].complete = ++h->order;
}

void serial_tell(struct serial_history *h, uint32_t txn, bool committed)
{
	KV_ASSERT(txn < h->txn_count);
	uint64_t *told = committed ? &h->txns[txn].told_committed : &h->txns[txn].told_never;
	if (*told == 0)
		*told = ++h->order;
}

bool serial_writes(const struct serial_history *h, uint32_t txn)
{
	const struct serial_txn *t = &h->txns[txn];
	for (uint32_t i = t->first; i < t->first + t->count; i++)
		if (serial_step_writes(&h->steps[i]))
			return true;
	return false;
}

bool serial_is_open(const struct serial_history *h, uint32_t txn)
{
	const struct serial_txn *t = &h->txns[txn];
	return (t->outcome == HISTORY_PENDING || t->outcome == HISTORY_DOUBT) && !t->told_committed &&
	       !t->told_never && serial_writes(h, txn);
}

static void print_seen(const struct serial_history *h, const struct serial_step *s, struct buf *out)
{
	if (s->key < h->account_count) {
		buf_printf(out, " = %" PRId64, s->balance);
		return;
	}
	uint32_t from = s->count - MIN(s->count, (uint32_t)PRINTED_ELEMENTS_MAX);
	buf_append_str(out, from ? " = [... " : " = [");
	for (uint32_t i = from; i < s->count; i++)
		buf_printf(out, "%sT%u", i > from ? " " : "", h->steps[h->elements[s->first + i]].txn);
	buf_append_str(out, "]");
}

void serial_print(const struct serial_history *h, uint32_t txn, struct buf *out)
{
	static const char *const kinds[] = {"read", "expect", "append", "add"};
	static const char *const outcomes[] = {"no response", "done", "absent", "in doubt", "refused", "failed"};
	const struct serial_txn *t = &h->txns[txn];
	buf_printf(out, "  T%u [%" PRIu64 ", ", txn, t->invoke);
	if (t->complete != HISTORY_NEVER)
		buf_printf(out, "%" PRIu64, t->complete);
	buf_printf(out, "] client %u, %s%s%s%s%s:", t->client, t->weak ? "weak " : "",
		   t->single ? "single-key, " : "", outcomes[t->outcome],
		   t->told_committed ? ", reported as committed" : "",
		   t->told_never ? ", reported as not applied" : "");
	for (const struct serial_step *s = &h->steps[t->first]; s < &h->steps[t->first + t->count]; s++) {
		buf_printf(out, " %s key %u", kinds[s->kind], s->key);
		if (s->overwrites)
			buf_printf(out, " set to %" PRId64, s->new_balance);
		else if (s->kind == SERIAL_ADD)
			buf_printf(out, " %+" PRId64, s->delta);
		if (s->kind == SERIAL_EXPECT)
			buf_printf(out, " at %" PRIx64 ".%" PRIx64, s->expected.hi, s->expected.lo);
		if (s->seen)
			print_seen(h, s, out);
		if (!stamp_is_none(s->version))
			buf_printf(out, " (%" PRIx64 ".%" PRIx64 ")", s->version.hi, s->version.lo);
		buf_append_u8(out, ';');
	}
	buf_append_u8(out, '\n');
}

void serial_print_named(const struct serial_history *h, const struct verdict *v, struct buf *out)
{
	for (const char *at = strchr(v->message, 'T'); at; at = strchr(at + 1, 'T')) {
		char *end;
		uint64_t txn = strtoull(at + 1, &end, 10);
		if (end > at + 1 && txn < h->txn_count)
			serial_print(h, (uint32_t)txn, out);
	}
}
