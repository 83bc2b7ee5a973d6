/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Unions, intersections and differences of sets and sorted sets.
 *
 * An intersection or difference streams its first input and looks each member up in the others, so it holds only its result and
 * can stop at a limit. Paged inputs share one order, so each page is read once. A union adds its inputs to a hash table, and so does
 * a difference of many. As in Redis, the smaller inputs come first, which decides how a sum rounds.
 */
#include "base/hash.h"
#include "collection/call.h"

#define LIMIT_ERROR "LIMIT can't be negative"

enum {
	PROBED_INPUTS_MAX = 8, /* of a difference whose first input fits a table */
	ITEMS_PER_PAGE_GUESS = 64,
};

enum operation { UNION, INTERSECTION, DIFFERENCE };
enum outlet { TO_REPLY, TO_KEY, TO_COUNT };
enum aggregate { AGGREGATE_SUM, AGGREGATE_MIN, AGGREGATE_MAX };

struct input {
	const struct coll_key *key;
	struct coll_view *view; /* NULL if the key is absent */
	uint32_t count;
	double weight;
};

struct combine_tuple {
	struct coll_item item;
	struct hmap_node link;
	uint32_t inputs; /* that have the member */
};

struct combine_job {
	enum value_type type; /* of the result */
	enum operation operation;
	enum outlet outlet;
	enum aggregate aggregate;
	bool with_scores;
	int64_t limit; /* 0: none */
	uint32_t input_count;
	struct input *inputs;

	/* How far it has come. */
	uint32_t opened, input, position;
	uint64_t input_size, input_items, read;
	uint32_t sifted, found; /* tuples of the table; members of the result */
};

/* ---- arguments ---- */

/** Reports why coll_key_count found no keys. */
static void fail_key_count(struct coll_call *call, const struct combine_job *job)
{
	int64_t count;
	if (job->type == VALUE_SET) {
		if (coll_at_least(call, 1, 1, COLL_NUMKEYS_ERROR, &count))
			coll_fail(call, "Number of keys can't be greater than number of args");
	} else if (coll_integer(call, job->outlet == TO_KEY ? 2 : 1, &count) && count < 1) {
		coll_fail(call, "at least 1 input key is needed for '%s' command", call->command->name);
	} else {
		coll_fail(call, REASON_SYNTAX);
	}
}

static bool check_types(struct coll_call *call, const struct combine_job *job)
{
	for (uint32_t i = 0; i < job->input_count; i++) {
		const struct coll_key *key = job->inputs[i].key;
		if (key->exists && key->type != VALUE_SET && key->type != job->type)
			return coll_fail_type(call);
	}
	return true;
}

/** Reads the option at AT. Returns the number of its arguments with its name, or 0 if the call has failed. */
static uint32_t parse_option(struct coll_call *call, uint32_t at, struct combine_job *job)
{
	static const char *const aggregates[] = {
		[AGGREGATE_SUM] = "sum", [AGGREGATE_MIN] = "min", [AGGREGATE_MAX] = "max"};
	uint32_t values = call->argc - at - 1;
	bool has_scores = job->operation != DIFFERENCE && job->outlet != TO_COUNT;
	if (has_scores && values >= job->input_count && coll_arg_is(call, at, "weights")) {
		for (uint32_t i = 0; i < job->input_count; i++) {
			if (!decimal_parse_double(call->argv[at + 1 + i], &job->inputs[i].weight))
				return coll_fail(call, "weight value is not a float");
		}
		return 1 + job->input_count;
	}
	for (uint32_t i = 0; has_scores && i < ARRAY_SIZE(aggregates); i++) {
		if (coll_arg_is(call, at, "aggregate") && coll_arg_is(call, at + 1, aggregates[i])) {
			job->aggregate = (enum aggregate)i;
			return 2;
		}
	}
	if (job->outlet == TO_REPLY && coll_arg_is(call, at, "withscores")) {
		job->with_scores = true;
		return 1;
	}
	if (job->outlet == TO_COUNT && values > 0 && coll_arg_is(call, at, "limit"))
		return coll_at_least(call, at + 1, 0, LIMIT_ERROR, &job->limit) ? 2 : 0;
	return coll_fail(call, REASON_SYNTAX);
}

