/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/draft.h"

#include "collection/view.h"

void coll_draft_release(struct coll_draft *draft) { coll_view_free(TAKE_PTR(draft->view)); }

void coll_draft_encode(const struct coll_draft *draft, struct buf *out)
{
	if (draft->view)
		coll_view_encode(draft->view, out);
}

size_t coll_draft_size(const struct coll_draft *draft)
{
	return draft->view && draft->view->count > 0 ? coll_view_size(draft->view) : 0;
}

size_t coll_draft_memory(const struct coll_draft *draft) { return coll_view_memory(draft->view); }
