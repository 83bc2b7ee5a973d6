/* SPDX-License-Identifier: Apache-2.0 */
/** Finding sagas while a strong scan fails, as it does whenever any partition has no quorum. */
#ifndef KV_CLIENT_RECIPES_SAGA_LIST_H
#define KV_CLIENT_RECIPES_SAGA_LIST_H

#include "client/recipes/common.h"

/** Like kv_saga_list for the unfinished sagas of TYPE, but from one replica of each. They may be outdated, and have no worker set. */
enum kv_status saga_list_candidates(const struct site *site, const char *type, kv_saga_visitor visit, void *arg);

#endif
