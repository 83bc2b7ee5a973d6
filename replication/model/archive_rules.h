/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The changes of the catalog that begin and end archiving and a standby, and begin a restore (catalog_kind_is_archival).
 *
 * Each is a compare-and-set on a token, so of two archivers or two writers of a standby at most one holds the newest. Stateless;
 * any thread.
 */
#ifndef KV_REPLICATION_ARCHIVE_RULES_H
#define KV_REPLICATION_ARCHIVE_RULES_H

#include "replication/model/catalog.h"

/** NULL, or the rule that CHANGE breaks by itself. Static storage. */
const char *archive_change_fault(const struct catalog_change *change);

/** KV_CONDITION_FAILED if the token of CHANGE does not follow those of C. */
enum kv_status archive_change_check(const struct catalog *c, const struct catalog_change *change,
				    struct error *err);

/** DRAFT then borrows from CHANGE. */
void archive_change_apply(struct catalog *draft, const struct catalog_change *change);

/**
 * Whether a client with the standby token TOKEN, or 0, may write keys. KV_REFUSED, or KV_NOT_READY if the token is newer than C.
 */
enum kv_status standby_admit(const struct catalog *c, uint32_t token, struct error *err);

/** The same for a change of buckets, users or roles. C is the catalog that it would be applied to. */
enum kv_status standby_admit_change(const struct catalog *c, enum catalog_kind kind, uint32_t token,
				    struct error *err);

#endif
