/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A page of the catalog for a client. It never contains a password hash.
 */
#ifndef KV_REPLICATION_CATALOG_LIST_H
#define KV_REPLICATION_CATALOG_LIST_H

#include "replication/core/step.h"
#include "replication/model/catalog.h"

/** Fills the reply fields of RET with what ASKED selects from C. Items and texts live in the actions' memory. */
void catalog_list(const struct catalog *c, const struct msg_catalog_list *asked, struct actions *out,
		  struct msg_catalog_list *ret);

#endif
