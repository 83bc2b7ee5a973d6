/* SPDX-License-Identifier: Apache-2.0 */
/** CATALOG_EXPORT: the settings and the catalog with its password hashes, for an archive. For the shard's thread. */
#ifndef KV_SERVER_API_CATALOG_EXPORT_H
#define KV_SERVER_API_CATALOG_EXPORT_H

#include "server/shard/shard.h"

/** Answers REQUEST, which has passed the gate, with one page. */
void catalog_export_serve(struct shard *shard, struct conn *c, const struct msg *request);

#endif
