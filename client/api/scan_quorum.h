/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A page of a strong scan, for a cluster that may have nodes of release 0.1.0. Later nodes make such pages themselves.
 *
 * The client collects the raw pages of a quorum, merges them (proto/scan_merge.h), and settles the keys that differ.
 *
 * Replies count together only if each was made under the partition's replica set in the client's map. While a partition moves,
 * the quorum is a majority of the old set and a majority of the new one. Nodes need no support beyond SCAN and GET.
 */
#ifndef KV_CLIENT_SCAN_QUORUM_H
#define KV_CLIENT_SCAN_QUORUM_H

#include "client/api/call.h"
#include "client/api/scan_page.h"

/** What a scan keeps from page to page. One thread at a time. */
struct scan_quorum {
	struct kv_client *client; /* borrowed */
	struct reply *map;        /* a reference, the owner's to unref; replaced when the cluster has a newer map */
	uint32_t timeout_ms;      /* for the pages of a quorum, and again for each strong get; 0: the default */
	bool suspect[NODES_MAX];  /* the node failed when it was last asked, so others are asked first */
};

/**
 * Reads the page that REQUEST describes into the empty PAGE. It has only live keys, and may have none although the partition
 * goes on. After an error PAGE is empty and the call may be repeated.
 *
 * KV_UNAVAILABLE, or the error of the last replica that failed: no quorum responded. KV_UNSUPPORTED: as scan_page_check.
 */
enum kv_status scan_quorum_read(struct scan_quorum *quorum, const struct msg_request *request,
				struct scan_page *page, struct kv_error *err);

#endif
