/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Commands that run a cluster on this machine. Each returns its exit code.
 */
#ifndef KV_CLI_DEV_COMMANDS_H
#define KV_CLI_DEV_COMMANDS_H

#include "cli/ctl/ctl.h"

int cmd_dev_up(struct ctl *ctl);
int cmd_dev_down(struct ctl *ctl);
int cmd_dev_kill(struct ctl *ctl);
int cmd_dev_start(struct ctl *ctl);
int cmd_dev_ls(struct ctl *ctl);
int cmd_dev_add(struct ctl *ctl);
int cmd_dev_remove(struct ctl *ctl);

#endif
