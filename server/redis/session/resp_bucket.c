/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/session/resp_bucket.h"

#include "base/clock.h"
#include "base/hash.h"
#include "replication/model/archive_rules.h"
#include "server/redis/session/resp_naming.h"
#include "server/redis/session/resp_query.h"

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
	b->number = catalog_database_bucket(catalog, b->database);
	b->absent = !b->selected && !resp_bucket_of_database_0(s, &b->number);
	b->resolved = catalog && (!b->absent || catalog->standby.active);
	if (!b->resolved)
		return false;
	if (b->absent)
		b->number = RESP_ABSENT_BUCKET;
	const struct catalog_bucket *named = catalog_bucket_numbered(catalog, b->number);
	bool standby = catalog->standby.active;
	b->policy = named ? named->policy : (struct bucket_policy){.strong_writes = standby, .promotes = standby};
	b->catalog_version = catalog->version;
	return true;
}

/** A flush is none, or FLUSHALL would take a bucket of native clients for a database. */
static bool is_strong_write(const struct resp_call *call)
{
	return (call->command->flags & (RESP_WRITE | RESP_PUBLISHES | RESP_ALL_KEYS)) == RESP_WRITE &&
	       resp_call_policy(call).level == LEVEL_STRONG;
}

/** MSET, DEL and UNLINK would run key by key. A block or a script finds out what it needs when it commits. */
static bool writes_several_keys(const struct resp_call *call)
{
	const struct resp_command *command = call->command;
	return !call->session->in_multi && !(command->flags & RESP_SCRIPT) && command->key_step > 0 &&
	       call->argc > 1 + (uint32_t)command->key_step;
}

bool resp_bucket_needs_name(const struct resp_call *call)
{
	struct resp_session *s = call->session;
	uint32_t flags = call->command->flags;
	/* A write must not keep the empty number until after a promotion. The core refuses that of a transaction. */
	if (s->bucket.absent)
		return !s->in_multi && (flags & (RESP_WRITE | RESP_SCRIPT | RESP_PUBLISHES)) == RESP_WRITE;
	if (s->bucket.policy.strong_writes)
		return false;
	if (flags & RESP_WATCHES)
		return resp_naming_is_due(s, s->bucket.number, NEED_WRITE_LOCKS);
	if ((flags & (RESP_TRANSACTS | RESP_WRITE | RESP_SCRIPT)) == (RESP_TRANSACTS | RESP_WRITE))
		return resp_naming_is_due(s, s->bucket.number, s->in_multi ? NEED_ORDER : NEED_WRITE_LOCKS);
	if (is_strong_write(call) && writes_several_keys(call))
		return resp_naming_is_due(s, s->bucket.number, NEED_WRITE_LOCKS);
	/* The name lets FLUSHALL empty the bucket, and a command that stores nothing gives it no right to. */
	if (is_strong_write(call) && !(flags & RESP_ADDS_NONE))
		return resp_naming_is_due(s, s->bucket.number, NEED_ORDER);
	uint32_t at = resp_command_first_key(call->command);
	return (flags & RESP_WRITE) && call->command->key_step == 0 && at < call->argc &&
	       resp_engine_is_large(&s->shared->engine, resp_key_hash(s->bucket.number, call->argv[at])) &&
	       resp_naming_is_due(s, s->bucket.number, NEED_PAGES);
}

static bool is_ready(const struct resp_call *call)
{
	return resp_bucket_resolve(call->session) && !resp_bucket_needs_name(call);
}

/* ---- Creating ---- */

enum step { SENT_SCAN, SENT_RANGE, SENT_CREATE }; /* what the call has sent; in call->numbers[0] */

static enum step check_of(const struct scan_pager *pager) { return pager->indexed ? SENT_RANGE : SENT_SCAN; }

static struct slice name_of_database_0(const struct resp_session *s)
{
	return slice_str(s->shard->server->config->redis_bucket);
}

