/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/engine/resp_deletions.h"

#include "base/arena.h"
#include "base/cover.h"
#include "base/feature.h"
#include "base/mutant.h"
#include "proto/scan_position.h"
#include "replication/core/core.h"
#include "replication/model/deletion_list.h"
#include "server/redis/engine/resp_request.h"

#define RESP_DELETION_CHUNK_SIZE (512u << 10)
#define RESP_DELETION_POLL_US    (20 * USEC_PER_MSEC) /* between checks of whether the list is finished */

enum { MISTOLD_MAX = 2 }; /* attempts with a wrong forecast: one that guessed, and one that knew the keys */

struct resp_deletions_entry {
	struct hmap_node node;
	struct resp_deletions_entry *next; /* in the order of first use */
	struct version version;            /* that was read; VERSION_LEAST if it was absent */
	uint32_t bucket;
	uint16_t size;
	bool deleted : 1; /* by this attempt */
	bool matters : 1; /* as in view_key */
	bool exists : 1;  /* in the cluster */
	bool assumed : 1; /* the attempt relies on `exists`, which a read has yet to confirm */
	bool asked : 1;
	bool loaded : 1;
	uint8_t key[];
};

enum stage { STAGE_EVALUATE, STAGE_READS, STAGE_CHUNKS, STAGE_FLOORS, STAGE_READY, STAGE_COMMITTED };

/** What one attempt has deleted, on its way to the cluster. */
struct resp_deletions_list {
	enum stage stage;
	uint32_t count;
	bool is_wrong;
	bool is_mistold;
	const struct resp_deletions_entry *latest; /* that it has deleted */
	bool is_fresh;                             /* its versions were read during this attempt */
	struct deletion_name name;
	struct deletion_head head;
	struct version head_version;
	const struct resp_deletions_entry *unwritten;
	uint32_t partitions_asked;
	uint64_t epoch; /* of the map when that began */
	usec_t deadline_us;
};

struct resp_deletions {
	struct resp_engine *engine;
	struct resp_view *view;
	uint64_t user;
	struct hmap entries;
	struct resp_deletions_entry *first, *last;
	struct arena arena;
	size_t size;       /* that is charged */
	struct buf wanted; /* of pointers to entries; those from `wanted_at` on are to be read */
	size_t wanted_at;
	struct ilist requests;
	uint32_t request_count;
	bool waits; /* until no request is left */
	bool guess;
	bool lacks_floors; /* so a later write may get a version below the cutoff, and only those that were read are deleted */
	bool knows_keys; /* an attempt has run to its end, so few are left to read */
	uint32_t mistold_count;
	hlc_t floor;     /* of its writes */
	hlc_t newest;    /* of the versions that were read */
	struct buf body; /* of the requests of the present stage */
	struct resp_deletions_list list;
};

_Static_assert(DELETION_KEY_SIZE <= sizeof((struct resp_request *)0)->scratch, "a request has room for the key");

struct resp_deletions *resp_deletions_new(struct resp_view *view, uint64_t user)
{
	KV_ASSERT(view->engine->core->map);
	struct resp_deletions *d = xmalloc(sizeof *d);
	*d = (struct resp_deletions){
		.engine = view->engine, .view = view, .user = user, .arena = ARENA_INIT(SIZE_MAX), .guess = true};
	ilist_init(&d->requests);
	return d;
}

static void drop_entries(struct resp_deletions *d)
{
	KV_ASSERT(ilist_is_empty(&d->requests));
	d->size = 0;
	d->list.latest = d->first = d->last = NULL;
	hmap_release(&d->entries);
	arena_release(&d->arena);
	buf_release(&d->wanted);
	buf_release(&d->body);
}

void resp_deletions_free(struct resp_deletions *d)
{
	if (!d)
		return;
	resp_request_cancel_all(&d->requests);
	drop_entries(d);
	free(d);
}

void resp_deletions_begin(struct resp_deletions *d)
{
	KV_ASSERT(d->list.stage != STAGE_COMMITTED);
	d->knows_keys |= d->list.stage != STAGE_EVALUATE;
	d->mistold_count += d->list.is_mistold && d->list.stage != STAGE_EVALUATE;
	d->list = (struct resp_deletions_list){.is_fresh = !d->first};
	for (struct resp_deletions_entry *e = d->first; e; e = e->next)
		e->deleted = e->matters = e->assumed = false;
}

