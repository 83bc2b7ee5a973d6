/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/intent_locks.h"

#include "base/mutant.h"
#include "replication/bucket/quota.h"
#include "replication/core/room.h"
#include "replication/txn/parts.h"
#include "replication/txn/release.h"

struct intent_lock {
	struct txn_call call;
	struct intent_locks *locks;
	bool has_declined;   /* and has not been asked again */
	uint32_t large_size; /* of its value when it did; 0: it never has */
};

struct intent_locks {
	struct lock_order *order;
	struct txn_window window;
	uint32_t value_max; /* 0 once the attempt is known to need the large values */
	uint32_t pending, declined;
	uint32_t count;
	struct intent_lock keys[];
};

static txn_call_fn on_locked;

void intent_locks_cancel(struct node_core *core, struct intent_locks *locks)
{
	for (uint32_t i = 0; i < locks->count; i++)
		txn_call_cancel(core, &locks->keys[i].call);
}

void intent_locks_free(struct node_core *core, struct intent_locks *locks)
{
	if (!locks)
		return;

	intent_locks_cancel(core, locks);
	txn_window_release(core, &locks->window);
	free(locks);
}

void intent_locks_release(struct node_core *core, struct intent_locks *locks, bool won)
{
	const struct lock_order *order = locks->order;
	struct txn_release *release = release_open(core, &order->name, order->parts, locks->count, won);
	intent_locks_cancel(core, locks);

	for (uint32_t i = 0; i < locks->count; i++) {
		const struct step_key *key = &order->keys->keys[i];
		if (locks->keys[i].has_declined)
			continue;

		bool writes = won && key->now.written;
		const struct txn_write write = writes ? step_key_write(key) : (struct txn_write){0};
		const struct rewrite unlock = {.name = parts_holder(order->parts, &order->name, key),
					       .dead = order->dead};
		release_unlock(core, release, unlock, key, writes ? &write : NULL, locks->keys[i].large_size);
	}
	release_close(core, release);
}

static void finish(struct node_core *core, struct intent_locks *locks, enum kv_status status, struct slice text)
{
	intent_locks_cancel(core, locks);
	locks->order->done(core, locks->order, status == KV_OK ? LOCKS_HELD : LOCKS_FAILED, status, text);
}

static void lock_key(struct node_core *core, struct intent_locks *locks, uint32_t index)
{
	const struct lock_order *order = locks->order;
	const struct step_key *key = &order->keys->keys[index];
	struct intent_lock *one = &locks->keys[index];
	struct rewrite lock = {.kind = REWRITE_LOCK,
			       .name = parts_holder(order->parts, &order->name, key),
			       .dead = order->dead,
			       .after = order->bound,
			       .tries = order->tries,
			       .want_value = key->wants_value || quota_is_set(core, key->bucket), /* for its size */
			       .value_max = locks->value_max};

	if (order->keys->upkeep)
		lock.tries |= INTENT_UPKEEP;
	if (key->gets_no_value)
		lock.tries |= INTENT_STAYS_ABSENT;

	one->has_declined = false;
	one->call.stored_size = one->large_size;
	locks->pending++;
	txn_call_key(core, &one->call, key->bucket, key->key, &lock, order->deadline_us, on_locked);
}

static void lock_large_values(struct node_core *core, struct intent_locks *locks)
{
	const struct steps *keys = locks->order->keys;
	uint64_t size = 0, wanted_size = 0;

	for (uint32_t i = 0; i < locks->count; i++) {
		uint32_t large_size = locks->keys[i].has_declined ? locks->keys[i].large_size : 0;
		size += large_size;
		wanted_size += keys->keys[i].wants_value ? large_size : 0;
	}

	if (keys->found_size + wanted_size > TXN_FOUND_MAX) {
		finish(core, locks, KV_TOO_LARGE, slice_str(steps_found_too_large_text));
		return;
	}

	lock_order_allow(locks->order, size);
	locks->value_max = locks->declined = 0;
	for (uint32_t i = 0; i < locks->count; i++) {
		if (locks->keys[i].has_declined)
			lock_key(core, locks, i);
	}
}

/** False if that has ended the locking. */
static bool take_lock(struct node_core *core, struct intent_locks *locks, struct step_key *key,
		      const struct msg_result *result)
{
	if (result->status != KV_OK || result->value.size < INTENT_SIZE) {
		finish(core, locks, txn_call_succeeded(result) ? KV_CORRUPT : result->status, result->message);
		return false;
	}

	const struct intent intent = intent_decode(result->value);
	const struct slice value = slice_of(result->value.data, result->value.size - INTENT_SIZE);
	const struct key_value found = {.exists = result->update.existed,
					.version = result->version,
					.next = intent.version,
					.type = result->type,
					.expires_ms = intent.expires_ms,
					.fence = intent.fence};

	if (!lock_order_has_room(core, locks->order, value.size, locks->pending)) {
		finish(core, locks, KV_OVERLOADED, slice_str(ROOM_LACKING_TEXT));
		return false;
	}

	if (!steps_take(core, locks->order->keys, key, found, value)) {
		finish(core, locks, KV_TOO_LARGE, slice_str(steps_found_too_large_text));
		return false;
	}

	lock_order_note(core, key, value.size);
	return true;
}

static void on_locked(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct intent_lock *one = container_of(call, struct intent_lock, call);
	struct intent_locks *locks = one->locks;
	KV_ASSERT(locks->pending > 0);
	locks->pending--;

	if (result->status == KV_CONDITION_FAILED && locks->value_max != 0 &&
	    result->value.size == sizeof(uint32_t)) {
		one->has_declined = true;
		one->large_size = load_le32(result->value.data);
		locks->declined++;
	} else if (!take_lock(core, locks, &locks->order->keys->keys[one - locks->keys], result)) {
		return;
	}

	if (locks->pending > 0)
		return;

	if (locks->declined > 0 && !MUTANT(lockskipped))
		lock_large_values(core, locks);
	else
		finish(core, locks, KV_OK, slice_str(""));
}

static uint32_t value_max_of(struct node_core *core, const struct steps *keys)
{
	/* A flush or a sweep has chosen its keys by their size. */
	if (keys->upkeep)
		return 0;

	if (BUGGIFY(core, txn_values_large))
		return 1;

	uint32_t share = TXN_FOUND_MAX / keys->key_count;
	return share < core->config.value_size_max ? share : 0;
}

struct intent_locks *intent_locks_start(struct node_core *core, struct lock_order *order)
{
	uint32_t count = order->keys->key_count;
	struct intent_locks *locks = xcalloc(1, sizeof *locks + count * sizeof locks->keys[0]);

	locks->order = order;
	locks->count = count;
	locks->value_max = value_max_of(core, order->keys);
	txn_window_init(&locks->window);

	for (uint32_t i = 0; i < count; i++) {
		locks->keys[i] = (struct intent_lock){.call.window = &locks->window, .locks = locks};
		lock_key(core, locks, i);
	}
	return locks;
}
