/* SPDX-License-Identifier: Apache-2.0 */
/** Gives a shard's engine its clocks, admission, and the way to the cores. The simulator has a host of its own. */
#ifndef KV_SERVER_REDIS_HOST_H
#define KV_SERVER_REDIS_HOST_H

#include "server/redis/shared/resp_shared.h"

/** Starts the engine of SHARED, whose shard does not run yet. */
void resp_host_init(struct resp_shard *shared, struct resp_claims *claims);

/** The shard's loop has ended, but is not yet released. */
void resp_host_release(struct resp_shard *shared);

/** From the `build` of R, which is then sent: its response ends LINE. NULL is allowed. */
void resp_host_audit(struct resp_request *r, struct audit_line *line);

#endif