size_t resp_deletions_memory(const struct resp_deletions *d) { return d->size; }

uint32_t resp_deletions_count(const struct resp_deletions *d) { return d->list.count; }

/* ---- Requests ---- */

static bool has_failed(const struct resp_deletions *d) { return d->view->failure.status != KV_OK; }

bool resp_deletions_wait(const struct resp_deletions *d) { return d->waits && !has_failed(d); }

static struct resp_request *start(struct resp_deletions *d, uint16_t opcode,
				  const struct resp_request_events *events, void *data)
{
	struct resp_request *r = resp_request_start(d->engine, opcode, events, d);
	r->data = data;
	r->user = d->user;
	r->floor = opcode == OP_PUT ? &d->floor : NULL;
	ilist_push_back(&d->requests, &r->link);
	d->request_count++;
	return r;
}

/** A request has ended, and those that follow from it have been started. */
static void end_request(struct resp_deletions *d, const struct msg_result *result)
{
	KV_ASSERT(d->request_count > 0);
	d->request_count--;
	if (result->status == KV_OK)
		d->newest = MAX(d->newest, result->version.hlc);
	else if (result->status != KV_NOT_FOUND)
		resp_view_fail(d->view, result->status, result->message);
	if (has_failed(d) || (d->waits && d->request_count == 0))
		resp_timer_set(d->engine, d->view->loaded, 0);
	d->waits &= d->request_count > 0;
}

/* ---- Which keys exist ---- */

static void read_wanted(struct resp_deletions *d);

static bool build_read(struct resp_request *r, struct msg *m)
{
	const struct resp_deletions_entry *e = r->data;
	resp_step_request(&(struct txn_step){STEP_CHECK, e->bucket, .key = slice_of(e->key, e->size)}, m);
	m->request.level = LEVEL_STRONG;
	return true;
}

static void on_read(struct resp_request *r, const struct msg *reply)
{
	struct resp_deletions *d = r->owner;
	struct resp_deletions_entry *e = r->data;
	bool exists = reply->result.status == KV_OK;
	bool has_changed = exists && e->matters && !version_same_write(e->version, reply->result.version);
	d->list.is_wrong |= e->assumed && (exists != e->exists || has_changed);
	d->guess = e->exists = exists;
	e->version = exists ? reply->result.version : VERSION_LEAST;
	e->assumed = e->asked = false;
	e->loaded = exists || reply->result.status == KV_NOT_FOUND;
	read_wanted(d);
	end_request(d, &reply->result);
}

static void read_wanted(struct resp_deletions *d)
{
	static const struct resp_request_events events = {.build = build_read, .done = on_read};
	for (void *e; d->wanted_at < d->wanted.size && d->request_count <= RESP_DIRECT_WINDOW;
	     d->wanted_at += sizeof e) {
		memcpy((void *)&e, d->wanted.data + d->wanted_at, sizeof e);
		start(d, OP_GET, &events, e);
	}
	if (d->wanted_at == d->wanted.size)
		d->wanted_at = d->wanted.size = 0;
}

static void want(struct resp_deletions *d, struct resp_deletions_entry *e)
{
	if (e->asked || e->loaded)
		return;
	e->asked = true;
	buf_append(&d->wanted, (const void *)&e, sizeof(void *));
	read_wanted(d);
}

/* ---- The keys ---- */

static struct resp_deletions_entry *find(const struct resp_deletions *d, uint32_t bucket, struct slice key)
{
	struct hmap_node *node = hmap_first_same(&d->entries, resp_key_hash(bucket, key));
	for (; node; node = hmap_next_same(node)) {
		struct resp_deletions_entry *e = container_of(node, struct resp_deletions_entry, node);
		if (e->bucket == bucket && slice_equal(slice_of(e->key, e->size), key))
			return e;
	}
	return NULL;
}

