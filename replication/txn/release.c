/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/release.h"

#include "base/mutant.h"
#include "replication/txn/locks/apply.h"
#include "replication/txn/private_record.h"
#include "replication/txn/probe.h"

/** A record, or a key. A record is finished by its own call once all that depend on it have succeeded. */
struct release_item {
	struct txn_call call;
	struct txn_release *release;
	struct release_item *record; /* that it depends on; NULL for the transaction's own */
	uint32_t pending;            /* of a record: its keys or parts */
	bool finishes;               /* of a record: it has committed, and does not expire by itself */
	bool failed;                 /* of a record: one of its keys or parts may still need it */
};

struct txn_release {
	struct ilink link;
	struct txn_name name;
	struct txn_parts parts;
	bool won;
	struct reused_record *reused; /* which is not finished; or NULL */
	struct probe_target probe_target;
	struct txn_window own_window, *window;
	uint32_t count;
	struct release_item items[]; /* the transaction's record, its parts, the keys */
};

static void release_free(struct node_core *core, struct txn_release *release)
{
	for (uint32_t i = 0; i < release->count; i++)
		txn_call_cancel(core, &release->items[i].call);
	txn_window_release(core, &release->own_window);
	probe_target_clear(core, &release->probe_target);
	ilist_remove(&release->link);
	free(release);
}

void release_free_all(struct node_core *core)
{
	struct ilink *link;
	while ((link = ilist_first(&core->txns->releases)))
		release_free(core, container_of(link, struct txn_release, link));
}

static struct release_item *add_item(struct txn_release *release, struct release_item *record)
{
	struct release_item *item = &release->items[release->count++];
	*item = (struct release_item){
		.call = {.window = release->window, .lenient = true}, .release = release, .record = record};
	if (record)
		record->pending++;
	return item;
}

/** With the records, and room for KEY_COUNT keys. HELPS: it stands in for the coordinator. */
static struct txn_release *release_new(struct node_core *core, const struct txn_name *name, struct txn_parts parts,
				       uint32_t key_count, bool helps)
{
	struct txn_release *release =
		xmalloc(sizeof *release + (1 + parts.count + key_count) * sizeof release->items[0]);
	*release = (struct txn_release){.name = *name, .parts = parts};
	txn_window_init(&release->own_window);
	release->window = helps ? core->txns->help : &release->own_window;
	struct release_item *own = add_item(release, NULL);
	for (uint32_t i = 0; i < parts.count; i++)
		add_item(release, own);
	ilist_push_back(&core->txns->releases, &release->link);
	return release;
}

static txn_call_fn on_record;

static void item_done(struct node_core *core, struct release_item *item, bool succeeded)
{
	struct txn_release *release = item->release;
	/* The rest of the window may take long then, so waiters had better end their locks themselves. */
	if (!succeeded)
		probe_target_clear(core, &release->probe_target);
	for (struct release_item *record = item->record; record; record = record->record) {
		KV_ASSERT(record->pending > 0);
		record->failed |= !succeeded && !MUTANT(txnforget);
		if (--record->pending > 0)
			return;
		succeeded = !record->failed;
		if (succeeded && record->finishes) {
			struct rewrite finish = {.kind = REWRITE_FINISH, .name = release->name};
			if (record->record)
				finish.name = txn_part_name(&release->name, release->parts,
							    (uint32_t)(record - release->items - 1));
			txn_call_record(core, &record->call, &finish, release_deadline_us(core), on_record);
			return;
		}
	}
	release_free(core, release);
}

static void on_record(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	item_done(core, container_of(call, struct release_item, call), txn_call_succeeded(result));
}

static void on_unlocked(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	item_done(core, container_of(call, struct release_item, call), release_succeeded(result));
}

void release_call(struct node_core *core, struct txn_call *call, struct rewrite cmd, uint32_t bucket,
		  struct blob *key, const struct txn_write *write, txn_call_fn *done)
{
	CLEANUP(buf_release) struct buf body = BUF_INIT;
	if (write)
		txn_write_append(&body, write);
	cmd.kind = REWRITE_UNLOCK;
	cmd.body = buf_slice(&body);
	txn_call_key(core, call, bucket, key, &cmd, release_deadline_us(core), done);
}

