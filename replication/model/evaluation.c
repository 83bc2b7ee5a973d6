/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/evaluation.h"

#include "base/cover.h"
#include "collection/operand.h"
#include "collection/sieve.h"
#include "replication/model/page_limits.h"

struct evaluation {
	struct evaluation *next;
	uint32_t bucket, starts;
	bool is_done;
	struct buf operand, values, out;
	struct slice *argv;
	struct coll_call call;
	struct coll_sieve sieve;
	uint32_t key_count;
	struct coll_key keys[]; /* their values lie in `values` */
};

static struct evaluation *evaluation_for(struct page_set *set, struct slice operand, uint32_t key_count)
{
	struct evaluation *e = set->evaluations;
	while (e && (e->bucket != set->bucket || !slice_equal(buf_slice(&e->operand), operand)))
		e = e->next;
	if (e)
		return e;
	e = xcalloc(1, sizeof *e + key_count * sizeof *e->keys);
	e->next = set->evaluations;
	e->bucket = set->bucket;
	e->key_count = key_count;
	buf_append_slice(&e->operand, operand);
	e->call = (struct coll_call){
		.keys = e->keys, .out = &e->out, .effort = set->cache->effort, .sieve = &e->sieve};
	e->argv = coll_operand_decode(buf_slice(&e->operand), &e->call);
	return set->evaluations = e;
}

void evaluation_free_all(struct page_set *set)
{
	set->pending = NULL;
	for (struct evaluation *e; (e = set->evaluations); free(e)) {
		set->evaluations = e->next;
		coll_abandon(&e->call);
		for (uint32_t i = 0; i < e->key_count; i++)
			buf_release(&e->keys[i].made);
		coll_sieve_release(&e->sieve);
		buf_release(&e->operand);
		buf_release(&e->values);
		buf_release(&e->out);
		free(e->argv);
	}
}

static bool has_inputs(const struct evaluation *e, const struct coll_key *keys)
{
	bool same = e->starts > 0;
	for (uint32_t i = 0; same && i < e->key_count; i++)
		same = e->keys[i].exists == keys[i].exists && e->keys[i].type == keys[i].type &&
		       slice_equal(e->keys[i].value, keys[i].value);
	return same;
}

static void start(struct evaluation *e, const struct coll_call *call)
{
	KV_ASSERT(!e->is_done);
	const struct coll_key *keys = call->keys;
	coll_abandon(&e->call);
	e->starts++;
	e->call.size_max = call->size_max;
	e->call.now_ms = call->now_ms;
	buf_clear(&e->values);
	for (uint32_t i = 0; i < e->key_count; i++)
		buf_append_slice(&e->values, keys[i].value);
	for (size_t i = 0, at = 0; i < e->key_count; at += keys[i++].value.size) {
		KV_ASSERT(!e->keys[i].made.data);
		e->keys[i] = keys[i];
		e->keys[i].value.data = e->values.data + at;
	}
}

static void run_slice(struct page_set *set, struct evaluation *e)
{
	page_set_source(set, e->bucket);
	e->is_done = coll_run(&e->call) == COLL_DONE;
	set->pending = e->is_done ? NULL : e;
}

void evaluation_resume(struct page_set *set)
{
	struct evaluation *e = set->pending;
	KV_ASSERT(e && !e->is_done);
	page_set_rewind(set);
	run_slice(set, e);
}

static void copy_result(const struct evaluation *e, struct coll_key *keys, struct buf *out)
{
	buf_append_slice(out, buf_slice(&e->out));
	for (uint32_t i = 0; i < e->key_count; i++) {
		const struct slice value = keys[i].value;
		keys[i] = e->keys[i];
		keys[i].value = value;
		keys[i].made = BUF_INIT;
		buf_append_slice(&keys[i].made, buf_slice(&e->keys[i].made));
	}
}

/** The set in which CALL can pause, or NULL. Inputs beyond their limit are not worth a copy. */
static struct page_set *set_for(const struct coll_call *call, uint32_t key_count)
{
	bool has_root = false;
	size_t size = 0;
	if (!evaluation_is_sliced(call->command->flags) || call->keys->draft)
		return NULL;
	for (uint32_t i = 0; i < key_count; i++) {
		has_root |= coll_is_root(call->keys[i].type, call->keys[i].value);
		size += call->keys[i].value.size;
	}
	return has_root && size <= COLL_INPUT_SIZE_MAX ? page_set_of(call->keys->pages) : NULL;
}

bool evaluation_run(struct slice operand, uint32_t size_max, uint64_t now_ms, struct coll_key *keys,
		    uint32_t key_count, struct buf *out)
{
	struct coll_call call = {.size_max = size_max, .now_ms = now_ms, .keys = keys, .out = out};
	CLEANUP(free_ptr) struct slice *argv = coll_operand_decode(operand, &call);
	KV_ASSERT(argv && key_count > 0);
	struct page_set *set = set_for(&call, key_count);
	if (!set)
		return coll_run(&call) == COLL_DONE;
	if (page_set_waits(set))
		return false; /* an earlier step has not run, so these may not be its inputs */
	struct evaluation *e = evaluation_for(set, operand, key_count);
	if (!has_inputs(e, keys)) {
		call.sieve = &e->sieve;
		if (COVER_IF(e->is_done || e->starts == EVALUATION_STARTS_MAX, evaluation_outrun))
			return coll_run(&call) == COLL_DONE;
		start(e, &call);
	}
	if (!e->is_done)
		run_slice(set, e);
	if (e->is_done)
		copy_result(e, keys, out);
	return e->is_done;
}

size_t evaluation_memory(const struct page_set *set)
{
	size_t size = 0;
	for (const struct evaluation *e = set->evaluations; e; e = e->next)
		size += e->values.size + e->sieve.arena.used + e->keys->made.size + coll_call_memory(&e->call);
	return size;
}
