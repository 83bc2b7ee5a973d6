/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/port/record.h"

#include "base/cover.h"
#include "collection/operand.h"
#include "replication/txn/txn_limits.h"
#include "tests/sim/txn/request.h"
#include "tests/sim/workload/value.h"
#include "verify/check_serial.h"

#define FAIL(r, check, ...) verdict_fail((r)->verdict, check, UINT32_MAX, __VA_ARGS__)

struct note {
	enum sim_verb verb;
	uint32_t amount;
	uint32_t place;        /* of a pushed item among those that were popped, from 1; 0 if it was not */
	uint32_t popper;       /* the transaction that got it */
	uint32_t first, count; /* of a pop or peek: its part of `shown` */
	bool shows_all;        /* the queue had no further item */
};

static struct note *note_at(const struct sim_record *r, size_t step)
{
	return (struct note *)(void *)r->notes.data + step;
}

static const struct serial_txn *txn_at(const struct sim_record *r, size_t step)
{
	return &r->history.txns[r->history.steps[step].txn];
}

void sim_record_init(struct sim_record *r, struct verdict *verdict)
{
	*r = (struct sim_record){.verdict = verdict};
	serial_init(&r->history, SIM_LOGS);
}

void sim_record_release(struct sim_record *r)
{
	serial_release(&r->history);
	buf_release(&r->notes);
	buf_release(&r->shown);
}

/* --- steps --- */

static void encode_list_command(struct sim_action *a)
{
	CLEANUP(buf_release) struct buf argument = BUF_INIT;
	if (a->verb == VERB_PUSH)
		buf_printf(&argument, "#%-*u", (int)a->amount - 1, a->index);
	else
		buf_printf(&argument, "%u", a->amount);
	const struct slice argv[] = {slice_str(a->verb == VERB_PUSH ? "rpush" : "lpop"), a->step.key,
				     buf_slice(&argument)};
	const struct coll_call call = {
		.command = coll_command_find(argv[0]), .argc = ARRAY_SIZE(argv), .argv = argv};
	coll_operand_encode(&call, &a->operand);
}

void sim_record_add(struct sim_record *r, struct sim_action *a)
{
	struct txn_step *step = &a->step;
	a->index = r->history.step_count;
	struct serial_step *s =
		serial_add(&r->history, SERIAL_READ, a->key); /* which says nothing until it is seen */
	const struct note note = {.verb = a->verb, .amount = a->amount};
	buf_append(&r->notes, &note, sizeof note);
	*step = (struct txn_step){.kind = STEP_UPDATE, .bucket = SIM_TXN_BUCKET, .key = value_key(a->key, a->name)};
	switch (a->verb) {
	case VERB_READ:
	case VERB_PEEK:
		step->kind = STEP_READ;
		break;
	case VERB_WATCH:
		s->kind = SERIAL_EXPECT;
		s->expected.hi = (uint64_t)r->known[a->key].value;
		step->kind = STEP_CHECK;
		step->has_expected = true;
		step->expected = r->known[a->key].version;
		break;
	case VERB_INCR:
		s->kind = SERIAL_ADD;
		s->delta = step->delta = 1;
		step->update.action = UPDATE_INCR;
		break;
	case VERB_PUT:
		s->kind = SERIAL_ADD;
		s->as_put = s->overwrites = true;
		s->new_balance = a->index + 1;
		step->update.action = UPDATE_SET;
		serial_value(&r->history, s, &a->operand);
		break;
	case VERB_APPEND:
		s->kind = SERIAL_APPEND;
		step->update.action = UPDATE_APPEND;
		serial_value(&r->history, s, &a->operand);
		break;
	case VERB_PUSH:
	case VERB_POP:
		step->update.action = UPDATE_COLLECTION;
		step->optional = true;
		encode_list_command(a);
		break;
	case VERB_MISMATCH:
	case VERB_FAIL:
		step->update = (struct msg_update){.action = UPDATE_SET, .if_match = true, .match_size = 1};
		step->optional = a->verb == VERB_MISMATCH;
		buf_append_str(&a->operand, "!?");
		break;
	case VERB_STRAY:
		step->bucket++;
		step->update.action = UPDATE_SET;
		break;
	}
	step->value = buf_slice(&a->operand);
}

