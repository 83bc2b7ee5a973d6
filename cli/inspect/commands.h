/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Commands that diagnose a cluster. Each returns its exit code.
 */
#ifndef KV_CLI_INSPECT_COMMANDS_H
#define KV_CLI_INSPECT_COMMANDS_H

#include "cli/ctl/ctl.h"

int cmd_client_ls(struct ctl *ctl);
int cmd_client_kill(struct ctl *ctl);
int cmd_explain(struct ctl *ctl);
int cmd_doctor(struct ctl *ctl);
int cmd_top(struct ctl *ctl);
int cmd_trace_ls(struct ctl *ctl);
int cmd_trace_show(struct ctl *ctl);

#endif
