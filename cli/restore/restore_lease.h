/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Keeps two states out of one bucket, as restore_target.h does for a cluster.
 *
 * A restore that finds its bucket empty takes a lease on it, by a compare-and-set of a hidden key (schema/hidden_key.h) that names the state.
 * A restore of another state is refused while the first one runs, or the bucket has keys. The lease expires, since a bucket that
 * applications use soon holds neither state. In the cluster that was backed up, keys without a lease get a warning only: restoring
 * among them is how a mistake is undone. In any other, a wrong address is enough to aim a restore at them.
 *
 * Functions that return an exit code have reported their error. The client is open.
 */
#ifndef KV_CLI_RESTORE_RESTORE_LEASE_H
#define KV_CLI_RESTORE_RESTORE_LEASE_H

#include "cli/ctl/ctl.h"

enum { RESTORE_LEASE_TTL_MS = 7 * 24 * 3600 * 1000 };

/** The caller sets the first three fields. It owns nothing. */
struct restore_lease {
	uint32_t bucket;
	const char *identity;      /* of the state, in words */
	bool is_foreign;           /* it is a state of another cluster */
	bool would_refuse;         /* read-only: only --dry-run has let the restore go on */
	struct kv_version version; /* private: of the key, as last read or written */
	bool possible;             /* private: the user's grants cover the key */
	bool held;                 /* private */
};

/** Before the first key is written. --yes and --dry-run make a refusal a warning. */
int restore_lease_take(struct restore_lease *c, struct ctl *ctl);

/** No further key will be written. */
void restore_lease_end(struct restore_lease *c, struct ctl *ctl);

#endif
