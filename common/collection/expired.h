/* SPDX-License-Identifier: Apache-2.0 */
/** Finds the expired fields of a hash (field_expiry.h), for the commands that go by position. Private to this folder. */
#ifndef KV_COLLECTION_EXPIRED_H
#define KV_COLLECTION_EXPIRED_H

#include "collection/call.h"

/**
 * Collects in the call's `expired`, ascending, the positions of COUNT fields of VIEW that have expired at NOW_MS. COUNT is
 * coll_view_expired, or with pages less: it then takes the earliest. False if the call has failed or the run has halted.
 */
MUST_USE bool coll_find_expired(struct coll_call *call, struct coll_view *view, uint64_t now_ms, uint32_t count);

/** After that, the position of the item that is number RANK among the others. */
uint32_t coll_position_of_live(const struct coll_call *call, uint32_t rank);

#endif
