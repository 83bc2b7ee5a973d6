/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Tells a cluster that it is meant to be archived, so that status, doctor, the status page and an alert report that it is not.
 *
 * It takes the archive lock and gives it back. The cluster is then in the state that an archiver leaves if it stops before its first archive mark,
 * until an archiver starts or an operator runs `archive end`.
 */
#ifndef KV_CLI_RESTORE_ARCHIVE_INTENT_H
#define KV_CLI_RESTORE_ARCHIVE_INTENT_H

#include <jansson.h>

#include "cli/ctl/ctl.h"

/** Changes nothing if the cluster knows already. Needs the role backup. Returns the exit code. */
int archive_intent_declare(struct ctl *ctl);

/** True if the ENTRIES of a backup (restore_catalog.h) say that its cluster was archived. */
bool archive_intent_in(const json_t *entries);

#endif