static bool parse(struct coll_call *call, struct combine_job *job)
{
	uint32_t key_count = coll_key_count(call->command, call->argc, call->argv), targets = job->outlet == TO_KEY;
	if (key_count == 0) {
		fail_key_count(call, job);
		return false;
	}
	job->input_count = key_count - targets;
	if (job->input_count > COLL_INPUTS_MAX)
		return coll_fail_as(call, FAILURE_TOO_LARGE, "a command may combine at most %u keys; combine fewer",
				    COLL_INPUTS_MAX);
	job->inputs = coll_zeroed(call, job->input_count * sizeof *job->inputs);
	for (uint32_t i = 0; i < job->input_count; i++)
		job->inputs[i] = (struct input){.key = &call->keys[targets + i], .weight = 1};
	if (job->type == VALUE_ZSET && !check_types(call, job))
		return false;
	for (uint32_t at = coll_key_position(call->command, key_count - 1) + 1; at < call->argc && !call->failed;)
		at += parse_option(call, at, job);
	return !call->failed && check_types(call, job);
}

/* ---- the inputs ---- */

static int by_count(const void *left, const void *right)
{
	const struct input *a = left, *b = right;
	if (a->count != b->count)
		return a->count < b->count ? -1 : 1;
	return (a->key > b->key) - (a->key < b->key);
}

static bool fail_inputs(struct coll_call *call)
{
	return coll_fail_as(call, FAILURE_TOO_LARGE,
			    "the inputs may have at most %u members and %u MiB together; combine fewer keys",
			    COLL_INPUT_ITEMS_MAX, COLL_INPUT_SIZE_MAX >> 20);
}

static bool open_inputs(struct coll_call *call, struct combine_job *job)
{
	KV_ASSERT(job->inputs);
	while (job->opened < job->input_count) {
		struct input *input = &job->inputs[job->opened];
		const struct coll_key *key = input->key;
		if (!coll_step(&call->progress->effort, COST_SEARCH))
			return false;
		job->input_size += key->value.size / (coll_is_root(key->type, key->value) ? 2 : 1);
		if (job->input_size > COLL_INPUT_SIZE_MAX)
			return fail_inputs(call);
		if (key->exists && !coll_open(call, (uint32_t)(key - call->keys), key->type, &input->view))
			return false;
		input->count = key->exists ? input->view->count : 0;
		job->input_items += input->count;
		if (++job->opened == job->input_count && job->operation != DIFFERENCE)
			qsort(job->inputs, job->input_count, sizeof *job->inputs, by_count);
	}
	return true;
}

/** Not the index of a plain sorted set, which may appear between two runs. */
static struct coll_tree *tree_of(const struct input *input)
{
	return input->view->paged ? coll_view_members(input->view) : input->view->trees;
}

/** Reads the item at the job's position. With a limit, it reads only as far ahead as it has come. */
static bool read_input(struct coll_call *call, struct combine_job *job, const struct input *input,
		       struct coll_item *ret)
{
	struct coll_span span = {0, job->limit > 0 ? MIN(input->count, 2 * job->position + 1) : input->count};
	if (call->effort == 0 && ++job->read > COLL_INPUT_ITEMS_MAX)
		fail_inputs(call);
	return !call->failed && coll_may_hold(call) &&
	       coll_tree_read(tree_of(input), span, /* reverse= */ false, job->position, ret);
}

static double zero_if_nan(double score) { return __builtin_isnan(score) ? 0 : score; }

/** Infinity times a weight of 0 is NaN. Redis takes that as 0, except from the later inputs of an intersection. */
static void add_score(const struct combine_job *job, struct combine_tuple *tuple, const struct input *input,
		      const struct coll_item *item)
{
	double score = input->weight * (input->view->type == VALUE_SET ? 1 : item->score);
	if (tuple->inputs == 0 || job->operation == UNION)
		score = zero_if_nan(score);
	if (tuple->inputs++ == 0)
		tuple->item.score = score;
	else if (job->aggregate == AGGREGATE_SUM)
		tuple->item.score = zero_if_nan(tuple->item.score + score);
	else if (job->aggregate == AGGREGATE_MIN)
		tuple->item.score = score < tuple->item.score ? score : tuple->item.score;
	else
		tuple->item.score = score > tuple->item.score ? score : tuple->item.score;
}

