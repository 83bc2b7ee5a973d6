/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Large collections: a B-epsilon tree whose root is the key's value, and whose pages are hidden keys (collection/page_key.h).
 * docs/internals/collection-pages.md has the protocol, and tests/model/pages.cc the same rules.
 *
 *   1. A command reads pages and changes only the root, so it is an ordinary write of one key.
 *   2. The pages of a live tree change only in a transaction that locks its root.
 *   3. A parent names its child's stamp, which belongs to one flush. Any copy with that stamp is right.
 *   4. A tree has one owner, which its anchor names. Once the owner holds something else, the tree is dead for ever.
 *
 *   fetch.h    loads the pages that a write lacks; a transaction does so under its locks (txn/commit.h)
 *   flusher.h  converts plain values, moves buffered changes into pages, and holds writers back meanwhile
 *   sweeper.h  deletes dead trees
 *
 * txn/roots.h keeps rule 4 across renames and copies. All state here is soft. This header has what the three share.
 */
#ifndef KV_REPLICATION_PAGES_PAGES_H
#define KV_REPLICATION_PAGES_PAGES_H

#include "replication/core/core.h"
#include "replication/model/page_limits.h"
#include "replication/model/page_set.h"
#include "replication/peers/detector.h"

/** True if this core may flush and sweep in BUCKET. A standby only mirrors what its source does. */
static inline bool pages_are_kept(const struct node_core *core, uint32_t bucket)
{
	return core_allows_pages(core, bucket) && !core->catalog->standby.active && !detector_clock_is_off(core);
}

#endif
