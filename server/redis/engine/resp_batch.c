/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/engine/resp_batch.h"

#include "collection/page_key.h"
#include "replication/core/core.h"
#include "replication/model/catalog.h"
#include "server/redis/engine/resp_local.h"
#include "server/redis/engine/resp_wait.h"

#define LONG_RUN     8u   /* reads, or operations on one key, that are worth a batch of their own */
#define RUNS_MIN     3u   /* keys in a row from which a transaction is quicker than one request each */
#define CORE_REPEATS 256u /* further steps on the same keys that a core is given to evaluate */

#define HOT_WRITERS  2u /* other batches that write a key which is hot */
#define CONTENDED_US USEC_PER_SEC

/** What the rules know about a prefix of a queue. */
struct facts {
	struct resp_op *first, *last;
	uint32_t count, steps;
	uint32_t keys;  /* that differ; of a lone operation, an upper bound */
	uint32_t runs;  /* of operations on one key */
	uint32_t reads; /* steps whose results can be large */
	size_t size;
	unsigned methods; /* that all operations allow */
	bool one_line;    /* all operations use several keys, and begin with the same one */
	bool one_key, writes, computes, prefers_view;
};

static unsigned methods_of(const struct resp_op *op)
{
	if (op->events->run || op->local || (op->refused & METHOD_DIRECT))
		return METHOD_OPTIMISTIC;
	if (op->weak || op->atomicity == ATOMIC_NEVER)
		return METHOD_DIRECT;
	bool is_direct = op->atomicity == ATOMIC_IF_POSSIBLE || (op->step_count == 1 && op->watches.count == 0);
	return (METHOD_OPTIMISTIC | (op->policy.strong_writes && !op->is_large ? METHOD_LOCKING : 0u) |
		(is_direct ? METHOD_DIRECT : 0u)) &
	       ~op->refused;
}

/* Locks need disk space, but deleting is how a full disk is emptied. */
bool resp_batch_has_fallback(struct resp_op *op, const struct msg_result *failure)
{
	unsigned others = methods_of(op) & ~(unsigned)op->method;
	if (resp_local_takes_over(op, failure))
		return true;
	if (failure->in_doubt || failure->txn.failed > 0 || others == 0)
		return false;
	if (failure->status == KV_TOO_LARGE)
		return true;
	if (failure->status == KV_NO_SPACE && op->returns)
		return op->one_key && (others & METHOD_OPTIMISTIC);
	if (op->step_count == 1 && (others & METHOD_DIRECT) && status_class(failure->status) != STATUS_RETRY)
		return failure->status != KV_DEADLINE;
	return failure->status == KV_NO_SPACE && (others & METHOD_DIRECT) &&
	       (op->step_count == 1 || op->events->step(op, 0).update.action != UPDATE_SET);
}

void resp_batch_note_contention(struct resp_op *op)
{
	struct resp_engine *e = op->pipeline->engine;
	e->contended_us[op->hash % RESP_CONTENDED_SLOTS] = resp_engine_now_us(e) + CONTENDED_US;
}

/* ---- Where a batch ends. Each rule is true if the batch F must not grow to NEXT, which has one more operation ---- */

/** A changed watch would cancel the whole commit, and a weak or stepwise operation has no commit to share. */
static bool needs_own_commit(const struct facts *f, const struct facts *next)
{
	return !(next->methods & METHOD_OPTIMISTIC) || f->first->watches.count > 0 ||
	       next->last->watches.count > 0 || f->first->local != next->last->local;
}

/** A batch fits into one transaction record, and its results into that record or the connection's window. */
static bool is_full(const struct facts *f, const struct facts *next)
{
	const struct resp_pipeline *p = f->first->pipeline;
	size_t results_max = next->writes && !next->one_key ? TXN_RESULTS_KEPT_MAX / 2 : RESP_WINDOW_SIZE;
	return next->count > f->first->queue->room || next->steps > RESP_BATCH_STEPS ||
	       next->keys > TXN_RECORD_KEYS_MAX || next->size > TXN_RECORD_SIZE ||
	       next->reads * p->reply_size > results_max;
}

/** Operations on one key share a ballot in any bucket. Several keys need a transaction. */
static bool lacks_transactions(const struct facts *f, const struct facts *next)
{
	const struct resp_op *op = f->first;
	return !next->one_key &&
	       (op->local || (op->policy.available && resp_local_is_possible(op->pipeline->engine, op->bucket)) ||
		!(f->first->policy.strong_writes && next->last->policy.strong_writes));
}

