/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Takes the fields that have expired out of the whole hashes in a reply to a native client (collection/field_expiry.h). A client that
 * does not know the format for such fields gets the others without their times. Pure.
 */
#ifndef KV_SERVER_SHARD_LIVE_FIELDS_H
#define KV_SERVER_SHARD_LIVE_FIELDS_H

#include "base/arena.h"
#include "proto/msg.h"

struct live_fields {
	struct msg reply; /* points into the original, and into this struct */
	/* private */
	struct arena arena;
	uint64_t now_ms;
	bool keeps_times;
};

/** False if REPLY, which has any opcode, shows no hash with fields that expire. */
bool live_fields_are_needed(const struct msg *reply);

void live_fields_init(struct live_fields *live, const struct msg *reply, uint64_t now_ms, bool keeps_times);
void live_fields_release(struct live_fields *live);

#endif
