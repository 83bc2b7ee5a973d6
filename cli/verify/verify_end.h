/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What kvctl verify does once its load has ended: reads every key through every node, looks at what each replica holds, and
 * takes its keys away. Main thread.
 */
#ifndef KV_CLI_VERIFY_END_H
#define KV_CLI_VERIFY_END_H

#include "cli/verify/verify_load.h"
#include "verify/replicas.h"

/** The end of one load, and who is asked. */
struct verify_end {
	struct verify_load *load;
	struct kv_client *client; /* requests go to a replica of their key */
	const struct kv_node *nodes;
	size_t node_count;
	uint32_t timeout_ms;
	bool (*stops)(void); /* true: the user does not want to wait */
};

/** True if a request may have failed just because a node is down, cut off or starting. */
static inline bool verify_end_is_outage(enum kv_status status)
{
	return status == KV_UNAVAILABLE || status == KV_DEADLINE || status == KV_NOT_READY;
}

/**
 * Reads each key through each node that the load went through, as part of the history: strongly, or where no strong
 * operation may meddle, in a session. A node that is out of reach is passed over, and its clients are marked as lost.
 * MISSING says what could not be read, and stays empty if all was. An error: no node served all strong reads, or one failed for
 * another reason than an outage.
 */
enum kv_status verify_end_read(const struct verify_end *e, struct buf *missing, struct kv_error *err);

/**
 * Fills *RET with the copies of all replicas of all keys, to be released. False, with a sentence in WHY, if they cannot
 * all be told: a node does not answer, or partitions are moving.
 */
MUST_USE bool verify_end_copies(const struct verify_end *e, struct replicas *ret, struct buf *why);

/** The same until they have settled (verify_is_settled), but not longer than MS milliseconds. */
MUST_USE bool verify_end_settle(const struct verify_end *e, unsigned ms, struct replicas *ret, struct buf *why);

/** Deletes every key, and looks for what is left, a few times if need be. Returns how many keys are left or may be. */
uint32_t verify_end_clean(const struct verify_end *e, struct kv_error *err);

#endif