static struct resp_deletions_entry *entry_of(struct resp_deletions *d, uint32_t bucket, struct slice key)
{
	struct resp_deletions_entry *e = find(d, bucket, key);
	if (e)
		return e;
	size_t size = sizeof *e + key.size + 2 * sizeof(void *); /* with its places in the table and the queue */
	e = arena_alloc(&d->arena, sizeof *e + key.size);
	KV_ASSERT(e && key.size <= KEY_SIZE_MAX);
	*e = (struct resp_deletions_entry){.bucket = bucket, .size = (uint16_t)key.size};
	memcpy(e->key, key.data, key.size);
	hmap_add(&d->entries, &e->node, resp_key_hash(bucket, key));
	*(d->last ? &d->last->next : &d->first) = e;
	d->last = e;
	d->size += size;
	if (d->size > MAX(budget_limit(resp_engine_budget(d->engine)), (uint64_t)RESP_VIEW_SIZE_MAX))
		resp_view_fail(
			d->view, KV_OVERLOADED,
			slice_str("the keys to delete do not fit into limits.memory; delete fewer, or raise it"));
	return e;
}

static void mark_deleted(struct resp_deletions *d, struct resp_deletions_entry *e)
{
	KV_ASSERT(!e->deleted && d->list.stage == STAGE_EVALUATE);
	e->deleted = true;
	d->list.latest = e;
	if (d->list.count++ == 0)
		d->list.name.bucket = e->bucket;
	if (d->list.count > RESP_DELETIONS_MAX)
		(void)error_set(&d->view->failure, KV_TOO_LARGE, "a transaction may delete at most %u keys",
				RESP_DELETIONS_MAX);
}

bool resp_deletions_accept(const struct resp_deletions *d, uint32_t bucket)
{
	if (d->list.count == 0 || bucket == d->list.name.bucket)
		return true;
	const struct catalog_bucket *named = catalog_bucket_numbered(node_core_catalog(d->engine->core), bucket);
	return named && named->policy.strong_writes;
}

void resp_deletions_foresee(struct resp_deletions *d, uint32_t bucket, struct slice key)
{
	want(d, entry_of(d, bucket, key));
}

bool resp_deletions_add(struct resp_deletions *d, uint32_t bucket, struct slice key, bool *ret_existed)
{
	struct resp_deletions_entry *e = entry_of(d, bucket, key);
	*ret_existed = false;
	if (e->deleted)
		return true;
	want(d, e);
	if (COVER_IF(!e->loaded && d->knows_keys, deletion_waits_for_read)) {
		d->waits = true;
		return false;
	}
	if (!e->loaded) {
		e->assumed = true;
		e->exists = d->guess;
	}
	*ret_existed = e->exists;
	mark_deleted(d, e);
	return !has_failed(d);
}

bool resp_deletions_forecast(const struct resp_deletions *d, uint32_t count, bool *ret_existed)
{
	const struct resp_deletions_entry *e = d->list.latest;
	if (d->mistold_count >= MISTOLD_MAX)
		return false;
	for (uint32_t i = 0; i < count; i++) {
		e = e ? e->next : NULL;
		ret_existed[i] = e && e->loaded ? e->exists : d->guess;
	}
	return true;
}

void resp_deletions_mistold(struct resp_deletions *d) { d->list.is_wrong = d->list.is_mistold = true; }

void resp_deletions_adopt(struct resp_deletions *d, const struct view_key *k)
{
	struct resp_deletions_entry *e = entry_of(d, k->bucket, k->key);
	KV_ASSERT(!k->now.exists);
	if (k->matters && !e->matters) {
		e->matters = e->assumed = true;
		e->loaded = false;
		e->exists = k->existed;
		e->version = k->existed ? k->version : VERSION_LEAST;
	}
	want(d, e); /* also so that the cutoff is above its version */
	mark_deleted(d, e);
}

bool resp_deletions_return(struct resp_deletions *d, struct view_key *k)
{
	struct resp_deletions_entry *e = find(d, k->bucket, k->key);
	if (!e || !e->deleted)
		return false;
	e->deleted = false;
	d->list.count--;
	k->now.written = true;
	k->asked = k->loaded = k->matters = e->matters;
	k->existed = e->exists;
	k->version = e->version;
	return true;
}

bool resp_deletions_have(const struct resp_deletions *d, uint32_t bucket, struct slice key)
{
	const struct resp_deletions_entry *e = find(d, bucket, key);
	return e && e->deleted;
}