static void on_applied(struct node_core *core, void *owner, bool is_stored)
{
	struct txn_release *release = owner;
	uint32_t first = 1 + release->parts.count, end = release->count;

	if (release->reused && is_stored)
		reused_record_return(core, release->reused);
	else if (release->reused)
		reused_record_drop(core, release->reused);

	/* The last one may free the release. */
	for (uint32_t i = first; i < end; i++)
		item_done(core, &release->items[i], is_stored);
}

void release_committed(struct node_core *core, const struct lock_order *order, const struct acquire *acquire,
		       struct slice writes, struct reused_record *reused)
{
	const struct txn_parts parts = order->parts;
	struct txn_release *release =
		release_open(core, &order->name, parts, MAX(parts.count, 1u), /* won= */ true);
	KV_ASSERT(!reused || parts.count == 0);

	/* One item stands for all keys of a record. A part is linked even without writes. */
	release->reused = reused;
	release->items[0].finishes = writes.size > 0 && !reused;
	for (uint32_t i = 0; i < parts.count; i++) {
		release->items[1 + i].finishes = true;
		add_item(release, &release->items[1 + i]);
	}
	if (parts.count == 0)
		add_item(release, &release->items[0]);

	lock_apply_start(core, order, acquire, writes, on_applied, release);
}

struct txn_release *release_open(struct node_core *core, const struct txn_name *name, struct txn_parts parts,
				 uint32_t key_count, bool won)
{
	struct txn_release *release = release_new(core, name, parts, key_count, /* helps= */ false);

	release->won = won;
	probe_target_set(core, &release->probe_target, name->attempt, /* yield= */ NULL);
	return release;
}

void release_unlock(struct node_core *core, struct txn_release *release, struct rewrite cmd,
		    const struct step_key *key, const struct txn_write *write, uint32_t stored_size)
{
	bool has_parts = release->parts.count > 0;
	struct release_item *record = &release->items[has_parts ? 1 + key->part : 0];
	struct txn_call *call = &add_item(release, record)->call;

	record->finishes |= write || (release->won && has_parts); /* a part is linked even without writes */
	release->items[0].finishes |= write != NULL;
	call->stored_size = stored_size;
	release_call(core, call, cmd, key->bucket, key->key, write, on_unlocked);
}

void release_close(struct node_core *core, struct txn_release *release)
{
	/* No response will come for a record whose keys have all declined their locks. */
	for (uint32_t i = 0; i < release->parts.count; i++) {
		KV_ASSERT(release->items[1 + i].pending > 0 || !release->won);
		if (release->items[1 + i].pending == 0)
			release->items[0].pending--;
	}
	if (release->items[0].pending == 0)
		release_free(core, release);
}

static void on_read(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	bool succeeded = txn_call_succeeded(result) || release_succeeded(result);
	item_done(core, container_of(call, struct release_item, call), succeeded);
}

static bool is_released(const struct node_core *core, const struct txn_name *name)
{
	const struct ilist *all = &core->txns->releases;
	struct ilink *link = ilist_first(all);
	while (link && !txn_name_equal(&container_of(link, struct txn_release, link)->name, name))
		link = ilist_next(all, link);
	return link != NULL;
}

void release_record(struct node_core *core, const struct txn_record *record)
{
	KV_ASSERT(record->state == TXN_DECIDED);
	struct txn_write write;
	uint32_t count = 0;
	for (struct reader in = reader_of(record->writes); txn_write_take(&in, &write);)
		count++;
	if (count + record->parts.count == 0 || is_released(core, &record->name))
		return;
	struct txn_release *release = release_new(core, &record->name, record->parts, count, /* helps= */ true);
	release->items[0].finishes = true;
	for (uint32_t i = 0; i < record->parts.count; i++) {
		const struct rewrite open = {.kind = REWRITE_OPEN,
					     .name = txn_part_name(&record->name, record->parts, i)};
		txn_call_record(core, &release->items[1 + i].call, &open, release_deadline_us(core), on_record);
	}
	for (struct reader in = reader_of(record->writes); txn_write_take(&in, &write);) {
		struct txn_call *call = &add_item(release, &release->items[0])->call;
		if (txn_write_is_journalled(&write)) {
			txn_call_plain(core, call, CALL_CHECK, write.bucket, write.key, release_deadline_us(core),
				       on_read);
			continue;
		}

		struct blob *key = blob_new(write.key);
		release_call(core, call, (struct rewrite){.name = record->name}, write.bucket, key, &write,
			     on_unlocked);
		blob_unref(key);
	}
}
