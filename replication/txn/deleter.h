/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Carries out deletion lists (model/deletion_list.h) and removes them, whatever becomes of the node that wrote them.
 *
 * A replica looks after each head and chunk that it stores. It reads the list's head strongly from time to time:
 *
 *   committed      the head's first reachable replica deletes the keys. The others do so too if they see no progress.
 *                  A transaction then deletes the head, so that it does not vanish while a backup is being taken
 *   not committed  the head is deleted after DELETER_ABANDON_US, unless it has changed. The commit then fails
 *   absent         the chunks are deleted, because the head is written first and never comes back
 *
 * Every step can be repeated, by several nodes at once, and failed ones are. Nothing is stored about the progress.
 */
#ifndef KV_REPLICATION_TXN_DELETER_H
#define KV_REPLICATION_TXN_DELETER_H

#include "replication/core/core.h"
#include "replication/model/deletion_list.h"

#define DELETER_LOOK_US     USEC_PER_SEC /* between reads of a head */
#define DELETER_ABANDON_US  (120 * USEC_PER_SEC)
#define DELETER_PATIENCE_US (10 * USEC_PER_SEC) /* of the other replicas, for each chunk and once more */
#define DELETER_CALL_US     (10 * USEC_PER_SEC) /* deadline of a request */
#define DELETER_WINDOWS     4u                  /* of TXN_WINDOW_CALLS deletions in flight, for one list */

/** This core's replica has REC, with its value, for KEY, which need not belong to a list. */
void deleter_note(struct node_core *core, uint32_t bucket, struct slice key, const struct record *rec);

/** True if this replica has a head that may be committed, and is not known to be finished. For an archive mark, that is a lock. */
bool deleter_is_pending(const struct node_core *core);

void deleter_free_all(struct node_core *core);

#endif
