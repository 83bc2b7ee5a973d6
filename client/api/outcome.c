/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What became of a write. A node says "not applied" of any write that it does not find where it was asked, and a caller who believed
 * that would write twice. So the caller's bucket is asked first, and that settles it only if the write is found, or its ID names that
 * place (client/model/write_id.h). Otherwise the place that the ID names is asked, and then all others, because an ID of an earlier
 * release may only seem to name one. Those are asked together, so that their number adds no round trips.
 */
#include <kv/catalog.h>
#include <kv/txn.h>
#include <semaphore.h>

#include "client/api/call.h"
#include "client/model/write_id.h"

enum { QUESTIONS_MAX = 128 }; /* in flight for one search */

struct outcome_search {
	struct kv_options options; /* without pointers */
	struct call_what what;
	usec_t deadline_us;  /* 0: each request has the default timeout */
	struct kv_item item; /* the answer so far; without an outcome if the caller's bucket has refused */
	bool anywhere;       /* the search has gone beyond the place that the ID names */
	kv_callback callback;
	void *arg;
	uint8_t key[]; /* with a callback */
};

static enum kv_status search_init(struct outcome_search *s, const struct kv_client *client,
				  const struct kv_options *options, struct kv_slice key,
				  const struct kv_write_id *id, struct kv_error *err)
{
	const struct kv_config *config = &client->engine.config;
	struct kv_options o = KV_OPTIONS_INIT;
	if (!id || !write_id_is_set(id))
		return client_error(err, KV_INVALID, "the request ID is empty");
	enum kv_status status = options_complete(config, OP_OUTCOME, options, &o, err);
	if (status != KV_OK)
		return status;
	s->options = (struct kv_options){.size = sizeof o, .bucket = o.bucket, .receipt = o.receipt};
	s->what = (struct call_what){.opcode = OP_OUTCOME, .key = slice_in(key), .write = *id};
	if (o.timeout_ms != 0 || config->has_timeout)
		s->deadline_us = clock_mono_us() + options_timeout_ms(config, o.timeout_ms) * USEC_PER_MSEC;
	return call_check_sizes(&s->what, err);
}

/** True if the answer of the caller's bucket, STATUS and ITEM, is that of the call. */
static bool is_settled(const struct outcome_search *s, enum kv_status status, const struct kv_item *item)
{
	const struct kv_write_id *id = &s->what.write;
	if (write_id_place(id) == WRITE_ANYWHERE)
		return status != KV_OK || kv_item_outcome(item) != KV_WRITE_NOT_APPLIED;
	if (write_id_place(id) == WRITE_IN_BUCKET && write_id_fits_bucket(id, s->options.bucket))
		return true;
	return status == KV_OK ? kv_item_outcome(item) == KV_WRITE_COMMITTED : status != KV_DENIED;
}

static struct kv_options options_for(const struct outcome_search *s, uint32_t bucket)
{
	struct kv_options o = s->options;
	usec_t left_us = s->deadline_us - MIN(s->deadline_us, clock_mono_us());
	o.bucket = bucket;
	o.timeout_ms = s->deadline_us ? MAX((uint32_t)(left_us / USEC_PER_MSEC), 1u) : 0;
	return o;
}

static bool is_found(const struct outcome_search *s) { return kv_item_outcome(&s->item) == KV_WRITE_COMMITTED; }

/* ---- Rounds of questions ---- */

/** To one place: a bucket, or the records of transactions. */
struct outcome_question {
	sem_t *answered;
	bool is_of_txn;
	struct kv_error error;
	struct kv_item item;
};

/** Questions that are in flight together. */
struct outcome_round {
	struct kv_client *client;
	struct outcome_search *search;
	struct kv_error error; /* the first */
	sem_t answered;
	uint32_t count;
	struct outcome_question questions[QUESTIONS_MAX];
};

static struct outcome_round *round_new(struct kv_client *client, struct outcome_search *s)
{
	struct outcome_round *round = xcalloc(1, sizeof *round);
	round->client = client;
	round->search = s;
	sem_init(&round->answered, /* pshared= */ 0, 0);
	return round;
}

static void on_answer(struct kv_client *client, const struct kv_error *error, const struct kv_item *item, void *arg)
{
	struct outcome_question *q = arg;
	q->error = *error;
	q->item = kv_item_ref(item);
	sem_post(q->answered);
}

