/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Replays the journals of unfinished keys (replication/index/unfinished.h): each key that may have been open gets its row in the due
 * index, if its record is unfinished.
 *
 * If a journal that has an anchor is damaged, has a gap or is missing, any partition may lack rows. Then all lose the build mark that their due index is
 * complete, and the search for locks reads the records. The loss of a journal's last rows, which a crash cannot cause, goes unnoticed
 * until the scrub comes by, as does that of a row of the index.
 */
#ifndef KV_SERVER_DISK_UNFINISHED_REPLAY_H
#define KV_SERVER_DISK_UNFINISHED_REPLAY_H

#include "storage/store.h"

/** Removes the anchors in the same atomic write. The caller removes the journals afterwards. Only a failure of STORE is an error. */
enum kv_status unfinished_replay(struct store *store);

#endif
