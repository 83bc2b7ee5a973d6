/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The origin of a hash after any number of its expired fields were reaped.
 *
 * The problem: version_of_reaping counts the fields in the lowest bits of the ID. A carry from there would pass for a flush, which
 * watches, waiting gets and conditions overlook. So the count carries into the time, by one unit, and the origin stays just above the
 * write. Those bits never return to 0, which keeps the result apart from the origins of writes. Pure.
 */
#ifndef KV_REPLICATION_MODEL_REAPED_ORIGIN_H
#define KV_REPLICATION_MODEL_REAPED_ORIGIN_H

#include "replication/model/version.h"

#define REAPED_PER_HLC_UNIT (VERSION_FLUSH_STEP / 2 - 1)

static inline struct version reaped_origin(struct version org, uint32_t count)
{
	KV_ASSERT(count > 0);
	if (version_is_of_request(org)) /* it has no bits for flushes */
		return version_of_reaping(org, count);

	const uint64_t earlier = org.id % VERSION_FLUSH_STEP / 2, last = earlier + count - 1;
	const struct version base = {.hlc = org.hlc + last / REAPED_PER_HLC_UNIT, .id = org.id - 2 * earlier};
	return version_of_reaping(base, (uint32_t)(last % REAPED_PER_HLC_UNIT + 1));
}

#endif
