/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Checks the promise of a watch: compares what one watcher received with the history of the keys. Keys are independent.
 *
 *   order    the versions of a key never fall, also across a resume or a resync, and a version keeps its value. Events may
 *            repeat, and overwritten values may be skipped
 *   effect   an event shows a state that the key really had: somebody wrote the value and was not refused, no strong operation
 *            contradicts it afterwards, and a deletion has a cause
 *   listing  the initial state and the state after a resync contain every key that was present throughout the listing
 *   final    a watcher that has caught up knows the final state of every key that changed after the watch was established,
 *            and of every key if it has had a listing. Events that a restart lost or that precede a resync do not count, so
 *            a silent gap shows here
 *
 * The final state of a key is its last strong read in the history. A key without one is not checked for it.
 */
#ifndef KV_VERIFY_CHECK_WATCH_H
#define KV_VERIFY_CHECK_WATCH_H

#include "verify/watch_log.h"

/** H is as the clients saw it, not resolved. Returns false and fills V on a violation. */
bool check_watch(const struct history *h, const struct watch_log *log, struct verdict *v);

#endif