/** A transaction locks a key for several round trips, while single requests share ballots. One writer makes a snapshot lock. */
static bool meets_hot_key(const struct facts *f, const struct facts *next)
{
	const uint16_t *writers = f->first->pipeline->engine->writers;
	return MAX(writers[f->first->hash % RESP_WRITER_SLOTS], writers[next->last->hash % RESP_WRITER_SLOTS]) >=
	       (next->writes ? HOT_WRITERS : 1u);
}

/** A long run of reads, or on one key, needs no locks by itself. */
static bool ends_long_run(const struct facts *f, const struct facts *next)
{
	return f->count >= LONG_RUN && (f->one_key || f->writes != next->writes);
}

/** Nor does a long run of reads that follows writes. */
static bool begins_many_reads(const struct facts *f, const struct facts *next)
{
	uint32_t count = 0;
	for (const struct resp_op *op = next->last; f->writes && op && !op->writes && count < LONG_RUN; count++)
		op = resp_queue_next(op->queue, op);
	return count == LONG_RUN;
}

/** Operations on one key need no transaction. Those of one line each need one anyway, and would only wait for each other. */
static bool shares_for_free(const struct facts *f) { return f->one_key || f->one_line; }

/** The first three rules are limits. The others avoid a transaction that would cost more than it saves. */
static bool must_end(const struct facts *f, const struct facts *next)
{
	if (needs_own_commit(f, next) || is_full(f, next) || lacks_transactions(f, next))
		return true;
	return !shares_for_free(next) &&
	       (meets_hot_key(f, next) || ends_long_run(f, next) || begins_many_reads(f, next));
}

/** F with OP appended, which brings NEW_KEYS. */
static struct facts extended(struct facts f, struct resp_op *op, uint32_t new_keys)
{
	bool continues = f.last && f.last->one_key && op->one_key && f.last->hash == op->hash;
	f.one_key = f.last ? f.one_key && continues : op->one_key;
	f.one_line = (!f.last || f.one_line) && !op->one_key && op->step_count > 0 && op->hash == f.first->hash;
	f.last = op;
	op->local = resp_local_suits(op);
	f.count++;
	f.steps += MAX(op->step_count, 1u);
	f.keys += new_keys;
	f.runs += !continues;
	f.reads += !op->writes || op->returns ? op->step_count : 0;
	f.size += op->size;
	f.methods &= methods_of(op);
	f.writes |= op->writes;
	f.prefers_view |= op->prefers_view;
	f.computes |= op->computes;
	return f;
}

enum { SEEN_SLOTS = 2 * TXN_RECORD_KEYS_MAX };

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

/** The number of keys of OP that SEEN lacked. Sets op->counted. It stops beyond ROOM, so that the set never fills. */
static uint32_t see_keys(uint32_t seen[SEEN_SLOTS], struct resp_op *op, uint32_t room)
{
	uint32_t count = see(seen, op->hash);
	op->counted = count > 0 && op->writes && op->step_count > 0;
	for (uint32_t i = 1; !op->one_key && i < MIN(op->step_count, RESP_BATCH_STEPS) && count <= room; i++) {
		const struct txn_step step = op->events->step(op, i);
		count += see(seen, resp_key_hash(step.bucket, step.key));
	}
	return count;
}

static struct facts gather(struct facts f)
{
	uint32_t seen[SEEN_SLOTS] = {0};
	struct facts first_run = f;
	f.keys = see_keys(seen, f.first, TXN_RECORD_KEYS_MAX);
	for (struct resp_op *op; f.keys <= TXN_RECORD_KEYS_MAX && (op = resp_queue_next(f.first->queue, f.last));) {
		const struct facts next = extended(f, op, see_keys(seen, op, TXN_RECORD_KEYS_MAX - f.keys));
		if (must_end(&f, &next))
			break;
		f = next;
		first_run = f.runs == 1 || shares_for_free(&f) ? f : first_run;
	}
	return f.runs < RUNS_MIN ? first_run : f;
}

/* ---- How a batch runs ---- */

