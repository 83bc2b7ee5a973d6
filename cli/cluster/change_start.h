/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Starts membership changes.
 *
 * All operators share one set of staged changes, and a commit starts all of it. So every commit here names the epoch of a map that was
 * checked, and is repeated on a newer map only if the same changes are staged there. A change whose data will not fit on the disks
 * needs --force. Each function reports its errors and gives the exit code.
 */
#ifndef KV_CLI_CHANGE_START_H
#define KV_CLI_CHANGE_START_H

#include "cli/ctl/ctl.h"

/** Lists the staged changes and commits them. With --wait, waits until they are done. */
int change_commit(struct ctl *ctl);

/** Fails if anything is staged. For a command that is about to stage a change and commit it. */
int change_check_none_staged(struct ctl *ctl);

/** Commits the staged changes if they are OWN, in the words of staged.h, and waits until they are done. */
int change_commit_own(struct ctl *ctl, const char *own);

/** Removes NODE, which is called NAME, and waits until it has left. GONE is as for kv_node_remove. Nothing else is committed. */
int change_remove(struct ctl *ctl, uint16_t node, const char *name, bool gone);

#endif
