/* SPDX-License-Identifier: Apache-2.0 */
/*
 * KEYS, DBSIZE, FLUSHDB and FLUSHALL, which visit every key. Several walkers each take the next partition and read it
 * page by page. A walker that flushes deletes the keys of a page before it reads the next one. KEYS with a literal
 * prefix has one walker read the key index instead, if there is one. So has DBSIZE, but only in a small database;
 * otherwise it returns the estimate of a survey (resp_survey.h).
 *
 * Databases 1 to 15 are buckets that native clients can use too. FLUSHALL may neither delete their keys nor reply OK while they have
 * some. So it walks twice, and refuses before its first deletion if the first walk finds such a key.
 */
#include "base/bytes.h"
#include "replication/model/archive_rules.h"
#include "server/access/audit_event.h"
#include "server/redis/commands/resp_commands.h"
#include "server/redis/commands/resp_survey.h"
#include "server/redis/engine/resp_local.h"
#include "server/redis/session/resp_gate.h"
#include "server/redis/session/resp_query.h"

#define RESP_WALKERS 32u /* partitions that KEYS, DBSIZE or FLUSHDB reads at a time */

enum walk_kind { WALK_KEYS, WALK_COUNT, WALK_FLUSH, WALK_CHECK_ALL, WALK_FLUSH_ALL };

enum { DOOMED_HEAD_SIZE = 6 }; /* bucket u32 | key size u16, before each key */

struct walker {
	struct scan_pager pager;
	struct buf doomed; /* keys to delete, from `doomed_at` on */
	size_t doomed_at;
};

struct commands_walk {
	enum walk_kind kind;
	struct slice pattern;
	uint32_t partitions, next_partition;
	uint32_t walking; /* walkers that have not ended */
	uint32_t database_0;
	uint64_t count;
	bool is_local;   /* FLUSHDB at level available, without a quorum: it deletes what this node has */
	bool index_only; /* DBSIZE in a large store: without the index it returns `estimate` */
	uint64_t estimate;
	struct buf keys;
	struct walker walkers[RESP_WALKERS];
};

static void release_walk(void *work)
{
	struct commands_walk *walk = work;
	for (uint32_t i = 0; i < RESP_WALKERS; i++) {
		buf_release(&walk->walkers[i].pager.cursor);
		buf_release(&walk->walkers[i].doomed);
	}
	buf_release(&walk->keys);
	free(walk);
}

static bool is_deleting(const struct walker *w) { return w->doomed_at < w->doomed.size; }

static void prepare_step(struct resp_call *call, struct scan_pager *pager, struct msg *m)
{
	const struct commands_walk *walk = call->work;
	const struct walker *w = container_of(pager, struct walker, pager);
	struct msg_request *r = &m->request;
	if (is_deleting(w)) {
		const uint8_t *at = w->doomed.data + w->doomed_at;
		m->opcode = OP_DEL;
		r->level = walk->is_local ? LEVEL_EVENTUAL : LEVEL_STRONG;
		r->bucket = load_le32(at);
		r->key = slice_of(at + DOOMED_HEAD_SIZE, load_le16(at + 4));
		return;
	}
	r->prefix = resp_glob_prefix(walk->pattern);
	r->range.keys_only = true;
	scan_pager_fill(&w->pager, call->session->shard->index % walk->partitions, m);
	r->all_buckets = walk->kind == WALK_CHECK_ALL || walk->kind == WALK_FLUSH_ALL;
	if ((walk->kind == WALK_FLUSH && !walk->is_local) || r->all_buckets) { /* no acknowledged key may survive */
		r->level = LEVEL_STRONG;
		r->local.awaits_held = pager->partition < RESP_WALKERS && pager->cursor.size == 0;
	}
}

static void doom(struct walker *w, uint32_t bucket, struct slice key)
{
	buf_append_le32(&w->doomed, bucket);
	buf_append_le16(&w->doomed, (uint16_t)key.size);
	buf_append_slice(&w->doomed, key);
}

/** The number from 1 to DATABASES_MAX by which SELECT reaches BUCKET, or 0. */
static uint32_t database_of(const struct catalog *catalog, uint32_t bucket)
{
	for (uint32_t database = 1; database <= DATABASES_MAX; database++) {
		if (bucket == catalog_database_bucket(catalog, database))
			return database;
	}
	return 0;
}

