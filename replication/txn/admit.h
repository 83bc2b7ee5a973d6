/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Whether a core takes a request for a transaction, before any key is touched.
 */
#ifndef KV_REPLICATION_TXN_ADMIT_H
#define KV_REPLICATION_TXN_ADMIT_H

#include "replication/core/core.h"

/** KV_OK, or why TXN or TXN_OUTCOME is refused, with the reason in ERR. The core has a map and a catalog. */
enum kv_status txn_admit(struct node_core *core, const struct msg *m, struct error *err);

#endif