/** Counts ITEM as a member of the result. */
static bool admit(struct coll_call *call, struct combine_job *job, const struct coll_item *item)
{
	job->found++;
	call->progress->tuples_size += coll_item_size(job->type, item);
	return job->outlet != TO_KEY || coll_may_store(call);
}

/* ---- by looking up ---- */

/** Asks for the pages of OTHER that the next members of the first input will need. */
static void probe_ahead(const struct combine_job *job, const struct input *other)
{
	struct coll_tree *tree = tree_of(job->inputs);
	uint64_t stride = 1 + (uint64_t)job->inputs->count * ITEMS_PER_PAGE_GUESS / other->count;
	uint64_t pages = coll_missing_max(tree->effort), ahead = stride * pages;
	uint64_t end = job->position + (job->limit > 0 ? MIN(ahead, job->position) : ahead);
	for (uint64_t at = job->position + stride;
	     at < MIN(end, job->inputs->count) && tree->effort->missing < pages; at += stride) {
		struct coll_item item = coll_tree_at(tree, (uint32_t)at);
		if (item.member.data)
			coll_tree_rank(tree_of(other), coll_place_of(ORDER_HASH, &item));
	}
}

/** Whether TUPLE's member belongs to the result. Adds its scores. */
static bool probe(struct coll_call *call, const struct combine_job *job, struct combine_tuple *tuple)
{
	for (const struct input *other = job->inputs + 1; other != job->inputs + job->input_count; other++) {
		struct coll_item item;
		uint32_t position;
		bool found = other->count > 0 && coll_view_find(other->view, tuple->item.member, &position, &item);
		if (other->count > 0 && call->progress->effort.missing)
			probe_ahead(job, other);
		if (!coll_goes_on(call) || found != (job->operation == INTERSECTION))
			return false;
		if (found)
			add_score(job, tuple, other, &item);
	}
	return true;
}

static bool stream(struct coll_call *call, struct combine_job *job)
{
	const struct input *first = job->inputs;
	for (; job->position < first->count && (job->limit == 0 || job->found < job->limit); job->position++) {
		struct combine_tuple tuple = {0};
		for (uint32_t i = 1; i < job->input_count; i++) {
			if (job->inputs[i].view &&
			    !coll_view_expect(job->inputs[i].view, job->limit > 0 ? 1 : first->count))
				return false;
		}
		if (!read_input(call, job, first, &tuple.item))
			return false;
		add_score(job, &tuple, first, &tuple.item);
		if (probe(call, job, &tuple) && admit(call, job, &tuple.item) && job->outlet != TO_COUNT)
			coll_collect(call, tree_of(first), &tuple.item, sizeof tuple.item);
		if (!coll_goes_on(call))
			return false;
	}
	return true;
}

/* ---- by a table ---- */

static void add_to_table(struct coll_call *call, struct combine_job *job, const struct input *input,
			 const struct coll_item *item)
{
	struct hmap *table = &call->progress->table;
	uint64_t hash = hash64_seeded(item->member, call->seed);
	call->progress->effort.spent += COST_SEARCH;
	for (struct hmap_node *node = hmap_first_same(table, hash); node; node = hmap_next_same(node)) {
		struct combine_tuple *tuple = container_of(node, struct combine_tuple, link);
		if (slice_equal(tuple->item.member, item->member)) {
			add_score(job, tuple, input, item);
			return;
		}
	}
	if (job->operation == UNION ? !admit(call, job, item) : input != job->inputs)
		return;
	struct combine_tuple *tuple = coll_collect(call, tree_of(input), item, sizeof *tuple);
	hmap_add(table, &tuple->link, hash);
	add_score(job, tuple, input, item);
}

