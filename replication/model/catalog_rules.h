/* SPDX-License-Identifier: Apache-2.0 */
/**
 * How a change turns one catalog into the next: a deterministic state machine that every node runs.
 *
 * The proposer checks a change against the catalog it is to follow, and only changes that pass are agreed on. Every
 * node must then get the same result from it, so a rule may change only with a feature level. Stateless; any thread.
 */
#ifndef KV_REPLICATION_CATALOG_RULES_H
#define KV_REPLICATION_CATALOG_RULES_H

#include "replication/model/catalog.h"

/**
 * Checks what does not depend on a catalog: the kind, names, sizes and policy. KV_INVALID, with the reason in ERR. That is also
 * the result for the kinds from CATALOG_CONFIRM on, which no client may ask for.
 */
enum kv_status catalog_change_check(const struct catalog_change *change, struct error *err);

/**
 * Whether CHANGE may follow C. ERR (may be NULL) says why not:
 *   KV_INVALID           see catalog_change_check
 *   KV_NOT_FOUND         no such bucket, user, role or grant
 *   KV_CONDITION_FAILED  the name or number is taken
 *   KV_TOO_LARGE         a limit is reached
 *   KV_REFUSED           it would leave the cluster without an admin, or drop bucket 0
 * Granting what is already granted, and enabling what is enabled, are not errors.
 */
enum kv_status catalog_check(const struct catalog *c, const struct catalog_change *change, struct error *err);

/** The next version, with one reference for the caller. NULL if CHANGE does not pass catalog_check. */
const struct catalog *catalog_apply(const struct catalog *c, const struct catalog_change *change, uint64_t id);

/** C after all the encoded changes in LOG, with one reference for the caller. NULL: LOG is damaged or does not follow C. */
const struct catalog *catalog_replay(const struct catalog *c, struct slice log);

#endif
