/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A watcher of the bucket that transactions write to. Its events enter the history as weak reads, so they may show only what is
 * committed. It also checks that versions never fall and that no lock looks like a deletion.
 */
#ifndef KV_SIM_TXN_WATCHER_H
#define KV_SIM_TXN_WATCHER_H

#include "proto/msg.h"
#include "verify/serial.h"

#define SIM_TXN_WATCHED_MAX 64u /* further keys are ignored */
#define SIM_TXN_POLL_MS     1000u

struct sim_txn_watcher {
	struct buf cursor;
	struct stamp versions[SIM_TXN_WATCHED_MAX]; /* the newest event of each key */
	bool known[SIM_TXN_WATCHED_MAX];            /* it came after the last resync */
};

/** The number of the key NAME in a history; SIM_TXN_WATCHED_MAX if it has none below that. */
uint32_t sim_txn_key_number(struct slice name);

/** The next poll. It borrows the cursor. */
struct msg sim_txn_watcher_poll(const struct sim_txn_watcher *w);

/** Takes a page of events. CLIENT names the watcher in H. */
void sim_txn_watcher_take(struct sim_txn_watcher *w, struct serial_history *h, uint32_t client,
			  const struct msg_result *page, struct verdict *v);

/** True if the watcher has the newest version that a strong read in H has seen, for every key. */
bool sim_txn_watcher_is_current(const struct sim_txn_watcher *w, const struct serial_history *h);

#endif