/* --- results --- */

static void take_items(struct sim_record *r, struct sim_action *a)
{
	const struct serial_history *h = &r->history;
	uint32_t txn = h->steps[a->index].txn;
	struct note *note = note_at(r, a->index);
	note->first = (uint32_t)(r->shown.size / sizeof(size_t));
	COVER_IF(a->verb == VERB_POP && a->value.size > TXN_RESULTS_KEPT_MAX, port_large_result);
	for (const char *at = strchr(buf_cstr(&a->value), '#'); at; at = strchr(at + 1, '#')) {
		size_t push = strtoul(at + 1, NULL, 10);
		struct note *item = push < h->step_count && h->steps[push].key == a->key ? note_at(r, push) : NULL;
		if (!item || item->verb != VERB_PUSH || item->amount != strcspn(at, "\r")) {
			FAIL(r, "queue", "T%u got an item that nobody had pushed", txn);
			return;
		}
		buf_append(&r->shown, &push, sizeof push);
		note->count++;
		if (a->verb == VERB_PEEK)
			continue;
		if (item->place != 0)
			FAIL(r, "queue", "T%u and T%u popped the same item", item->popper, txn);
		item->place = ++r->popped;
		item->popper = txn;
	}
	note->shows_all = a->verb == VERB_PEEK || note->count < a->amount;
	if (a->verb == VERB_PEEK)
		r->lengths[a->key - SIM_QUEUES] = note->count;
}

void sim_record_result(struct sim_record *r, struct sim_action *a, bool has_version)
{
	struct serial_step *s = &r->history.steps[a->index];
	enum kv_status status = a->result.status;
	bool found_no_item = a->verb == VERB_POP && slice_equal(buf_slice(&a->value), slice_str("*-1\r\n"));
	bool has_succeeded =
		status == KV_OK || found_no_item || (a->step.kind == STEP_READ && status == KV_NOT_FOUND);
	if (a->result.update.lost && a->verb != VERB_MISMATCH)
		FAIL(r, "reply", "the reply to T%u was lost, although its node lives", s->txn);
	else if (has_succeeded == (a->verb == VERB_MISMATCH))
		FAIL(r, "reply", "T%u got %s for key %u", s->txn, status_name(status), a->key);
	if (a->verb == VERB_POP || a->verb == VERB_PEEK)
		take_items(r, a);
	if (a->verb == VERB_PUT)
		s->version.hi = (uint64_t)s->new_balance;
	if (a->verb != VERB_READ && a->verb != VERB_INCR)
		return;
	serial_saw(&r->history, s, buf_slice(&a->value), (struct stamp){0});
	s->version.hi = (uint64_t)s->balance;
	if (has_version && a->key < SIM_REGISTERS && s->balance > r->known[a->key].value) {
		r->known[a->key].value = s->balance;
		r->known[a->key].version = a->result.version;
	}
}

/* --- checks --- */

static bool is_open(const struct serial_txn *t)
{
	return (t->outcome == HISTORY_PENDING || t->outcome == HISTORY_DOUBT) && !t->told_never;
}

/* A put in doubt may take effect after later ones, so its value says nothing about the order. */
static void check_register_read(struct sim_record *r, struct serial_step *read)
{
	size_t put = (size_t)read->balance - 1;
	if (put < r->history.step_count && is_open(txn_at(r, put)))
		read->seen = false;
	else if (put >= r->history.step_count || txn_at(r, put)->outcome != HISTORY_DONE)
		FAIL(r, "serial", "T%u saw a value in key %u that no put had committed", read->txn, read->key);
}

