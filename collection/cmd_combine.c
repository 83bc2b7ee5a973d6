/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Unions, intersections and differences of sets and sorted sets.
 *
 * The members that the result can have go into a sorted table: those of all inputs for a union, and those of the first input
 * otherwise. Each input then adds its scores to the table. As in Redis, the smaller inputs do so first, which decides how a sum rounds.
 */
#include "collection/call.h"

#define LIMIT_ERROR "ERR LIMIT can't be negative"

enum operation { UNION, INTERSECTION, DIFFERENCE };
enum outlet { TO_REPLY, TO_KEY, TO_COUNT };
enum aggregate { AGGREGATE_SUM, AGGREGATE_MIN, AGGREGATE_MAX };

struct input {
	const struct coll_key *key;
	uint32_t count;
	double weight;
};

struct row {
	struct slice member;
	double score;
	uint32_t inputs; /* that have the member */
};

struct job {
	enum value_type type; /* of the result */
	enum operation operation;
	enum outlet outlet;
	enum aggregate aggregate;
	bool with_scores;
	int64_t limit; /* 0: none */
	uint32_t input_count, row_count;
	struct input *inputs;
	struct row *rows;
};

static void job_release(struct job *job)
{
	free(job->inputs);
	free(job->rows);
}

/* ---- arguments ---- */

/** Reports why coll_key_count found no keys. */
static void fail_key_count(struct coll_call *call, const struct job *job)
{
	int64_t count;
	if (job->type == VALUE_SET) {
		if (coll_at_least(call, 1, 1, COLL_NUMKEYS_ERROR, &count))
			coll_fail(call, "ERR Number of keys can't be greater than number of args");
	} else if (coll_integer(call, job->outlet == TO_KEY ? 2 : 1, &count) && count < 1) {
		coll_fail(call, "ERR at least 1 input key is needed for '%s' command", call->command->name);
	} else {
		coll_fail(call, RESP_SYNTAX_ERROR);
	}
}

static bool check_types(struct coll_call *call, const struct job *job)
{
	for (uint32_t i = 0; i < job->input_count; i++) {
		const struct coll_key *key = job->inputs[i].key;
		if (key->exists && key->type != VALUE_SET && key->type != job->type)
			return coll_fail(call, RESP_TYPE_ERROR);
	}
	return true;
}