/* ---- Storing the list ---- */

static void name_key(struct resp_request *r, uint32_t number, struct msg *m)
{
	const struct resp_deletions *d = r->owner;
	m->request.bucket = deletion_key_bucket(d->list.name, number);
	m->request.key = deletion_key_make(d->list.name, number, r->scratch);
	m->request.level = LEVEL_STRONG;
}

static bool build_put(struct resp_request *r, struct msg *m)
{
	const struct resp_deletions *d = r->owner;
	name_key(r, d->list.head.chunk_count, m);
	m->request.value = buf_slice(&d->body);
	m->request.ttl_ms = TTL_MS_MAX; /* not the bucket's default */
	return true;
}

static void on_put(struct resp_request *r, const struct msg *reply)
{
	struct resp_deletions *d = r->owner;
	if (d->list.head.chunk_count == DELETION_HEAD)
		d->list.head_version = reply->result.version;
	end_request(d, &reply->result);
}

static const struct resp_request_events put_events = {.build = build_put, .done = on_put};

/** Puts the list beside the first key that it deletes. False if the search for such a name has to go on. */
static bool name_list(struct resp_deletions *d)
{
	const struct map_desc *map = &d->engine->core->map->desc;
	const struct resp_deletions_entry *e = d->first;
	struct deletion_name *name = &d->list.name;
	if (!name->is_placed)
		name->id = d->engine->host->secret(d->engine);
	name->is_placed |= map->feature_level >= FEATURE_PLACED_KEYS;
	if (!name->is_placed)
		return true;
	while (!e->deleted)
		e = e->next;
	return deletion_place(&name->id, slice_of(e->key, e->size), map->partitions);
}

static void put_head(struct resp_deletions *d)
{
	if (!name_list(d))
		return;
	d->list.stage = STAGE_CHUNKS;
	d->list.unwritten = d->first;
	buf_clear(&d->body);
	deletion_head_encode(d->list.head, buf_extend(&d->body, DELETION_HEAD_SIZE));
	start(d, OP_PUT, &put_events, NULL);
}

static void put_chunk(struct resp_deletions *d)
{
	struct resp_deletions_list *l = &d->list;
	buf_clear(&d->body);
	for (uint32_t count = 0;
	     l->unwritten && d->body.size < RESP_DELETION_CHUNK_SIZE && count < d->engine->keys_max;
	     l->unwritten = l->unwritten->next) {
		const struct resp_deletions_entry *e = l->unwritten;
		count += e->deleted;
		if (e->deleted)
			deletion_append(&d->body, &(struct deletion){e->bucket, slice_of(e->key, e->size),
								     e->matters || d->lacks_floors ? e->version
												   : VERSION_NONE});
	}
	l->head.chunk_count++;
	start(d, OP_PUT, &put_events, NULL);
}

/**
 * Such a scan makes the replicas of its partition refuse the versions up to the cutoff. A quorum would not do: a ballot that was promised
 * earlier could store a write at another replica, and the next ballot would adopt it with that version.
 */
static bool build_floor(struct resp_request *r, struct msg *m)
{
	const struct resp_deletions *d = r->owner;
	m->request = (struct msg_request){.level = LEVEL_STRONG,
					  .acks = ACKS_ALL,
					  .all_buckets = true,
					  .after = d->list.head.cutoff,
					  .partition = (uint16_t)(uintptr_t)r->data,
					  .cursor = buf_slice(&d->body),
					  .prefix = slice_str(DELETION_HEAD_PREFIX),
					  .limit = 1};
	return true;
}

static void on_floor(struct resp_request *r, const struct msg *reply)
{
	struct resp_deletions *d = r->owner;
	const struct cluster_map *map = d->engine->core->map;
	d->lacks_floors |= reply->result.status != KV_OK || map->desc.epoch != d->list.epoch ||
			   cluster_map_row(map, (uint16_t)(uintptr_t)r->data).move;
	end_request(d, &(struct msg_result){.status = KV_OK});
}

static void add_head_to_view(struct resp_deletions *d)
{
	struct resp_deletions_list *l = &d->list;
	uint8_t key[DELETION_KEY_SIZE], value[DELETION_HEAD_SIZE];
	l->stage = STAGE_READY;
	resp_view_replace(d->view, l->name.bucket, deletion_key_make(l->name, DELETION_HEAD, key), l->head_version,
			  deletion_head_encode(l->head, value));
}

