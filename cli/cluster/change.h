/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A change of the cluster as kvctl shows it: the plan before, the progress meanwhile. Shared by node add, node remove, cluster
 * plan, cluster commit, and dev add and remove.
 */
#ifndef KV_CLI_CHANGE_H
#define KV_CLI_CHANGE_H

#include <kv/admin.h>

#include "cli/cluster/disk_forecast.h"
#include "cli/ctl/ctl.h"

/** Shows PLAN on standard output as the flags say. Gives the exit code. */
int change_show_plan(struct ctl *ctl, const struct kv_plan *plan);

/** Asks for the plan and shows it. Gives the exit code. */
int change_tell_plan(struct ctl *ctl);

#define CHANGE_SAME_VALUE "that is the present value, so there is nothing to commit"

/** The same after a request to stage something. Says that a commit is needed, or OTHERWISE if nothing is staged. */
int change_tell_staged(struct ctl *ctl, const char *otherwise);

/** Shows the plan for draining NODE, and changes nothing. Gives the exit code. */
int change_tell_drain_plan(struct ctl *ctl, uint16_t node);

/** Appends a sentence that names the nodes whose disks are too small for PLAN, or nothing if it fits. */
void change_append_shortage(struct ctl *ctl, const struct disk_reports *disks, const struct kv_plan *plan,
			    struct buf *out);

/**
 * Waits until all moves are done and every node has arrived or left, showing the progress. It goes by maps of EPOCH or later,
 * and expects MOVES moves; either may be 0. Ctrl-C ends the waiting, not the change. Gives the exit code.
 */
int change_wait(struct ctl *ctl, uint64_t epoch, uint32_t moves);

/** Says which nodes are down, for whom partitions that ought to move may be waiting. False if none is. */
bool change_say_obstacles(struct ctl *ctl);

/** "staged", "joining". Static storage. */
const char *change_node_word(enum kv_node_state state);

/** The name of the node with that index, or "?". */
const char *change_node_name(const struct kv_node *nodes, size_t count, uint16_t index);

#endif
