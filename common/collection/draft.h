/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A value that stays decoded between commands, so that each of a series costs O(log n) instead of the size of the value or root.
 *
 * Keep one zeroed draft for each key, and name it in struct coll_key. The first command that opens the key copies `value`, which
 * later ones ignore. A change sets `change`, `made_type` and `made_count`, and leaves `made` empty; derive the next command's
 * `exists` and `type` from those. Release the draft when anything else writes the key. One owner, no locking.
 */
#ifndef KV_COLLECTION_DRAFT_H
#define KV_COLLECTION_DRAFT_H

#include "base/buf.h"

struct coll_draft {
	struct coll_view *view; /* private */
};

/** Leaves a zeroed draft. Fits CLEANUP. */
void coll_draft_release(struct coll_draft *draft);

/** Appends the value of a draft that a command has changed; nothing if it has no items. The draft stays usable. */
void coll_draft_encode(const struct coll_draft *draft, struct buf *out);

/** The bytes that this would append, in constant time: exact for a plain value, and a generous estimate for a root. */
size_t coll_draft_size(const struct coll_draft *draft);

/** About how many bytes it holds. */
size_t coll_draft_memory(const struct coll_draft *draft);

#endif
