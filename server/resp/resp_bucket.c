/* SPDX-License-Identifier: Apache-2.0 */
/* Also the command SELECT. */
#include "server/resp/resp_bucket.h"

#include "replication/model/catalog.h"
#include "server/resp/resp_commands.h"

static const struct catalog *catalog_of(const struct resp_session *s)
{
	return node_core_catalog(s->shard->node.core);
}

/** Finds the bucket that TEXT, a number or a name, stands for. */
static bool find(const struct catalog *catalog, struct slice text, uint32_t *ret)
{
	int64_t number;
	if (decimal_parse(text, &number)) {
		*ret = (uint32_t)number;
		return number >= 0 && number <= UINT32_MAX;
	}
	const struct catalog_bucket *bucket = catalog ? catalog_bucket_named(catalog, text) : NULL;
	*ret = bucket ? bucket->number : 0;
	return bucket != NULL;
}

bool resp_bucket_of_database_0(const struct resp_session *s, uint32_t *ret)
{
	return find(catalog_of(s), slice_str(s->shard->server->config->redis_bucket), ret);
}

bool resp_bucket_resolve(struct resp_session *s)
{
	struct resp_bucket *b = &s->bucket;
	const struct catalog *catalog = catalog_of(s);
	if (catalog && b->resolved && b->catalog_version == catalog->version)
		return true;
	b->resolved = catalog && (b->selected || resp_bucket_of_database_0(s, &b->number));
	if (!b->resolved)
		return false;
	const struct catalog_bucket *named = catalog_bucket_numbered(catalog, b->number);
	b->policy = named ? named->policy : (struct bucket_policy){0};
	b->catalog_version = catalog->version;
	return true;
}

/* The number is one of about two billion, so it is not checked for data that was written without a name. */
static void prepare_create(struct resp_task *task, struct msg *m)
{
	struct resp_session *s = task->call->session;
	if (s->bucket.selected || !catalog_of(s) || resp_bucket_resolve(s)) {
		/* Nothing is to be created. The core refuses this read until it has the catalog. */
		*m = (struct msg){
			.opcode = OP_SCAN, .id = m->id, .request = {.bucket = s->bucket.number, .limit = 1}};
		return;
	}
	*m = (struct msg){.opcode = OP_CATALOG_CHANGE, .id = m->id};
	m->catalog_change.change = (struct catalog_change){
		.kind = CATALOG_BUCKET_CREATE,
		.name = slice_str(s->shard->server->config->redis_bucket),
		.number = (uint32_t)rng_between(&s->shared->rng, BUCKET_PICKED_FIRST, BUCKET_VERIFY_FIRST - 1),
		.policy = {.level = LEVEL_STRONG, .strong_writes = true},
	};
}

/* Another connection may have created it first, and this shard may not have heard of that yet. */
static void on_created(struct resp_task *task, const struct msg_result *result)
{
	if (!resp_bucket_resolve(task->call->session) && !resp_task_retry(task, 0))
		resp_call_fail(task->call, "TRYAGAIN this node has not received the catalog of buckets yet");
}

static void start_again(struct resp_call *call)
{
	call->tasks[0] = (struct resp_task){0};
	call->plan = NULL;
	call->state = CALL_WAITING;
}

void resp_bucket_create(struct resp_call *call)
{
	static const struct resp_plan plan = {
		.prepare = prepare_create, .answered = on_created, .finish = start_again, .for_the_node = true};
	KV_ASSERT(call == call->session->barrier);
	call->plan = &plan;
	resp_task_start(call, &call->tasks[0]);
}

void cmd_select(struct resp_call *call)
{
	struct resp_session *s = call->session;
	const struct catalog *catalog = catalog_of(s);
	struct slice text = call->argv[1];
	uint32_t number = 0;
	int64_t index;
	if (resp_is(text, "0") || slice_equal(text, slice_str(s->shard->server->config->redis_bucket)))
		s->bucket = (struct resp_bucket){0};
	else if (find(catalog, text, &number) && !(catalog && catalog_is_dropped(catalog, number)))
		s->bucket = (struct resp_bucket){.selected = true, .number = number};
	else if (decimal_parse(text, &index))
		resp_call_fail(call, "ERR DB index is out of range");
	else if (!catalog)
		resp_call_fail(call, "TRYAGAIN this node has not received the catalog of buckets yet");
	else
		resp_call_fail(call, "ERR no bucket is named '%.*s'; see kvctl bucket ls", RESP_QUOTE(text));
	if (!call->failed)
		resp_reply_status(resp_out(call), "OK");
}
