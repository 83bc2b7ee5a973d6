/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Keeps a part of the client's queue free of hot keys.
 *
 * The problem: if a program writes a key faster than the cluster stores it, those writes fill the queue, and every other call is refused.
 * So a key whose line (order.h) has more than a small share of the queue is *crowded*, and its writes may not use the queue's last part.
 *
 * The I/O thread keeps the set of those keys, and any thread reads it. It is only a hint, so nothing is locked. Nothing fails.
 */
#ifndef KV_CLIENT_ENGINE_CROWD_H
#define KV_CLIENT_ENGINE_CROWD_H

#include <stdatomic.h>

#include "base/base.h"

enum {
	CROWD_SHARE = 64,        /* a crowded key has more than one part in so many */
	CROWD_RESERVE_SHARE = 8, /* and leaves one part in so many to others */
};

/** Zeroed, it is empty. Private. */
struct crowd {
	_Atomic uint64_t keys[2 * CROWD_SHARE]; /* crowded by count or by size; 0: free */
};

/** KEY is the hash of a line. Transactions can crowd more keys than fit, and the rest are left out. */
void crowd_add(struct crowd *crowd, uint64_t key);
void crowd_remove(struct crowd *crowd, uint64_t key);

bool crowd_has(const struct crowd *crowd, uint64_t key);

#endif
