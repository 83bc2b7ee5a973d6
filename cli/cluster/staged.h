/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The staged changes in words. Two maps with the same words have the same changes staged, so a command can tell whether a commit
 * would still do what it has shown.
 */
#ifndef KV_CLI_STAGED_H
#define KV_CLI_STAGED_H

#include <kv/admin.h>

#include "cli/ctl/ctl.h"

/** Starts zeroed. */
struct staged {
	uint64_t epoch;   /* of the map that the words describe */
	struct buf words; /* "n4 leaves, n5 joins"; empty: nothing is staged */
	size_t own_size;  /* of the words, without the replicas that a third node brings with it */
};

/** Replaces the contents of S, from a map that is no older than EPOCH. KV_UNAVAILABLE: no such map arrived in time. */
enum kv_status staged_read(struct ctl *ctl, uint64_t epoch, struct staged *s, struct kv_error *err);

/** Fits CLEANUP. */
void staged_release(struct staged *s);

/** Writes into the empty WORDS what a commit does to NODE, one of NODES: "leaves", or nothing. STAGED may be NULL. */
void staged_node_words(const struct kv_node *node, const struct kv_node *nodes, size_t count,
		       const struct kv_staged *staged, struct buf *words);

#endif