/** True if the error of Q shows that the write is not in that place. */
static bool is_ruled_out(const struct outcome_search *s, const struct outcome_question *q)
{
	/* No transaction has committed with this ID. */
	if (q->is_of_txn && q->error.status == KV_INVALID)
		return write_id_place(&s->what.write) == WRITE_IN_BUCKET;

	/* This user cannot have written there. */
	return s->anywhere && q->error.status == KV_DENIED;
}

/** One place that has the write decides. "Not applied" needs the word of all. */
static void take_outcome(struct outcome_search *s, const struct kv_item *item)
{
	if (is_found(s))
		return;
	if (kv_item_outcome(item) == KV_WRITE_NOT_APPLIED && kv_item_outcome(&s->item))
		return;

	kv_item_release(&s->item);
	s->item = kv_item_ref(item);
}

static void round_note_error(struct outcome_round *round, const struct kv_error *error)
{
	if (round->error.status == KV_OK)
		round->error = *error;
}

static void round_await(struct outcome_round *round)
{
	CANCEL_POSTPONED;
	for (uint32_t i = 0; i < round->count; i++) {
		while (sem_wait(&round->answered) != 0)
			continue; /* a signal */
	}

	for (uint32_t i = 0; i < round->count; i++) {
		struct outcome_question *q = &round->questions[i];
		if (q->error.status == KV_OK)
			take_outcome(round->search, &q->item);
		else if (!is_ruled_out(round->search, q))
			round_note_error(round, &q->error);
		kv_item_release(&q->item);
	}
	round->count = 0;
}

/** Waits for the answers, and frees ROUND. */
static enum kv_status round_end(struct outcome_round *round, struct kv_error *err)
{
	round_await(round);
	enum kv_status status = round->error.status;
	if (err)
		*err = round->error;

	sem_destroy(&round->answered);
	free(round);
	return status;
}

/** Begins to ask *BUCKET, or with NULL the records of transactions. */
static void round_ask(struct outcome_round *round, const uint32_t *bucket)
{
	const struct outcome_search *s = round->search;
	if (round->count == QUESTIONS_MAX)
		round_await(round);
	if (is_found(s) || round->error.status != KV_OK)
		return;

	/* The caller's bucket was the first to be asked. */
	if (bucket && *bucket == s->options.bucket)
		return;

	struct outcome_question *q = &round->questions[round->count++];
	*q = (struct outcome_question){.answered = &round->answered, .is_of_txn = !bucket};
	const struct kv_options o = options_for(s, bucket ? *bucket : 0);
	struct call_what what = s->what;
	what.searching = s->anywhere;

	struct kv_error refusal;
	enum kv_status status =
		bucket ? call_one_async(round->client, &what, &o, on_answer, q, &refusal)
		       : kv_txn_outcome_async(round->client, &o, &what.write, on_answer, q, &refusal);
	if (status != KV_OK)
		on_answer(round->client, &refusal, &(struct kv_item){0}, q);
}

/** Returns false if no named bucket can have the write. */
static bool round_ask_named_buckets(struct outcome_round *round)
{
	const struct outcome_search *s = round->search;
	struct kv_catalog *catalog = NULL;
	struct kv_error error;
	enum kv_status status = kv_catalog_get(round->client, KV_CATALOG_BUCKETS | KV_CATALOG_LOCAL, NULL,
					       options_for(s, 0).timeout_ms, &catalog, &error);
	if (status != KV_OK) {
		round_note_error(round, &error);
		return true;
	}

	bool some_fit = false;
	for (size_t i = 0; i < catalog->bucket_count; i++) {
		if (s->anywhere || write_id_fits_bucket(&s->what.write, catalog->buckets[i].number)) {
			some_fit = true;
			round_ask(round, &catalog->buckets[i].number);
		}
	}
	kv_catalog_free(catalog);
	return some_fit;
}

/* ---- The search ---- */

static enum kv_status ask_own_place(struct kv_client *client, struct outcome_search *s, struct kv_error *err)
{
	enum write_place place = write_id_place(&s->what.write);
	if (place == WRITE_ANYWHERE)
		return KV_OK;

