/* SPDX-License-Identifier: Apache-2.0 */
#include "server/resp/engine/resp_view.h"

#include "proto/request_facts.h"
#include "replication/bucket/policy.h"
#include "server/resp/session/resp_txn.h"
#include "server/resp/syntax/resp_limits.h"

static void resize(struct resp_view *v, size_t from, size_t to)
{
	struct budget *budget = &v->shard->server->budget;
	KV_ASSERT(v->size >= from);
	v->size = v->size - from + to;
	if (to < from)
		budget_give(budget, from - to);
	else if (to > from && !budget_take_always(budget, to - from) && v->size > RESP_SMALL_SIZE)
		v->out_of_memory = true;
}

void resp_view_init(struct resp_view *v, struct shard *shard)
{
	*v = (struct resp_view){.shard = shard};
	ilist_init(&v->keys);
	ilist_init(&v->wanted);
	ilist_init(&v->changed);
}

void resp_view_release(struct resp_view *v)
{
	resp_view_keep(v);
	for (struct ilink *link; (link = ilist_pop_front(&v->keys));) {
		struct view_key *k = container_of(link, struct view_key, link);
		hmap_remove(&v->by_hash, &k->node);
		blob_unref(k->now.value);
		free(k);
	}
	resize(v, v->size, 0);
	hmap_release(&v->by_hash);
	buf_release(&v->steps);
}

struct view_key *resp_view_next(const struct resp_view *v, const struct view_key *after)
{
	struct ilink *link = after ? ilist_next(&v->keys, &after->link) : ilist_first(&v->keys);
	return link ? container_of(link, struct view_key, link) : NULL;
}

static struct view_key *key_of(struct resp_view *v, uint32_t bucket, struct slice key)
{
	uint64_t hash = resp_view_hash(bucket, key);
	for (struct hmap_node *node = hmap_first_same(&v->by_hash, hash); node; node = hmap_next_same(node)) {
		struct view_key *k = container_of(node, struct view_key, node);
		if (k->bucket == bucket && slice_equal(k->key, key))
			return k;
	}
	KV_ASSERT(key.size > 0 && key.size <= KEY_SIZE_MAX);
	struct view_key *k = xmalloc(sizeof *k + key.size);
	*k = (struct view_key){
		.bucket = bucket, .key = slice_of(memcpy(k + 1, key.data, key.size), key.size), .hash = hash};
	hmap_add(&v->by_hash, &k->node, hash);
	ilist_push_back(&v->keys, &k->link);
	resize(v, 0, sizeof *k + key.size);
	return k;
}

void resp_view_watch(struct resp_view *v, const struct txn_step *step)
{
	KV_ASSERT(step->kind == STEP_CHECK && step->value.size == 0);
	struct txn_step copy = *step;
	copy.key = key_of(v, step->bucket, step->key)->key;
	buf_append(&v->steps, &copy, sizeof copy);
	v->watch_count++;
}

/* ---- Reading ---- */

bool resp_view_want(struct resp_view *v, uint32_t bucket, struct slice key)
{
	struct view_key *k = key_of(v, bucket, key);
	if (k->loaded || k->now.written)
		return false;
	if (!k->asked)
		ilist_push_back(&v->wanted, &k->wanted_link);
	k->asked = true;
	return true;
}

static bool step_reads(const struct msg_txn *txn, uint32_t index)
{
	return (request_step_access(txn, index) & ACCESS_READ) != 0;
}

bool resp_view_want_steps(struct resp_view *v, const struct msg_txn *txn)
{
	bool lacks = false;
	for (uint32_t i = 0; i < txn->count; i++)
		lacks |= step_reads(txn, i) && resp_view_want(v, txn->steps[i].bucket, txn->steps[i].key);
	return lacks;
}

bool resp_view_waits(const struct resp_view *v)
{
	const char *why;
	return !ilist_is_empty(&v->wanted) || resp_view_check(v, &why) != KV_OK;
}

struct view_key *resp_view_take_wanted(struct resp_view *v)
{
	struct ilink *link = ilist_pop_front(&v->wanted);
	return link ? container_of(link, struct view_key, wanted_link) : NULL;
}

/** Takes over the reference that VALUE holds. */
static void set_value(struct resp_view *v, struct view_key *k, struct key_value value)
{
	resize(v, blob_slice(k->now.value).size, blob_slice(value.value).size);
	blob_unref(k->now.value);
	k->now = value;
	if (value.expires_ms != 0 && (v->expires_ms == 0 || value.expires_ms < v->expires_ms))
		v->expires_ms = value.expires_ms;
}