static void choose_cutoff(struct resp_deletions *d)
{
	d->list.head.cutoff = MAX(d->engine->host->clock(d->engine), d->newest) + 1;
	if (d->lacks_floors) {
		add_head_to_view(d);
		return;
	}
	d->list.stage = STAGE_FLOORS;
	d->list.epoch = d->engine->core->map->desc.epoch;
	buf_clear(&d->body);
	scan_position_append_leaf(&d->body, LEAVES_PER_PARTITION - 1);
}

static void raise_floors(struct resp_deletions *d)
{
	static const struct resp_request_events events = {.build = build_floor, .done = on_floor};
	struct resp_deletions_list *l = &d->list;
	if (COVER_IF(d->lacks_floors, deletion_lacks_floors)) {
		l->stage = STAGE_CHUNKS; /* again, with the versions */
		l->head.chunk_count = 0;
		l->unwritten = d->first;
		return;
	}
	while (l->partitions_asked < node_core_partitions(d->engine->core) && d->request_count < RESP_DIRECT_WINDOW)
		start(d, OP_SCAN, &events, (void *)(uintptr_t)l->partitions_asked++)->retries = RETRIES_IN_DOUBT;
	if (d->request_count == 0)
		add_head_to_view(d);
}

/** The attempt may have learned of a key from a write that came after the key was read. That write has to be deleted too. */
static void refresh_versions(struct resp_deletions *d)
{
	d->list.is_fresh = true;
	for (struct resp_deletions_entry *e = d->first; e; e = e->next) {
		if (e->deleted && !e->matters) {
			e->loaded = false;
			want(d, e);
		}
	}
}

enum deletions_state resp_deletions_prepare(struct resp_deletions *d)
{
	struct resp_deletions_list *l = &d->list;
	KV_ASSERT(!d->waits && !has_failed(d));
	if (l->stage == STAGE_EVALUATE)
		l->stage = STAGE_READS;
	else if (COVER_IF(l->is_wrong && !MUTANT(listguess), deletion_guessed_wrongly))
		return DELETIONS_WRONG;
	else if (l->stage == STAGE_READY || l->count == 0)
		return DELETIONS_READY;
	else if (d->lacks_floors && !l->is_fresh)
		refresh_versions(d);
	else if (l->stage == STAGE_READS)
		put_head(d);
	else if (l->unwritten)
		put_chunk(d);
	else if (l->stage == STAGE_CHUNKS)
		choose_cutoff(d);
	else
		raise_floors(d);
	d->waits = d->request_count > 0;
	return DELETIONS_PENDING;
}

/* ---- After the commit ---- */

static void poll_head(struct resp_deletions *d);

static bool build_poll(struct resp_request *r, struct msg *m)
{
	name_key(r, DELETION_HEAD, m);
	return true;
}

static void on_polled(struct resp_request *r, const struct msg *reply)
{
	static const char text[] =
		"it has committed, but some keys may not be deleted yet; the cluster will delete them";
	struct resp_deletions *d = r->owner;
	struct resp_engine *e = d->engine;
	if (reply->result.status == KV_OK && resp_engine_now_us(e) < d->list.deadline_us &&
	    !e->host->is_stopping(e))
		poll_head(d);
	else if (reply->result.status != KV_NOT_FOUND)
		resp_view_fail(d->view, KV_IN_DOUBT, slice_str(text));
	end_request(d, &reply->result);
}

static void poll_head(struct resp_deletions *d)
{
	static const struct resp_request_events events = {.build = build_poll, .done = on_polled};
	resp_request_postpone(start(d, OP_GET, &events, NULL), RESP_DELETION_POLL_US);
	d->waits = true;
}

bool resp_deletions_finish(struct resp_deletions *d)
{
	if (d->list.stage == STAGE_READY) {
		d->list.stage = STAGE_COMMITTED;
		d->list.deadline_us =
			resp_engine_now_us(d->engine) + RESP_EVALUATION_US + resp_view_extra_us(d->view);
		drop_entries(d);
		poll_head(d);
	}
	return !resp_deletions_wait(d);
}