	struct outcome_round *round = round_new(client, s);
	uint32_t bucket;
	if (place == WRITE_IN_TXN)
		round_ask(round, /* bucket= */ NULL);
	else if (write_id_bucket(&s->what.write, &bucket))
		round_ask(round, &bucket);
	else if (!round_ask_named_buckets(round))
		(void)client_error(&round->error, KV_INVALID,
				   "the request ID belongs to a write in another bucket than %u; give that bucket",
				   s->options.bucket);
	return round_end(round, err);
}

static enum kv_status ask_anywhere(struct kv_client *client, struct outcome_search *s, struct kv_error *err)
{
	if (is_found(s))
		return KV_OK;

	s->anywhere = true;
	struct outcome_round *round = round_new(client, s);
	round_ask(round, /* bucket= */ NULL);
	round_ask(round, &(uint32_t){0});
	round_ask_named_buckets(round);
	return round_end(round, err);
}

/** Asks the other places. A kv_work_fn. */
static enum kv_status search(struct kv_client *client, void *arg, struct kv_error *err)
{
	struct outcome_search *s = arg;
	enum kv_status status = ask_own_place(client, s, err);
	if (status == KV_OK)
		status = ask_anywhere(client, s, err);
	else if (status == KV_INVALID || status == KV_DENIED)
		(void)ask_anywhere(client, s,
				   &(struct kv_error){0}); /* only finding the write overrules that error */
	if (status == KV_OK || is_found(s))
		return client_ok(err);
	kv_item_release(&s->item);
	return status;
}

enum kv_status kv_outcome(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			  const struct kv_write_id *id, enum kv_write_outcome *ret_outcome,
			  struct kv_item *ret_item, struct kv_error *err)
{
	struct outcome_search s = {0};
	enum kv_status status = search_init(&s, client, options, key, id, err);
	if (status == KV_OK)
		status = call_one(client, &s.what, options, &s.item, err);
	if (!is_settled(&s, status, &s.item))
		status = search(client, &s, err);
	if (status == KV_OK)
		*ret_outcome = kv_item_outcome(&s.item);
	if (ret_item)
		*ret_item = s.item;
	else
		kv_item_release(&s.item);
	return status;
}

enum kv_status kv_outcome_text(struct kv_client *client, const struct kv_options *options, const char *text,
			       enum kv_write_outcome *ret_outcome, struct kv_item *ret_item, struct kv_error *err)
{
	struct kv_write_id id;
	size_t key_size;
	if (ret_item)
		*ret_item = (struct kv_item){0};
	CLEANUP(free_ptr) uint8_t *key = malloc(strlen(text) + 1);
	if (!key)
		return client_no_memory(err);
	if (!kv_write_id_parse(text, &id, key, &key_size))
		return client_error(err, KV_INVALID, "\"%.100s\" is not a valid request ID", text);
	if (key_size == 0)
		return kv_txn_outcome(client, options, &id, ret_outcome, err);
	return kv_outcome(client, options, kv_slice_of(key, key_size), &id, ret_outcome, ret_item, err);
}

/* ---- With a callback ---- */

static void on_searched(struct kv_client *client, const struct kv_error *error, const struct kv_item *none,
			void *arg)
{
	struct outcome_search *s = arg;
	s->callback(client, error, &s->item, s->arg);
	kv_item_release(&s->item);
	free(s);
}

static void on_first_answer(struct kv_client *client, const struct kv_error *error, const struct kv_item *item,
			    void *arg)
{
	struct outcome_search *s = arg;
	struct kv_error why = *error;
	s->item = kv_item_ref(item);
	if (!is_settled(s, error->status, item)) {
		if (kv_work_async(client, search, on_searched, s, &why) == KV_OK)
			return;
		kv_item_release(&s->item);
	}
	on_searched(client, &why, NULL, s);
}

enum kv_status kv_outcome_async(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
				const struct kv_write_id *id, kv_callback callback, void *arg, struct kv_error *err)
{
	struct outcome_search first = {.callback = callback, .arg = arg};
	if (!callback)
		return client_error(err, KV_INVALID, "an asynchronous call needs a callback");
	enum kv_status status = search_init(&first, client, options, key, id, err);
	if (status != KV_OK)
		return status;
	struct outcome_search *s = xmalloc(sizeof *s + key.size);
	*s = first;
	s->what.key.data = memcpy(s->key, key.data, key.size);
	status = call_one_async(client, &first.what, options, on_first_answer, s, err);
	if (status != KV_OK)
		free(s);
	return status;
}
