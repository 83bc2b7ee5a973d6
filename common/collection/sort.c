/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/sort.h"

#include "base/decimal.h"
#include "collection/call.h"

/** The first * stands for an element. "->FIELD" after it selects a field of the hash with that name. */
struct sort_pattern {
	bool is_element; /* "#" */
	bool names_keys; /* it has a * */
	struct slice before, after, field;
};

struct sort_query {
	uint32_t source; /* the index of its key */
	int64_t round;
	bool descends, by_bytes;
	bool keeps_order; /* BY with a pattern that names no key */
	int64_t offset, count;
	struct sort_pattern by;
	uint32_t get_count;
	struct sort_pattern *patterns;
	bool gets_keys;
};

/** `item` is what it is ordered by. */
struct sort_entry {
	struct coll_item item;
	struct slice element;
};

struct sorting {
	struct sort_query query;
	enum { SORT_PARSES, SORT_COLLECTS, SORT_WEIGHS, SORT_ORDERS, SORT_DELIVERS } stage;
	uint64_t done; /* in that stage */
	struct coll_view *view;
	struct coll_span chosen; /* by LIMIT, among the tuples */
};

/* ---- For the caller ---- */

void sort_list_keys(struct slice question, struct buf *names)
{
	KV_ASSERT(sort_is_question(question));
	const uint8_t *end = question.data + question.size;
	for (const uint8_t *at = question.data; (at = memchr(at, '$', (size_t)(end - at)));) {
		size_t size = 0;
		while (*++at != '\r')
			size = 10 * size + (size_t)(*at - '0');
		const struct slice name = slice_of(at + strlen("\r\n"), size);
		buf_append(names, &name, sizeof name);
		at = name.data + name.size;
	}
}

uint32_t sort_find_target(uint32_t argc, const struct slice *argv, uint32_t first)
{
	uint32_t target = 0;
	for (uint32_t at = first; at + 1 < argc; at++) {
		if (resp_is(argv[at], "store"))
			target = ++at;
		else if (resp_is(argv[at], "by") || resp_is(argv[at], "get"))
			at++;
	}
	return target;
}

/* ---- Arguments ---- */

static struct sort_pattern pattern_of(struct slice text)
{
	const uint8_t *star = text.size > 0 ? memchr(text.data, '*', text.size) : NULL;
	if (!star)
		return (struct sort_pattern){.is_element = slice_equal(text, slice_str("#"))};

	const uint8_t *end = text.data + text.size, *arrow = memmem(star, (size_t)(end - star), "->", strlen("->"));
	struct sort_pattern p = {.names_keys = true, .before = slice_of(text.data, (size_t)(star - text.data))};
	if (arrow && arrow + strlen("->") < end) {
		p.field = slice_of(arrow + strlen("->"), (size_t)(end - arrow) - strlen("->"));
		end = arrow;
	}
	p.after = slice_of(star + 1, (size_t)(end - star) - 1);
	return p;
}

static bool stores(const struct coll_call *call) { return call->command->flags & COLL_STORES; }

/** Reads the option at the argument *AT, and steps over it. */
static bool parse_option(struct coll_call *call, uint32_t *at, struct sort_query *q)
{
	if (coll_take_option(call, at, "asc", 0)) {
		q->descends = false;
	} else if (coll_take_option(call, at, "desc", 0)) {
		q->descends = true;
	} else if (coll_take_option(call, at, "alpha", 0)) {
		q->by_bytes = true;
	} else if (coll_take_option(call, at, "limit", 2)) {
		return coll_integer(call, (*at)++, &q->offset) && coll_integer(call, (*at)++, &q->count);
	} else if (coll_take_option(call, at, "by", 1)) {
		q->by = pattern_of(call->argv[(*at)++]);
		q->keeps_order |= !q->by.names_keys;
	} else if (coll_take_option(call, at, "get", 1)) {
		q->patterns[q->get_count] = pattern_of(call->argv[(*at)++]);
		q->gets_keys |= q->patterns[q->get_count++].names_keys;
	} else if (stores(call) && coll_take_option(call, at, "store", 1)) {
		++*at;
	} else {
		return coll_fail(call, REASON_SYNTAX);
	}
	return true;
}

static bool parse(struct coll_call *call, struct sort_query *q)
{
	uint32_t key_count = call->progress->key_count;
	uint32_t at = key_count > 0 ? coll_key_position(call->command, key_count - 1) + 1 : call->argc;
	if (at == call->argc)
		return coll_fail(call, REASON_SYNTAX);
	*q = (struct sort_query){.source = stores(call), .count = -1};
	q->patterns = coll_zeroed(call, ((call->argc - at) / 2 + 1) * sizeof *q->patterns);
	if (!coll_integer(call, at++, &q->round))
		return false;
	while (at < call->argc) {
		if (!parse_option(call, &at, q))
			return false;
	}

	if (q->keeps_order)
		q->by = (struct sort_pattern){0};
	if (q->get_count == 0)
		q->patterns[q->get_count++].is_element = true;
	return true;
}