/** True if FLUSHALL empties BUCKET. Any other may belong to an application that has nothing to do with Redis. */
static bool belongs_to_redis(const struct resp_call *call, const struct commands_walk *walk, uint32_t bucket)
{
	const struct shard *shard = call->session->shard;
	const struct catalog *catalog = node_core_catalog(shard->node.core);
	const struct catalog_bucket *named = catalog ? catalog_bucket_numbered(catalog, bucket) : NULL;
	uint32_t database = database_of(catalog, bucket), number = database != 0 ? database : bucket;
	if (bucket == walk->database_0 || (number > 0 && number < shard->server->config->redis_flushall_databases))
		return true;

	/* The port gives a database its name at the first write. A dropped one's successor has that name too. */
	if (database != 0 && named && (named->policy.promotes || bucket != database))
		return true;

	/* Any Redis program may select 1 to 15. Whoever selects another bucket, or has named that one, means it. */
	return bucket == call->bucket && (database == 0 || named);
}

static void check_bucket(struct resp_call *call, struct commands_walk *walk, uint32_t bucket)
{
	uint32_t database = database_of(node_core_catalog(call->session->shard->node.core), bucket);
	if (belongs_to_redis(call, walk, bucket))
		walk->count++;
	else if (database != 0)
		resp_call_fail(call,
			       "ERR nothing was deleted: database %u has keys that may belong to native clients; "
			       "empty each database with FLUSHDB, or raise redis.flushall_databases",
			       database);
}

static void visit(struct resp_call *call, struct commands_walk *walk, struct walker *w,
		  const struct scan_item *item)
{
	uint32_t count_max = call->queued ? RESP_DELETIONS_MAX : RESP_KEYS_MAX;
	uint32_t size_max = call->queued ? RESP_REPLIES_SIZE_MAX : RESP_LIST_SIZE_MAX;
	switch (walk->kind) {
	case WALK_COUNT:
		walk->count++;
		return;
	case WALK_FLUSH:
		doom(w, call->bucket, item->key);
		return;
	case WALK_CHECK_ALL:
		check_bucket(call, walk, item->bucket);
		return;
	case WALK_FLUSH_ALL:
		if (belongs_to_redis(call, walk, item->bucket))
			doom(w, item->bucket, item->key);
		return;
	case WALK_KEYS:
		if (!resp_glob_match(call->glob, item->key))
			return;
		resp_call_charge(call, item->key.size);
		resp_reply_bulk(&walk->keys, item->key);
		if (++walk->count > count_max || walk->keys.size > size_max)
			resp_call_fail(call, RESP_TOO_LARGE " more than %u keys or %u MiB match; use SCAN",
				       count_max, size_max >> 20);
		return;
	}
}

/** Starts the walkers up to END, each with the partition of its number. */
static void start_walkers(struct resp_call *call, struct commands_walk *walk, uint32_t end)
{
	walk->next_partition = walk->walking = MIN(walk->partitions, end);
	for (uint32_t i = 0; i < MIN(walk->partitions, end); i++) {
		struct walker *w = &walk->walkers[i];
		w->pager.partition = i;
		resp_query_start(call, OP_SCAN, &w->pager);
	}
}

static void take_step(struct resp_call *call, struct scan_pager *pager, const struct msg_result *result)
{
	struct commands_walk *walk = call->work;
	struct walker *w = container_of(pager, struct walker, pager);
	if (is_deleting(w)) {
		w->doomed_at += DOOMED_HEAD_SIZE + (size_t)load_le16(w->doomed.data + w->doomed_at + 4);
	} else {
		buf_clear(&w->doomed);
		w->doomed_at = 0;
		for (uint32_t i = 0; i < result->item_count && !call->failed; i++)
			visit(call, walk, w, &result->items[i]);
		scan_pager_advance(&w->pager, result->cursor, walk->partitions);
		if (!w->pager.indexed && result->cursor.size == 0)
			w->pager.partition = walk->next_partition++;
	}
	if (is_deleting(w) || w->pager.partition < walk->partitions) {
		resp_query_start(call, OP_SCAN, pager);
	} else if (walk->kind == WALK_CHECK_ALL && --walk->walking == 0 && walk->count > 0 && !call->failed) {
		walk->kind = WALK_FLUSH_ALL;
		start_walkers(call, walk, RESP_WALKERS);
	}
}