static bool precedes(const struct serial_txn *a, const struct serial_txn *b)
{
	KV_ASSERT(a && b);
	return a->outcome == HISTORY_DONE && (a->complete < b->invoke || (a->client == b->client && a <= b));
}

/* The item of step PUSH was popped. */
static void check_first_in_first_out(struct sim_record *r, uint32_t push)
{
	const struct serial_history *h = &r->history;
	const struct note *item = note_at(r, push);
	for (uint32_t i = 0; i < push; i++) {
		const struct note *older = note_at(r, i);
		if (older->place != 0 && h->steps[i].key == h->steps[push].key &&
		    precedes(txn_at(r, i), txn_at(r, push)) &&
		    (item->popper == older->popper ? item->place < older->place
						   : precedes(&h->txns[item->popper], &h->txns[older->popper])))
			FAIL(r, "queue", "T%u popped the item of T%u before T%u popped that of T%u", item->popper,
			     h->steps[push].txn, older->popper, h->steps[i].txn);
	}
}

/* STEP shows a whole queue: each item once that was certainly there, and none that certainly was not. */
static void check_content(struct sim_record *r, uint32_t step)
{
	const struct serial_history *h = &r->history;
	const struct serial_txn *t = txn_at(r, step);
	const struct note *note = note_at(r, step);
	CLEANUP(free_ptr) uint32_t *times = xcalloc(h->step_count, sizeof *times);
	for (uint32_t i = 0; i < note->count; i++)
		times[((const size_t *)(const void *)r->shown.data)[note->first + i]]++;
	for (uint32_t i = 0; i < h->step_count; i++) {
		const struct note *item = note_at(r, i);
		const struct serial_txn *pusher = txn_at(r, i),
					*popper = item->place ? &h->txns[item->popper] : NULL;
		if (item->verb != VERB_PUSH || h->steps[i].key != h->steps[step].key || pusher == t || popper == t)
			continue;
		bool is_there = popper && precedes(pusher, t) && precedes(t, popper);
		bool is_away = precedes(t, pusher) || (popper && precedes(popper, t)) ||
			       (pusher->outcome != HISTORY_DONE && !is_open(pusher));
		if (times[i] < (is_there ? 1u : 0u) || times[i] > (is_away ? 0u : 1u))
			FAIL(r, "queue", "T%u saw the item of T%u %u times", h->steps[step].txn, h->steps[i].txn,
			     times[i]);
	}
}

static void check_queue(struct sim_record *r, uint32_t key)
{
	const struct serial_history *h = &r->history;
	uint32_t missing = 0, excused = 0;
	for (uint32_t i = 0; i < h->step_count; i++) {
		const struct note *note = note_at(r, i);
		const struct serial_txn *t = txn_at(r, i);
		if (h->steps[i].key != key)
			continue;
		excused += note->verb == VERB_POP && is_open(t) ? note->amount : 0;
		missing += note->verb == VERB_PUSH && t->outcome == HISTORY_DONE && note->place == 0;
		if (note->place != 0 && t->outcome != HISTORY_DONE && !is_open(t))
			FAIL(r, "queue", "T%u popped an item of T%u, which failed", note->popper, h->steps[i].txn);
		if (note->shows_all)
			check_content(r, i);
		if (note->place != 0)
			check_first_in_first_out(r, i);
	}
	if (missing > excused)
		FAIL(r, "queue", "key %u lost %u items, and pops without a reply explain only %u", key, missing,
		     excused);
}

bool sim_record_judge(struct sim_record *r)
{
	for (struct serial_step *s = r->history.steps; s < r->history.steps + r->history.step_count; s++) {
		if (s->seen && s->key >= SIM_REGISTERS && s->balance != 0)
			check_register_read(r, s);
	}
	if (!check_serial(&r->history, r->verdict) || !check_connection_order(&r->history, r->verdict))
		return false;
	for (uint32_t key = SIM_QUEUES; key < SIM_PORT_KEYS; key++)
		check_queue(r, key);
	return !r->verdict->violated;
}