/** Reads the option at AT. Returns the number of its arguments with its name, or 0 if the call has failed. */
static uint32_t parse_option(struct coll_call *call, uint32_t at, struct job *job)
{
	static const char *const aggregates[] = {
		[AGGREGATE_SUM] = "sum", [AGGREGATE_MIN] = "min", [AGGREGATE_MAX] = "max"};
	uint32_t values = call->argc - at - 1;
	bool has_scores = job->operation != DIFFERENCE && job->outlet != TO_COUNT;
	if (has_scores && values >= job->input_count && coll_arg_is(call, at, "weights")) {
		for (uint32_t i = 0; i < job->input_count; i++) {
			if (!decimal_parse_double(call->argv[at + 1 + i], &job->inputs[i].weight))
				return coll_fail(call, "ERR weight value is not a float");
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
	return coll_fail(call, RESP_SYNTAX_ERROR);
}

static bool parse(struct coll_call *call, struct job *job)
{
	uint32_t key_count = coll_key_count(call->command, call->argc, call->argv), targets = job->outlet == TO_KEY;
	if (key_count == 0) {
		fail_key_count(call, job);
		return false;
	}
	job->input_count = key_count - targets;
	job->inputs = xmalloc(job->input_count * sizeof *job->inputs);
	for (uint32_t i = 0; i < job->input_count; i++)
		job->inputs[i] = (struct input){.key = &call->keys[targets + i], .weight = 1};
	if (job->type == VALUE_ZSET && !check_types(call, job))
		return false;
	for (uint32_t at = coll_key_position(call->command, key_count - 1) + 1; at < call->argc && !call->failed;)
		at += parse_option(call, at, job);
	return !call->failed && check_types(call, job);
}

/* ---- the table ---- */

static struct coll_iter items_of(const struct input *input)
{
	return input->key->exists ? coll_iter_of(input->key->type, input->key->value) : (struct coll_iter){0};
}

static int by_count(const void *left, const void *right)
{
	const struct input *a = left, *b = right;
	if (a->count != b->count)
		return a->count < b->count ? -1 : 1;
	return (a->key > b->key) - (a->key < b->key);
}

static bool measure_inputs(struct coll_call *call, struct job *job)
{
	uint64_t items = 0, size = 0;
	for (uint32_t i = 0; i < job->input_count; i++) {
		job->inputs[i].count = items_of(&job->inputs[i]).left;
		items += job->inputs[i].count;
		size += job->inputs[i].key->value.size;
	}
	if (items > COLL_INPUT_ITEMS_MAX || size > COLL_INPUT_SIZE_MAX)
		return coll_fail(
			call,
			"TOOLARGE the inputs may have at most %u members and %u MiB together; combine fewer keys",
			COLL_INPUT_ITEMS_MAX, COLL_INPUT_SIZE_MAX >> 20);
	if (job->operation != DIFFERENCE)
		qsort(job->inputs, job->input_count, sizeof *job->inputs, by_count);
	return true;
}

static int by_member(const void *a, const void *b)
{
	return slice_compare(((const struct row *)a)->member, ((const struct row *)b)->member);
}

static void make_table(struct job *job)
{
	uint32_t sources = job->operation == UNION ? job->input_count : 1, count = 0;
	size_t room = 1;
	for (uint32_t i = 0; i < sources; i++)
		room += job->inputs[i].count;
	job->rows = xmalloc(room * sizeof *job->rows);
	for (uint32_t i = 0; i < sources; i++) {
		struct coll_iter it = items_of(&job->inputs[i]);
		for (struct coll_item item; coll_iter_next(&it, &item);)
			job->rows[count++] = (struct row){.member = item.member};
	}
	qsort(job->rows, count, sizeof *job->rows, by_member);
	for (uint32_t i = 0; i < count; i++) {
		if (job->row_count == 0 || by_member(&job->rows[job->row_count - 1], &job->rows[i]) != 0)
			job->rows[job->row_count++] = job->rows[i];
	}
}

static double zero_if_nan(double score) { return __builtin_isnan(score) ? 0 : score; }

/** SCORE is NaN for infinity times 0. Redis takes that as 0, except from the later inputs of an intersection. */
static void add_score(const struct job *job, struct row *row, double score)
{
	if (row->inputs == 0 || job->operation == UNION)
		score = zero_if_nan(score);
	if (row->inputs++ == 0)
		row->score = score;
	else if (job->aggregate == AGGREGATE_SUM)
		row->score = zero_if_nan(row->score + score);
	else if (job->aggregate == AGGREGATE_MIN)
		row->score = score < row->score ? score : row->score;
	else
		row->score = score > row->score ? score : row->score;
}

static bool add_input(struct coll_call *call, struct job *job, const struct input *input)
{
	struct coll_iter it = items_of(input);
	for (struct coll_item item; coll_iter_next(&it, &item);) {
		struct row *row = bsearch(&(struct row){.member = item.member}, job->rows, job->row_count,
					  sizeof *job->rows, by_member);
		if (row)
			add_score(job, row, input->weight * (it.type == VALUE_SET ? 1 : item.score));
	}
	return (!it.in.failed && it.in.rest.size == 0) || coll_fail(call, COLL_CORRUPT_ERROR);
}

static struct coll_item item_of(const struct row *row)
{
	return (struct coll_item){.member = row->member, .score = row->score};
}

static int by_score(const void *left, const void *right)
{
	struct coll_item a = item_of(left), b = item_of(right);
	return coll_compare(VALUE_ZSET, &a, &b);
}

/** Leaves the rows of the result, in its stored order. */
static void select_rows(struct job *job)
{
	uint32_t count = 0, needed = job->operation == DIFFERENCE ? 1 : job->input_count;
	for (uint32_t i = 0; i < job->row_count; i++) {
		if (job->operation == UNION || job->rows[i].inputs == needed)
			job->rows[count++] = job->rows[i];
	}
	job->row_count = count;
	if (job->type == VALUE_ZSET && job->outlet != TO_COUNT)
		qsort(job->rows, count, sizeof *job->rows, by_score);
}

/* ---- the result ---- */

static void store_rows(struct coll_call *call, const struct job *job)
{
	coll_begin(call->keys, job->type, COLL_REPLACED);
	for (uint32_t i = 0; i < job->row_count; i++) {
		struct coll_item item = item_of(&job->rows[i]);
		coll_put(call->keys, &item);
	}
	resp_reply_integer(call->out, job->row_count);
}

static void reply_rows(struct coll_call *call, const struct job *job)
{
	enum coll_shape shape = job->with_scores ? coll_pairs(call) : SHAPE_MEMBER;
	if (job->type == VALUE_SET)
		resp_reply_set(call->out, call->resp3, job->row_count);
	else
		coll_reply_head(call, shape, job->row_count);
	for (uint32_t i = 0; i < job->row_count && coll_may_reply(call); i++) {
		struct coll_item item = item_of(&job->rows[i]);
		coll_reply_item(call, job->type, shape, &item);
	}
}

static void combine(struct coll_call *call, enum value_type type, enum operation operation, enum outlet outlet)
{
	CLEANUP(job_release) struct job job = {.type = type, .operation = operation, .outlet = outlet};
	if (!parse(call, &job) || !measure_inputs(call, &job))
		return;
	make_table(&job);
	for (uint32_t i = 0; i < job.input_count; i++) {
		if (!add_input(call, &job, &job.inputs[i]))
			return;
	}
	select_rows(&job);
	if (outlet == TO_KEY)
		store_rows(call, &job);
	else if (outlet == TO_REPLY)
		reply_rows(call, &job);
	else
		resp_reply_integer(call->out,
				   job.limit > 0 ? MIN(job.limit, (int64_t)job.row_count) : job.row_count);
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