static bool open_source(struct coll_call *call, struct sorting *s)
{
	struct sort_query *q = &s->query;
	const struct coll_key *key = &call->keys[q->source];
	bool is_sortable = key->exists && (key->type == VALUE_SET || key->type == VALUE_ZSET);
	if (!coll_open(call, q->source, is_sortable ? key->type : VALUE_LIST, &s->view))
		return false;

	/* A set has no order of its own to keep. */
	if (q->keeps_order && s->view->type == VALUE_SET) {
		q->keeps_order = false;
		q->by_bytes = true;
	}

	int64_t count = s->view->count, from = MIN(MAX(q->offset, (int64_t)0), count);
	int64_t to = q->count < 0 ? count : from + MIN(q->count, count - from);
	s->chosen = (struct coll_span){(uint32_t)from, (uint32_t)to};
	return true;
}

/* ---- Other keys ---- */

static void name_key(const struct sort_pattern *pattern, struct slice element, struct buf *name)
{
	buf_clear(name);
	buf_append_slice(name, pattern->before);
	buf_append_slice(name, element);
	buf_append_slice(name, pattern->after);
}

/** False if NAME is none of the KEYs. */
static bool find_key(const struct coll_call *call, const struct sort_query *q, struct slice name, uint32_t *ret)
{
	for (uint32_t low = q->source + 1, high = call->progress->key_count; low < high;) {
		*ret = low + (high - low) / 2;
		int order = slice_compare(call->argv[coll_key_position(call->command, *ret)], name);
		if (order == 0)
			return true;
		if (order < 0)
			low = *ret + 1;
		else
			high = *ret;
	}
	return false;
}

/** What PATTERN gives for ELEMENT, until the run ends. False if there is nothing, or the run has halted. */
static bool look_up(struct coll_call *call, const struct sort_query *q, const struct sort_pattern *pattern,
		    struct slice element, struct slice *ret)
{
	*ret = element;
	if (!pattern->names_keys)
		return pattern->is_element;

	CLEANUP(buf_release) struct buf name = BUF_INIT;
	uint32_t index, position;
	name_key(pattern, element, &name);
	call->progress->effort.spent += COST_SEARCH + name.size / BYTES_PER_COST;
	enum value_type type = pattern->field.size > 0 ? VALUE_HASH : VALUE_STRING;
	if (!find_key(call, q, buf_slice(&name), &index) || !call->keys[index].exists ||
	    call->keys[index].type != type)
		return false;
	if (type == VALUE_STRING)
		return coll_open_string(call, index, ret);

	struct coll_view *hash;
	struct coll_item field;
	if (!coll_open(call, index, VALUE_HASH, &hash) ||
	    !coll_view_find(hash, pattern->field, &position, &field) || coll_item_has_expired(&field, call->now_ms))
		return false;
	*ret = field.value;
	return coll_goes_on(call);
}

static struct sort_entry *entry_at(const struct coll_call *call, uint64_t index)
{
	KV_ASSERT(index < call->progress->tuples.count);
	return container_of(call->progress->tuples.tuples[index].item, struct sort_entry, item);
}

/** The chosen entry number INDEX. The tuples ascend, unless they were collected in the order of the result. */
static const struct sort_entry *chosen_at(const struct coll_call *call, const struct sorting *s, uint64_t index)
{
	if (s->query.keeps_order)
		return entry_at(call, index);
	index += s->chosen.from;
	return entry_at(call, s->query.descends ? call->progress->tuples.count - 1 - index : index);
}

/** Replies with the keys that BY names, or else those that GET does. */
static void ask(struct coll_call *call, struct sorting *s, bool for_weights)
{
	const struct sort_query *q = &s->query;
	const struct sort_pattern *patterns = for_weights ? &q->by : q->patterns;
	uint32_t width = for_weights ? 1 : q->get_count;
	uint64_t count =
		(uint64_t)width * (for_weights ? call->progress->tuples.count : coll_span_count(s->chosen));
	if (count > COLL_LOOKUPS_MAX) {
		coll_fail_as(call, FAILURE_TOO_LARGE,
			     "BY and GET may each look up at most %u values; use LIMIT, or keep a sorted set",
			     COLL_LOOKUPS_MAX);
		return;
	}

	CLEANUP(buf_release) struct buf name = BUF_INIT;
	if (call->progress->replied == 0)
		resp_reply_set(call->out, /* resp3= */ true, count);
	for (; s->done < count && coll_replies_on(call, COST_ITEM); s->done++) {
		const struct sort_pattern *pattern = &patterns[s->done % width];
		const struct sort_entry *e =
			for_weights ? entry_at(call, s->done) : chosen_at(call, s, s->done / width);
		name_key(pattern, pattern->names_keys ? e->element : slice_of(NULL, 0), &name);
		resp_reply_bulk(call->out, buf_slice(&name));
	}
}

/* ---- The stages. Each returns true once it is complete ---- */

