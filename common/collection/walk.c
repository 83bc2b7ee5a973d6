/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/walk.h"

#include "collection/view.h"

enum coll_status coll_walk(struct coll_walk *walk)
{
	struct coll_effort effort = {.budget = UINT32_MAX};
	struct coll_view *view = coll_view_open(walk->type, walk->value);
	if (!view)
		return COLL_MALFORMED;
	coll_view_attach(view, walk->pages, &effort);
	for (struct coll_item item; walk->position < view->count; walk->position++) {
		if (!coll_tree_read(view->trees, coll_view_all(view), /* reverse= */ false, walk->position, &item))
			break;
		effort.paused = !walk->visit(walk->context, &item);
	}
	coll_view_free(view);
	return coll_effort_status(&effort);
}