/** The spare bucket, unless it has keys. It is the same on every node, so nodes that race propose the same bucket. */
static uint32_t candidate(const struct resp_session *s, const struct catalog *catalog)
{
	struct resp_creation *creation = &s->shared->creation;
	if (catalog->spare.number != 0 && catalog->spare.number != creation->used_spare)
		return catalog->spare.number;
	for (;; creation->rejected++) {
		uint32_t number = catalog_pick_number(hash_u64(hash64(name_of_database_0(s)) + creation->rejected));
		if (!catalog_bucket_numbered(catalog, number) && !catalog_is_dropped(catalog, number))
			return number;
	}
}

static void check_from_start(struct resp_creation *creation, uint32_t number)
{
	creation->number = number;
	scan_pager_seek(&creation->pager, /* indexed= */ true, 0, slice_of(NULL, 0));
}

/** True if it is this connection's turn to take the next step. */
static bool claim(struct resp_session *s)
{
	struct resp_creation *creation = &s->shared->creation;
	usec_t now_us = clock_mono_us();
	if (creation->session != s->id && now_us < creation->claimed_until_us)
		return false;
	creation->session = s->id;
	creation->claimed_until_us = now_us + RESP_CREATION_CLAIM_US;
	return true;
}

static void prepare_create(struct resp_call *call, struct scan_pager *pager, struct msg *m)
{
	struct resp_session *s = call->session;
	struct resp_creation *creation = &s->shared->creation;
	const struct catalog *catalog = catalog_of(s);
	int64_t *step = &call->numbers[0];
	if (!catalog || resp_bucket_resolve(s) || catalog->standby.active ||
	    !claim(s)) { /* since the request began; any cheap one will do */
		*step = SENT_CREATE;
		*m = (struct msg){
			.opcode = OP_SCAN, .id = m->id, .request = {.bucket = s->bucket.number, .limit = 1}};
		return;
	}
	uint32_t number = candidate(s, catalog);
	if (number != creation->number)
		check_from_start(creation, number);
	if (pager->partition < node_core_partitions(s->shard->node.core)) {
		*step = check_of(pager);
		*m = (struct msg){.id = m->id, .request = {.bucket = number, .level = LEVEL_STRONG}};
		scan_pager_fill(pager, /* route= */ 0, m);
		return;
	}
	*step = SENT_CREATE;
	*m = (struct msg){.opcode = OP_CATALOG_CHANGE, .id = m->id};
	m->catalog_change.change = (struct catalog_change){
		.kind = CATALOG_BUCKET_CREATE,
		.name = name_of_database_0(s),
		.number = number,
		.policy = {.level = LEVEL_STRONG, .strong_writes = true},
	};
}

static void take_page(struct resp_session *s, const struct msg_result *page)
{
	struct resp_creation *creation = &s->shared->creation;
	uint32_t partitions = node_core_partitions(s->shard->node.core);
	if (page->item_count > 0) {
		if (catalog_is_spare(catalog_of(s), creation->number))
			creation->used_spare = creation->number;
		else
			creation->rejected++;
		check_from_start(creation, 0);
		return;
	}
	if (creation->pager.partition < partitions)
		scan_pager_advance(&creation->pager, page->cursor, partitions);
}

/* Another connection may be creating it, or may have done so without this shard having heard of that yet. */
static void create_in_turn(struct resp_call *call);

static void wait_for_creation(struct resp_call *call)
{
	if (!resp_call_pause(call, create_in_turn))
		resp_call_fail(call, catalog_of(call->session)
					     ? "TRYAGAIN the bucket of this database is still being created"
					     : "TRYAGAIN " CATALOG_UNKNOWN_TEXT);
}

