/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The strong gets of a kv_mget as one TXN with `apart` (replication/txn/read_apart.h), which costs the nodes a few messages in all.
 *
 * It is only a short cut, so it never fails a get (client/engine/short_cut.h). Whatever it does not answer is sent as usual: then each
 * key meets its own grant, rate limit, quorum and retries. While it keeps answering few keys, the client tries it less and less often.
 */
#ifndef KV_CLIENT_API_SHARED_GETS_H
#define KV_CLIENT_API_SHARED_GETS_H

#include "client/api/call.h"

/**
 * CALLS are gets, prepared from OPTIONS, and not submitted. Those that it answers have their outcomes afterwards. The others are moved to the
 * front, with the time that is left, and their number is returned. Blocks; any thread that may wait.
 */
size_t shared_gets_try(struct kv_client *client, const struct kv_options *options, struct call **calls,
		       size_t count);

#endif