static bool tabulate(struct coll_call *call, struct combine_job *job)
{
	struct coll_sort *tuples = &call->progress->tuples;
	hmap_reserve(&call->progress->table, MIN(job->input_items, COLL_HELD_ITEMS_MAX));
	for (; job->input < job->input_count; job->input++, job->position = 0) {
		const struct input *input = &job->inputs[job->input];
		for (struct coll_item item; job->position < input->count; job->position++) {
			if (!read_input(call, job, input, &item))
				return false;
			add_to_table(call, job, input, &item);
		}
	}
	for (; job->operation == DIFFERENCE && job->sifted < tuples->count; job->sifted++) {
		struct combine_tuple *tuple =
			container_of(tuples->tuples[job->sifted].item, struct combine_tuple, item);
		if (!coll_step(&call->progress->effort, COST_ITEM))
			return false;
		if (tuple->inputs == 1 && admit(call, job, &tuple->item))
			tuples->tuples[job->found - 1].item = &tuple->item;
	}
	if (!call->failed)
		tuples->count = job->found;
	return !call->failed;
}

static bool needs_table(const struct combine_job *job)
{
	if (job->operation != DIFFERENCE)
		return job->operation == UNION;
	uint64_t first = job->inputs->count;
	return job->input_count > PROBED_INPUTS_MAX && first <= COLL_INPUT_ITEMS_MAX &&
	       first * job->input_count > job->input_items;
}

/* ---- the result ---- */

static void reply_tuples(struct coll_call *call, const struct combine_job *job)
{
	struct coll_progress *p = call->progress;
	enum coll_shape shape = job->with_scores ? coll_pairs(call) : SHAPE_MEMBER;
	if (!coll_sort_run(&p->tuples, coll_order_of(job->type, /* paged= */ false), &p->effort))
		return;
	if (job->type == VALUE_SET)
		resp_reply_set(call->out, call->resp3, job->found);
	else
		coll_reply_head(call, shape, job->found);
	coll_reply_tuples(call, job->type, NULL, shape);
}

static void combine(struct coll_call *call, enum value_type type, enum operation operation, enum outlet outlet)
{
	struct combine_job *job = coll_state(call, sizeof *job);
	if (!job->inputs) {
		*job = (struct combine_job){.type = type, .operation = operation, .outlet = outlet};
		if (!parse(call, job))
			return;
	}
	if (!open_inputs(call, job))
		return;
	if (!(needs_table(job) ? tabulate(call, job) : stream(call, job)))
		return;
	if (outlet == TO_KEY)
		coll_store_tuples(call, type);
	else if (outlet == TO_REPLY)
		reply_tuples(call, job);
	else
		resp_reply_integer(call->out, job->found);
}

void coll_sunion(struct coll_call *call) { combine(call, VALUE_SET, UNION, TO_REPLY); }

void coll_sunionstore(struct coll_call *call) { combine(call, VALUE_SET, UNION, TO_KEY); }

void coll_sinter(struct coll_call *call) { combine(call, VALUE_SET, INTERSECTION, TO_REPLY); }

void coll_sinterstore(struct coll_call *call) { combine(call, VALUE_SET, INTERSECTION, TO_KEY); }

void coll_sintercard(struct coll_call *call) { combine(call, VALUE_SET, INTERSECTION, TO_COUNT); }

void coll_sdiff(struct coll_call *call) { combine(call, VALUE_SET, DIFFERENCE, TO_REPLY); }

void coll_sdiffstore(struct coll_call *call) { combine(call, VALUE_SET, DIFFERENCE, TO_KEY); }

void coll_zunion(struct coll_call *call) { combine(call, VALUE_ZSET, UNION, TO_REPLY); }

void coll_zunionstore(struct coll_call *call) { combine(call, VALUE_ZSET, UNION, TO_KEY); }

void coll_zinter(struct coll_call *call) { combine(call, VALUE_ZSET, INTERSECTION, TO_REPLY); }

void coll_zinterstore(struct coll_call *call) { combine(call, VALUE_ZSET, INTERSECTION, TO_KEY); }

void coll_zintercard(struct coll_call *call) { combine(call, VALUE_ZSET, INTERSECTION, TO_COUNT); }

void coll_zdiff(struct coll_call *call) { combine(call, VALUE_ZSET, DIFFERENCE, TO_REPLY); }

void coll_zdiffstore(struct coll_call *call) { combine(call, VALUE_ZSET, DIFFERENCE, TO_KEY); }
