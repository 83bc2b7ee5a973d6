/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Commands that show and change the state of the cluster. Each returns its exit code.
 */
#ifndef KV_CLI_CLUSTER_COMMANDS_H
#define KV_CLI_CLUSTER_COMMANDS_H

#include "cli/ctl/ctl.h"

int cmd_status(struct ctl *ctl);
int cmd_upgrade_status(struct ctl *ctl);
int cmd_upgrade_finalize(struct ctl *ctl);
int cmd_health(struct ctl *ctl);
int cmd_node_ok_to_stop(struct ctl *ctl);
int cmd_cluster_init(struct ctl *ctl);
int cmd_move_ls(struct ctl *ctl);
int cmd_repair_status(struct ctl *ctl);
int cmd_repair_run(struct ctl *ctl);
int cmd_node_ls(struct ctl *ctl);
int cmd_partition_ls(struct ctl *ctl);
int cmd_partition_locate(struct ctl *ctl);
int cmd_hint_ls(struct ctl *ctl);

#endif