/** Optimistic commits on this key have lately kept losing. */
static bool is_contended(const struct resp_op *op)
{
	struct resp_engine *e = op->pipeline->engine;
	return e->contended_us[op->hash % RESP_CONTENDED_SLOTS] > resp_engine_now_us(e);
}

/** The core evaluates a transaction without a pause, and a reply that is too large has to show before the commit. */
static bool suits_view(const struct facts *f)
{
	if (f->one_key || f->prefers_view || (f->computes && (f->writes || f->steps > f->count)))
		return true;
	if (f->count > 1 || f->steps <= CORE_REPEATS || f->first->atomicity != ATOMIC_ALWAYS)
		return f->steps > f->keys + CORE_REPEATS;
	CLEANUP(buf_release) struct buf steps = BUF_INIT;
	resp_op_append_steps(f->first, &steps);
	const struct msg_txn txn = resp_steps_of(&steps);
	uint32_t key_count = txn_count_keys(&txn, NULL);
	return f->steps > 4 * key_count + CORE_REPEATS;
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

/** True if the operation that ALONE describes is better off with single requests than with a commit of its own. */
static bool suits_direct(const struct facts *alone)
{
	KV_ASSERT(alone->count == 1);

	if (!(alone->methods & METHOD_DIRECT))
		return false;

	/* A failover could lose the item that it has removed. */
	if (alone->first->returns)
		return false;

	/* Several steps give up their atomicity only after a transaction has been refused. */
	return alone->steps == 1 || alone->first->refused != 0;
}

static bool can_lock(const struct facts *f)
{
	if (!(f->methods & METHOD_LOCKING))
		return false;

	/* A view of one key commits without a transaction, so it need not wait for the confirmation of its bucket. */
	if (f->one_key && (f->methods & METHOD_OPTIMISTIC))
		return is_confirmed(f->first);

	return true;
}

/** For a batch that can lock. */
static bool prefers_locks(const struct facts *f)
{
	if (!(f->methods & METHOD_OPTIMISTIC) || !suits_view(f))
		return true;

	/* Reads of one key have no commit that they could lose. */
	if (f->one_key && !f->writes)
		return false;

	return is_contended(f->first);
}

/** FIRST_SUITS_DIRECT is suits_direct for the first operation of F. Sets `overtakes` in that operation. */
static struct resp_batch choose_method(const struct facts *f, bool first_suits_direct)
{
	const struct resp_batch direct = {.count = 1, .method = METHOD_DIRECT};
	const struct resp_batch locking = {.count = f->count, .method = METHOD_LOCKING};
	const struct resp_batch optimistic = {.count = f->count, .method = METHOD_OPTIMISTIC};
	const struct resp_batch impatient = {
		.count = f->count, .method = METHOD_OPTIMISTIC, .patience = RESP_PATIENCE};
	struct resp_op *first = f->first;
	KV_ASSERT(f->methods != 0);

	/* Waiters that wake together share one commit, however often it loses. */
	if (first->is_crowded && (f->methods & METHOD_OPTIMISTIC))
		return optimistic;

	bool is_single = f->count == 1 && first_suits_direct && !first->prefers_view;
	first->overtakes = false;
	if (is_single && first->writes)
		first->overtakes = resp_wait_lets_overtake(first->pipeline->engine, first->hash);

	/* It is weak or stepwise, or the other methods have refused it. */
	if (f->methods == METHOD_DIRECT)
		return direct;

	/* One request is the cheapest way, unless it would spoil the commit of the line on its key. */
	if (is_single && (first->overtakes || !joins_line(first)))
		return direct;

	/* A view that keeps losing leaves for locks, */
	if (can_lock(f))
		return prefers_locks(f) ? locking : impatient;

	/* or else for single requests. */
	if (first_suits_direct)
		return is_contended(first) ? direct : impatient;

	/* It has no other method, so it stays and claims its key. */
	return optimistic;
}

struct resp_batch resp_batch_form(struct resp_queue *q)
{
	struct resp_op *first = resp_queue_next(q, NULL);
	KV_ASSERT(first && q->running == 0);

	uint32_t key_count = first->one_key ? 1 : first->step_count;
	struct facts f = extended((struct facts){.first = first, .methods = ~0u}, first, key_count);
	bool first_suits_direct = suits_direct(&f);
	first->counted = first->writes && first->step_count > 0;

	if (resp_queue_next(q, first))
		f = gather(f);

	return choose_method(&f, first_suits_direct);
}
