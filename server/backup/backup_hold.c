/* SPDX-License-Identifier: Apache-2.0 */
#include "server/backup/backup_hold.h"

#include "base/hash.h"

static uint64_t backup_of(const struct msg_backup *asked)
{
	return hash64(asked->name) ^ hash_u64(asked->began_ms);
}

enum kv_status backup_hold_take(struct backup_hold *hold, const struct msg_backup *asked, usec_t now_us,
				struct error *err)
{
	if (backup_hold_is_active(hold, now_us))
		return error_set(err, KV_REFUSED, BACKUP_HOLD_TAKEN_TEXT);
	*hold = (struct backup_hold){.backup = backup_of(asked), .until_us = now_us + BACKUP_HOLD_US};
	return KV_OK;
}

enum kv_status backup_hold_check(const struct backup_hold *hold, const struct msg_backup *asked, usec_t now_us,
				 struct error *err)
{
	return hold->backup == backup_of(asked) && backup_hold_is_active(hold, now_us) ? KV_OK
										       : backup_hold_lost(err);
}

void backup_hold_end(struct backup_hold *hold, const struct msg_backup *asked)
{
	if (hold->backup == backup_of(asked))
		hold->until_us = 0;
}

enum kv_status backup_hold_lost(struct error *err)
{
	return error_set(err, KV_REFUSED,
			 "transactions resumed before every node had its checkpoint (they pause for at most %u s), "
			 "so this part was discarded; create the backup again",
			 (unsigned)(BACKUP_HOLD_US / USEC_PER_SEC));
}
