/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Keeps two clusters out of one archive. Their locks know nothing of each other, so they would overwrite each other's objects.
 *
 * The first archiver creates the identity with a conditional write, and reads it back. That does not stop an archiver
 * on storage that ignores the condition or was emptied. So an archiver also checks the identity and the archive marks as it goes.
 *
 * Calls fail like those of archive.h, and with KV_WRONG_CLUSTER if another cluster owns the archive or writes to it.
 */
#ifndef KV_CLI_ARCHIVE_OWNER_H
#define KV_CLI_ARCHIVE_OWNER_H

#include "cli/archive/archive.h"

/**
 * Makes A the archive of IDENTITY's cluster, and proves that the storage lets this process write, unless it is full. If the archive has
 * an identity, IDENTITY gets it, and otherwise is stored. No other thread may use A meanwhile.
 */
enum kv_status owner_take(struct archive *a, struct archive_identity *identity, struct error *err);

/** Reads the identity of an archive that has an owner. */
enum kv_status owner_check(const struct archive *a, struct archive_identity *ret, struct error *err);

/** Looks for another cluster's among MARKS. Damaged marks are no error. */
enum kv_status owner_check_marks(const struct archive *a, const struct mark_list *marks, struct error *err);

/** Replaces OUT with the object MANIFEST_IDENTITY. */
void owner_wrap(const struct archive *a, const struct archive_identity *identity, struct buf *out);

#endif
