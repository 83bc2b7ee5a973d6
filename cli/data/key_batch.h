/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Reads, stores or deletes any number of keys, each by itself.
 *
 * The keys go in rounds that fit the library's limits of a batch. Those that a rate limit has refused go again, in smaller rounds. That
 * ends when no key has got through for the command's timeout, or for 10 s if it has none. Writes of one key keep their order.
 */
#ifndef KV_CLI_DATA_KEY_BATCH_H
#define KV_CLI_DATA_KEY_BATCH_H

#include "cli/ctl/ctl.h"

enum key_batch_verb { KEY_BATCH_GET, KEY_BATCH_PUT, KEY_BATCH_DELETE };

/**
 * Only a put uses the values of PAIRS. The client is open. Gives an outcome for each of the COUNT pairs; the caller calls
 * kv_outcomes_release and free. Keys that were not sent because of Ctrl-C have KV_CLOSED.
 */
struct kv_outcome *key_batch_run(const struct ctl *ctl, enum key_batch_verb verb, const struct kv_options *options,
				 const struct kv_pair *pairs, size_t count);

#endif
