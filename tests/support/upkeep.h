/* SPDX-License-Identifier: Apache-2.0 */
/** What a store in memory derives from its records, namely trees, their journals and the due index: ways to harm it, and its invariants. */
#ifndef KV_TESTS_SUPPORT_UPKEEP_H
#define KV_TESTS_SUPPORT_UPKEEP_H

#include "base/rng.h"
#include "storage/store.h"

/** Loses a journal or a row within one, flips a bit of a delta, loses the due index, or adds a stale or damaged row to it. */
void upkeep_harm(struct store *store, struct rng *rng);

/** The invariant that STORE breaks, or NULL. REPLAYED: its journals were never harmed, and have just been replayed. */
const char *upkeep_broken(struct store *store, bool replayed);

#endif
