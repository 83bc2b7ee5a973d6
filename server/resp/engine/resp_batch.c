/* SPDX-License-Identifier: Apache-2.0 */
#include "server/resp/engine/resp_batch.h"

#include "collection/page_key.h"
#include "replication/core/core.h"
#include "replication/model/catalog.h"

#define RESP_BATCH_KEYS     TXN_RECORD_KEYS_MAX /* more would make a large transaction */
#define RESP_BATCH_SIZE     TXN_RECORD_SIZE
#define RESP_BATCH_RUN      8u   /* reads, or operations on one key, that are better off in a batch of their own */
#define RESP_BATCH_RUNS_MIN 3u   /* keys in a row from which a transaction is quicker than one request each */
#define RESP_BATCH_REPEATS  256u /* further steps on the same keys that a core is given to evaluate */
#define RESP_CROWD          32u /* busy pipelines that fill the messages and fsyncs of a shard, one short batch each */
#define RESP_CROWD_DEEP     128u /* among so many, a pipeline of up to twice their mean length counts as short */
#define RESP_HOT_WRITERS    2u   /* other batches that write a key which is hot */
#define RESP_CONTENDED_US   USEC_PER_SEC /* as do those on its key for so long */

/** Of a prefix of a queue. */
struct facts {
	uint32_t count, steps;
	uint32_t keys;  /* at most */
	uint32_t runs;  /* of operations on one key */
	uint32_t reads; /* steps whose results can be large */
	size_t size;
	unsigned methods; /* that all operations allow */
	bool one_key, writes, computes, prefers_view;
};

static unsigned methods_of(const struct resp_op *op)
{
	if (op->events->run || (op->refused & METHOD_DIRECT))
		return METHOD_OPTIMISTIC;
	if (op->weak || op->atomicity == ATOMIC_NEVER)
		return METHOD_DIRECT;
	bool is_direct = op->atomicity == ATOMIC_IF_POSSIBLE || (op->step_count == 1 && op->watches.count == 0);
	return (METHOD_OPTIMISTIC | (op->policy.strong_writes && !op->is_large ? METHOD_LOCKING : 0u) |
		(is_direct ? METHOD_DIRECT : 0u)) &
	       ~op->refused;
}

/** On a full disk, a node of 0.3.0 refuses the commit of a view even if it shrinks the value. */
static bool view_can_shrink(const struct resp_op *op)
{
	const struct cluster_map *map = op->pipeline->engine->core->map;
	return map && map->desc.feature_level >= FEATURE_PAGES;
}

/* Locks need disk space, but deleting is how a full disk is emptied. */
bool resp_batch_has_fallback(struct resp_op *op, const struct msg_result *failure)
{
	unsigned others = methods_of(op) & ~(unsigned)op->method;
	if (failure->in_doubt || failure->txn.failed > 0 || others == 0)
		return false;
	if (failure->status == KV_TOO_LARGE)
		return true;
	if (failure->status == KV_NO_SPACE && op->returns && view_can_shrink(op))
		return op->one_key && (others & METHOD_OPTIMISTIC);
	if (op->step_count == 1 && (others & METHOD_DIRECT) && status_class(failure->status) != STATUS_RETRY)
		return failure->status != KV_DEADLINE;
	return failure->status == KV_NO_SPACE && (others & METHOD_DIRECT) &&
	       (op->step_count == 1 || op->events->step(op, 0).update.action != UPDATE_SET);
}

void resp_batch_note_contention(struct resp_op *op)
{
	struct resp_engine *e = op->pipeline->engine;
	e->contended_us[op->hash % RESP_CONTENDED_SLOTS] = resp_engine_now_us(e) + RESP_CONTENDED_US;
}

static bool is_contended(const struct resp_op *op)
{
	struct resp_engine *e = op->pipeline->engine;
	return e->contended_us[op->hash % RESP_CONTENDED_SLOTS] > resp_engine_now_us(e);
}

/** A transaction that only reads has to lock its keys as soon as one of them changes. */
static bool is_hot(const struct resp_op *op, bool batch_writes)
{
	return op->pipeline->engine->writers[op->hash % RESP_WRITER_SLOTS] >=
	       (batch_writes ? RESP_HOT_WRITERS : 1u);
}

static bool is_in_crowd(const struct resp_pipeline *p)
{
	const struct resp_engine *e = p->engine;
	KV_ASSERT(e->op_count >= p->count);
	size_t short_count = RESP_CROWD + (e->busy >= RESP_CROWD_DEEP ? 2 * e->op_count / e->busy : 0);
	return e->busy >= RESP_CROWD && p->count <= short_count && node_core_span_us(e->core) == 0;
}

static bool can_share(const struct resp_op *op)
{
	return (methods_of(op) & METHOD_OPTIMISTIC) && op->watches.count == 0;
}

static bool begins_many_reads(const struct resp_op *op)
{
	uint32_t count = 0;
	for (; op && !op->writes && count < RESP_BATCH_RUN; op = resp_queue_next(op->queue, op))
		count++;
	return count == RESP_BATCH_RUN;
}

static bool has_same_key(const struct resp_op *a, const struct resp_op *b)
{
	return a->one_key && b->one_key && a->hash == b->hash;
}

/** F with OP, which follows PREVIOUS. IS_NEW: no earlier operation begins with its key. */
static struct facts extended(struct facts f, const struct resp_op *previous, const struct resp_op *op, bool is_new)
{
	bool continues = previous && has_same_key(previous, op);
	f.one_key = previous ? f.one_key && continues : op->one_key;
	f.count++;
	f.steps += MAX(op->step_count, 1u);
	f.keys += op->one_key ? is_new : op->step_count;
	f.runs += !continues;
	f.reads += !op->writes || op->returns ? op->step_count : 0;
	f.size += op->size;
	f.methods &= methods_of(op);
	f.writes |= op->writes;
	f.prefers_view |= op->prefers_view;
	f.computes |= op->computes;
	return f;
}

