/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/locks/lock_serve.h"

#include "replication/core/actions.h"
#include "replication/replica/committed.h"
#include "replication/txn/locks/journal.h"
#include "replication/txn/locks/visit.h"
#include "replication/txn/probe.h"

enum { COPY_SIZE_GUESS = 80 }; /* in a reply, without its value */

struct request_key {
	struct lock_request *request;
	struct lock_wish wish;
	struct key_visit visit;
	enum lock_answer answer; /* so far */
	bool wants_history;
};

struct lock_request {
	struct ilink link;
	struct hold *hold;
	struct lock_asker asker;
	struct lock_head head;
	struct blob *bytes; /* of the keys */
	struct core_timer timer;
	bool has_waited;    /* since its keys were admitted */
	struct buf copies;  /* of the reply */
	uint64_t token;     /* of the last write that the reply depends on */
	uint64_t own_token; /* of the entry that it has added to the journal; 0: none */
	uint32_t count, pending;
	struct request_key keys[];
};

static void request_free(struct node_core *core, struct lock_request *request)
{
	for (uint32_t i = 0; i < request->count; i++) {
		hold_cancel_wish(&request->keys[i].wish);
		visit_cancel(core, &request->keys[i].visit);
	}

	core->txns->bytes -= request->bytes->size + request->count * sizeof request->keys[0];
	timer_cancel(core, &request->timer);
	ilist_remove(&request->link);
	hold_review(core, request->hold);
	buf_release(&request->copies);
	blob_unref(request->bytes);
	free(request);
}

static struct lock_request *request_at(struct ilink *link)
{
	return link ? container_of(link, struct lock_request, link) : NULL;
}

void lock_serve_drop_all(struct node_core *core, struct hold *hold)
{
	for (struct lock_request *request; (request = request_at(ilist_first(&hold->requests)));)
		request_free(core, request);
}

void lock_serve_refuse_all(struct node_core *core, struct hold *hold)
{
	for (struct lock_request *request; (request = request_at(ilist_first(&hold->requests)));) {
		struct buf copies = BUF_INIT;
		for (uint16_t i = 0; i < request->count; i++)
			lock_copy_append(&copies, &(struct lock_copy){.index = i, .answer = LOCK_BUSY});

		locks_reply(core, request->asker, KV_OK, &copies, /* token= */ 0);
		request_free(core, request);
	}
}

void lock_serve_free_all(struct node_core *core)
{
	const struct ilist *holders = &core->lock_table->holders;

	for (struct ilink *link = ilist_first(holders); link; link = ilist_next(holders, link))
		lock_serve_drop_all(core, container_of(link, struct hold, holder.link));
}

/* ---- the copies ---- */

static void on_read(struct node_core *core, struct core_timer *timer)
{
	struct lock_request *request = container_of(timer, struct lock_request, timer);

	/* A committed write is in no hurry by itself. */
	if (request->token > MAX(request->own_token, core->write_done))
		actions_add(core->out, ACT_HURRY);

	locks_reply(core, request->asker, KV_OK, &request->copies, request->token);
	request_free(core, request);
}

static void end_key(struct node_core *core, struct lock_request *request, timer_fn *next)
{
	KV_ASSERT(request->pending > 0);

	if (--request->pending == 0)
		timer_set(core, &request->timer, core->now.mono_us, next);
}

/** Why the copy of KEY may not be shown as locked, or LOCK_GRANTED. */
static enum lock_answer final_answer(struct node_core *core, const struct request_key *key)
{
	const struct lock_request *request = key->request;
	const struct disk_key *name = &key->visit.key;

	if (key->answer != LOCK_GRANTED || !request->has_waited)
		return key->answer;

	/* The map may have changed meanwhile, and a later attempt may have taken the lock over. */
	if (lock_table_holder(core, name->bucket, name->key) != &request->hold->holder)
		return LOCK_BUSY;
	return committed_admit_lock(core, request->asker.node, &request->head, name);
}

static bool read_copy(struct node_core *core, struct key_visit *visit, struct slot *slot)
{
	struct request_key *key = container_of(visit, struct request_key, visit);
	struct lock_request *request = key->request;
	struct lock_copy copy = {.answer = final_answer(core, key)};

	if (copy.answer == LOCK_GRANTED) {
		copy = committed_copy(core, slot, request->head.value_max);
		copy.rec.has_value &= visit->wants_value;
		copy.has_history = key->wants_history;
		request->token = MAX(request->token, slot->write_token);
	}

	copy.index = (uint16_t)(key - request->keys);
	lock_copy_append(&request->copies, &copy);
	end_key(core, request, on_read);
	return true;
}

/** No key of REQUEST waits for a lock any more. */
static void read_copies(struct node_core *core, struct lock_request *request)
{
	if (lock_journal_add(core, request->hold))
		request->own_token = request->hold->token;
	request->token = request->hold->token;

	buf_reserve(&request->copies, request->count * (size_t)COPY_SIZE_GUESS);
	request->pending = 1;
	for (uint16_t i = 0; i < request->count; i++) {
		struct request_key *key = &request->keys[i];
		enum lock_answer answer = final_answer(core, key);
		if (answer != LOCK_GRANTED) {
			lock_copy_append(&request->copies, &(struct lock_copy){.index = i, .answer = answer});
			continue;
		}

		request->pending++;
		visit_start(core, &key->visit, read_copy);
	}

	request->has_waited = true;
	end_key(core, request, on_read);
}

