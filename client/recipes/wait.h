/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The waiting part of a call that tries something until its time is up. Between tries it sleeps until a key changes,
 * by a watch on that key. If the watch is refused, it polls. One thread.
 */
#ifndef KV_CLIENT_RECIPES_WAIT_H
#define KV_CLIENT_RECIPES_WAIT_H

#include "client/recipes/common.h"

struct wait {
	const struct site *site;
	bool (*go_on)(void *arg); /* may be set after wait_init; asked while waiting, and false cancels */
	void *arg;
	bool cancelled; /* read-only */

	/* Private. */
	usec_t end_us;
	bool answered; /* the cluster has responded to some try */
	bool polling;
};

void wait_init(struct wait *w, const struct site *site, uint32_t wait_ms);

/** 0: the time is up. */
uint64_t wait_left_ms(const struct wait *w);

/**
 * After a try that failed with STATUS, where KV_CONDITION_FAILED means "not yet": true if another should follow. An
 * error that may pass is waited out, unless the cluster has never responded; then it pauses first.
 */
bool wait_again(struct wait *w, enum kv_status status);

/** Sleeps for MS, or until the client is closed. */
void wait_pause(const struct wait *w, uint32_t ms);

/** Sleeps until KEY may have a version other than KNOWN, and at most MAX_MS. It may return early. */
void wait_for_change(struct wait *w, struct kv_slice key, struct kv_version known, uint64_t max_ms);

#endif
