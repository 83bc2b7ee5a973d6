/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/deleter.h"

#include "base/cover.h"
#include "base/mutant.h"
#include "replication/txn/txn.h"

enum { SLOTS = DELETER_WINDOWS * TXN_WINDOW_CALLS };

/** One deletion in flight. */
struct deleter_slot {
	struct deleter *deleter;
	struct deletion deletion;
	struct txn_call call;
};

/** The chunk that is being carried out. */
struct deleter_work {
	struct buf chunk;
	struct reader rest;
	uint32_t running;
	struct txn_window windows[DELETER_WINDOWS];
	struct deleter_slot slots[SLOTS];
};

/** Of one head or chunk that this replica stores. */
struct deleter {
	struct ilink link;
	struct deletion_name name;
	uint32_t number;
	struct version stored;
	bool may_be_committed;
	usec_t since_us; /* when this replica got it, or last stored a deletion of its list */
	struct txn_call call;
	struct deletion_head head;
	uint32_t chunks_done;
	struct deleter_work *work;
};

static txn_call_fn look, send_deletion;

static usec_t deadline_us(const struct node_core *core) { return core->now.mono_us + DELETER_CALL_US; }

static void rest(struct node_core *core, struct txn_call *call, const struct msg_result *ignored)
{
	txn_call_sleep(core, call, core->now.mono_us + DELETER_LOOK_US, look);
}

static void ask(struct node_core *core, struct deleter *d, enum call_plain what, uint32_t number, txn_call_fn *done)
{
	uint8_t key[DELETION_KEY_SIZE];
	txn_call_plain(core, &d->call, what, deletion_key_bucket(d->name, number),
		       deletion_key_make(d->name, number, key), deadline_us(core), done);
}

static void end_work(struct node_core *core, struct deleter *d)
{
	struct deleter_work *w = TAKE_PTR(d->work);
	if (!w)
		return;
	for (uint32_t i = 0; i < SLOTS; i++)
		txn_call_cancel(core, &w->slots[i].call);
	for (uint32_t i = 0; i < DELETER_WINDOWS; i++)
		txn_window_release(core, &w->windows[i]);
	buf_release(&w->chunk);
	free(w);
}

static void deleter_free(struct node_core *core, struct deleter *d)
{
	end_work(core, d);
	txn_call_cancel(core, &d->call);
	ilist_remove(&d->link);
	free(d);
}

/* ---- one chunk ---- */

/** False if the chunk has no more keys. */
static bool fill_slot(struct node_core *core, struct deleter_slot *slot)
{
	struct deleter *d = slot->deleter;
	if (!deletion_take(&d->work->rest, d->head.cutoff, &slot->deletion))
		return false;
	send_deletion(core, &slot->call, NULL);
	return true;
}

static void pass_chunk(struct node_core *core, struct deleter *d)
{
	KV_ASSERT(d->work->running == 0);
	end_work(core, d);
	d->chunks_done++;
	look(core, &d->call, NULL);
}

static void on_deleted(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct deleter_slot *slot = container_of(call, struct deleter_slot, call);
	if (COVER_IF(!txn_call_succeeded(result) && !core_is_dropped(core, slot->deletion.bucket),
		     deletion_repeated))
		txn_call_sleep(core, call, core->now.mono_us + DELETER_LOOK_US, send_deletion);
	else if (!fill_slot(core, slot) && --slot->deleter->work->running == 0)
		pass_chunk(core, slot->deleter);
}

static void send_deletion(struct node_core *core, struct txn_call *call, const struct msg_result *none)
{
	const struct deleter_slot *slot = container_of(call, struct deleter_slot, call);
	const struct deletion *deletion = &slot->deletion;
	if (MUTANT(listblind)) {
		txn_call_plain(core, call, CALL_DELETE, deletion->bucket, deletion->key, deadline_us(core),
			       on_deleted);
	} else {
		const struct rewrite cmd = {
			.kind = REWRITE_DELETE, .dead = deletion->newest, .after = slot->deleter->head.cutoff};
		struct blob *key = blob_new(deletion->key);
		txn_call_key(core, call, deletion->bucket, key, &cmd, deadline_us(core), on_deleted);
		blob_unref(key);
	}
}

/** A chunk is absent if another node has finished the list. */
static void on_chunk(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct deleter *d = container_of(call, struct deleter, call);
	KV_ASSERT(!d->work);
	if (!txn_call_succeeded(result)) {
		rest(core, call, NULL);
		return;
	}
	struct deleter_work *w = d->work = xcalloc(1, sizeof *w);
	buf_append_slice(&w->chunk, result->value);
	w->rest = reader_of(buf_slice(&w->chunk));
	for (uint32_t i = 0; i < DELETER_WINDOWS; i++)
		txn_window_init(&w->windows[i]);
	for (uint32_t i = 0; i < MIN((uint32_t)SLOTS, core->config.ops_max / TXN_OPS_SHARE + 1); i++) {
		w->slots[i] = (struct deleter_slot){
			.deleter = d, .call = {.window = &w->windows[i % DELETER_WINDOWS], .lenient = true}};
		w->running += fill_slot(core, &w->slots[i]);
	}
	if (w->running == 0)
		pass_chunk(core, d);
}

/* ---- the head ---- */

static bool exists(struct key_value *head, struct slice unused) { return head->exists; }

static void on_finished(struct node_core *core, void *unused, const struct key_value *head)
{
	COVER_IF(head, deletion_list_finished);
}

