/* SPDX-License-Identifier: Apache-2.0 */
/**
 * One key on its way to a target that may lack it: the node's own record is read, pushed, and the hint deleted when the target
 * has what was pushed, or newer. Whatever else happens, the hint stays for another pass.
 */
#ifndef KV_REPLICATION_HINT_PUSH_H
#define KV_REPLICATION_HINT_PUSH_H

#include "replication/op/hints.h"

/** True if the window and the rate allow another push to the target now. */
bool hint_push_has_room(struct node_core *core, const struct hint_target *target);

void hint_push_start(struct node_core *core, struct hint_target *target, const struct hint_row *row);
void hint_push_release(struct node_core *core, struct hint_target *target);

#endif
