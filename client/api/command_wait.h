/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The blocking pops and moves of kv_command.
 *
 * A waiter holds nothing in the cluster. It attempts the pop, waits until one of its keys exists, and attempts it again. A collection
 * exists as long as it has an item, so no wake-up is missed. An attempt is a transaction, and is never cut short by the timeout.
 */
#ifndef KV_CLIENT_API_COMMAND_WAIT_H
#define KV_CLIENT_API_COMMAND_WAIT_H

#include <kv/types.h>

#include "collection/blocking.h"

/** As kv_command, for the command B that WORDS name. ITEM and ERR are not NULL, and ITEM is empty. */
enum kv_status command_wait(struct kv_client *client, const struct kv_options *options,
			    const struct coll_blocking *b, const struct kv_slice *words, size_t count,
			    struct kv_item *item, struct kv_error *err);

#endif
