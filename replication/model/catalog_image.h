/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The catalog and its changes as bytes, for the disk, the cluster map and other nodes
 * (docs/internals/storage-format.md).
 *
 * Every snapshot is made by decoding an image, so the decoder is the one place that checks a catalog's invariants.
 * It accepts any bytes. Stateless; any thread.
 */
#ifndef KV_REPLICATION_CATALOG_IMAGE_H
#define KV_REPLICATION_CATALOG_IMAGE_H

#include "base/buf.h"
#include "base/bytes.h"
#include "replication/model/catalog.h"

/** Appends the image of C. It reads only the public fields above `image`, so C may be a draft. */
void catalog_encode(const struct catalog *c, struct buf *out);

/** A snapshot with one reference, the caller's, and its own copy of IMAGE. NULL: not a valid catalog. */
const struct catalog *catalog_decode(struct slice image);

/** Appends CHANGE, which has passed catalog_change_check, and the ID that tells it from all other changes. */
void catalog_change_encode(const struct catalog_change *change, uint64_t id, struct buf *out);

/** Reads one change, whose slices borrow from the reader's bytes. False: they end too soon. */
MUST_USE bool catalog_change_decode(struct reader *r, struct catalog_change *ret, uint64_t *ret_id);

/** What makes a single field valid: NULL, or a sentence that states the rule it breaks. Static storage. */
const char *catalog_bucket_name_fault(struct slice name);
const char *catalog_name_fault(struct slice name); /* of a user or role */
const char *catalog_policy_fault(const struct bucket_policy *policy);

#endif
