/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The second part of backup restore: recreates the buckets, roles and users that `kvd --read-backup --catalog` prints.
 *
 * It runs after the keys are loaded, so that no default TTL, quota or login applies to them. Buckets keep their numbers.
 * An entry that exists keeps its policy or password and gains the backup's grants, so a restore can be run again.
 */
#ifndef KV_CLI_ADMIN_RESTORE_CATALOG_H
#define KV_CLI_ADMIN_RESTORE_CATALOG_H

#include "cli/ctl/ctl.h"

/** Reads FD, which stays open, and stops at the first error, which it reports. Returns the exit code. */
int restore_catalog(struct ctl *ctl, int fd);

#endif
