/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Makes a cluster a copy of an archive's newest mark, again and again, while its nodes refuse all other writers.
 *
 * The cluster remembers the time of a mark that it has whole. From there, one step writes the final state of every key that has changed
 * up to the newest mark, so a step that was interrupted is simply made again. If those changes are not all in the archive, the step
 * writes all keys of the mark and deletes the others. Opening takes the cluster over from an earlier writer, whose writes are refused from then on.
 *
 * Functions that return an exit code have reported their error.
 */
#ifndef KV_CLI_ARCHIVE_STANDBY_H
#define KV_CLI_ARCHIVE_STANDBY_H

#include <kv/archive.h>

#include "cli/archive/archive.h"
#include "cli/archive/mirror.h"
#include "cli/restore/restore_login.h"

struct standby {
	struct ctl *ctl;
	struct archive archive; /* opened by the caller */
	struct restore_login login;

	/* Read-only. */
	bool placed; /* the cluster has the mark `at`, and perhaps some later changes */
	struct archive_mark at;
	uint64_t rows; /* that the last step wrote */
	bool deposed;  /* another writer has taken over, or the cluster was promoted */
	bool stuck;    /* no further step can succeed */

	struct mirror mirror;  /* private, and all below */
	struct digest catalog; /* that the mirror has applied */
	json_t *dropped;
	bool empty;   /* the cluster is known to have no key */
	bool settled; /* it is known to have no log (tree_log.h) */
};

/** The URL, which follows the ID of the archived cluster in a standby's source. It is "" if it was too long. */
const char *standby_url(const struct kv_archive_info *info);

/** Makes the cluster, which must be empty, a standby, or takes it over if it is one of this archive. The login has begun. */
int standby_open(struct standby *s);

/** Applies the newest mark. *RET_MOVED is false if the cluster had it already. */
int standby_step(struct standby *s, bool *ret_moved);

/** Sets `deposed` if that has happened. It reports nothing. */
void standby_check(struct standby *s);

/** After a step: gives the buckets their whole policies, and lets all clients write. */
int standby_promote(struct standby *s);

/** Also releases the archive, but not the login. */
void standby_release(struct standby *s);

#endif
