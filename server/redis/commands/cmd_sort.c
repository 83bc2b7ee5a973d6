/* SPDX-License-Identifier: Apache-2.0 */
/* SORT and SORT_RO. collection/sort.h computes them; this file reads the keys that their patterns turn out to name. */
#include "collection/sort.h"
#include "server/redis/commands/resp_substeps.h"
#include "server/redis/engine/resp_collection.h"
#include "server/redis/session/resp_gate.h"
#include "server/redis/session/resp_tracking.h"

enum { FIRST_OPTION = 2 };

struct sort {
	uint32_t target; /* the position of its key among the arguments; 0 without STORE */
	struct resp_tab tab;
	size_t charged_size;

	/* Of one evaluation. */
	bool has_begun;
	uint32_t round;
	struct buf questions[SORT_QUESTIONS_MAX];
	struct buf keys; /* of struct slice: what those name, sorted and each once */
	struct buf argv; /* of struct slice */
	char key_count[sizeof "4294967295"], round_text[sizeof "4294967295"];
	struct resp_substeps sub;
};

static void release(void *work)
{
	struct sort *s = work;
	for (size_t i = 0; i < ARRAY_SIZE(s->questions); i++)
		buf_release(&s->questions[i]);
	buf_release(&s->tab.buckets);
	buf_release(&s->keys);
	buf_release(&s->argv);
	resp_substeps_release(&s->sub);
	free(s);
}

static void rewind_sort(struct resp_call *call)
{
	struct sort *s = call->work;
	s->has_begun = false;
	s->round = 0;
	s->tab.used = 1;
	buf_clear(&s->keys);
}

static struct slice *slices_of(const struct buf *list) { return (struct slice *)(void *)list->data; }

static uint32_t count_of(const struct buf *list) { return (uint32_t)(list->size / sizeof(struct slice)); }

static void add_word(struct sort *s, struct slice word) { buf_append(&s->argv, &word, sizeof word); }

static void add_key(const struct resp_call *call, struct sort *s, struct slice key, struct txn_step step)
{
	step.bucket = call->bucket;
	step.key = key;
	resp_substeps_add(&s->sub, step);
	if (call->session->tracking)
		resp_tracking_note_found(call, &step);
	add_word(s, key);
}

static void begin_round(const struct resp_call *call, struct sort *s)
{
	static const struct txn_step reads = {.kind = STEP_READ};
	snprintf(s->key_count, sizeof s->key_count, "%u", 1 + count_of(&s->keys));
	snprintf(s->round_text, sizeof s->round_text, "%u", s->round);
	resp_substeps_begin(&s->sub, call);
	buf_clear(&s->argv);

	add_word(s, slice_str(s->target ? "sortinto" : "sortwith"));
	if (s->target)
		add_key(call, s, call->argv[s->target], resp_step_changes);
	add_word(s, slice_str(s->key_count));
	add_key(call, s, call->argv[1], reads);
	for (uint32_t i = 0; i < count_of(&s->keys); i++)
		add_key(call, s, slices_of(&s->keys)[i], reads);
	add_word(s, slice_str(s->round_text));
	for (uint32_t i = FIRST_OPTION; i < call->argc; i++)
		add_word(s, call->argv[i]);
	s->has_begun = true;
}

static int compare_keys(const void *a, const void *b)
{
	return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

/** Sorts LIST, and drops repeats and the names that no key can have. */
static void keep_distinct_keys(struct buf *list)
{
	struct slice *keys = slices_of(list);
	uint32_t count = count_of(list), kept = 0;
	if (count > 0)
		qsort(keys, count, sizeof *keys, compare_keys);
	for (uint32_t i = 0; i < count; i++) {
		bool is_valid = keys[i].size > 0 && keys[i].size <= KEY_SIZE_MAX;
		if (is_valid && (kept == 0 || !slice_equal(keys[kept - 1], keys[i])))
			keys[kept++] = keys[i];
	}
	list->size = kept * sizeof *keys;
}

/** Takes the question out of the reply, and passes its keys through the gate. False if the call has failed. */
static bool take_question(struct resp_call *call, struct sort *s)
{
	KV_ASSERT(s->round < SORT_QUESTIONS_MAX);
	struct buf *question = &s->questions[s->round++];
	buf_release(question);
	*question = call->reply;
	call->reply = BUF_INIT;

	uint32_t known = count_of(&s->keys);
	sort_list_keys(buf_slice(question), &s->keys);
	size_t size = s->questions[0].size + s->questions[1].size + s->keys.size;
	keep_distinct_keys(&s->keys);
	size += count_of(&s->keys) * sizeof(struct txn_step);
	resp_call_charge(call, size - MIN(size, s->charged_size));
	s->charged_size = MAX(s->charged_size, size);

	if (count_of(&s->keys) + 2 > TXN_KEYS_MAX)
		resp_call_fail(call,
			       RESP_TOO_LARGE
			       " the patterns of SORT may name at most %u keys; use LIMIT, or keep a sorted set",
			       TXN_KEYS_MAX - 2);
	for (uint32_t i = 0; i < count_of(&s->keys) && !call->failed; i++) {
		struct msg read = {.id = 1};
		resp_step_request(&(struct txn_step){STEP_READ, call->bucket, .key = slices_of(&s->keys)[i]},
				  &read);
		if (!resp_gate_admit(call, &read))
			return false;
	}
	return !call->failed && resp_gate_charge(call, &s->tab, call->bucket, count_of(&s->keys) - known);
}

static enum resp_progress compute(struct resp_call *call, struct resp_view *view)
{
	struct sort *s = call->work;
	for (;; s->has_begun = false) {
		if (!s->has_begun)
			begin_round(call, s);
		if (!resp_collection_is_running(view) && resp_view_want_op(view, &s->sub.op))
			return PROGRESS_WAITS;

		const struct coll_call pure = {.command = coll_command_find(slices_of(&s->argv)[0]),
					       .argc = count_of(&s->argv),
					       .argv = slices_of(&s->argv),
					       .resp3 = call->session->resp3};
		enum resp_progress progress =
			resp_collection_run(view, &s->sub.op, &pure, s->sub.op.step_count, &call->reply);
		if (progress != PROGRESS_ENDED)
			return progress;

		call->failed = call->reply.data[0] == '-';
		if (!sort_is_question(buf_slice(&call->reply)) || !take_question(call, s))
			return PROGRESS_ENDED;
	}
}

void cmd_sort(struct resp_call *call)
{
	static const struct resp_plan plan = {.compute = compute, .rewind = rewind_sort, .release = release};
	if (call->argc > RESP_KEYLESS_ARGS_MAX) {
		resp_call_fail(call, RESP_TOO_LARGE " SORT may have at most %u arguments", RESP_KEYLESS_ARGS_MAX);
		return;
	}

	struct sort *s = call->work = xcalloc(1, sizeof *s);
	if (call->command->flags & RESP_WRITE)
		s->target = sort_find_target(call->argc, call->argv, FIRST_OPTION);

	/* The gate takes the first token for the declared steps. */
	s->tab.paid = s->tab.used = 1;
	buf_append(&s->tab.buckets, &call->bucket, sizeof call->bucket);

	if (s->target)
		resp_steps_add(call, call->argv[s->target], resp_step_changes);
	resp_steps_add(call, call->argv[1], (struct txn_step){.kind = STEP_READ});
	call->op.ordered = true; /* its patterns may name any key */
	resp_steps_end(call, &plan);
}
