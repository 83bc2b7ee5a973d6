/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Hedged reads. A read that its replica is slow to answer would wait for most of its time-out. Instead a copy goes to another
 * replica while the first stays in flight, and the first definite answer ends the read.
 *
 * A read is hedged once at most, after `hedge_ms` or the link's usual latency, whichever is longer. A budget keeps copies to a
 * tenth of all requests, after a burst of one window, so that they cannot feed an overload. A batch can always leave a node that lags.
 * A copy that fails is ignored. Writes are never hedged.
 *
 * A batch that waits behind the response to another batch may be just as large. Copies of 13 batches of 300 KB would only double the
 * bytes on a slow link. So a sixteenth of its keys are read first, and the whole copy follows if that sample is small, or
 * takes too much of the caller's timeout.
 *
 * The copy is a request of its own, owned by this file. It borrows the key and the session token of the read, and ends no later
 * than the read does. I/O thread only.
 */
#ifndef KV_CLIENT_HEDGE_H
#define KV_CLIENT_HEDGE_H

#include "client/engine/request.h"

/** When to hedge R, which begins to wait on its link at NOW_US. USEC_NEVER: not at all. */
usec_t hedge_due_us(const struct request *r, usec_t now_us);

/** Sends the copy of R, if the budget allows it and there is a healthy node to send it to. */
void hedge_start(struct request *r);

/** The same if R is merely late, unless the size of its response makes a copy useless. It may set `late_us` for another call. */
void hedge_if_useful(struct request *r);

/** R has ended: so does its copy, if it has one. */
void hedge_cancel(struct request *r);

#endif
