/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The one rule for whether a restore or a new standby may write to a cluster.
 *
 * A restore keeps the values that it finds, so two states in one cluster would tear transactions. A whole state therefore needs a cluster
 * without keys, or one that records the very same state as its source. That record is a compare-and-set in the catalog
 * (kv_restore_begin), so of two restores that start together only one goes on.
 *
 * Functions that return an exit code have reported their error. The client is open.
 */
#ifndef KV_CLI_RESTORE_RESTORE_TARGET_H
#define KV_CLI_RESTORE_RESTORE_TARGET_H

#include <kv/archive.h>

#include "cli/ctl/ctl.h"

enum restore_kind { RESTORE_PARTIAL, RESTORE_FULL, RESTORE_STANDBY };

/** Read-only. It owns nothing. */
struct restore_target {
	enum restore_kind kind;
	bool same_cluster;           /* as the source's */
	bool empty;                  /* restore_target_check found no key at all */
	bool needs_consent;          /* it found keys, and the person at the terminal has to be asked */
	bool would_refuse;           /* only --dry-run has let the restore go on */
	struct kv_archive_info info; /* zero if the user of a partial restore may not read it */
};

/** Refuses what the source's CLUSTER, an ID, rules out by itself: that same cluster, and a standby that it does not feed. */
int restore_target_open(struct restore_target *t, struct ctl *ctl, enum restore_kind kind, const char *cluster);

/**
 * Refuses a cluster that holds another state than IDENTITY, which is NULL for a new standby. --yes and --dry-run make that a warning,
 * except for a standby. So does a terminal, if no restore or promotion is recorded; see needs_consent. It changes nothing.
 */
int restore_target_check(struct restore_target *t, struct ctl *ctl, const char *identity);

/** After the check, and before the first change of a full restore. The cluster then reports that restore as incomplete. */
int restore_target_begin(struct restore_target *t, struct ctl *ctl, const char *identity);

/** Records that the cluster holds IDENTITY: after the last step of a full restore, or after a promotion. */
int restore_target_record(struct restore_target *t, struct ctl *ctl, const char *identity);

/** Ends the report of an incomplete restore, and removes its temporary admin. It is no error if there is none. */
int restore_target_abandon(struct ctl *ctl);

#endif