/** The next look shows whether it has worked. */
static void finish_list(struct node_core *core, struct deleter *d)
{
	uint8_t bytes[DELETION_KEY_SIZE];
	const struct slice key = deletion_key_make(d->name, DELETION_HEAD, bytes);
	const struct txn_step steps[] = {{STEP_CHECK, .bucket = d->name.bucket, .key = key},
					 {STEP_UPDATE, d->name.bucket, key, .update.action = UPDATE_DELETE}};
	const struct catalog_bucket *bucket = catalog_bucket_numbered(core->catalog, d->name.bucket);
	rest(core, &d->call, NULL);
	if (bucket && bucket->bound != 0)
		txn_start_upkeep(core, &(struct msg_txn){ARRAY_SIZE(steps), steps}, exists, on_finished, NULL);
}

/** The first reachable replica of the list's head, or NODE_NONE. */
static node_id first_deleter(const struct node_core *core, struct deletion_name name)
{
	uint8_t key[DELETION_KEY_SIZE];
	const struct row row = core_locate(core, deletion_key_make(name, DELETION_HEAD, key)).row;
	for (uint32_t i = 0; i < row.count; i++) {
		node_id node = row.nodes[i];
		if (row.old & 1u << i && detector_is_reachable(core, node))
			return node;
	}
	return NODE_NONE;
}

/** The deletions of a list that was copied to a standby come from the archive. */
static bool is_standby(const struct node_core *core) { return core->catalog && core->catalog->standby.active; }

static bool is_in_charge(const struct node_core *core, const struct deleter *d)
{
	if (d->number != DELETION_HEAD || is_standby(core))
		return false;
	return d->chunks_done > 0 ||
	       (core->now.mono_us - d->since_us) / DELETER_PATIENCE_US > d->head.chunk_count ||
	       first_deleter(core, d->name) == core->self;
}

static void on_chunk_deleted(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	if (txn_call_succeeded(result))
		deleter_free(core, container_of(call, struct deleter, call));
	else
		rest(core, call, NULL);
}

static void on_head(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct deleter *d = container_of(call, struct deleter, call);
	bool is_absent = result->status == KV_NOT_FOUND || core_is_dropped(core, d->name.bucket);
	d->head = deletion_head_decode(result->value);
	bool is_abandoned = result->status == KV_OK && d->head.cutoff == 0 &&
			    core->now.mono_us - d->since_us >= DELETER_ABANDON_US;
	if (is_absent && d->number == DELETION_HEAD) {
		deleter_free(core, d);
	} else if (is_absent) {
		ask(core, d, CALL_DELETE, d->number, on_chunk_deleted);
	} else if (COVER_IF(is_abandoned, deletion_list_abandoned)) {
		uint8_t key[DELETION_KEY_SIZE];
		txn_call_delete_version(core, call, d->name.bucket, deletion_key_make(d->name, DELETION_HEAD, key),
					result->version, deadline_us(core), rest);
	} else if (d->head.cutoff == 0 || !is_in_charge(core, d)) {
		rest(core, call, NULL);
	} else if (d->chunks_done < d->head.chunk_count) {
		ask(core, d, CALL_GET, d->chunks_done + 1, on_chunk);
	} else {
		finish_list(core, d);
	}
}

static void look(struct node_core *core, struct txn_call *call, const struct msg_result *none)
{
	if (core->catalog)
		ask(core, container_of(call, struct deleter, call), CALL_GET, DELETION_HEAD, on_head);
	else
		rest(core, call, NULL);
}

/* ---- what the replica stores ---- */

static struct deleter *next_deleter(const struct node_core *core, const struct deleter *after)
{
	const struct ilist *all = &core->txns->deleters;
	struct ilink *link = after ? ilist_next(all, &after->link) : ilist_first(all);
	return link ? container_of(link, struct deleter, link) : NULL;
}

/** REWRITE_DELETE gives a tombstone the cutoff as its origin. A second deleter would only slow the first one down. */
static void note_progress(struct node_core *core, hlc_t origin)
{
	struct deleter *d = next_deleter(core, NULL);
	while (d && (d->number != DELETION_HEAD || d->head.cutoff != origin))
		d = next_deleter(core, d);
	if (d)
		d->since_us = core->now.mono_us;
}

void deleter_note(struct node_core *core, uint32_t bucket, struct slice key, const struct record *rec)
{
	struct deletion_name name;
	uint32_t number;
	if (rec->tombstone && rec->org.id == 0 && rec->org.hlc != 0)
		note_progress(core, rec->org.hlc);
	if (!deletion_key_parse(bucket, key, &name, &number))
		return;
	struct deleter *d = next_deleter(core, NULL);
	while (d && (d->name.id != name.id || d->name.bucket != name.bucket || d->number != number))
		d = next_deleter(core, d);
	if (d ? version_at_most(rec->ver, d->stored) : rec->tombstone)
		return;
	if (!d) {
		d = xmalloc(sizeof *d);
		*d = (struct deleter){.name = name, .number = number, .since_us = core->now.mono_us};
		ilist_push_back(&core->txns->deleters, &d->link);
	}
	bool is_committed = number == DELETION_HEAD && deletion_head_decode(rec->value).cutoff != 0;
	d->stored = rec->ver;
	d->may_be_committed = rec->intent || is_committed;
	/* A read in flight is repeated, since it may be from before the head was written. */
	if (d->head.cutoff == 0 && !rec->tombstone)
		txn_call_sleep(core, &d->call, core->now.mono_us + (is_committed ? 0 : DELETER_LOOK_US), look);
}

bool deleter_is_pending(const struct node_core *core)
{
	const struct deleter *d = next_deleter(core, NULL);
	while (d && !d->may_be_committed)
		d = next_deleter(core, d);
	return d && !is_standby(core) && !MUTANT(listmark);
}

void deleter_free_all(struct node_core *core)
{
	for (struct deleter *d; (d = next_deleter(core, NULL));)
		deleter_free(core, d);
}