/* ---- the locks ---- */

static void on_granted(struct node_core *core, struct core_timer *timer)
{
	read_copies(core, container_of(timer, struct lock_request, timer));
}

static void on_wish(struct node_core *core, struct lock_wish *wish, enum lock_answer answer)
{
	struct request_key *key = container_of(wish, struct request_key, wish);

	key->answer = answer;
	end_key(core, key->request, on_granted);
}

static void on_deadline(struct node_core *core, struct core_timer *timer)
{
	request_free(core, container_of(timer, struct lock_request, timer));
}

static void tell_of_wait(struct node_core *core, const struct lock_request *request, const struct request_key *key,
			 const struct key_lock *lock)
{
	struct buf notice = BUF_INIT;

	buf_append_le16(&notice, (uint16_t)(key - request->keys));
	buf_append_u8(&notice, !lock->holder || attempt_node(lock->holder->name.attempt) != request->asker.node);
	locks_reply(core, request->asker, KV_CONFLICT, &notice, /* token= */ 0);
}

static void ask_for_locks(struct node_core *core, struct lock_request *request, usec_t deadline_us)
{
	struct hold *hold = request->hold;

	for (struct request_key *key = request->keys; key != request->keys + request->count; key++) {
		key->answer = committed_admit_lock(core, request->asker.node, &request->head, &key->visit.key);
		if (key->answer != LOCK_GRANTED)
			continue;

		const struct key_lock *lock =
			hold_ask(core, hold, &key->visit.key, request->head.replaces, &key->wish, on_wish);
		if (!lock)
			continue;

		if (lock->holder && fate_is_stuck(core, &hold_of(lock->holder)->fate)) {
			hold_cancel_wish(&key->wish);
			key->answer = LOCK_STUCK;
		} else if (request->pending++ == 0) {
			tell_of_wait(core, request, key, lock);
		}
	}

	request->has_waited = request->pending > 0;
	if (request->has_waited)
		timer_set(core, &request->timer, deadline_us, on_deadline);
	else
		read_copies(core, request);
}

static bool is_pending(const struct hold *hold, struct lock_asker asker)
{
	for (struct ilink *link = ilist_first(&hold->requests); link; link = ilist_next(&hold->requests, link)) {
		if (request_at(link)->asker.id == asker.id && request_at(link)->asker.node == asker.node)
			return true;
	}
	return false;
}

static uint64_t attempt_hash(const struct txn_name *name)
{
	const uint64_t words[] = {name->rid.client, name->rid.seq, name->attempt.hlc, name->attempt.id};
	return hash64(slice_of(words, sizeof words));
}

void lock_serve_note_end(struct node_core *core, const struct txn_name *holder)
{
	uint64_t hash = attempt_hash(holder);
	core->locks->ended[hash % LOCK_ENDED_KEPT] = hash;
}

static bool has_ended(const struct node_core *core, const struct txn_name *holder)
{
	uint64_t hash = attempt_hash(holder);
	return core->locks->ended[hash % LOCK_ENDED_KEPT] == hash;
}

void lock_serve_asked(struct node_core *core, node_id from, const struct msg *m)
{
	struct slice value;
	struct blob *bytes = locks_keep_value(m, &value);
	struct reader in = reader_of(value);
	const struct lock_head head = lock_head_take(&in);

	struct lock_key keys[TXN_RECORD_KEYS_MAX];
	uint32_t count = 0;
	while (in.rest.size > 0 && !in.failed && count < TXN_RECORD_KEYS_MAX)
		keys[count++] = lock_key_take(&in);

	bool is_void = in.failed || in.rest.size > 0 || has_ended(core, &head.holder);
	struct hold *hold = is_void ? NULL : hold_open(core, &head.holder);
	if (!hold || is_pending(hold, lock_asker_of(from, m))) {
		blob_unref(bytes);
		return;
	}
	hold->holder.is_upkeep = head.flags & LOCK_UPKEEP;
	hold->is_repeated = head.flags & LOCK_REPEATED;

	struct lock_request *request = xmalloc(sizeof *request + count * sizeof request->keys[0]);
	*request = (struct lock_request){
		.hold = hold, .asker = lock_asker_of(from, m), .head = head, .bytes = bytes, .count = count};
	for (uint32_t i = 0; i < count; i++) {
		request->keys[i] =
			(struct request_key){.request = request,
					     .wants_history = keys[i].wants_history,
					     .visit = {.key = locks_key_of(core, keys[i].bucket, keys[i].key),
						       .wants_value = keys[i].wants_value}};
	}
	core->txns->bytes += bytes->size + count * sizeof request->keys[0];
	ilist_push_back(&hold->requests, &request->link);

	ask_for_locks(core, request, core->now.mono_us + m->request.deadline_ms * USEC_PER_MSEC);
}
