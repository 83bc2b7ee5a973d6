/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Brings the tree table up to date from its journals, and removes them: those of the hash trees (replication/tree/tree_journal.h), and
 * those of locks (lock_replay.h) and of unfinished keys (unfinished_replay.h).
 */
#ifndef KV_SERVER_DISK_TREE_STORE_H
#define KV_SERVER_DISK_TREE_STORE_H

#include "storage/store.h"

/** Call it before any core runs. It may be interrupted and repeated. Only a failure of STORE is an error, and a damaged journal is none. */
enum kv_status tree_store_replay(struct store *store);

#endif