static bool collect(struct coll_call *call, struct sorting *s)
{
	const struct sort_query *q = &s->query;
	uint32_t count = s->view->count;
	bool reverse = q->keeps_order && q->descends;
	struct coll_span span = q->keeps_order ? s->chosen : coll_view_all(s->view);
	if (reverse)
		span = (struct coll_span){count - span.to, count - span.from};

	for (struct coll_item item; s->done < coll_span_count(span); s->done++) {
		if (!coll_may_hold(call) ||
		    !coll_tree_read(s->view->trees, span, reverse, (uint32_t)s->done, &item))
			return false;
		struct sort_entry *entry = coll_collect(call, s->view->trees, &item, sizeof *entry);
		entry->element = entry->item.member;
	}
	return true;
}

/** Gives TUPLE its place. An element without a weight has the number 0, or sorts before all bytes. */
static bool weigh_one(struct coll_call *call, const struct sort_query *q, struct coll_tuple *tuple)
{
	struct sort_entry *entry = container_of(tuple->item, struct sort_entry, item);
	struct slice weight = entry->element;
	bool has_weight = !q->by.names_keys || look_up(call, q, &q->by, entry->element, &weight);
	if (!coll_goes_on(call))
		return false;

	if (q->by_bytes) {
		if (q->by.names_keys)
			entry->item.member = has_weight ? coll_copy(call, weight) : slice_of(NULL, 0);
		tuple->prefix = has_weight ? coll_place_of(ORDER_MEMBER, &entry->item).prefix / 2 + 1 : 0;
		return true;
	}
	entry->item.score = 0;
	if (has_weight && !decimal_parse_double(weight, &entry->item.score))
		return coll_fail(call, "One or more scores can't be converted into double");
	tuple->prefix = coll_place_of(ORDER_SCORE, &entry->item).prefix;
	return true;
}

static bool weigh(struct coll_call *call, struct sorting *s)
{
	struct coll_progress *p = call->progress;
	if (s->query.by.names_keys && s->query.round == 0) {
		ask(call, s, /* for_weights= */ true);
		return false;
	}
	for (; !s->query.keeps_order && s->done < p->tuples.count; s->done++) {
		if (!coll_may_hold(call) || !coll_step(&p->effort, COST_ITEM) ||
		    !weigh_one(call, &s->query, &p->tuples.tuples[s->done]))
			return false;
	}
	return true;
}

/** Appends result number `done` to the reply or to the new list. */
static bool deliver_one(struct coll_call *call, struct sorting *s)
{
	const struct sort_query *q = &s->query;
	struct coll_progress *p = call->progress;
	struct slice value;
	bool exists = look_up(call, q, &q->patterns[s->done % q->get_count],
			      chosen_at(call, s, s->done / q->get_count)->element, &value);
	if (!coll_goes_on(call))
		return false;

	p->effort.spent += value.size / BYTES_PER_COST;
	if (stores(call)) {
		const struct coll_item item = {.member = exists ? value : slice_str("")};
		p->tuples_size += coll_item_size(VALUE_LIST, &item);
		coll_append_item(&p->stored, VALUE_LIST, &item);
		return coll_may_store(call);
	}
	if (exists)
		resp_reply_bulk(call->out, value);
	else
		resp_reply_null(call->out, call->resp3);
	return true;
}

static void deliver(struct coll_call *call, struct sorting *s)
{
	const struct sort_query *q = &s->query;
	struct coll_progress *p = call->progress;
	if (q->gets_keys && q->round == (q->by.names_keys ? 1 : 0)) {
		ask(call, s, /* for_weights= */ false);
		return;
	}

	/* Each result takes a byte, so the limits on the size end the loop long before the count overflows. */
	uint64_t count = (uint64_t)q->get_count * coll_span_count(s->chosen);
	if (!stores(call) && p->replied == 0)
		resp_reply_array(call->out, count);
	else if (stores(call) && count > 0 && p->stored.size == 0)
		coll_append_header(&p->stored, (uint32_t)count);
	for (; s->done < count; s->done++) {
		if (!coll_replies_on(call, COST_ITEM) || !deliver_one(call, s))
			return;
	}

	if (stores(call)) {
		coll_sort_keep(&p->tuples, 0);
		coll_store_encoded(call, VALUE_LIST, (uint32_t)count);
	}
}

static void next_stage(struct sorting *s)
{
	s->stage++;
	s->done = 0;
}

void coll_sortwith(struct coll_call *call)
{
	struct coll_progress *p = call->progress;
	struct sorting *s = coll_state(call, sizeof *s);
	if (s->stage == SORT_PARSES && parse(call, &s->query) && open_source(call, s))
		next_stage(s);
	if (s->stage == SORT_COLLECTS && collect(call, s))
		next_stage(s);
	if (s->stage == SORT_WEIGHS && weigh(call, s))
		next_stage(s);
	if (s->stage == SORT_ORDERS && (s->query.keeps_order || coll_sort_run(&p->tuples, ORDER_NONE, &p->effort)))
		next_stage(s);
	if (s->stage == SORT_DELIVERS)
		deliver(call, s);
}

void coll_sortinto(struct coll_call *call) { coll_sortwith(call); }
