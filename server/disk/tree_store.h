/* SPDX-License-Identifier: Apache-2.0 */
/** Brings the stored hash trees up to date from their journals (replication/tree/tree_journal.h), and removes those. */
#ifndef KV_SERVER_DISK_TREE_STORE_H
#define KV_SERVER_DISK_TREE_STORE_H

#include "storage/store.h"

/** Call it before any core runs. It may be interrupted and repeated. Only a failure of STORE is an error, and a damaged journal is none. */
MUST_USE enum kv_status tree_store_replay(struct store *store);

#endif