static void finish_walk(struct resp_call *call)
{
	const struct commands_walk *walk = call->work;
	struct buf *out = resp_out(call);
	if (walk->kind == WALK_KEYS) {
		resp_reply_array(out, walk->count);
		buf_append_slice(out, buf_slice(&walk->keys));
	} else if (walk->kind == WALK_COUNT) {
		resp_reply_integer(out, (int64_t)walk->count);
	} else {
		resp_reply_status(out, "OK");
	}
}

static void leave_index(struct resp_call *call)
{
	struct commands_walk *walk = call->work;
	walk->count = walk->estimate;
	if (walk->index_only)
		return;
	buf_clear(&walk->keys);
	start_walkers(call, walk, RESP_WALKERS);
}

static void start_walk(struct resp_call *call, enum walk_kind kind, struct slice pattern)
{
	static const struct resp_plan plan = {.prepare = prepare_step,
					      .answered = take_step,
					      .no_index = leave_index,
					      .finish = finish_walk,
					      .release = release_walk};
	uint32_t partitions;
	if (!resp_command_partitions(call, &partitions))
		return;
	struct commands_walk *walk = xcalloc(1, sizeof *walk);
	walk->kind = kind;
	walk->is_local = kind == WALK_FLUSH && resp_call_policy(call).available &&
			 resp_local_is_alone(&call->session->shared->engine);
	walk->pattern = pattern;
	walk->partitions = partitions;
	if (!resp_bucket_of_database_0(call->session, &walk->database_0))
		walk->database_0 = call->bucket;
	call->work = walk;
	call->plan = &plan;
	walk->walkers[0].pager.indexed = kind == WALK_COUNT || resp_glob_prefix(pattern).size > 0;
	start_walkers(call, walk, walk->walkers[0].pager.indexed ? 1 : RESP_WALKERS);
}

void cmd_keys(struct resp_call *call)
{
	if (resp_command_take_pattern(call, call->argv[1]))
		start_walk(call, WALK_KEYS, call->argv[1]);
}

static void count_if_small(struct resp_call *call, const struct resp_figures *figures)
{
	const struct resp_tally *tally = &figures->tallies[0];
	if (tally->stored > RESP_DBSIZE_EXACT_MAX) {
		resp_reply_integer(resp_out(call), (int64_t)tally->keys);
		return;
	}
	start_walk(call, WALK_COUNT, slice_of(NULL, 0));
	struct commands_walk *walk = call->work;
	if (walk && tally->stored > 0 && figures->stored > RESP_DBSIZE_EXACT_MAX) {
		walk->index_only = true;
		walk->estimate = tally->keys;
	}
}

void cmd_dbsize(struct resp_call *call)
{
	const struct resp_figures wanted = {.count = 1, .tallies[0].bucket = call->bucket};
	if (resp_gate_admit(call, &(struct msg){.opcode = OP_SCAN, .id = 1, .request.bucket = call->bucket}))
		resp_survey_start(call, &wanted, RESP_DBSIZE_EXACT_MAX, count_if_small);
}

/* ASYNC changes nothing that a client of Redis can see: the keys are gone when the reply arrives. */
static void flush(struct resp_call *call, enum walk_kind kind)
{
	struct resp_session *s = call->session;
	if (call->argc > 2 ||
	    (call->argc == 2 && !resp_is(call->argv[1], "sync") && !resp_is(call->argv[1], "async"))) {
		resp_call_fail(call, RESP_SYNTAX_ERROR);
	} else if (!audit_admits_act(&s->caller, node_core_catalog(s->shard->node.core))) {
		resp_call_fail(call, "TRYAGAIN " AUDIT_FULL_TEXT);
	} else {
		call->audit = audit_act_on_bucket(&s->caller, node_core_catalog(s->shard->node.core),
						  call->command->name, call->bucket);
		start_walk(call, kind, slice_of(NULL, 0));
	}
}

void cmd_flushdb(struct resp_call *call)
{
	if (resp_gate_permits(call))
		flush(call, WALK_FLUSH);
}

void cmd_flushall(struct resp_call *call)
{
	if (!resp_gate_permits(call))
		return;

	/* The first walk only reads, so a standby would let it pass. */
	const struct catalog *catalog = node_core_catalog(call->session->shard->node.core);
	struct error err;
	if (catalog && standby_admit(catalog, /* token= */ 0, &err) != KV_OK)
		resp_call_fail(call, "READONLY %s", err.message);
	else
		flush(call, WALK_CHECK_ALL);
}
