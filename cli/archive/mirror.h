/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Keeps a standby's settings, buckets, roles and users like those of its source, from one catalog to the next.
 *
 * The first catalog follows the rules of a full restore (cli/restore/restore.h). After that, what the source changes or removes is changed
 * or removed here, and what only the standby has stays. Quotas, rate limits and default TTLs wait for the promotion. Every step can be
 * repeated. Functions that return an exit code have reported their error.
 */
#ifndef KV_CLI_ARCHIVE_MIRROR_H
#define KV_CLI_ARCHIVE_MIRROR_H

#include "cli/restore/restore_buckets.h"
#include "cli/restore/restore_settings.h"

/** Zero-initialised is valid. */
struct mirror {
	json_t *entries; /* of the catalog that the standby has (restore_catalog.h); NULL: none. May be set before the first apply */
	json_t *dropped; /* the numbers that the same catalog lists as dropped. May be set with `entries` */
	bool applied;    /* read-only: by this process, so the two below are valid */
	struct restore_buckets buckets;
	struct restore_settings settings;
};

/** For a standby whose last catalog is no longer in the archive: takes all that it has, except the client's own user, as the source's. */
int mirror_assume_present(struct mirror *m, struct ctl *ctl);

/** The standby may also have any of the roles, users and grants among ENTRIES, from a step that was interrupted. */
void mirror_suspect(struct mirror *m, const json_t *entries);

/** Keeps references to ENTRIES and to DROPPED, which is an array of bucket numbers. */
int mirror_apply(struct mirror *m, struct ctl *ctl, json_t *entries, json_t *dropped);

void mirror_release(struct mirror *m);

#endif
