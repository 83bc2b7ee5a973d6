/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The lease under which a node stores no transaction record, so that no transaction is decided while the nodes take
 * their checkpoints (docs/decisions/backups.md#0161).
 *
 * A node keeps its part of such a backup only if the hold is released in time. The caller releases after every node has
 * its checkpoint, so each part that exists was held across all checkpoints. A restart forgets the hold, and so does not
 * keep the part either.
 *
 * Plain state without a lock or a clock. Zeroed, it holds nothing.
 */
#ifndef KV_SERVER_BACKUP_HOLD_H
#define KV_SERVER_BACKUP_HOLD_H

#include "proto/msg.h"

#define BACKUP_HOLD_TAKEN_TEXT "another backup is being created on this node; try again shortly"

struct backup_hold {
	uint64_t backup; /* a hash of its name and start time */
	usec_t until_us; /* monotonic; 0: released or abandoned */
};

static inline bool backup_hold_is_active(const struct backup_hold *hold, usec_t now_us)
{
	return now_us < hold->until_us;
}

/** Holds for BACKUP_HOLD_US. KV_REFUSED: another backup has the hold. */
enum kv_status backup_hold_take(struct backup_hold *hold, const struct msg_backup *asked, usec_t now_us,
				struct error *err);

/** KV_REFUSED unless the backup that ASKED names has had the hold without a break. */
enum kv_status backup_hold_check(const struct backup_hold *hold, const struct msg_backup *asked, usec_t now_us,
				 struct error *err);

/** Ends the hold if it belongs to that backup. */
void backup_hold_end(struct backup_hold *hold, const struct msg_backup *asked);

/** Sets ERR to the error of a hold that has ended too early. */
enum kv_status backup_hold_lost(struct error *err);

#endif
