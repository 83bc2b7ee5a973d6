/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Checks that the control items of a stream's groups (stream_control.h) fit together, which no write does: each is valid alone.
 *
 * A file can be edited, and a pending entry without its group, its consumer or its index item would be out of reach. The items may
 * come in any order and in several parts. Memory grows only with the groups and consumers: a consumer's pending entries are
 * compared with its index items by the sums of their hashes. Pure; one owner.
 */
#ifndef KV_COLLECTION_STREAM_CHECK_H
#define KV_COLLECTION_STREAM_CHECK_H

#include "base/hmap.h"
#include "base/slice.h"
#include "base/status.h"

/** Zeroed, it has seen no control item. Private. */
struct stream_check {
	struct hmap holders;
	bool has_counters;
};

/** Fits CLEANUP. */
void stream_check_release(struct stream_check *c);

/** Takes note of the control items in VALUE, a plain stream or a part of one. */
void stream_check_add(struct stream_check *c, struct slice value);

/** KV_OK if the control items so far are those of a whole stream. Otherwise KV_INVALID, in the terms of an export. */
enum kv_status stream_check_finish(const struct stream_check *c, struct error *err);

#endif
