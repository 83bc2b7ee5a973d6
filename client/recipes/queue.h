/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The waiters of a lock, in order of arrival (decision 0170). The queue only says whose turn it is to try. Exclusion
 * comes from the lease alone, so a damaged queue costs fairness and never safety.
 *
 *   KEY.kv-queue      the waiters' IDs, one a line, changed by compare-and-swap
 *   KEY.kv-queue/ID   a waiter's ticket: a key with a time to live, which it renews while it waits
 *
 * Each waiter watches only the ticket before its own, so a release wakes one waiter. It removes that ID from the list
 * when the ticket has expired. A waiter that was removed while it was paused joins again at the end. Where the keys
 * cannot be used (no grant, no space, a key too long, other data in them), the waiter does without.
 *
 * A waiter picks an ID that puts its ticket in the partition of the list. If that has no quorum while the lock's key has one, all
 * waiters move to a list under the near name (recipe_move_beside). They begin with the plain name, since those of 0.11.0 wait there.
 * One thread.
 */
#ifndef KV_CLIENT_RECIPES_QUEUE_H
#define KV_CLIENT_RECIPES_QUEUE_H

#include "client/recipes/common.h"

/** 16 hexadecimal digits and a newline. */
enum { QUEUE_LINE_SIZE = 17 };

struct queue {
	/* Read-only, after queue_look has found a waiter ahead: its ticket. */
	struct buf ahead;
	struct kv_version ahead_version;

	/* Private. */
	const struct site *site;
	struct kv_slice lock_key; /* borrowed */
	struct buf key, ticket;
	struct kv_item list; /* as it was read or written last */
	char line[QUEUE_LINE_SIZE + 1];
	uint64_t ticket_ttl_ms;
	usec_t renew_us; /* when the ticket is due; 0: none was written */
	bool is_near;    /* it has left the plain name */
	bool unusable;
};

/** SITE and LOCK_KEY must outlive Q. */
void queue_init(struct queue *q, const struct site *site, struct kv_slice lock_key, uint64_t lock_ttl_ms);

/** KV_OK: it is this caller's turn, whether it has joined or not. KV_CONDITION_FAILED: a live waiter is ahead. */
enum kv_status queue_look(struct queue *q, struct kv_error *err);

/** True if the last look found this waiter in the list, or there is no queue to join. */
bool queue_has_place(const struct queue *q);

/** Joins the queue, or keeps the place in it. */
enum kv_status queue_stay(struct queue *q, struct kv_error *err);

/** When queue_stay is due again. */
uint64_t queue_due_ms(const struct queue *q);

/** Leaves the queue and releases the memory. What it cannot delete expires. */
void queue_leave(struct queue *q);

#endif