void resp_view_found(struct resp_view *v, struct view_key *key, const struct msg_result *result, bool strong)
{
	KV_ASSERT(key->asked && !key->loaded && !key->now.written);
	key->loaded = true;
	key->strong = strong;
	key->existed = result->status == KV_OK;
	key->version = result->version;
	if (!key->existed)
		return;
	struct blob *value = blob_new(result->value);
	v->out_of_memory |= !value;
	set_value(v, key,
		  (struct key_value){
			  .exists = true, .expires_ms = result->expires_ms, .type = result->type, .value = value});
}

/* ---- Writing ---- */

static void write_key(struct resp_view *v, struct view_key *k, struct key_value *value)
{
	if (!ilink_is_linked(&k->changed_link)) {
		ilist_push_back(&v->changed, &k->changed_link);
		k->before = k->now;
		resize(v, 0, blob_slice(blob_ref(k->before.value)).size);
	}
	set_value(v, k, *value);
	value->value = NULL;
}

size_t resp_view_collections_size(struct resp_view *v, const struct msg_txn *txn)
{
	size_t size = 0;
	for (uint32_t i = 0; i < txn->count; i++) {
		const struct key_value *value = &key_of(v, txn->steps[i].bucket, txn->steps[i].key)->now;
		size += value->type == VALUE_STRING ? 0 : blob_slice(value->value).size;
	}
	return size;
}

struct response resp_view_apply(struct resp_view *v, const struct msg_txn *txn, uint64_t now_ms,
				struct buf *scratch, struct step_result *results)
{
	struct steps steps;
	steps_init(&steps, txn);
	steps.typed = true;
	for (uint32_t i = 0; i < txn->count; i++) {
		struct view_key *k = key_of(v, txn->steps[i].bucket, txn->steps[i].key);
		struct key_value *value = &steps.items[i].key->now;
		k->matters |= step_reads(txn, i) && !k->now.written;
		KV_ASSERT(k->loaded || !k->matters);
		blob_unref(value->value);
		*value = k->now;
		value->written = false;
		blob_ref(value->value);
	}
	struct response response = steps_run_at(v->shard->node.core, &steps, now_ms, scratch);
	for (struct step_key *s = steps.keys; s != steps.keys + steps.key_count; s++) {
		if (s->now.written)
			write_key(v, key_of(v, s->bucket, blob_slice(s->key)), &s->now);
	}
	if (response.status == KV_OK)
		response_results(&response, results);
	steps_release(&steps);
	return response;
}

void resp_view_keep(struct resp_view *v)
{
	for (struct ilink *link; (link = ilist_pop_front(&v->changed));) {
		struct view_key *k = container_of(link, struct view_key, changed_link);
		resize(v, blob_slice(k->before.value).size, 0);
		blob_unref(TAKE_PTR(k->before.value));
	}
}

void resp_view_undo(struct resp_view *v)
{
	for (struct ilink *link = ilist_first(&v->changed); link; link = ilist_next(&v->changed, link)) {
		struct view_key *k = container_of(link, struct view_key, changed_link);
		blob_ref(k->before.value);
		set_value(v, k, k->before);
	}
	resp_view_keep(v);
}

_Static_assert(TXN_KEYS_MAX == 10000 && RESP_VIEW_SIZE_MAX >> 20 == 64, /* NOLINT(misc-redundant-expression) */
	       "the messages repeat the limits");

enum kv_status resp_view_check(const struct resp_view *v, const char **ret_text)
{
	if (v->by_hash.count > TXN_KEYS_MAX)
		*ret_text = "a transaction may use at most 10000 keys";
	else if (v->size > RESP_VIEW_SIZE_MAX)
		*ret_text = "the values that a transaction reads and writes may have at most 64 MiB together";
	else if (v->out_of_memory)
		*ret_text = "the node has reached limits.memory; retry later";
	else
		return KV_OK;
	return v->by_hash.count > TXN_KEYS_MAX || v->size > RESP_VIEW_SIZE_MAX ? KV_TOO_LARGE : KV_OVERLOADED;
}

/* ---- Committing ---- */

/** The TTL that leaves a value without an expiry: the bucket's default was applied when the step was evaluated. */
static uint64_t endless_ttl(const struct resp_view *v)
{
	return v->shard->feature_level >= FEATURE_TTL_NEVER ? TTL_MS_MAX : 0;
}

