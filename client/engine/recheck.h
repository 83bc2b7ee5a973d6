/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The current version for a conditional write whose refusal was repeated.
 *
 * A record keeps only that a request was refused, so a retry gets KV_CONDITION_FAILED with no version, which would read
 * as "the key is absent". The library then makes a strong read in the time that is left. The write is never applied, so if
 * its condition fails on what was read, the refusal is linearizable at that read and reports its version and value.
 * Otherwise, or if the read fails, the refusal is REFUSAL_UNKNOWN.
 *
 * The read is a request of its own, owned by this file. It borrows the key and the session token of the write, whose
 * completion waits for it. I/O thread only.
 */
#ifndef KV_CLIENT_RECHECK_H
#define KV_CLIENT_RECHECK_H

#include "client/engine/request.h"

/** R has ended, and is in no list. True if it needs the read: this file then adds R to the engine's finished requests. */
MUST_USE bool recheck_start(struct request *r);

#endif
