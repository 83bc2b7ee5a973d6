/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Runs the steps of a transaction so that each tree of pages keeps exactly one owner (pages/pages.h).
 *
 * Steps may store a root under any key: by `copies`, or because a script has computed it. Afterwards each such root is compared with
 * those that the transaction found under its locks:
 *
 *   none names the same pages    a flush has overtaken it, and the transaction fails like a condition
 *   its own key had the tree     nothing is to be done
 *   another key gave it up       a rename: the tree's anchor is rewritten, and has to be among the locked keys
 *   otherwise                    a copy: it becomes a plain value
 */
#ifndef KV_REPLICATION_TXN_ROOTS_H
#define KV_REPLICATION_TXN_ROOTS_H

#include "replication/txn/txn.h"

/**
 * Sets the response of TXN, whose keys hold what was found. The run is void if PAGES lacks something afterwards, or if
 * txn->anchors is not empty. The caller then loads the pages, or unlocks the keys and calls roots_add_anchors.
 */
void roots_run(struct node_core *core, struct txn *txn, struct page_set *pages);

/** Makes txn->anchors keys of TXN, which is in no commit. */
void roots_add_anchors(struct txn *txn);

#endif