/* All conditions hold at one instant, so it does not matter whether an absent key has had a value in between. */
static struct txn_step step_of(const struct resp_view *v, const struct view_key *k)
{
	struct txn_step step = {STEP_CHECK, k->bucket, k->key, .has_expected = k->matters};
	if (k->matters && k->existed)
		step.expected = k->version;
	if (!k->now.written || (k->matters && !k->existed && !k->now.exists))
		return step;
	step.kind = STEP_UPDATE;
	step.update.action = k->now.exists ? UPDATE_SET : UPDATE_DELETE;
	if (!k->now.exists)
		return step;
	step.value = blob_slice(k->now.value);
	step.type = k->now.type;
	/* The longest TTLs end after the last time that a request can name, which is in the year 6429. */
	step.update.expires_ms = MIN(k->now.expires_ms, (uint64_t)TTL_MS_MAX);
	step.ttl_ms = k->now.expires_ms == 0 ? endless_ttl(v) : 0;
	return step;
}

static struct msg request_of(const struct txn_step *s)
{
	struct msg m = {.opcode = OP_GET, .request = {.bucket = s->bucket, .key = s->key, .level = LEVEL_STRONG}};
	struct msg_request *r = &m.request;
	if (s->kind == STEP_CHECK) {
		r->range.keys_only = true;
		return m;
	}
	/* A put that depends on nothing needs one round less. */
	bool is_put = !s->has_expected && s->update.action == UPDATE_SET && s->update.expires_ms == 0;
	m.opcode = is_put ? OP_PUT : OP_UPDATE;
	r->update = is_put ? (struct msg_update){0} : s->update;
	r->value = s->value;
	r->type = s->type;
	r->ttl_ms = s->ttl_ms;
	r->has_expected = s->has_expected;
	r->expected = s->expected;
	return m;
}

bool resp_view_commit(struct resp_view *v, struct msg *ret)
{
	const struct view_key *last = NULL;
	KV_ASSERT(ilist_is_empty(&v->changed));
	for (const struct view_key *k = resp_view_next(v, NULL); k; k = resp_view_next(v, k)) {
		if (!k->matters && !k->now.written)
			continue;
		const struct txn_step step = step_of(v, k);
		buf_append(&v->steps, &step, sizeof step);
		last = k;
	}
	const struct msg_txn txn = resp_txn_of(&v->steps);
	if (txn.count == 0 || (txn.count == 1 && last && last->strong && txn.steps[0].kind == STEP_CHECK))
		return false;
	if (txn.count == 1 && last)
		*ret = request_of(&txn.steps[0]);
	else
		*ret = (struct msg){.opcode = OP_TXN, .request = {.level = LEVEL_STRONG, .txn = txn}};
	return true;
}

static enum view_verdict judge_txn(struct resp_view *v, const struct msg_txn *txn, const struct msg_result *result,
				   const struct view_key **ret_key)
{
	uint32_t failed = result->txn.failed;
	if (result->status == KV_OK) {
		for (uint32_t i = 0; i < MIN(result->txn.count, txn->count); i++)
			key_of(v, txn->steps[i].bucket, txn->steps[i].key)->version =
				result->txn.results[i].version;
		return VIEW_COMMITTED;
	}
	if (failed > 0 && failed <= v->watch_count)
		return VIEW_WATCH_CHANGED;
	if (failed > 0 && failed <= txn->count)
		*ret_key = key_of(v, txn->steps[failed - 1].bucket, txn->steps[failed - 1].key);
	return VIEW_CONFLICT;
}

enum view_verdict resp_view_committed(struct resp_view *v, const struct msg *m, const struct msg_result *result,
				      const struct view_key **ret_key)
{
	KV_ASSERT(status_class(result->status) == STATUS_DONE);
	*ret_key = NULL;
	if (m->opcode == OP_TXN)
		return judge_txn(v, &m->request.txn, result, ret_key);
	struct view_key *k = key_of(v, m->request.bucket, m->request.key);
	bool ok = result->status == KV_OK;
	bool holds =
		m->opcode != OP_GET ? ok : ok == k->existed && (!ok || version_equal(result->version, k->version));
	k->version = result->version;
	*ret_key = holds ? NULL : k;
	return holds ? VIEW_COMMITTED : VIEW_CONFLICT;
}