/** Whether OP is to join the batch F, which begins with FIRST and would become NEXT. */
static bool may_join(const struct resp_op *first, const struct facts *f, const struct resp_op *op,
		     const struct facts *next)
{
	size_t results_max = next->writes && !next->one_key ? TXN_RESULTS_KEPT_MAX / 2 : op->pipeline->window;
	if (!can_share(op) || next->count > op->queue->room || next->steps > RESP_BATCH_STEPS ||
	    next->size > RESP_BATCH_SIZE || next->reads * op->pipeline->reply_size > results_max)
		return false;
	if (next->one_key)
		return true;
	if ((next->writes && is_in_crowd(op->pipeline)) || !op->policy.strong_writes ||
	    !first->policy.strong_writes || next->keys > RESP_BATCH_KEYS || is_hot(op, next->writes) ||
	    is_hot(first, next->writes))
		return false;
	if (f->count >= RESP_BATCH_RUN && (f->one_key || f->writes != next->writes))
		return false;
	return !f->writes || !begins_many_reads(op);
}

enum { SEEN_SLOTS = 2 * RESP_BATCH_KEYS };

/** Adds HASH to a set with linear probing. False if it was there. */
static bool see(uint32_t seen[SEEN_SLOTS], uint64_t hash)
{
	uint32_t mark = (uint32_t)(hash >> 32) | 1;
	size_t at = hash % SEEN_SLOTS;
	while (seen[at] != 0 && seen[at] != mark)
		at = (at + 1) % SEEN_SLOTS;
	bool is_new = seen[at] == 0;
	seen[at] = mark;
	return is_new;
}

static struct facts gather(struct resp_op *first, struct facts f)
{
	uint32_t seen[SEEN_SLOTS] = {0};
	struct facts first_run = f;
	see(seen, first->hash);
	for (struct resp_op *previous = first, *op; (op = resp_queue_next(first->queue, previous)); previous = op) {
		bool is_new = see(seen, op->hash);
		const struct facts next = extended(f, previous, op, is_new);
		if (!may_join(first, &f, op, &next))
			break;
		op->counted = is_new && op->writes;
		f = next;
		first_run = f.runs == 1 ? f : first_run;
	}
	return f.runs < RESP_BATCH_RUNS_MIN ? first_run : f;
}

/** The core evaluates a transaction without a pause, and a reply that is too large has to show before the commit. */
static bool suits_view(struct resp_op *first, const struct facts *f)
{
	if (f->one_key || f->prefers_view || (f->computes && (f->writes || f->steps > f->count)))
		return true;
	if (f->count > 1 || f->steps <= RESP_BATCH_REPEATS || first->atomicity != ATOMIC_ALWAYS)
		return f->steps > f->keys + RESP_BATCH_REPEATS;
	CLEANUP(buf_release) struct buf steps = BUF_INIT;
	resp_op_append_steps(first, &steps);
	const struct msg_txn txn = resp_steps_of(&steps);
	uint32_t key_count = txn_count_keys(&txn, NULL);
	return f->steps > 4 * key_count + RESP_BATCH_REPEATS;
}

/** A bucket has no locks until every node has confirmed it. */
static bool is_confirmed(struct resp_op *op)
{
	const struct catalog *catalog = node_core_catalog(op->pipeline->engine->core);
	const struct catalog_bucket *bucket =
		catalog ? catalog_bucket_numbered(catalog, op->events->step(op, 0).bucket) : NULL;
	return bucket && bucket->bound != 0;
}

/** A direct push would make the pops of this shard lose their commit, so it commits with them. */
static bool joins_line(struct resp_op *op)
{
	const struct hmap *lines = &op->pipeline->engine->lines;
	return op->writes && lines->count > 0 && hmap_first_same(lines, op->hash) && !is_contended(op) &&
	       op->events->step(op, 0).update.action == UPDATE_COLLECTION;
}

struct resp_batch resp_batch_form(struct resp_queue *q)
{
	static const struct resp_batch direct = {1, METHOD_DIRECT, 0};
	struct resp_op *first = resp_queue_next(q, NULL);
	struct facts f = extended((struct facts){.methods = ~0u}, NULL, first, /* is_new= */ true);
	bool suits_direct = (f.methods & METHOD_DIRECT) && !first->returns && (f.steps == 1 || first->refused);
	first->counted = first->writes && first->step_count > 0;
	if (can_share(first) && resp_queue_next(q, first))
		f = gather(first, f);
	KV_ASSERT(f.methods != 0);
	if (f.methods == METHOD_DIRECT ||
	    (f.count == 1 && suits_direct && !first->prefers_view && !joins_line(first)))
		return direct;
	bool can_lock = (f.methods & METHOD_LOCKING) &&
			(!f.one_key || !(f.methods & METHOD_OPTIMISTIC) || is_confirmed(first));
	if (can_lock && (!(f.methods & METHOD_OPTIMISTIC) || !suits_view(first, &f) ||
			 ((f.writes || !f.one_key) && is_contended(first))))
		return (struct resp_batch){f.count, METHOD_LOCKING, 0};
	if (!can_lock && suits_direct && is_contended(first))
		return direct;
	return (struct resp_batch){f.count, METHOD_OPTIMISTIC, can_lock || suits_direct ? RESP_PATIENCE : 0};
}