static void create_in_turn(struct resp_call *call)
{
	struct resp_session *s = call->session;
	struct error err;
	if (is_ready(call)) {
		if (s->shared->creation.session == s->id)
			s->shared->creation.claimed_until_us = 0;
	} else if (catalog_of(s) && standby_admit(catalog_of(s), /* token= */ 0, &err) != KV_OK) {
		resp_call_fail(call, "READONLY %s", err.message);
	} else if (s->bucket.resolved) {
		if (!resp_naming_delays(call, s->bucket.number, NEED_WRITE_LOCKS) ||
		    !resp_call_pause(call, create_in_turn))
			resp_call_fail(call, RESP_UNNAMED_ERROR);
	} else if (catalog_of(s) && claim(s)) {
		resp_query_start(call, /* opcode= */ 0, &s->shared->creation.pager);
	} else {
		wait_for_creation(call);
	}
}

static void on_created(struct resp_call *call, struct scan_pager *pager, const struct msg_result *result)
{
	struct resp_session *s = call->session;
	bool has_page =
		call->numbers[0] == check_of(pager) && s->shared->creation.session == s->id && catalog_of(s);
	if (has_page) {
		take_page(s, result);
		call->waiting_us = 0;
	}
	(has_page || is_ready(call) ? create_in_turn : wait_for_creation)(call);
}

static void start_again(struct resp_call *call)
{
	call->plan = NULL;
	call->numbers[0] = 0;
	call->state = CALL_WAITING;
}

void resp_bucket_create(struct resp_call *call)
{
	static const struct resp_plan plan = {.prepare = prepare_create,
					      .answered = on_created,
					      .no_index = create_in_turn,
					      .finish = start_again,
					      .for_the_node = true};
	KV_ASSERT(call == call->session->barrier);
	call->plan = &plan;
	create_in_turn(call);
}

/* The commands behind it count on its setting, so they must not run. */
static void look_for_catalog(struct resp_call *call)
{
	if (catalog_of(call->session) || resp_call_pause(call, look_for_catalog))
		return;
	resp_call_fail(call, "TRYAGAIN " CATALOG_UNKNOWN_TEXT);
	call->session->closing = true;
}

void resp_bucket_await_catalog(struct resp_call *call)
{
	static const struct resp_plan plan = {.finish = start_again};
	KV_ASSERT(call == call->session->barrier);
	call->plan = &plan;
	look_for_catalog(call);
}

/* ---- For commands ---- */

void resp_bucket_select(struct resp_call *call, struct slice text)
{
	struct resp_session *s = call->session;
	const struct catalog *catalog = catalog_of(s);
	uint32_t number = 0;
	int64_t index;
	if (resp_is(text, "0") || slice_equal(text, slice_str(s->shard->server->config->redis_bucket)))
		s->bucket = (struct resp_bucket){0};
	else if (find(catalog, text, &number) &&
		 !(catalog && catalog_is_dropped(catalog, catalog_database_bucket(catalog, number))))
		s->bucket = (struct resp_bucket){
			.selected = true, .database = number, .number = catalog_database_bucket(catalog, number)};
	else if (decimal_parse(text, &index) && index > 0 && index <= DATABASES_MAX)
		resp_call_fail(
			call,
			"ERR DB index is out of range: its bucket was dropped; restore or create the bucket redis-db%u",
			number);
	else if (decimal_parse(text, &index))
		resp_call_fail(call, "ERR DB index is out of range");
	else
		resp_call_fail(call, "ERR no bucket is named '%.*s'; see kvctl bucket ls", RESP_QUOTE(text));
}

bool resp_bucket_check_transactions(struct resp_call *call, const char *code)
{
	struct resp_session *s = call->session;
	if (s->bucket.policy.strong_writes || resp_naming_is_due(s, s->bucket.number, NEED_WRITE_LOCKS))
		return true;
	const struct catalog *catalog = node_core_catalog(s->shard->node.core);
	const struct catalog_bucket *named = catalog ? catalog_bucket_numbered(catalog, s->bucket.number) : NULL;
	char number[16];
	snprintf(number, sizeof number, "%u", s->bucket.number);
	struct slice name = named ? named->name : slice_str(number);
	resp_call_fail(call,
		       "%s bucket %.*s accepts eventual writes, so it has no transactions; SELECT one made with "
		       "'kvctl bucket create NAME --strong-writes'",
		       code, RESP_QUOTE(name));
	return false;
}
