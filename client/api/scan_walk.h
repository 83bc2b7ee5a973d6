/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The items of a scan as the nodes return them, page by page (proto/scan_pager.h): from the key index, or partition by
 * partition.
 *
 * Without the index, an eventual walk reads each page from one replica, and a strong one from a quorum. After an error the
 * walk is where it was, and the call may be repeated. One thread at a time.
 */
#ifndef KV_CLIENT_SCAN_WALK_H
#define KV_CLIENT_SCAN_WALK_H

#include "client/api/call.h"
#include "proto/scan_pager.h"

struct scan_walk {
	/* Set by the owner before the first call. The rest is zero. */
	struct kv_client *client;
	struct reply *map;          /* a reference to the map that the walk began with */
	uint32_t timeout_ms;        /* of each page; 0: the default */
	struct msg_request request; /* what is asked for, and at which level; its slices are borrowed */
	uint64_t route_hash;        /* picks the node that merges the pages of the index */
	node_id node;               /* KV_NODE_NONE: any replica */

	struct scan_pager pager; /* gave the present page, or gives the next one */
	struct reply *page;      /* a reference; NULL: the next page has yet to be fetched */
	uint32_t next_item;
};

static inline const struct map_desc *scan_walk_map(const struct scan_walk *walk) { return walk->map->msg.map.map; }

/** *RET is valid until the next call. KV_NOT_FOUND: the walk is complete. */
enum kv_status scan_walk_next(struct scan_walk *walk, const struct scan_item **ret, struct kv_error *err);

/** Appends the position after the last item returned. False, and nothing is appended, if the walk is complete. */
bool scan_walk_tell(const struct scan_walk *walk, struct buf *out);

/** Moves a new walk to a position in partition order from scan_walk_tell. False if it is not one for this cluster. */
MUST_USE bool scan_walk_seek(struct scan_walk *walk, struct slice position);

/** Starts again: in the index after the key AFTER, or with the first partition and an empty AFTER. */
void scan_walk_restart(struct scan_walk *walk, bool indexed, struct slice after);

/** Also drops the reference to the map. */
void scan_walk_release(struct scan_walk *walk);

#endif
