/* SPDX-License-Identifier: Apache-2.0 */
/* Locks and elections: a lease, and a queue of those who wait for it. */
#include "client/recipes/lease.h"
#include "client/recipes/queue.h"
#include "client/recipes/wait.h"

struct kv_lock {
	struct lease lease;
};

/** One call of kv_elect_campaign. */
struct candidate {
	const struct kv_lock_options *options;
	struct lease *lease;
	struct queue queue;
	struct wait wait;
	struct kv_version present; /* of the lock's key, when the last try found it */
	struct kv_item holder;     /* for on_wait */
};

static bool ask_caller(void *arg)
{
	struct candidate *c = arg;
	return c->options->on_wait(c->holder.value, c->options->arg);
}

/** Acquires the lease if it is this candidate's turn. KV_CONDITION_FAILED: not yet. */
static enum kv_status try_turn(struct candidate *c, struct kv_error *err)
{
	CLEANUP(kv_item_release) struct kv_item present = {0};
	enum kv_status status = queue_look(&c->queue, err);
	if (status == KV_OK)
		status = lease_try(c->lease, &present, err);
	c->present = present.version;
	if (status == KV_CONDITION_FAILED && c->options->on_wait) {
		kv_item_release(&c->holder);
		if (present.value.data)
			c->holder = kv_item_ref(&present);
		else
			(void)site_get(&c->lease->site, recipe_slice(&c->lease->key), &c->holder, NULL);
	}
	return status;
}

/** Keeps the place in the queue, and sleeps until the waiter ahead or the holder may have gone. */
static void await_turn(struct candidate *c)
{
	struct queue *q = &c->queue;
	bool placed = queue_has_place(q);
	if (queue_stay(q, NULL) != KV_OK || (placed && q->ahead.size == 0 && c->present.hlc == 0))
		recipe_pause_ms(RECIPE_POLL_MS);
	else if (placed && q->ahead.size > 0)
		wait_for_change(&c->wait, recipe_slice(&q->ahead), q->ahead_version, queue_due_ms(q));
	else if (placed)
		wait_for_change(&c->wait, recipe_slice(&c->lease->key), c->present, queue_due_ms(q));
}

static enum kv_status acquire(struct lease *lease, const struct kv_lock_options *options, uint32_t wait_ms,
			      struct kv_error *err)
{
	struct candidate c = {.options = options, .lease = lease};
	queue_init(&c.queue, &lease->site, recipe_slice(&lease->key), lease->ttl_ms);
	wait_init(&c.wait, &lease->site, wait_ms);
	c.wait.go_on = options->on_wait ? ask_caller : NULL;
	c.wait.arg = &c;
	enum kv_status status;
	while ((status = try_turn(&c, err)) != KV_OK && wait_again(&c.wait, status)) {
		if (status == KV_CONDITION_FAILED)
			await_turn(&c);
		if (c.wait.cancelled)
			break;
	}
	queue_leave(&c.queue);
	kv_item_release(&c.holder);
	if (c.wait.cancelled)
		return recipe_error(err, KV_CLOSED, "on_wait cancelled the wait for the lock \"%.*s\"",
				    RECIPE_SHOW(lease->key));
	if (status == KV_CONDITION_FAILED)
		return recipe_error(err, status, "the lock \"%.*s\" is still held or awaited by others after %u ms",
				    RECIPE_SHOW(lease->key), wait_ms);
	return status;
}

enum kv_status kv_elect_campaign(struct kv_client *client, const struct kv_lock_options *options,
				 struct kv_slice key, struct kv_slice name, uint32_t wait_ms,
				 struct kv_lock **ret_leadership, struct kv_error *err)
{
	CANCEL_POSTPONED;
	struct kv_lock_options o;
	struct kv_error why;
	enum kv_status status = recipe_options(options, &o, sizeof o, err);
	if (status == KV_OK)
		status = recipe_check_key(key, err);
	if (status == KV_OK)
		status = recipe_ttl(&o.ttl_ms, err);
	if (status != KV_OK)
		return status;
	struct kv_lock *lock = xmalloc(sizeof *lock);
	lease_init(&lock->lease, &(struct site){client, o.bucket, o.timeout_ms}, key, name, o.ttl_ms);
	lock->lease.on_retry = o.on_retry;
	lock->lease.on_lost = o.on_lost;
	lock->lease.arg = o.arg;
	status = lock->lease.value.size == name.size ? acquire(&lock->lease, &o, wait_ms, &why)
						     : recipe_no_memory(&why);
	if (status == KV_OK) {
		*ret_leadership = lock;
		lease_hand_over(&lock->lease);
	} else {
		(void)kv_lock_release(lock, NULL);
	}
	return recipe_return(status, &why, err);
}

enum kv_status kv_lock_acquire(struct kv_client *client, const struct kv_lock_options *options, struct kv_slice key,
			       uint32_t wait_ms, struct kv_lock **ret_lock, struct kv_error *err)
{
	char holder[RECIPE_HOLDER_SIZE];
	return kv_elect_campaign(client, options, key, recipe_holder(holder), wait_ms, ret_lock, err);
}

uint64_t kv_lock_fence(const struct kv_lock *lock) { return lock->lease.first.hlc; }

struct kv_version kv_lock_version(const struct kv_lock *lock) { return lock->lease.first; }

uint64_t kv_lock_remaining_ms(struct kv_lock *lock) { return lease_remaining_ms(&lock->lease); }

enum kv_status kv_lock_release(struct kv_lock *lock, struct kv_error *err)
{
	CANCEL_POSTPONED;
	struct kv_error why;
	enum kv_status status = lock ? lease_release(&lock->lease, &why) : KV_OK;
	free(lock);
	return recipe_return(status, &why, err);
}

enum kv_status kv_elect_resign(struct kv_lock *leadership, struct kv_error *err)
{
	return kv_lock_release(leadership, err);
}

/** Reads the leader. KV_CONDITION_FAILED: it is still KNOWN. */
static enum kv_status read_leader(const struct site *site, struct kv_slice key, struct kv_slice known,
				  struct kv_item *leader, struct kv_error *err)
{
	kv_item_release(leader);
	enum kv_status status = site_get(site, key, leader, err);
	bool same = known.data ? status == KV_OK && slice_equal(recipe_bytes(leader->value), recipe_bytes(known))
			       : status == KV_NOT_FOUND;
	return same ? KV_CONDITION_FAILED : status;
}

enum kv_status kv_elect_observe(struct kv_client *client, const struct kv_lock_options *options,
				struct kv_slice key, struct kv_slice known, uint32_t wait_ms,
				struct kv_item *ret_leader, struct kv_error *err)
{
	CANCEL_POSTPONED;
	CLEANUP(kv_item_release) struct kv_item leader = {0};
	struct kv_lock_options o;
	struct wait wait;
	*ret_leader = (struct kv_item){0};
	enum kv_status status = recipe_options(options, &o, sizeof o, err);
	if (status != KV_OK)
		return status;
	const struct site site = {client, o.bucket, o.timeout_ms};
	wait_init(&wait, &site, wait_ms);
	while ((status = read_leader(&site, key, known, &leader, err)) != KV_OK && wait_again(&wait, status)) {
		if (status == KV_CONDITION_FAILED)
			wait_for_change(&wait, key, leader.version, UINT64_MAX);
	}
	if (status == KV_CONDITION_FAILED)
		return recipe_error(err, KV_AGAIN, "the leader of \"%.*s\" did not change within %u ms",
				    RECIPE_SHOW(key), wait_ms);
	if (status == KV_OK)
		*ret_leader = kv_item_ref(&leader);
	return status;
}
